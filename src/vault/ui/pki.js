// The pki engine: issuing a certificate by a role, and looking at and revoking those that were issued.
import {absent, call, list, pagesOf, read} from './api.js';
import {readCertificate} from './certificate.js';
import {badge, card, facts, h, link, notice, put, time} from './dom.js';
import {routesOf} from './fields.js';
import {byName, rowList} from './names.js';
import {pagedList} from './pager.js';
import {ifMay, may} from './rights.js';
import {refresh, url} from './router.js';
import {useElement, warningsOf} from './uses.js';
import {dangerButton, field, form, input, toast, value} from './widgets.js';

/** @typedef {import('./mounts.js').Mount} Mount */
/** @typedef {import('./router.js').Visit} Visit */

/** The server lists only serial numbers, so sorting by anything else takes a request for each certificate. */
const SORTED_MAX = 300;
const COLUMNS = ['Name', 'Valid until', 'State', 'Serial number'];

/** @param {Mount} mount @param {string} serial */
const addressOf = (mount, serial) => mount.address + url`/pki/certificates/${serial}/details`;

/** @param {any} stored @param {ReturnType<typeof readCertificate>} certificate */
function stateOf(stored, certificate) {
  if (stored.revocation_time) return badge('revoked', 'bad');
  if (!certificate) return badge('unreadable');
  return certificate.until < Date.now() ? badge('expired', 'warn') : badge('valid', 'good');
}

/** @param {Mount} mount @param {any} response @param {string} name */
function issued(mount, {data, warnings}, name) {
  return [notice('warn', 'Save the private key now. The server does not keep it.'), ...warningsOf({warnings}),
    card('', facts([
      ['Serial number', link(addressOf(mount, data.serial_number), data.serial_number)], ['Valid until', time(data.expiration * 1000)],
      ['Private key', value('private key', `${data.private_key}\n`, {secret: true, file: `${name}.key`})],
      ['Certificate', value('certificate', `${data.certificate}\n`, {file: `${name}.crt`})],
      ['Chain', value('chain', `${(data.ca_chain ?? [data.issuing_ca]).join('\n')}\n`, {file: 'chain.crt'})],
    ]))];
}

/** @param {Mount} mount @param {string} role */
export function issuePanel(mount, role) {
  const controls = {common_name: input('', {autofocus: true}), alt_names: input(), ip_sans: input(), ttl: input()};
  const place = h('div', {class: 'stack', tabindex: -1}, card('Issue a certificate', form('Issue', async () => {
    const body = Object.fromEntries(Object.entries(controls).map(([name, control]) => [name, control.value.trim()]).filter(([, text]) => text));
    put(place, issued(mount, await call('POST', `${mount.path}issue/${role}`, {body}), body.common_name ?? role));
    place.focus();
  }, [h('div', {class: 'fields'}, field('Common name', controls.common_name), field('Other names', controls.alt_names, 'DNS names or mail addresses, between commas.'),
    field('IP addresses', controls.ip_sans), field('Lifetime', controls.ttl, 'Such as 72h or 30d. Without one, the role decides.'))])));
  return ifMay('update', `${mount.path}issue/${role}`, place);
}

/** @param {Mount} mount @param {string} serial */
async function certificateRow(mount, serial) {
  const stored = await read(`${mount.path}cert/${serial}`).catch(absent), certificate = stored && readCertificate(stored.certificate);
  const name = certificate?.subject || certificate?.altNames[0] || 'No name', until = certificate?.until ?? 0;
  return {serial, stored, certificate, name, until, over: Boolean(stored?.revocation_time) || until < Date.now(), words: [name, serial, ...certificate?.altNames ?? []]};
}

/** Those that end next come first, and those that are revoked or expired last. @param {Mount} mount */
async function certificatesPage(mount) {
  const first = await list(`${mount.path}certs`, {limit: SORTED_MAX + 1}), empty = 'No certificate has been stored yet.';
  const cells = (/** @type {Awaited<ReturnType<typeof certificateRow>>} */ {serial, stored, certificate, name, until}) =>
    [link(addressOf(mount, serial), name), time(until), stored && stateOf(stored, certificate), h('code', {class: 'quiet', title: serial}, `${serial.slice(0, 14)}…`)];
  if (first.length <= SORTED_MAX) {
    const rows = await Promise.all(first.map(serial => certificateRow(mount, serial)));
    return {body: [await rowList(rows.sort((a, b) => Number(a.over) - Number(b.over) || a.until - b.until || byName(a.name, b.name)), COLUMNS, cells, empty)]};
  }
  /** @type {import('./pager.js').Source} The server sorts a colon as a hyphen, so a prefix must not end with one. */
  const serials = (prefix, after, limit) => pagesOf(`${mount.path}certs`)(prefix.replace(/:$/, ''), after, limit);
  return {body: [h('p', {class: 'quiet'}, `There are more than ${SORTED_MAX} certificates, so they are sorted and filtered by serial number.`),
    await pagedList(serials, COLUMNS, async serial => cells(await certificateRow(mount, serial)), empty)]};
}

/** @param {Mount} mount @param {Visit} visit */
async function certificatePage(mount, {args: {serial}}) {
  const stored = await read(`${mount.path}cert/${serial}`), certificate = readCertificate(stored.certificate), name = certificate?.subject || serial;
  const above = mount.above.concat(await certificatesView.offered(mount) ? [['Certificates', `${mount.address}/pki/certificates`]] : []);
  return {title: name, above, body: [card('', facts([
    ['State', stateOf(stored, certificate)], ['Serial number', serial], ['Other names', certificate?.altNames.join(', ')], ['Issuer', certificate?.issuer],
    ['Valid from', time(certificate?.from)], ['Valid until', time(certificate?.until)], ['Revoked', time(stored.revocation_time * 1000)],
    ['Certificate', value('certificate', `${stored.certificate}\n`, {file: `${name}.crt`})],
  ]))], actions: [!stored.revocation_time && await may('update', `${mount.path}revoke`) && dangerButton('Revoke', `The certificate of ${name} is revoked. This cannot be undone.`, async () => {
    const response = await call('POST', `${mount.path}revoke`, {body: {serial_number: serial}});
    toast(response?.warnings?.join(' ') ?? 'The certificate is revoked.');
    await refresh();
  })]};
}

/** The mount's issuers, or the form for its first. @param {Mount} mount */
async function authorityPage(mount) {
  const issuers = await list(`${mount.path}issuers`), path = `${mount.path}root/generate/internal`;
  if (!issuers.length) {
    const use = {verb: 'Create root CA', path, common: 'common_name ttl key_type', about: 'The mount’s “Max lease TTL” limits the life of its root CA.'};
    return {body: [await may('update', path) ? await useElement(use, path, (await routesOf(mount.path))(path).fields) : notice('', 'There is no CA yet.')]};
  }
  return {body: await Promise.all(issuers.map(async id => {
    const {certificate: pem} = await read(`${mount.path}issuer/${id}/json`), certificate = readCertificate(pem);
    return card(certificate?.subject ?? id, facts([['Issuer', certificate?.issuer], ['Valid until', time(certificate?.until)], ['Certificate', value('certificate', pem, {file: 'ca.crt'})]]));
  }))};
}

/** @type {import('./mounts.js').View} */
export const certificatesView = {label: 'Certificates', offered: mount => may('list', `${mount.path}certs/`),
  routes: [['pki/certificates', certificatesPage], ['pki/certificates/:serial/details', certificatePage]]};

/** @type {import('./mounts.js').View} */
export const authorityView = {label: 'Authority', offered: mount => may('list', `${mount.path}issuers/`), routes: [['pki/issuers', authorityPage]]};
