// The open files and the values that the user has set. A tab keeps them over a reload; the server keeps the shared ones for good.
import { api } from './common.js';
import * as crop from './crop.js';
import * as settings from './settings.js';
import { load, loadList, store, storeList } from './storage.js';

const CORRECTIONS = [
  'aspect', 'rotate', 'brightness', 'white_balance', 'tint', 'saturation', 'restore_color', 'force_color', 'chroma_shift',
  'input_matrix', 'input_range',
];
const OF_ONE_SOURCE = ['crop', ...CORRECTIONS.map((name) => `options.${name}`)];  // they would spoil the files of another day
const ROTATION = 'options.rotate';
const FRAMING = ['crop', ROTATION];
const NOT_IN_PRESETS = ['container', 'image_format', ROTATION];
const LISTED = ['source', 'label', 'kind'];
const SKIPPED = ['source', 'reason'];
const saved = load('files') ?? {};
const changed = new Map(saved.files?.map((file) => [file.source, file]));

/**
 * Each {source, label, kind, name, start, end, trim, preview, settings, exceptions, inherits, inheritedRotation, cropSetAt}.
 * settings: its own, in place of the shared ones. exceptions: accepted hints and a drawn crop, on top of either.
 * inherits: the controls that an earlier result may still set; undefined is all.
 * cropSetAt: the {frame, rotate} that the crop among its exceptions is written for. It is turned whenever it is read.
 */
export const files = loadList('list', LISTED)?.map((file) => changed.get(file.source) ?? file) ?? [...changed.values()];
export const savedFile = changed.get(saved.files?.[saved.current]?.source);
/** The files of the opened folders that cannot be restored, each {source, reason}. */
export let skipped = loadList('skipped', SKIPPED) ?? [];
const visited = new Set(changed.values());  // only these can have more than LISTED
let shared = saved.settings;
let output = saved.output;

const pick = (values, isWanted) => Object.fromEntries(Object.entries(values ?? {}).filter(([name]) => isWanted(name)));

/** Begin with this tab's settings, or else with the last ones. */
export function start(setup) {
  output ??= setup.remembered.output;
  shared ??= pick(setup.remembered.settings, (name) => name in settings.controls && !OF_ONE_SOURCE.includes(name));
  if (!setup.presets.some((preset) => preset.name === shared.preset)) delete shared.preset;
}

export function save(current) {
  if (current) visited.add(current);
  const kept = files.filter((file) => visited.has(file));
  store('files', { files: kept, current: kept.indexOf(current), settings: shared, output });
}

/** Add the files that are not open yet. opened: the server's answer. */
export function add(opened) {
  const known = new Set(files.map((file) => file.source));
  for (const [index, file] of opened.files.entries()) {
    if (!known.has(file.source)) files.push({ ...file, kind: opened.kinds[index] });
  }
  skipped = [...new Map([...skipped, ...opened.skipped].map((file) => [file.source, file])).values()];
  saveLists();
}

/** Close one file, or all. */
export function close(file) {
  if (file) files.splice(files.indexOf(file), 1); else files.length = 0;
  if (!files.length) skipped = [];
  saveLists();
}

function saveLists() {
  storeList('list', files, LISTED);
  storeList('skipped', skipped, SKIPPED);
}

export const getOutput = () => output;

export function setOutput(path) {
  output = path;
  remember();
}

const getBase = (file) => file?.settings ?? shared;

function setBase(file, values) {
  if (file?.settings) file.settings = values; else shared = values;
  remember();
}

/** Return the user's values for a file. The server adds those of the preset and the automatic ones. A shared crop is for the videos. */
export function getSettings(file) {
  const values = { ...pick(getBase(file), (name) => name !== 'crop' || file?.kind !== 'photo'), ...file?.exceptions };
  if (file?.cropSetAt && file.exceptions?.crop) values.crop = crop.turn(values.crop, file.cropSetAt, getRotation(file));
  return values;
}

/** Return the degrees that the next plan of a file will have, whether the user, a preset or an earlier result sets them. */
export function getRotation(file) {
  const values = { ...getBase(file), ...file.exceptions };
  const inherited = (file.inherits ?? [ROTATION]).includes(ROTATION) && file.inheritedRotation;
  return Number(values[ROTATION] ?? settings.getPresetRotation(values.preset) ?? inherited) || 0;
}

/** Tie a file's crop to its present rotation. plan: the latest, which may be of another rotation. */
export function anchorCrop(file, plan) {
  const rotate = getRotation(file);
  file.cropSetAt = plan?.frame && { rotate, frame: (rotate - plan.rotate) % 180 ? plan.frame.toReversed() : plan.frame };
}

/** Note what a plan tells of the rotation of an earlier result. */
export function notePlan(file, plan) {
  if (plan.origins?.[ROTATION] === 'earlier') file.inheritedRotation = plan.values[ROTATION];
}

/** Return in a few words how the settings of a file differ from the shared ones. */
export function describeOwn(file) {
  if (file.settings) return 'Own settings';
  const names = Object.keys(file.exceptions ?? {});
  const describe = (name) => settings.controls[name].label + (file.exceptions[name] ? '' : ' off');
  return names.includes('preset') ? 'Own preset' : names.map(describe).join(', ');
}

/** Store one value; undefined takes it back. isException: it concerns this file alone. */
export function setValue(file, name, value, isException) {
  const replaced = name === 'preset' ? settings.listReplaced(value) : [];
  const withValue = (values) => {
    const kept = pick(values, (other) => other !== name && !replaced.includes(other));
    return value === undefined ? kept : { ...kept, [name]: value };
  };
  if (file && (isException || name in (file.exceptions ?? {}))) {
    file.exceptions = withValue(file.exceptions);
    return;
  }
  setBase(file, withValue(getBase(file)));
  if (file) file.exceptions = pick(file.exceptions, (other) => other === 'crop' || !replaced.includes(other));
}

/** Return what a preset is made of: no rotation, and not the crop that was drawn on one file. */
export function getPresetSettings(file) {
  const shared = pick(getBase(file), (name) => name !== ROTATION);
  return { ...shared, ...pick(file?.exceptions, (name) => !FRAMING.includes(name)) };
}

/** Let a preset stand for the values that it was just saved from, so that no plan changes. */
export function adoptPreset(file, preset) {
  if (Object.keys(file?.exceptions ?? {}).some((name) => !FRAMING.includes(name))) file.exceptions.preset = preset;
  else setBase(file, { ...pick(getBase(file), (name) => NOT_IN_PRESETS.includes(name)), preset });
}

/** Leave everything to the plan, and nothing to an earlier result. */
export function reset(file) {
  if (file) Object.assign(file, { exceptions: undefined, name: undefined, trim: false, inherits: [] });
  setBase(file, {});
}

/** Return whether a file's own settings have anything that the shared ones lack. */
export const hasOwnValues = (file) => Object.keys({ ...shared, ...file.settings }).some((name) => shared[name] !== file.settings[name]);

/** Give a file settings of its own, or let it follow the shared ones again. */
export function detach(file, isDetached) {
  file.settings = isDetached ? { ...shared } : undefined;
}

function remember() {
  api('remember', { settings: pick(shared, (name) => !OF_ONE_SOURCE.includes(name)), output }).catch(() => {});
}
