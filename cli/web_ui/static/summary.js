// What stands below the settings: formats, hints, warnings; and the folded details above it.
import { $, element } from './common.js';
import * as settings from './settings.js';

let applyHint = () => {};
let remove = () => {};
let shownHints = '';

/** callback: called with the name and the value of a control when the user accepts a hint. */
export function onHint(callback) { applyHint = callback; }

/** callback: called with the name of a control whose value from an earlier result the user does not want. */
export function onRemove(callback) { remove = callback; }

/**
 * plan: the server's answer for the current file, or null.
 * planning: the settings have changed since that answer.
 */
export function show(plan, planning) {
  document.querySelector('aside').ariaBusy = $('copy').disabled = planning;
  settings.controls.name.field.placeholder = plan && !planning ? plan.name : '';
  for (const id of ['summary', 'details', 'command-box']) $(id).hidden = !plan;
  $('still-box').hidden = !plan?.timeline;
  $('suggestion').hidden = !plan?.suggestion;
  $('bars').hidden = !plan?.has_bars;
  $('shape').hidden = !plan?.likely_aspect;
  for (const id of ['notes', 'warnings']) $(id).replaceChildren(...(plan?.[id] ?? []).map((text) => element('li', text)));
  if (!plan) return;
  $('source-format').textContent = plan.source_format;
  $('output-format').textContent = planning ? 'Calculating…' : plan.output_format;
  $('companions').textContent = $('companions').title = plan.companions.join(', ');
  $('companions').hidden = $('companions').previousElementSibling.hidden = !plan.companions.length;
  $('streams').replaceChildren(...plan.streams.flatMap(([name, text]) => [element('dt', name), element('dd', text)]));
  $('command').value = plan.command;
  $('suggestion').firstElementChild.textContent = plan.suggestion?.text ?? '';
  $('suggestion').lastElementChild.onclick = () => applyHint('preset', plan.suggestion.preset);
  $('shape').firstElementChild.textContent = `The shape is probably ${plan.likely_aspect}.`;
  Object.assign($('shape').lastElementChild, {
    textContent: `Use ${plan.likely_aspect}`, onclick: () => applyHint('options.aspect', plan.likely_aspect),
  });
}

/** List what comes from an earlier result, and the hints of the plan, each {text, action, control, value}. */
export function showHints(plan) {
  const { inherited = [], hints = [] } = plan ?? {};
  const key = JSON.stringify([inherited, hints]);
  if (key === shownHints) return;  // keeps the keyboard focus
  shownHints = key;
  const labelOf = (name) => settings.controls[name].label;
  $('hints').replaceChildren(
    ...inherited.map((name) => createHint(`${labelOf(name)} comes from the earlier result.`, 'Remove', () => remove(name))),
    ...hints.map((hint) => createHint(hint.text, hint.action, () => applyHint(hint.control, hint.value))),
  );
}

function createHint(text, action, onclick) {
  const row = element('li', text);
  row.append(Object.assign(element('button', action), { onclick }));
  return row;
}

$('bars').lastElementChild.onclick = () => applyHint('crop', 'auto');

$('copy').onclick = async () => {
  $('command').select();
  try { await navigator.clipboard.writeText($('command').value); } catch { document.execCommand('copy'); }  // no clipboard API over http
  $('copy').textContent = 'Copied';
  setTimeout(() => { $('copy').textContent = 'Copy'; }, 1500);
};
