// The live preview: one upscaled frame that follows the settings. Changes during a request lead to one more, not to many.
import { $, api, showElapsed } from './common.js';

let frame = null, running = false, changed = () => {};

export function onChange(callback) { changed = callback; }

/** Return the last frame, or {error}, with the marks that it was requested with. */
export const getFrame = () => ($('live').checked ? frame : null);

export const hasMarks = (marks) => Object.entries(marks).every(([name, value]) => getFrame()?.[name] === value);

export function forgetFrame() { frame = null; }

/** Fetch a frame unless the last one has these marks. request: null if none is wanted. waits: it is not planned yet. */
export async function updateFrame(request, marks, waits) {
  const wanted = Boolean(request) && $('live').checked && !hasMarks(marks);
  $('updating').hidden = !wanted;
  showElapsed('updating-time', wanted);
  if (!wanted || waits || running) return;
  running = true;
  frame = { ...await fetchFrame(request).catch((error) => ({ error: error.message })), ...marks };
  running = false;
  changed();
}

async function fetchFrame(request) {
  const made = await api('preview/frame', request);
  // loaded first, so that the viewer swaps them without a black flash
  await Promise.allSettled([made.before, made.after].map((src) => Object.assign(new Image(), { src }).decode()));
  return { ...made, keepsZoom: true };
}

$('live').checked = localStorage.getItem('live') !== 'false';
$('live').onchange = () => { localStorage.setItem('live', $('live').checked); forgetFrame(); changed(); };
