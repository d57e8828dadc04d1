// The fields of a route, as the server's OpenAPI document describes them: their controls in a form, and their values on a page.
import {call, parseJson} from './api.js';
import {bar, card, duration, facts, h, link, messageOf, time} from './dom.js';
import {capital} from './names.js';
import {picker, referenceLinks} from './references.js';
import {may, those} from './rights.js';
import {url} from './router.js';
import {field, input, select, textarea} from './widgets.js';

/** @typedef {Record<string, any>} Data */
/** @typedef {{type?: string, format?: string, description?: string, default?: unknown, deprecated?: boolean, enum?: string[]}} Field */
/** @typedef {Record<string, Field>} Fields */
/** @typedef {{element: HTMLElement, text: () => string, value: () => unknown}} Control Its text tells whether it was changed. */
/** @typedef {import('./references.js').Directories} Directories */

const SECRET = /^(password(_hash)?|bindpass|key)$|(_secret|(secret|private|tls|certificate)_key|(reviewer|account)_jwt)$/;
const LINES = /(certificates?|_cert|_pem|_ca|_ldif|_rules|_document|sql|_statements|pubkeys|pem_keys|(public|private|tls|certificate)_key)$|^crl$/;
const CAPITALS = /\b(acme|arn|aws|ca|cidr|cn|crl|csr|dn|dns|hmac|iam|id|ip|json|jwks|jwt|ldif|mfa|ocsp|oid|oidc|ou|pem|pss|qr|san|sql|sts|tls|ttl|uri|url)(?=s?\b)/g;
const LABELS = new Map(Object.entries({
  binddn: 'Bind DN', bindpass: 'Bind password', userdn: 'User DN', userattr: 'User attribute', groupdn: 'Group DN', starttls: 'StartTLS',
  db_name: 'Connection', member_entity_ids: 'Members', member_group_ids: 'Member groups', parent_group_ids: 'Member of',
  direct_group_ids: 'Groups', inherited_group_ids: 'Inherited groups', canonical_id: 'Belongs to', mount_accessor: 'Auth method',
  creation_time: 'Created', last_update_time: 'Changed', last_vault_rotation: 'Last rotation', signed_key: 'Certificate',
}));

/** @type {Record<string, string>} The server does not describe the fields that all auth methods share. */
const HINTS = {token_policies: 'What a login may do', token_ttl: 'How long a token lasts until it is renewed', token_max_ttl: 'No renewal goes beyond this',
  token_period: 'With a period, a token can be renewed for ever', token_bound_cidrs: 'The networks from which a token works',
  token_num_uses: 'How many requests a token can make', token_type: 'default, service or batch'};

/** @param {string} name */
export const labelOf = name => LABELS.get(name) ?? capital(name.replaceAll('_', ' ').replace(CAPITALS, word => word.toUpperCase()));

/** @param {string} name */
export const isSecret = name => SECRET.test(name);

/** The tables name several fields in one string. */
export const words = (text = '') => text.split(' ').filter(Boolean);

/** @param {unknown} stored */
export const isEmpty = stored => !stored || (typeof stored === 'object' && !Object.keys(stored).length);

/** Gives what describes the mount's paths, which have "{}" for a name. @param {string} mount */
export async function routesOf(mount) {
  const {paths} = await call('GET', 'sys/internal/specs/openapi', {query: {mount}});
  const shape = (/** @type {string} */ path) => path.split('/').map(part => part.startsWith('{') ? '' : part);
  return (/** @type {string} */ path) => {
    const wanted = shape(`/${path}`), fits = (/** @type {string[]} */ parts) => parts.length === wanted.length && parts.every((part, i) => !part || part === wanted[i]);
    const route = paths[Object.keys(paths).find(key => !key.endsWith('/') && fits(shape(key))) ?? ''];
    return {creates: route?.['x-vault-createSupported'] ? 'create' : 'update',
      fields: /** @type {Fields} */ (route?.post?.requestBody?.content['application/json'].schema.properties ?? {})};
  };
}

/** @param {unknown} stored */
const asJson = stored => JSON.stringify(stored, null, 2);
/** A template or an IPv6 address also begins with a bracket. @param {string} text */
const isJson = text => /^\s*(\[\s*["{\]]|\{\s*["}])/.test(text);
/** @param {string} text @param {RegExp} separator */
const split = (text, separator) => text.split(separator).map(item => item.trim()).filter(Boolean);

/** @param {string} line */
function pairOf(line) {
  if (!line.includes('=')) throw new Error('Each line has the form key=value.');
  return line.split(/=(.*)/, 2).map(part => part.trim());
}

/** @type {Record<string, {hint?: string, show: (stored: any) => string, parse: (text: string, stored?: unknown) => unknown}>} */
const FORMATS = {
  string: {show: String, parse: text => text},
  integer: {show: stored => typeof stored === 'string' ? stored : asJson(stored), parse: text => text.trim() || 0},
  seconds: {hint: 'such as 90m, 12h or 30d', parse: text => text.trim() || 0, show(stored) {
    const unit = Object.entries({d: 86400, h: 3600, m: 60, s: 1}).find(([, size]) => stored > 0 && stored % size === 0);
    return unit ? `${stored / unit[1]}${unit[0]}` : String(stored);
  }},
  array: {hint: 'separated by commas', show: stored => [stored].flat().join(', '),
    parse: text => split(text, text.includes('-----BEGIN') ? /,?\s*(?=-----BEGIN)/ : /[,\n]/)},
  kvpairs: {hint: 'key=value, one on each line', show: stored => Object.entries(stored).map(pair => pair.join('=')).join('\n'),
    parse: text => Object.fromEntries(split(text, /\n/).map(pairOf))},
  map: {hint: '{"key": "value"}', show: asJson, parse: text => parseJson(text.trim() || '{}')},
  object: {show: String, parse: (text, stored) => Array.isArray(stored) ? [text].filter(Boolean) : text},
};

/** A list or an object that would not come back the same from its short form is shown as JSON. @param {typeof FORMATS.map} format @param {unknown} stored */
function textFor(format, stored) {
  if (isEmpty(stored)) return '';
  try {
    const text = format.show(stored);
    return typeof stored !== 'object' || (!isJson(text) && asJson(format.parse(text, stored)) === asJson(stored)) ? text : asJson(stored);
  } catch {
    return asJson(stored);
  }
}

/** @param {string} name @param {Field} about @param {any} stored @returns {Control} */
function control(name, about, stored) {
  const label = labelOf(name), {type = 'string', description = HINTS[name]} = about;
  if (type === 'boolean') {
    const box = h('input', {type: 'checkbox', name, checked: stored === true}), element = field(label, box, description);
    element.classList.add('check');
    return {element, text: () => String(box.checked), value: () => box.checked};
  }
  const format = FORMATS[about.format ?? type] ?? FORMATS.string, text = textFor(format, stored), structured = type === 'array' || type === 'object';
  const secret = isSecret(name), long = LINES.test(name) || text.includes('\n'), attributes = {name, placeholder: format.hint};
  const box = about.enum ? select([...new Set([text, ...about.enum])], text)
    : long || structured ? textarea(text, {...attributes, rows: long ? 4 : 1})
      : input(text, {...attributes, ...secret && {type: 'password', autocomplete: 'new-password'}});
  const element = field(label, box, description);
  element.classList.toggle('wide', long);
  element.classList.toggle('masked', secret);
  return {element, text: () => box.value, value() {
    try {
      return structured && isJson(box.value) ? parseJson(box.value) : format.parse(secret || long ? box.value : box.value.trim(), stored);
    } catch (error) {
      throw new Error(`${label}: ${messageOf(error)}`, {cause: error});
    }
  }};
}

/**
 * The common fields come first, and the others are folded away. `changes` gives only those that the user has changed.
 * @param {Fields} fields
 * @param {string[]} common
 * @param {Data} data
 * @param {Directories} directories
 */
export function fieldEditor(fields, common, data = {}, directories = {}) {
  const switches = Object.keys(fields).filter(name => fields[name].type === 'boolean');
  const all = [...new Set([...common, ...switches, ...Object.keys(fields)])].filter(name => fields[name]).map(name => {
    const stored = name in data ? data[name] : fields[name].default, directory = directories[name];
    const made = directory ? picker(labelOf(name), directory, stored, fields[name].type === 'array') : control(name, fields[name], stored);
    return {...made, name, untouched: made.text()};
  });
  const [first, others] = [true, false].map(wanted => all.filter(({name}) => common.includes(name) === wanted).map(({element}) => element));
  return {
    elements: [first.length > 0 && h('div', {class: 'fields'}, first),
      others.length > 0 && h('details', {}, h('summary', {}, 'More options'), h('div', {class: 'fields'}, others))],
    /** @returns {Data} */
    changes: () => Object.fromEntries(all.filter(one => one.text() !== one.untouched).map(one => [one.name, one.value()])),
  };
}

/** @param {string} name @param {any} stored @param {Field} about @param {Set<string>} policies Those that the user may read. */
export function shownValue(name, stored, about = {}, policies = new Set()) {
  if (typeof stored === 'boolean') return stored ? 'Yes' : 'No';
  if (isEmpty(stored)) return h('span', {class: 'quiet'}, stored === 0 && about.format !== 'seconds' ? '0' : 'Not set');
  if (about.format === 'seconds' && stored > 0) return duration(stored);
  if (/_(time|rotation)$/.test(name)) return time(stored) || String(stored);
  if (about.format === 'kvpairs') return h('pre', {}, textFor(FORMATS.kvpairs, stored));
  if (typeof stored !== 'object' && !LINES.test(name)) return String(stored);
  const items = [stored].flat();
  if (items.some(item => typeof item !== 'string')) return h('pre', {}, asJson(stored));
  return LINES.test(name) ? h('pre', {}, items.join('\n')) : bar(items.map(item =>
    h('span', {class: 'chip'}, name.endsWith('policies') && policies.has(item) ? link(url`/ui/vault/policy/acl/${item}`, item) : item)));
}

/**
 * Shows the common fields and those that differ from their defaults, and folds the others away.
 * @param {string} title
 * @param {Fields} fields
 * @param {string[]} common
 * @param {Data} data
 * @param {Directories} directories
 */
export async function fieldFacts(title, fields, common, data, directories) {
  const names = [...new Set([...common, ...Object.keys(data)])].filter(name => name in data);
  const policies = new Set(await those(names.filter(name => name.endsWith('policies')).flatMap(name => data[name] ?? []), name => may('read', `sys/policies/acl/${name}`)));
  /** @param {string} name */
  function matters(name) {
    const about = fields[name], format = FORMATS[about?.format ?? about?.type ?? ''] ?? FORMATS.string;
    if (!about || common.includes(name)) return common.includes(name) && (!isEmpty(data[name]) || data[name] === false || name.endsWith('policies'));
    const [text, usual] = [data[name], about.default].map(stored => textFor(format, stored).replaceAll(', ', ','));
    return text !== usual && text !== 'default';
  }
  const [first, others] = [true, false].map(wanted => facts(names.filter(name => matters(name) === wanted).map(name => [labelOf(name),
    directories[name] && !isEmpty(data[name]) ? referenceLinks(directories[name], data[name]) : shownValue(name, data[name], fields[name], policies)])));
  if (!first.hasChildNodes()) return card(title, others);
  return card(title, first, others.hasChildNodes() && h('details', {}, h('summary', {}, 'More details'), others));
}
