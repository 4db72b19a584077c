// Requests to the server, and small helpers. Text from files is only ever set as textContent, never as markup.
import { signIn } from './access.js';

export const $ = (id) => document.getElementById(id);

export function element(tag, text) {
  const made = document.createElement(tag);
  made.textContent = text;
  return made;
}

/** Names this tab to the server, which reports the progress of its requests. */
export const client = String(Math.random()).slice(2);

const MOST_LINES = 50;

/** Return the first lines of a list that may have thousands. */
export const listSome = (lines) => (lines.length > MOST_LINES ? [...lines.slice(0, MOST_LINES), `and ${lines.length - MOST_LINES} more`] : lines);

export const clamp = (value, low, high) => Math.min(high, Math.max(low, value));

export function clock(seconds) {
  const tenths = Math.round(seconds * 10), minutes = Math.floor(tenths / 600), hours = Math.floor(minutes / 60);
  const rest = (tenths % 600 / 10).toFixed(1).padStart(4, '0');
  return hours ? `${hours}:${String(minutes % 60).padStart(2, '0')}:${rest}` : `${minutes}:${rest}`;
}

export const count = (number, noun) => `${number} ${noun}${number === 1 ? '' : 's'}`;

/** Return an estimate of time in one unit. */
export function duration(seconds) {
  if (seconds >= 2 * 86400) return count(Math.round(seconds / 86400), 'day');
  if (seconds >= 2 * 3600) return count(Math.round(seconds / 3600), 'hour');
  return seconds >= 90 ? count(Math.round(seconds / 60), 'minute') : count(Math.max(1, Math.round(seconds)), 'second');
}

export function size(bytes) {
  if (bytes >= 1e9) return `${(bytes / 1e9).toFixed(1)} GB`;
  return bytes >= 1e6 ? `${(bytes / 1e6).toFixed(1)} MB` : `${Math.max(1, Math.round(bytes / 1e3))} kB`;
}

const timers = new Map();

/** Count the seconds of a wait in an element, so that it never looks like hanging. */
export function showElapsed(id, isWaiting) {
  if (isWaiting === timers.has(id)) return;
  clearInterval(timers.get(id));
  timers.delete(id);
  $(id).textContent = '';
  if (!isWaiting) return;
  const started = performance.now();
  timers.set(id, setInterval(() => { $(id).textContent = `${Math.round((performance.now() - started) / 1000)} s`; }, 1000));
}

/** Show a message, or clear it, and scroll to it: on a phone it may be off screen. */
export function say(id, text = '') {
  $(id).textContent = text;
  if (text) $(id).scrollIntoView({ block: 'nearest' });
}

/** The server cannot be reached, or does not let this browser in. */
export class Offline extends Error {}

const NOT_RUNNING = 'The server is not responding. Start osediff-video gui again; the queue is saved and will resume.';
const NEW_TOKEN = 'The token has changed, or another web UI has this port. Open the address that osediff-video gui printed.';

/** A restart of the server ends the cookie, so a refused request is sent again with a new one. */
async function send(path, options) {
  const response = await fetch(path, options);
  if (response.status !== 403) return response;
  const { sign_in: name } = await response.clone().json();
  return await signIn(name) ? fetch(path, options) : response;
}

/** Return the server's answer, or throw an Error whose message is for the user. */
export async function api(path, body) {
  const options = body ? { method: 'POST', body: JSON.stringify(body) } : {};
  const response = await send('api/' + path, options).catch(() => { throw new Offline(NOT_RUNNING); });
  if (response.status === 503) throw new Offline(NOT_RUNNING);
  const answer = await response.json().catch(() => ({ error: 'Internal error; see the terminal that runs osediff-video gui.' }));
  if (answer.sign_in) throw new Offline(NEW_TOKEN);
  if (answer.error) throw new Error(answer.error);
  return answer;
}
