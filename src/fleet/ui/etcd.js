// etcd's keys. A key is any bytes, so here it is a string with one character for each byte, as atob gives it.
import {call} from './api.js';
import {fromBase64, toBase64} from './dom.js';
import {repeat} from './live.js';
import {url} from './router.js';

/** @typedef {{key: string, value?: string, version: string, mod_revision: string, lease?: string}} KeyValue As etcd sends it, in Base64. */

/** The page is redrawn no more often than this, however fast the keys change. */
const WATCH_PAUSE_MS = 500;

/** @param {string} text */
export const keyOf = text => atob(toBase64(text));

/** What is not UTF-8, and control characters, are shown as \xNN. @param {string} key */
export function textOf(key) {
  const text = fromBase64(btoa(key));
  return (text ?? key).replace(text === null ? /[^ -~]/g : /\p{Cc}/gu, byte => `\\x${byte.charCodeAt(0).toString(16).padStart(2, '0')}`);
}

/** @param {string} directory */
export const directoryAddress = directory => directory ? url`/ui/keys?in=${directory}` : '/ui/keys';

/** @param {string} key */
export const keyAddress = key => url`/ui/keys/show?key=${key}`;

/** The title of a key or directory, and the directories that it is in. @param {string} key */
export function frameOf(key) {
  const parts = key.match(/[^/]*\/|[^/]+/g) ?? [];
  /** @type {[string, string][]} */
  const all = ['Keys', ...parts].map((part, i) => [i ? textOf(part.replace(/(.)\/$/s, '$1')) : part, directoryAddress(parts.slice(0, i).join(''))]);
  return {title: all[parts.length][0], above: parts.length ? all.slice(0, -1).filter(([label]) => label !== '/') : undefined};
}

/** The first key behind all with this prefix, or "\0", which etcd takes for the end. @param {string} prefix */
function endOf(prefix) {
  const kept = prefix.replace(/\xff+$/, '');
  return kept ? kept.slice(0, -1) + String.fromCharCode(kept.charCodeAt(kept.length - 1) + 1) : '\0';
}

/** @param {string} prefix */
export const rangeOf = prefix => ({key: btoa(prefix || '\0'), range_end: btoa(endOf(prefix))});

/** @param {string} key @param {number} revision 0 is the newest. @returns {Promise<{found?: KeyValue, revision: number}>} */
export async function get(key, revision = 0) {
  const {kvs, header} = await call('kv/range', {key: btoa(key), revision});
  return {found: kvs?.[0], revision: Number(header.revision)};
}

/** The names directly in a directory. What lies deeper is jumped over, however much it is. @param {string} directory @returns {import('./pager.js').Source} */
export const namesIn = directory => async (typed, after, limit) => {
  const prefix = directory + keyOf(typed), behind = (/** @type {string} */ name) => name.endsWith('/') ? endOf(directory + name) : `${directory + name}\0`;
  /** @type {Set<string>} */
  const names = new Set();
  for (let from = after ? behind(after) : prefix || '\0'; names.size < limit;) {
    const {kvs = [], more} = await call('kv/range', {...rangeOf(prefix), key: btoa(from), limit, keys_only: true});
    for (const {key} of kvs) {
      const name = /^[^/]*\/?/.exec(atob(key).slice(prefix.length))?.[0] ?? '';
      names.add(keyOf(typed) + name);
      from = name.endsWith('/') ? behind(keyOf(typed) + name) : `${atob(key)}\0`;
    }
    if (!more) break;
  }
  return [...names].slice(0, limit);
};

/** Carries out one operation if the key is still as it was read. @param {string} key @param {KeyValue | undefined} read @param {object} operation */
export async function compareAndSwap(key, read, operation) {
  const compare = [{key: btoa(key), target: 'MOD', result: 'EQUAL', mod_revision: read?.mod_revision ?? 0}];
  if ((await call('kv/txn', {compare, success: [operation]})).succeeded) return;
  throw new Error(read ? 'Somebody has changed the key since you opened it, so nothing was done.' : 'This key exists already.');
}

/**
 * Reports the changes after a revision until the visit ends. The result is that of `repeat`.
 * @param {{key: string, range_end?: string}} range
 * @param {number} revision
 * @param {AbortSignal} signal
 * @param {(events: {type?: string, kv: KeyValue}[]) => Promise<unknown>} changed It gets no events if they have been compacted.
 */
export const watch = (range, revision, signal, changed) => repeat(signal, WATCH_PAUSE_MS, async () => {
  const hidden = new AbortController();
  document.addEventListener('visibilitychange', () => hidden.abort(), {signal: hidden.signal});
  // One revision can have a million events. Only its first fragment comes, and the rest of it is skipped.
  const response = await call('watch', {create_request: {...range, start_revision: revision + 1, fragment: true}}, AbortSignal.any([signal, hidden.signal]))
    .catch(error => hidden.signal.aborted ? {} : Promise.reject(error)).finally(() => hidden.abort());
  const {events = [], canceled, compact_revision: compacted} = response;
  if (canceled && !compacted) throw new Error(`etcd has ended the watch: ${response.cancel_reason}`);
  if (!events.length && !compacted) return;
  await changed(events);
  revision = compacted ? Number(compacted) - 1 : Number(events.at(-1).kv.mod_revision);
});
