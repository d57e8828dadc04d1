// A list of roles, keys or policies. Many users may use one of these without being allowed to list them all.
import {hasStatus, list} from './api.js';
import {h, link, notice} from './dom.js';
import {pagedList, sourceOf} from './pager.js';
import {go} from './router.js';
import {input, lineForm} from './widgets.js';

/** @param {string} path That of the list in the API. @param {string} noun @param {(name: string) => string} addressOf */
export async function namesAt(path, noun, addressOf) {
  try {
    return await pagedList(sourceOf(await list(path)), [noun], name => [link(addressOf(name), name)], `There is no ${noun.toLowerCase()} yet.`);
  } catch (error) {
    if (!hasStatus(error, 403)) throw error;
    const name = input('', {required: true});
    return h('div', {class: 'stack'}, notice('warn', error.message), lineForm(noun, name, 'Open', () => go(addressOf(name.value.trim()))));
  }
}
