// Reads the names and times of an X.509 certificate (RFC 5280, section 4.1), for display only. It verifies nothing.
import {bytesOf} from './dom.js';

/** @typedef {{tag: number, bytes: Uint8Array}} Item One value of DER. */

const COMMON_NAME = '85,4,3', ALT_NAMES = '85,29,17';
const VERSION = 0xa0, EXTENSIONS = 0xa3, UTC_TIME = 0x17, IP_ADDRESS = 0x87, TEXT_NAMES = [0x81, 0x82, 0x86];

/** The values within a value. @param {{bytes: Uint8Array}} outer */
function itemsOf({bytes}) {
  /** @type {Item[]} */
  const items = [];
  for (let at = 0; at < bytes.length;) {
    const first = bytes[at + 1], start = at + 2 + (first > 0x7f ? first - 0x80 : 0);
    const end = start + (first > 0x7f ? bytes.subarray(at + 2, start).reduce((sum, byte) => sum * 256 + byte, 0) : first);
    if (!(end <= bytes.length)) throw new Error('The certificate is cut off.');
    items.push({tag: bytes[at], bytes: bytes.subarray(start, end)});
    at = end;
  }
  return items;
}

/** @param {Item} item */
const textOf = item => new TextDecoder().decode(item.bytes);

/** @param {Item} item */
function timeOf(item) {
  const text = textOf(item), century = item.tag !== UTC_TIME ? '' : text < '50' ? '20' : '19';
  return Date.parse((century + text).replace(/(....)(..)(..)(..)(..)(..)Z/, '$1-$2-$3T$4:$5:$6Z'));
}

/** @param {Item} name */
const commonName = name => itemsOf(name).flatMap(itemsOf).map(itemsOf).filter(([oid]) => oid.bytes.join() === COMMON_NAME)
  .map(([, text]) => textOf(text)).join(', ');

/** @param {Item} item */
function altName(item) {
  if (item.tag !== IP_ADDRESS) return TEXT_NAMES.includes(item.tag) ? textOf(item) : 'another kind of name';
  if (item.bytes.length === 4) return item.bytes.join('.');
  return Array.from({length: 8}, (_, i) => (item.bytes[2 * i] * 256 + item.bytes[2 * i + 1]).toString(16)).join(':');
}

/** The times are in milliseconds since 1970. Gives null for what it cannot read. @param {string} pem */
export function readCertificate(pem) {
  try {
    const [certificate] = itemsOf({bytes: bytesOf(pem.split('-----')[2])}), fields = itemsOf(itemsOf(certificate)[0]);
    const [, , issuer, validity, subject] = fields.slice(fields[0].tag === VERSION ? 1 : 0), [from, until] = itemsOf(validity).map(timeOf);
    const extensions = fields.filter(({tag}) => tag === EXTENSIONS).flatMap(itemsOf).flatMap(itemsOf).map(itemsOf);
    const names = extensions.filter(([oid]) => oid.bytes.join() === ALT_NAMES).flatMap(parts => itemsOf(parts[parts.length - 1])).flatMap(itemsOf);
    return {subject: commonName(subject), issuer: commonName(issuer), from, until, altNames: names.map(altName)};
  } catch {
    return null;
  }
}
