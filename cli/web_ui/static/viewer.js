// Source and result in one place: wipe, side by side or a grid of models, zoom and pan, and full screen.
import { $, clamp, clock, element } from './common.js';
import * as playback from './playback.js';

const view = $('view'), after = view.querySelector('.after'), before = view.querySelector('.before');
const { lead } = playback;
const follow = before.querySelector('video'), image = after.querySelector('img');
const PAN_PX = 60, GRID_PANES = 4;
let shown = null, zoom = 0, split = 50, centre = [0.5, 0.5];
let choosesZoom = false;  // once the size is known: 100% or Fit, whichever is larger

/**
 * Show a pair {before, after}, a single picture or video {after, label}, or nothing.
 * video: they are videos. offset: seconds by which `before` is ahead. begins: time of the first frame in the source.
 * size: the pixels at 100%, where they are not the file's. name: for saved frames. failed: called if it cannot be shown.
 * window: the part of `before` that `after` shows: left, top, width and height as shares of it.
 * keepsZoom: it appears without a click, so the view must not jump. from: seconds at which a video starts.
 * rotate: degrees by which a single video is turned; `size` is that of the turned one.
 * compared: the results of several models, each {after, model, value, estimate}. use: called with the value of one.
 */
export function show(media) {
  const wasComparing = Boolean(shown?.before) && !shown.keepsZoom;
  shown = media;
  choosesZoom = false;
  playback.reset(media);
  view.hidden = $('toolbar').hidden = !media;
  $('empty').hidden = Boolean(media);
  for (const video of view.querySelectorAll('video')) { video.removeAttribute('src'); video.load(); }
  for (const part of view.querySelectorAll('.other, .caption')) part.remove();
  if (!media) return;
  if (media.compared) addPanes(media);
  view.classList.toggle('grid', Boolean(media.compared));
  view.classList.toggle('still', !media.video);
  view.classList.toggle('sideways', media.rotate % 180 > 0);
  lead.style.rotate = media.rotate ? `${media.rotate}deg` : '';
  view.classList.toggle('alone', !media.before || media.compared?.length >= GRID_PANES);
  view.querySelector('.tag.left').textContent = media.label ?? 'Source';
  view.querySelector('.tag.right').textContent = media.model_label ? `Upscaled, ${media.model_label}` : 'Upscaled';
  $('transport').hidden = !media.video;
  $('layouts').hidden = $('save-frame').hidden = !media.before || Boolean(media.compared);
  if (media.video) {
    lead.src = media.after + (media.from ? `#t=${media.from}` : '');
    if (media.before) follow.src = media.before;
    lead.muted = $('audio').ariaPressed !== 'true';
    playback.play();
  } else {
    loadImage(image, media.after);
    if (media.before) loadImage(before.querySelector('img'), media.before);
  }
  for (const [number, name] of ['--x', '--y', '--w', '--h'].entries()) view.style.setProperty(name, (media.window ?? [0, 0, 1, 1])[number]);
  // Fitted to the window, a result looks much like its source; the source alone is for choosing a scene and a crop.
  if (media.compared) setZoom(0);  // a quarter of the view at 100% shows too little to judge
  else if (wasComparing && !media.before && !media.keepsZoom) setZoom(0);
  choosesZoom = Boolean(media.before) && !(media.compared || media.keepsZoom || zoom);
  place();
}

/** A browser shows the previous picture until the next has loaded, which would be under the wrong caption. */
function loadImage(target, address) {
  target.src = address;
  target.classList.toggle('loading', !target.complete);
  target.onload = () => { target.classList.remove('loading'); place(); };
}

/** Give each compared model a pane with a caption. The source takes a pane that is left over. */
function addPanes(media) {
  before.append(Object.assign(element('div', media.label ?? 'Source'), { className: 'caption' }));
  for (const [number, made] of media.compared.entries()) {
    const pane = number ? view.appendChild(Object.assign(element('div'), { className: 'pane other' })) : after;
    const picture = media.video ? { muted: true, playsInline: true, preload: 'auto', ariaLabel: made.model } : { alt: made.model };
    if (number) pane.append(Object.assign(element(media.video ? 'video' : 'img'), picture, { src: made.after, onerror: fail }), element('canvas'));
    const caption = Object.assign(element('div'), { className: 'caption' });
    const use = Object.assign(element('button', 'Use'), { type: 'button', value: made.value, ariaLabel: 'Use ' + made.model, onclick: () => media.use(made.value) });
    caption.append(element('strong', made.model), element('span', made.estimate), use);
    caption.title = `${made.model}: ${made.estimate}`;
    pane.append(caption);
  }
}

/** Mark the model of the settings among the compared ones. */
export function markChosen(model) {
  for (const button of view.querySelectorAll('.caption button')) {
    button.ariaPressed = button.value === model;
    button.textContent = button.value === model ? 'In use' : 'Use';
  }
}

export const isVideo = () => Boolean(shown?.video);

/** Return the time in the source of the frame that is shown. */
export const position = () => (shown.begins ?? 0) + (shown.video ? lead.currentTime / (shown.slowdown ?? 1) : 0);

const natural = () => (shown.video ? [lead.videoWidth, lead.videoHeight] : [image.naturalWidth, image.naturalHeight]);

/** Size and place both pictures alike. 100% is one pixel of the output on one pixel of the screen. */
function place() {
  const size = shown && (shown.size ?? natural()), room = [after.clientWidth, after.clientHeight];
  if (!size?.[0]) return;
  const fitted = Math.min(room[0] / size[0], room[1] / size[1]);
  if (choosesZoom && (shown.video || !image.matches('.loading'))) {
    setZoom(fitted * devicePixelRatio < 1 ? 1 : 0);
    return;
  }
  const scale = zoom ? zoom / devicePixelRatio : fitted;
  view.classList.toggle('pannable', size.some((side, axis) => side * scale > room[axis] + 1));
  for (const [axis, length, edge] of [[0, '--width', '--left'], [1, '--height', '--top']]) {
    const extent = size[axis] * scale, margin = Math.min(0.5, room[axis] / extent / 2);
    centre[axis] = clamp(centre[axis], margin, 1 - margin);
    const offset = Math.round((room[axis] / 2 - centre[axis] * extent) * devicePixelRatio) / devicePixelRatio;
    view.style.setProperty(length, extent + 'px');
    view.style.setProperty(edge, offset + 'px');
  }
}

function pan(x, y) {
  const box = (shown.video ? lead : image).getBoundingClientRect();
  centre = [centre[0] - x / box.width, centre[1] - y / box.height];
  place();
}

function setSplit(percent) {
  split = clamp(percent, 0, 100);
  $('wipe').ariaValueNow = Math.round(split);
  view.style.setProperty('--split', split + '%');
}

function press(group, value) {
  for (const button of $(group).children) button.ariaPressed = button.value === String(value);
}

export function setZoom(value) {
  zoom = value;
  choosesZoom = false;
  press('zooms', zoom);
  view.classList.toggle('magnified', zoom > 1);
  place();
}

/** A phone's browser may not have full screen for an element; it then fills the window. */
function setFullScreen(isFull) {
  $('stage').classList.toggle('full', isFull);
  $('full-screen').ariaPressed = isFull;
  if (isFull) $('stage').requestFullscreen?.().catch(() => {});
  else if (document.fullscreenElement) document.exitFullscreen();
}

function saveFrame() {
  if (shown.video) playback.pause();
  const canvas = document.createElement('canvas'), link = document.createElement('a');
  [canvas.width, canvas.height] = shown.size ?? natural();
  Object.assign(canvas.getContext('2d'), { imageSmoothingQuality: 'high' }).drawImage(shown.video ? lead : image, 0, 0, canvas.width, canvas.height);
  link.download = `${shown.name.replace(/\.[^.]*$/, '')}_${shown.video ? position().toFixed(2) + 's' : 'frame'}.png`;
  canvas.toBlob((blob) => {
    link.href = URL.createObjectURL(blob);
    link.click();
    setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
  });
}

function fail() {
  const failed = shown?.failed;
  if (shown) shown.failed = null;  // once, though both files may fail
  failed?.();
}

view.addEventListener('pointerdown', (down) => {
  if (down.button || down.target.matches('button')) return;
  const wipes = down.target === $('wipe') || !view.matches('.pannable'), box = view.getBoundingClientRect();
  let last = down;
  view.setPointerCapture(down.pointerId);
  view.onpointermove = (move) => {
    if (wipes) setSplit((move.clientX - box.left) / box.width * 100);
    else pan(move.clientX - last.clientX, move.clientY - last.clientY);
    last = move;
  };
  view.onlostpointercapture = () => { view.onpointermove = null; };
});
view.addEventListener('dblclick', (event) => {
  if (event.target.matches('button')) return;
  const box = (shown.video ? lead : image).getBoundingClientRect();
  const pane = document.elementsFromPoint(event.clientX, event.clientY).find((one) => one.matches('.pane')) ?? after;
  const x = event.clientX + after.offsetLeft - pane.offsetLeft, y = event.clientY + after.offsetTop - pane.offsetTop;
  centre = [(x - box.left) / box.width, (y - box.top) / box.height];
  setZoom((zoom + 1) % 3);
});
view.addEventListener('keydown', (event) => {
  if (event.target.matches('button')) return;
  const step = { ArrowLeft: [-1, 0], ArrowRight: [1, 0], ArrowUp: [0, -1], ArrowDown: [0, 1] }[event.key];
  if (event.key === ' ' && shown.video) $('play').click();
  else if (event.key === 'f' && !event.ctrlKey && !event.metaKey) $('full-screen').click();
  else if (!step) return;
  else if (event.target === $('wipe')) setSplit(split + 2 * (step[0] - step[1]));
  else pan(-step[0] * PAN_PX, -step[1] * PAN_PX);
  event.preventDefault();
});
for (const button of $('zooms').children) button.onclick = () => setZoom(Number(button.value));
for (const button of $('layouts').children) {
  button.onclick = () => { $('viewer').dataset.layout = button.value; press('layouts', button.value); place(); };
}
$('full-screen').onclick = () => setFullScreen(!$('stage').matches('.full'));
document.addEventListener('fullscreenchange', () => { if (!document.fullscreenElement) setFullScreen(false); });
document.addEventListener('keydown', (event) => { if (event.key === 'Escape') setFullScreen(false); });
$('audio').onclick = () => { lead.muted = !lead.muted; $('audio').ariaPressed = !lead.muted; };
$('save-frame').onclick = saveFrame;
lead.onloadeddata = () => {
  const tracks = lead.captureStream?.().getTracks();  // browsers have no plainer way to tell
  const silent = tracks?.length > 0 && !tracks.some((track) => track.kind === 'audio');
  tracks?.forEach((track) => track.stop());
  Object.assign($('audio'), { disabled: silent, title: silent ? 'This video has no audio.' : '' });
};
lead.ontimeupdate = () => {
  $('seek').value = lead.currentTime / lead.duration || 0;
  if (shown) $('position').textContent = clock(position());
};
for (const video of [lead, follow]) {
  video.onerror = fail;
  video.onloadedmetadata = () => (video.videoWidth ? place() : fail());  // without a decoder, only the audio plays
}
image.onerror = fail;
new ResizeObserver(place).observe(view);
setSplit(50);
