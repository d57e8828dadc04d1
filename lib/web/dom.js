// Builds elements. A string always becomes a text node or an attribute's value, and never markup.

/** @typedef {Node | string | number | false | null | undefined} Child Those that are neither a node nor text are left out. */
/** @typedef {Record<string, string | number | boolean | undefined | ((event: Event) => unknown)>} Attributes */

/**
 * Sets attributes and appends children. A function listens for the event of that name, and false leaves an attribute out.
 * @template {Element} E
 * @param {E} element
 * @param {Attributes} attributes
 * @param {(Child | Child[])[]} children
 */
export function fill(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === 'function') element.addEventListener(name, value);
    else if (value !== false && value !== undefined) element.setAttribute(name, value === true ? '' : String(value));
  }
  for (const child of children.flat()) {
    if (child || child === 0) element.append(child instanceof Node ? child : String(child));
  }
  return element;
}

/**
 * @template {keyof HTMLElementTagNameMap} T
 * @param {T} tag
 * @param {Attributes} attributes
 * @param {...(Child | Child[])} children
 */
export const h = (tag, attributes = {}, ...children) => fill(document.createElement(tag), attributes, children);

/** Replaces an element's children. @param {Element} element @param {...(Child | Child[])} children */
export function put(element, ...children) {
  element.replaceChildren();
  fill(element, {}, children);
}

/** @param {Node} old @param {Node} fresh */
function patch(old, fresh) {
  const olds = [...old.childNodes], freshes = [...fresh.childNodes];
  for (const [i, child] of freshes.entries()) {
    if (!olds[i]) old.appendChild(child);
    else if (olds[i].isEqualNode(child)) continue;
    else if (child instanceof Element && !child.matches('button') && olds[i].cloneNode().isEqualNode(child.cloneNode())) patch(olds[i], child);
    else olds[i].replaceWith(child);
  }
  for (const child of olds.slice(freshes.length)) child.remove();
}

/**
 * As `put`, but what is the same stays in place, with its focus and selection. So buttons that look the same have to do the same.
 * @param {Element} element
 * @param {...(Child | Child[])} children
 */
export const update = (element, ...children) => patch(element, h('div', {}, ...children));

/** An element that index.html has. @param {string} id */
export const byId = id => /** @type {HTMLElement} */ (document.getElementById(id));

let lastId = 0;
export const newId = () => `id${++lastId}`;

/** @param {string} href @param {...Child} children */
export const link = (href, ...children) => h('a', {href}, ...children);

/** A link that looks like a button. @param {string} href @param {string} label @param {'' | 'primary'} kind */
export const linkButton = (href, label, kind = '') => h('a', {href, class: `button ${kind}`}, label);

/** @param {string} text @param {'' | 'good' | 'warn' | 'bad'} kind */
export const badge = (text, kind = '') => h('span', {class: `badge ${kind}`}, text);

/** @param {string} text */
export const code = text => h('code', {}, text);

/** @param {'' | 'good' | 'warn' | 'bad'} kind @param {...Child} children */
export const notice = (kind, ...children) => h('p', {class: `notice ${kind}`, role: kind === 'bad' && 'alert'}, ...children);

/** @param {string} title May be empty. @param {...(Child | Child[])} children */
export const card = (title, ...children) => h('section', {class: 'card'}, title && h('h2', {}, title), ...children);

/** Buttons side by side. @param {...(Child | Child[])} children */
export const bar = (...children) => h('div', {class: 'bar'}, ...children);

/** Names and values. A row without a value is left out. @param {[string, Child][]} rows */
export const facts = rows => h('dl', {}, rows.filter(([, value]) => value || value === 0)
  .map(([name, value]) => h('div', {}, h('dt', {}, name), h('dd', {}, value))));

/**
 * On a narrow screen each row is a block, in which the style sheet shows the columns' names.
 * @param {string[]} columns
 * @param {Child[][]} rows
 */
export const table = (columns, rows) => h('table', {class: columns.length > 1 && 'columns'},
  h('thead', {}, h('tr', {}, columns.map(name => h('th', {scope: 'col'}, name)))),
  h('tbody', {}, rows.map(cells => h('tr', {}, cells.map((cell, i) => h('td', {'data-name': columns[i]}, cell))))));

/** In the user's time zone, or nothing for an empty value. @param {string | number | null | undefined} when RFC 3339, or milliseconds. */
export function time(when) {
  const date = new Date(when || NaN);
  return !Number.isNaN(date.getTime()) && h('time', {datetime: date.toISOString(), title: date.toISOString()},
    date.toLocaleString(undefined, {dateStyle: 'medium', timeStyle: 'medium'}));
}

/** The two largest units, as in "2 d 3 h". @param {number} seconds */
export function duration(seconds) {
  const units = /** @type {const} */ ([['d', 86400, Infinity], ['h', 3600, 24], ['min', 60, 60], ['s', 1, 60]]);
  const first = units.findIndex(([, size]) => seconds >= size);
  return first < 0 ? '0 s' : units.slice(first, first + 2).map(([name, size, wrap]) => [Math.floor(seconds / size) % wrap, name])
    .filter(([count]) => count).flat().join(' ');
}

/** @param {number} count @param {string} noun One whose plural ends in "s". */
export const plural = (count, noun) => `${count.toLocaleString('en')} ${noun}${count === 1 ? '' : 's'}`;

/** @param {string} text */
export const toBase64 = text => btoa(Array.from(new TextEncoder().encode(text), byte => String.fromCharCode(byte)).join(''));

/** @param {string} base64 */
export const bytesOf = base64 => Uint8Array.from(atob(base64), character => character.charCodeAt(0));

/** The text, or null if the bytes are not UTF-8. @param {string} base64 */
export function fromBase64(base64) {
  try {
    return new TextDecoder('utf-8', {fatal: true, ignoreBOM: true}).decode(bytesOf(base64));
  } catch {
    return null;
  }
}

/** @param {unknown} error */
export const messageOf = error => error instanceof Error ? error.message : String(error);
