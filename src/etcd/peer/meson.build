lib_etcd_peer = static_library('etcd_peer',
  'frames.c', 'peer_check.c', 'peer_in.c', 'peer_member.c', 'peer_metrics.c', 'peer_out.c', 'peer_pages.c', 'peer_post.c', 'peer_probe.c', 'peer_snap_in.c', 'peer_snap_out.c',
  'http_fetch.c', 'peers.c', include_directories: inc, dependencies: [dep_http_client, dep_raft])
dep_etcd_peer = declare_dependency(link_with: lib_etcd_peer, dependencies: [dep_http_client, dep_raft])
unit_tests += [
  ['etcd', 'http_fetch', files('test_http_fetch.c'), dep_etcd_peer],
  ['etcd', 'peer_frames', files('test_frames.c'), dep_etcd_peer],
  ['etcd', 'peer_out', files('test_peer_out.c'), dep_etcd_peer],
  ['etcd', 'peers', files('test_peers.c'), dep_etcd_peer],
  ['etcd', 'peers_tls', files('test_peers_tls.c'), dep_etcd_peer],
  ['etcd', 'peers_upstream', files('test_peers_upstream.c'), [dep_etcd_cluster, dep_etcd_peer]],
]
fuzz_targets += [['etcd', 'peer_frames', files('fuzz_frames.c'), dep_etcd_peer]]
