// A film strip with two handles on it. The selection is what Preview renders, and optionally all that is upscaled.
import { $, clock } from './common.js';

const THUMBNAILS = 12, SHORTEST_S = 0.2;
let file = null, duration = 0, rotation = 0, loads = 0, picked = () => {};

export function onPick(callback) { picked = callback; }

// A byte of a name that is not UTF-8 arrives as a lone surrogate, which encodeURIComponent refuses.
const encoded = (path) => [...path].map((sign) => (/^[\udc80-\udcff]$/.test(sign) ? `%${(sign.charCodeAt(0) & 255).toString(16)}` : encodeURIComponent(sign))).join('');
export const locateVideo = (source) => `video?path=${encoded(source)}`;
export const pictureOf = (source, at) => `picture?path=${encoded(source)}&at=${at.toFixed(3)}`;

/** Show the selection of a file, {source, start, end, trim}, which is changed in place. track: null hides the timeline. rotate: in degrees. */
export function show(shown, track, rotate) {
  $('timeline').hidden = !track;
  $('trim').checked = Boolean(shown?.trim);
  if (!track || (shown === file && rotate === rotation)) return;
  file = shown;
  rotation = rotate;
  duration = $('start').max = $('end').max = track.duration;
  select(file.start ?? track.start, file.end ?? track.end);
  loadThumbnails(file);
}

/** One at a time, so that they do not use up the browser's connections. */
async function loadThumbnails(of) {
  const load = ++loads;  // a later one ends this one
  $('thumbnails').replaceChildren();
  for (let number = 0; number < THUMBNAILS && load === loads; number++) {
    const image = Object.assign(new Image(), { alt: '', draggable: false });
    image.src = `${pictureOf(of.source, duration * (number + 0.5) / THUMBNAILS)}&rotate=${rotation}`;
    $('thumbnails').append(image);
    await image.decode().catch(() => {});
  }
}

function select(start, end) {
  file.start = Math.max(0, Math.min(start, duration - SHORTEST_S));
  file.end = end > duration - 0.1 ? duration : Math.max(end, file.start + SHORTEST_S);  // the handle moves in steps of 0.1
  for (const edge of ['start', 'end']) {
    $(edge).value = file[edge];
    $(edge).ariaValueText = $(edge + '-time').value = clock(file[edge]);
  }
  $('selection').style.left = file.start / duration * 100 + '%';
  $('selection').style.right = (1 - file.end / duration) * 100 + '%';
}

function move(edge, time) {
  if (Number.isNaN(time)) select(file.start, file.end);
  else if (edge === 'start') select(time, file.end);
  else select(Math.min(file.start, time - SHORTEST_S), time);
}

const parseTime = (text) => text.replace(',', '.').split(':').reduce((seconds, part) => seconds * 60 + Number(part), 0);

for (const edge of ['start', 'end']) {
  $(edge).oninput = () => move(edge, Number($(edge).value));
  $(edge).onchange = () => picked();
  $(edge + '-time').onchange = (event) => {
    const isEnd = edge === 'end' && !event.target.value.trim();
    move(edge, isEnd ? duration : parseTime(event.target.value));
    picked();
  };
}
$('strip').onclick = (event) => {  // the selection keeps its length
  if (event.target.type === 'range') return;
  const box = $('strip').getBoundingClientRect(), length = file.end - file.start;
  const middle = (event.clientX - box.left) / box.width * duration;
  const start = Math.max(0, Math.min(Math.round((middle - length / 2) * 10) / 10, duration - length));
  select(start, start + length);
  picked();
};
$('trim').onchange = () => { file.trim = $('trim').checked; picked(); };
