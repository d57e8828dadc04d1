// Handing a secret over in a token that can be opened only once.
import {call, parseJson, write} from './api.js';
import {card, facts, h, notice, put, time} from './dom.js';
import {textOf} from './kv_versions.js';
import {button, field, form, input, textarea, value} from './widgets.js';

/** @type {[string, string][]} */
const TABS = [['Wrap', '/ui/vault/tools/wrap'], ['Unwrap', '/ui/vault/tools/unwrap']];

/** @param {string} text */
function dataOf(text) {
  try {
    return /^\s*\{/.test(text) ? parseJson(text) : {value: text};
  } catch {
    return {value: text};
  }
}

export function wrapPage() {
  const text = textarea('', {required: true, autofocus: true}), ttl = input('30m', {required: true, pattern: '[0-9a-z]+'}), output = h('div', {class: 'stack', tabindex: -1});
  return {title: 'Tools', tabs: TABS, body: [card('', form('Wrap', async () => {
    const {wrap_info: info} = await call('POST', 'sys/wrapping/wrap', {body: dataOf(text.value), headers: {'X-Vault-Wrap-TTL': ttl.value}});
    text.value = '';
    output.prepend(card('', facts([['Wrapping token', value('wrapping token', info.token, {secret: true})], ['Ends', time(Date.parse(info.creation_time) + info.ttl * 1000)]])));
    output.focus();
  }, [h('p', {}, 'Put a secret into a token that can be opened only once, and send the token instead.'), field('Secret', text, 'Any text, or a JSON object.'),
    h('div', {class: 'fields'}, field('Lifetime', ttl, 'Such as 30m or 24h.'))])), output]};
}

export function unwrapPage() {
  const token = input('', {type: 'password', required: true, autofocus: true}), about = h('div', {class: 'stack', role: 'status'}), output = h('div', {class: 'stack', tabindex: -1});
  /** Without a token in the body, the server would take the user's own. */
  function body() {
    put(about);
    if (!token.value.trim()) throw new Error('Enter a wrapping token.');
    return {token: token.value.trim()};
  }
  const lookUp = button('Look up', async () => {
    const info = await write('sys/wrapping/lookup', body());
    put(about, card('', facts([['Made by', info.creation_path], ['Created', time(info.creation_time)], ['Ends', time(Date.parse(info.creation_time) + info.creation_ttl * 1000)]])));
  });
  return {title: 'Tools', tabs: TABS, body: [card('', form('Unwrap', async () => {
    const response = await call('POST', 'sys/wrapping/unwrap', {body: body()});
    const content = {...response?.auth, ...response?.lease_id && {lease_id: response.lease_id}, ...response?.data};
    token.value = '';
    output.prepend(card('', facts(Object.entries(content).map(([key, stored]) => [key, value(key, textOf(stored), {secret: true})])),
      notice('warn', 'Save this now. The token is used up.')));
    output.focus();
  }, [field('Wrapping token', token, 'Unwrapping uses it up. Looking it up does not.')], [lookUp])), about, output]};
}
