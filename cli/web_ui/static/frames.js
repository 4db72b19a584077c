// Videos that play side by side run on clocks of their own, and drop different frames under load.
// Their latest frames are held here, and drawn only together with those of the same moment.
const MOST_HELD = 4;  // a hardware decoder stalls if many of its frames are held
const TOLERANCE_S = 0.004;  // Matroska rounds times to milliseconds
const held = new Map();  // by video, the oldest frame first

export const canMatch = 'VideoFrame' in window;

const startOf = (frame) => frame.timestamp / 1e6;

/** Hold the frame that a video shows now. */
export function hold(video) {
  if (video.seeking || video.readyState < video.HAVE_CURRENT_DATA) return;
  const frames = held.get(video) ?? [];
  held.set(video, frames);
  let frame;
  try { frame = new VideoFrame(video); } catch { return; }  // it has none yet
  if (frames.at(-1)?.timestamp === frame.timestamp) frame.close(); else frames.push(frame);
  if (frames.length > MOST_HELD) frames.shift().close();
}

/** Return whether a video has shown no frame after the one of a timestamp, as in a slide show. */
export const isLatest = (video, timestamp) => held.get(video)?.at(-1)?.timestamp === timestamp;

export function releaseAll() {
  for (const frames of held.values()) frames.forEach((frame) => frame.close());
  held.clear();
}

/** Return the held frame that is on screen at a time of its video. */
function findFrame(video, time) {
  const frame = held.get(video)?.findLast((one) => startOf(one) <= time + TOLERANCE_S);
  if (!frame) return null;
  const end = startOf(frame) + (frame.duration ?? 0) / 1e6;
  const isSameTime = time - startOf(frame) < TOLERANCE_S;
  return isSameTime || time + TOLERANCE_S < end || video.ended ? frame : null;
}

/**
 * Return the latest held frames that show one moment, those of the lead first; null if there are none.
 * mapTime: returns the time of the followers for one of the lead.
 */
export function findMatch(lead, followers, mapTime) {
  for (const frame of held.get(lead)?.toReversed() ?? []) {
    const others = followers.map((video) => findFrame(video, mapTime(startOf(frame))));
    if (others.every(Boolean)) return [frame, ...others];
  }
  return null;
}

/** Draw a frame, or what the video shows, on the canvas in the video's pane. */
export function draw(video, frame = video) {
  const canvas = video.parentElement.querySelector('canvas');
  if (canvas.width !== video.videoWidth) canvas.width = video.videoWidth;
  if (canvas.height !== video.videoHeight) canvas.height = video.videoHeight;
  canvas.getContext('2d', { alpha: false }).drawImage(frame, 0, 0, canvas.width, canvas.height);
}
