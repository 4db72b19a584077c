// The settings form: named groups, each with its rare controls folded away.
import { $, element } from './common.js';
import { build } from './controls.js';

const form = $('settings'), groups = new Map();
/** By name, as `build` returns them. */
export const controls = {};
let presets = {};
let defaults = {};
let given = {};  // the user's values for the current file
let resolved = { values: {}, origins: {} };  // of every control, as the server last gave them
let untouched = {};  // what a control showed before the user changed it
const written = {};  // a control is written only when its value changes, since the user may be typing in it
let changed = () => {};

/**
 * Build the form from what the server offers.
 * callback: called with the name of a control, its value (undefined if a change was undone), and whether only the current file gets it.
 */
export function start(setup, callback) {
  changed = callback;
  ({ defaults } = setup);
  for (const description of setup.controls) {
    const control = controls[description.name] = build(description), group = groupOf(control.group);
    (control.rare ? group.folded : group.common).append(control.row);
  }
  listPresets(setup.presets);
  controls.preset.field.after($('preset-open'));
  controls.model.field.append(...setup.models.map(([label, value]) => new Option(label, value)));
  controls.prefilter.field.append(...setup.prefilters.map(([label, value]) => new Option(label, value)));
  controls.model.field.after($('models-open'));
  controls.model.row.append($('model-about'));
  controls.crop.field.after($('crop-draw'));
  form.onsubmit = (event) => event.preventDefault();
  form.onchange = (event) => take(Object.values(controls).find((one) => one.row.contains(event.target)));
}

/** Fill the list of presets; the user's own have a heading. */
export function listPresets(list) {
  const group = Object.assign(element('optgroup'), { label: 'Your presets' }), { field } = controls.preset;
  presets = Object.fromEntries(list.map((one) => [one.name, one]));
  field.replaceChildren();
  for (const one of list) (one.saved ? group : field).append(new Option(one.label, one.name));
  if (group.children.length) field.append(group);
  delete written.preset;
}

/** Make the value of a control the user's own, unless it is back at what it was. */
function take({ name, read: readValue }, isException = false) {
  const value = readValue();
  if (name === 'preset') untouched = { preset: defaults.preset };
  else if (!(name in given)) untouched[name] = getValue(name);
  const isUndone = name in untouched && String(untouched[name]) === String(value) && !(isException && name in given);
  written[name] = resolved.values[name] = value;
  changed(name, isUndone ? undefined : value, isException);
}

/** Return the user's values that choosing a preset takes back. Their model stays. */
export const listReplaced = (preset) => (presets[preset]?.sets ?? []).filter((name) => name !== 'model');

/** Return the degrees by which a preset rotates, if it does. */
export const getPresetRotation = (preset) => presets[preset]?.rotate;

function groupOf(name) {
  if (!groups.has(name)) {
    const section = $('group').content.firstElementChild.cloneNode(true), [heading, common, folded] = section.children;
    const [title, more] = heading.children;
    [title.textContent, section.ariaLabel, heading.hidden] = [name, name || null, !name];
    more.ariaLabel = `More ${name.toLowerCase()} settings`;
    more.onclick = () => { unfold(name, folded.hidden); section.scrollIntoView({ block: 'nearest' }); };
    groups.set(name, { section: form.appendChild(section), common, folded, more });
  }
  return groups.get(name);
}

function unfold(name, open) {
  const { folded, more } = groups.get(name);
  [folded.hidden, more.ariaExpanded] = [!open, open];
}

export const getValue = (name) => given[name] ?? resolved.values[name] ?? defaults[name];

/** Change a control as the user would. isException: for the current file alone. */
export function set(name, value, isException = false) {
  controls[name].write(value);
  take(controls[name], isException);
}

/** Forget the values of another file, or of settings that were discarded, until the server has answered. */
export function forget() {
  untouched = {};
  resolved = { values: {}, origins: {} };
}

/** answer: the server's, with `values` and `origins`; `followed` names the corrections that the file's result has. */
export function setResolved({ values, origins, followed = [] }) {
  resolved = { values: { ...values }, origins };
  for (const name of followed) delete untouched[name];  // only a value of the user undoes them
}

function showValues(plan) {
  for (const name of Object.keys(defaults)) {
    const value = getValue(name);
    if (name in written && String(written[name]) === String(value)) continue;
    controls[name].write(value);
    written[name] = value;
  }
  const { preset, size, container } = plan?.controls ?? {};
  nameAutomatic('preset', 'none', 'Auto', getValue('preset') === 'none' && preset !== 'none' && presets[preset]?.label);
  nameAutomatic('size', 'auto', 'Auto', getValue('size') === 'auto' && size);
  nameAutomatic('container', '', 'Auto', !getValue('container') && container?.slice(1).toUpperCase());
}

/** Let the entry of a list that means "choose for me" say what was chosen. */
function nameAutomatic(name, value, label, choice) {
  const option = [...controls[name].field.options].find((one) => one.value === value);
  const text = choice ? `${label}: ${choice}` : label;
  if (option.textContent !== text) option.textContent = text;
}

/**
 * values: the user's, for the current file.
 * plan: what the server says of that file and those settings, {is_image, restoration, light, crf, disabled, refused}, or null.
 * isOutdated: the settings have changed since.
 */
export function show(values, plan, isOutdated = false) {
  given = values;
  showValues(plan);
  const reasons = { ...!plan?.refused && plan?.disabled };  // after a refusal, any control may be the one to correct
  const found = { ...plan?.restoration, ...plan?.light, crf: plan?.crf ?? undefined };
  for (const control of Object.values(controls)) {
    control.row.hidden = control.media === (plan?.is_image ? 'video' : 'image');
    control.showAutomatic?.(found[control.name], isOutdated || Boolean(plan?.refused));
    control.row.classList.toggle('automatic', resolved.origins[control.name] === 'automatic' && !(control.name in given));
    control.row.classList.toggle('earlier-result', resolved.origins[control.name] === 'earlier' && !(control.name in given));
    for (const part of control.parts) part.disabled = control.name in reasons;
    if (control.name === 'strength' && plan?.max_strength) control.setMaximum(plan.max_strength);
    control.reason.textContent = reasons[control.name] ?? '';
    const wrong = Boolean(plan?.refused?.toLowerCase().startsWith(control.label.toLowerCase()));
    if (wrong && control.rare && control.field.ariaInvalid !== 'true') unfold(control.group, true);
    control.field.ariaInvalid = wrong;
  }
  for (const name of groups.keys()) showGroup(name);
}

function showGroup(name) {
  const { section, more } = groups.get(name);
  const shown = Object.values(controls).filter((one) => one.group === name && !one.row.hidden), rare = shown.filter((one) => one.rare);
  const used = rare.filter((one) => !one.field.disabled && (one.name in given || String(one.read()) !== String(defaults[one.name])));
  section.hidden = !shown.length;
  more.hidden = !rare.length;
  more.textContent = used.length ? `More (${used.length} in use)` : 'More';
  more.title = rare.map((one) => one.label).join(', ');
  for (const [number, one] of shown.entries()) {  // neighbours with the same reason show it once, below the last
    const next = shown[number + 1];
    one.reason.hidden = next?.rare === one.rare && next.reason.textContent === one.reason.textContent;
  }
}
