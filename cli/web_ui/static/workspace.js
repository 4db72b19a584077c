// The open files and their settings. A tab keeps them over a reload; the server keeps the shared settings for good.
import { api } from './common.js';
import * as settings from './settings.js';

const OF_ONE_SOURCE = ['crop', 'options.aspect'];  // they would spoil the files of another day
const saved = JSON.parse(sessionStorage.getItem('workspace') ?? '{}');

/**
 * Each {source, label, kind, name, start, end, trim, preview, settings, hinted}.
 * settings: its own, in place of the shared ones. hinted: the values of accepted hints, on top of the shared ones.
 */
export const files = saved.files ?? [];
export const savedFile = files[saved.current];
let shared = saved.settings;
let output = saved.output;

const differ = (first, second) => String(first) !== String(second);
const pick = (values, isWanted) => Object.fromEntries(Object.entries(values).filter(([name]) => isWanted(name)));

/** Build the form with this tab's settings, or else with the last ones. changed: called after every change. */
export function start(setup, changed) {
  output ??= setup.remembered.output;
  const isKnown = (name) => name === 'fixed' || setup.controls.some((control) => control.name === name);
  settings.start(setup, shared ?? pick(setup.remembered.settings, isKnown), changed);
  shared = settings.read();
}

export function save(current) {
  sessionStorage.setItem('workspace', JSON.stringify({ files, current: files.indexOf(current), settings: shared, output }));
}

export const getOutput = () => output;

export function setOutput(path) {
  output = path;
  remember();
}

/** The form may be ahead of these while a slider is dragged or a value is typed. */
export function getSettings(file) {
  if (file?.settings) return file.settings;
  if (!file?.hinted) return shared;
  return { ...shared, ...file.hinted, fixed: [...new Set([...shared.fixed, ...Object.keys(file.hinted)])] };
}

/** Return in a few words how the settings of a file differ from the shared ones. */
export function describeOwn(file) {
  if (file.settings) return 'Own settings';
  const names = Object.keys(file.hinted ?? {});
  const describe = (name) => settings.controls[name].label + (file.hinted[name] ? '' : ' off');
  return names.includes('preset') ? 'Own preset' : names.map(describe).join(', ');
}

/** Store the values of the form. isHint: what has changed concerns this file alone. */
export function storeSettings(file, isHint = false) {
  const values = settings.read();
  if (file?.settings) {
    file.settings = values;
    return;
  }
  const wasHinted = (name) => name in (file?.hinted ?? {});
  const isOwn = (name) => name !== 'fixed' && (isHint || wasHinted(name));
  const isUndone = (name) => wasHinted(name) && settings.isFollowed(name);
  const hinted = pick(values, (name) => isOwn(name) && (differ(values[name], shared[name]) || isUndone(name)));
  const fixed = values.fixed.filter((name) => !isOwn(name) || shared.fixed.includes(name));
  shared = { ...values, ...pick(shared, isOwn), fixed };
  if (file) file.hinted = Object.keys(hinted).length ? hinted : undefined;
  remember();
}

/** Give a file settings of its own, or let it follow the shared ones again. */
export function detach(file, isDetached) {
  file.settings = isDetached ? getSettings(file) : undefined;
  file.hinted = undefined;
}

/** Only what differs from the defaults is kept, so that those of a later release apply. */
function remember() {
  const defaults = settings.listDefaults();
  const changed = pick(shared, (name) => differ(shared[name], defaults[name]) && !OF_ONE_SOURCE.includes(name));
  const fixed = shared.fixed.filter((name) => name in changed);  // a default that overrides the plan would not show
  api('remember', { settings: { ...changed, fixed }, output }).catch(() => {});
}
