// Draws the page that the address names, and follows links without loading the document again.
import {bar, byId, h, link, messageOf, notice, put} from './dom.js';
import {button} from './widgets.js';

/** @typedef {import('./dom.js').Child} Child */
/**
 * @typedef {object} Page
 * @property {string} title
 * @property {Child[]} body
 * @property {[string, string][]} [above] The labels and addresses of the pages that it is below.
 * @property {[string, string][]} [tabs] Those of the pages beside it.
 * @property {Child[]} [actions]
 * @property {boolean} [narrow] It is a single small form.
 */
/** @typedef {{args: Record<string, string>, query: URLSearchParams, signal: AbortSignal}} Visit The signal ends with the visit. */
/** @typedef {Page | string | Promise<Page | string>} Outcome A string is the address to go to instead. */

const UNSAVED = 'Your changes are not saved. Leave this page?';

/** @type {(visit: Visit) => Outcome} */
let resolve;
let visiting = new AbortController(), shownAddress = '';
/** @type {Element | null} The form that was last typed into, which counts only while it is on the screen. */
let typedInto = null;

export const here = () => location.pathname + location.search;

/**
 * The values of a pattern's names, or null. ":name" is one segment, and "*name" is all that is left, which may be nothing.
 * @param {string} pattern
 * @param {string} path As it stands in the address.
 */
export function match(pattern, path) {
  const source = pattern.replace(/:(\w+)/g, '(?<$1>[^/]+)').replace(/\/\*(\w+)/, '(?:/(?<$1>.*))?');
  const found = new RegExp(`^${source}/?$`).exec(path);
  return found && Object.fromEntries(Object.entries(found.groups ?? {}).map(([name, text]) => [name, decodeURIComponent(text ?? '')]));
}

/** A template's tag that encodes each value as one segment. @param {TemplateStringsArray} texts @param {...(string | number)} values */
export const url = (texts, ...values) => String.raw(texts, ...values.map(encodeURIComponent));

/** Keeps a path's slashes, unless the browser would then resolve a "." or ".." in it. @param {string} path */
export const encodePath = path => /(^|\/)\.\.?(\/|$)/.test(path) ? encodeURIComponent(path) : path.split('/').map(encodeURIComponent).join('/');

/** Makes leaving the page ask first, once something was typed into the element. @template {Element} E @param {E} element */
export function guarded(element) {
  element.addEventListener('input', () => typedInto = element);
  return element;
}

/** Whether there are changes that are neither saved nor being saved. */
const isTyping = () => typedInto?.isConnected && !typedInto.querySelector('[aria-disabled]');

const mayLeave = () => !typedInto?.isConnected || confirm(UNSAVED);

/** @param {string} address @param {boolean} replace Whether Back skips the present page. */
function visit(address, replace) {
  history[replace ? 'replaceState' : 'pushState'](null, '', address);
  return load();
}

/**
 * Goes to another page. A slow action of an earlier page may call this or `refresh`, so both do nothing while the user is typing.
 * @param {string} address
 * @param {boolean} replace Whether Back skips the present page.
 */
export const go = async (address, replace = false) => isTyping() || visit(address, replace);

/** Draws the present address anew. */
export const refresh = async () => isTyping() || load();

/** A question must not stay above another page than the one that it is about. */
function closeDialogs() {
  for (const dialog of document.querySelectorAll('dialog')) dialog.close();
}

/** Takes all off the screen at once, however long the next page takes. */
export function clearPage() {
  visiting.abort();
  closeDialogs();
  put(byId('main'));
}

/** @param {Page} page */
function draw({title, body, above, tabs, actions, narrow}) {
  const heading = h('h1', {tabindex: -1}, title);
  const tab = (/** @type {[string, string]} */ [label, href]) =>
    h('a', {href, 'aria-current': href.split('?')[0] === location.pathname.replace(/\/$/, '') && 'page'}, label);
  document.title = `${title} · ${document.body.dataset.product}`;
  byId('main').classList.toggle('narrow', Boolean(narrow));
  put(byId('main'),
    above && h('nav', {class: 'above', 'aria-label': 'Breadcrumb'}, above.map(([label, href]) => link(href, label))),
    h('header', {}, heading, actions && bar(actions)),
    tabs && h('nav', {class: 'tabs', 'aria-label': 'Views'}, tabs.map(tab)), body);
  (/** @type {HTMLElement | null} */ (byId('main').querySelector('[autofocus]')) ?? heading).focus({preventScroll: true});
  if (shownAddress !== here()) scrollTo(0, 0);
  shownAddress = here();
}

/** A page that is slow cannot replace a later one. @returns {Promise<void>} */
async function load() {
  visiting.abort();
  const {signal} = visiting = new AbortController();
  let outcome;
  typedInto = null;
  closeDialogs();
  byId('main').ariaBusy = 'true';
  try {
    outcome = await resolve({args: {}, query: new URLSearchParams(location.search), signal});
  } catch (error) {
    outcome = {title: 'This page cannot be shown', body: [notice('bad', messageOf(error)), bar(button('Try again', refresh))]};
  }
  if (signal.aborted) return;
  if (typeof outcome === 'string') return visit(outcome, true);
  closeDialogs();
  draw(outcome);
  byId('main').ariaBusy = null;
}

/** @param {MouseEvent} event */
function follow(event) {
  const href = event.target instanceof Element && event.target.closest('a')?.getAttribute('href');
  if (!href || !href.startsWith('/ui/') || event.button || event.ctrlKey || event.metaKey || event.shiftKey || event.altKey) return;
  event.preventDefault();
  if (mayLeave()) visit(href, href === here());
}

/** @param {typeof resolve} pageOf Gives the page for the present address. */
export function start(pageOf) {
  resolve = pageOf;
  addEventListener('click', follow);
  addEventListener('popstate', () => mayLeave() ? load() : history.pushState(null, '', shownAddress));
  addEventListener('beforeunload', event => typedInto?.isConnected && event.preventDefault());
  byId('skip').addEventListener('click', () => byId('main').querySelector('h1')?.focus());
  load();
}
