// What a tab keeps over a reload. A tab gets a few megabytes, so lists of paths are stored without their repetitions.

export const load = (key) => JSON.parse(sessionStorage.getItem(key));

/** What does not fit is lost at a reload, and stops nothing. */
export function store(key, value) {
  try { sessionStorage.setItem(key, JSON.stringify(value)); } catch { sessionStorage.removeItem(key); }
}

/** Store the named texts of each record, each as the length that it shares with its predecessor, and the rest. */
export function storeList(key, records, names) {
  store(key, records.map((record, index) => names.flatMap((name) => {
    const text = record[name];
    const previous = records[index - 1]?.[name] ?? '';
    let shared = 0;
    while (shared < text.length && text[shared] === previous[shared]) shared++;
    return [shared, text.slice(shared)];
  })));
}

export function loadList(key, names) {
  let previous = {};
  return load(key)?.map((row) => {
    const expand = (name, index) => (previous[name] ?? '').slice(0, row[2 * index]) + row[2 * index + 1];
    previous = Object.fromEntries(names.map((name, index) => [name, expand(name, index)]));
    return previous;
  });
}
