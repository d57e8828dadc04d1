// The versions of a secret in version 2 of kv: their list, comparing two, and restoring one.
import {call, read, write} from './api.js';
import {badge, bar, card, h, link, notice, table, time} from './dom.js';
import {writeAfter} from './kv_edit.js';
import {may} from './rights.js';
import {go, refresh} from './router.js';
import {button, confirmed, dangerButton, field, form, select, toast, value} from './widgets.js';

/** @typedef {import('./kv.js').Secret} Secret */

/** @param {unknown} stored */
export const textOf = stored => typeof stored === 'string' ? stored : JSON.stringify(stored, null, 2);

/** @param {any} version Its metadata. */
function stateOf(version) {
  if (version.destroyed) return 'destroyed';
  return version.deletion_time && Date.parse(version.deletion_time) <= Date.now() ? 'deleted' : 'readable';
}

/** @param {Secret} secret @param {number} version @param {number} current @param {string} style */
export const restoreButton = (secret, version, current, style) => button('Restore', async () => {
  if (!await confirmed('Restore', `The data of version ${version} is written again, as version ${current + 1}.`)) return;
  const found = await secret.read(version);
  if (!found?.data) throw new Error(`Version ${version} can no longer be read.`);
  await writeAfter(secret, found.data, current);
  toast(`Version ${version} is restored.`);
  await go(secret.address('show'));
}, {class: style, 'aria-label': `Restore version ${version}`});

/** @param {Secret} secret @param {number} version @param {string} state @param {number} current */
async function actionsOf(secret, version, state, current) {
  /** @param {'undelete' | 'destroy'} verb @param {string} outcome */
  const change = (verb, outcome) => async () => {
    await write(secret.api(verb), {versions: [version]});
    toast(`Version ${version} is ${outcome}.`);
    await refresh();
  };
  const destroy = dangerButton('Destroy', `The data of version ${version} is removed for good.`, change('destroy', 'destroyed'));
  destroy.classList.add('small');
  destroy.ariaLabel = `Destroy version ${version}`;
  const [restores, undeletes, destroys] = await Promise.all([secret.api('data'), secret.api('undelete'), secret.api('destroy')].map(path => may('update', path)));
  return bar(restores && state === 'readable' && version !== current && restoreButton(secret, version, current, 'small'),
    undeletes && state === 'deleted' && button('Undelete', change('undelete', 'readable again'), {class: 'small', 'aria-label': `Undelete version ${version}`}),
    destroys && state !== 'destroyed' && destroy);
}

/** @param {Secret} secret */
export async function versionsPage(secret) {
  const {versions, current_version: current} = await read(secret.api('metadata'));
  const rows = await Promise.all(Object.entries(versions).reverse().map(async ([number, version]) => {
    const state = stateOf(version), newest = Number(number) === current;
    return [link(`${secret.address('show')}?version=${number}`, `Version ${number}`),
      state === 'readable' ? newest && badge('newest', 'good') : badge(state, state === 'deleted' ? 'warn' : 'bad'),
      time(version.created_time), version.created_by?.actor, await actionsOf(secret, Number(number), state, current)];
  }));
  return {...secret.frame(), body: [table(['Version', 'State', 'Written', 'By', 'Actions'], rows)], actions: [
    await may('delete', secret.api('metadata')) && dangerButton('Delete all versions', `${secret.name} is removed for good, with all its versions.`, async () => {
      await call('DELETE', secret.api('metadata'));
      toast('The secret is removed.');
      await go(secret.parents.at(-1)?.address('list') ?? '');
    })]};
}

/** @param {Map<string, unknown>[]} sides @param {string[]} numbers */
function differences(sides, numbers) {
  const [old, fresh] = sides, keys = [...new Set([...old.keys(), ...fresh.keys()])].sort();
  const changeOf = (/** @type {string} */ key) => {
    if (!old.has(key)) return badge('added', 'good');
    if (!fresh.has(key)) return badge('removed', 'bad');
    return JSON.stringify(old.get(key)) === JSON.stringify(fresh.get(key)) ? badge('same') : badge('changed', 'warn');
  };
  return table(['Key', 'Change', ...numbers.map(number => `Version ${number}`)], keys.map(key => [key, changeOf(key),
    ...sides.map((side, i) => side.has(key) && value(`${key} of version ${numbers[i]}`, textOf(side.get(key)), {secret: true}))]));
}

/** @param {Secret} secret @param {import('./router.js').Visit} visit */
export async function comparePage(secret, {query}) {
  const {versions} = await read(secret.api('metadata'));
  const readable = Object.keys(versions).filter(number => stateOf(versions[number]) === 'readable');
  if (readable.length < 2) return {...secret.frame(), body: [notice('', 'There are no two versions that can be read.')]};
  const choices = [select(readable, query.get('from') ?? readable.at(-2)), select(readable, query.get('to') ?? readable.at(-1))];
  const numbers = choices.map(choice => choice.value);
  const sides = await Promise.all(numbers.map(async number => {
    const data = (await secret.read(number))?.data;
    if (!data) throw new Error(`Version ${number} can no longer be read.`);
    return new Map(Object.entries(data));
  }));
  return {...secret.frame(), body: [
    card('', form('Compare', () => go(`${secret.address('compare')}?from=${choices[0].value}&to=${choices[1].value}`, true),
      [h('div', {class: 'grid'}, field('From version', choices[0]), field('To version', choices[1]))])),
    differences(sides, numbers)]};
}
