"""The metrics of etcd."""
from differences.row import Difference as D

MISSING = ["metric: missing"]

DIFFERENCES = {
    "etcd metrics": [
        D("The metrics of Go's runtime and of its Prometheus library are left out, because stead uses neither.",
          ["go_*", "etcd_server_go_version", "promhttp_*"], MISSING),
        D("The times of bbolt's three phases of a commit are left out, because the store is LMDB. "
          "`etcd_disk_backend_commit_duration_seconds` measures the whole commit.", ["etcd_debugging_disk_backend_commit_*"], MISSING),
        D("There is no pause for compacting an index in memory, because the index is on disk and is compacted with the data.",
          ["etcd_debugging_mvcc_index_compaction_pause_duration_milliseconds"], MISSING),
        D("Upstream times the loop that sends on each watch stream. stead has no such loop; "
          "`etcd_debugging_mvcc_slow_watcher_total` and `etcd_debugging_mvcc_pending_events_total` show watchers that fall behind.",
          ["etcd_debugging_server_watch_send_loop_*"], MISSING),
        D("Upstream times the writing of its `.snap` files. stead writes none, since the store itself is the snapshot.",
          ["etcd_debugging_snap_save_*", "etcd_snap_fsync_duration_seconds"], MISSING),
        D("The counters of the v2 API's reads and writes appear once a client has used that API. Upstream also counts its own "
          "bookkeeping of members there.", ["etcd_debugging_store_reads_total", "etcd_debugging_store_writes_total"], MISSING),
        D("A member does not show the gRPC proxy's metrics, which are always 0 on upstream's members.", ["etcd_grpc_proxy_*"], MISSING),
        D("There is no gauge of the snapshots that are being received from each member. The sender has "
          "`etcd_network_snapshot_send_inflights_total`.", ["etcd_network_snapshot_receive_inflights_total"], MISSING),
        D("Upstream reports the traffic of its whole network namespace as that of the process. stead leaves this to the machine's own "
          "exporter, and counts its own traffic in `etcd_network_*`.", ["process_network_*"], MISSING),
        D("`AllAlpha` and `AllBeta` are not listed, because they are switches for other gates and not features.",
          ["etcd_server_feature_enabled"], ["metric.labels.name.All*: missing"]),
        D("A new cluster has applied a `LeaseCheckpoint`, because members record their feature level in a checkpoint without leases.",
          ["etcd_server_*_duration_seconds"], ["metric.labels.*.LeaseCheckpoint: extra"]),
        D("The metrics that begin with `stead_` describe what only stead has.", ["stead_*"], ["metric: extra"]),
        D("`/debug/vars` shows the program's name without its arguments, because the page needs no login and an argument may be a "
          "password. It lacks Go's memory statistics and the progress of each follower.", ["/debug/vars"],
          ["metric.cmdline.arguments: false instead of true", "metric.memstats: missing", "metric.raft.status.progress: missing"]),
    ],
}
