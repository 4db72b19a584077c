// The settings form: named groups, each with its rare controls folded away.
import { $, element } from './common.js';
import { build } from './controls.js';

const form = $('settings'), groups = new Map();
/** By name, as `build` returns them. */
export const controls = {};
let presets = {}, preset = 'none';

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
  write({ ...presets.none.settings, ...saved });
  form.onsubmit = (event) => event.preventDefault();
  form.onchange = (event) => {
    if (event.target === controls.preset.field) choosePreset();
    changed();
  };
}

/** Fill the list of presets; the user's own have a heading. */
export function listPresets(list) {
  const own = Object.assign(element('optgroup'), { label: 'Your presets' }), { field } = controls.preset;
  presets = Object.fromEntries(list.map((one) => [one.name, one]));
  field.replaceChildren();
  for (const one of list) (one.saved ? own : field).append(new Option(one.label, one.name));
  if (own.children.length) field.append(own);
}

/** Fill in what a preset sets, and undo the previous one. Any other choice of the user stays. */
function choosePreset() {
  const before = (presets[preset] ?? presets.none).settings, { settings, sets } = presets[controls.preset.read()];
  const changes = ([name]) => sets.includes(name) || String(controls[name].read()) === String(before[name]);
  write(Object.fromEntries(Object.entries(settings).filter(changes)));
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

/** Return the values of all controls but the file name, which belongs to one file. */
export function read() {
  return Object.fromEntries(Object.values(controls).filter(({ name }) => name !== 'name').map((one) => [one.name, one.read()]));
}

export function set(name, value) {
  controls[name].write(value);
  controls[name].field.dispatchEvent(new Event('change', { bubbles: true }));
}

export function write(values) {
  for (const [name, value] of Object.entries(values)) controls[name]?.write(value);
  preset = controls.preset.read();
}

/** plan: what the server says of the current file and settings, {is_image, restoration, crf, disabled, refused}, or null. */
export function show(plan) {
  const reasons = { ...!plan?.refused && plan?.disabled };  // after a refusal, any control may be the one to correct
  const automatic = { ...plan?.restoration, crf: plan?.crf ?? undefined };
  for (const control of Object.values(controls)) {
    control.row.hidden = control.media === (plan?.is_image ? 'video' : 'image');
    control.showAutomatic?.(automatic[control.name]);
    for (const part of control.parts) part.disabled = control.name in reasons;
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
  more.textContent = changed.length ? `More (${changed.length} set)` : 'More';
  more.title = rare.map((one) => one.label).join(', ');
  for (const [number, one] of shown.entries()) {  // neighbours with the same reason show it once, below the last
    const next = shown[number + 1];
    one.reason.hidden = next?.rare === one.rare && next.reason.textContent === one.reason.textContent;
  }
}
