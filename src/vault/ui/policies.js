// ACL policies, and the explanation of what a token may do.
import {absent, call, hasStatus, read, write} from './api.js';
import {badge, bar, card, code, facts, h, link, linkButton, notice, put, table} from './dom.js';
import {namesAt} from './names.js';
import {go, guarded, url} from './router.js';
import {dangerButton, field, form, input, select, textarea, toast, value} from './widgets.js';

/** @typedef {import('./router.js').Visit} Visit */

const POLICIES = '/ui/vault/policies/acl';
/** @type {[string, string][]} */
const TABS = [['Policies', POLICIES], ['What a token may do', '/ui/vault/policies/explain']], ABOVE = TABS.slice(0, 1);
const EXAMPLE = 'path "secret/data/team/*" {\n  capabilities = ["read"]\n}\n';

/** @param {string} name */
const addressOf = name => url`/ui/vault/policy/acl/${name}`;

/** @param {string} name @returns {Promise<string | undefined>} */
const policyText = async name => (await read(`sys/policies/acl/${name}`).catch(absent))?.policy;

export async function policiesPage() {
  return {title: 'Policies', tabs: TABS, actions: [linkButton(`${POLICIES}/create`, 'Create policy', 'primary')],
    body: [await namesAt('sys/policies/acl', 'Policy', addressOf)]};
}

/** @param {Visit} visit */
export async function policyPage({args: {name}}) {
  if (name === 'root') return {title: name, above: ABOVE, body: [notice('', 'This policy allows everything, and cannot be changed.')]};
  const {policy} = await read(`sys/policies/acl/${name}`);
  return {title: name, above: ABOVE, body: [card('', h('pre', {}, policy))], actions: [
    name !== 'default' && dangerButton('Delete', `All tokens lose what ${name} allows.`, async () => {
      await call('DELETE', `sys/policies/acl/${name}`);
      toast('The policy is deleted.');
      await go(POLICIES, true);
    }), linkButton(`${addressOf(name)}/edit`, 'Edit', 'primary')]};
}

/** Without a name, it creates one. @param {Visit} visit */
export async function policyEditPage({args}) {
  const old = args.name ? (await read(`sys/policies/acl/${args.name}`)).policy : undefined;
  const typed = input(args.name, {required: true, autofocus: true}), text = textarea(old, {rows: 18, required: true, placeholder: EXAMPLE});
  return {title: args.name ?? 'New policy', above: ABOVE, body: [card('', guarded(form('Save', async () => {
    const name = args.name ?? typed.value.trim().toLowerCase();
    if (await policyText(name) !== old) {
      throw new Error(args.name ? 'Somebody has changed the policy since you opened it, so nothing was saved.' : 'A policy with this name exists already.');
    }
    await write(`sys/policies/acl/${name}`, {policy: text.value});
    toast('The policy is saved.');
    await go(addressOf(name), true);
  }, [!args.name && field('Name', typed), field('Rules', text)], [linkButton(args.name ? addressOf(args.name) : POLICIES, 'Cancel')])))]};
}

function explainForm() {
  const path = input('', {required: true, placeholder: 'secret/data/team/db'}), accessor = input(), output = h('div', {class: 'stack', role: 'status'});
  const capability = select(['read', 'list', 'create', 'update', 'patch', 'delete']);
  return card('Ask about a path', form('Explain', async () => {
    put(output);
    const verdict = await write('sys/policies/explain', {path: path.value.trim(), capability: capability.value, accessor: accessor.value.trim()});
    put(output, notice(verdict.allowed ? 'good' : 'warn', verdict.explanation), facts([
      ['Path in the API', code(verdict.path)], ['Rule', verdict.rule && code(verdict.rule)], ['Capabilities', verdict.capabilities?.join(', ')],
      ['Policies', verdict.policies?.length > 0 && bar(verdict.policies.map((/** @type {string} */ name) => link(addressOf(name), name)))]]));
  }, [h('div', {class: 'grid'}, field('Path', path), field('Capability', capability),
    field('Accessor of another token (optional)', accessor, 'This needs sudo on sys/policies/explain.'))]), output);
}

/** @param {any} acl */
function rulesTable(acl) {
  if (acl.root) return notice('warn', 'Your token is a root token, which may do everything.');
  const globs = Object.entries(acl.glob_paths ?? {}).map(([path, rule]) => [path.includes('+') ? path : `${path}*`, rule]);
  return table(['Path', 'Capabilities'], [...Object.entries(acl.exact_paths ?? {}), ...globs].sort(([a], [b]) => a < b ? -1 : 1).map(([path, {capabilities}]) =>
    [code(path), bar(capabilities.map((/** @type {string} */ name) => badge(name, name === 'deny' ? 'bad' : '')))]));
}

export async function explainPage() {
  const orRefusal = (/** @type {unknown} */ error) => hasStatus(error, 403) ? notice('warn', error.message) : Promise.reject(error);
  const own = await read('auth/token/lookup-self').then(self => card('Your token', facts([
    ['Policies', bar([...self.policies, ...self.identity_policies ?? []].map(name => link(addressOf(name), name)))],
    ['Accessor', self.accessor && value('accessor', self.accessor)], ['Token', value('token', self.id, {secret: true})]])), orRefusal);
  return {title: 'Policies', tabs: TABS, body: [explainForm(), own, await read('sys/internal/ui/resultant-acl').then(rulesTable, orRefusal)]};
}
