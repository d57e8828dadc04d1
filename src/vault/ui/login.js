// Signing in with each auth method, also with a second factor, and signing out.
import {hasStatus, send} from './api.js';
import {card, h, notice, put} from './dom.js';
import {clearPage, go, here, match, url} from './router.js';
import {forgetSession, keepSession, renewalTime} from './session.js';
import {dialog, field, form, input, select, toast} from './widgets.js';

/** @typedef {import('./router.js').Visit} Visit */
/** @typedef {{name: string, label: string, type?: string, autocomplete?: string, optional?: boolean}} Credential */

const USER = {name: 'username', label: 'Username', autocomplete: 'username'};
const PASSWORD = {name: 'password', label: 'Password', type: 'password', autocomplete: 'current-password'};
const ROLE = {name: 'role', label: 'Role', optional: true};
/** @param {string} name @param {string} label */
const hidden = (name, label) => ({name, label, type: 'password'});

/** @type {Record<string, {label: string, asks: Credential[]}>} */
const METHODS = {
  'token': {label: 'Token', asks: [hidden('token', 'Token')]},
  'userpass': {label: 'Username and password', asks: [USER, PASSWORD]},
  'ldap': {label: 'LDAP', asks: [USER, PASSWORD]},
  'oidc': {label: 'OIDC', asks: [ROLE]},
  'jwt': {label: 'JWT', asks: [ROLE, hidden('jwt', 'JWT')]},
  'github': {label: 'GitHub', asks: [hidden('token', 'GitHub token')]},
  'cert': {label: 'Client certificate', asks: [{name: 'name', label: 'Role', optional: true}]},
  'approle': {label: 'AppRole', asks: [{name: 'role_id', label: 'Role ID'}, {...hidden('secret_id', 'Secret ID'), optional: true}]},
  'kubernetes': {label: 'Kubernetes', asks: [{name: 'role', label: 'Role'}, hidden('jwt', 'Service account token')]},
  'app-id': {label: 'App ID', asks: [{name: 'app_id', label: 'App ID'}, hidden('user_id', 'User ID')]},
};
const LAST_METHOD = 'vault-last-method', OIDC_LOGIN = 'vault-oidc-login';

/** Only a page of this UI can follow a login. HashiCorp's links leave out "/ui". @param {string | null} address */
const ownPage = address => address && /^(\/ui)?\/vault\//.test(address) ? address.replace(/^(\/ui)?/, '/ui') : '/ui/';

/** @param {string} token @param {boolean} made @param {any} auth What the login has said, if there was one. */
async function begin(token, made, auth = null) {
  if (/[^!-~]/.test(token)) throw new Error('A token has no blanks or special characters.');
  const self = await send('GET', 'auth/token/lookup-self', {token}).then(response => response.data, error => {
    if (!hasStatus(error, 403)) throw error;
    if (error.message.includes('invalid token')) throw new Error('The server does not know this token. It may have ended.');
    return null; // A token without the default policy may not look itself up.
  });
  keepSession({token, made, name: self?.display_name ?? auth?.metadata?.username ?? 'token',
    renewAt: renewalTime(self?.renewable ?? auth?.renewable, self?.ttl ?? auth?.lease_duration)}, Boolean(self?.policies.includes('root')));
}

/** Each of the requirement's constraints needs the code of one of its methods. @param {any} requirement @returns {Promise<any>} */
async function askSecondFactor(requirement) {
  const methods = new Map(Object.values(requirement.mfa_constraints).map(({any: choices}) => [choices[0].id, choices]));
  const asked = [...methods.values()].map(choices => ({
    method: select(choices.map((/** @type {any} */ choice) => [choice.id, choice.name || choice.type.toUpperCase()])),
    code: input('', {required: true, inputmode: 'numeric', autocomplete: 'one-time-code'}),
  }));
  let auth = null;
  await dialog('Second factor', (done, cancel) => [form('Verify', async () => {
    const payload = Object.fromEntries(asked.map(({method, code}) => [method.value, [code.value.replaceAll(' ', '')]]));
    ({auth} = await send('POST', 'sys/mfa/validate', {body: {mfa_request_id: requirement.mfa_request_id, mfa_payload: payload}}));
    done();
  }, asked.flatMap(({method, code}) => [method.length > 1 && field('Method', method), field(`Code (${method.options[0].text})`, code)]), [cancel])]);
  if (!auth) throw new Error('This login needs a second factor.');
  return auth;
}

/** @param {any} response That of a login. */
async function finish(response) {
  const auth = response.auth.mfa_requirement ? await askSecondFactor(response.auth.mfa_requirement) : response.auth;
  await begin(auth.client_token, true, auth);
}

/** The nonce ties the provider's response to this tab. @param {string} mount @param {string} role @param {string} next */
async function leaveForProvider(mount, role, next) {
  const nonce = crypto.getRandomValues(new Uint32Array(6)).join('-'), back = `${location.origin}/ui/vault/auth/${mount}/oidc/callback`;
  const {data} = await send('POST', `auth/${mount}/oidc/auth_url`, {body: {role, redirect_uri: back, client_nonce: nonce}});
  if (data.auth_url.startsWith('?')) throw new Error('The provider has no authorization_endpoint.');
  if (!/^https?:/.test(data.auth_url)) throw new Error(`The role does not exist, or its allowed_redirect_uris lack ${back}`);
  sessionStorage.setItem(OIDC_LOGIN, JSON.stringify({mount, nonce, next}));
  location.assign(data.auth_url);
}

/** The page to which a provider sends the browser back. @param {Visit} visit */
export async function oidcCallback({query}) {
  const begun = JSON.parse(sessionStorage.getItem(OIDC_LOGIN) ?? 'null');
  sessionStorage.removeItem(OIDC_LOGIN);
  try {
    if (!begun) throw new Error('This login was not begun in this tab.');
    if (query.has('error')) throw new Error(`The provider has refused: ${query.get('error_description') ?? query.get('error')}`);
    const returned = {state: query.get('state') ?? '', code: query.get('code') ?? '', client_nonce: begun.nonce};
    await finish(await send('GET', `auth/${begun.mount}/oidc/callback`, {query: returned}));
    return ownPage(begun.next);
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    return {title: 'Sign in', narrow: true, body: [notice('bad', error.message), card('', await loginForm(ownPage(begun?.next), '', () => go(ownPage(begun?.next), true)))]};
  }
}

/**
 * Mounts whose listing_visibility is "unauth" are offered by name, and any other can be typed in.
 * @param {string} next The page to which a provider's login returns.
 * @param {string} wanted A method or a mount, or nothing for the last one.
 * @param {() => unknown} done
 * @param {HTMLElement[]} others Further buttons.
 */
async function loginForm(next, wanted, done, others = []) {
  /** @type {[string, {type: string, description: string}][]} */
  const listed = Object.entries((await send('GET', 'sys/internal/ui/mounts')).data.auth);
  /** @type {Map<string, {type: string, label: string, mount?: string}>} */
  const choices = new Map(Object.entries(METHODS).map(([type, {label}]) => [type, {type, label}]));
  const named = listed.filter(([, {type}]) => type in METHODS && type !== 'token');
  for (const [mount, {type, description}] of named) choices.set(mount, {type, mount, label: description || `${METHODS[type].label} (${mount})`});
  const last = JSON.parse(localStorage.getItem(LAST_METHOD) ?? '{}');
  const chosen = [wanted, wanted.replace(/\/$/, ''), last.choice, named[0]?.[0]].find(key => choices.has(key));
  const method = select([...choices].map(([key, {label}]) => [key, label]), chosen), asked = h('div', {class: 'stack'});
  /** @type {() => Promise<unknown>} */
  let submit;

  function draw() {
    const {type, mount} = choices.get(method.value) ?? {type: 'token'};
    const path = input(mount ?? (last.choice === type ? last.mount : type), {required: true});
    const inputs = METHODS[type].asks.map(ask => ({...ask, control: input('', {type: ask.type, autocomplete: ask.autocomplete ?? 'off', required: !ask.optional})}));
    inputs[0].control.autofocus = true;
    put(asked, inputs.map(({label, optional, control}) => field(optional ? `${label} (optional)` : label, control)),
      !mount && type !== 'token' && field('Mount path', path));
    submit = async () => {
      const at = path.value.trim().replace(/^\/+|\/+$/g, '');
      const {username, ...body} = Object.fromEntries(inputs.map(({name, control}) => [name, name === 'password' ? control.value : control.value.trim()]));
      localStorage.setItem(LAST_METHOD, JSON.stringify({choice: method.value, mount: at}));
      if (type === 'oidc') return leaveForProvider(at, body.role, next);
      if (type === 'token') await begin(body.token, false);
      else await finish(await send('POST', `auth/${at}/login${username ? `/${username}` : ''}`, {body}).catch(error => {
        throw hasStatus(error, 403) && error.message === 'permission denied'
          ? new Error('Permission denied. Check the mount path and what you have typed. After repeated failures, wait before you try again.') : error;
      }));
      return done();
    };
  }
  method.addEventListener('change', draw);
  draw();
  return form('Sign in', () => submit(), [field('Method', method), asked], others);
}

/** @param {string} next */
export const loginAddress = next => next === '/ui/' ? '/ui/vault/auth' : url`/ui/vault/auth?redirect_to=${next}`;

/**
 * The application that has sent the user to vault's OIDC provider. Its address is what counts, since the code goes nowhere else.
 * @param {string} next
 */
function applicationOf(next) {
  const {pathname, searchParams} = new URL(next, location.origin), targets = searchParams.getAll('redirect_uri');
  if (!match('/ui/vault/identity/oidc/provider/[^/]+/authorize', pathname) || targets.length !== 1 || !URL.canParse(targets[0])) return null;
  const {protocol, host} = new URL(targets[0]);
  return notice('', 'The application at ', h('b', {}, /^https?:$/.test(protocol) ? host : protocol), ' asks who you are. You return there after signing in.');
}

/** @param {Visit} visit */
export async function loginPage({query}) {
  const next = ownPage(query.get('redirect_to'));
  return {title: 'Sign in', narrow: true, body: [applicationOf(next), card('', await loginForm(next, query.get('with') ?? '', () => go(next, true)))]};
}

export async function loginDialog() {
  let signedIn = () => {};
  const content = await loginForm(here(), '', () => signedIn());
  return dialog('Sign in again', (done, cancel) => {
    signedIn = done;
    content.querySelector(':scope > .bar')?.append(cancel);
    return [notice('warn', 'Your login has ended. Sign in again to go on.'), content];
  });
}

export async function signOut() {
  const old = forgetSession();
  clearPage();
  if (old?.made) {
    await send('POST', 'auth/token/revoke-self', {body: {}, token: old.token}).catch(error => {
      if (!error.message.includes('invalid token')) toast(`Your token could not be revoked, and works until it ends. ${error.message}`);
    });
  }
  await go('/ui/vault/auth');
}
