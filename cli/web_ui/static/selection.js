// Which of the open files the search has found, and which the user has selected. A selection outlasts a search.

const selected = new Set();
const searchable = new WeakMap();
let files = [];
let found = [];
let words = [];
let anchor = null;  // where a range begins

/** Case and accents do not count. */
const simplify = (text) => text.normalize('NFKD').replace(/[\u0300-\u036f]/g, '').toLowerCase();

function isFound(file) {
  if (!searchable.has(file)) searchable.set(file, simplify(file.label));
  return words.every((word) => searchable.get(file).includes(word));
}

/** Follow the open files. */
export function update(open) {
  files = open;
  found = words.length ? files.filter(isFound) : [...files];
  for (const closed of selected.difference(new Set(files))) selected.delete(closed);
}

/** Find the files whose path has all the words of a text. */
export function search(text) {
  words = simplify(text).split(/\s+/).filter(Boolean);
  update(files);
}

export const listFound = () => found;
export const listSelected = () => files.filter((file) => selected.has(file));
export const has = (file) => selected.has(file);

/** Return the files that Restore takes: the selected ones, or else all that are found. */
export const listChosen = () => (selected.size ? listSelected() : found);

export function clear() {
  selected.clear();
  anchor = null;
}

export function selectFound() {
  selected.clear();
  for (const file of found) selected.add(file);
}

export function selectOnly(file) {
  selected.clear();
  toggle(file);
}

export function toggle(file) {
  if (!selected.delete(file)) selected.add(file);
  anchor = file;
}

/** Select from the anchor to a file. from: the anchor if there is none among the found files. adds: the others stay selected. */
export function selectRange(file, from, adds) {
  anchor = [anchor, from, file].find((one) => found.includes(one));
  const ends = [found.indexOf(anchor), found.indexOf(file)];
  if (!adds) selected.clear();
  for (const one of found.slice(Math.min(...ends), Math.max(...ends) + 1)) selected.add(one);
}
