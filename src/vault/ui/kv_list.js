// The directories of a kv engine, and the search by name below one.
import {hasStatus, list, pagesOf, read} from './api.js';
import {h, link, linkButton, messageOf, notice, plural, put, table} from './dom.js';
import {pagedList, sourceOf} from './pager.js';
import {go, url} from './router.js';
import {input, lineForm} from './widgets.js';

/** @typedef {import('./kv.js').Secret} Secret */

/** Nobody reads more results than these. */
const FOUND_MAX = 200;
/** A search lists this many names with one request, which the server does in a few milliseconds. */
const SEARCH_PAGE = 10_000;

/**
 * A policy often allows a team's directory and not the one above it. This gives the names in a directory that lead to a rule.
 * @param {Secret} directory
 * @param {any} acl The user's rules, or null.
 */
function namesInRules(directory, acl) {
  const names = new Set();
  for (const [rule, {capabilities}] of Object.entries({...acl?.exact_paths, ...acl?.glob_paths})) {
    for (const [path, capability] of [[directory.api('metadata'), 'list'], [directory.api('data'), 'read']]) {
      const name = rule.startsWith(path) && capabilities.includes(capability) && /^[^/]+\/?/.exec(rule.slice(path.length))?.[0];
      if (name && !/^\+\/?$/.test(name) && (name.endsWith('/') || rule in acl.exact_paths)) names.add(name);
    }
  }
  return [...names].sort();
}

const ownRules = () => read('sys/internal/ui/resultant-acl').catch(error => hasStatus(error, 403) ? null : Promise.reject(error));

/** @param {Secret} directory @param {string} name */
function entryLink(directory, name) {
  return link(directory.child(name).address(name.endsWith('/') ? 'list' : 'show'), name);
}

/**
 * Each directory takes its own request, so the policies decide as usual. The results appear as they are found.
 * @param {Secret} top
 * @param {string} text
 * @param {AbortSignal} signal
 */
function search(top, text, signal) {
  const results = table(['Secret'], []), status = h('p', {role: 'status', class: 'quiet'}, 'Searching…'), wanted = text.toLowerCase();
  let found = 0, denied = 0;
  /** @type {Promise<unknown> | undefined} */
  let rules;

  /** @param {string} below */
  async function walk(below) {
    const directory = top.child(below);
    for (let after = '', more = true; more;) {
      const names = await list(directory.api('metadata'), {after, limit: SEARCH_PAGE}).catch(async error => {
        if (!hasStatus(error, 403)) throw error;
        denied++;
        return namesInRules(directory, await (rules ??= ownRules()));
      });
      for (const name of names) {
        if (signal.aborted || found === FOUND_MAX) return;
        if (name.endsWith('/')) await walk(below + name);
        else if ((below + name).toLowerCase().includes(wanted)) show(below + name);
      }
      more = names.length === SEARCH_PAGE;
      after = names[SEARCH_PAGE - 1];
    }
  }

  /** @param {string} name */
  function show(name) {
    found++;
    results.hidden = false;
    results.tBodies[0].append(h('tr', {}, h('td', {}, entryLink(top, name))));
  }

  results.hidden = true;
  walk('').then(
    () => put(status, found === FOUND_MAX ? `These are the first ${FOUND_MAX}.` : `Found ${plural(found, 'secret')}.`,
      denied > 0 && ` You may not list ${denied === 1 ? 'one directory' : `${denied} directories`}, which may have more.`),
    error => status.replaceWith(notice('bad', `The search is not complete. ${messageOf(error)}`)));
  return h('div', {class: 'stack'}, status, results);
}

/** @param {Secret} directory @param {import('./router.js').Visit} visit */
export async function listPage(directory, {query, signal}) {
  if (directory.name && !directory.name.endsWith('/')) return directory.child('/').address('list');
  const text = query.get('search') ?? '', box = input(text, {type: 'search'});
  const searchForm = lineForm('Search all below', box, 'Search', () => go(directory.address('list') + (box.value && url`?search=${box.value}`)));
  const frame = {...directory.frame(), actions: [linkButton(directory.address('create'), 'Create secret', 'primary')]};
  const row = (/** @type {string} */ name) => [entryLink(directory, name)], path = directory.api('metadata');
  if (text) return {...frame, body: [searchForm, search(directory, text, signal)]};
  try {
    const source = directory.mount.type === 'cubbyhole' ? sourceOf(await list(path)) : pagesOf(path);
    return {...frame, body: [await pagedList(source, ['Name'], row, 'There is no secret here yet.', searchForm)]};
  } catch (error) {
    if (!hasStatus(error, 403)) throw error;
    const names = namesInRules(directory, await ownRules()), typed = input('', {required: true});
    const open = () => go(entryLink(directory, typed.value).getAttribute('href') ?? '');
    return {...frame, body: [notice('warn', error.message, names.length > 0 && '\nYour policies name the following.'),
      h('div', {class: 'tools'}, lineForm('Name of a secret', typed, 'Open', open), searchForm), names.length > 0 && table(['Name'], names.map(row))]};
  }
}
