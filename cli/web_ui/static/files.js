// The list of open files, each with a thumbnail and what Restore would do with it.
// Files are looked at one at a time, those in view first, and rows are built as they come near, so that tens of thousands open at once.
import { $, Offline, api, clamp, count, element } from './common.js';
import * as selection from './selection.js';
import { pictureOf } from './timeline.js';

const MOST_ESTIMATED = { photos: 30, videos: 100 };  // the total is scaled up from them
const ROWS_AT_ONCE = 100;
const ROW_PX = 60;  // as in files.css
const EARLIER = {
  finished: 'Restored',
  damaged: 'Restored in part: the source is damaged',
  other: 'Restored with other settings',
  taken: 'Another file has the name of its result',
};
const rows = new Map();  // by file; a placeholder is the row of all that it stands for
const unbuilt = new Map();  // the files of each placeholder
const fileOfRow = new WeakMap();
const findings = new WeakMap();  // by file: the server's answer, and what it was asked
const inView = new Set();
let estimated = [];
let app = null;
let files = [];
let current = null;  // the file in the viewer
let focused = null;  // the file that the Tab key leads to
let fetching = false;

const observer = new IntersectionObserver((entries) => {
  for (const { target, isIntersecting } of entries) {
    if (isIntersecting && target.isConnected) inView.add(target); else inView.delete(target);
  }
  listWanted().forEach(fillRow);
  fetchMissing();
});

const approach = new IntersectionObserver((entries) => {
  for (const { target, isIntersecting } of entries) {
    if (isIntersecting) buildRows(target);
  }
}, { root: $('files'), rootMargin: '600px' });

/** callbacks: view(file), close(file), chosen(), requestOf(file), keyOf(file), describeOwn(file), isBusy() and found(). */
export function start(callbacks) { app = callbacks; }

/** Return the findings on a file under its present settings, or null. */
export function getFindings(file) {
  const found = findings.get(file);
  return found && found.asked === app.keyOf(file) ? found : null;
}

/** Return the files whose findings make up the estimate; of many, some from all over the list. */
export const listEstimated = () => estimated;

function chooseEstimated(chosen) {
  const thin = (all, most) => all.filter((_, index) => index % Math.ceil(all.length / most) === 0);
  const { photos = [], videos = [] } = Object.groupBy(chosen, (file) => (file.kind === 'photo' ? 'photos' : 'videos'));
  return [...thin(photos, MOST_ESTIMATED.photos), ...thin(videos, MOST_ESTIMATED.videos)];
}

/** Look at the files again: a finished job has changed what is left to do, or a preview has measured it. */
export function forget(sources) {
  if (!sources.size) return;
  for (const file of files) {
    if (sources.has(file.source) && findings.has(file)) findings.get(file).outdated = true;
  }
}

export function show(open, shown) {
  const previous = current;
  files = open;
  current = shown;
  if (!files.length) reset();
  selection.update(files);
  updateRows(selection.listFound());
  buildRows(rows.get(current));
  if (current !== previous) {
    focused = current;
    rows.get(current)?.scrollIntoView({ block: 'nearest' });
  }
  for (const file of [previous, ...listWanted()]) fillRow(file);
  showSelection();
  fetchMissing();
}

/** End the search and the selection, so that Restore takes all files. */
export function reset() {
  selection.clear();
  if (!$('search').value) return;
  $('search').value = '';
  search();
}

function search() {
  selection.search($('search').value);
  for (const watching of [observer, approach]) watching.disconnect();
  for (const row of new Set(rows.values())) row.remove();
  for (const known of [rows, unbuilt, inView]) known.clear();
  app.chosen();
  $('files').scrollTop = 0;
}

function showSelection() {
  const found = selection.listFound();
  const selected = selection.listSelected().length;
  const visible = found.filter(selection.has).length;
  const write = (id, text) => { if ($(id).textContent !== text) $(id).textContent = text; };  // or it is read out again
  write('file-count', (found.length < files.length ? `${found.length} of ` : '') + count(files.length, 'file'));
  write('selection-count', [selected && `${selected} selected`, selected > visible && `${selected - visible} hidden`].filter(Boolean).join(', '));
  Object.assign($('select-all'), { checked: visible > 0 && visible === found.length, indeterminate: selected > 0 && visible < found.length });
  $('choosing').hidden = files.length < 2 && !$('search').value;
  $('files').ariaRowCount = found.length;
  estimated = chooseEstimated(selection.listChosen());
  markRows();
}

/** Show which rows are selected. Only one is a stop of the Tab key. */
function markRows() {
  const found = selection.listFound();
  if (!rows.has(focused)) [focused] = found;
  for (const [index, file] of found.entries()) {
    const row = rows.get(file);
    if (!row || unbuilt.has(row)) continue;
    const marks = [index, selection.has(file), file === focused].join();
    if (row.dataset.marks === marks) continue;
    row.dataset.marks = marks;
    row.ariaRowIndex = index + 1;
    row.ariaSelected = row.querySelector('input').checked = selection.has(file);
    for (const button of row.querySelectorAll('button')) button.tabIndex = file === focused ? 0 : -1;
  }
}

function updateRows(found) {
  const listed = new Set(found);
  for (const file of rows.keys()) {
    if (!listed.has(file)) removeRow(file);
  }
  const added = found.filter((file) => !rows.has(file));
  const firstUpload = $('files').querySelector('.uploading');
  for (let start = 0; start < added.length; start += ROWS_AT_ONCE) {
    const placeholder = createPlaceholder(added.slice(start, start + ROWS_AT_ONCE));
    $('files').insertBefore(placeholder, firstUpload);
    if (!start) buildRows(placeholder);
  }
}

function createPlaceholder(some) {
  const placeholder = Object.assign(element('li'), { className: 'unbuilt', ariaHidden: true });
  placeholder.style.setProperty('--rows', some.length);
  for (const file of some) rows.set(file, placeholder);
  unbuilt.set(placeholder, some);
  approach.observe(placeholder);
  return placeholder;
}

/** Replace a placeholder by its rows; any other row stays. */
function buildRows(placeholder) {
  if (!unbuilt.has(placeholder)) return;
  placeholder.replaceWith(...unbuilt.get(placeholder).map(createRow));
  unbuilt.delete(placeholder);
  approach.unobserve(placeholder);
  markRows();
}

function createRow(file) {
  const row = $('file-row').content.firstElementChild.cloneNode(true);
  const [name, ...folders] = file.label.split('/').reverse();
  row.querySelector('.file-name').textContent = name;
  row.querySelector('.file-folder').textContent = folders.reverse().join('/');
  row.querySelector('.file').onclick = (event) => pick(file, event);
  Object.assign(row.querySelector('input'), { ariaLabel: `Select ${file.label}`, onclick: ({ shiftKey }) => pick(file, { shiftKey, ctrlKey: true }) });
  Object.assign(row.querySelector('.close'), { ariaLabel: `Close ${file.label}`, onclick: () => app.close(file) });
  rows.set(file, row);
  fileOfRow.set(row, file);
  observer.observe(row);
  return row;
}

function removeRow(file) {
  const row = rows.get(file);
  rows.delete(file);
  if (unbuilt.has(row)) {
    unbuilt.set(row, unbuilt.get(row).filter((other) => other !== file));
    if (unbuilt.get(row).length) return;
    unbuilt.delete(row);
  }
  for (const watching of [observer, approach]) watching.unobserve(row);
  inView.delete(row);
  row.remove();
}

function fillRow(file) {
  const row = rows.get(file);
  if (!row || unbuilt.has(row)) return;
  const found = findings.get(file);
  row.dataset.state = getFindings(file)?.state ?? 'waiting';
  Object.assign(row.querySelector('.file'), { ariaCurrent: file === current, title: `${file.label}\n${found?.summary ?? ''}` });
  row.querySelector('.findings').textContent = found?.findings?.join(', ') ?? found?.summary ?? 'Analyzing…';
  row.querySelector('.earlier').textContent = EARLIER[found?.earlier] ?? '';
  row.querySelector('.tip').textContent = (found?.hints ?? []).filter((hint) => !hint.action.startsWith('Use ')).map((hint) => `${hint.action}?`).join(' ');
  row.querySelector('.own').textContent = app.describeOwn(file);
}

/** Return the current file, then those in view. */
function listWanted() {
  const visible = [...inView].map((row) => fileOfRow.get(row));
  return rows.has(current) ? [current, ...visible] : visible;
}

async function fetchMissing() {
  if (fetching) return;
  const wanted = listWanted();
  const blank = wanted.find((file) => !rows.get(file).querySelector('img').src);
  const unknown = !app.isBusy() && [...wanted, ...listEstimated()].find((file) => !getFindings(file) || getFindings(file).outdated);
  if (!blank && !unknown) return;
  fetching = true;
  try {
    await (blank ? loadThumbnail(blank) : loadFindings(unknown));
  } catch (error) {
    if (error instanceof Offline) return;  // `show` is called when the server is back
    throw error;
  } finally { fetching = false; }
  fetchMissing();
}

async function loadThumbnail(file) {
  const image = rows.get(file).querySelector('img');
  image.src = `${pictureOf(file.source, 0)}&poster`;
  await image.decode().catch(() => {});
}

async function loadFindings(file) {
  const asked = app.keyOf(file);
  fillRow(file);
  const answer = await api('findings', app.requestOf(file)).catch((error) => {
    if (error instanceof Offline) throw error;
    return { state: 'failed', summary: error.message };
  });
  findings.set(file, { ...answer, asked });
  fillRow(file);
  app.found();
}

function focus(file) {
  if (!file) return;
  buildRows(rows.get(file));
  focused = file;
  markRows();
  rows.get(file).querySelector('.file').focus({ preventScroll: true });
  rows.get(file).scrollIntoView({ block: 'nearest' });
}

/** Select as a click with these keys does. While an arrow key is held, the files that pass are not planned. */
function pick(file, { shiftKey, ctrlKey, metaKey, repeat }) {
  const adds = ctrlKey || metaKey;
  if (shiftKey) selection.selectRange(file, focused, adds);
  else if (adds) selection.toggle(file);
  else selection.selectOnly(file);
  focus(file);
  if (shiftKey || adds || repeat) app.chosen(); else app.view(file);
}

/** Return the file that a key leads to, if it is one that moves. */
function findNeighbour(file, key) {
  const found = selection.listFound();
  const page = Math.max(1, Math.floor($('files').clientHeight / ROW_PX));
  const step = { ArrowUp: -1, ArrowDown: 1, PageUp: -page, PageDown: page, Home: -Infinity, End: Infinity }[key];
  return step && found[clamp(found.indexOf(file) + step, 0, found.length - 1)];
}

$('files').onkeydown = (event) => {
  const file = fileOfRow.get(event.target.closest('li'));
  if (!file || event.altKey) return;
  const next = findNeighbour(file, event.key);
  const onlyMoves = (event.ctrlKey || event.metaKey) && !event.shiftKey;
  if (next && onlyMoves) focus(next);
  else if (next) pick(next, event);
  else if (event.key === ' ' && event.target.matches('.file')) pick(file, { shiftKey: event.shiftKey, ctrlKey: true });
  else if (event.key === 'ArrowLeft') focus(file);
  else if (event.key === 'ArrowRight') rows.get(file).querySelector('.close').focus();
  else return;
  event.preventDefault();
  const wasHeld = next && event.repeat && !onlyMoves && !event.shiftKey;
  $('files').onkeyup = wasHeld ? () => { $('files').onkeyup = null; app.view(next); } : null;
};
$('library').onkeydown = (event) => {
  if (event.key !== 'Escape' || (event.target === $('search') && event.target.value)) return;  // the browser empties the field
  const wasInList = $('files').contains(event.target);
  if (selection.listSelected().length) selection.clear(); else reset();
  app.chosen();
  if (wasInList) focus(focused);
};
document.addEventListener('keydown', (event) => {
  const isSelectAll = (event.ctrlKey || event.metaKey) && !event.shiftKey && !event.altKey && event.key.toLowerCase() === 'a';
  if (!isSelectAll || !files.length || event.target.closest('dialog, textarea, input:not([type=checkbox], [type=range])')) return;
  event.preventDefault();
  selection.selectFound();
  app.chosen();
  focus(focused);
});
$('search').oninput = search;
$('search').onkeydown = (event) => {
  if (!['ArrowDown', 'Enter'].includes(event.key) || event.isComposing) return;
  event.preventDefault();
  focus(selection.listFound()[0]);
};
$('select-all').onchange = ({ target }) => {
  if (target.checked) selection.selectFound(); else selection.clear();
  app.chosen();
};
