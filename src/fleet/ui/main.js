// The fleet's web UI: its addresses, and the bar above every page.
import {takeToken} from './api.js';
import {checkPage, resultPage} from './checks.js';
import {byId, h, put} from './dom.js';
import {editPage, keyPage} from './key.js';
import {directoryPage} from './keys.js';
import {machinePage, podPage} from './machine.js';
import {overviewPage} from './overview.js';
import {match, start} from './router.js';

/** @type {[string, (visit: import('./router.js').Visit) => import('./router.js').Outcome][]} */
const ROUTES = [
  ['/ui', overviewPage], ['/ui/machines/:name', machinePage], ['/ui/machines/:name/pods/:uuid', podPage],
  ['/ui/checks/:name', checkPage], ['/ui/checks/:name/:machine', resultPage],
  ['/ui/keys', directoryPage], ['/ui/keys/show', keyPage], ['/ui/keys/(edit|create)', editPage],
];

start(visit => {
  const inKeys = location.pathname.startsWith('/ui/keys');
  takeToken();
  put(byId('menu'), h('a', {href: '/ui/', 'aria-current': !inKeys && 'true'}, 'Fleet'), h('a', {href: '/ui/keys', 'aria-current': inKeys && 'true'}, 'Keys'));
  for (const [pattern, page] of ROUTES) {
    const args = match(pattern, location.pathname);
    if (args) return page({...visit, args});
  }
  return '/ui/';
});
