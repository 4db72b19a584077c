// Play the result together with its source, or with the results of other models.
import { $ } from './common.js';
import * as frames from './frames.js';

const view = $('view');
export const lead = view.querySelector('.after video');
const NEAR_S = 0.004;
const FAR_S = 0.12;
const CATCH_UP_S = 0.4;  // a follower makes up its distance within about this time
const SLOWEST_RATE = 1 / 16;  // browsers refuse less
const LONGEST_UNMATCHED_MS = 400;
let timing = {};
let playing = false;
let frameRequest = 0;
let drawn = { time: null, at: 0 };  // the lead's last matched frame, and when it was drawn
let isAligning = false;

const listFollowers = () => [...view.querySelectorAll(':is(.before, .other) video[src]')];
const mapTime = (time) => time * (timing.speed ?? 1) + (timing.offset ?? 0);
const isReady = (video) => video.ended || (!video.seeking && video.readyState >= video.HAVE_FUTURE_DATA);

/** Prepare for other videos. media: their `speed` and `offset` as in the viewer, or null. */
export function reset(media) {
  timing = media ?? {};
  playing = false;
  frames.releaseAll();
  view.classList.remove('matched');
}

export function play() {
  playing = true;
  $('play').textContent = 'Pause';
  // A file that cannot be played is reported by its error event.
  for (const video of [lead, ...listFollowers()]) video.play().catch(() => {});
  if (listFollowers().length) seek(lead.currentTime);
}

export function pause() {
  playing = false;
  $('play').textContent = 'Play';
  for (const video of [lead, ...listFollowers()]) video.pause();
  seek(lead.currentTime);
}

export function seek(time) {
  lead.currentTime = time;
  const followers = listFollowers();
  if (!followers.length) return;
  for (const video of followers) video.currentTime = mapTime(time);
  for (const video of [lead, ...followers]) video.playbackRate = 0;  // until all have arrived
  frames.releaseAll();
  isAligning = true;
  cancelAnimationFrame(frameRequest);
  frameRequest = requestAnimationFrame(keepInSync);
}

function keepInSync() {
  const followers = listFollowers();
  const all = [lead, ...followers];
  if (!followers.length || !(playing || isAligning)) return;
  frameRequest = requestAnimationFrame(keepInSync);
  if (!all.every(isReady)) {
    for (const video of all) video.playbackRate = 0;
    drawn.at = performance.now();
    return;
  }
  if (isAligning) showAligned(all);
  if (!playing) return;
  adjustRates(followers);
  if (frames.canMatch) showMatch(followers);
}

/** After a seek all videos stand at one moment, and can be shown as they are. */
function showAligned(videos) {
  isAligning = false;
  drawn = { time: null, at: performance.now() };
  if (view.classList.toggle('matched', playing && frames.canMatch)) videos.forEach((video) => frames.draw(video));
}

/** The result leads. The others make up small differences by their speed, large ones by a jump, for which all wait. */
function adjustRates(followers) {
  lead.playbackRate = 1;
  for (const video of followers) {
    const behind = mapTime(lead.currentTime) - video.currentTime;
    const isPastEnd = video.ended && behind > 0;
    if (Math.abs(behind) > FAR_S && !isPastEnd) video.currentTime = mapTime(lead.currentTime);
    const correction = Math.abs(behind) < NEAR_S ? 0 : behind / CATCH_UP_S;
    video.playbackRate = Math.max((timing.speed ?? 1) * (1 + correction), SLOWEST_RATE);
    if (video.paused && !video.ended) video.play().catch(() => {});
  }
}

function showMatch(followers) {
  const all = [lead, ...followers];
  all.forEach(frames.hold);
  const match = frames.findMatch(lead, followers, mapTime);
  if (match && match[0].timestamp !== drawn.time) {
    all.forEach((video, index) => frames.draw(video, match[index]));
    drawn = { time: match[0].timestamp, at: performance.now() };
  } else if (performance.now() - drawn.at > LONGEST_UNMATCHED_MS && !frames.isLatest(lead, drawn.time)) {
    seek(lead.currentTime);
  }
}

$('play').onclick = () => (playing ? pause() : play());
$('seek').oninput = () => seek($('seek').value * (lead.duration || 0));
lead.onended = () => {
  if (!playing) return;
  lead.currentTime = 0;
  play();
};
