// The list of open files, each with a thumbnail and what Restore would do with it.
// Files are looked at one at a time, those in view first, and rows are built as they come near, so that tens of thousands open at once.
import { $, Offline, api, element } from './common.js';
import { pictureOf } from './timeline.js';

const MOST_ESTIMATED = { photos: 30, videos: 100 };  // the total is scaled up from them
const ROWS_AT_ONCE = 100;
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
let selected = null;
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

/** callbacks: select(file), close(file), requestOf(file), keyOf(file), describeOwn(file), isBusy() and found(). */
export function start(callbacks) { app = callbacks; }

/** Return the findings on a file under its present settings, or null. */
export function getFindings(file) {
  const found = findings.get(file);
  return found && found.asked === app.keyOf(file) ? found : null;
}

/** Return the files whose findings make up the estimate; of many, some from all over the list. */
export const listEstimated = () => estimated;

function chooseEstimated(files) {
  const thin = (all, most) => all.filter((_, index) => index % Math.ceil(all.length / most) === 0);
  const { photos = [], videos = [] } = Object.groupBy(files, (file) => (file.kind === 'photo' ? 'photos' : 'videos'));
  return [...thin(photos, MOST_ESTIMATED.photos), ...thin(videos, MOST_ESTIMATED.videos)];
}

/** Look at the files again: a finished job has changed what is left to do, or a preview has measured it. */
export function forget(sources) {
  if (!sources.size) return;
  for (const file of rows.keys()) {
    if (sources.has(file.source) && findings.has(file)) findings.get(file).outdated = true;
  }
}

export function show(files, current) {
  if (files.length !== rows.size || !files.every((file) => rows.has(file))) updateRows(files);
  buildRows(rows.get(current));
  const previous = selected;
  selected = current;
  for (const file of [previous, ...listWanted()]) fillRow(file);
  if (current !== previous) rows.get(current)?.scrollIntoView({ block: 'nearest' });
  fetchMissing();
}

function updateRows(files) {
  const open = new Set(files);
  for (const file of rows.keys()) {
    if (!open.has(file)) removeRow(file);
  }
  const added = files.filter((file) => !rows.has(file));
  const firstUpload = $('files').querySelector('.uploading');
  for (let start = 0; start < added.length; start += ROWS_AT_ONCE) {
    const placeholder = createPlaceholder(added.slice(start, start + ROWS_AT_ONCE));
    $('files').insertBefore(placeholder, firstUpload);
    if (!start) buildRows(placeholder);
  }
  estimated = chooseEstimated(files);
}

function createPlaceholder(files) {
  const placeholder = Object.assign(element('li'), { className: 'unbuilt' });
  placeholder.style.setProperty('--rows', files.length);
  for (const file of files) rows.set(file, placeholder);
  unbuilt.set(placeholder, files);
  approach.observe(placeholder);
  return placeholder;
}

/** Replace a placeholder by its rows; any other row stays. */
function buildRows(placeholder) {
  if (!unbuilt.has(placeholder)) return;
  placeholder.replaceWith(...unbuilt.get(placeholder).map(createRow));
  unbuilt.delete(placeholder);
  approach.unobserve(placeholder);
}

function createRow(file) {
  const row = $('file-row').content.firstElementChild.cloneNode(true);
  const [name, ...folders] = file.label.split('/').reverse();
  row.querySelector('.file-name').textContent = name;
  row.querySelector('.file-folder').textContent = folders.reverse().join('/');
  row.querySelector('.file').onclick = () => app.select(file);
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
  Object.assign(row.querySelector('.file'), { ariaCurrent: file === selected, title: `${file.label}\n${found?.summary ?? ''}` });
  row.querySelector('.findings').textContent = found?.findings?.join(', ') ?? found?.summary ?? 'Analyzing…';
  row.querySelector('.earlier').textContent = EARLIER[found?.earlier] ?? '';
  row.querySelector('.tip').textContent = (found?.hints ?? []).filter((hint) => !hint.action.startsWith('Use ')).map((hint) => `${hint.action}?`).join(' ');
  row.querySelector('.own').textContent = app.describeOwn(file);
}

/** Return the selected file, then those in view. */
function listWanted() {
  const visible = [...inView].map((row) => fileOfRow.get(row));
  return rows.has(selected) ? [selected, ...visible] : visible;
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

$('files').onkeydown = (event) => {
  const row = event.target.closest('li');
  const neighbours = { ArrowUp: row?.previousElementSibling, ArrowDown: row?.nextElementSibling };
  const button = neighbours[event.key]?.querySelector('.file');
  if (!button) return;
  event.preventDefault();
  button.focus();
  button.click();
};
