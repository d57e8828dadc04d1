// What can be done with a key of the transit engine.
import {write} from './api.js';
import {card, facts, fromBase64, h, notice, put, toBase64} from './dom.js';
import {may, those} from './rights.js';
import {field, form, select, textarea, value} from './widgets.js';

/** @typedef {import('./mounts.js').Mount} Mount */
/** @typedef {{name: string, label: string, encoded?: boolean}} Input One that is encoded is sent in Base64. */

export const KEY_TYPES = ['aes256-gcm96', 'aes128-gcm96', 'chacha20-poly1305', 'ed25519', 'ecdsa-p256', 'ecdsa-p384', 'ecdsa-p521', 'rsa-2048', 'rsa-3072', 'rsa-4096'];
const CIPHERTEXT = {name: 'ciphertext', label: 'Ciphertext'}, TEXT = {name: 'input', label: 'Text', encoded: true};
const CONTEXT = {name: 'context', label: 'Context', encoded: true};

/** @param {string} label @param {string} text */
const shown = (label, text, secret = false) => facts([[label, value(label.toLowerCase(), text, {secret})]]);

/** @param {string} base64 */
function plaintext(base64) {
  const text = fromBase64(base64);
  return shown(text === null ? 'Plaintext in Base64' : 'Plaintext', text ?? base64, true);
}

/** @type {Record<string, {label: string, needs?: string, inputs: Input[], result: (data: any) => HTMLElement}>} */
const ACTIONS = {
  encrypt: {label: 'Encrypt', needs: 'supports_encryption', inputs: [{name: 'plaintext', label: 'Plaintext', encoded: true}],
    result: data => shown('Ciphertext', data.ciphertext)},
  decrypt: {label: 'Decrypt', needs: 'supports_decryption', inputs: [CIPHERTEXT], result: data => plaintext(data.plaintext)},
  rewrap: {label: 'Rewrap', needs: 'supports_encryption', inputs: [CIPHERTEXT], result: data => shown('New ciphertext', data.ciphertext)},
  sign: {label: 'Sign', needs: 'supports_signing', inputs: [TEXT], result: data => shown('Signature', data.signature)},
  verify: {label: 'Verify', needs: 'supports_signing', inputs: [TEXT, {name: 'signature', label: 'Signature'}],
    result: data => data.valid ? notice('good', 'The signature is valid.') : notice('bad', 'The signature is not valid.')},
  hmac: {label: 'HMAC', inputs: [TEXT], result: data => shown('HMAC', data.hmac)},
};

export const TRANSIT_PATHS = Object.keys(ACTIONS).map(verb => `${verb}/{}`);

/** @param {Mount} mount @param {string} name @param {any} key Null if the user may not read it. @param {URLSearchParams} query */
export async function transitPanel(mount, name, key, query) {
  const offered = await those(Object.entries(ACTIONS), ([verb, {needs}]) => (!key || !needs || key[needs]) && may('update', `${mount.path}${verb}/${name}`));
  const choice = select(offered.map(([verb, {label}]) => [verb, label]), query.get('action') ?? ''), place = h('div', {class: 'stack'});
  const publicKey = key?.keys?.[key.latest_version]?.public_key;

  function draw() {
    const {label, inputs, result} = ACTIONS[choice.value], output = h('div', {role: 'status'});
    const asked = [...inputs, ...!key || key.derived ? [CONTEXT] : []].map(ask => ({...ask, control: textarea('', {rows: ask === CONTEXT ? 1 : 4})}));
    put(place, form(label, async () => {
      put(output);
      const body = Object.fromEntries(asked.map(ask => [ask.name, ask.encoded ? toBase64(ask.control.value) : ask.control.value.trim()]));
      put(output, result(await write(`${mount.path}${choice.value}/${name}`, body)));
    }, asked.map(ask => field(ask.label, ask.control))), output);
  }
  choice.addEventListener('change', draw);
  if (offered.length) draw();
  return h('div', {class: 'stack'}, offered.length > 0 && card('', field('Action', choice), place), publicKey && card('', shown('Public key', publicKey)));
}
