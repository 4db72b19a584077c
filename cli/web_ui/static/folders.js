// A dialog that chooses one of the server's folders. The browser's own picker would not tell the path.
import { $, api, count, element, say } from './common.js';

const dialog = $('folders');
let turn = 0;

/** fallback: shown if the folder `from` is gone. accept: called with the path; the dialog stays open with the message if it throws. */
export function choose({ title, hint, action, from, fallback, accept }) {
  [$('folders-title').textContent, $('folders-hint').textContent, $('folders-accept').textContent] = [title, hint, action];
  $('folders-form').onsubmit = async (event) => {
    event.preventDefault();
    try { await accept($('folders-path').value); dialog.close(); } catch (error) { say('folders-error', error.message); }
  };
  dialog.showModal();
  listFolder(from, fallback);
}

async function listFolder(path, fallback) {
  const own = ++turn;
  $('folders-path').value = path;
  $('folders-list').replaceChildren();
  $('folders-count').textContent = '';
  const folder = await api('folder', { path }).catch((error) => ({ error: error.message }));
  if (own !== turn) return;
  if (folder.error && fallback) {
    listFolder(fallback);
    return;
  }
  say('folders-error', folder.error);
  Object.assign($('folders-up'), { disabled: !folder.parent, onclick: () => listFolder(folder.parent) });
  if (folder.error) return;
  $('folders-count').textContent = `${count(folder.videos, 'video')} and ${count(folder.images, 'image')} at this level`;
  $('folders-list').append(...folder.folders.map(([label, inner]) => (
    Object.assign(element('button', label), { type: 'button', onclick: () => listFolder(inner) }))));
}

$('folders-path').oninput = () => { $('folders-count').textContent = ''; };
$('folders-cancel').onclick = () => dialog.close();
