// Requests to the server's HTTP API, with the user's token. Each failure becomes an error that a person can act on.
import {encodePath} from './router.js';
import {keepSession, renewalTime, session} from './session.js';

/** @typedef {{body?: object, query?: Record<string, string | number> | URLSearchParams, token?: string, headers?: object}} Options */

/** The server gives a request 90 s, and knows better than we do what went wrong. */
const TIMEOUT_MS = 95_000;
const CAPABILITIES = /** @type {Record<string, string>} */ ({GET: 'read', LIST: 'list', POST: 'update', DELETE: 'delete'});

export class ApiError extends Error {
  /** @param {string} message @param {number} status 0 if there was no response. @param {any} body */
  constructor(message, status, body = null) {
    super(message);
    this.status = status;
    this.body = body;
  }
}

/** @param {unknown} error @param {number} status @returns {error is ApiError} */
export const hasStatus = (error, status) => error instanceof ApiError && error.status === status;

const {rawJSON} = /** @type {{rawJSON?: (text: string) => object}} */ (/** @type {unknown} */ (JSON));

/** Keeps the digits of a number that JavaScript would round, so that an edit cannot change it. @param {string} text */
export const parseJson = text => JSON.parse(text, (_, value, /** @type {{source: string} | undefined} */ context = undefined) => {
  if (typeof value !== 'number') return value;
  if (rawJSON && context) return context.source === String(value) ? value : rawJSON(context.source);
  if (Math.abs(value) > Number.MAX_SAFE_INTEGER) throw new Error('This browser is too old to keep such a large number. Use the command line.');
  return value;
});

/** @param {number} status @param {any} body */
function describe(status, body) {
  /** @type {string} */
  const text = (body?.errors?.join('\n') ?? body?.error_description ?? '').replace(/\d+ errors? occurred:|\t\* /g, '').trim();
  if (text === 'Vault is sealed') return 'The server is sealed.';
  return text || (status === 404 ? 'There is nothing at this path.' : `The response has the status ${status}.`);
}

/** One request. @param {string} method @param {string} path Not encoded. @param {Options} options @returns {Promise<any>} */
export async function send(method, path, {body, query, token, headers} = {}) {
  const search = new URLSearchParams(/** @type {Record<string, string>} */ (query));
  let response, text;
  // Some proxies refuse the method LIST.
  if (method === 'LIST') search.set('list', 'true');
  try {
    response = await fetch(`/v1/${encodePath(path)}?${search}`, {
      method: method === 'LIST' ? 'GET' : method, body: body && JSON.stringify(body), redirect: 'manual', cache: 'no-store',
      headers: {'Content-Type': 'application/json', ...token && {'X-Vault-Token': token}, ...headers}, signal: AbortSignal.timeout(TIMEOUT_MS),
    });
    text = await response.text();
  } catch {
    const doubt = body || method === 'DELETE' ? ' The request may or may not have been carried out.' : '';
    throw new ApiError(`The server at ${location.host} does not respond.${doubt}`, 0);
  }
  if (response.type === 'opaqueredirect') throw new ApiError('This node is a standby, and cannot reach the active node. Try again, or open that node.', 307);
  const isJson = response.headers.get('Content-Type')?.includes('json'), parsed = text && isJson ? parseJson(text) : null;
  if (!response.ok) throw new ApiError(describe(response.status, parsed), response.status, parsed);
  if (text && !isJson) throw new ApiError('Something other than the server has responded, such as a proxy.', 0);
  return parsed;
}

/** The dialogs that can remove the cause of a refusal. Each says whether it has. main.js sets them. */
export const remedies = {signIn: async () => false, unseal: async () => false};
/** @type {Promise<boolean> | null} */
let openDialog = null;

/** @param {unknown} error */
function remedyFor(error) {
  if (!(error instanceof ApiError)) return null;
  if (error.status === 403 && error.message.includes('invalid token')) return remedies.signIn;
  return error.message === 'The server is sealed.' ? remedies.unseal : null;
}

/** @param {string} method @param {string} path @param {string} token */
async function whyDenied(method, path, token) {
  const capability = CAPABILITIES[method], refusal = `You may not ${capability} ${path}.`;
  const verdict = await send('POST', 'sys/policies/explain', {body: {path, capability}, token}).catch(() => null);
  return verdict?.data.allowed === false ? `${refusal}\n${verdict.data.explanation}` : refusal;
}

/** A renewal that fails needs no message, because the token's end will bring the dialog. */
async function renewIfDue() {
  const now = session();
  if (!now?.renewAt || Date.now() < now.renewAt) return;
  keepSession({...now, renewAt: renewalTime(true, 120)});
  const renewed = await send('POST', 'auth/token/renew-self', {body: {}, token: now.token}).catch(() => null);
  if (renewed && session()?.token === now.token) keepSession({...now, renewAt: renewalTime(true, renewed.auth.lease_duration)});
}

/**
 * A request of the user who is signed in. If the login has ended or the server is sealed, a dialog opens above the page, so that
 * nothing typed is lost. The server has done nothing in both cases, so the request is then repeated.
 * @param {string} method
 * @param {string} path
 * @param {Options} options
 * @returns {Promise<any>}
 */
export async function call(method, path, options = {}) {
  await renewIfDue();
  const token = session()?.token;
  try {
    if (!token) throw new ApiError('You are signed out: invalid token', 403);
    return await send(method, path, {...options, token});
  } catch (error) {
    const remedy = remedyFor(error);
    if (remedy && await (openDialog ??= remedy().finally(() => openDialog = null))) return call(method, path, options);
    if (remedy === remedies.signIn) throw new ApiError('Your login has ended.', 401);
    if (token && hasStatus(error, 403) && error.message === 'permission denied') error.message = await whyDenied(method, path, token);
    throw error;
  }
}

/** @param {string} path @param {Options['query']} [query] */
export const read = async (path, query) => (await call('GET', path, {query}))?.data;

/** @param {string} path @param {object} body */
export const write = async (path, body = {}) => (await call('POST', path, {body}))?.data;

/** For a promise's catch: gives null if nothing is at the path, and throws all other failures. @param {unknown} error */
export function absent(error) {
  if (hasStatus(error, 404) && !error.body?.errors?.length && error.body) return null;
  throw error;
}

/** The same for a request that the user's policies refuse. @param {unknown} error */
export function denied(error) {
  if (hasStatus(error, 403)) return null;
  throw error;
}

/**
 * @param {string} key "secret" or "auth".
 * @param {boolean} all Whether to try for those too in which the user may do nothing.
 * @returns {Promise<Record<string, any>>}
 */
export const mountTable = async (key, all) =>
  (all && await read(key === 'auth' ? 'sys/auth' : 'sys/mounts').catch(denied)) || (await read('sys/internal/ui/mounts'))[key];

/** @param {string} path @param {Options['query']} [query] @returns {Promise<string[]>} */
export const list = async (path, query) => (await call('LIST', path, {query}).catch(absent))?.data.keys ?? [];

/** A name that sorts just before the prefix. @param {string} prefix */
function before(prefix) {
  const points = Array.from(prefix, character => character.codePointAt(0) ?? 1), last = points.pop();
  return last ? String.fromCodePoint(...points, last === 0xe000 ? 0xd7ff : last - 1, 0x10ffff) : '';
}

/** For a path that takes the parameters `after` and `limit`. @param {string} path @returns {import('./pager.js').Source} */
export const pagesOf = path => async (prefix, after, limit) =>
  (await list(path, {after: after || before(prefix), limit})).filter(name => name.startsWith(prefix));
