// The list of jobs. Rows are updated in place, so that the keyboard focus survives the refresh every second.
import { $, api, say } from './common.js';

const rows = new Map(), filled = new WeakMap();
const OPEN = ['waiting', 'running', 'paused'];
let compare = () => {};

export function onCompare(callback) { compare = callback; }

export function show(jobs) {
  const report = jobs.findLast((job) => job.report)?.report;
  Object.assign($('report'), { hidden: !report, href: report ?? '' });
  const done = jobs.filter((job) => job.state === 'done').length;
  $('queue-count').textContent = jobs.length > 1 ? `${done} of ${jobs.length} done` : '';
  $('cancel-waiting').hidden = jobs.filter((job) => job.state === 'waiting').length < 2;
  const numbers = new Set(jobs.map((job) => job.number));
  for (const [number, row] of rows) {
    if (!numbers.has(number)) { row.remove(); rows.delete(number); }
  }
  for (const [place, job] of jobs.entries()) {
    if (!rows.has(job.number)) rows.set(job.number, $('queue').appendChild($('job').content.firstElementChild.cloneNode(true)));
    const row = rows.get(job.number), there = $('queue').children[place], text = JSON.stringify(job);
    if (there !== row) there.before(row);
    if (filled.get(row) !== text) fill(row, job);  // a folder can make a thousand rows
    filled.set(row, text);
  }
}

function fill(row, job) {
  const part = (selector) => row.querySelector(selector), open = OPEN.includes(job.state);
  const set = (node, text) => { if (node.textContent !== text) node.textContent = text; };  // keeps selected text selected
  row.dataset.state = job.state;
  for (const name of ['state', 'name', 'detail']) set(part('.' + name), job[name]);
  set(part('.log'), [job.place, ...job.lines].join('\n'));
  const bar = part('progress');
  bar.hidden = !open;
  bar.ariaLabel = 'Progress of ' + job.name;
  if (job.share === null && job.state === 'running') bar.removeAttribute('value'); else bar.value = job.share ?? 0;
  set(part('[value=resume]'), open ? 'Resume' : 'Retry');
  set(part('[value=remove]'), open ? 'Cancel' : 'Clear');
  part('a').href = `result/${job.number}?download`;
  for (const button of part('.buttons').children) {
    button.hidden = !job.actions.includes(button.value ?? 'download');
    button.ariaLabel = `${button.textContent} ${job.name}`;
    if (button.value) button.onclick = () => act(job, button, part('.log'));
  }
}

$('cancel-waiting').onclick = async () => {
  if (!confirm('Cancel all waiting jobs and discard their finished frames?')) return;
  say('queue-error');
  try { show((await api('queue/cancel', {})).jobs); } catch (error) { say('queue-error', error.message); }
};

async function act(job, button, log) {
  const action = button.value;
  if (action === 'log') { button.ariaExpanded = log.hidden; log.hidden = !log.hidden; return; }
  if (action === 'remove' && OPEN.includes(job.state) && !confirm(`Cancel ${job.name} and discard its finished frames?`)) return;
  say('queue-error');
  try {
    if (action === 'compare') await compare(job.number);
    else show((await api(`queue/${job.number}/${action}`, {})).jobs);
  } catch (error) { say('queue-error', error.message); }
}
