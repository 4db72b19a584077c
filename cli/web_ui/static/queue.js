// The list of jobs. Rows are updated in place, so that the keyboard focus survives the refresh every second.
import { $, api, count, duration, say } from './common.js';

const rows = new Map(), filled = new WeakMap();
const ORDER = { failed: 0, running: 1, paused: 2, waiting: 2, cancelled: 3 };
let compare = () => {};
let unfinished = new Set();
let sources = new Set();
let paused = false;

export function onCompare(callback) { compare = callback; }

/** Return whether the queue still has to finish a job. key: that of a file's findings. */
export const isUnfinished = (key) => unfinished.has(key);

/** Return whether the queue still has to finish a job of this source, with whatever settings. */
export const hasSource = (source) => sources.has(source);

export const isPaused = () => paused;

/** status: the server's, with the totals of all jobs, and the rows of some hundreds. */
export function show(status) {
  const { jobs } = status;
  const counts = { done: 0, running: 0, waiting: 0, paused: 0, cancelled: 0, failed: 0, ...status.counts };
  unfinished = new Set(status.unfinished);
  sources = new Set(Object.entries(status.sources).flatMap(([folder, names]) => names.map((name) => folder + name)));
  paused = status.is_paused;
  showCounts(counts, status.seconds, jobs.length);
  showButtons(counts, status.is_adding);
  $('jobs').hidden = !jobs.length && !status.is_adding;
  const ids = new Set(jobs.map((job) => job.id));
  for (const [id, row] of rows) {
    if (!ids.has(id)) { row.remove(); rows.delete(id); }
  }
  const failed = jobs.filter((job) => job.state === 'failed');
  if (failed.some((job) => rows.get(job.id)?.dataset.state !== 'failed')) $('jobs').scrollTop = 0;
  for (const [place, job] of sortJobs(jobs).entries()) {
    if (!rows.has(job.id)) rows.set(job.id, $('queue').appendChild($('job').content.firstElementChild.cloneNode(true)));
    const row = rows.get(job.id), there = $('queue').children[place], text = JSON.stringify(job);
    if (there !== row) there.before(row);
    if (filled.get(row) !== text) fill(row, job);
    filled.set(row, text);
  }
}

/** Failures come first, then the work in its order, then what is cancelled, then the results from the latest on. */
function sortJobs(jobs) {
  const done = jobs.filter((job) => job.state === 'done');
  const others = jobs.filter((job) => job.state !== 'done');
  return [...others.sort((a, b) => ORDER[a.state] - ORDER[b.state]), ...done.reverse()];
}

/** isAdding: a batch is being queued, and may have no job yet. */
function showButtons(counts, isAdding) {
  const isWorking = counts.waiting + counts.running > 0 || (isAdding && !paused && !counts.paused);
  $('pause-all').hidden = !isWorking;
  $('resume-all').hidden = isWorking || !(counts.paused || paused);
  $('cancel-all').hidden = !isAdding && counts.waiting + counts.running + counts.paused < 2;
  $('cancel-waiting').hidden = !counts.running || counts.waiting < 2;
  $('retry-cancelled').hidden = counts.cancelled < 2;
  $('clear-done').hidden = counts.done + counts.cancelled < 2;
}

function showCounts(counts, seconds, shown) {
  const parts = ['done', 'running', 'waiting', 'paused', 'cancelled'].filter((state) => counts[state]).map((state) => `${counts[state]} ${state}`);
  const unshown = Object.values(counts).reduce((total, number) => total + number) - shown;
  $('queue-failed').textContent = counts.failed ? `${counts.failed} failed` : '';
  $('queue-count').textContent = parts.join(', ');
  $('queue-left').textContent = seconds === null ? '' : `About ${duration(seconds)} left`;
  Object.assign($('queue-more'), { hidden: !unshown, textContent: `${count(unshown, 'more job')} not shown` });
}

function fill(row, job) {
  const part = (selector) => row.querySelector(selector), open = job.actions.includes('cancel');
  const set = (node, text) => { if (node.textContent !== text) node.textContent = text; };  // keeps selected text selected
  row.dataset.state = job.state;
  for (const name of ['state', 'name', 'folder', 'detail']) set(part('.' + name), job[name]);
  set(part('.log'), [job.place, ...job.lines].join('\n'));
  const bar = part('progress');
  bar.hidden = !open || (job.state === 'waiting' && !job.share);
  bar.ariaLabel = 'Progress of ' + job.name;
  if (job.share === null && job.state === 'running') bar.removeAttribute('value'); else bar.value = job.share ?? 0;
  set(part('[value=resume]'), open ? 'Resume' : 'Retry');
  part('a').href = `result/${job.id}?download`;
  for (const button of part('.buttons').children) {
    button.hidden = !job.actions.includes(button.value ?? 'download');
    button.ariaLabel = `${button.textContent} ${job.name}`;
    if (button.value) button.onclick = () => act(job, button, part('.log'));
  }
}

async function actOnAll(route) {
  say('queue-error');
  try { show(await api(route, {})); } catch (error) { say('queue-error', error.message); }
}

$('cancel-all').onclick = () => {
  if (confirm('Cancel all unfinished jobs and discard their finished frames?')) actOnAll('queue/cancel');
};
$('cancel-waiting').onclick = () => {
  if (confirm('Cancel all waiting jobs and discard their finished frames?')) actOnAll('queue/cancel-waiting');
};
$('retry-cancelled').onclick = () => actOnAll('queue/retry');
$('pause-all').onclick = () => actOnAll('queue/pause');
$('resume-all').onclick = () => actOnAll('queue/resume');
$('clear-done').onclick = () => actOnAll('queue/clear');

async function act(job, button, log) {
  const action = button.value;
  if (action === 'log') { button.ariaExpanded = log.hidden; log.hidden = !log.hidden; return; }
  if (action === 'cancel' && !confirm(`Cancel ${job.name} and discard its finished frames?`)) return;
  if (action === 'restart' && !confirm(`Discard the unfinished work on ${job.result_name} and start over?`)) return;
  say('queue-error');
  try {
    if (action === 'compare') await compare(job.id);
    else show(await api(`queue/${job.id}/${action}`, {}));
  } catch (error) { say('queue-error', error.message); }
}
