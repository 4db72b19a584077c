// The settings form: named groups, each with its rare controls folded away.
import { $, element } from './common.js';
import { build } from './controls.js';

const form = $('settings'), groups = new Map();
/** By name, as `build` returns them. */
export const controls = {};
let presets = {};
let own = {};  // the user's values; `fixed` names those that override the plan even at their default
let automatic = {};  // what the plan of the current file has set, which the form shows in their place
let followed = [];  // the hints that the file's result has followed, which only a fixed value undoes

/** Build the form from what the server offers, and restore saved values. changed: called after every change. */
export function start(setup, saved, changed) {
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
  write({ ...listDefaults(), ...saved });
  form.onsubmit = (event) => event.preventDefault();
  form.onchange = (event) => {
    const control = Object.values(controls).find((one) => one.row.contains(event.target));
    if (control === controls.preset) choosePreset();
    else if (control !== controls.name) take(control);
    changed();
  };
}

/** Fill the list of presets; the user's own have a heading. */
export function listPresets(list) {
  const group = Object.assign(element('optgroup'), { label: 'Your presets' }), { field } = controls.preset;
  presets = Object.fromEntries(list.map((one) => [one.name, one]));
  field.replaceChildren();
  for (const one of list) (one.saved ? group : field).append(new Option(one.label, one.name));
  if (group.children.length) field.append(group);
}

/** Make the value of a control the user's own. */
function take({ name, read: readValue }) {
  const fixed = name in automatic || followed.includes(name) ? [...new Set([...own.fixed, name])] : own.fixed;
  own = { ...own, [name]: readValue(), fixed };
  delete automatic[name];
}

/** Fill in what a preset sets, and undo the previous one. Any other choice of the user stays, and so does their model. */
function choosePreset() {
  const preset = controls.preset.read();
  const before = (presets[own.preset] ?? presets.none).settings;
  const { settings, sets, saved } = presets[preset];
  const model = saved && own.model === 'auto' ? settings.model : own.model;  // the plan knows a bundled preset's
  const isUntouched = (name) => String(own[name]) === String(before[name]);
  const changes = Object.entries(settings).filter(([name]) => sets.includes(name) || isUntouched(name));
  const fixed = saved ? sets : own.fixed.filter((name) => !sets.includes(name) && !presets[own.preset]?.sets.includes(name));
  write({ ...own, ...Object.fromEntries(changes), preset, fixed, model });
}

/** Return the values with which the plan chooses everything. */
export function listDefaults() {
  return { container: '', image_format: '', ...presets.none.settings, preset: 'none', fixed: [] };
}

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

export const isFollowed = (name) => followed.includes(name);

/** Return the user's values, without the file name, which belongs to one file. */
export function read() { return own; }

export function set(name, value) {
  controls[name].write(value);
  controls[name].field.dispatchEvent(new Event('change', { bubbles: true }));
}

export function write(values) {
  own = { fixed: [], ...values };
  automatic = {};
  for (const [name, value] of Object.entries(own)) controls[name]?.write(value);
}

/** Show the plan's choices. Other controls are left alone, since the user may be typing in one. */
function showAutomatic(plan) {
  const chosen = plan?.automatic ?? {};
  for (const name of new Set([...Object.keys(automatic), ...Object.keys(chosen)])) {
    if (chosen[name] !== automatic[name]) controls[name]?.write(chosen[name] ?? own[name]);
  }
  automatic = { ...chosen };
  followed = plan?.followed ?? [];
  const { preset, size } = plan?.controls ?? {};
  nameAutomatic('preset', 'none', 'Auto', own.preset === 'none' && preset !== 'none' && presets[preset]?.label);
  nameAutomatic('size', 'auto', 'Auto', own.size === 'auto' && size);
  nameAutomatic('container', '', 'Auto', !own.container && plan?.controls?.container.slice(1).toUpperCase());
}

/** Let the entry of a list that means "choose for me" say what was chosen. */
function nameAutomatic(name, value, label, choice) {
  const option = [...controls[name].field.options].find((one) => one.value === value);
  const text = choice ? `${label}: ${choice}` : label;
  if (option.textContent !== text) option.textContent = text;
}

/** plan: what the server says of the current file and settings, {is_image, restoration, crf, disabled, refused, automatic}, or null.
 * outdated: the settings have changed since. */
export function show(plan, outdated) {
  if (!outdated || !plan) showAutomatic(plan);
  const reasons = { ...!plan?.refused && plan?.disabled };  // after a refusal, any control may be the one to correct
  const found = { ...plan?.restoration, crf: plan?.crf ?? undefined };
  for (const control of Object.values(controls)) {
    control.row.hidden = control.media === (plan?.is_image ? 'video' : 'image');
    control.showAutomatic?.(found[control.name]);
    control.row.classList.toggle('automatic', control.name in automatic);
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
  const changed = rare.filter((one) => !one.field.disabled && String(one.read()) !== String(presets.none.settings[one.name]));
  section.hidden = !shown.length;
  more.hidden = !rare.length;
  more.textContent = changed.length ? `More (${changed.length} in use)` : 'More';
  more.title = rare.map((one) => one.label).join(', ');
  for (const [number, one] of shown.entries()) {  // neighbours with the same reason show it once, below the last
    const next = shown[number + 1];
    one.reason.hidden = next?.rare === one.rare && next.reason.textContent === one.reason.textContent;
  }
}
