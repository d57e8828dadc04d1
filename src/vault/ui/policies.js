// ACL policies, and the explanation of what a token may do.
import {absent, call, hasStatus, read, write} from './api.js';
import {badge, bar, card, code, facts, h, link, linkButton, notice, put, table} from './dom.js';
import {namesAt, usableNames} from './names.js';
import {may, rulesBelow} from './rights.js';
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

/** A link, if the user may follow it. @param {string[]} names */
const policyLinks = async names => bar(await Promise.all(names.map(async name =>
  h('span', {class: 'chip'}, await may('read', `sys/policies/acl/${name}`) ? link(addressOf(name), name) : name))));

const hasPolicies = async () => await may('list', 'sys/policies/acl/') || (await rulesBelow('sys/policies/acl/')).length > 0;

/** Colours comments, strings and keywords. @param {string} text */
const highlighted = text => text.split(/("(?:[^"\\\n]|\\.)*"|(?:#|\/\/).*|\/\*[^]*?\*\/|\bpath\b)/).map((piece, i) => i % 2 === 0 ? piece
  : h('span', {class: /^"(deny|sudo)"$/.test(piece) ? 'risky' : piece[0] === '"' ? 'string' : piece === 'path' ? 'keyword' : 'quiet'}, piece));

export async function policiesPage() {
  if (!await hasPolicies()) return TABS[1][1];
  const creates = (await usableNames([['create', 'sys/policies/acl/{}'], ['update', 'sys/policies/acl/{}']])).length > 0;
  return {title: 'Policies', tabs: TABS, actions: [creates && linkButton(`${POLICIES}/create`, 'Create policy', 'primary')],
    body: [await namesAt('sys/policies/acl/', 'policy', addressOf, [['read', 'sys/policies/acl/{}']])]};
}

/** @param {Visit} visit */
export async function policyPage({args: {name}}) {
  if (name === 'root') return {title: name, above: ABOVE, body: [notice('', 'This policy allows everything, and cannot be changed.')]};
  const path = `sys/policies/acl/${name}`, [{policy}, deletes, edits] = await Promise.all([read(path), may('delete', path), may('update', path)]);
  return {title: name, above: ABOVE, body: [card('', h('pre', {}, highlighted(policy)))], actions: [
    deletes && name !== 'default' && dangerButton('Delete', `All tokens lose what ${name} allows.`, async () => {
      await call('DELETE', path);
      toast('The policy is deleted.');
      await go(POLICIES, true);
    }), edits && linkButton(`${addressOf(name)}/edit`, 'Edit', 'primary')]};
}

/** Without a name, it creates one. @param {Visit} visit */
export async function policyEditPage({args}) {
  const old = args.name ? (await read(`sys/policies/acl/${args.name}`)).policy : undefined;
  const typed = input(args.name, {required: true, autofocus: true}), text = textarea(old, {rows: 18, required: true, placeholder: EXAMPLE});
  return {title: args.name ? `Edit policy ${args.name}` : 'New policy', above: ABOVE, body: [card('', guarded(form('Save', async () => {
    const name = args.name ?? typed.value.trim().toLowerCase();
    if (await policyText(name) !== old) {
      throw new Error(args.name ? 'Somebody has changed the policy since you opened it, so nothing was saved.' : 'A policy with this name exists already.');
    }
    await write(`sys/policies/acl/${name}`, {policy: text.value});
    toast('The policy is saved.');
    await go(addressOf(name), true);
  }, [!args.name && field('Name', typed), field('Rules', text)], [linkButton(args.name ? addressOf(args.name) : POLICIES, 'Cancel')])))]};
}

/** @param {boolean} ofOthers Whether the user may ask about other tokens. */
function explainForm(ofOthers) {
  const path = input('', {required: true, placeholder: 'secret/data/team/db'}), accessor = input(), output = h('div', {class: 'stack', role: 'status'});
  const capability = select(['read', 'list', 'create', 'update', 'patch', 'delete']);
  return card('Ask about a path', form('Explain', async () => {
    put(output);
    const verdict = await write('sys/policies/explain', {path: path.value.trim(), capability: capability.value, accessor: accessor.value.trim()});
    put(output, notice(verdict.allowed ? 'good' : 'warn', verdict.explanation), facts([
      ['Path in the API', code(verdict.path)], ['Rule', verdict.rule && code(verdict.rule)], ['Capabilities', verdict.capabilities?.join(', ')],
      ['Policies', verdict.policies?.length > 0 && await policyLinks(verdict.policies)]]));
  }, [h('div', {class: 'grid'}, field('Path', path), field('Capability', capability),
    ofOthers && field('Accessor of another token (optional)', accessor))]), output);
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
  const own = await read('auth/token/lookup-self').then(async self => card('Your token', facts([
    ['Policies', await policyLinks([...self.policies, ...self.identity_policies ?? []])],
    ['Accessor', self.accessor && value('accessor', self.accessor)], ['Token', value('token', self.id, {secret: true})]])), orRefusal);
  return {title: 'Policies', tabs: await hasPolicies() ? TABS : undefined,
    body: [await may('update', 'sys/policies/explain') && explainForm(await may('sudo', 'sys/policies/explain')), own, await read('sys/internal/ui/resultant-acl').then(rulesTable, orRefusal)]};
}
