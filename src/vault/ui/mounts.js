// Secrets engines and auth methods: their lists, enabling, tuning and disabling one, and the way to the pages below it.
import {call, mountTable, write} from './api.js';
import {badge, bar, card, h, link, linkButton, notice} from './dom.js';
import {fieldEditor} from './fields.js';
import {ENGINES, METHODS} from './kinds.js';
import {byName, rowList} from './names.js';
import {mountAddress} from './references.js';
import {resource} from './resource.js';
import {grantsBelow, ifMay, may, rulesBelow, those} from './rights.js';
import {go, guarded, match} from './router.js';
import {button, dialog, field, form, input, select, toast} from './widgets.js';

/** @typedef {import('./router.js').Visit} Visit */
/**
 * @typedef {object} Mount
 * @property {string} path It ends with a slash.
 * @property {string} type For version 2 of kv, "kv2".
 * @property {string} description
 * @property {string} address That of its pages.
 * @property {string} control The path at which it is enabled and disabled.
 * @property {[string, string][]} above The list of mounts, and its own first page.
 * @property {View[]} views
 */
/** @typedef {Partial<import('./router.js').Page> | string} Content A page without a title gets the mount's title and tabs. */
/** @typedef {Content | Promise<Content>} Part */
/** @typedef {[string, (mount: Mount, visit: Visit) => Part][]} MountRoutes */
/**
 * @typedef {object} View One tab of a mount.
 * @property {string} label
 * @property {MountRoutes} routes The first is the tab's own page.
 * @property {(mount: Mount) => Promise<unknown>} offered Whether it has anything for the user.
 * @property {(mount: Mount) => Promise<HTMLElement[]>} [shortcuts] Links to what the user's policies name in it.
 */
/** @typedef {typeof SECRETS} Family */

/** More than these would bury the list of mounts. */
const SHORTCUTS_MAX = 8;
const BUILT_IN = ['cubbyhole', 'token'];
/** @type {import('./fields.js').Fields} The server takes these in any form, so its document does not describe them. */
const TUNING = {
  description: {},
  default_lease_ttl: {format: 'seconds', description: 'How long a lease or token lasts, unless its role says otherwise'},
  max_lease_ttl: {format: 'seconds', description: 'No lease, token or certificate lasts longer'},
  audit_non_hmac_request_keys: {type: 'array', description: 'The audit log shows these fields of requests in the clear'},
  audit_non_hmac_response_keys: {type: 'array', description: 'The audit log shows these fields of responses in the clear'},
  passthrough_request_headers: {type: 'array'}, allowed_response_headers: {type: 'array'},
};
const COMMON = ['description', 'listing_visibility', 'default_lease_ttl', 'max_lease_ttl'];

export const SECRETS = {key: 'secret', title: 'Secrets engines', label: 'Secrets', noun: 'secrets engine', address: '/ui/vault/secrets', prefix: '',
  enable: '/ui/vault/settings/mount-secret-backend', control: 'sys/mounts', sudo: '', types: ENGINES, fields: TUNING,
  loss: 'All its secrets, keys and roles are deleted for good, and its leases are revoked.'};
/** @type {Family} */
export const ACCESS = {key: 'auth', title: 'Auth methods', label: 'Access', noun: 'auth method', address: '/ui/vault/access', prefix: 'auth/',
  enable: '/ui/vault/settings/auth/enable', control: 'sys/auth', sudo: ' sudo', types: METHODS,
  fields: {...TUNING, listing_visibility: {enum: ['hidden', 'unauth'], default: 'hidden', description: 'With unauth, the sign-in page offers this method'},
    token_type: {enum: ['default-service', 'default-batch', 'service', 'batch'], default: 'default-service'}},
  loss: 'Its configuration, users and roles are deleted for good, and all its tokens are revoked: yours too, if you signed in with it.'};

/** So much is lost that a click is not enough. @param {Family} family @param {Mount} mount */
function disablePanel(family, mount) {
  const name = mount.above[1][0], ask = () => dialog(`Disable ${name}`, (done, cancel) => {
    const typed = input('', {required: true}), question = form('Disable for good', () => {
      if (typed.value.trim().replace(/\/$/, '') !== name) throw new Error(`This is not “${name}”.`);
      done();
    }, [h('p', {}, family.loss), field(`Type “${name}” to confirm`, typed)], [cancel]);
    question.querySelector('.primary')?.classList.replace('primary', 'danger');
    return [question];
  });
  return card(`Disable this ${family.noun}`, h('p', {}, family.loss), bar(button('Disable', async () => {
    if (!await ask()) return;
    await call('DELETE', mount.control);
    toast(`The ${family.noun} is disabled.`);
    await go(family.address, true);
  }, {class: 'risky'})));
}

/** @param {Family} family */
const settingsView = family => resource({label: 'Settings', noun: 'mount', slug: 'settings', base: mount => mount.control, path: '/tune',
  sudo: Boolean(family.sudo), fields: family.fields, common: COMMON.join(' '),
  panel: async mount => !BUILT_IN.includes(mount.type) && ifMay(`delete${family.sudo}`, mount.control, disablePanel(family, mount))});

/** @param {Family} family @returns {Promise<Mount[]>} */
async function mountsOf(family) {
  const rows = Object.entries(await mountTable(family.key, await may('read', family.control))), settings = settingsView(family);
  return rows.filter(([, {type}]) => type !== 'system' && type !== 'identity').sort(([a], [b]) => byName(a, b)).map(([path, row]) => {
    const name = path.slice(0, -1), type = row.type === 'kv' && row.options?.version === '2' ? 'kv2' : row.type, address = mountAddress(family.address, name);
    return {path: family.prefix + path, type, description: row.description, address, control: `${family.control}/${name}`,
      above: [[family.label, family.address], [name, address]], views: [...family.types[type]?.views ?? [], ...type === 'cubbyhole' ? [] : [settings]]};
  });
}

/** @param {Mount} mount */
export const offeredViews = mount => those(mount.views, view => view.offered(mount));

/** @param {Mount} mount */
async function mountRow(mount) {
  // One mount that fails must not take away the list of all.
  const [views, ...found] = await Promise.all([offeredViews(mount),
    ...mount.views.map(view => view.shortcuts?.(mount).catch(error => [h('span', {class: 'risky'}, error.message)]) ?? [])]);
  const shortcuts = found.flat(), name = `${mount.above[1][0]}/`;
  if (shortcuts.length > SHORTCUTS_MAX) shortcuts.splice(SHORTCUTS_MAX, Infinity, link(mount.address, `${shortcuts.length - SHORTCUTS_MAX} more`));
  return [h('div', {class: 'lead'}, views.length ? link(mount.address, name) : name, shortcuts.map(one => h('span', {class: 'chip'}, one))),
    badge(mount.type === 'kv2' ? 'kv, version 2' : mount.type), mount.description];
}

/** @param {Family} family */
export async function mountsPage(family) {
  const [all, seesAll, places] = await Promise.all([mountsOf(family), may('read', family.control), grantsBelow(`${family.control}/`, `update${family.sudo}`)]);
  const shown = await those(all, async mount => seesAll || (await rulesBelow(mount.path)).length);
  return {title: family.title, actions: [places.some(rest => !rest.endsWith('/tune')) && linkButton(family.enable, `Enable ${family.noun}`, 'primary')],
    body: [await rowList(shown.map(mount => ({...mount, words: [`${mount.above[1][0]}/`]})), ['Path', 'Type', 'Description'], mountRow, `Your policies give you no ${family.noun}.`)]};
}

/** @param {Family} family @returns {import('./router.js').Page} */
export function enablePage(family) {
  const type = select(Object.entries(family.types).flatMap(([name, {label}]) => label ? [/** @type {[string, string]} */ ([name, label])] : []));
  const path = input(), editor = fieldEditor(family.fields, COMMON), suggest = () => path.placeholder = type.value.replace('kv2', 'kv');
  type.addEventListener('change', suggest);
  suggest();
  return {title: `Enable ${family.noun}`, above: [[family.label, family.address]], body: [card('', guarded(form('Enable', async () => {
    const name = path.value.trim().replace(/^\/+|\/+$/g, '') || path.placeholder, {description, ...config} = editor.changes();
    if (name.endsWith('/tune')) throw new Error('A path cannot end with “/tune”.');
    await write(`${family.control}/${name}`, {description, config, ...type.value === 'kv2' ? {type: 'kv', options: {version: '2'}} : {type: type.value}});
    toast(`The ${family.noun} is enabled.`);
    await go(mountAddress(family.address, name), true);
  }, [h('div', {class: 'fields'}, field('Type', type), field('Path', path)), ...editor.elements], [linkButton(family.address, 'Cancel')])))]};
}

/** @param {Mount} mount @param {Visit} visit @returns {Promise<import('./router.js').Page | string>} */
export async function viewPage(mount, visit) {
  const rest = location.pathname.split('/').slice(5).join('/');
  const [pattern, page] = mount.views.flatMap(view => view.routes).find(([pattern]) => match(pattern, rest)) ?? [''];
  const content = await page?.(mount, {...visit, args: match(pattern, rest) ?? {}});
  if (typeof content === 'string') return content;
  if (content?.title) return {title: '', body: [], ...content};
  /** @type {[string, string][]} */
  const tabs = (await offeredViews(mount)).map(view => [view.label, `${mount.address}/${view.routes[0][0].replace(/\/\*.*/, '')}`]);
  if (!content && tabs.length) return tabs[0][1];
  return {title: mount.above.at(-1)?.[0] ?? '', above: mount.above.length > 1 ? mount.above.slice(0, 1) : undefined, tabs: tabs.length > 1 ? tabs : undefined,
    body: [notice('', `Nothing that your policies allow here has a page. “vault path-help ${mount.path}” lists what the command line can do.`)], ...content};
}

/** Any page below a mount. @param {Family} family @param {Visit} visit */
export async function mountPage(family, visit) {
  const path = `${family.prefix}${visit.args.mount.replace(/\/$/, '')}/`, mount = (await mountsOf(family)).find(one => one.path === path);
  if (!mount) throw new Error(`There is no ${family.noun} at ${path}, or your policies give you nothing in it.`);
  return viewPage(mount, visit);
}
