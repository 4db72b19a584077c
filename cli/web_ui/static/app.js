// The open files and what the buttons do with them. The server owns the queue; this tab remembers files and settings.
import { $, Offline, api, clock, element, say } from './common.js';
import * as crop from './crop.js';
import * as models from './models.js';
import * as queue from './queue.js';
import * as settings from './settings.js';
import * as summary from './summary.js';
import * as timeline from './timeline.js';
import * as uploads from './uploads.js';
import * as viewer from './viewer.js';

const POLL_MS = 1000, client = String(Math.random()).slice(2);
const saved = JSON.parse(sessionStorage.getItem('workspace') ?? '{}');
const files = saved.files ?? [];  // each {source, label, name, start, end, trim, preview}
let file = files[saved.current], plan = null, result = null, busy = false, inspections = 0, shownKey = null, finished = null, step = '';
let drawing = false, general = null;  // the crop is being drawn; what the server says of the settings while no file is open

const controlsOf = (one) => ({ ...settings.read(), name: one.name ?? '', only_stretch: Boolean(one.trim), start: one.start, end: one.end });
const requestOf = (one) => ({ source: one.source, controls: controlsOf(one), client });
/** A preview of another part or shape of the frame gives way to the source, on which the crop is drawn. */
const framingOf = () => JSON.stringify([settings.read().crop, settings.read()['options.aspect']]);
/** Everything that a preview and its estimate depend on. A comparison of models does not depend on the chosen one. */
const keyOf = (one, compared) => JSON.stringify([{ ...settings.read(), ...compared && { model: '' } }, one.trim ? [one.start, one.end] : null]);

function complain(text) { say('notice', [$('notice').textContent, text].filter(Boolean).join('\n')); }

function render() {
  sessionStorage.setItem('workspace', JSON.stringify({ files, current: files.indexOf(file), settings: settings.read() }));
  const stale = Boolean(file?.preview) && file.preview.key !== keyOf(file, file.preview.compared);
  const valid = plan && !plan.refused;
  const chosen = file?.preview?.compared?.find((made) => made.value === settings.read().model);
  summary.show(valid ? plan : null, stale ? null : (chosen ?? file?.preview)?.estimate);
  models.showChosen(Boolean(valid) && !busy, plan?.model);
  settings.show(plan ?? general);
  $('analyzing').hidden = !file || Boolean(plan);
  Object.assign($('crop-draw'), { disabled: !plan?.frame, ariaPressed: drawing });
  timeline.show(file, result ? null : plan?.timeline);
  $('stale').hidden = !stale || Boolean(result) || !previewOf(file);
  $('result').hidden = !result;
  $('preview').disabled = $('still').disabled = !valid || busy;
  $('upscale').disabled = !valid;
  $('upscale-all').hidden = files.length < 2;
  $('upscale-all').textContent = `Upscale all ${files.length}`;
  const media = result ?? previewOf(file) ?? sourceOf(file), key = JSON.stringify(media);
  if (key !== shownKey) viewer.show(media && { ...media });
  shownKey = key;
  crop.show(result || previewOf(file) ? null : plan, drawing);
}

function previewOf(one) {
  if (!one?.preview || one.preview.start !== one.start) return null;  // elsewhere on the timeline, the source is shown
  if (drawing || one.preview.framing !== framingOf()) return null;
  const failed = () => { one.preview = null; render(); };  // previews are deleted when the server stops
  return { ...one.preview, name: one.label, failed, use: models.use };
}

function sourceOf(one) {
  if (!one) return null;
  const begins = one.start ?? 0;
  return { after: timeline.pictureOf(one.source, begins) + '&large', begins, size: plan?.display_size };
}

function renderTabs() {
  for (const tab of $('files').querySelectorAll('li:not(.uploading)')) tab.remove();
  $('files').prepend(...files.map((one) => {
    const tab = document.createElement('li'), name = element('button', one.label), close = element('button', '×');
    name.ariaCurrent = one === file;
    name.onclick = () => select(one);
    close.ariaLabel = 'Close ' + one.label;
    close.onclick = () => { files.splice(files.indexOf(one), 1); select(one === file ? files[0] : file); };
    tab.append(name, close);
    return tab;
  }));
}

function select(one) {
  if (one !== file) [plan, drawing] = [null, false];
  [file, result] = [one, null];
  settings.controls.name.write(file?.name ?? '');
  renderTabs();
  return inspect();
}

/** Plan the current file with the current settings; only the latest answer counts. */
async function inspect() {
  const turn = ++inspections;
  say('answer');
  render();
  const asked = file ? api('inspect', requestOf(file)) : api('settings', { controls: settings.read() });
  const answer = await asked.catch((error) => ({ ...plan, refused: error.message }));
  if (turn !== inspections) return;
  [plan, general] = file ? [answer, null] : [null, answer];
  render();
  say('answer', answer.refused);
}

async function open(path, show = true) {
  const { source, label } = await api('open', { source: path });
  if (!files.some((one) => one.source === source)) files.push({ source, label });
  await select(show ? files.find((one) => one.source === source) : file);
}

async function openNamed(path) {
  say('notice');
  try { await open(await path); $('path').value = ''; } catch (error) { complain(error.message); }
}

/** Run something slow behind a progress bar over the picture. */
async function work(text, task, stoppable = false) {
  say('notice');
  busy = true;
  $('busy').hidden = false;
  $('stop').hidden = !stoppable;
  $('busy-text').textContent = text;
  $('busy-bar').removeAttribute('value');
  $('viewer').scrollIntoView({ block: 'nearest' });
  render();
  try { await task(); } catch (error) { complain(error.message); }
  busy = false;
  $('busy').hidden = true;
  render();
}

function preview() {
  const one = file, key = keyOf(one), framing = framingOf(), { start } = one;
  work('Loading the model', async () => {
    const made = await api('preview', requestOf(one));
    if (made.after) [one.preview, result, drawing] = [{ ...made, key, framing, start }, null, false];
  }, true);
}

/** Preview the selection with each model in turn. What is finished is shown even if a later one fails or is stopped. */
function compareModels(chosen) {
  const one = file, key = keyOf(one, true), framing = framingOf(), request = requestOf(one), { start } = one, compared = [];
  work('Loading the model', async () => {
    for (const [number, { value, label }] of chosen.entries()) {
      step = `${label} (${number + 1} of ${chosen.length}). `;
      $('busy-text').textContent = step + 'Loading the model';
      $('busy-bar').removeAttribute('value');
      const made = await api('preview', { ...request, controls: { ...request.controls, model: value } })
        .catch((error) => complain(error.message));
      if (made && !made.after) break;
      if (made) compared.push({ ...made, value, model: label });
    }
    step = '';
    if (compared.length) [one.preview, result, drawing] = [{ ...compared[0], estimate: null, compared, key, framing, start }, null, false];
  }, true);
}

function showResult(shown) {
  [result, drawing] = [shown, false];
  $('result-name').textContent = shown.name;
  $('result-summary').textContent = shown.summary;
  $('result-download').href = shown.download;
  $('result-download').download = shown.name;
  $('excerpt').hidden = !shown.excerpt;
  render();
  $('result').scrollIntoView({ block: 'start' });
}

async function compare(number) {
  const job = await api(`queue/${number}/compare`, {});
  const unplayable = () => complain(`${job.name}: this browser cannot show it. Download it instead.`);
  const excerpt = () => work('Converting an excerpt', async () => {
    const at = Number($('excerpt-at').value), current = result;
    $('excerpt-time').value = clock(at);
    const made = await api(`queue/${number}/excerpt`, { at });
    if (result === current) showResult({ ...job, ...made, offset: 0, window: null, begins: job.begins + at, excerpt: true, failed: unplayable });
  });
  Object.assign($('excerpt-at'), { max: Math.max(0, job.duration - 1), value: 0, onchange: excerpt });
  showResult({ ...job, failed: job.video ? excerpt : unplayable });
}

async function upscale(list) {
  const errors = [];
  say('answer');
  for (const one of list) {
    try {
      queue.show((await api('queue', requestOf(one))).jobs);
      $('queue').lastElementChild.scrollIntoView({ block: 'nearest' });
    } catch (error) { errors.push(list.length > 1 && !error.message.includes(one.label) ? `${one.label}: ${error.message}` : error.message); }
  }
  say('answer', errors.join('\n'));
}

async function poll() {
  try {
    const status = await api('status?client=' + client), done = status.jobs.filter((job) => job.state === 'done').length;
    queue.show(status.jobs);
    models.showProgress(status.downloads);
    if (status.preview && busy) {
      $('busy-text').textContent = step + status.preview.text;
      if (status.preview.share) $('busy-bar').value = status.preview.share;
    }
    // A finished job takes its file name, and a restart may have ended an error.
    if (!$('offline').hidden || done > (finished ?? done)) inspect();
    finished = done;
    $('offline').hidden = true;
  } catch (error) { $('offline').hidden = !(error instanceof Offline); }
  setTimeout(poll, POLL_MS);
}

const setup = await api('setup');
$('path').placeholder = `or open a file in ${setup.folder}`;
$('known-files').append(...setup.files.map((name) => new Option(name)));
$('limit').textContent = setup.limit;
settings.start(setup, saved.settings, () => { if (file) file.name = settings.controls.name.read(); inspect(); });
settings.controls.crop.field.oninput = render;
settings.controls.crop.field.onchange = () => { result = null; };
await models.start(setup, compareModels, render);
let first = true;  // of several files that are dropped together, the first is shown
uploads.start(setup, {
  began: () => { say('notice'); first = true; },
  added: (path) => open(path, first || !file).then(() => { first = false; }, (error) => complain(error.message)),
  failed: complain,
});
timeline.onPick(inspect);
queue.onCompare(compare);
$('open').onsubmit = (event) => { event.preventDefault(); openNamed($('path').value); };
$('sample').onclick = () => openNamed(api('sample', {}).then((answer) => answer.source));
$('crop-draw').onclick = () => {
  [drawing, result] = [!drawing, null];
  render();
  if (drawing) { viewer.setZoom(0); $('crop-box').focus(); }
};
$('preview').onclick = preview;
$('stop').onclick = () => api('preview/stop', { client }).catch(() => {});
$('upscale').onclick = () => upscale([file]);
$('upscale-all').onclick = () => upscale([...files]);
$('still').onclick = () => work('Merging frames', async () => showResult(await api('still', { ...requestOf(file), at: viewer.position() })));
$('result-close').onclick = () => { result = null; render(); };
addEventListener('pagehide', () => { if (busy) navigator.sendBeacon('api/preview/stop', JSON.stringify({ client })); });
$('output-folder').textContent = `Output folder: ${setup.output}`;
select(file);
poll();
