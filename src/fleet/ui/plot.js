// Plots of the last hour, and the units of CPU and memory.
import {card, fill, h} from './dom.js';

/** @typedef {[number, number | null, number]} Sample The time in seconds, thousandths of a core, and bytes. */
/** @typedef {{samples: Sample[], cores?: number, memory?: number}} Usage Only a machine has the last two. */

const WIDTH = 1000, HEIGHT = 100;
/** Samples come every 30 to 40 s, so a longer gap means that the agent has not run. */
const GAP_S = 120;

/** An hour has 121 samples at most. */
const SAMPLES_MAX = 200;

/** A worker may say anything. This gives a usage that can be plotted, or throws. @param {any} said @returns {Usage} */
export const checkedUsage = ({samples, cores, memory}) => ({cores: Number(cores) || 0, memory: Number(memory) || 0,
  samples: Array.from(samples.slice(-SAMPLES_MAX), ([at, load, size]) => [Number(at), load === null ? null : Number(load), Number(size)])});

/** @param {number} count */
export function bytes(count) {
  const power = Math.min(Math.floor(Math.log2(Math.max(count, 1)) / 10), 4), scaled = count / 1024 ** power;
  return `${scaled.toFixed(power && scaled < 10 ? 1 : 0)} ${['B', 'KiB', 'MiB', 'GiB', 'TiB'][power]}`;
}

/** @param {number} thousandths */
const coresText = thousandths => `${(thousandths / 1000).toFixed(2)} cores`;

export const CPU = {title: 'CPU', column: 1, text: coresText, least: 100, limit: (/** @type {Usage} */ usage) => 1000 * (usage.cores ?? 0)};
export const MEMORY = {title: 'Memory', column: 2, text: bytes, least: 2 ** 20, limit: (/** @type {Usage} */ usage) => usage.memory ?? 0};

/** @param {string} tag @param {import('./dom.js').Attributes} attributes @param {Element[]} children */
const svg = (tag, attributes, children = []) => fill(document.createElementNS('http://www.w3.org/2000/svg', tag), attributes, children);

/** @param {Usage} usage @param {typeof CPU} quantity */
function plot(usage, {title, column, text, least, limit}) {
  const points = usage.samples.filter(sample => sample[column] !== null).map(sample => [Number(sample[0]), Number(sample[column])]);
  const end = Number(usage.samples.at(-1)?.[0]), most = Math.max(0, ...points.map(([, y]) => y)), top = limit(usage) || Math.max(least, most * 1.2);
  const minutes = Math.max(1, Math.ceil((end - Number(usage.samples[0]?.[0])) / 60));
  /** @type {number[][][]} */
  const runs = [];
  for (const [i, [at, y]] of points.entries()) {
    if (!i || at - points[i - 1][0] > GAP_S) runs.push([]);
    runs[runs.length - 1].push([Math.round(WIDTH * (1 - (end - at) / (60 * minutes))), Math.round(HEIGHT * (1 - Math.min(y / top, 1)))]);
  }
  const now = points.length ? text(points[points.length - 1][1]) : 'not yet known';
  const element = svg('svg', {class: 'plot', viewBox: `-5 -3 ${WIDTH + 10} ${HEIGHT + 6}`, preserveAspectRatio: 'none', role: 'img',
    'aria-label': `${title} in the last ${minutes} min: at most ${text(most)}`}, runs.flatMap(run => [
    svg('polygon', {points: [[run[0][0], HEIGHT], ...run, [run[run.length - 1][0], HEIGHT]].join(' ')}), svg('polyline', {points: [run[0], ...run].join(' ')})]));
  return {element, now, minutes, top: text(top)};
}

/** For a table's cell. @param {Usage} usage @param {typeof CPU} quantity */
export function spark(usage, quantity) {
  const {element, now} = plot(usage, quantity);
  return h('span', {class: 'spark'}, element, now);
}

/** @param {Usage} usage */
export const plots = usage => h('div', {class: 'grid'}, [CPU, MEMORY].map(quantity => {
  const {element, now, minutes, top} = plot(usage, quantity);
  return card(`${quantity.title}: ${now}`, h('div', {}, h('small', {}, top), element, h('small', {class: 'spread'}, h('span', {}, `${minutes} min ago`), h('span', {}, 'now'))));
}));
