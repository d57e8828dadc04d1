// Lists of roles, keys, policies or people. Many users may use one of these without being allowed to list them all.
import {denied, list} from './api.js';
import {h, link, notice} from './dom.js';
import {pagedList, sourceOf} from './pager.js';
import {grantedNames, may, those} from './rights.js';
import {go} from './router.js';
import {input, lineForm} from './widgets.js';

/** @param {string} text */
export const capital = text => text.charAt(0).toUpperCase() + text.slice(1);

export const {compare: byName} = new Intl.Collator('en', {numeric: true});

/** Whether one of the words begins with the prefix, in any case. @param {string[]} words @param {string} prefix */
export const anyBegins = (words, prefix) => words.some(word => word.toLowerCase().startsWith(prefix.toLowerCase()));

/**
 * A paged list of rows that are at hand, in their own order. The filter looks at each of a row's words.
 * @template {{words: string[]}} Row
 * @param {Row[]} rows
 * @param {string[]} columns
 * @param {(row: Row) => import('./dom.js').Child[] | Promise<import('./dom.js').Child[]>} cells
 * @param {string} empty
 */
export const rowList = (rows, columns, cells, empty) => pagedList(async (prefix, after, limit) =>
  [...rows.keys()].slice(after ? Number(after) + 1 : 0).filter(i => anyBegins(rows[i].words, prefix)).slice(0, limit).map(String),
columns, i => cells(rows[Number(i)]), empty);

/**
 * @param {string} directory That of the list in the API.
 * @param {string} noun
 * @param {(name: string) => string} addressOf
 * @param {[string, string][]} ways The capabilities and paths, with "{}" for the name, of which one is needed to open an item.
 */
export async function namesAt(directory, noun, addressOf, ways) {
  const listed = await may('list', directory) && await listBelow(directory).catch(denied), granted = listed ? [] : await usableNames(ways);
  const names = listed || granted.filter(name => !name.includes('*')), hasOthers = granted.length > names.length, typed = input('', {required: true});
  const row = async (/** @type {string} */ name) =>
    [(await those(ways, ([needed, path]) => may(needed, named(path, name)))).length ? link(addressOf(name), name) : name];
  return h('div', {class: 'stack'},
    (names.length > 0 || !hasOthers) && await pagedList(sourceOf(names), [capital(noun)], row, listed ? `There is no ${noun} yet.` : `Your policies name no ${noun}.`),
    hasOthers && [notice('', `Your policies let you open one by its name${granted.includes('*') ? '' : `: ${granted.join(', ')}`}.`),
      h('div', {class: 'tools'}, lineForm(capital(noun), typed, 'Open', () => go(addressOf(typed.value.trim()))))]);
}

/** Some names have slashes, which lists take for directories. @param {string} directory @returns {Promise<string[]>} */
const listBelow = async directory => (await Promise.all((await list(directory)).map(async name =>
  name.endsWith('/') ? (await listBelow(directory + name).catch(denied) ?? ['']).map(rest => name + rest) : name))).flat();

/** @param {string} template @param {string} name */
export const named = (template, name) => template.split('{}').join(name);

/** @param {[string, string][]} ways As for `namesAt`. */
export const usableNames = async ways => [...new Set((await Promise.all(ways.map(way => grantedNames(...way)))).flat())].sort();
