// What Restore will make of some files. Of thousands only a sample is analyzed, so each figure is exact, marked as a bound or an estimate, or left out.
import { count, duration, size } from './common.js';
import { getFindings, listEstimated } from './files.js';
import * as queue from './queue.js';

const RESULTS = { video: 'video', sequence: 'image sequence', photo: 'photograph' };

const isPhoto = (file) => file.kind === 'photo';
const sum = (files, name) => files.reduce((total, file) => total + (getFindings(file)[name] ?? NaN), 0);

/** Return the files by what becomes of them; `unknown` are neither analyzed nor in the queue. */
function classify(files) {
  const hasOtherJob = (file) => getFindings(file)?.key && queue.hasSource(file.source) && !queue.isUnfinished(getFindings(file).key);
  const settingsDiffer = files.some(hasOtherJob);  // then they may also differ for the files that are not analyzed
  const groups = Object.groupBy(files, (file) => {
    const found = getFindings(file);
    if (!found) return queue.hasSource(file.source) && !settingsDiffer ? 'queued' : 'unknown';
    if (queue.isUnfinished(found.key)) return 'queued';
    if (found.state !== 'planned') return found.state;
    return found.earlier === 'finished' ? 'finished' : 'made';
  });
  return { made: [], unknown: [], queued: [], finished: [], skipped: [], failed: [], ...groups };
}

/** Return the seconds or the bytes of all; NaN where the sample tells nothing. name: of that figure in the findings. */
function estimate({ made, unknown }, sample, name) {
  let total = sum(made, name);
  for (const files of Object.values(Object.groupBy(unknown, isPhoto))) {
    const ofKind = (group) => group.filter((file) => isPhoto(file) === isPhoto(files[0]));
    const working = ofKind(sample.made);
    const idle = ofKind([...sample.finished, ...sample.skipped, ...sample.failed]);
    total += working.length ? files.length * sum(working, name) / (working.length + idle.length) : NaN;
  }
  return total;
}

/** Return the sentence about time and space, and whether the disk is too small. */
function describeCost(groups) {
  const sample = classify(listEstimated());
  if (sample.unknown.length) return { text: `Estimating time and disk space (${count(sample.unknown.length, 'file')} left)…` };
  const seconds = estimate(groups, sample, 'seconds');
  const bytes = estimate(groups, sample, 'bytes');
  const costs = [seconds && duration(seconds), bytes && size(bytes)].filter(Boolean);
  if (!costs.length) return { text: '' };
  const free = getFindings(groups.made.at(-1)).free_bytes;
  const basis = groups.unknown.length ? ', judging by a sample' : '';
  const warning = bytes > free ? ' The disk is too small.' : '';
  return { text: `Takes about ${costs.join(' and ')}${basis}; ${size(free)} are free.${warning}`, isShort: bytes > free };
}

function describeResults({ made, unknown }) {
  const byKind = Object.groupBy([...made, ...unknown], (file) => getFindings(file)?.kind ?? file.kind);
  const kinds = Object.keys(RESULTS).filter((kind) => byKind[kind]).map((kind) => count(byKind[kind].length, RESULTS[kind]));
  return `Makes ${unknown.length ? 'up to ' : ''}${new Intl.ListFormat('en-GB').format(kinds)}; the originals stay.`;
}

function describeOthers({ made, unknown, queued, finished, skipped, failed }) {
  const bound = unknown.length ? 'At least ' : '';
  const lines = Object.entries({
    'cannot be restored': failed.length > 1 ? failed : [],
    'will be skipped': skipped,
    'finished earlier': finished,
    'restored earlier with other settings': made.filter((file) => getFindings(file).earlier === 'other'),
  }).filter(([, files]) => files.length).map(([words, files]) => `${bound}${count(files.length, 'file')} ${words}.`);
  if (queued.length) lines.unshift(`${count(queued.length, 'file')} still in the queue.`);
  if (failed.length === 1) lines.unshift(`${failed[0].label} cannot be restored.`);
  return lines;
}

/** Return the text beside the button, whether there may be work, the number of files if it is likely right, and whether the disk is too small. */
export function describeTotal(files) {
  const groups = classify(files);
  const { made, unknown, finished, skipped } = groups;
  const isDoubtful = unknown.length > 0 && finished.length + skipped.length > 0;
  const most = made.length + unknown.length;
  const sentences = describeOthers(groups);
  if (isDoubtful && !made.length) sentences.push(`Restore checks the other ${count(unknown.length, 'file')}.`);
  else if (most) sentences.unshift(describeResults(groups));
  const cost = most ? describeCost(groups) : {};
  const text = [sentences.join(' '), cost.text].filter(Boolean).join('\n');
  return { text, hasWork: most > 0, number: isDoubtful ? 0 : most, isShort: Boolean(cost.isShort) };
}

/** Return a function that gives the seconds of a file: its own estimate, or else the mean of its kind, or 0. */
export function createTimeGuess(files) {
  const { made, queued } = classify(files);
  const known = Object.groupBy([...made, ...queued].filter((file) => getFindings(file)?.seconds), isPhoto);
  const means = Object.fromEntries(Object.entries(known).map(([kind, some]) => [kind, sum(some, 'seconds') / some.length]));
  return (file) => getFindings(file)?.seconds ?? means[isPhoto(file)] ?? 0;
}
