"""The commands of etcdctl."""
from differences.row import Difference as D

PRINTS = ["stdout: adds *"]
WORKS = ["exit code: 0 instead of *", *PRINTS]

DIFFERENCES = {"etcdctl": [
    D("Tables are drawn with ASCII characters, as up to etcd 3.6, so that scripts can go on cutting them at `|`. etcd 3.7 draws "
      "them with box characters.", ["endpoint * -w table", "member list *-w table"],
      ["stdout: adds '+-*", "stdout: adds '| *", "stdout: lacks '*─*'", "stdout: lacks '│ *'"]),
    D("`-w fields` prints `\"Revision\" : 0` for the list of members, as etcd 3.5 does. Upstream has dropped this line.",
      ["member list *-w fields"], ["stdout: adds '\"Revision\" : 0'"]),
    D("`alarm disarm -w fields` prints nothing if there was no alarm. Upstream prints a header of zeros.", ["alarm disarm -w fields"],
      ["stdout: lacks '* : 0'"]),
    D("The JSON of `watch` has no `CancelReason`, as in etcd 3.5. The reason is in the error message.", ["watch * -w json"],
      ["stdout: adds '*\"Created\":false}'", "stdout: lacks '*\"CancelReason\":\"\"}'"]),
    D("`get --count-only` also works with `-w json` and `-w protobuf`. Upstream takes it only with `-w fields`.",
      ["get * --count-only -w json", "get * --count-only -w protobuf", "get * --count-only -w table"],
      [*WORKS, "exit code: 4 instead of 128"]),
    D("The lease commands print the whole response with `-w protobuf`. Upstream prints only its header, or refuses the format.",
      ["lease * -w protobuf"], [*WORKS, "stdout: lacks *"]),
    D("A transaction can compare a key's lease. Upstream's etcdctl crashes on that.", ["txn < lease(*"], WORKS),
    D("A minimum revision above the maximum selects no key. Upstream's etcdctl refuses it.", ["get a --min-mod-rev=3 --max-mod-rev=2"],
      ["exit code: 0 instead of 4"]),
    D("A repeated `--peer-urls` adds to the list, as a repeated `--endpoints` does. Upstream keeps the last.",
      ["member * --peer-urls=* --peer-urls*", "--peer-urls=* member add *"],
      [*WORKS, "stdout: lacks *ETCD_INITIAL_*", 'refusal: "*URLs are invalid" instead of ""']),
    D("Surplus arguments, an unknown subcommand and a malformed number are errors. Upstream ignores some of them, or prints its help "
      "and reports success.",
      ["watch too many *", "downgrade cancel too many *", "member unknown", "make-mirror --max-txn-ops=0", "get a --max-re*-bytes=-1"],
      ["exit code: *", "stdout: lacks *"]),
    D("`snapshot status` and `snapshot restore` still exist, and run etcdutl. Upstream has removed them from etcdctl.",
      ["snapshot status *", "snapshot restore *"], ["exit code: * instead of 0", "stdout: lacks *"]),
    D("`version` prints the release of etcd that stead's server reports.", ["version*"], ["stdout: adds *version: 3.*", "stdout: lacks *"]),
    D("`completion` without a shell prints its help and succeeds, as other groups of commands do. Upstream fails.", ["completion"], WORKS),
    D("`--command-timeout=0` means no limit, and an empty variable or file name counts as not set. Upstream fails on these.",
      ["get a --command-timeout=0", "ETCDCTL_*= get a --*=", "get a --cacert=", "get a --cert=", "get a --key="], WORKS),
    D("The files of `--cacert`, `--cert` and `--key` are read only if an endpoint has TLS. Upstream fails if they are missing, "
      "even for `http://`.", ["*=missing*", "* 'missing'", "get a --c*ert=0", "get a --key=0"], WORKS),
]}
