// The dialog that lists the models: their downloads, and the choice of up to four to compare.
import { $, api, say } from './common.js';
import * as field from './model_field.js';
import { fillRow } from './model_rows.js';
import * as settings from './settings.js';

const MOST_COMPARED = 4;
const FOLLOW_MS = 400;
const PREPARING = { text: 'Preparing', share: null };

const dialog = $('models');
const rows = new Map();
let models = [];
let files = [];
let activities = {};  // what the server is doing, by the name of the model
let isFollowing = false;
let canCompare = false;
let planned = {};
let bestChanged = () => {};
let findsGpu = false;  // which loads torch in the server, so it waits until the dialog is opened
let lastRequest = 0;

/**
 * compare: called with the models that are ticked, each {value, label}. closed: called when the list closes.
 * replan: called when Best, and with it the default for photographs, has come or gone.
 */
export async function start(setup, compare, closed, replan) {
  bestChanged = replan;
  ({ models } = await api('models'));
  const known = new Set(models.map((model) => model.name));
  files = setup.models.filter(([, name]) => !known.has(name)).map(describeFile);
  field.start(reveal);
  render();
  checkPrefilters();
  $('models-open').onclick = open;
  $('models-osediff').onclick = () => focusRow('sd21');
  $('models-close').onclick = () => dialog.close();
  $('models-compare').onclick = () => {
    dialog.close();
    compare(listTicked());
  };
  dialog.onclose = closed;
}

export function use(name) {
  settings.set('model', field.getValueFor(name));
}

/** Take a model for the current file alone, or show where to download it. */
export function useForFile(name) {
  const isInstalled = models.some((model) => model.name === name && model.state === 'installed');
  if (isInstalled) settings.set('model', name, true);
  else reveal(name);
}

export const { hasBest } = field;

/** Describe the chosen model below its field. ready: a file is open that can be previewed. runs: its model. */
export function showChosen(ready, runs, isPhoto) {
  canCompare = ready;
  planned = { runs, isPhoto };
  field.show(listAll(), planned, activities);
  showButtons();
}

/** shares: how far each download is, by name. Another tab may have started it. */
export function showProgress(shares) {
  const names = Object.keys(shares);
  if (isFollowing || !names.length) return;
  activities = Object.fromEntries(names.map((name) => [name, PREPARING]));
  follow();
}

function describeFile([label, name]) {
  const isBundle = !/\.(safetensors|pth|onnx)$/i.test(name);
  const description = isBundle ? 'Your own model' : 'Your own file';
  return { name, label, description, state: 'installed', is_upscaler: true, is_file: true, is_own: isBundle };
}

const listAll = () => [...models, ...files];
const listEntries = () => listAll().filter((model) => !model.variant);
const showError = (error) => say('models-error', error.message);

function listTicked() {
  const ticked = listEntries().filter((model) => rows.get(model.name)?.querySelector('input').checked);
  return ticked.map((model) => ({ value: field.getValueFor(model.name), label: model.label }));
}

function open() {
  dialog.showModal();
  findsGpu = true;
  reload().catch(showError);
}

function reveal(name) {
  open();
  focusRow(name);
}

function focusRow(name) {
  const row = rows.get(name);
  row.querySelector('.action').focus();
  row.scrollIntoView({ block: 'nearest' });
}

/** Offer only those of the user's files that can be a prefilter. The server has to read them, so it is asked late. */
function checkPrefilters() {
  const { field: select, row } = settings.controls.prefilter;
  const own = [...select.options].filter((option) => files.some((file) => file.name === option.value));
  function offer(usable) {
    for (const option of own) {
      option.hidden = !usable.includes(option.value);
      option.disabled = option.hidden;
    }
  }
  offer([]);
  new IntersectionObserver((entries, observer) => {
    if (!entries.some((entry) => entry.isIntersecting)) return;
    observer.disconnect();
    api('prefilters').then((answer) => offer(answer.files), () => {});
  }).observe(row);
}

async function reload() {
  lastRequest += 1;
  const request = lastRequest;
  const answer = await api(findsGpu ? 'models?gpu=1' : 'models');
  if (request !== lastRequest) return;  // a newer list may have overtaken this one
  const hadBest = hasBest();
  models = answer.models;
  render();
  if (hasBest() !== hadBest) bestChanged();
}

/** Show what the server is doing until nothing is left, and the new list whenever a download ends. */
async function follow() {
  if (isFollowing) return;
  isFollowing = true;
  do {
    await updateActivities().catch(() => {});  // the page says itself that the server is gone
    await new Promise((resolve) => setTimeout(resolve, FOLLOW_MS));
  } while (Object.keys(activities).length);
  isFollowing = false;
}

async function updateActivities() {
  const before = activities;
  const answer = await api('models/activities');
  const hasEnded = Object.keys(before).some((name) => !(name in answer.activities));
  if (hasEnded) await reload();
  if (activities !== before) return;  // this tab has started a download meanwhile, which the answer may lack
  activities = answer.activities;
  render();
}

const actions = {
  async pull(name) {
    say('models-error');
    try {
      await api('models/pull', { name, wait: false });
    } catch (error) {
      showError(error);
      return;
    }
    activities = { ...activities, [name]: PREPARING };
    render();
    follow();
  },
  stop: (name) => api('models/stop', { name }).catch(showError),
  use(name) {
    use(name);
    dialog.close();
  },
};

function render() {
  const entries = listEntries();
  for (const [name, row] of rows) {
    if (entries.some((model) => model.name === name)) continue;
    row.remove();
    rows.delete(name);
  }
  for (const model of entries) {
    if (!rows.has(model.name)) addRow(model.name);  // rows keep their place, and with it the keyboard focus
    fillRow(rows.get(model.name), model, activities[model.name], actions);
  }
  field.show(listAll(), planned, activities);
  showButtons();
}

function addRow(name) {
  const row = $('model-row').content.firstElementChild.cloneNode(true);
  row.querySelector('input').onchange = showButtons;
  $('model-rows').append(row);
  rows.set(name, row);
}

function showButtons() {
  const count = listTicked().length;
  for (const row of rows.values()) {
    const box = row.querySelector('input');
    box.disabled = row.dataset.state !== 'installed' || (!box.checked && count >= MOST_COMPARED);
  }
  $('models-compare').disabled = count < 2 || !canCompare;
  $('models-hint').textContent = canCompare ? 'Tick two to four models to preview them side by side.' : 'Open a file to compare models on it.';
}
