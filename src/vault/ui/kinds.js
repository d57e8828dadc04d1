// The table of what each secrets engine and auth method has. resource.js explains the columns, and the server describes the fields.
import {card, facts} from './dom.js';
import {kv1View, kv2View} from './kv.js';
import {capital} from './names.js';
import {authorityView, certificatesView, issuePanel} from './pki.js';
import {plansView} from './plans.js';
import {resource} from './resource.js';
import {url} from './router.js';
import {KEY_TYPES, TRANSIT_PATHS, transitPanel} from './transit.js';
import {value} from './widgets.js';

/** @typedef {Partial<import('./resource.js').Kind>} More */
/** @typedef {import('./mounts.js').View} View */
/** @typedef {Record<string, {label?: string, views: View[]}>} Types One without a label is not offered for a new mount. */

const TOKEN = 'token_policies token_ttl token_max_ttl';
const NO_LOGIN = 'Nobody can log in with it any more, and its tokens cannot be renewed.', NO_POLICIES = 'Logins no longer get its policies.';

/** @param {string} names */
const oneOf = names => ({enum: names.split(' ')});
/** @param {string} noun @param {string} directory @param {string} common @param {More} more */
const items = (noun, directory, common, more) => resource({label: `${capital(noun)}s`, noun, path: `${directory}/{}`, common, ...more});
/** @param {string} path @param {string} common @param {More} more */
const config = (path, common, more = {}) => resource({label: 'Configuration', noun: 'configuration', path, common, ...more});
/** @param {string} common @param {More} more */
const roles = (common, more) => items('role', 'roles', common, {loss: 'Nothing more can be issued with it.', ...more});
/** @param {string} common @param {More} more */
const loginRoles = (common, more = {}) => items('role', 'role', `${common} ${TOKEN}`, {loss: NO_LOGIN, ...more});
/** @param {string} common @param {More} more */
const staticRoles = (common, more) => items('static role', 'static-roles', common, {fixed: 'username dn skip_import_rotation', loss: 'vault forgets its credentials, and stops rotating them.', ...more});
/** @param {string} path @returns {import('./uses.js').Use} */
const rotateRoot = path => ({verb: 'Rotate', path, asks: ['The present credentials stop working, and only vault will know the new ones.', 'The credentials are rotated.']});
/** Further addresses, which HashiCorp's UI has. @param {string} pattern @param {(visit: import('./router.js').Visit) => string} target @returns {View} */
const alias = (pattern, target) => ({label: '', offered: async () => false, routes: [[pattern, (mount, visit) => `${mount.address}/${target(visit)}${location.search}`]]});

/** @type {import('./uses.js').Use} */
const ROTATE = {verb: 'Rotate', path: 'rotate-role/{}', asks: ['The present password stops working at once.', 'The password is rotated.']};
const NEW_USER = {verb: 'Create user', path: 'creds/{}', reads: true, about: 'A new user gets the rights of this role, and is removed when its lease ends.'};
const LEASE = config('config/lease', 'lease lease_max', {label: 'Lease', resets: '*', hidden: 'ttl'});
const ROLE_PAGE = alias('(credentials|sign)/:name', ({args, query}) => url`${query.get('roleType') === 'static' ? 'static-roles' : 'roles'}/show/${args.name}`);

/** @type {Types} */
export const ENGINES = {
  'kv2': {label: 'kv, version 2: secrets with their history', views: [kv2View,
    config('config', 'max_versions delete_version_after cas_required')]},
  'kv': {label: 'kv, version 1: plain secrets', views: [kv1View]},
  'generic': {views: [kv1View]},
  'cubbyhole': {views: [kv1View]},
  'pki': {label: 'pki: TLS certificates', views: [
    roles('allowed_domains key_type allow_subdomains allow_bare_domains ttl max_ttl',
      {slug: 'pki/roles', resets: '*', fields: {key_type: oneOf('rsa ec ed25519 any')}, panel: issuePanel, panelPaths: ['issue/{}']}),
    certificatesView, authorityView, config('config/urls', 'issuing_certificates crl_distribution_points ocsp_servers', {label: 'URLs'}),
    alias('pki/roles/:name/(generate|details)', ({args}) => url`pki/roles/show/${args.name}`)]},
  'ssh': {label: 'ssh: certificates and one-time passwords', views: [
    roles('key_type default_user allowed_users default_extensions allow_user_certificates allow_host_certificates ttl max_ttl', {
      resets: '*', fixed: 'key_type', hidden: 'key key_bits key_option_specs admin_user install_script',
      start: {key_type: 'ca', allow_user_certificates: true, default_extensions: {'permit-pty': ''}},
      fields: {key_type: oneOf('ca otp'), default_extensions: {format: 'kvpairs'}, default_critical_options: {format: 'kvpairs'}, allowed_user_key_lengths: {format: 'map'}},
      uses: [{verb: 'Sign', path: 'sign/{}', common: 'public_key valid_principals ttl', repeats: true, when: role => role.key_type === 'ca',
        about: 'Paste your public key. Save the certificate beside it: for id_ed25519.pub, as id_ed25519-cert.pub.'},
      {verb: 'Create password', path: 'creds/{}', common: 'ip username', when: role => role.key_type === 'otp'}]}),
    config('config/ca', 'key_type', {label: 'Authority', noun: 'CA key', fixed: '*', missing: /configured/, start: {key_type: 'ed25519'},
      flatten: ca => ({key_type: ca.public_key.split(' ')[0], ...ca}), hidden: 'public_key private_key generate_signing_key',
      loss: 'Hosts that trust it will refuse the certificates of a new one.',
      panel: async (_, __, ca) => card('', facts([['Public key', value('public key', ca?.public_key, {file: 'ca.pub'})]]))}), ROLE_PAGE]},
  'transit': {label: 'transit: encryption and signatures', views: [
    items('key', 'keys', 'type latest_version min_decryption_version', {fixed: '*', hidden: 'keys', fields: {type: {enum: KEY_TYPES}}, panel: transitPanel, panelPaths: TRANSIT_PATHS,
      uses: [{verb: 'Rotate', path: 'keys/{}/rotate', asks: ['A new version of the key is made, and is used from now on. The older versions still decrypt.', 'The key is rotated.']}]}),
    alias('(show|actions)/:name', ({args}) => url`keys/show/${args.name}`), alias('create', () => 'keys/create')]},
  'totp': {label: 'totp: one-time codes', views: [
    items('key', 'keys', 'url generate issuer account_name', {fixed: '*', reveals: true, loss: 'Its codes can no longer be made or checked.',
      fields: {algorithm: oneOf('SHA1 SHA256 SHA512'), url: {description: 'The otpauth:// URL that a service has given you'},
        generate: {description: 'Instead, vault makes a key for this issuer and account, and shows its QR code'}},
      uses: [{verb: 'Show code', path: 'code/{}', reads: true, repeats: true, about: 'The code changes with each period, usually of 30 seconds.'},
        {verb: 'Check code', path: 'code/{}', common: 'code', repeats: true}]})]},
  'database': {label: 'database: users of PostgreSQL and MySQL', views: [
    roles('db_name default_ttl creation_statements max_ttl', {uses: [NEW_USER]}),
    staticRoles('db_name username rotation_period rotation_schedule', {uses: [{path: 'static-creds/{}'}, ROTATE]}),
    items('connection', 'config', 'plugin_name connection_url username password allowed_roles', {
      loss: 'vault forgets its password, and can no longer create or drop its users.', resets: 'verify_connection', uses: [rotateRoot('rotate-root/{}')],
      start: {plugin_name: 'postgresql-database-plugin'}, fields: {plugin_name: oneOf('postgresql-database-plugin mysql-database-plugin')},
      flatten: ({connection_details: details, root_credentials_rotate_statements: statements, ...rest}) => ({...details, ...rest, root_rotation_statements: statements})}),
    ROLE_PAGE, alias('list/static-roles', () => 'static-roles')]},
  'postgresql': {views: [roles('sql revocation_sql', {resets: '*', uses: [NEW_USER]}), LEASE]},
  'aws': {label: 'aws: access keys', views: [
    roles('credential_type role_arns policy_arns default_sts_ttl policy_document', {
      start: {credential_type: 'assumed_role'}, fields: {credential_type: oneOf('assumed_role iam_user federation_token session_token')},
      uses: [{verb: 'Create credentials', path: 'creds/{}', reads: true, about: 'New credentials get the rights of this role for a limited time.'},
        {verb: 'Create session', path: 'sts/{}', common: 'ttl', when: role => role.credential_type !== 'iam_user'}]}),
    staticRoles('username rotation_period', {loss: 'Its access key is deleted too, and stops working.', uses: [{path: 'static-creds/{}'}]}),
    config('config/root', 'access_key secret_key region', {uses: [rotateRoot('config/rotate-root')]}), LEASE, ROLE_PAGE]},
  'kubernetes': {label: 'kubernetes: tokens of service accounts', views: [
    roles('allowed_kubernetes_namespaces service_account_name kubernetes_role_name kubernetes_role_type token_default_ttl token_max_ttl', {
      fields: {kubernetes_role_type: oneOf('Role ClusterRole')}, uses: [{verb: 'Create token', path: 'creds/{}', common: 'kubernetes_namespace ttl'}]}),
    config('config', 'kubernetes_host service_account_jwt kubernetes_ca_cert')]},
  'ldap': {label: 'ldap: accounts of a directory', views: [
    staticRoles('username dn rotation_period', {path: 'static-role/{}', nested: true, uses: [{path: 'static-cred/{}'}, ROTATE]}),
    roles('creation_ldif deletion_ldif default_ttl max_ttl', {path: 'role/{}', nested: true, uses: [NEW_USER]}),
    items('account set', 'library', 'service_account_names ttl max_ttl', {loss: 'vault forgets the passwords of its accounts.', uses: [
      {verb: 'Check out', path: 'library/{}/check-out', about: 'Borrow one of the accounts, until you check it in or its lease ends.'},
      {verb: 'Check in', path: 'library/{}/check-in', about: 'Return your account, which then gets a new password.', repeats: true}]}),
    config('config', 'url schema binddn bindpass userdn', {uses: [rotateRoot('rotate-root')]})]},
  'terraform-state': {label: 'terraform-state: states and plans of OpenTofu', views: [plansView,
    items('rule', 'rules', 'protected hold_all hold_deletes hold_replacements hold_types', {nested: true, loss: 'Its states need no approvals any more, unless a rule above covers them.'}),
    config('config', 'max_versions max_history_bytes quota_bytes')]},
};

/** @param {string} type @param {string} ofRole @param {string} ofConfig */
const jwtViews = (type, ofRole, ofConfig) => [
  loginRoles(`role_type user_claim ${ofRole} bound_claims`, {start: {role_type: type, user_claim: 'sub'}, fields: {role_type: oneOf('oidc jwt'), bound_claims_type: oneOf('string glob')}}),
  config('config', `oidc_discovery_url default_role ${ofConfig}`, {resets: '*', retyped: 'oidc_client_secret',
    fields: {provider_config: {description: 'Fetches groups from azure or gsuite. Enter gsuite_service_account again with each change.'}}})];

/** @type {Types} */
export const METHODS = {
  userpass: {label: 'userpass: names and passwords', views: [items('user', 'users', `password ${TOKEN}`, {loss: NO_LOGIN})]},
  oidc: {label: 'oidc: single sign-on', views: jwtViews('oidc', 'allowed_redirect_uris groups_claim', 'oidc_client_id oidc_client_secret')},
  ldap: {label: 'ldap: a directory', views: [
    config('config', 'url starttls binddn bindpass userdn userattr groupdn token_policies'),
    items('group', 'groups', 'policies', {resets: '*', nested: true, loss: NO_POLICIES}), items('user', 'users', 'policies groups', {resets: '*', nested: true, loss: NO_POLICIES})]},
  approle: {label: 'approle: applications', views: [loginRoles('secret_id_ttl', {fixed: 'local_secret_ids role_id',
    loss: `Its secret IDs are deleted too. ${NO_LOGIN}`, uses: [{path: 'role/{}/role-id'},
      {verb: 'Create secret ID', path: 'role/{}/secret-id', about: 'An application logs in with the role ID and a secret ID.', when: role => role.bind_secret_id}]})]},
  jwt: {label: 'jwt: signed tokens, as of CI jobs', views: jwtViews('jwt', 'bound_audiences bound_subject', 'jwks_url bound_issuer')},
  kubernetes: {label: 'kubernetes: pods', views: [
    loginRoles('bound_service_account_names bound_service_account_namespaces audience', {resets: 'bound_service_account_namespace_selector'}),
    config('config', 'kubernetes_host token_reviewer_jwt kubernetes_ca_cert', {resets: '*', retyped: 'token_reviewer_jwt'})]},
  cert: {label: 'cert: client certificates', views: [loginRoles('certificate allowed_common_names', {path: 'certs/{}'}),
    config('config', 'disable_binding enable_identity_alias_metadata')]},
  aws: {label: 'aws: IAM users and roles', views: [loginRoles('bound_iam_principal_arn'), config('config/client', 'access_key secret_key iam_server_id_header_value')]},
  github: {label: 'github: members of an organization', views: [config('config', `organization ${TOKEN}`),
    ...['team', 'user'].map(noun => items(noun, `map/${noun}s`, 'value', {loss: NO_POLICIES}))]},
  token: {views: [roles('allowed_policies token_period orphan renewable', {loss: 'No token can be made or renewed with it.'})]},
};
