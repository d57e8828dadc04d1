// Requests to `stead status --web`, with the token from the address that it has printed.

const TOKEN = 'stead-token';
/** A tunnel that has lost its network does not fail by itself. This is three times as long as a watch waits. */
const TIMEOUT_MS = 60_000;

/** That of the page on the screen. A later one may be of another fleet, which is forwarded to the same port. */
let token = '';

/** Takes the token out of the address, where onlookers would see it. All tabs share it, and it ends with the command. */
export function takeToken() {
  if (/^#[0-9a-f]{32}$/.test(location.hash)) {
    localStorage.setItem(TOKEN, location.hash.slice(1));
    history.replaceState(null, '', location.pathname + location.search);
  }
  token = localStorage.getItem(TOKEN) ?? '';
}

/** @param {string} path @param {object} body @param {AbortSignal} [signal] @returns {Promise<any>} */
export async function call(path, body = {}, signal) {
  let response, parsed;
  try {
    response = await fetch(`/api/${path}`, {method: 'POST', body: JSON.stringify(body), headers: {Authorization: `Bearer ${token}`},
      signal: AbortSignal.any([AbortSignal.timeout(TIMEOUT_MS), ...signal ? [signal] : []])});
    if (response.status !== 413) parsed = await response.json();
  } catch {
    throw new Error('“stead status --web” does not respond. It, or the tunnel to it, may have ended.');
  }
  if (response.status === 413) throw new Error('This is larger than etcd takes.');
  if (!response.ok) throw new Error(`${parsed.message[0]?.toUpperCase()}${parsed.message.slice(1)}.`.replace(/^Etcd/, 'etcd'));
  return parsed;
}
