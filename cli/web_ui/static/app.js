// The open files and what the buttons do with them. The server owns the queue; this tab remembers files and settings.
import { $, Offline, api, clock, element, say } from './common.js';
import * as crop from './crop.js';
import * as fileList from './files.js';
import * as folders from './folders.js';
import * as live from './live.js';
import * as models from './models.js';
import * as presets from './presets.js';
import * as queue from './queue.js';
import * as settings from './settings.js';
import * as summary from './summary.js';
import * as timeline from './timeline.js';
import * as uploads from './uploads.js';
import * as viewer from './viewer.js';

const POLL_MS = 1000, client = String(Math.random()).slice(2);
const saved = JSON.parse(sessionStorage.getItem('workspace') ?? '{}');
const files = saved.files ?? [];  // each {source, label, name, start, end, trim, preview, settings, fixed}; without settings, it has the shared ones
let file = files[saved.current], plan = null, result = null, busy = false, inspections = 0, shownKey = null, finished = null, step = '';
let drawing = false, general = null;  // the crop is being drawn; what the server says of the settings while no file is open
let planning = false, playback = null;  // the plan is of earlier settings; the source as a video, while it is played
let shared = saved.settings, output = saved.output ?? '', queueing = null;  // queueing: {done, total, stopped}

/** The form may be ahead of these while a slider is dragged or a value is typed. */
const getSettings = (one) => one.settings ?? shared;
const controlsOf = (one) => ({
  ...getSettings(one), folder: output, name: one.name ?? '', only_stretch: Boolean(one.trim), start: one.start, end: one.end,
});
const requestOf = (one) => ({ source: one.source, controls: controlsOf(one), fixed: one.fixed, client });
/** A preview of another part or shape of the frame gives way to the source, on which the crop is drawn. */
const framingOf = () => JSON.stringify([getSettings(file).crop, getSettings(file)['options.aspect']]);
/** Everything that a preview and its estimate depend on. A comparison of models does not depend on the chosen one. */
const keyOf = (one, compared) => JSON.stringify([{ ...getSettings(one), ...compared && { model: '' } }, one.trim ? [one.start, one.end] : null]);
/** Everything that the live frame depends on; it is not encoded. */
function markFrame(one) {
  const values = Object.entries(getSettings(one)).filter(([name]) => settings.controls[name]?.group !== 'Output');
  return { source: one.source, start: one.start, framing: framingOf(), key: JSON.stringify(values) };
}

function complain(text) { say('notice', [$('notice').textContent, text].filter(Boolean).join('\n')); }

function render() {
  sessionStorage.setItem('workspace', JSON.stringify({ files, current: files.indexOf(file), settings: shared, output }));
  const stale = Boolean(file?.preview) && file.preview.key !== keyOf(file, file.preview.compared);
  const valid = plan && !plan.refused;
  const chosen = file?.preview?.compared?.find((made) => made.value === settings.read().model);
  summary.show(valid ? plan : null, stale ? null : (chosen ?? file?.preview)?.estimate, planning);
  models.showChosen(Boolean(valid) && !busy, plan?.model);
  settings.show(plan ?? general);
  $('analyzing').hidden = !file || Boolean(plan);
  Object.assign($('crop-draw'), { disabled: !plan?.frame, ariaPressed: drawing });
  timeline.show(file, result ? null : plan?.timeline);
  $('result').hidden = !result;
  $('preview').disabled = $('still').disabled = !valid || busy;
  $('upscale').disabled = !valid || Boolean(queueing);
  $('upscale-all').hidden = Math.max(files.length, queueing?.total ?? 0) < 2;
  $('upscale-all').textContent = queueing?.total > 1 ? `Stop adding (${queueing.done})` : `Upscale ${files.length} files`;
  renderFiles();
  $('own-settings').checked = Boolean(file?.settings);
  $('output-folder').textContent = `Output folder: ${output || setup.output}`;
  renderViewer(stale);
}

function renderFiles() {
  const count = files.length === 1 ? '1 file' : `${files.length} files`;
  $('file-count').textContent = count;
  $('restore').textContent = `Restore ${count}`;
  $('restore').disabled = !files.length || Boolean(queueing);
  $('upscale').classList.toggle('primary', files.length < 2);
  $('restore').classList.toggle('primary', files.length > 1);
  fileList.show(files, file);
  renderFindings();
}

function renderFindings() {
  const found = fileList.getFindings(file);
  $('plan').hidden = !file || Boolean(result);
  $('plan-text').textContent = found?.summary ?? 'analyzing…';
  $('adopt').disabled = !found?.controls;
  summary.showHints(found?.hints ?? []);
}

/** Make the plan the file's own settings. Its choices become the user's, so that a repair can be turned off. */
function adoptPlan() {
  const { controls, fixed } = fileList.getFindings(file);
  settings.write(controls);
  file.settings = settings.read();
  file.fixed = fixed;
  inspect();
}

/** Show the first that exists: a result, the playing source, a current preview, an outdated one, a frame of the source. */
function renderViewer(staleClip) {
  const marks = file && markFrame(file), last = live.getFrame();
  const clip = fitPreview(file?.preview, () => { file.preview = null; });
  const frame = fitPreview(last?.source === file?.source && !last?.error && last, () => { last.error = 'The preview cannot be shown.'; });
  const asked = result ?? (playback && { ...playback, size: plan?.display_size }) ?? (staleClip ? null : clip);
  const isCurrent = Boolean(file) && live.hasMarks(marks);
  const shown = asked ?? frame ?? clip, media = shown ?? sourceOf(file), key = JSON.stringify(media);
  if (key !== shownKey) viewer.show(media && { ...media });
  shownKey = key;
  $('stale').hidden = !shown || Boolean(asked) || (shown === frame && isCurrent);
  $('live-error').textContent = !asked && isCurrent ? last.error ?? '' : '';
  $('live-box').hidden = Boolean(asked);
  Object.assign($('play-source'), { hidden: !plan?.frame || Boolean(result), disabled: busy, textContent: playback ? 'Close player' : 'Play source' });
  crop.show(shown ? null : planning ? { ...plan, crop: null } : plan, drawing);
  live.updateFrame(plan && !(plan.refused || asked || drawing || busy) ? requestOf(file) : null, marks, planning);
}

/** Return a preview for the viewer, if it is of the selected time and part of the frame. discard: called if its files are gone. */
function fitPreview(made, discard) {
  if (!made || made.start !== file.start || drawing || made.framing !== framingOf()) return null;
  return { ...made, name: file.label, failed: () => { discard(); render(); }, use: models.use };
}

function sourceOf(one) {
  if (!one) return null;
  const begins = one.start ?? 0;
  return { after: timeline.pictureOf(one.source, begins) + '&large', begins, size: plan?.display_size };
}

function select(one) {
  if (one !== file) { [plan, drawing] = [null, false]; viewer.setZoom(0); }
  if (one?.settings || file?.settings) settings.write(one?.settings ?? shared);
  [file, result] = [one, null];
  settings.controls.name.write(file?.name ?? '');
  return inspect();
}

function storeSettings() {
  if (file) file.name = settings.controls.name.read();
  if (file?.settings) file.settings = settings.read(); else shared = settings.read();
}

/** Plan the current file with the current settings; only the latest answer counts. changed: the user has changed them. */
async function inspect(changed = true) {
  const turn = ++inspections;
  if (changed) { [planning, playback] = [true, null]; say('answer'); }
  render();
  const asked = file ? api('inspect', requestOf(file)) : api('settings', { controls: settings.read() });
  const answer = await asked.catch((error) => ({ ...plan, refused: error.message }));
  if (turn !== inspections) return;
  if (answer.refused || (plan ?? general)?.refused) say('answer', answer.refused);
  [plan, general, planning] = file ? [answer, null, false] : [null, answer, false];
  render();
}

async function open(path, show = true) {
  const opened = await api('open', { source: path }), known = new Set(files.map((one) => one.source));
  files.push(...opened.files.filter((one) => !known.has(one.source)));
  complain(opened.skipped.join('\n'));
  if (show) select(files.find((one) => one.source === opened.source)); else render();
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

/** Play the file itself, or else a converted excerpt. */
function playSource() {
  const one = file, turn = JSON.stringify(requestOf(one));
  const show = (media) => { [playback, drawing] = [media && { ...media, video: true }, false]; render(); };
  const unplayable = () => { complain(`${one.label}: this browser cannot play it.`); show(null); };
  const convert = () => work('Converting an excerpt', async () => {
    show(null);
    const made = await api('excerpt', requestOf(one));
    if (file && turn === JSON.stringify(requestOf(file))) show({ ...made, label: 'Source, converted excerpt', failed: unplayable });
  });
  if (playback) show(null);
  else if (plan.may_play) show({ after: timeline.locateVideo(one.source), from: one.start, failed: convert });
  else convert();
}

function preview() {
  const one = file, key = keyOf(one), framing = framingOf(), { start } = one;
  work('Loading the model', async () => {
    const made = await api('preview', requestOf(one));
    if (made.after) showPreview(one, { ...made, key, framing, start });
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
    if (compared.length) showPreview(one, { ...compared[0], estimate: null, compared, key, framing, start });
  }, true);
}

function showPreview(one, made) {
  one.preview = made;
  if (one === file) [result, playback, drawing] = [null, null, false];
}

function showResult(shown) {
  [result, playback, drawing] = [shown, null, false];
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
    if (result === current) showResult({ ...job, ...made, offset: 0, speed: 1, window: null, begins: job.begins + at / job.slowdown, excerpt: true, failed: unplayable });
  });
  Object.assign($('excerpt-at'), { max: Math.max(0, job.duration - 1), value: 0, onchange: excerpt });
  showResult({ ...job, speed: 1 / job.slowdown, failed: job.video ? excerpt : unplayable });
}

/** Queue files with the settings that they have now. One that is refused does not stop the others. */
async function upscale(list) {
  const errors = [], requests = list.map(requestOf);
  say('answer');
  queueing = { done: 0, total: list.length };
  for (const [number, { label }] of list.entries()) {
    if (queueing.stopped) break;
    queueing.done = number;
    render();
    try {
      const { jobs } = await api('queue', { ...requests[number], brief: number < list.length - 1 });
      if (jobs) { queue.show(jobs); $('queue').lastElementChild.scrollIntoView({ block: 'nearest' }); }
    } catch (error) {
      errors.push(list.length > 1 && !error.message.includes(label) ? `${label}: ${error.message}` : error.message);
      queueing.stopped ||= error instanceof Offline;
    }
  }
  queueing = null;
  render();
  say('answer', errors.join('\n'));
}

async function restoreAll() {
  say('notice');
  queueing = { done: 0, total: 1 };
  render();
  try {
    const { jobs, errors } = await api('restore', { files: files.map(requestOf) });
    queue.show(jobs);
    say('notice', errors.join('\n'));
  } catch (error) { complain(error.message); }
  queueing = null;
  render();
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
    if (!$('offline').hidden || (done > (finished ?? done) && !planning)) inspect(false);
    if (!$('offline').hidden) live.forgetFrame();
    if (!planning) finished = done;
    $('offline').hidden = true;
  } catch (error) { $('offline').hidden = !(error instanceof Offline); }
  setTimeout(poll, POLL_MS);
}

fileList.start({
  select,
  close(one) {
    files.splice(files.indexOf(one), 1);
    select(one === file ? files[0] : file);
  },
  requestOf,
  keyOf,
  isBusy: () => planning || busy,
  found: renderFindings,
});
const setup = await api('setup');
$('path').placeholder = `or enter a file or folder in ${setup.folder}`;
$('known-files').append(...setup.files.map((name) => new Option(name)));
$('limit').textContent = setup.limit;
say('notice', setup.preset_errors.join('\n'));
settings.start(setup, shared, () => { storeSettings(); inspect(); });
shared = settings.read();
for (const part of settings.controls.crop.parts) Object.assign(part, { oninput: () => crop.showTyped(), onchange: () => { result = null; } });
presets.start(setup);
await models.start(setup, compareModels, render);
let first = true;  // of several files that are dropped together, the first is shown
uploads.start(setup, {
  began: () => { say('notice'); first = true; },
  added: (path) => open(path, first || !file).then(() => { first = false; }, (error) => complain(error.message)),
  failed: complain,
});
summary.onHint((name, value) => {
  file.settings ??= shared;  // a hint is about one file
  settings.set(name, value);
});
timeline.onPick(inspect);
queue.onCompare(compare);
live.onChange(render);
crop.onAdjust(() => { drawing = true; render(); });  // or the live frame would replace the source under the pointer
$('open-folder').onclick = () => folders.choose({
  title: 'Open a folder', action: 'Open this folder', from: setup.folder,
  hint: 'Opens its videos and photographs, with all subfolders. The frames of a video open as one image sequence.',
  accept: (path) => { say('notice'); return open(path); },
});
$('output-change').onclick = () => folders.choose({
  title: 'Output folder', action: 'Use this folder', from: output || setup.output,
  hint: 'To create a folder, add its name to the path. Jobs in the queue keep their folder.',
  accept: async (path) => { output = (await api('output', { path })).path; inspect(); },
});
$('close-all').onclick = () => { files.length = 0; select(undefined); };
$('own-settings').onchange = (event) => {
  file.settings = event.target.checked ? shared : undefined;
  file.fixed = undefined;
  settings.write(shared);
  inspect();
};
$('adopt').onclick = adoptPlan;
$('restore').onclick = restoreAll;
$('play-source').onclick = playSource;
$('open').onsubmit = (event) => { event.preventDefault(); openNamed($('path').value); };
$('sample').onclick = () => openNamed(api('sample', {}).then((answer) => answer.source));
$('crop-draw').onclick = () => {
  [drawing, result, playback] = [!drawing, null, null];
  render();
  if (drawing) { viewer.setZoom(0); $('crop-box').focus(); }
};
$('preview').onclick = preview;
$('stop').onclick = () => api('preview/stop', { client }).catch(() => {});
$('upscale').onclick = () => upscale([file]);
$('upscale-all').onclick = () => { if (queueing) queueing.stopped = true; else upscale([...files]); };
$('still').onclick = () => work('Merging frames', async () => showResult(await api('still', { ...requestOf(file), at: viewer.position() })));
$('result-close').onclick = () => { result = null; render(); };
addEventListener('pagehide', () => { if (busy) navigator.sendBeacon('api/preview/stop', JSON.stringify({ client })); });
select(file);
poll();
