// Entities, groups, aliases and auth methods refer to each other by IDs. People see and choose them by name.
import {absent, call, denied, mountTable} from './api.js';
import {bar, h, link, put} from './dom.js';
import {anyBegins, byName} from './names.js';
import {may} from './rights.js';
import {url} from './router.js';
import {button, field, input} from './widgets.js';

/** @typedef {{id: string, name: string, detail: string, label: string, words: string[], address: string}} Entry */
/** @typedef {Map<string, Entry>} Directory By ID, in the order of the names. */
/** @typedef {Record<string, Directory | null>} Directories By the name of the field that refers to one. */

/** A group can have thousands of members. So many are shown at first, and so many are suggested. */
const SHOWN_MAX = 16, SUGGESTED_MAX = 8;

export const PEOPLE = '/ui/vault/access/identity';

/** An auth method that is called as other pages are keeps its slash. @param {string} list The address above. @param {string} name */
export const mountAddress = (list, name) => list + url`/${/\/access\/(identity|leases)$/.test(`${list}/${name}`) ? `${name}/` : name}`;

/** @param {string} kind @param {string} id @param {any} info @returns {Entry} */
export function entryOf(kind, id, {name, aliases, mount_path: method, num_member_entities: members}) {
  /** @type {string[]} A login makes an entity with a random name, which only its aliases explain. */
  const logins = (aliases ?? []).map((/** @type {any} */ alias) => alias.name), others = method ?? logins.filter(login => login !== name).join(', ');
  return {id, name, detail: method ?? members?.toLocaleString('en') ?? logins.join(', '), label: others ? `${name} (${others})` : name,
    words: [name, ...logins], address: PEOPLE + url`/${kind}/show/${id}`};
}

/** Gives null if the user may not list them. @param {string} kind "auth", or a path below identity/. @returns {Promise<Directory | null>} */
export async function directoryOf(kind) {
  if (kind === 'auth') {
    const methods = Object.entries(await mountTable('auth', await may('read', 'sys/auth'))).filter(([path, {accessor}]) => accessor && path !== 'token/');
    return methods.length ? new Map(methods.map(([name, {accessor}]) =>
      [accessor, {...entryOf(kind, accessor, {name}), address: mountAddress('/ui/vault/access', name.slice(0, -1))}])) : null;
  }
  const path = `identity/${kind}/id/`;
  const info = await may('list', path) && await call('LIST', path).catch(absent).then(response => response?.data.key_info ?? {}, denied);
  return info ? new Map(Object.keys(info).sort((a, b) => byName(info[a].name, info[b].name)).map(id => [id, entryOf(kind, id, info[id])])) : null;
}

/** @param {Record<string, string>} references The kind that each field refers to. @param {string[]} names @returns {Promise<Directories>} */
export async function directoriesFor(references, names) {
  /** @type {Record<string, Promise<Directory | null>>} */
  const asked = {};
  return Object.fromEntries(await Promise.all(Object.entries(references).filter(([name]) => names.includes(name))
    .map(async ([name, kind]) => [name, await (asked[kind] ??= directoryOf(kind))])));
}

/** @param {Directory} directory @param {string[]} ids */
const sorted = (directory, ids) => ids.sort((a, b) => byName(directory.get(a)?.name ?? a, directory.get(b)?.name ?? b));

/** @param {Directory} directory @param {string | string[]} stored */
export function referenceLinks(directory, stored) {
  const ids = sorted(directory, [stored].flat()), chips = (/** @type {string[]} */ some) => some.map(id => {
    const entry = directory.get(id);
    return h('span', {class: 'chip'}, entry ? link(entry.address, entry.label) : id);
  });
  const place = bar(chips(ids.slice(0, SHOWN_MAX)));
  if (ids.length > SHOWN_MAX) place.append(button(`Show all ${ids.length.toLocaleString('en')}`, () => put(place, chips(ids)), {class: 'small'}));
  return place;
}

/**
 * @param {string} label
 * @param {Directory} directory
 * @param {string | string[] | undefined} stored
 * @param {boolean} many
 * @returns {import('./fields.js').Control}
 */
export function picker(label, directory, stored, many) {
  const chosen = new Set([stored || []].flat()), results = bar(), search = input('', {type: 'search', placeholder: 'Find by name', input: draw,
    keydown: event => /** @type {KeyboardEvent} */ (event).key === 'Enter' && event.preventDefault()});

  /** @param {string} id */
  function toggle(id) {
    const name = directory.get(id)?.label ?? id, has = chosen.has(id);
    return button(has ? `${name} ×` : `+ ${name}`, () => {
      if (!many) chosen.clear();
      chosen[has ? 'delete' : 'add'](id);
      search.value = '';
      search.dispatchEvent(new Event('input', {bubbles: true}));
      search.focus();
    }, {class: `small ${has ? 'chosen' : 'quiet'}`, 'aria-label': `${has ? 'Remove' : 'Add'} ${name}`});
  }

  function draw() {
    const fits = (/** @type {string} */ id) => anyBegins(directory.get(id)?.words ?? [id], search.value.trim()), shown = [...chosen].filter(fits);
    const suggests = search.value || (directory.size <= SUGGESTED_MAX && (many || !chosen.size));
    const offered = suggests ? [...directory.keys()].filter(id => !chosen.has(id) && fits(id)).slice(0, SUGGESTED_MAX) : [];
    // Without a search, those that were added last are shown.
    const some = search.value ? sorted(directory, shown).slice(0, SHOWN_MAX) : shown.slice(-SHOWN_MAX);
    put(results, some.map(toggle), shown.length > SHOWN_MAX && h('small', {}, `and ${(shown.length - SHOWN_MAX).toLocaleString('en')} more`),
      offered.map(toggle), search.value && !shown.length && !offered.length && h('small', {}, 'No name begins so.'));
  }
  draw();
  const element = field(label, search);
  element.append(results);
  return {element, text: () => [...chosen].join(), value: () => many ? [...chosen] : [...chosen].join()};
}
