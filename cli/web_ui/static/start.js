// The start button, with what it will make, and the question about earlier results.
import { $, api, client, count, duration, element, listSome, say, size } from './common.js';
import * as fileList from './files.js';
import * as queue from './queue.js';

let queueing = false;
let shown = { files: [], refused: false };

export const isQueueing = () => queueing;

/** Return the files that the button queues: all but those that need no work, such as 4K videos. */
const listQueued = (files) => files.filter((file) => fileList.getFindings(file)?.state !== 'skipped');

const hasFailed = (file) => fileList.getFindings(file)?.state === 'failed';

/** Return whether the queue has a file with its present settings; it then shows the time left. */
const isInQueue = (file) => queue.isUnfinished(fileList.getFindings(file)?.key);

/** Return the count, time and size of one kind of file. Files that were not looked at count as the others do. */
function sumKind(files, kind) {
  const all = files.filter((file) => (file.kind === 'photo') === (kind === 'photo'));
  const known = all.map(fileList.getFindings).filter(Boolean);
  const made = known.filter((found) => found.state === 'planned' && found.earlier !== 'finished');
  const factor = known.length ? all.length / known.length : 0;
  const sum = (name) => factor * made.reduce((total, found) => total + found[name], 0);
  return { count: all.length - known.length + made.length, seconds: sum('seconds'), bytes: sum('bytes') };
}

const averageSeconds = (sum) => (sum.count ? sum.seconds / sum.count : 0);

/** Return the sentences beside the button, the number of results, and whether the disk is too small. */
function describeTotal(files) {
  const rest = files.filter((file) => !isInQueue(file));
  const videos = sumKind(rest, 'video');
  const photos = sumKind(rest, 'photo');
  const known = rest.map(fileList.getFindings).filter(Boolean);
  const kinds = [videos.count && count(videos.count, 'video'), photos.count && count(photos.count, 'photograph')].filter(Boolean);
  const bytes = videos.bytes + photos.bytes;
  const free = known.findLast((found) => found.free_bytes !== undefined)?.free_bytes;
  const missing = fileList.listEstimated().filter((file) => !fileList.getFindings(file)).length;
  const cost = missing ? `Estimating time and disk space (${count(missing, 'file')} left)…`
    : `Takes about ${duration(videos.seconds + photos.seconds)} and ${size(bytes)}; ${size(free)} are free.`;
  const failing = rest.filter(hasFailed);
  const others = Object.entries({
    'still in the queue': files.filter(isInQueue),
    'cannot be restored': failing.length > 1 ? failing : [],
    'will be skipped': known.filter((found) => found.state === 'skipped'),
    'finished earlier': known.filter((found) => found.earlier === 'finished'),
    'restored earlier with other settings': known.filter((found) => found.earlier === 'other'),
  }).filter(([, found]) => found.length).map(([words, found]) => `${count(found.length, 'file')} ${words}.`);
  if (failing.length === 1) others.unshift(`${failing[0].label} cannot be restored.`);
  const first = kinds.length ? [`Makes ${kinds.join(' and ')}; the originals stay.`, ...others] : others;
  const lines = [first.join(' '), ...kinds.length ? [cost] : []];
  return { text: lines.join('\n'), made: videos.count + photos.count, isShort: bytes > free };
}

/** refused: the only file cannot be planned. */
export function show(files, refused) {
  shown = { files, refused };
  const { text, made, isShort } = describeTotal(files);
  const total = isShort ? `${text} The disk is too small.` : text;
  if ($('total').textContent !== total) $('total').textContent = total;
  $('total').classList.toggle('short', isShort);
  const action = made ? `Restore ${count(made, 'file')}` : 'Restore';
  $('restore').textContent = queueing ? 'Checking the files…' : action;
  $('restore').classList.toggle('primary', made > 0);
  $('restore').disabled = listQueued(files).every(hasFailed) || refused || queueing;
}

/** Show the total again: the queue or the estimates have changed. */
export function refresh() { show(shown.files, shown.refused); }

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
  const photos = sumKind(files, 'photo');
  const videos = sumKind(files, 'video');
  const guessSeconds = (file) => averageSeconds(file.kind === 'photo' ? photos : videos);
  const requests = listQueued(files).map((file) => (
    { ...requestOf(file), seconds: fileList.getFindings(file)?.seconds ?? guessSeconds(file), failed: hasFailed(file) }));
  say('start-error');
  queueing = true;
  render();
  let errors = [];
  try {
    let answer = await api('restore', { files: requests, skipped, client, earlier: 'ask' });
    const earlier = answer.conflicts && await ask(answer.conflicts);
    if (earlier) answer = await api('restore', { files: requests, skipped, client, earlier });
    queue.show(answer);
    ({ errors } = answer);
  } catch (error) { errors = [error.message]; }
  queueing = false;
  render();
  say('start-error', listSome(errors).join('\n'));
}
