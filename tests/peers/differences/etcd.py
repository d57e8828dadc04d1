"""How etcd's server and etcdctl differ from upstream's."""
from differences.row import Difference as D

DIFFERENCES = {
    "etcd server": [],
    "their etcdctl, our server": [
        D("The server reports version 3.6.", ["endpoint status json"],
          ["stdout: adds '*\"version\":\"3.6.*'", "stdout: lacks '*\"version\":\"3.*'"], ("3.4", "3.5")),
        D("The list of alarms has a header, as it has since 3.5.", ["alarm list json"],
          ["stdout: adds '{\"header\":{*}}'", "stdout: lacks '{}'"], ("3.4",)),
        D("The hash at the revision of an earlier compaction is refused. Upstream remembers the hashes of its compactions.",
          ["endpoint hashkv compacted"], ["exit code: 1 instead of 0", 'error: "*required revision has been compacted" instead of ""',
                                          "stdout: lacks '127.0.0.1:PORT, *'"], ("3.5",)),
    ],
    "our etcdctl, their server": [
        D("A healthy endpoint is reported on standard output, as it is since 3.5.", ["endpoint health", "endpoint health cluster"],
          ["stdout: adds '* is healthy: *'", 'error: "" instead of "* is healthy: *"'], ("3.4",)),
        D("defrag also prints how long it took.", ["defrag"],
          ["stdout: adds 'Finished defragmenting *]. took TIME'", "stdout: lacks 'Finished defragmenting *]'"], ("3.4", "3.5")),
        D("hashkv prints a third column, for the revision of the hash.", ["endpoint hashkv compacted"],
          ["stdout: adds '127.0.0.1:PORT, *, 0'", "stdout: lacks '127.0.0.1:PORT, *'"], ("3.5",)),
    ],
}
