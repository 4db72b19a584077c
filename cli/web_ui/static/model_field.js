// The Model field of the settings, and the text below it.
import { $, element } from './common.js';
import { setText, splitDescription } from './model_rows.js';
import * as settings from './settings.js';

const OSEDIFF = 'sd21';
const BEST = 'best';
const BUNDLED = 'auto-crisp';
const MAIN = ['lite-x2-small', 'auto', BEST, OSEDIFF];
const MORE = '';
/** Why another model may run in the place of Standard. */
const SUBSTITUTES = new Map([
  ['OSEDiff', 'because it is installed and there is a GPU'],
  ['Faithful', 'as the preset asks'],
]);

const about = element('span');
const offer = element('span');
const offerText = element('span');
const offerButton = element('button');
let models = [];
let chosen;
let isPhoto = false;
let showsAll = false;
let shownEntries = '';

/** reveal: called with the name of a model that has to be downloaded first. */
export function start(reveal) {
  const select = settings.controls.model.field;
  select.addEventListener('change', (event) => {
    const name = select.value;
    const model = find(name);
    const isMissing = MAIN.includes(name) && model && model.state !== 'installed';
    if (name !== MORE && !isMissing) return;
    event.stopImmediatePropagation();  // neither is a choice that the settings may take
    select.value = settings.getValue('model');
    if (isMissing) {
      reveal(name);
      return;
    }
    showsAll = true;
    fillList();
    if (navigator.userActivation?.isActive) select.showPicker?.();
  });
  offer.id = 'model-offer';
  offerButton.type = 'button';
  offerButton.onclick = () => reveal(offerButton.value);
  offer.append(offerText, ' ', offerButton);
  $('model-about').replaceChildren(about, offer);
}

/** planned: {runs, isPhoto}, the model and the kind of the current file. activities: what is being downloaded, by name. */
export function show(listed, planned, activities) {
  const { runs } = planned;
  ({ isPhoto } = planned);
  models = listed;
  chosen = settings.getValue('model');
  fillList(runs);
  addPrefilters();
  about.replaceChildren(...describeChosen(runs));
  showOffer(activities);
}

const find = (name) => models.find((model) => model.name === name);

export const hasBest = () => find(BEST)?.state === 'installed';

/** A photograph gets Best unless a model is chosen, so Standard needs a value of its own there. */
const prefersBest = () => isPhoto && hasBest();

/** Return the value of the field that runs a model of the list. */
export const getValueFor = (name) => (name === 'auto' && prefersBest() ? BUNDLED : name);

/** A variant has the label of another entry, so it says how it differs. */
const nameOf = (model) => (model.variant ? `${model.label} (${model.variant})` : model.label);

function labelEntry(model) {
  if (model.state === 'absent') return `${model.label} (download ${model.size})`;
  if (model.state === 'unavailable') return `${model.label} (needs torch)`;
  if (model.state === 'damaged') return `${model.label} (damaged)`;
  const { use } = splitDescription(model);
  const isWellKnown = model.variant || model.is_file || model.is_own || model.label !== model.name;
  return isWellKnown || !use ? nameOf(model) : `${use} (${model.label})`;
}

/** Show the main choices and the user's own models, and the others on request. What a preset names has an entry while it is chosen. */
function fillList(runs) {
  const select = settings.controls.model.field;
  const entryOf = (model) => [labelEntry(model), getValueFor(model.name)];
  const isOffered = (model) => model.state === 'installed' && model.is_upscaler && !model.variant;
  const isMain = (model) => MAIN.includes(model.name) || (model.is_own && isOffered(model));
  const main = models.filter(isMain).map(entryOf);
  const others = models.filter((model) => !isMain(model) && isOffered(model)).map(entryOf);
  if (prefersBest()) main.unshift([chosen === 'auto' && runs === BEST ? 'Auto: Best' : 'Auto', 'auto']);
  if (![...main, ...others].some(([, name]) => name === chosen)) {
    main.push(find(chosen) ? entryOf(find(chosen)) : [chosen, chosen]);
  }
  if (!showsAll) main.push(['More models…', MORE]);
  const entries = JSON.stringify([main, others]);
  const isCurrent = entries === shownEntries && select.length === main.length + others.length;
  if (isCurrent) return;  // replacing the entries would close an open list
  shownEntries = entries;
  const group = element('optgroup');
  group.label = 'Other models';
  group.hidden = !showsAll;
  group.append(...others.map(([text, name]) => new Option(text, name)));
  select.replaceChildren(...main.map(([text, name]) => new Option(text, name)), group);
  select.value = chosen;
}

/** A model that only restores can also run before another, as soon as it is installed. */
function addPrefilters() {
  const { field } = settings.controls.prefilter;
  for (const model of models) {
    const canClean = model.scale === '1x' && model.state === 'installed' && model.is_upscaler;
    const isListed = [...field.options].some((option) => option.value === model.name);
    if (canClean && !isListed) field.append(new Option(model.label, model.name));
  }
}

/** Return the parts of the text on the chosen model. */
function describeChosen(runs) {
  const model = find(chosen);
  if (!model || model.is_file) return [];
  const running = chosen === 'auto' && find(runs);
  if (runs === BEST && running) {
    return [element('strong', running.label), ' – The default for photographs. Standard is softer, and faster at 2x.'];
  }
  const why = running && SUBSTITUTES.get(running.label);
  if (why) {
    return [element('strong', model.label), ` – Runs ${running.label} for this file, ${why}. ${describe(running)}`];
  }
  return [element('strong', nameOf(model)), ` – ${describe(model)}`];
}

function describe(model) {
  const terms = model.licence?.includes('non-commercial') ? `${model.licence}.` : '';
  const failed = model.verdict?.passed === false ? 'It failed its check.' : '';
  return [model.description, terms, model.caution, failed].filter(Boolean).join(' ');
}

function showOffer(activities) {
  const offersBest = isPhoto && (find(BEST)?.state === 'absent' || BEST in activities);
  const model = find(offersBest ? BEST : OSEDIFF);
  const activity = activities[model?.name];
  offer.hidden = !model || (model.state === 'installed' && !activity);
  if (offer.hidden) return;
  const reason = offersBest ? `Best makes photographs sharper, after a download of ${model.size}.` : 'OSEDiff, a large model for GPUs, is not installed.';
  setText(offerText, activity ? `${model.label} – ${activity.text}` : reason);
  setText(offerButton, activity ? 'Show' : `Get ${model.label}`);
  offerButton.value = model.name;
}
