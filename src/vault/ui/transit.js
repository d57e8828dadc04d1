// The transit engine: its keys, and what can be done with one.
import {absent, hasStatus, read, write} from './api.js';
import {card, facts, fromBase64, h, linkButton, notice, put, toBase64} from './dom.js';
import {namesAt} from './names.js';
import {go, refresh, url} from './router.js';
import {button, confirmed, field, form, input, select, textarea, toast, value} from './widgets.js';

/** @typedef {import('./mounts.js').Mount} Mount */
/** @typedef {{name: string, label: string, encoded?: boolean}} Input One that is encoded is sent in Base64. */

const KEY_TYPES = ['aes256-gcm96', 'aes128-gcm96', 'chacha20-poly1305', 'ed25519', 'ecdsa-p256', 'ecdsa-p384', 'ecdsa-p521', 'rsa-2048', 'rsa-3072', 'rsa-4096'];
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

/** @param {Mount} mount @param {string} key */
const addressOf = (mount, key) => mount.address + url`/show/${key}`;

/** @param {Mount} mount */
async function keysPage(mount) {
  return {title: mount.above[1][0], above: mount.above.slice(0, 1), actions: [linkButton(`${mount.address}/create`, 'Create key', 'primary')],
    body: [await namesAt(`${mount.path}keys`, 'Key', key => addressOf(mount, key))]};
}

/** @param {Mount} mount */
function createPage(mount) {
  const name = input('', {required: true, autofocus: true, pattern: '[^\\/]+'}), type = select(KEY_TYPES);
  return {title: 'New key', above: mount.above, body: [card('', form('Create', async () => {
    const key = name.value.trim(), path = `${mount.path}keys/${key}`;
    if (await read(path).catch(error => hasStatus(error, 403) ? null : absent(error))) throw new Error('A key with this name exists already.');
    await write(path, {type: type.value});
    await go(addressOf(mount, key), true);
  }, [field('Name', name), field('Type', type)]))]};
}

/** @param {Mount} mount @param {string} name @param {any} key Null if the user may not read it. @param {string} wanted */
function actionForm(mount, name, key, wanted) {
  const offered = Object.entries(ACTIONS).filter(([, {needs}]) => !key || !needs || key[needs]);
  const choice = select(offered.map(([verb, {label}]) => [verb, label]), wanted), place = h('div', {class: 'stack'});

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
  draw();
  return card('', field('Action', choice), place);
}

/** @param {Mount} mount @param {import('./router.js').Visit} visit */
async function keyPage(mount, {args: {name}, query}) {
  const path = `${mount.path}keys/${name}`, key = await read(path).catch(error => hasStatus(error, 403) ? null : Promise.reject(error));
  const rotate = async () => {
    if (!await confirmed('Rotate', 'A new version of the key is made, and is used from now on. The older versions still decrypt.')) return;
    await write(`${path}/rotate`);
    toast('The key is rotated.');
    await refresh();
  };
  return {title: name, above: mount.above, actions: [button('Rotate', rotate)], body: [actionForm(mount, name, key, query.get('action') ?? ''),
    key && card('Details', facts([['Type', key.type], ['Newest version', key.latest_version], ['Oldest version that decrypts', key.min_decryption_version],
      ['Public key', key.keys?.[key.latest_version]?.public_key && value('public key', key.keys[key.latest_version].public_key)]]))]};
}

/** @type {import('./mounts.js').MountRoutes} */
export const transitRoutes = [['list', keysPage], ['create', createPage], ['show/:name', keyPage], ['actions/:name', keyPage]];
