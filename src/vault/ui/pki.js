// The pki engine: issuing a certificate by a role, and looking at and revoking those that were issued.
import {absent, call, pagesOf, read} from './api.js';
import {readCertificate} from './certificate.js';
import {badge, card, facts, h, link, notice, put, time} from './dom.js';
import {namesAt} from './names.js';
import {pagedList} from './pager.js';
import {refresh, url} from './router.js';
import {dangerButton, field, form, input, toast, value} from './widgets.js';

/** @typedef {import('./mounts.js').Mount} Mount */
/** @typedef {import('./router.js').Visit} Visit */

/** @param {Mount} mount @returns {Omit<import('./router.js').Page, 'body'>} */
const frame = mount => ({title: mount.above[1][0], above: mount.above.slice(0, 1),
  tabs: [['Roles', `${mount.address}/pki/roles`], ['Certificates', `${mount.address}/pki/certificates`]]});

/** @param {Mount} mount @param {string} serial */
const addressOf = (mount, serial) => mount.address + url`/pki/certificates/${serial}/details`;

/** @param {any} stored @param {ReturnType<typeof readCertificate>} certificate */
function stateOf(stored, certificate) {
  if (stored.revocation_time) return badge('revoked', 'bad');
  if (!certificate) return badge('unreadable');
  return certificate.until < Date.now() ? badge('expired', 'warn') : badge('valid', 'good');
}

/** @param {Mount} mount */
async function rolesPage(mount) {
  return {...frame(mount), body: [h('p', {class: 'quiet'}, 'Choose a role to issue a certificate.'),
    await namesAt(`${mount.path}roles`, 'Role', role => mount.address + url`/pki/roles/${role}/generate`)]};
}

/** @param {Mount} mount @param {any} response @param {string} name */
function issued(mount, {data, warnings}, name) {
  return [notice('warn', 'Save the private key now. The server does not keep it.'), ...(warnings ?? []).map((/** @type {string} */ text) => notice('warn', text)),
    card('', facts([
      ['Serial number', link(addressOf(mount, data.serial_number), data.serial_number)], ['Valid until', time(data.expiration * 1000)],
      ['Private key', value('private key', `${data.private_key}\n`, {secret: true, file: `${name}.key`})],
      ['Certificate', value('certificate', `${data.certificate}\n`, {file: `${name}.crt`})],
      ['Chain', value('chain', `${(data.ca_chain ?? [data.issuing_ca]).join('\n')}\n`, {file: 'chain.crt'})],
    ]))];
}

/** @param {Mount} mount @param {Visit} visit */
function issuePage(mount, {args: {role}}) {
  const controls = {common_name: input('', {autofocus: true}), alt_names: input(), ip_sans: input(), ttl: input()};
  const place = h('div', {class: 'stack', tabindex: -1}, card('', form('Issue', async () => {
    const body = Object.fromEntries(Object.entries(controls).map(([name, control]) => [name, control.value.trim()]).filter(([, text]) => text));
    put(place, issued(mount, await call('POST', `${mount.path}issue/${role}`, {body}), body.common_name ?? role));
    place.focus();
  }, [field('Common name', controls.common_name), field('Other names', controls.alt_names, 'DNS names or mail addresses, between commas.'),
    field('IP addresses', controls.ip_sans), field('Lifetime', controls.ttl, 'Such as 72h or 30d. Without one, the role decides.')])));
  return {title: `Issue a certificate as ${role}`, above: mount.above, body: [place]};
}

/** @param {Mount} mount */
async function certificatesPage(mount) {
  /** @type {import('./pager.js').Source} The server sorts a colon as a hyphen, so a prefix must not end with one. */
  const serials = (prefix, after, limit) => pagesOf(`${mount.path}certs`)(prefix.replace(/:$/, ''), after, limit);
  return {...frame(mount), body: [await pagedList(serials, ['Serial number', 'Name', 'Valid until', 'State'], async serial => {
    const stored = await read(`${mount.path}cert/${serial}`).catch(absent), certificate = stored && readCertificate(stored.certificate);
    return [link(addressOf(mount, serial), serial), certificate?.subject || certificate?.altNames[0], time(certificate?.until), stored && stateOf(stored, certificate)];
  }, 'No certificate has been stored yet.')]};
}

/** @param {Mount} mount @param {Visit} visit */
async function certificatePage(mount, {args: {serial}}) {
  const stored = await read(`${mount.path}cert/${serial}`), certificate = readCertificate(stored.certificate), name = certificate?.subject || serial;
  return {title: name, above: [...mount.above, /** @type {[string, string]} */ (['Certificates', `${mount.address}/pki/certificates`])], body: [card('', facts([
    ['State', stateOf(stored, certificate)], ['Serial number', serial], ['Other names', certificate?.altNames.join(', ')], ['Issuer', certificate?.issuer],
    ['Valid from', time(certificate?.from)], ['Valid until', time(certificate?.until)], ['Revoked', time(stored.revocation_time * 1000)],
    ['Certificate', value('certificate', `${stored.certificate}\n`, {file: `${name}.crt`})],
  ]))], actions: [!stored.revocation_time && dangerButton('Revoke', `The certificate of ${name} is revoked. This cannot be undone.`, async () => {
    const response = await call('POST', `${mount.path}revoke`, {body: {serial_number: serial}});
    toast(response?.warnings?.join(' ') ?? 'The certificate is revoked.');
    await refresh();
  })]};
}

/** @type {import('./mounts.js').MountRoutes} */
export const pkiRoutes = [['pki/roles', rolesPage], ['pki/roles/:role/generate', issuePage], ['pki/certificates', certificatesPage],
  ['pki/certificates/:serial/details', certificatePage]];
