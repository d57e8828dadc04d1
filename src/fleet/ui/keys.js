// A directory of etcd's keys, and the changes below it as they happen.
import {badge, h, link, linkButton, notice, table, update} from './dom.js';
import {directoryAddress, frameOf, get, keyAddress, namesIn, rangeOf, textOf, watch} from './etcd.js';
import {pagedList} from './pager.js';
import {url} from './router.js';

const CHANGES_SHOWN = 20;

/** @param {import('./router.js').Visit} visit */
export async function directoryPage({query, signal}) {
  const directory = query.get('in') ?? '', {revision} = await get(directory || '\0');
  const changes = h('div', {}, notice('', 'Nothing has changed since this page was opened.'));
  const list = await pagedList(namesIn(directory), ['Name'], name => [name.endsWith('/')
    ? link(directoryAddress(directory + name), textOf(name)) : link(keyAddress(directory + name), textOf(name) || textOf(directory))], 'There is no key here.');
  /** @type {{type?: string, kv: import('./etcd.js').KeyValue}[]} */
  let recent = [];
  const warning = watch(rangeOf(directory), revision, signal, async events => {
    await list.reload();
    recent = [...recent, ...events].slice(-CHANGES_SHOWN);
    update(changes, table(['Key', 'Change', 'Revision'], recent.toReversed().map(({type, kv}) => [link(keyAddress(atob(kv.key)), textOf(atob(kv.key))),
      type ? badge('deleted', 'bad') : kv.version === '1' ? badge('created', 'good') : badge('changed', 'warn'), kv.mod_revision])));
  });
  return {...frameOf(directory), actions: [linkButton(url`/ui/keys/create?in=${directory}`, 'Create key', 'primary')],
    body: [warning, list, h('h2', {}, 'Changes'), changes]};
}
