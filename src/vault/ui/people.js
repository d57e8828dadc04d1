// Entities, groups, and the aliases that tie them to the names in an auth method.
import {bar, card, h, link, linkButton, table} from './dom.js';
import {viewPage} from './mounts.js';
import {PEOPLE} from './references.js';
import {resource} from './resource.js';
import {ifMay} from './rights.js';
import {url} from './router.js';

/** @param {string} kind @param {string} none @returns {import('./resource.js').Kind['panel']} */
const aliasPanel = (kind, none) => async (_, id, data) => {
  if (!data || data.type === 'internal') return null;
  const aliases = [data.aliases ?? data.alias].flat().filter(alias => alias?.id);
  const rows = await Promise.all(aliases.map(async alias =>
    [await ifMay('read', `identity/${kind}/id/${alias.id}`, link(PEOPLE + url`/${kind}/show/${alias.id}`, alias.name)) || alias.name, alias.mount_path]));
  return card('Aliases', rows.length ? table(['Name', 'Auth method'], rows) : h('p', {class: 'quiet'}, none),
    !data.alias?.id && await ifMay('update', `identity/${kind}`, bar(linkButton(PEOPLE + url`/${kind}/create?for=${id}`, 'Add alias'))));
};

/** @param {string} label @param {string} owner @param {string} loss */
const aliases = (label, owner, loss) => resource({label, noun: 'alias', path: `${owner}-alias/id/{}`, detail: 'Auth method', loss,
  common: 'name mount_accessor canonical_id', hidden: 'namespace_id', fixed: 'metadata', resets: 'name mount_accessor canonical_id',
  references: {mount_accessor: 'auth', canonical_id: owner}});

const VIEWS = [
  resource({label: 'Entities', noun: 'entity', path: 'entity/id/{}', detail: 'Logs in as', hidden: 'aliases group_ids namespace_id',
    common: 'name policies direct_group_ids inherited_group_ids metadata disabled id', references: {direct_group_ids: 'group', inherited_group_ids: 'group'},
    loss: 'Its aliases, memberships and policies go with it. The next login makes a new entity, so to lock somebody out, disable it instead.',
    panel: aliasPanel('entity-alias', 'No login leads to this entity yet.')}),
  resource({label: 'Groups', noun: 'group', path: 'group/id/{}', detail: 'Members', hidden: 'alias modify_index namespace_id', fixed: 'type',
    common: 'name type policies metadata member_entity_ids member_group_ids parent_group_ids id', start: {type: 'internal'},
    fields: {type: {enum: ['internal', 'external'], description: 'An external group gets its members from an auth method, through its alias.'}},
    references: {member_entity_ids: 'entity', member_group_ids: 'group', parent_group_ids: 'group'},
    loss: 'Its members lose its policies at once.', panel: aliasPanel('group-alias', 'No group of an auth method leads to this group yet.')}),
  aliases('Aliases', 'entity', 'The next login with this name makes a new entity, without the policies and groups of the present one.'),
  aliases('Group aliases', 'group', 'Logins no longer join the group.'),
];

/** @type {import('./mounts.js').Mount} */
export const IDENTITY = {path: 'identity/', type: 'identity', description: '', address: PEOPLE, above: [['People', PEOPLE]], views: VIEWS, control: ''};

/** @param {import('./router.js').Visit} visit */
export const peoplePage = visit => viewPage(IDENTITY, visit);
