// The open files and what the buttons do with them. The server owns the queue.
import { $, api, client, clock, duration, element, listSome, say, showElapsed, size } from './common.js';
import * as crop from './crop.js';
import * as fileList from './files.js';
import * as folders from './folders.js';
import * as live from './live.js';
import * as models from './models.js';
import * as presets from './presets.js';
import * as queue from './queue.js';
import * as selection from './selection.js';
import * as settings from './settings.js';
import * as start from './start.js';
import * as summary from './summary.js';
import * as timeline from './timeline.js';
import * as uploads from './uploads.js';
import * as viewer from './viewer.js';
import * as workspace from './workspace.js';

const POLL_MS = 1000;
const BUSY_POLL_MS = 400;
const { files, getSettings } = workspace;
let file = workspace.savedFile, plan = null, result = null, busy = false, inspections = 0, shownKey = null, finished = null, step = '';
let drawing = false, general = null;  // the crop is being drawn; what the server says of the settings while no file is open
let planning = false, playback = null;  // the plan is of earlier settings; the source as a video, while it is played
let lacksOutput = false;

const controlsOf = (one) => ({
  ...getSettings(one), folder: workspace.getOutput(), name: one.name ?? '', only_stretch: Boolean(one.trim), start: one.start, end: one.end,
});
const requestOf = (one) => ({ source: one.source, controls: controlsOf(one), inherits: one.inherits, client });
/** The time of the live frame: where a video was last seen, or else the start of the selection. */
const timeOf = (one) => one.seenAt ?? one.start ?? 0;
/** A preview of another part or shape of the frame gives way to the source, on which the crop is drawn. */
const framingOf = () => JSON.stringify([file.inherits, ...['crop', 'options.aspect', 'options.rotate'].map((name) => getSettings(file)[name])]);
const sorted = (values) => Object.entries(values).sort();
/** The settings of a file, with what decides the default model of a photograph. */
const settingsOf = (one) => ({ ...getSettings(one), ...one.kind === 'photo' && { hasBest: models.hasBest() } });
/** Everything that a preview and its estimate depend on. A comparison of models does not depend on the chosen one. */
const keyOf = (one, compared) => JSON.stringify([sorted({ ...settingsOf(one), ...compared && { model: '' } }), one.inherits, one.trim ? [one.start, one.end] : null]);
/** Everything that the live frame depends on; it is not encoded. */
function markFrame(one) {
  const values = sorted(settingsOf(one)).filter(([name]) => settings.controls[name]?.group !== 'Output');
  return { source: one.source, start: one.start, at: timeOf(one), framing: framingOf(), key: JSON.stringify([values, one.inherits]) };
}

function complain(text) { say('notice', [$('notice').textContent, text].filter(Boolean).join('\n')); }

function render() {
  workspace.save(file);
  const stale = Boolean(file?.preview) && file.preview.key !== keyOf(file, file.preview.compared);
  const valid = plan && !plan.refused;
  const seen = valid && live.hasMarks(markFrame(file)) && live.getFrame().light;  // Auto follows the light of a video
  settings.show(getSettings(file), seen ? { ...plan, light: seen } : plan ?? general, planning);
  models.showChosen(Boolean(valid) && !busy, planning ? undefined : plan?.model, file?.kind === 'photo');
  $('analyzing').hidden = !file || Boolean(plan);
  Object.assign($('crop-draw'), { disabled: !plan?.frame, ariaPressed: drawing });
  timeline.show(file, result ? null : plan?.timeline, plan?.rotate ?? 0);
  $('result').hidden = !result;
  $('preview').disabled = $('still').disabled = !valid || busy;
  renderFiles();
  $('own-settings').checked = Boolean(file?.settings);
  start.showDestination(files, workspace.getOutput() || setup.output, setup.home);
  renderViewer(stale);
}

function renderFiles() {
  fileList.show(files, file);
  renderPlan();
}

/** Show the plan of the current file, and what the start button makes of the chosen ones. */
function renderPlan() {
  const valid = plan && !plan.refused;
  summary.show(valid ? plan : null, planning);
  summary.showHints(valid ? plan : null);
  $('plan').hidden = !file || Boolean(result);
  $('plan-text').textContent = valid ? `${plan.summary}; ${plan.is_finished ? 'saved earlier' : 'save'} as ${plan.place}` : plan?.refused ?? 'analyzing…';
  start.show(valid ? null : file);
}

/** Show the first that exists: a result, the playing source, a current preview, an outdated one, a frame of the source. */
function renderViewer(staleClip) {
  const marks = file && markFrame(file), last = live.getFrame();
  const clip = fitPreview(file?.preview, () => { file.preview = null; });
  const frame = fitPreview(last?.source === file?.source && !last?.error && last, () => { last.error = 'The preview cannot be shown.'; });
  const asked = result ?? (playback && { ...playback, size: plan?.display_size, rotate: plan?.rotate }) ?? (staleClip ? null : clip);
  const isCurrent = Boolean(file) && live.hasMarks(marks);
  const shown = asked ?? frame ?? clip, media = shown ?? sourceOf(file), key = JSON.stringify(media);
  if (key !== shownKey) viewer.show(media && { ...media });
  shownKey = key;
  $('stale').hidden = !shown || Boolean(asked) || (shown === frame && isCurrent);
  $('live-error').textContent = !asked && isCurrent ? last.error ?? '' : '';
  $('live-box').hidden = Boolean(asked);
  Object.assign($('play-source'), { hidden: !plan?.frame || plan.is_image || Boolean(result), disabled: busy, textContent: playback ? 'Close player' : 'Play source' });
  const isTurning = planning && plan && (plan.rotate ?? 0) !== workspace.getRotation(file);  // the picture is not turned yet
  const framed = planning ? { ...plan, crop: null } : plan;
  crop.show(shown || isTurning ? null : framed, drawing);
  live.updateFrame(plan && !(plan.refused || asked || drawing || busy) ? { ...requestOf(file), at: marks.at } : null, marks, planning);
  viewer.markChosen(plan?.model === 'best' ? 'best' : settings.getValue('model'));
  $('comparison-close').hidden = !shown?.compared;
}

/** Return a preview for the viewer, if it is of the selected time and part of the frame. discard: called if its files are gone. */
function fitPreview(made, discard) {
  if (!made || made.start !== file.start || drawing || made.framing !== framingOf()) return null;
  return { ...made, name: file.label, failed: () => { discard(); render(); }, use: models.use };
}

function sourceOf(one) {
  if (!one) return null;
  const begins = timeOf(one);
  return { after: `${timeline.pictureOf(one.source, begins)}&large&rotate=${plan?.rotate ?? 0}`, begins, size: plan?.display_size };
}

function select(one) {
  if (one !== file) {
    [plan, drawing] = [null, false];
    viewer.setZoom(0);
    settings.forget();
  }
  [file, result] = [one, null];
  settings.controls.name.write(file?.name ?? '');
  return inspect();
}

/** Store a change of the form. The arguments are as in `settings.start`. */
function changeSetting(name, value, isException) {
  if (name === 'name') {
    if (file) file.name = value;
  } else {
    if (file && !result && viewer.isVideo()) file.seenAt = viewer.position();
    if (name !== 'crop') drawing = false;  // so that the live preview shows the change
    const isTurn = name === 'options.rotate' && Boolean(file);
    const turning = isTurn && crop.isRectangle(settings.getValue('crop'));
    if (turning) workspace.setValue(file, 'crop', settings.getValue('crop'), true);  // a shared crop turns for this file alone
    if (turning || (file && name === 'crop')) workspace.anchorCrop(file, plan);
    workspace.setValue(file, name, value, isException || isTurn || (name === 'crop' && file?.kind === 'photo'));
  }
  inspect();
}

/** Plan the current file with the current settings; only the latest answer counts. changed: the user has changed them. */
async function inspect(changed = true) {
  const turn = ++inspections;
  if (changed) { [planning, playback] = [true, null]; say('answer'); }
  render();
  const resolve = () => api('settings', { controls: getSettings(file) }).catch((error) => ({ refused: error.message }));
  const take = (answer) => { if (turn === inspections && answer.values) settings.setResolved(answer); };
  if (file && !plan) take(await resolve());  // the first plan takes seconds
  if (turn === inspections) render(); else return;
  const refuse = async (error) => ({ ...plan, ...await resolve(), refused: error.message });
  const answer = await (file ? api('plan', requestOf(file)).catch(refuse) : resolve());
  if (turn !== inspections) return;
  take(answer);
  if (file) workspace.notePlan(file, answer);
  if (answer.refused || (plan ?? general)?.refused) say('answer', answer.refused);
  if (plan?.refused && !answer.refused) fileList.forget(new Set(files.map((one) => one.source)));  // as when a drive is back
  [plan, general, planning] = file ? [answer, null, false] : [null, answer, false];
  render();
}

async function open(path, show = true, asPhotos = false) {
  const opened = await api('open', { source: path, as_photos: asPhotos, client });
  workspace.add(opened);
  fileList.reset();
  complain(listSome(opened.skipped.map(({ label, reason }) => `${label}: ${reason}`)).join('\n'));
  if (show) select(files.find((one) => one.source === opened.source)); else render();
}

async function openNamed(path) {
  say('notice');
  try { await open(await path); $('path').value = ''; } catch (error) { complain(error.message); }
}

/** Run something slow behind a progress bar over the picture. */
async function work(text, task, stoppable = false) {
  const focused = document.activeElement;
  say('notice');
  busy = true;
  $('busy').hidden = false;
  $('stop').hidden = !stoppable;
  $('busy-text').textContent = text;
  $('busy-bar').removeAttribute('value');
  showElapsed('busy-time', true);
  $('viewer').scrollIntoView({ block: 'nearest' });
  render();
  try { await task(); } catch (error) { complain(error.message); }
  busy = false;
  $('busy').hidden = true;
  showElapsed('busy-time', false);
  render();
  if ([document.body, $('stop')].includes(document.activeElement)) focused.focus({ preventScroll: true });  // it was disabled meanwhile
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
  work('Preview: planning', async () => {
    const made = await api('preview', requestOf(one));
    if (made.after) showPreview(one, { ...made, key, framing, start });
  }, true);
}

/** Preview the selection with each model in turn. What is finished is shown even if a later one fails or is stopped. */
function compareModels(chosen) {
  const one = file, key = keyOf(one, true), framing = framingOf(), request = requestOf(one), { start } = one, compared = [];
  work('Preview: planning', async () => {
    for (const [number, { value, label }] of chosen.entries()) {
      step = `${label} (${number + 1} of ${chosen.length}). `;
      $('busy-text').textContent = step + 'Preview: planning';
      $('busy-bar').removeAttribute('value');
      const made = await api('preview', { ...request, controls: { ...request.controls, model: value } })
        .catch((error) => complain(error.message));
      if (made && !made.after) break;
      if (made) compared.push({ ...made, value, model: label, estimate: describeCost(made) });
    }
    step = '';
    if (compared.length) showPreview(one, { ...compared[0], compared, key, framing, start });
  }, true);
}

function describeCost({ seconds, bytes, estimate }) {
  if (seconds === null) return estimate;
  return [`about ${duration(seconds)}`, ...bytes ? [size(bytes)] : []].join(', ');
}

function showPreview(one, made) {
  one.preview = made;
  fileList.forget(new Set([one.source]));
  if (one === file) [result, playback, drawing] = [null, null, false];
}

function showResult(shown) {
  [result, playback, drawing] = [shown, null, false];
  $('result-name').textContent = shown.name;
  $('result-summary').textContent = shown.summary;
  $('result-download').href = shown.download;
  $('result-download').download = shown.name;
  $('result-companions').replaceChildren(...(shown.companions ?? []).map(([name, href]) => Object.assign(element('a', name), { href, download: name })));
  $('excerpt').hidden = !shown.excerpt;
  render();
  $('result').scrollIntoView({ block: 'start' });
}

function closeResult() {
  result = null;
  render();
}

async function compare(id) {
  const job = await api(`queue/${id}/compare`, {});
  const unplayable = () => complain(`${job.name}: this browser cannot show it. Download it instead.`);
  const excerpt = () => work('Converting an excerpt', async () => {
    const at = Number($('excerpt-at').value), current = result;
    $('excerpt-time').value = clock(at);
    const made = await api(`queue/${id}/excerpt`, { at });
    if (result === current) showResult({ ...job, ...made, speed: 1, window: null, begins: job.begins + at / job.slowdown, excerpt: true, failed: unplayable });
  });
  Object.assign($('excerpt-at'), { max: Math.max(0, job.duration - 1), value: 0, onchange: excerpt });
  const needsExcerpt = job.is_stabilized || job.is_rotated;
  $('excerpt-reason').textContent = needsExcerpt ? 'The source is framed as the result is.' : 'This browser cannot play the file or its source.';
  if (needsExcerpt) await excerpt();
  else showResult({ ...job, speed: 1 / job.slowdown, failed: job.video ? excerpt : unplayable });
}

/** What the opened folders hold besides goes into the report only with all their files. */
const restore = (chosen) => start.restore(chosen, chosen.length === files.length ? workspace.skipped : [], requestOf, renderFiles);

/** Plan again when a missing output folder is back. */
async function watchOutput() {
  if (!plan?.refused || planning) return;
  const { is_ready: isReady } = await api('output/check', { path: workspace.getOutput() });
  if (isReady && lacksOutput) inspect(false);
  lacksOutput = !isReady;
}

async function poll() {
  try {
    const status = await api('status?client=' + client), done = status.jobs.filter((job) => job.state === 'done');
    queue.show(status);
    $('wait').hidden = !status.wait;
    $('wait-text').textContent = status.wait;
    if (result?.job && !status.jobs.some((job) => job.id === result.job)) closeResult();
    Object.assign($('report'), { hidden: !status.report, href: status.report ?? '' });
    models.showProgress(status.downloads);
    if (status.preview && busy) {
      $('busy-text').textContent = step + status.preview.text;
      if (status.preview.share) $('busy-bar').value = status.preview.share; else $('busy-bar').removeAttribute('value');
    }
    // A finished job takes its file name, and a restart may have ended an error.
    const ended = new Set(done.filter((job) => finished && !finished.has(job.id)).map((job) => job.source));
    fileList.forget(ended);
    if (!$('offline').hidden) fileList.forget(new Set(files.map((one) => one.source)));
    if (!$('offline').hidden || (ended.has(file?.source) && !planning)) inspect(false);
    else if (ended.size) renderFiles();
    else start.refresh();
    if (!$('offline').hidden) live.forgetFrame();
    finished = new Set(done.map((job) => job.id));
    $('offline').hidden = true;
    await watchOutput();
  } catch (error) {
    if ($('offline').textContent !== error.message) $('offline').textContent = error.message;  // or it is read out again
    $('offline').hidden = false;
    $('wait').hidden = true;
  }
  setTimeout(poll, busy || start.isQueueing() ? BUSY_POLL_MS : POLL_MS);
}

fileList.start({
  view: select,
  chosen: renderFiles,
  close(one) {
    workspace.close(one);
    select(one === file ? files[0] : file);
  },
  requestOf,
  keyOf: (one) => JSON.stringify([keyOf(one), one.name, workspace.getOutput()]),
  describeOwn: workspace.describeOwn,
  isBusy: () => planning || busy || start.isQueueing(),
  found: renderPlan,
});
const setup = await api('setup');
$('path').placeholder = `or enter a file or folder in ${setup.folder}`;
$('known-files').append(...setup.files.map((name) => new Option(name)));
$('limit').textContent = setup.limit;
say('notice', setup.preset_errors.join('\n'));
settings.start(setup, changeSetting);
workspace.start(setup);
settings.show(getSettings(file), null);
for (const part of settings.controls.crop.parts) Object.assign(part, { oninput: () => crop.showTyped(), onchange: () => { result = null; } });
presets.start(setup, () => workspace.getPresetSettings(file), (name) => {
  workspace.adoptPreset(file, name);
  inspect();
});
await models.start(setup, compareModels, render, inspect);
let first = true;  // of several files that are dropped together, the first is shown
uploads.start(setup, {
  began: () => { say('notice'); first = true; },
  added: (path) => open(path, first || !file).then(() => { first = false; }, (error) => complain(error.message)),
  failed: complain,
  listOpen: () => (file ? [file, ...files.toReversed()] : []),
  joined: () => inspect(false),
});
summary.onHint((name, value) => {
  if (!name) {  // the hint of an image sequence
    const { source } = file;
    workspace.close(file);
    open(source, true, true).catch((error) => complain(error.message));
    return;
  }
  if (name === 'model') models.useForFile(value);
  else settings.set(name, value, true);
});
summary.onRemove((name) => {
  file.inherits = plan.inherited.filter((other) => other !== name);
  inspect();
});
timeline.onPick(() => {
  file.seenAt = undefined;
  inspect();
});
queue.onCompare(compare);
live.onChange(render);
crop.onAdjust(() => { drawing = true; render(); });  // or the live frame would replace the source under the pointer
$('open-folder').onclick = () => folders.choose({
  title: 'Open a folder', action: 'Open this folder', from: setup.folder,
  hint: 'Opens its videos and photographs, with all subfolders. The frames of a video open as one image sequence.',
  accept(path) { openNamed(path); },  // which may take long, so the dialog closes first
});
$('output-change').onclick = () => folders.choose({
  title: 'Output folder', action: 'Use this folder', from: workspace.getOutput() || setup.output, fallback: setup.folder,
  hint: 'To create a folder, add its name to the path. Jobs in the queue keep their folder.',
  async accept(path) {
    const chosen = (await api('output', { path })).path;
    workspace.setOutput(chosen === setup.output ? '' : chosen);
    inspect();
  },
});
$('close-all').onclick = () => {
  workspace.close();
  for (const id of ['notice', 'start-error']) say(id);
  select(undefined);
};
$('own-settings').onchange = ({ target }) => {
  const loses = !target.checked && workspace.hasOwnValues(file);
  if (loses && !confirm(`Discard the own settings of ${file.label}?`)) {
    target.checked = true;
    return;
  }
  workspace.detach(file, target.checked);
  if (loses) settings.forget();
  inspect();
};
$('reset').onclick = () => {
  workspace.reset(file);
  settings.controls.name.write('');
  settings.forget();
  inspect();
};
$('comparison-close').onclick = () => {
  file.preview = null;
  render();
  $('preview').focus();
};
$('restore').onclick = () => restore(selection.listChosen());
$('restore-all').onclick = () => restore(selection.listFound());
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
$('still').onclick = () => work('Merging frames', async () => showResult(await api('still', { ...requestOf(file), at: viewer.position() })));
$('result-close').onclick = closeResult;
addEventListener('focus', () => { if (plan?.refused && !planning) inspect(false); });
addEventListener('pagehide', () => { if (busy) navigator.sendBeacon('api/preview/stop', JSON.stringify({ client })); });
select(file);
poll();
