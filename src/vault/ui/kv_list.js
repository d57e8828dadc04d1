// The directories of a kv engine, and the search by name below one.
import {denied, hasStatus, list, pagesOf} from './api.js';
import {h, link, linkButton, messageOf, notice, plural, put, table} from './dom.js';
import {pagedList, sourceOf} from './pager.js';
import {grantsBelow, may, those} from './rights.js';
import {go, url} from './router.js';
import {input, lineForm} from './widgets.js';

/** @typedef {import('./kv.js').Secret} Secret */

/** Nobody reads more results than these. */
const FOUND_MAX = 200;
/** A search lists this many names with one request, which the server does in a few milliseconds. */
const SEARCH_PAGE = 10_000;

/**
 * A policy often allows a team's directory and not the one above it. This gives the secrets and directories below a directory that
 * rules name, each up to its first wildcard. The empty name stands for the directory itself.
 * @param {Secret} directory
 */
async function placesInRules(directory) {
  const data = directory.api('data');
  const [lists, reads, creates] = await Promise.all([grantsBelow(directory.api('metadata'), 'list'), grantsBelow(data, 'read'), grantsBelow(data, 'create')]);
  const folders = lists.filter(rest => !reads.includes(rest)).map(rest => rest.replace(/[^/*]$/, '$&/'));
  return [...new Set([...folders, ...reads, ...creates.filter(rest => rest.includes('*'))].map(rest => rest.replace(/[^/]*\*.*/, '')))].sort();
}

/** The same without those that are found through another of them. @param {Secret} directory */
async function namesInRules(directory) {
  const places = (await placesInRules(directory)).filter(Boolean);
  const lists = await those(places, place => place.endsWith('/') && may('list', directory.api('metadata') + place));
  return places.filter(place => !lists.includes(place.replace(/[^/]+\/?$/, '')));
}

/** @param {Secret} root */
export const shortcuts = async root => (await namesInRules(root)).map(name => entryLink(root, name));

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
  let found = 0, closed = 0;

  /** @param {string} below */
  async function walk(below) {
    const directory = top.child(below);
    for (let after = '', more = true; more;) {
      const names = await list(directory.api('metadata'), {after, limit: SEARCH_PAGE}).catch(async error => {
        if (!hasStatus(error, 403)) throw error;
        closed++;
        return [...new Set((await namesInRules(directory)).map(name => name.replace(/\/.*/, '/')))];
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
      closed > 0 && ` You may not list ${closed === 1 ? 'one directory' : `${closed} directories`}, which may have more.`),
    error => status.replaceWith(notice('bad', `The search is not complete. ${messageOf(error)}`)));
  return h('div', {class: 'stack'}, status, results);
}

/** @param {Secret} directory @param {import('./router.js').Visit} visit */
export async function listPage(directory, {query, signal}) {
  if (directory.name && !directory.name.endsWith('/')) return directory.child('/').address('list');
  const text = query.get('search') ?? '', box = input(text, {type: 'search'});
  const searchForm = lineForm('Search all below', box, 'Search', () => go(directory.address('list') + (box.value && url`?search=${box.value}`)));
  const path = directory.api('metadata'), data = directory.api('data');
  const [lists, creatable] = await Promise.all([may('list', path), grantsBelow(data, 'create')]);
  const creates = creatable.some(rest => /^[^/]*(\*|$)/.test(rest));
  const frame = {...directory.name && directory.frame(), actions: [creates && linkButton(directory.address('create'), 'Create secret', 'primary')]};
  if (text) return {...frame, body: [searchForm, search(directory, text, signal)]};

  /** @param {string} name */
  async function row(name) {
    const opens = name.endsWith('/') ? await may('list', path + name) || (await placesInRules(directory.child(name))).length : await may('read', data + name);
    return [opens ? entryLink(directory, name) : h('span', {class: 'quiet'}, name)];
  }
  const whole = async () => pagedList(directory.mount.type === 'cubbyhole' ? sourceOf(await list(path)) : pagesOf(path), ['Name'], row, 'There is no secret here yet.', searchForm);
  const listing = lists && await whole().catch(denied);
  if (listing) return {...frame, body: [listing]};
  const names = await namesInRules(directory), patterns = (await grantsBelow(data, 'read')).filter(rest => /^[^/]*\*/.test(rest));
  const typed = input('', {required: true, placeholder: patterns.filter(rest => rest !== '*').join(', ')});
  const open = lineForm('Name of a secret', typed, 'Open', () => go(entryLink(directory, typed.value).getAttribute('href') ?? ''));
  return {...frame, body: [
    !names.length && notice('', patterns.length ? 'Your policies let you open the secrets here by their names.' : 'Your policies name no secret here.'),
    h('div', {class: 'tools'}, patterns.length ? open : names.length > 0 && searchForm),
    names.length > 0 && table(['What your policies give you'], names.map(name => [entryLink(directory, name)]))]};
}
