// The database engine: users that are made on request, and those whose passwords it rotates.
import {call, read, write} from './api.js';
import {bar, card, duration, facts, h, link, notice, time} from './dom.js';
import {leaseAddress} from './leases.js';
import {namesAt} from './names.js';
import {refresh, url} from './router.js';
import {button, dangerButton, toast, value} from './widgets.js';

/** @typedef {import('./mounts.js').Mount} Mount */

/** @param {Mount} mount @param {import('./router.js').Visit} visit */
async function rolesPage(mount, {args}) {
  const isStatic = args.kind === 'static-roles', suffix = isStatic ? '?roleType=static' : '';
  return {
    title: mount.above[1][0], above: mount.above.slice(0, 1),
    tabs: /** @type {[string, string][]} */ ([['Roles', `${mount.address}/list`], ['Static roles', `${mount.address}/list/static-roles`]]),
    body: [await namesAt(mount.path + (isStatic ? 'static-roles' : 'roles'), 'Role', role => mount.address + url`/credentials/${role}` + suffix)],
  };
}

/** @param {any} data @returns {[string, HTMLElement][]} */
const credentials = data => [['Username', value('username', data.username)], ['Password', data.password && value('password', data.password, {secret: true})]];

/** Opening the page makes no user, so a link from elsewhere cannot. @param {Mount} mount @param {string} role */
function dynamicRole(mount, role) {
  const place = h('div', {class: 'stack', tabindex: -1});
  const create = async () => {
    const {data, lease_id: lease, lease_duration: seconds} = await call('GET', `${mount.path}creds/${role}`);
    place.prepend(card('', facts([...credentials(data), ['Valid for', duration(seconds)], ['Lease', link(leaseAddress(lease), lease)]]),
      notice('warn', 'Save the password now. It is not shown again.')));
    place.focus();
  };
  return {body: [card('', h('p', {}, 'The database gets a new user with the rights of this role, which is dropped when its lease ends.'),
    bar(button('Create user', create, {class: 'primary'}))), place]};
}

/** @param {Mount} mount @param {string} role */
async function staticRole(mount, role) {
  const data = await read(`${mount.path}static-creds/${role}`);
  return {
    body: [card('', facts([...credentials(data), ['Last rotation', time(data.last_vault_rotation)], ['Next rotation in', duration(data.ttl)]]))],
    actions: [dangerButton('Rotate', 'The present password stops working at once.', async () => {
      await write(`${mount.path}rotate-role/${role}`);
      toast('The password is rotated.');
      await refresh();
    })],
  };
}

/** @param {Mount} mount @param {import('./router.js').Visit} visit */
async function credentialsPage(mount, {args: {role}, query}) {
  return {title: role, above: mount.above, ...query.get('roleType') === 'static' ? await staticRole(mount, role) : dynamicRole(mount, role)};
}

/** @type {import('./mounts.js').MountRoutes} */
export const databaseRoutes = [['list/*kind', rolesPage], ['credentials/:role', credentialsPage]];
