// The plans of OpenTofu in the engine terraform-state. A plan's page warns of all that `stead plan show` warns of.
import {denied, read, write} from './api.js';
import {badge, bar, card, code, facts, h, link, notice, plural, time} from './dom.js';
import {rowList} from './names.js';
import {may} from './rights.js';
import {encodePath, refresh} from './router.js';
import {button, confirmed, field, input, toast} from './widgets.js';

/** @typedef {import('./mounts.js').Mount} Mount */

/** @type {Record<string, 'good' | 'warn' | 'bad'>} Of statuses and of actions. */
const TONES = {held: 'warn', passed: 'good', approved: 'good', rejected: 'bad', interrupted: 'bad', create: 'good', update: 'warn', delete: 'bad', replace: 'bad'};
/** @type {[RegExp, string][]} */
const NOT_SHOWN = [[/ bytes in all\)$/, 'that are cut, and may change after the cut'], [/^\(sensitive\)$/, 'that are or contain a secret'],
  [/^\(known after apply\)$/, 'that the apply computes']];

/** The requester wrote the summary, so nothing in it may begin a line, be invisible, or turn the text around. @param {unknown} text */
const tame = text => String(text ?? '').replace(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu, '?');
/** @param {string} word */
const toned = word => badge(tame(word), Object.hasOwn(TONES, word) ? TONES[word] : '');
/** @param {unknown[] | undefined} items */
const lines = items => items?.length ? h('pre', {}, items.map(tame).join('\n')) : null;
/** @param {any} who @param {string} when */
const event = (who, when) => who && h('span', {}, time(when), ` by ${tame(who.name)} `, h('small', {}, who.entity_id ? `entity ${who.entity_id}` : 'no entity'));
/** @param {Mount} mount @returns {Promise<any[]>} */
const plansOf = async mount => (await read(`${mount.path}plans`)).plans;

/** @param {Mount} mount */
async function listPage(mount) {
  const plans = (await plansOf(mount)).sort((a, b) => Number(b.status === 'held') - Number(a.status === 'held') || Date.parse(b.created) - Date.parse(a.created));
  return {body: [await rowList(plans.map(plan => ({...plan, words: [plan.id]})), ['Plan', 'Status', 'Changes', 'Requester', 'Created'], plan =>
    [link(`${mount.address}/plans/${encodePath(plan.id)}`, plan.id), toned(plan.status), plan.changes, tame(plan.requested_by.name), time(plan.created)], 'There is no plan.')]};
}

/** The values of a change stand one above the other, and the part that differs is marked. @param {any} row */
function attribute(row) {
  const before = tame(row.before), after = tame(row.after), shorter = Math.min(before.length, after.length);
  let head = 0, tail = 0;
  while (head < shorter && before[head] === after[head]) head++;
  while (head + tail < shorter && before.at(-1 - tail) === after.at(-1 - tail)) tail++;
  return [[before, '-', 'bad'], [after, '+', 'good']].map(([text, sign, tone]) => text && h('pre', {class: tone}, `${sign} ${tame(row.path) || 'value'} = `,
    shorter ? [text.slice(0, head), h('b', {}, text.slice(head, text.length - tail)), text.slice(text.length - tail)] : text));
}

/** @param {string} title @param {any[]} changes */
const changesCard = (title, changes) => changes?.length > 0 && card(`${title} (${changes.length})`, changes.map(change => h('div', {class: 'diff'},
  bar(toned(change.action), code(tame(change.address)), change.moved_from && h('small', {}, `moved from ${tame(change.moved_from)}`),
    change.imported_from && h('small', {}, `imported from ${tame(change.imported_from)}`)), (change.attributes ?? []).flatMap(attribute))));

/** @param {unknown} text */
const renderingCard = text => card('As tofu shows it', text ? lines(String(text).replaceAll('\t', '    ').split('\n')) : 'This plan was stored without tofu\'s rendering.');

/** @param {any} plan @param {any} summary */
function caveats({id, confirmed: isConfirmed}, {drift, changes, outputs, inputs, provisioners}) {
  const rows = [drift, changes, outputs].flat().flatMap(change => change?.attributes ?? []);
  const hidden = NOT_SHOWN.flatMap(([pattern, why]) => {
    const count = rows.filter(row => pattern.test(row.before) || pattern.test(row.after)).length;
    return count ? [h('p', {}, `Values ${why}: ${count}`)] : [];
  });
  return card('What this page cannot tell', facts([['Not shown', hidden.length > 0 && h('div', {}, hidden)], ['Provisioners, whose commands are not shown', lines(provisioners)],
    ['Files that may change before the apply', inputs?.files ? lines(inputs.unbound) : 'All: this plan is not bound to its templates and scripts.']]),
  notice(isConfirmed ? '' : 'warn', isConfirmed ? 'vault has found the same resources and actions in the plan file. The rest' : 'vault has not confirmed these changes. This summary',
    ' comes from the requester. In a checkout, ', code(`stead plan show --verify ${id}`), ' checks it against the plan file.'));
}

/** @param {Mount} mount @param {any} plan */
async function reviewCard(mount, {id, hash, status, requested_by: requester}) {
  const [approves, rejects, self] = await Promise.all([status === 'held' && may('update', `${mount.path}approve/${id}`),
    ['held', 'passed', 'approved'].includes(status) && may('update', `${mount.path}reject/${id}`), read('auth/token/lookup-self').catch(denied)]);
  const obstacle = self && (!self.entity_id ? 'A token without an entity, such as a root token, cannot approve. Sign in with an auth method.'
    : self.entity_id === requester.entity_id && 'You have requested this plan, so somebody else must approve it.'), comment = input();
  /** @param {string} verb @param {string} question @param {object} body @param {string} style */
  const review = (verb, question, body, style) => button(verb, async () => {
    if (question && !await confirmed(verb, question)) return;
    toast(`The plan is ${(await write(`${mount.path}${verb.toLowerCase()}/${id}`, {...body, comment: comment.value})).status}.`);
    await refresh();
  }, {class: style});
  return (approves || rejects) && card('Review', approves && obstacle && notice('', obstacle), field('Comment (optional)', comment), bar(
    approves && !obstacle && review('Approve', '', {hash}, 'primary'),
    rejects && review('Reject', `${id} can then never be applied.`, {}, 'risky')));
}

/** @param {Mount} mount @param {import('./router.js').Visit} visit */
async function planPage(mount, {args: {id}}) {
  const plan = await read(`${mount.path}plan/${id}`), summary = JSON.parse(plan.summary);
  return {title: plan.id, above: mount.above, body: [
    card('', facts([['Status', bar(toned(plan.status), !plan.protected && 'The state had no rules.')], ['Held for', lines(plan.reasons)],
      ['Requested', event(plan.requested_by, plan.created)], ['Reviewed', event(plan.reviewed_by, plan.reviewed)], ['Comment', tame(plan.comment)],
      ['Applied', event(plan.applied_by, plan.applied)], ['Expires', time(plan.expires)], ['Webhook', plan.webhook],
      ['Commit', tame(summary.inputs?.commit ?? 'unknown') + (summary.inputs?.dirty ? ', with uncommitted changes' : '')],
      ['Planned with', lines(summary.inputs?.options)], ['Options in the plan file', lines(plan.options)], ['Hash', code(plan.hash)]])),
    renderingCard(summary.inputs?.rendering),
    changesCard('Changed outside the configuration', summary.drift), changesCard('Resources', summary.changes), changesCard('Outputs', summary.outputs),
    caveats(plan, summary), await reviewCard(mount, plan)]};
}

/** @type {import('./mounts.js').View} */
export const plansView = {
  label: 'Plans', routes: [['plans', listPage], ['plans/*id', planPage]], offered: mount => may('read', `${mount.path}plans`),
  async shortcuts(mount) {
    const plans = await this.offered(mount) ? await plansOf(mount).catch(denied) : null, held = plans?.filter(plan => plan.status === 'held').length;
    return held ? [link(`${mount.address}/plans`, `${plural(held, 'plan')} waiting`)] : [];
  },
};
