// A sorted list of names, page by page. No more than one page is fetched or drawn at a time.
import {bar, h, notice, table, update} from './dom.js';
import {here} from './router.js';
import {button, input, lineForm} from './widgets.js';

/** @typedef {import('./dom.js').Child} Child */
/** @typedef {(prefix: string, after: string, limit: number) => Promise<string[]>} Source Gives the first names with the prefix behind `after`. */

const PAGE_SIZE = 50;
/** A list of no more names than this is taken in at a glance, and gets no filter. */
const SHORT = 10;

/** For a list that the server gives only whole. @param {string[]} names @returns {Source} */
export function sourceOf(names) {
  const sorted = [...names].sort();
  return async (prefix, after, limit) => sorted.filter(name => name > after && name.startsWith(prefix)).slice(0, limit);
}

/**
 * The position is kept in the browser's history, so that Back returns to the same page of the list.
 * @param {Source} source
 * @param {string[]} columns
 * @param {(name: string) => Child[] | Promise<Child[]>} row
 * @param {string} empty What to say if there is no name at all.
 * @param {Child} [tool] Another form, beside that of the filter.
 * @returns {Promise<HTMLElement & {reload: () => Promise<void>}>} `reload` fetches the present page again.
 */
export async function pagedList(source, columns, row, empty, tool) {
  /** @type {{prefix: string, trail: string[]}} The trail has the last name of each page before this one. */
  let place = history.state?.list ?? {prefix: '', trail: []};
  const filter = input(place.prefix, {type: 'search'}), rows = h('div', {tabindex: -1}), status = h('span', {role: 'status', class: 'quiet'});
  const buttons = h('span', {class: 'bar'}), footer = bar(status, buttons);
  const filterForm = lineForm('Name begins with', filter, 'Filter', () => load({prefix: filter.value, trail: []}));
  /** The place that was last asked for, which a reload must not take back. */
  let wanted = place, turns = 0, last = '';
  /** The list stays on the screen while the next page loads, whose entry in the history is not the list's. */
  const address = here();

  /** @param {typeof place} next */
  async function load(next) {
    const turn = ++turns, {prefix, trail} = wanted = next;
    const found = await source(prefix, trail.at(-1) ?? '', PAGE_SIZE + 1), names = found.slice(0, PAGE_SIZE);
    const cells = await Promise.all(names.map(row)), first = trail.length * PAGE_SIZE;
    if (turn !== turns) return;
    place = next;
    last = names[PAGE_SIZE - 1];
    filterForm.hidden &&= !prefix && !trail.length && found.length <= SHORT;
    footer.hidden = filterForm.hidden;
    update(rows, names.length ? table(columns, cells) : notice('', prefix ? `No name begins with “${prefix}”.` : trail.length ? 'There is no more.' : empty));
    update(status, names.length > 0 && `${(first + 1).toLocaleString('en')} to ${(first + names.length).toLocaleString('en')}`);
    update(buttons, trail.length > 0 && button('Previous', () => turnTo(place.trail.slice(0, -1))),
      found.length > PAGE_SIZE && button('Next', () => turnTo([...place.trail, last])));
    if (rows.isConnected && here() === address && JSON.stringify(history.state?.list) !== JSON.stringify(place)) history.replaceState({list: place}, '');
  }

  /** @param {string[]} trail */
  async function turnTo(trail) {
    await load({prefix: place.prefix, trail});
    rows.focus();
  }

  filterForm.hidden = true;
  footer.classList.add('spread');
  await load(place);
  return Object.assign(h('div', {class: 'stack'}, h('div', {class: 'tools'}, filterForm, tool), rows, footer), {reload: () => load(wanted)});
}
