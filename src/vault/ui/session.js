// Where the user's token is kept. All tabs share it, as all shells share ~/.vault-token, but a root token stays in its own tab.

/**
 * @typedef {object} Session
 * @property {string} token
 * @property {string} name
 * @property {boolean} made Whether a login has made the token, which is then revoked at the end. One that was typed in is not.
 * @property {number} renewAt In milliseconds since 1970, or 0 for never.
 */

const KEY = 'vault-session';

/** @returns {Session | null} */
export const session = () => JSON.parse(sessionStorage.getItem(KEY) ?? localStorage.getItem(KEY) ?? 'null');

/** @param {Session} value @param {boolean} root */
export function keepSession(value, root = KEY in sessionStorage) {
  sessionStorage.removeItem(KEY);
  (root ? sessionStorage : localStorage).setItem(KEY, JSON.stringify(value));
}

/** Ends this tab's session and the shared one. It returns the shared one, since no login makes a root token. */
export function forgetSession() {
  sessionStorage.removeItem(KEY);
  const shared = session();
  localStorage.removeItem(KEY);
  return shared;
}

/** A token is renewed when it is used in the second half of its time. @param {boolean} renewable @param {number} seconds */
export const renewalTime = (renewable, seconds) => renewable && seconds ? Date.now() + seconds * 500 : 0;
