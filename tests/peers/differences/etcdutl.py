"""The commands of etcdutl."""
from differences.row import Difference as D

EXACT = "snapshot restore snapshot --data-dir=new --bump-revision=0"
REFUSED, TAKEN = ["succeeds: false instead of true"], ["succeeds: true instead of false"]

DIFFERENCES = {
    "etcdutl": [
        D("The plain output of `snapshot status` gives the size in bytes and has no version, and `-w fields` quotes the version. "
          "Upstream rounds the size and adds the version. Scripts read these lines, so they stay; `-w json` is the same in both.",
          ["snapshot status *", "snap stat snapshot", "s s snapshot"],
          ["stdout: adds '*, *, *, *'", "stdout: lacks '*, *, *, * kB, *'", "stdout: adds '\"Version\" : \"*\"'", "stdout: lacks '\"Version\" : *'"]),
        D("Tables are drawn with ASCII characters, as upstream's were up to 3.6. Upstream's 3.7 uses box-drawing characters.",
          ["* --write-out=table", "* -w table"],
          ["stdout: adds '+-*'", "stdout: adds '| *'", *(f"stdout: lacks '{first}*'" for first in "┌│├└")]),
        D("`snapshot status` checks the SHA-256 at the end of a snapshot, unless `--skip-hash-check` is given. Upstream checks it only "
          "at the restore, when it is too late to take another backup.", ["snapshot status wrong-sum"], REFUSED),
        D("`hashkv` refuses an empty file. Upstream makes an empty database of it.", ["hashkv empty"], REFUSED),
        D("`snapshot restore` raises the revision and compacts the history unless `--bump-revision=0` is given, so that clients notice "
          "the restore. Upstream does neither by default.", ["snapshot restore snapshot --data-dir=new"],
          ["member.has history: false instead of true", "member.revision: 1000000007 instead of 7"]),
        D("A cluster of one is restored with `--name` and `--initial-advertise-peer-urls`, whatever `--initial-cluster` says of its only "
          "member, as etcd itself starts one. Upstream wants the three flags to agree. With several members both insist on that.",
          [f"{EXACT} --initial-cluster=", f"{EXACT} --name=*", f"{EXACT} --initial-advertise-peer-urls=http:*"], TAKEN),
        D("`--wal-dir` may name an empty directory, such as the mount point of a disk. Upstream wants one that does not exist.",
          [f"{EXACT} --wal-dir=vacant"], TAKEN),
        D("Every command takes every flag, and ignores those of other commands. Upstream refuses them. Only `--rev` on a command that "
          "copies a store, and `--drop-auth` on `export`, are errors.",
          ["snapshot status snapshot --rev=1"], TAKEN),
        D("A missing or unknown subcommand, an argument too many and a negative `--timeout` or `--rev` are errors, so that a script with a "
          "misspelt command fails. Upstream prints its help or ignores the word, and succeeds.",
          ["snapshot", "snapshot none", "version more", "snapshot status snapshot --timeout=-1s", "hashkv snapshot --rev=-1"], REFUSED),
    ],
    "etcdutl on a data directory": [
        D("An argument after `defrag` is an error. Upstream ignores it.", ["defrag --data-dir=member more"], REFUSED),
        D("`migrate` changes nothing, and succeeds only for stead's own version, because no release of upstream's reads stead's data "
          "directory. A snapshot takes the data to upstream's etcd.", ["migrate --data-dir=member --target-version=3.*"], REFUSED),
    ],
}
