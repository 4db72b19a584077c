// Files that are dropped or chosen are copied to the server one after another, those of one drop into one folder.
import { $, api, element } from './common.js';

const NO_SOURCE = 'belongs to no open video or image. Add it with the file whose name it begins with.';
let line = Promise.resolve();

/**
 * added: called with the path of each source. failed: called with a message. began: called for each drop.
 * listOpen: returns the open files, the likeliest owner of a companion first. joined: called when companions have come.
 */
export function start(setup, { began, added, failed, listOpen, joined }) {
  const isCompanion = ({ name }) => setup.companion_suffixes.some((suffix) => name.toLowerCase().endsWith(suffix));

  /** Companions go first, so that no job starts without them. Each has {file, name, button}. */
  async function send(dropped) {
    const { companions = [], sources = [] } = Object.groupBy(dropped, (one) => (isCompanion(one) ? 'companions' : 'sources'));
    const sent = [];
    let first = '';
    for (const one of [...companions, ...sources]) {
      try {
        const path = await upload(one, sources.length ? first : findOwner(one.name, listOpen()), setup);
        one.button.closest('li').remove();
        first ||= path ?? '';
        if (path && isCompanion(one)) sent.push(path);
        else if (path) await added(path);
      } catch (error) {
        one.button.closest('li').remove();
        failed(`${one.name}: ${error.message}`);
      }
    }
    if (!sent.length) return;
    for (const name of (await api('upload/orphans', { paths: sent })).names) failed(`${name}: ${NO_SOURCE}`);
    joined();
  }

  function take(files) {
    began();
    const dropped = files.map(({ file, name }) => ({ file, name, button: createRow(name) }));
    line = line.then(() => send(dropped)).catch((error) => failed(error.message));
  }
  $('add-files').onclick = $('choose').onclick = () => $('file-input').click();
  $('file-input').onchange = (event) => { take([...event.target.files].map((file) => ({ file, name: file.name }))); event.target.value = ''; };
  document.ondragover = (event) => { event.preventDefault(); document.body.classList.add('dragging'); };
  document.ondragleave = () => document.body.classList.remove('dragging');
  document.ondrop = async (event) => {
    event.preventDefault();
    document.body.classList.remove('dragging');
    const items = [...event.dataTransfer.items].filter((item) => item.kind === 'file');
    take((await Promise.all(items.map((item) => listDropped(item, setup.subtitle_folders)))).flat());
  };
}

/** Return a dropped file, or those in a folder of subtitles. */
function listDropped(item, subtitleFolders) {
  const entry = item.webkitGetAsEntry();
  const file = item.getAsFile();
  return entry?.isDirectory && subtitleFolders.includes(entry.name.toLowerCase()) ? listBelow(entry) : { file, name: file.name };
}

async function listBelow(entry) {
  if (entry.name.startsWith('.')) return [];
  if (entry.isFile) return [{ file: await new Promise(entry.file.bind(entry)), name: entry.fullPath.slice(1) }];
  const reader = entry.createReader();
  const found = [];
  for (let some; (some = await new Promise(reader.readEntries.bind(reader))).length;) found.push(...some);
  return (await Promise.all(found.map(listBelow))).flat();
}

/** Return the path of the open file that a companion is named after, or else of the likeliest. The server decides. */
function findOwner(name, files) {
  const stemOf = (path) => path.split('/').at(-1).split('.')[0].toLowerCase();
  const namesake = files.find((file) => stemOf(file.label) === stemOf(name));
  const likeliest = files.find((file) => name.includes('/') || stemOf(name).startsWith(stemOf(file.label)));
  const owner = namesake ?? likeliest;
  if (!owner) throw new Error(NO_SOURCE);
  return owner.source;
}

/** Return the button of a waiting upload, which cancels it. */
function createRow(name) {
  const row = $('files').appendChild(Object.assign(element('li'), { className: 'uploading', role: 'row' }));
  const cell = row.appendChild(Object.assign(element('span'), { role: 'gridcell' }));
  const button = element('button', `${name}: waiting`);
  return cell.appendChild(Object.assign(button, { title: 'Cancel the upload', onclick: () => row.remove() }));
}

/** Return the path of the copy, or null if the user cancelled. XMLHttpRequest, since fetch reports no upload progress. */
async function upload({ file, name, button }, beside, setup) {
  if (!button.isConnected) return null;
  if (file.size > setup.largest_upload) throw new Error(setup.too_large);
  await file.slice(0, 1).arrayBuffer().catch(() => { throw new Error('cannot be read. For a folder, click Open folder.'); });
  return new Promise((resolve, reject) => {
    const request = new XMLHttpRequest();
    request.open('POST', `api/upload?${new URLSearchParams({ name, modified: file.lastModified, beside })}`);
    request.responseType = 'json';
    request.upload.onprogress = (event) => { button.textContent = `${Math.round(event.loaded / event.total * 100)}% of ${name}`; };
    request.onerror = () => reject(new Error('the upload was interrupted. Add the file again.'));
    request.onload = () => {
      if (request.response?.source) resolve(request.response.source);
      else reject(new Error(request.response?.error ?? 'the upload failed. Add the file again.'));
    };
    request.onabort = () => resolve(null);
    button.onclick = () => request.abort();
    request.send(file);
  });
}
