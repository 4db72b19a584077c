// Files that are dropped or chosen are copied to the server one after another.
import { $, element } from './common.js';

let line = Promise.resolve();

/** added: called with the path of each copy. failed: called with a message. began: called for each drop. */
export function start(setup, { began, added, failed }) {
  function take(files) {
    began();
    for (const file of files) {
      const tab = $('files').appendChild(document.createElement('li'));
      const button = tab.appendChild(element('button', `${file.name}: waiting`));
      button.title = 'Cancel the upload';
      tab.className = 'uploading';
      button.onclick = () => tab.remove();
      line = line.then(() => upload(file, setup, button)).then((path) => { tab.remove(); return path && added(path); })
        .catch((error) => { tab.remove(); failed(`${file.name}: ${error.message}`); });
    }
  }
  $('add-files').onclick = $('choose').onclick = () => $('file-input').click();
  $('file-input').onchange = (event) => { take([...event.target.files]); event.target.value = ''; };
  document.ondragover = (event) => { event.preventDefault(); document.body.classList.add('dragging'); };
  document.ondragleave = () => document.body.classList.remove('dragging');
  document.ondrop = (event) => {
    event.preventDefault();
    document.body.classList.remove('dragging');
    take([...event.dataTransfer.files]);
  };
}

/** Return the path of the copy, or null if the user cancelled. XMLHttpRequest, since fetch reports no upload progress. */
async function upload(file, setup, button) {
  if (!button.isConnected) return null;
  if (file.size > setup.largest_upload) throw new Error(setup.too_large);
  await file.slice(0, 1).arrayBuffer().catch(() => { throw new Error('cannot be read. For a folder, click Open folder.'); });
  return new Promise((resolve, reject) => {
    const request = new XMLHttpRequest();
    request.open('POST', 'api/upload?name=' + encodeURIComponent(file.name));
    request.responseType = 'json';
    request.upload.onprogress = (event) => { button.textContent = `${Math.round(event.loaded / event.total * 100)}% of ${file.name}`; };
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
