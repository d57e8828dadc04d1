// What is done with a role or a key: making credentials, signing, rotating. Whatever changes something waits for its button.
import {call} from './api.js';
import {bar, bytesOf, card, duration, facts, h, link, notice, put} from './dom.js';
import {fieldEditor, isEmpty, labelOf, shownValue, words} from './fields.js';
import {leaseAddress} from './leases.js';
import {refresh} from './router.js';
import {button, dangerButton, dialog, form, toast, value} from './widgets.js';

/** @typedef {import('./fields.js').Data} Data */
/**
 * @typedef {object} Use
 * @property {string} path Below the mount, with "{}" for the item's name.
 * @property {string} [verb] That of its button. Without one, the path is read when the page opens.
 * @property {boolean} [reads] It is a GET.
 * @property {boolean} [repeats] Its result can be had again, so a new one takes the place of the last.
 * @property {string} [about]
 * @property {string} [common] The fields that are not folded away.
 * @property {[string, string]} [asks] For a step that takes something away: what is lost, and what to say afterwards.
 * @property {(item: Data) => unknown} [when] Whether it suits the item.
 */

/** Each other text in a response is taken for a secret. */
const PUBLIC = words('username access_key arn dn distinguished_names service_account_name service_account_namespace role_id secret_id_accessor '
  + 'code serial_number signed_key public_key certificate issuing_ca issuer_id issuer_name key_id key_name key_type ip rotation_schedule');
/** @type {Record<string, string>} */
const FILES = {signed_key: 'id-cert.pub', certificate: 'ca.crt', public_key: 'ca.pub'};

/** The content security policy allows no image from a response, but its pixels can be drawn. @param {string} png In Base64. */
async function barcode(png) {
  const image = await createImageBitmap(new Blob([bytesOf(png)]));
  const canvas = h('canvas', {width: image.width, height: image.height, role: 'img', 'aria-label': 'QR code'});
  canvas.getContext('2d')?.drawImage(image, 0, 0);
  return canvas;
}

/** @param {any} response @returns {HTMLElement[]} */
export const warningsOf = response => (response?.warnings ?? []).map((/** @type {string} */ text) => notice('warn', text));

/** A warning, such as that the old key is still valid, stays until it has been read. @param {string} text @param {any} response */
export async function reportDone(text, response) {
  if (response?.warnings?.length) await dialog(text, done => [...warningsOf(response), bar(button('Continue', done))]);
  else toast(text);
}

/** @param {any} response @param {boolean} once Whether the server does not give its secrets again. */
export async function resultOf(response, once) {
  const {barcode: png, valid, ...data} = response?.data ?? {}, lease = response?.lease_id;
  if (valid !== undefined) return notice(valid ? 'good' : 'bad', `The code is ${valid ? 'valid' : 'not valid'}.`);
  const isText = (/** @type {string} */ name) => typeof data[name] === 'string' && !name.endsWith('_rotation');
  const rank = (/** @type {string} */ name) => !isText(name) ? 2 : PUBLIC.includes(name) ? 0 : 1;
  const names = Object.keys(data).filter(name => !isEmpty(data[name])).sort((a, b) => rank(a) - rank(b));
  if (!names.length) return card('', 'The response is empty.', warningsOf(response));
  /** @type {[string, import('./dom.js').Child][]} */
  const rows = names.map(name => [name === 'ttl' && !once ? 'Next rotation in' : labelOf(name),
    isText(name) ? value(labelOf(name).toLowerCase(), data[name], {secret: rank(name) === 1, file: FILES[name]})
      : shownValue(name, data[name], /(ttl|period|window)$/.test(name) ? {format: 'seconds'} : {})]);
  return card('', facts([['QR code', png && await barcode(png)], ...rows, ['Valid for', lease && duration(response.lease_duration)],
    ['Lease', lease && link(leaseAddress(lease), lease)]]), warningsOf(response),
  once && names.some(name => rank(name) === 1) && notice('warn', 'Save this now. It is not shown again.'));
}

/** @param {Use} use @param {string} path @param {import('./fields.js').Fields} fields */
export async function useElement({verb, reads, repeats, about, common, asks}, path, fields) {
  if (!verb) return call('GET', path).then(response => resultOf(response, false), error => notice('bad', error.message));
  if (asks) {
    return dangerButton(verb, asks[0], async () => {
      await reportDone(asks[1], await call('POST', path, {body: {}}));
      await refresh();
    });
  }
  const editor = fieldEditor(reads && repeats ? {} : fields, words(common)), results = h('div', {class: 'stack', tabindex: -1});
  return h('div', {class: 'stack'}, card('', form(verb, async () => {
    if (repeats) put(results);
    results.prepend(await resultOf(await (reads ? call('GET', path, {query: editor.changes()}) : call('POST', path, {body: editor.changes()})), !repeats));
    results.focus();
  }, [about && h('p', {}, about), ...editor.elements])), results);
}
