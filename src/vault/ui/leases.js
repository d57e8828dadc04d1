// Leases: their directories, and renewing and revoking them.
import {call, hasStatus, pagesOf, write} from './api.js';
import {card, duration, facts, link, notice, table, time} from './dom.js';
import {pagedList} from './pager.js';
import {grantsBelow, may} from './rights.js';
import {encodePath, go, refresh} from './router.js';
import {dangerButton, input, lineForm, toast, value} from './widgets.js';

/** @typedef {import('./router.js').Visit} Visit */

const LEASES = '/ui/vault/access/leases';

/** @param {string} id That of a lease, or of a directory if it is empty or ends with a slash. */
export const leaseAddress = id => `${LEASES}/${/(^|\/)$/.test(id) ? 'list' : 'show'}/${encodePath(id)}`;

/** @param {string} id */
function frame(id) {
  const names = id.split('/').filter(Boolean);
  /** @type {[string, string][]} */
  const above = ['Leases', ...names].map((name, i) => [name, leaseAddress(names.slice(0, i).map(part => `${part}/`).join(''))]);
  return {title: above[names.length][0], above: names.length ? above.slice(0, -1) : undefined};
}

/** @param {Visit} visit */
export async function leasesPage({args: {prefix = ''}}) {
  if (prefix && !prefix.endsWith('/')) return leaseAddress(`${prefix}/`);
  const id = input('', {required: true}), open = lineForm('ID of a lease', id, 'Open', () => go(leaseAddress(id.value.trim())));
  try {
    const body = [await pagedList(pagesOf(`sys/leases/lookup/${prefix}`), ['Lease'], name => [link(leaseAddress(prefix + name), name)], 'There is no lease here.', open)];
    return {...frame(prefix), body, actions: [prefix && await may('update sudo', `sys/leases/revoke-prefix/${prefix.slice(0, -1)}`) && dangerButton('Revoke all', `All secrets and tokens with a lease below ${prefix} stop working.`, async () => {
      await write(`sys/leases/revoke-prefix/${prefix.slice(0, -1)}`, {sync: true});
      toast('The leases are revoked.');
      await go(leaseAddress(''));
    })]};
  } catch (error) {
    if (!hasStatus(error, 403)) throw error;
    const named = (await grantsBelow(`sys/leases/lookup/${prefix}`, 'list sudo')).map(rest => rest.replace(/[^/]*\*.*/, '')).filter(Boolean);
    return {...frame(prefix), body: [named.length ? table(['Lease'], named.map(name => [link(leaseAddress(prefix + name), name)]))
      : notice('', 'Your policies let you open a lease by its ID.'), open]};
  }
}

/** @param {Visit} visit */
export async function leasePage({args: {id}}) {
  const lease = await write('sys/leases/lookup', {lease_id: id}), increment = input('', {placeholder: '1h'});
  const renew = async () => {
    const renewed = await call('POST', 'sys/leases/renew', {body: {lease_id: id, increment: increment.value.trim() || 0}});
    toast(`The lease ends in ${duration((renewed.auth ?? renewed).lease_duration)}.`);
    await refresh();
  };
  return {
    ...frame(id),
    body: [card('', facts([['ID', value('ID', id)], ['Issued', time(lease.issue_time)], ['Renewed', time(lease.last_renewal)],
      ['Ends', time(lease.expire_time)], ['Time left', lease.expire_time && duration(lease.ttl)]])),
    lease.renewable && await may('update', 'sys/leases/renew') && card('', lineForm('New lifetime, from now', increment, 'Renew', renew))],
    actions: [await may('update', 'sys/leases/revoke') && dangerButton('Revoke', 'The secret or token of this lease stops working.', async () => {
      await write('sys/leases/revoke', {lease_id: id, sync: true});
      toast('The lease is revoked.');
      await go(leaseAddress(id.replace(/[^/]*$/, '')), true);
    })],
  };
}
