"""The settings of etcd."""
from differences.row import Difference as D

STARTS = ['etcd: "starts" instead of "refuses"']
REFUSES = ['etcd: "refuses" instead of "starts"']
NEWEST, OLDER = ("3.7",), ("3.6",)

DIFFERENCES = {"etcd flags": [
    # Ours refuses.
    D("A negative duration or count is refused. Upstream takes most of them for 0 or for the default; write 0 or leave the setting out.",
      ["*=-1s", "*compaction-batch-limit=-1"], REFUSES),
    D("An unknown key in the YAML file is refused, also one that differs only in letter case, and so is a key that is given twice. "
      "Upstream ignores the first and takes the last of two, which hides a misspelt security setting.",
      ["file with an unknown key", "file with capitals", "key twice *"], REFUSES, NEWEST),
    D("A flag beside `--config-file` overrides the file, with a warning. Upstream ignores the flag. Installations of stead 0.2 may "
      "depend on it, for their data directory too.", ["file and a wrong flag"], REFUSES, NEWEST),
    D("Aliases in the YAML file are not supported yet. Upstream resolves them.", ["file with an alias"], REFUSES, NEWEST),
    D("`--max-learners=0` is refused, because forbidding learners is not supported yet.", ["* max-learners=0"], REFUSES, NEWEST),
    D("An unknown value of `--metrics` and an unknown option of `--auth-token` are refused. Upstream goes on without what was meant.",
      ["flag metrics=unknown", "flag auth-token=*,other=1"], REFUSES, NEWEST),
    D("A revocation list that cannot be read stops the start. Upstream starts, and then refuses every certificate.",
      ["flag *-crl-file=missing"], REFUSES, NEWEST),
    D("The flags of etcd 0.4, such as `--config` and `--force`, are refused with the nearest known flag. Upstream ignores them, "
      "so that a mistyped `--config-file` goes unnoticed.", ["flag of 0.4 *"], REFUSES, NEWEST),

    # Ours starts.
    D("The flags that etcd 3.7 removed are still taken, so that units written for earlier releases start.", ["gone *"], STARTS, NEWEST),
    D("`--enable-v2`, `--random-cluster-token`, `--auto-disarm-nospace`, `--max-long-reads-per-user`, `--max-client-memory-bytes`, "
      "`--max-response-buffer-bytes`, `--data-check-interval` and `--access-log` exist only in stead.",
      ["* enable-v2*", "* random-cluster-token*", "* auto-disarm-nospace*", "* max-long-reads-per-user*", "* data-check-interval*",
       "* max-client-memory-bytes*", "* max-response-buffer-bytes*", "* access-log*"], STARTS, NEWEST),
    D("The value of a flag that has no effect in stead is not checked. A warning at the start names the flag.",
      ["*bootstrap-defrag-threshold-megabytes=*", "*distributed-tracing-sampling-rate=", "*downgrade-check-time="], STARTS),
    D("The value of a flag that has no effect in stead is not checked, nor whether it fits the other flags.",
      ["* max-snapshots=*", "* max-wals=*", "* backend-batch-*=", "* raft-*-timeout=",
       "* logger=*", "* discovery-fallback=*", "* discovery-keepalive-*=", "* client-cert-file=*", "* client-key-file=*"], STARTS, NEWEST),
    D("`--enable-log-rotation` needs no log file, and `--v2-deprecation` takes any value.",
      ["* enable-log-rotation*", "* v2-deprecation=*"], STARTS, NEWEST),
    D("The remaining time of leases is always saved, so the flag that makes upstream persist it needs no other flag.",
      ["* experimental-enable-lease-checkpoint-persist*"], STARTS, OLDER),
    D("`--compact-hash-check-time=0` turns the comparison off. Upstream refuses it.", ["*compact-hash-check-time=0"], STARTS),
    D("A feature gate that is unknown, malformed or fixed in stead gives a warning. Upstream refuses to start.",
      ["flag feature-gates=*"], STARTS, NEWEST),
    D("An empty value, and 0 for `--self-signed-cert-validity`, stands for the default or for none. Upstream refuses several of them.",
      ["* name=", "* initial-cluster=", "* initial-cluster-state=", "* auto-compaction-mode=", "* cors=", "* log-outputs=",
       "* cipher-suites=", "* discovery-endpoints=", "* peer-client-*-file=", "* self-signed-cert-validity=0"], STARTS, NEWEST),
    D("The YAML file takes every value as a flag would, such as `10m` for a duration or a number in quotes. Upstream wants "
      "nanoseconds and YAML's own types.", ["key pre-vote=*", "key grpc-keepalive-interval=*", "quoted key *"], STARTS, NEWEST),
    D("Choices may be written in any letter case, a URL may end with a slash or leave out the host, and an origin of `--cors` needs no "
      "port. Upstream refuses these spellings.",
      ["flag auto-compaction-mode=Periodic", "flag log-format=JSON", "*-urls=*/", "*-urls=http://:*", "* cors=*a.example"], STARTS, NEWEST),
    D("A member that is alone starts although its peer URLs or advertised URLs are malformed, or do not agree with `--initial-cluster`. "
      "It warns of a malformed URL and of another name. Upstream refuses; in a cluster, stead checks the peer URLs too.",
      ["flag listen-peer-urls=*", "flag advertise-client-urls=*", "* initial-advertise-peer-urls=*", "flag initial-cluster=*"],
      STARTS, NEWEST),
    D("A log output that cannot be opened is left out with a warning, and `default` may stand beside others. Upstream refuses to start.",
      ["flag log-outputs=*"], STARTS, NEWEST),
    D("`--cipher-suites` need not include the AES-128-GCM suite that Go's HTTP/2 server insists on.", ["flag cipher-suites=TLS_*"],
      STARTS, NEWEST),
    D("`--discovery-srv-name` without `--discovery-srv` gives a warning. Upstream refuses to start.", ["* discovery-srv-name*"],
      STARTS, NEWEST),
]}
