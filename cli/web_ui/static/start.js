// The start button, with what it will make, and the question about earlier results.
import { $, api, client, count, element, listSome, say } from './common.js';
import * as fileList from './files.js';
import * as queue from './queue.js';
import * as selection from './selection.js';
import { createTimeGuess, describeTotal } from './total.js';

let queueing = false;
let refused = null;

export const isQueueing = () => queueing;

/** Return the files that the button queues: all but those that need no work, such as 4K videos. */
const listQueued = (files) => files.filter((file) => fileList.getFindings(file)?.state !== 'skipped');

const hasFailed = (file) => fileList.getFindings(file)?.state === 'failed';

/** Show what the button makes of the chosen files. unplanned: the current file, if it has no valid plan. */
export function show(unplanned) {
  refused = unplanned;
  const files = selection.listChosen();
  const found = selection.listFound();
  const { text, hasWork, number, isShort } = describeTotal(files);
  const total = hasWork && queue.isPaused() ? `${text} The queue is paused.` : text;
  if ($('total').textContent !== total) $('total').textContent = total;
  $('total').classList.toggle('short', isShort);
  const action = number ? `Restore ${count(number, 'file')}` : 'Restore';
  $('restore').textContent = queueing ? 'Checking the files…' : action;
  $('restore').classList.toggle('primary', hasWork);
  $('restore').disabled = listQueued(files).every(hasFailed) || (files.length === 1 && files[0] === refused) || queueing;
  $('restore-all').hidden = files === found || found.every(selection.has) || queueing;
  $('restore-all').textContent = $('search').value.trim() ? 'Restore all found' : 'Restore all';
}

/** Show the total again: the queue or the estimates have changed. */
export function refresh() { show(refused); }

/** Say where the results go. home: the user's home folder, which is shortened. */
export function showDestination(files, output, home) {
  const separator = output.startsWith('/') ? '/' : '\\';
  const isSequences = files.length > 0 && files.every((file) => file.kind === 'sequence');
  const folder = isSequences ? output : `${output}${separator}Restored`;
  const short = home && folder.startsWith(`${home}/`) ? `~${folder.slice(home.length)}` : folder;
  $('output-folder').replaceChildren(Object.assign(element('span', 'Results go to '), { className: 'dim' }), short);
  $('output-folder').title = folder;
}

/** Return what the user wants done with earlier results, or '' to cancel. */
function ask(conflicts) {
  const dialog = $('earlier');
  $('earlier-title').textContent = conflicts.length > 1 ? `${conflicts.length} results exist already` : 'The result exists already';
  $('earlier-list').replaceChildren(...listSome(conflicts).map((line) => element('li', line)));
  dialog.returnValue = '';
  dialog.showModal();
  return new Promise((resolve) => { dialog.onclose = () => resolve(dialog.returnValue); });
}

/** Queue the files with the settings that they have now. skipped: for the report. render: called when the button changes. */
export async function restore(files, skipped, requestOf, render) {
  const guessSeconds = createTimeGuess(files);
  const requests = listQueued(files).map((file) => ({ ...requestOf(file), seconds: guessSeconds(file), failed: hasFailed(file) }));
  say('start-error');
  queueing = true;
  render();
  let errors = [];
  try {
    let answer = await api('restore', { files: requests, skipped, client, earlier: 'ask' });
    const earlier = answer.conflicts && await ask(answer.conflicts);
    if (earlier) answer = await api('restore', { files: requests, skipped, client, earlier, paused: answer.paused });
    queue.show(answer);
    ({ errors } = answer);
  } catch (error) { errors = [error.message]; }
  queueing = false;
  render();
  say('start-error', listSome(errors).join('\n'));
}
