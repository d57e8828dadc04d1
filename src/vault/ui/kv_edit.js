// Creating and editing a secret, as keys and values or as JSON.
import {hasStatus, parseJson, write} from './api.js';
import {bar, card, h, linkButton, messageOf, put} from './dom.js';
import {go, guarded} from './router.js';
import {button, confirmed, field, form, input, textarea, toast} from './widgets.js';

/** @typedef {import('./kv.js').Secret} Secret */
/** @typedef {Record<string, unknown>} Data */
/** @typedef {{element: HTMLElement, data: () => Data}} Editor `data` throws if what was typed is not valid. */

const EXISTS = 'A secret with this name exists already.';
const CHANGED = 'Somebody has changed the secret since you opened it, so nothing was saved. Open it in another tab to see the change.';

/** A control changes line ends, so what has not been touched keeps its stored text. @param {HTMLInputElement | HTMLTextAreaElement} control @param {string} stored */
function textOf(control, stored) {
  const untouched = control.value;
  return () => control.value === untouched ? stored : control.value;
}

/** @param {Data} data All its values are strings. @returns {Editor} */
function pairEditor(data) {
  /** @type {Map<Element, (() => string)[]>} */
  const pairs = new Map(), rows = h('div', {class: 'stack'});

  /** @param {string} key @param {string} text */
  function add(key, text) {
    const name = input(key, {'aria-label': 'Key', placeholder: 'key'});
    const content = textarea(text, {'aria-label': 'Value', placeholder: 'value', rows: Math.min(text.split('\n').length, 10)});
    const row = h('div', {class: 'pair', role: 'group', 'aria-label': key || 'New key'}, name, content, button('Remove', () => {
      row.dispatchEvent(new Event('input', {bubbles: true}));
      pairs.delete(row);
      row.remove();
      more.focus();
    }));
    pairs.set(row, [textOf(name, key), textOf(content, text)]);
    rows.append(row);
    return name;
  }

  const more = button('Add a key', () => add('', '').focus());
  for (const [key, text] of Object.entries(data)) add(key, String(text));
  if (!pairs.size) add('', '');
  return {element: h('div', {class: 'stack'}, rows, bar(more)), data() {
    const entries = [...pairs.values()].map(([key, text]) => [key(), text()]).filter(([key, text]) => key || text), seen = new Set();
    for (const [key] of entries) {
      if (!key && !('' in data)) throw new Error('A value has no key.');
      if (seen.has(key)) throw new Error(`The key “${key}” is there twice.`);
      seen.add(key);
    }
    return Object.fromEntries(entries);
  }};
}

/** @param {Data} data @returns {Editor} */
function jsonEditor(data) {
  const text = textarea(JSON.stringify(data, null, 2), {rows: 14});
  return {element: field('JSON', text), data() {
    let parsed;
    try {
      parsed = parseJson(text.value);
    } catch (error) {
      throw new Error(`This is not valid JSON. ${messageOf(error)}`, {cause: error});
    }
    if (!JSON.stringify(parsed).startsWith('{')) throw new Error('A secret is a JSON object, such as {"user": "ann"}.');
    return parsed;
  }};
}

/** @param {Data} first @param {(data: Data) => Promise<unknown>} save @param {string} back @param {HTMLElement} [nameField] */
function secretForm(first, save, back, nameField) {
  const hasOnlyText = (/** @type {Data} */ data) => Object.values(data).every(stored => typeof stored === 'string');
  const place = h('div'), toggle = button('', () => use(kind === jsonEditor ? pairEditor : jsonEditor, editor.data()));
  let kind = hasOnlyText(first) ? pairEditor : jsonEditor, /** @type {Editor} */ editor;

  /** @param {typeof kind} wanted @param {Data} data */
  function use(wanted, data) {
    if (wanted === pairEditor && !hasOnlyText(data)) throw new Error('Not all values are strings, so this secret has to be edited as JSON.');
    kind = wanted;
    editor = kind(data);
    put(place, editor.element);
    toggle.textContent = kind === jsonEditor ? 'Edit as keys and values' : 'Edit as JSON';
  }
  use(kind, first);
  const reveal = button('Show values', () => {
    reveal.textContent = place.classList.toggle('masked') ? 'Show values' : 'Hide values';
  });
  const hasValues = place.classList.toggle('masked', Object.keys(first).length > 0);
  return card('', guarded(form('Save', () => save(editor.data()), [nameField, place], [linkButton(back, 'Cancel'), toggle, hasValues && reveal])));
}

/** Writes a version of kv 2, if the newest is still `version`. @param {Secret} secret @param {Data} data @param {number} version 0 for a new secret. */
export async function writeAfter(secret, data, version) {
  await write(secret.api('data'), {data, options: {cas: version}}).catch(error => {
    throw hasStatus(error, 400) && error.message.includes('check-and-set') ? new Error(version ? CHANGED : EXISTS) : error;
  });
}

/** @param {Secret} secret */
async function saved(secret) {
  toast('The secret is saved.');
  await go(secret.address('show'), true);
}

/** Version 1 has no check-and-set, so the page looks first. @param {Secret} secret */
async function mayCreate(secret) {
  const found = await secret.read().catch(error => hasStatus(error, 403) ? undefined : Promise.reject(error));
  if (found) throw new Error(EXISTS);
  return found === null || confirmed('Write', 'You may not read this path. If a secret is there already, it is replaced.');
}

/** @param {Secret} directory */
export function createPage(directory) {
  const name = input(directory.name, {required: true, autofocus: true}), root = directory.parents[0] ?? directory;
  return {...directory.child('new').frame(), title: 'New secret', tabs: undefined, body: [secretForm({}, async data => {
    const secret = root.child(name.value.trim());
    if (/(^|\/)\.{0,2}(\/|$)/.test(secret.name)) throw new Error('No part of the path may be empty, “.” or “..”.');
    if (secret.versioned) await writeAfter(secret, data, 0);
    else if (await mayCreate(secret)) await write(secret.api('data'), data);
    else return;
    await saved(secret);
  }, directory.address('list'), field('Path', name, 'Slashes make directories.'))]};
}

/** @param {Secret} secret */
export async function editPage(secret) {
  const found = await secret.read();
  if (!found) return secret.address('show');
  return {...secret.frame(), title: `Edit ${secret.title}`, tabs: undefined, body: [secretForm(found.data ?? {}, async data => {
    if (secret.versioned) await writeAfter(secret, data, found.metadata.version);
    else if (JSON.stringify(await secret.read()) === JSON.stringify(found)) await write(secret.api('data'), data);
    else throw new Error(CHANGED);
    await saved(secret);
  }, secret.address('show'))]};
}
