// One row of the list of models: its facts, what it needs, its download and the verdict of its check.
import { element } from './common.js';

const MARKS = new Map([[true, '✓'], [false, '✗'], [null, '?']]);

/** Split a description into its use, which is its first clause, and the rest. */
export function splitDescription(model) {
  const [, use, rest] = model.description.match(/^(.*?)(?:[:;.](?: |$)|$)(.*)$/s);
  return { use, rest: rest.charAt(0).toUpperCase() + rest.slice(1) };
}

/** An unchanged text is left alone, so that a selection in it survives. */
export function setText(node, text = '') {
  if (node.textContent !== text) node.textContent = text;
}

/** activity: {text, share} while the server works on this model. actions: {pull, stop, use}, called with its name. */
export function fillRow(row, model, activity, actions) {
  const { use, rest } = splitDescription(model);
  const { label, scale, size, licence, reason, caution } = model;
  const texts = { name: label, use, rest, scale, size, licence, reason, caution, speed: model.job_speed };
  for (const [part, text] of Object.entries(texts)) setText(row.querySelector(`.${part}`), text);
  row.dataset.state = model.state;
  const box = row.querySelector('input');
  box.ariaLabel = `Compare ${label}`;
  box.hidden = !model.is_upscaler;
  fillNeeds(row.querySelector('.needs'), model.needs ?? []);
  fillBar(row.querySelector('progress'), label, activity);
  fillButton(row.querySelector('.action'), model, chooseAction(model, activity, actions));
  const canCheck = model.state === 'installed' && !activity && Boolean(model.caution || model.verdict || model.failure);
  fillButton(row.querySelector('.check'), model, canCheck ? { text: 'Check', run: actions.pull } : null);
  fillStatus(row, describeStatus(model, activity));
}

function fillNeeds(list, needs) {
  const items = needs.map((need) => {
    const item = element('li', `${need.needed}: `);
    item.append(element('span', `${MARKS.get(need.is_met)} ${need.found}`));
    item.dataset.met = need.is_met;
    return item;
  });
  if (items.length) items.unshift(element('li', 'Needs (✓ this machine has it):'));
  list.replaceChildren(...items);
}

/** Return what is happening to a model, or else the last thing that happened. */
function describeStatus(model, activity) {
  if (activity) return { kind: 'busy', text: activity.text };
  const kept = model.downloaded ? `${model.downloaded} of ${model.size} are downloaded and kept.` : '';
  if (model.failure) return { kind: 'failed', text: `${model.failure.replace(/\.$/, '')}. ${kept}` };
  if (model.verdict) return { kind: model.verdict.passed ? 'passed' : 'failed', text: model.verdict.text };
  if (model.state === 'installed' && model.caution) return { kind: 'idle', text: 'Installed, but not checked yet.' };
  return { kind: 'idle', text: kept };
}

function fillStatus(row, { kind, text }) {
  const line = row.querySelector('.status');
  const isNews = line.dataset.kind !== kind;
  line.dataset.kind = kind;
  line.ariaLive = kind === 'busy' ? 'off' : 'polite';  // progress changes too often to be read out
  setText(line, text);
  // the row has grown, perhaps beyond the edge of the list
  if (isNews && row.contains(document.activeElement)) row.scrollIntoView({ block: 'nearest' });
}

function fillBar(bar, label, activity) {
  bar.ariaLabel = `Download of ${label}`;
  bar.hidden = !activity;
  if (activity?.share) bar.value = activity.share;
  else bar.removeAttribute('value');
}

function chooseAction(model, activity, actions) {
  if (activity) return { text: 'Cancel', run: actions.stop };
  if (model.state === 'absent') return { text: model.downloaded ? 'Resume' : 'Download', run: actions.pull };
  if (model.state === 'installed' && model.is_upscaler) return { text: 'Use', run: actions.use };
  return null;
}

function fillButton(button, model, action) {
  button.hidden = !action;
  if (!action) return;
  setText(button, action.text);
  button.ariaLabel = `${action.text} ${model.label}`;
  button.onclick = () => action.run(model.name);
}
