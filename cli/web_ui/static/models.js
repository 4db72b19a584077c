// The list of models: what each is for, downloads, and the choice of up to four to compare.
import { $, api, element, say } from './common.js';
import * as settings from './settings.js';

const MOST_COMPARED = 4, dialog = $('models'), rows = new Map();
const AUTOMATIC = ['auto', 'auto-crisp', 'auto-faithful'];
const CHOICES = { 'lite-x2-small': 'Fast', auto: 'Standard', best: 'Best' };
const STANDARD = { name: 'auto', description: 'Most videos and images. Picks a bundled model for the source and the resolution.', job_speed: '1', state: 'installed' };
let models = [], files = [], downloads = {}, canCompare = false, chosen = 'auto';
const pulling = new Set();  // asked for by this tab, and perhaps not yet in the server's status

/** compare: called with the models that are ticked, each {value, label}. closed: called when the list closes. */
export async function start(setup, compare, closed) {
  await reload();
  files = setup.models.filter(([label, value]) => label !== value && ![...AUTOMATIC, 'none'].includes(value))
    .map(([label, value]) => ({ name: value, label, description: 'Your own file', state: 'installed' }));
  render();
  groupChoices();
  checkPrefilters();
  $('models-open').onclick = () => { dialog.showModal(); reload().catch((error) => say('models-error', error.message)); };
  dialog.onclose = closed;
  $('models-close').onclick = () => dialog.close();
  $('models-compare').onclick = () => { dialog.close(); compare(ticked()); };
}

/** Show the three main choices, and the others on request. One that is not installed leads to its Download button. */
function groupChoices() {
  const select = settings.controls.model.field, others = Object.assign(element('optgroup'), { label: 'Other models', hidden: true });
  const more = new Option('More models…', '');
  chosen = select.value;
  others.append(...select.options);
  select.append(...Object.keys(CHOICES).flatMap((name) => others.querySelector(`[value="${name}"]`) ?? []), more, others);
  select.value = chosen;
  select.addEventListener('change', (event) => {
    if (more.selected) {
      event.stopImmediatePropagation();
      more.remove();
      others.hidden = false;
      select.value = chosen;
      if (navigator.userActivation?.isActive) select.showPicker?.();
      return;
    }
    const row = rows.get(select.value);
    if (row?.dataset.state !== 'absent') return;
    event.stopImmediatePropagation();
    select.value = chosen;
    dialog.showModal();
    row.querySelector('button').focus();
  });
}

/** Offer only those of the user's files that can be a prefilter. The server has to read them, so it is asked late. */
function checkPrefilters() {
  const { field, row } = settings.controls.prefilter;
  const own = [...field.options].filter((option) => files.some((file) => file.name === option.value));
  const offer = (usable) => own.forEach((option) => { option.hidden = option.disabled = !usable.includes(option.value); });
  offer([]);
  new IntersectionObserver((entries, observer) => {
    if (!entries.some((entry) => entry.isIntersecting)) return;
    observer.disconnect();
    api('prefilters').then((answer) => offer(answer.files), () => {});
  }).observe(row);
}

/** Return the rows of the list, the main choices first. */
function listRows() {
  const all = [STANDARD, ...models, ...files];
  return [...new Set([...Object.keys(CHOICES).flatMap((name) => all.filter((one) => one.name === name)), ...all])];
}

export function use(name) {
  settings.set('model', name);
}

/** Describe the chosen model below its field. ready: a file is open that can be previewed. runs: what Auto takes for it. */
export function showChosen(ready, runs) {
  chosen = settings.read().model;
  const name = AUTOMATIC.includes(chosen) ? runs : chosen;
  const model = models.find((one) => one.name === name), terms = model?.licence?.includes('non-commercial') ? ` ${model.licence}.` : '';
  if (model) $('model-about').replaceChildren(element('strong', name), ` – ${model.description}${terms}`);
  else $('model-about').textContent = name ? '' : 'Standard picks a model for the source and the resolution.';
  canCompare = ready;
  showButtons();
}

/** shares: how far each download is, by name. */
export function showProgress(shares) {
  const ended = Object.keys(downloads).some((name) => !(name in shares));
  downloads = shares;
  if (ended) reload().catch(() => {}); else render();
}

async function reload() {
  ({ models } = await api('models'));
  render();
}

const boxOf = (name) => rows.get(name).querySelector('input');
const ticked = () => listRows().filter((model) => rows.has(model.name) && boxOf(model.name).checked)
  .map((model) => ({ value: model.name, label: CHOICES[model.name] ?? model.label ?? model.name }));

/** Split a description into its use, which is its first clause, and the rest. */
function useOf(model) {
  const [, use, rest] = model.description.match(/^(.*?)(?:[:;.](?: |$)|$)(.*)$/s);
  return { use, rest: rest.charAt(0).toUpperCase() + rest.slice(1) };
}

function render() {
  const all = listRows(), [select, prefilter] = ['model', 'prefilter'].map((name) => settings.controls[name].field);
  for (const [name, row] of rows) {
    if (!all.some((model) => model.name === name)) { row.remove(); rows.delete(name); }
  }
  for (const model of all) {  // rows keep their place, and with it the keyboard focus
    if (!rows.has(model.name)) rows.set(model.name, $('model-rows').appendChild($('model-row').content.firstElementChild.cloneNode(true)));
    fill(rows.get(model.name), model);
    for (const list of model.scale === '1x' ? [select, prefilter] : [select]) {
      const choice = CHOICES[model.name], offered = choice && model.state === 'absent';
      if ((model.state !== 'installed' && !offered) || model.label) continue;
      const option = [...list.options].find((one) => one.value === model.name)
        ?? (list.querySelector('optgroup') ?? list).appendChild(new Option('', model.name));
      const use = choice ?? useOf(model).use, text = use ? `${use} (${offered ? `download ${model.size}` : model.name})` : model.name;
      const shown = choice && !offered ? choice : text;
      if (option.textContent !== shown) option.textContent = shown;
    }
  }
  showButtons();
}

function fill(row, model) {
  const part = (selector) => row.querySelector(selector), label = model.label ?? model.name;
  const loading = model.state === 'absent' && (pulling.has(model.name) || model.name in downloads);
  for (const [name, text] of Object.entries({ ...model, ...useOf(model), speed: model.job_speed ?? '', name: CHOICES[label] ? `${CHOICES[label]} (${label})` : label })) {
    const cell = part('.' + name);
    if (cell && cell.textContent !== text) cell.textContent = text;
  }
  row.dataset.state = model.state;
  Object.assign(part('input'), { ariaLabel: 'Compare ' + label, onchange: showButtons });
  Object.assign(part('progress'), { ariaLabel: 'Download of ' + label, hidden: !loading, value: downloads[model.name] ?? 0 });
  const [text, onclick] = loading ? ['Stop', () => api('models/stop', { name: model.name }).catch(() => {})]
    : model.state === 'absent' ? ['Download', () => pull(model.name)] : ['Use', () => { use(model.name); dialog.close(); }];
  Object.assign(part('button'), { textContent: text, ariaLabel: `${text} ${label}`, onclick, hidden: !['installed', 'absent'].includes(model.state) });
}

function showButtons() {
  const count = ticked().length;
  for (const row of rows.values()) {
    const box = row.querySelector('input');
    box.disabled = row.dataset.state !== 'installed' || (!box.checked && count >= MOST_COMPARED);
  }
  $('models-compare').disabled = count < 2 || !canCompare;
  $('models-hint').textContent = canCompare ? 'Tick two to four models to preview them side by side.' : 'Open a file to compare models on it.';
}

async function pull(name) {
  say('models-error');
  pulling.add(name);
  render();
  try { ({ models } = await api('models/pull', { name })); } catch (error) { say('models-error', error.message); }
  pulling.delete(name);
  delete downloads[name];
  render();
}
