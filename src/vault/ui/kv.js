// Both versions of the kv engine: the paths of a secret, and its page.
import {absent, call, hasStatus, write} from './api.js';
import {badge, card, facts, linkButton, notice, time} from './dom.js';
import {createPage, editPage} from './kv_edit.js';
import {listPage, shortcuts} from './kv_list.js';
import {comparePage, restoreButton, textOf, versionsPage} from './kv_versions.js';
import {may, rulesBelow} from './rights.js';
import {encodePath, go, refresh, url} from './router.js';
import {dangerButton, toast, value} from './widgets.js';

/** @typedef {import('./mounts.js').Mount} Mount */

/** A secret, or a directory if its name is empty or ends with a slash. */
export class Secret {
  /** @param {Mount} mount @param {string} name */
  constructor(mount, name) {
    this.mount = mount;
    this.name = name;
    this.versioned = mount.type === 'kv2';
  }

  /** Its path in the API. @param {'data' | 'metadata' | 'delete' | 'undelete' | 'destroy'} part */
  api(part) {
    return this.mount.path + (this.versioned ? `${part}/` : '') + this.name;
  }

  /** The address of one of its pages. @param {'list' | 'create' | 'show' | 'edit' | 'versions' | 'compare'} page */
  address(page) {
    const kv = `${this.mount.address}/kv`, own = kv + url`/${this.name}`;
    if (!this.versioned) return `${this.mount.address}/${page}/${encodePath(this.name)}`;
    return {list: `${kv}/list/${encodePath(this.name)}`, create: kv + url`/create?initialKey=${this.name}`, show: `${own}/details`,
      edit: `${own}/details/edit`, versions: `${own}/metadata/versions`, compare: `${own}/metadata/diff`}[page];
  }

  /** @param {string} name Relative to this directory. */
  child(name) {
    return new Secret(this.mount, this.name + name);
  }

  /** The directories that it is in, from the mount's root on. */
  get parents() {
    const ends = [...this.name.slice(0, -1).matchAll(/\//g)].map(slash => slash.index + 1);
    return this.name ? [0, ...ends].map(end => new Secret(this.mount, this.name.slice(0, end))) : [];
  }

  get title() {
    return (this.name || this.mount.path).replace(/\/$/, '').split('/').slice(this.name ? -1 : 0).join('/');
  }

  /** The parts that all its pages have. @returns {Omit<import('./router.js').Page, 'body'>} */
  frame() {
    const isSecret = this.name && !this.name.endsWith('/');
    return {
      title: this.title,
      above: [this.mount.above[0], ...this.parents.map(parent => /** @type {[string, string]} */ ([parent.title, parent.address('list')]))],
      tabs: isSecret && this.versioned ? [['Secret', this.address('show')], ['Versions', this.address('versions')], ['Compare', this.address('compare')]] : undefined,
    };
  }

  /**
   * Gives null if there is no such secret or version. Of a version that is deleted, only the data is null.
   * @param {string | number} version 0 is the newest.
   * @returns {Promise<{data: Record<string, unknown> | null, metadata?: any} | null>}
   */
  async read(version = 0) {
    const response = await call('GET', this.api('data'), {query: this.versioned && version ? {version} : {}})
      .catch(error => hasStatus(error, 404) && error.body?.data ? error.body : absent(error));
    return response && (this.versioned ? response.data : {data: response.data});
  }
}

/** @param {Secret} secret @param {number} [version] */
function deleteButton(secret, version) {
  if (!version) {
    return dangerButton('Delete', `${secret.name} is deleted for good.`, async () => {
      await call('DELETE', secret.api('data'));
      toast('The secret is deleted.');
      await go(secret.parents.at(-1)?.address('list') ?? '');
    });
  }
  return dangerButton('Delete', `Version ${version} of ${secret.name} can no longer be read, until it is undeleted.`, async () => {
    await write(secret.api('delete'), {versions: [version]}).catch(async error => {
      // Many policies allow only the deletion of whichever version is the newest.
      if (!hasStatus(error, 403) || (await secret.read())?.metadata.version !== version) throw error;
      await call('DELETE', secret.api('data'));
    });
    toast(`Version ${version} is deleted.`);
    await refresh();
  });
}

/** @param {Secret} secret @param {import('./router.js').Visit} visit */
async function showPage(secret, {query}) {
  const wanted = Number(query.get('version')), [found, newest] = await Promise.all([secret.read(wanted), wanted ? secret.read() : null]);
  if (!found) return {...secret.frame(), body: [notice('warn', `There is no such ${wanted ? 'version' : 'secret'}.`)]};
  const {data, metadata} = found, current = (newest ?? found).metadata?.version, old = metadata?.version !== current;
  const [edits, deletesNewest, deletesAny, hasHistory] = await Promise.all([may('update', secret.api('data')), may('delete', secret.api('data')),
    secret.versioned && may('update', secret.api('delete')), may('read', secret.api('metadata'))]);
  return {
    ...secret.frame(), ...!hasHistory && {tabs: undefined},
    actions: [data && (deletesAny || (deletesNewest && !old)) && deleteButton(secret, metadata?.version),
      edits && (old ? data && restoreButton(secret, metadata.version, current, 'primary') : linkButton(secret.address('edit'), 'Edit', 'primary'))],
    body: [
      old && notice('warn', `This is version ${metadata.version}. The newest is ${current}.`),
      data ? card('', Object.keys(data).length ? facts(Object.entries(data).map(([key, stored]) => [key, value(key, textOf(stored), {secret: true})])) : 'The secret is empty.')
        : notice('warn', `Version ${metadata.version} is ${metadata.destroyed ? 'destroyed' : 'deleted'}. “Versions” shows what can be restored.`),
      card('Details', facts([
        ['Path in the API', value('path', secret.api('data'))], ['Version', metadata && badge(String(metadata.version))],
        ['Written', time(metadata?.created_time)], ['Will be deleted', data && time(metadata?.deletion_time)],
        ...Object.entries(metadata?.custom_metadata ?? {}),
      ])),
    ],
  };
}

/**
 * @param {(secret: Secret, visit: import('./router.js').Visit) => import('./mounts.js').Part} page
 * @returns {import('./mounts.js').MountRoutes[0][1]}
 */
const of = page => (mount, visit) => page(new Secret(mount, visit.args.name ?? visit.query.get('initialKey') ?? ''), visit);

/** @type {import('./mounts.js').MountRoutes} */
const kv1Routes = [['list/*name', of(listPage)], ['create/*name', of(createPage)], ['show/*name', of(showPage)], ['edit/*name', of(editPage)]];

/** A directory's address ends with a slash, which tells "list/details/" from the page of a secret that is called "list". */
const notDirectory = '(?!/)';

/** The query stays, because it may name a version. @param {'list' | 'show' | 'edit'} page */
const leadTo = page => of((secret, {query}) => secret.address(page) + (query.size ? `?${query}` : ''));

/** @type {import('./mounts.js').MountRoutes} */
const kv2Routes = [
  ['kv/list', of(listPage)], ['kv/create', of(createPage)],
  [`kv/:name/details${notDirectory}`, of(showPage)], [`kv/:name/details/edit${notDirectory}`, of(editPage)],
  [`kv/:name/metadata/versions${notDirectory}`, of(versionsPage)], [`kv/:name/metadata/diff${notDirectory}`, of(comparePage)],
  ['kv/list/*name', of(listPage)],
  // These are further addresses of HashiCorp's UI, some of them of its earlier releases.
  ['kv/:name/directory', leadTo('list')], ['kv/:name(/.*)?', leadTo('show')],
  ['show/*name', leadTo('show')], ['list/*name', leadTo('list')], ['edit/*name', leadTo('edit')],
];

/** @type {import('./mounts.js').View[]} */
export const [kv1View, kv2View] = [kv1Routes, kv2Routes].map(routes =>
  ({label: 'Secrets', routes, offered: async mount => (await rulesBelow(mount.path)).length, shortcuts: mount => shortcuts(new Secret(mount, ''))}));
