// The list of secrets engines, and which pages each type of them has.
import {read} from './api.js';
import {databaseRoutes} from './database.js';
import {badge, code, link, notice} from './dom.js';
import {kv1Routes, kv2Routes} from './kv.js';
import {pagedList, sourceOf} from './pager.js';
import {pkiRoutes} from './pki.js';
import {match, url} from './router.js';
import {transitRoutes} from './transit.js';

/** @typedef {import('./router.js').Visit} Visit */
/** @typedef {import('./router.js').Outcome} Outcome */
/**
 * @typedef {object} Mount
 * @property {string} path It ends with a slash.
 * @property {string} type For version 2 of kv, "kv2".
 * @property {string} description
 * @property {string} address That of its pages.
 * @property {[string, string][]} above The list of engines, and its own first page.
 */
/** @typedef {[string, (mount: Mount, visit: Visit) => Outcome][]} MountRoutes The first is the mount's first page. */

const SECRETS = '/ui/vault/secrets';
/** @type {Record<string, MountRoutes>} */
const ROUTES = {kv2: kv2Routes, kv: kv1Routes, generic: kv1Routes, cubbyhole: kv1Routes, pki: pkiRoutes, transit: transitRoutes, database: databaseRoutes};

/** @returns {Promise<Map<string, Mount>>} */
async function mounts() {
  const {secret} = await read('sys/internal/ui/mounts');
  return new Map(Object.entries(secret).filter(([, {type}]) => type !== 'system' && type !== 'identity').map(([path, {type, description, options}]) => {
    const name = path.slice(0, -1), address = SECRETS + url`/${name}`;
    /** @type {[string, string][]} */
    const above = [['Secrets', SECRETS], [name, address]];
    return [path, {path, description, address, above, type: type === 'kv' && options?.version === '2' ? 'kv2' : type}];
  }));
}

export async function mountsPage() {
  const all = await mounts();
  return {title: 'Secrets engines', body: [await pagedList(sourceOf([...all.keys()]), ['Path', 'Type', 'Description'], path => {
    const {address, type, description} = /** @type {Mount} */ (all.get(path));
    return [link(address, path), badge(type === 'kv2' ? 'kv, version 2' : type), description];
  }, 'Your policies give you no secrets engine.')]};
}

/** Any page below a mount. @param {Visit} visit */
export async function mountPage(visit) {
  const mount = (await mounts()).get(`${visit.args.mount}/`), rest = location.pathname.split('/').slice(5).join('/');
  if (!mount) throw new Error(`There is no secrets engine at ${visit.args.mount}/, or your policies give you nothing in it.`);
  const routes = ROUTES[mount.type];
  if (!routes) {
    return {title: mount.path, above: mount.above.slice(0, 1), body: [notice('', `The engine ${mount.type} has no pages here. `,
      code(`vault path-help ${mount.path}`), ' lists what the command line can do with it.')]};
  }
  for (const [pattern, page] of routes) {
    const args = match(pattern, rest);
    if (args) return page(mount, {...visit, args});
  }
  return `${mount.address}/${routes[0][0].replace(/\/\*.*/, '')}`;
}
