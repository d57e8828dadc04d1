// vault's web UI: its addresses, which are those of HashiCorp's Vault, and the bar above every page.
import {remedies} from './api.js';
import {authorizePage} from './authorize.js';
import {byId, h, link, notice, put} from './dom.js';
import {leasePage, leasesPage} from './leases.js';
import {loginAddress, loginDialog, loginPage, oidcCallback, signOut} from './login.js';
import {mountPage, mountsPage} from './mounts.js';
import {explainPage, policiesPage, policyEditPage, policyPage} from './policies.js';
import {clearPage, here, match, refresh, start} from './router.js';
import {sealStatus, sealedPage, serverPage, unsealDialog} from './seal.js';
import {session} from './session.js';
import {button} from './widgets.js';

/** @typedef {import('./router.js').Visit} Visit */
/** @typedef {[string, (visit: Visit) => import('./router.js').Outcome][]} Routes The patterns are below /ui/vault. */

const HOME = '/ui/vault/secrets';

/** @type {Routes} Those that need no login. */
const OPEN = [
  ['auth', loginPage], ['auth/.+/oidc/callback', oidcCallback], ['identity/oidc/provider/:name/authorize', authorizePage],
  ['(unseal|init)', () => HOME],
  // Any site can link here, so the address alone ends nothing.
  ['logout', () => session() ? {title: 'Sign out', body: [h('p', {}, button('Sign out', signOut, {class: 'primary'}))]} : '/ui/vault/auth'],
];
/** @type {Routes} */
const SIGNED_IN = [
  ['secrets(-engines)?', mountsPage], ['secrets(-engines)?/:mount(/.*)?', mountPage],
  ['policies(/acl)?', policiesPage], ['policies/acl/create', policyEditPage], ['policies/explain', explainPage],
  ['policy/acl/:name', policyPage], ['policy/acl/:name/edit', policyEditPage],
  ['access(/leases)?', leasesPage], ['access/leases/list/*prefix', leasesPage], ['access/leases/show/*id', leasePage],
  ['(dashboard|settings/seal)', serverPage],
];
/** The label, the address, and what the addresses of its pages begin with. */
const MENU = [['Secrets', HOME, HOME], ['Policies', '/ui/vault/policies/acl', '/ui/vault/polic'],
  ['Leases', '/ui/vault/access/leases', '/ui/vault/access'], ['Server', '/ui/vault/dashboard', '/ui/vault/dashboard']];

/** @param {import('./session.js').Session | null} user */
function drawBar(user) {
  put(byId('menu'), user && MENU.map(([label, href, start]) => h('a', {href, 'aria-current': location.pathname.startsWith(start) && 'true'}, label)));
  put(byId('user'), user && [h('span', {class: 'quiet'}, user.name), button('Sign out', signOut, {class: 'small'})]);
}

/** @param {Routes} routes @param {Visit} visit */
function find(routes, visit) {
  for (const [pattern, page] of routes) {
    const args = match(`/ui/vault/${pattern}`, location.pathname);
    if (args) return page({...visit, args});
  }
  return null;
}

/** @param {Visit} visit */
async function pageOf(visit) {
  const status = await sealStatus(), open = status.sealed ? sealedPage(status) : find(OPEN, visit), isRoot = /^\/ui(\/vault)?\/?$/.test(location.pathname);
  drawBar(open ? null : session());
  if (open) return open;
  if (!session()) return loginAddress(isRoot ? '/ui/' : here());
  return isRoot ? HOME : find(SIGNED_IN, visit) ?? {title: 'Not found', body: [notice('', 'There is no such page. ', link(HOME, 'Go to the secrets.'))]};
}

remedies.signIn = () => loginDialog().finally(() => drawBar(session()));
remedies.unseal = unsealDialog;
// All tabs show who is signed in now, and signing out in one takes the secrets off the screen in all.
addEventListener('storage', () => {
  if (!byId('user').hasChildNodes()) return;
  drawBar(session());
  if (session()) return;
  clearPage();
  refresh();
});
start(pageOf);
