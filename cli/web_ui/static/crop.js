// The crop as a rectangle on the source, moved and resized by pointer or keyboard. Its unit is a pixel of the source.
import { $, clamp } from './common.js';
import * as settings from './settings.js';

const canvas = $('crop'), box = $('crop-box');
const LEAST_PX = 8, STEP_PX = 2, SHIFT_STEPS = 10, CLICK_PX = 4;  // even numbers keep chroma samples and fields aligned
const EDGES = ['left', 'top', 'right', 'bottom'];  // the order of `edges`; number % 2 is the axis
const RECTANGLE = /^(\d+)[x×](\d+)\+(\d+)\+(\d+)$/;
let frame = null, found = null, edges = null, drawing = false, adjusting = false, began = () => {};

export function onAdjust(callback) { began = callback; }

/** plan: {frame, crop} of the source that the viewer shows, or null. always: draw the whole frame if there is no crop. */
export function show(plan, always) {
  [frame, found, drawing] = [plan?.frame, plan?.crop, always];
  if (!adjusting) showTyped();
}

export function showTyped() {
  const text = settings.controls.crop.read().toLowerCase().replace(/\s/g, ''), typed = text.match(RECTANGLE);
  const crop = typed ? [3, 4, 1, 2].map((group) => Number(typed[group])) : text === 'auto' ? found : drawing && frame && [0, 0, ...frame];
  canvas.hidden = !frame || !crop;
  if (canvas.hidden) return;
  const [left, top, width, height] = crop;
  draw([left, top, left + width, top + height].map((edge, number) => clamp(edge, 0, frame[number % 2])));
}

const matchRectangle = (text) => text?.toLowerCase().replace(/\s/g, '').match(RECTANGLE);

export const isRectangle = (text) => Boolean(matchRectangle(text));

/** Return the crop that keeps the same part of the picture at another rotation. from: the {frame, rotate} that it was set at. */
export function turn(text, from, degrees) {
  const typed = matchRectangle(text);
  if (!typed || from.rotate === degrees) return text;
  let [width, height, left, top] = typed.slice(1).map(Number);
  let whole = from.frame;
  for (let turns = (degrees - from.rotate + 360) % 360 / 90; turns > 0; turns--) {
    [width, height, left, top] = [height, width, whole[1] - top - height, left];
    whole = whole.toReversed();
  }
  return `${width}x${height}+${left}+${top}`;
}

const size = (of) => [of[2] - of[0], of[3] - of[1]];
const isWhole = (of) => size(of).every((side, axis) => side === frame[axis]);
const snapped = (position) => Math.round(position / STEP_PX) * STEP_PX;

function draw(next) {
  edges = next;
  for (const [number, edge] of EDGES.entries()) {
    const share = edges[number] / frame[number % 2];
    box.style[edge] = (number < 2 ? share : 1 - share) * 100 + '%';
    Object.assign(box.querySelector(`[data-edges="${edge}"]`), { ariaValueNow: edges[number], ariaValueMax: frame[number % 2] });
  }
  box.classList.toggle('whole', isWhole(edges));
  $('crop-size').textContent = size(edges).join(' × ');
}

/** Return the edges with the named ones moved by [x, y]; without names, the whole rectangle moves. */
function moved(from, names, by) {
  return from.map((edge, number) => {
    const axis = number % 2;
    if (!by[axis] || (names && !names.includes(EDGES[number]))) return edge;
    if (!names) return edge + clamp(snapped(from[axis] + by[axis]), 0, frame[axis] - size(from)[axis]) - from[axis];
    const [low, high] = number < 2 ? [0, from[number + 2] - LEAST_PX] : [from[axis] + LEAST_PX, frame[axis]];
    return clamp(snapped(edge + by[axis]), low, high);
  });
}

/** Return the edges of a new rectangle from one corner to another. */
function spanned(from, to) {
  const low = [0, 1].map((axis) => clamp(snapped(Math.min(from[axis], to[axis])), 0, frame[axis] - LEAST_PX));
  return [...low, ...low.map((edge, axis) => clamp(snapped(Math.max(from[axis], to[axis])), edge + LEAST_PX, frame[axis]))];
}

function adjust(next) {
  if (!adjusting) { adjusting = true; began(); }
  draw(next);
  settings.controls.crop.write(isWhole(next) ? '' : `${size(next).join('x')}+${next[0]}+${next[1]}`);
}

/** The server plans again only when the pointer or the key is released. */
function commit() {
  if (!adjusting) return;
  adjusting = false;
  settings.set('crop', settings.controls.crop.read(), true);
}

canvas.addEventListener('pointerdown', (down) => {
  const names = down.target.dataset.edges, isNew = !names && (down.target === canvas || isWhole(edges));
  if (down.button || !down.isPrimary || (isNew && canvas.closest('.pannable'))) return;  // the viewer pans
  down.stopPropagation();
  const area = canvas.getBoundingClientRect(), from = edges;
  const pixel = (event) => [(event.clientX - area.left) / area.width * frame[0], (event.clientY - area.top) / area.height * frame[1]];
  canvas.setPointerCapture(down.pointerId);
  canvas.onpointermove = (move) => {
    if (!move.isPrimary || (!adjusting && Math.hypot(move.clientX - down.clientX, move.clientY - down.clientY) < CLICK_PX)) return;
    const [start, end] = [pixel(down), pixel(move)];
    adjust(isNew ? spanned(start, end) : moved(from, names, [end[0] - start[0], end[1] - start[1]]));
  };
  canvas.onlostpointercapture = (event) => { if (event.target === canvas) { canvas.onpointermove = null; commit(); } };
});
canvas.addEventListener('keydown', (event) => {
  const direction = { ArrowLeft: [-1, 0], ArrowRight: [1, 0], ArrowUp: [0, -1], ArrowDown: [0, 1] }[event.key];
  if (!direction) return;
  event.preventDefault();
  event.stopPropagation();
  adjust(moved(edges, event.target.dataset.edges, direction.map((sign) => sign * STEP_PX * (event.shiftKey ? SHIFT_STEPS : 1))));
});
canvas.addEventListener('keyup', commit);
canvas.addEventListener('focusout', () => { if (!canvas.onpointermove) commit(); });
