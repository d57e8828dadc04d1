// Controls that act: buttons, forms, dialogs, and values that stay hidden until they are asked for.
import {bar, byId, h, messageOf, newId, notice, put} from './dom.js';

/** @typedef {import('./dom.js').Child} Child */
/** @typedef {import('./dom.js').Attributes} Attributes */

const TOAST_MS = 6000;
let toastTimer = 0;

/** Shows a short message, which a screen reader also says. @param {string} text */
export function toast(text) {
  put(byId('toast'), h('p', {}, text));
  clearTimeout(toastTimer);
  toastTimer = setTimeout(() => put(byId('toast')), TOAST_MS);
}

/**
 * Runs an action, unless the control's last one is still running, and shows its failure behind the place. The control is not
 * disabled meanwhile, because it would lose the focus.
 * @param {Element} control
 * @param {Element} place
 * @param {() => unknown} action
 */
async function attempt(control, place, action) {
  if (control.ariaDisabled) return;
  control.ariaDisabled = 'true';
  if (place.nextElementSibling?.matches('.failure')) place.nextElementSibling.remove();
  try {
    await action();
  } catch (error) {
    const failure = notice('bad', messageOf(error));
    failure.classList.add('failure');
    place.after(failure);
    failure.scrollIntoView({block: 'nearest'});
    if (!failure.isConnected) toast(messageOf(error));
  } finally {
    control.ariaDisabled = null;
  }
}

/**
 * @param {string} label
 * @param {() => unknown} action It may return a promise, and what it throws is shown.
 * @param {Attributes} attributes
 */
export function button(label, action, attributes = {}) {
  const element = h('button', {type: 'button', ...attributes}, label);
  element.addEventListener('click', () => attempt(element, element.closest('header, .bar') ?? element, action));
  return element;
}

/** Browsers send what is typed to spelling services and remember it, unless they are told not to. */
const VERBATIM = {spellcheck: 'false', autocapitalize: 'none', autocomplete: 'off'};

/** @param {string} value @param {Attributes} attributes */
export const input = (value = '', attributes = {}) => h('input', {...VERBATIM, value, ...attributes});

/** @param {string} value @param {Attributes} attributes */
export const textarea = (value = '', attributes = {}) => h('textarea', {...VERBATIM, rows: 4, ...attributes}, value);

/** @param {(string | [string, string])[]} options Each is a value, or a value and its label. @param {string} [chosen] */
export const select = (options, chosen) => h('select', {}, options.map(option => typeof option === 'string' ? [option, option] : option)
  .map(([value, label]) => h('option', {value, selected: value === chosen}, label)));

/** @param {string} label @param {HTMLElement} control @param {string} [hint] */
export function field(label, control, hint) {
  control.id = newId();
  if (hint) control.setAttribute('aria-describedby', `${control.id}-hint`);
  return h('div', {class: 'field'}, h('label', {for: control.id}, label), control, hint && h('small', {id: `${control.id}-hint`}, hint));
}

/**
 * @param {string} label That of the button that submits it.
 * @param {() => unknown} action As that of a button.
 * @param {Child[]} fields
 * @param {Child[]} others Further buttons.
 */
export function form(label, action, fields, others = []) {
  const submit = h('button', {class: 'primary'}, label), buttons = bar(submit, others);
  return h('form', {submit: event => {
    event.preventDefault();
    attempt(submit, buttons, action);
  }}, fields, buttons);
}

/** A form with one field, on one line. @param {string} label @param {HTMLInputElement} control @param {string} verb @param {() => unknown} action */
export function lineForm(label, control, verb, action) {
  const element = form(verb, action, [field(label, control)]);
  element.className = 'line';
  element.querySelector('button')?.classList.remove('primary');
  return element;
}

/**
 * Shows a modal dialog. The result is true if its content has called `done`, and false if it was cancelled.
 * @param {string} title
 * @param {(done: () => void, cancel: HTMLElement) => Child[]} content
 * @returns {Promise<boolean>}
 */
export function dialog(title, content) {
  const id = newId(), element = h('dialog', {'aria-labelledby': id});
  put(element, h('h2', {id}, title), content(() => element.close('done'), button('Cancel', () => element.close())));
  document.body.append(element);
  element.showModal();
  return new Promise(resolve => element.addEventListener('close', () => {
    element.remove();
    resolve(element.returnValue === 'done');
  }));
}

/** The focus begins on "Cancel". @param {string} verb @param {string} question */
export const confirmed = (verb, question) => dialog(verb, (done, cancel) =>
  [h('p', {}, question), bar(cancel, button(verb, done, {class: 'danger'}))]);

/** A button that asks first. @param {string} verb @param {string} question @param {() => unknown} action */
export const dangerButton = (verb, question, action) =>
  button(verb, async () => await confirmed(verb, question) && action(), {class: 'risky'});

/** @param {string} text */
export async function copy(text) {
  if (!navigator.clipboard) throw new Error('The browser allows copying only over HTTPS. Select the text instead.');
  await navigator.clipboard.writeText(text);
  toast('Copied.');
}

/** @param {string} name @param {string} text */
function download(name, text) {
  const href = URL.createObjectURL(new Blob([text], {type: 'application/octet-stream'}));
  h('a', {href, download: name}).click();
  URL.revokeObjectURL(href);
}

/**
 * A value with buttons to copy or download it. While a secret is hidden, it is not in the document.
 * @param {string} name What the buttons are called after, for a screen reader.
 * @param {string} text
 * @param {{secret?: boolean, file?: string}} options
 */
export function value(name, text, {secret = false, file = ''} = {}) {
  const shown = h('pre', {tabindex: text.length > 200 && 0}), toggle = button('', () => draw(!hidden), {class: 'small'});
  let hidden = secret;
  /** @param {boolean} hide */
  function draw(hide) {
    hidden = hide;
    put(shown, hide ? h('span', {role: 'img', 'aria-label': 'hidden'}, '••••••••') : text || h('i', {}, 'empty'));
    toggle.textContent = hide ? 'Show' : 'Hide';
    toggle.ariaLabel = `${toggle.textContent} ${name}`;
  }
  draw(secret);
  return h('div', {class: 'value'}, shown, bar(secret && toggle,
    button('Copy', () => copy(text), {class: 'small', 'aria-label': `Copy ${name}`}),
    file && button('Download', () => download(file, text), {class: 'small', 'aria-label': `Download ${name}`})));
}
