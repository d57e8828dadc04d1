// The nodes of a cluster with Raft storage.
import {denied, read, write} from './api.js';
import {badge, bar, h, plural, table} from './dom.js';
import {may} from './rights.js';
import {refresh} from './router.js';
import {dangerButton, toast} from './widgets.js';

const RAFT = 'sys/storage/raft';

/** @param {any} node @param {any[]} nodes */
function removeButton(node, nodes) {
  const voters = nodes.filter(other => other.voter && other !== node).length;
  const element = dangerButton('Remove', `${node.node_id} leaves the cluster, and can only join again with empty storage. `
    + `The cluster then has ${plural(voters, 'voter')}, of which ${Math.floor(voters / 2) + 1} must be running.`, async () => {
    await write(`${RAFT}/remove-peer`, {server_id: node.node_id});
    toast(`${node.node_id} is removed.`);
    await refresh();
  });
  element.classList.add('small');
  element.ariaLabel = `Remove ${node.node_id}`;
  return element;
}

/** Gives null if the user may not see them. */
export async function raftPeers() {
  const readIfMay = async (/** @type {string} */ path) => await may('read', path) ? read(path).catch(denied) : null;
  const [members, state, removes] = await Promise.all([readIfMay(`${RAFT}/configuration`), readIfMay(`${RAFT}/autopilot/state`), may('update', `${RAFT}/remove-peer`)]);
  /** @type {any[] | undefined} */
  const nodes = members?.config.servers;
  return nodes && h('section', {class: 'stack'},
    bar(h('h2', {}, 'Raft peers'), state && badge(state.failure_tolerance ? `${plural(state.failure_tolerance, 'node')} may fail` : 'no node may fail', state.failure_tolerance ? 'good' : 'warn')),
    table(['Node', 'Address', 'Role', 'Health', 'Last index', ...removes ? ['Actions'] : []], nodes.map(node => {
      const health = state?.servers[node.node_id];
      return [node.node_id, node.address, node.leader ? badge('leader', 'good') : badge(node.voter ? 'voter' : 'non-voter'),
        !health ? badge('unknown') : health.healthy ? badge('healthy', 'good') : badge('failing', 'bad'), health?.last_index,
        ...removes ? [!node.leader && removeButton(node, nodes)] : []];
    })));
}
