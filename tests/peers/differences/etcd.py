"""The requests of etcd."""
from differences.row import Difference as D

KEYS_ONLY = "A range with keys_only includes each key's lease, as it does up to etcd 3.6. etcd 3.7 leaves the lease out."

DIFFERENCES = {
    "etcd server": [
        D(KEYS_ONLY, ["Range *", "Txn *"], ["*.lease: extra"], ("3.7",)),
        D("A transaction that keeps the value of a missing key, with a lease that is missing too, is refused because of the key, as up to "
          "etcd 3.6. etcd 3.7 names the lease.", ["Txn *"],
          ["code: 3 instead of 5", 'error: "etcdserver: key not found" instead of "etcdserver: requested lease not found"'], ("3.7",)),
    ],
    "etcd requests": [
        D(KEYS_ONLY, ["*keys_only true"], ["*.lease: extra"]),
        D("Names and passwords need not be UTF-8 in a cluster of stead's members, as up to etcd 3.6, so that existing users keep working. "
          "etcd 3.7 refuses any such string before it looks at the request.", ["* not UTF-8"],
          ['* instead of "INTERNAL: grpc: error unmarshalling request: string field contains invalid UTF-8"']),
        D("A NUL byte ends the name of a user or role in a list, and the name of a service in a health check. Upstream treats it as any "
          "other byte. stead does not handle such names fully.", ["UserAdd: name NUL", "RoleAdd: name NUL", "Check: service NUL"],
          ['afterwards.*: "" instead of "\\u0000"', 'first: "OK" instead of "NOT_FOUND: unknown service"']),
        D("A password with a NUL byte is refused, because the system's bcrypt would ignore the rest of it. Upstream accepts it. Both refuse "
          "more than 72 bytes, with different errors.", ["User*: password NUL", "User*: password large"],
          ['*: "INVALID_ARGUMENT: etcdserver: a password may have up to 72 bytes, and no NUL" instead of *']),
        D("Updating a member with no peer URL or an invalid one is refused, as adding one is. Upstream stores it, and the member is then "
          "unreachable.", ["MemberUpdate: peerURLs *"], ['first: "INVALID_ARGUMENT: etcdserver: given member URLs are invalid" instead of "OK"']),
        D("An alarm request with an unknown action changes nothing. It makes upstream's server exit.", ["Alarm: action *"],
          ['first: "OK" instead of "the server exits"']),
        D("An alarm of an unknown type is refused, because members of some upstream releases stop at it. etcd 3.7 accepts it.",
          ["Alarm: alarm unknown", "Alarm: alarm negative"], ['first: "INVALID_ARGUMENT: etcdserver: unknown alarm type" instead of "OK"']),
        D("HashKV takes a negative revision for the current one, as Range does. Upstream returns the hash of no keys, which is the same "
          "for all members.", ["HashKV: revision negative", "HashKV: revision smallest"], ["*.response.hash*"]),
        D("A member that is alone has the cluster version 3.6, so that members of that release can join it.", ["Downgrade: action CANCEL"],
          ['*.response.version: "3.6" instead of "3.7"']),
        D("The name of a user or role is limited in length, because every member keeps all of them in memory. Upstream limits only the "
          "request.", ["UserAdd: name large", "RoleAdd: name large"], ['first: "RESOURCE_EXHAUSTED: *too long a name" instead of "OK"']),
        D("A lock or election call that the caller may not make fails with the same gRPC status as any other call. Upstream sends the "
          "same text with the status Unknown, and ends Observe without an error.",
          [f"{method}: caller *" for method in ("Lock", "Unlock", "Campaign", "Proclaim", "Leader", "Observe", "Resign")],
          ['first.error: "*: etcdserver: *" instead of "UNKNOWN: etcdserver: *"', 'first: "*: etcdserver: *" instead of "OK"']),
        D("AuthStatus needs no user, so a wrong token is ignored. Upstream refuses the token.", ["AuthStatus: caller with a wrong token"],
          ['first: "OK" instead of "UNAUTHENTICATED: *"']),
        D("Proclaim and Resign without a lease grant none, and the leader's key stays on its lease. Upstream grants a new lease of 60 "
          "seconds for each such call, and moves the key to it.",
          ["Proclaim: leader *", "Resign: leader *"], ["afterwards.leases: *", "afterwards.kvs.*.lease: *"]),
    ],
    "their etcdctl, our server": [
        D("The server reports version 3.6.17, unless members of 3.7 have raised its cluster to that version.", ["endpoint status json"],
          ["stdout: adds '*\"version\":\"3.6.*'", "stdout: lacks '*\"version\":\"3.*'"], ("3.4", "3.5", "3.6", "3.7")),
        D("The list of alarms has a header, as it has since 3.5.", ["alarm list json"],
          ["stdout: adds '{\"header\":{*}}'", "stdout: lacks '{}'"], ("3.4",)),
        D("The hash at the revision of an earlier compaction is refused. Upstream remembers the hashes of its compactions.",
          ["endpoint hashkv compacted"], ["exit code: 1 instead of 0", 'error: "*required revision has been compacted" instead of ""',
                                          "stdout: lacks '127.0.0.1:PORT, *'"], ("3.5", "3.6", "3.7")),
    ],
    "our etcdctl, their server": [
        D("A healthy endpoint is reported on standard output, as it is since 3.5.", ["endpoint health", "endpoint health cluster"],
          ["stdout: adds '* is healthy: *'", 'error: "" instead of "* is healthy: *"'], ("3.4",)),
        D("defrag also prints how long it took.", ["defrag"],
          ["stdout: adds 'Finished defragmenting *]. took TIME'", "stdout: lacks 'Finished defragmenting *]'"], ("3.4", "3.5")),
        D("The fields of a member list include the revision 0, as up to etcd 3.5, so that scripts that read them keep working.", ["member list fields"],
          ["stdout: adds '\"Revision\" : 0'"], ("3.6", "3.7")),
        D("The error for a snapshot without a file name does not name the missing argument, as up to etcd 3.5.", ["snapshot save none"],
          ['error: "*expects one argument" instead of "*expects one argument <filename>"'], ("3.6", "3.7")),
        D("hashkv prints a third column, for the revision of the hash.", ["endpoint hashkv compacted"],
          ["stdout: adds '127.0.0.1:PORT, *, 0'", "stdout: lacks '127.0.0.1:PORT, *'"], ("3.5",)),
    ],
}
