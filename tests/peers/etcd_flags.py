"""Every setting of etcd with the values to try, and the cases that are made from them."""
import json
from typing import NamedTuple

# For each kind, the values that every setting of that kind gets besides its ordinary one, and further spellings that only the
# first setting of the kind gets, because one parser reads them all.
KINDS = {
    "bool": (["false"], ["", "1", "0", "t", "TRUE", "False", "yes", "on", "off"]),
    "number": (["", "0", "-1"], ["0x10", "010", "+5", "1_000", "1e3", "1.0", "1k", " 5", "18446744073709551615"]),
    "duration": (["", "0", "-1s"], ["5", "1.5s", "1h30m", "1d", "500us", "+1s", "1S"]),
    "text": ([""], ["with space", "0"]),
    "choice": (["", "unknown"], []),
    "file": (["", "missing"], []),
    "list": (["", "{0},{0}", "{0},", "{0}, {0}"], []),
    "urls": (["", "{0},{0}", "{0},", " {0} ", "{0}/", "{0}/path", "127.0.0.1:{spare}", "HTTP://127.0.0.1:{spare}", "http://127.0.0.1",
              "http://localhost:{spare}", "http://:{spare}", "http://127.0.0.1:0", "https://127.0.0.1:{spare}", "unix://localhost:1",
              "unix://{dir}/socket", "ftp://127.0.0.1:{spare}"], []),
}


class Setting(NamedTuple):
    kind: str
    value: str  # An ordinary one. {spare} is a free port, and {ca}, {cert}, {key} and {crl} are files.
    more: tuple = ()  # Further values of this setting alone.
    needs: dict = {}  # Settings that go with it.
    key: str = ""  # Where upstream's YAML file has it, if not at the top under its own name. A dot separates the levels.


def each(kind, value, names, **rest):
    return {name: Setting(kind, value, **rest) for name in names.split()}


SPARE_URL = "http://127.0.0.1:{spare}"
CLIENT_TLS = {"listen-client-http-urls": "https://127.0.0.1:{spare}", "cert-file": "{cert}", "key-file": "{key}",
              "trusted-ca-file": "{ca}"}
PEER_TLS = {"listen-peer-urls": "https://127.0.0.1:{spare}", "peer-cert-file": "{cert}", "peer-key-file": "{key}",
            "peer-trusted-ca-file": "{ca}"}
TRACING = {"distributed-tracing-address": "127.0.0.1:{sink}"}  # The test listens there.

SETTINGS = {
    **each("bool", "true", "pre-vote initial-election-tick-advance memory-mlock enable-grpc-gateway strict-reconfig-check enable-pprof "
           "force-new-cluster unsafe-no-fsync enable-log-rotation enable-v2 random-cluster-token auto-disarm-nospace"),
    "socket-reuse-port": Setting("bool", "true", key="socket-options.reuse-port"),
    "socket-reuse-address": Setting("bool", "true", key="socket-options.reuse-address"),
    "enable-distributed-tracing": Setting("bool", "true", needs=TRACING),

    **each("number", "100", "max-txn-ops snapshot-count snapshot-catchup-entries max-snapshots max-wals backend-batch-limit "
           "max-concurrent-streams auth-token-ttl compaction-batch-limit bootstrap-defrag-threshold-megabytes "
           "distributed-tracing-sampling-rate max-long-reads-per-user"),
    **each("number", "1073741824", "max-client-memory-bytes max-response-buffer-bytes"),
    "heartbeat-interval": Setting("number", "5", ("5ms", "21")),
    "election-timeout": Setting("number", "200", ("1s", "49", "50001")),
    "quota-backend-bytes": Setting("number", "8589934592", ("8GB", "17179869184")),
    "max-request-bytes": Setting("number", "10485760", ("33554432",)),
    "bcrypt-cost": Setting("number", "4", ("3", "32")),
    "max-learners": Setting("number", "2", ("100",)),
    "self-signed-cert-validity": Setting("number", "10", ("100",), {"auto-tls": "true"}),

    **each("duration", "10s", "grpc-keepalive-interval grpc-keepalive-min-time grpc-keepalive-timeout backend-batch-interval "
           "raft-read-timeout raft-write-timeout corrupt-check-time compact-hash-check-time compaction-sleep-interval "
           "watch-progress-notify-interval downgrade-check-time warning-apply-duration warning-unary-request-duration "
           "data-check-interval"),

    **each("text", "other", "name initial-cluster-token data-dir wal-dir access-log distributed-tracing-service-name "
           "distributed-tracing-instance-id"),
    "distributed-tracing-address": Setting("text", "127.0.0.1:{sink}"),
    "initial-cluster": Setting("text", "default=http://localhost:2380", (
        "default=http://localhost:2380,", "other=http://localhost:2380", "default=http://127.0.0.1:2380", "default",
        "default=http://localhost:2380,default=http://localhost:2380")),
    "auto-compaction-retention": Setting("text", "1", ("0", "30m", "1.5", "1h30m", "-1", "1d", "often")),
    "auth-token": Setting("text", "simple", (
        "jwt", "other", "simple,ttl=1m", "jwt,sign-method=ES256,priv-key={key}", "jwt,sign-method=ES256,priv-key={key},ttl=10m",
        "jwt,sign-method=ES256,priv-key={key},other=1", "jwt,sign-method=RS256,priv-key={key}", "jwt,sign-method=HS256,priv-key={key}")),
    "log-rotation-config-json": Setting("text", '{{"maxsize": 1}}'),
    "feature-gates": Setting("text", "InitialCorruptCheck=true", (
        "CompactHashCheck=true,StopGRPCServiceOnDefrag=true", "FastLeaseKeepAlive=false", "PriorityRequest=true", "AllAlpha=false",
        "LeaseCheckpointPersist=true", "Unknown=true", "InitialCorruptCheck", "InitialCorruptCheck=true,")),

    "initial-cluster-state": Setting("choice", "new", ("existing", "NEW")),
    "auto-compaction-mode": Setting("choice", "periodic", ("revision", "Periodic")),
    "backend-bbolt-freelist-type": Setting("choice", "map", ("array",)),
    "v2-deprecation": Setting("choice", "write-only", ("write-only-skip-check", "write-only-drop-data", "gone", "not-yet")),
    "tls-min-version": Setting("choice", "TLS1.2", ("TLS1.3", "TLS1.1", "tls1.2")),
    "tls-max-version": Setting("choice", "TLS1.3", ("TLS1.2",)),
    "metrics": Setting("choice", "basic", ("extensive",)),
    "logger": Setting("choice", "zap", ("capnslog",)),
    "log-level": Setting("choice", "info", ("debug", "warn", "warning", "error", "dpanic", "panic", "fatal", "INFO")),
    "log-format": Setting("choice", "json", ("console", "JSON")),

    **each("urls", SPARE_URL, "listen-client-urls listen-client-http-urls listen-metrics-urls listen-peer-urls advertise-client-urls"),
    "initial-advertise-peer-urls": Setting("urls", SPARE_URL, needs={"initial-cluster": f"default={SPARE_URL}"}),
    "cors": Setting("list", "http://a.example:80", ("*", "https://a.example", "a.example")),
    "host-whitelist": Setting("list", "127.0.0.1", ("*",)),
    "log-outputs": Setting("list", "stderr", ("default", "stdout", "file.log", "stderr,file.log", "default,stderr", "missing/file.log")),
    "cipher-suites": Setting("list", "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256", (
        "TLS_AES_128_GCM_SHA256", "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305", "unknown",
        "{0},TLS_RSA_WITH_3DES_EDE_CBC_SHA", "{0},TLS_ECDHE_RSA_WITH_RC4_128_SHA"), CLIENT_TLS),

    # Nothing here makes a member ask a discovery service or DNS. tests/etcd/test_discovery*.py do that with servers of their own.
    **each("text", "", "discovery-srv"),
    "discovery-srv-name": Setting("text", "other"),
    "discovery-fallback": Setting("choice", "exit", ("proxy",)),
    "discovery-token": Setting("text", "other", key="discovery-config.token"),
    "discovery-endpoints": Setting("text", "127.0.0.1:{sink}", key="discovery-config.client.endpoints"),
    **{f"discovery-{name}": Setting("duration", "10s", key=f"discovery-config.client.{name}")
       for name in ("dial-timeout", "request-timeout", "keepalive-time", "keepalive-timeout")},
    **{f"discovery-{name}": Setting(kind, value, key=f"discovery-config.client.secure.{name}") for name, kind, value in (
        ("insecure-transport", "bool", "true"), ("insecure-skip-tls-verify", "bool", "true"), ("cert", "file", "{cert}"),
        ("key", "file", "{key}"), ("cacert", "file", "{ca}"))},
    "discovery-user": Setting("text", "other", key="discovery-config.client.auth.username"),
    "discovery-password": Setting("text", "other", key="discovery-config.client.auth.password"),
}
for prefix, section, needs in ("", "client-transport-security", CLIENT_TLS), ("peer-", "peer-transport-security", PEER_TLS):
    for name, kind, value in (("cert-file", "file", "{cert}"), ("key-file", "file", "{key}"), ("trusted-ca-file", "file", "{ca}"),
                              ("client-cert-auth", "bool", "true"), ("auto-tls", "bool", "true")):
        SETTINGS[prefix + name] = Setting(kind, value, needs=needs, key=f"{section}.{name}")
    pair = {prefix + "client-cert-file": "{cert}", prefix + "client-key-file": "{key}"}
    SETTINGS.update({name: Setting("file", value, needs=needs | pair, key=f"{section}.{name.removeprefix(prefix)}")
                     for name, value in pair.items()})
SETTINGS.update({
    "client-crl-file": Setting("file", "{crl}", needs=CLIENT_TLS),
    "peer-crl-file": Setting("file", "{crl}", needs=PEER_TLS),
    "client-cert-allowed-hostname": Setting("list", "localhost", (), CLIENT_TLS, "client-transport-security.allowed-hostname"),
    "peer-cert-allowed-hostname": Setting("list", "localhost", (), PEER_TLS, "peer-transport-security.allowed-hostname"),
    "peer-cert-allowed-cn": Setting("list", "member", (), PEER_TLS, "peer-transport-security.allowed-cn"),
    "peer-skip-client-san-verification": Setting("bool", "true", (), PEER_TLS, "peer-transport-security.skip-client-san-verification"),
})

# These are in etcd 3.6, and gone in 3.7.
GONE = {
    "discovery": Setting("text", ""),
    "discovery-proxy": Setting("text", ""),
    **{f"experimental-{name}": SETTINGS[name]._replace(key="") for name in (
        "enable-distributed-tracing distributed-tracing-address distributed-tracing-service-name distributed-tracing-instance-id "
        "distributed-tracing-sampling-rate corrupt-check-time compact-hash-check-time compaction-batch-limit "
        "peer-skip-client-san-verification watch-progress-notify-interval warning-apply-duration warning-unary-request-duration "
        "bootstrap-defrag-threshold-megabytes compaction-sleep-interval downgrade-check-time memory-mlock "
        "snapshot-catchup-entries").split()},
    **{f"experimental-{name}": Setting("bool", "true") for name in (
        "initial-corrupt-check compact-hash-check-enabled enable-lease-checkpoint enable-lease-checkpoint-persist "
        "txn-mode-write-with-shared-buffer stop-grpc-service-on-defrag").split()},
}
NO_SETTINGS = {"config-file", "version"}  # Every case of a file uses the first.
EVERY = SETTINGS | GONE
YAML_LISTS = {"cipher-suites", "log-outputs", "discovery-endpoints", "client-cert-allowed-hostname", "peer-cert-allowed-hostname",
              "peer-cert-allowed-cn"}

BASE = {"data-dir": "data", "listen-client-urls": "http://127.0.0.1:{client}", "advertise-client-urls": "http://127.0.0.1:{client}",
        "listen-peer-urls": "http://127.0.0.1:{peer}", "heartbeat-interval": "10", "election-timeout": "100", "unsafe-no-fsync": "true"}


class Case(NamedTuple):
    name: str
    args: list = []
    env: dict = {}
    file: str = ""  # The text of the YAML file.


def yaml_value(name, value):
    """The value as upstream's file has it: durations in nanoseconds, and some lists as sequences."""
    kind = EVERY[name].kind
    if kind == "duration" and value in ("10s", "-1s"):
        return value[:-1] + "0" * 9
    if name in YAML_LISTS:
        return json.dumps(value.split(",") if value else [])
    return value if kind in ("bool", "number", "duration") else json.dumps(value)


def yaml_lines(tree, indent=""):
    for key, value in tree.items():
        if isinstance(value, dict):
            yield f"{indent}{key}:"
            yield from yaml_lines(value, indent + "  ")
        else:
            yield f"{indent}{key}: {value}"


def yaml_text(values):
    tree = {}
    for name, value in values.items():
        *sections, key = (EVERY[name].key or name).split(".")
        level = tree
        for section in sections:
            level = level.setdefault(section, {})
        level[key] = value
    return "\n".join(yaml_lines(tree)) + "\n"


def flags(values):
    return [f"--{name}={value}" for name, value in values.items()]


def cases_of(name, setting, first_of_kind):
    others = {other: value for other, value in (BASE | setting.needs).items() if other != name}
    in_file = {other: yaml_value(other, value) for other, value in others.items()}
    variable = "ETCD_" + name.upper().replace("-", "_")
    usual, spellings = KINDS[setting.kind]
    values = [setting.value, *usual, *setting.more, *(spellings if first_of_kind else [])]
    for value in dict.fromkeys(v.replace("{0}", setting.value) for v in values):
        if (name, value) == ("max-request-bytes", "0"):
            continue  # Upstream neither becomes ready nor exits.
        yield Case(f"flag {name}={value}", flags(others | {name: value}))
        if value in (setting.value, "", "0") or first_of_kind:
            yield Case(f"key {name}={value}", file=yaml_text(in_file | {name: yaml_value(name, value)}))
        if value == setting.value or first_of_kind:
            yield Case(f"variable {name}={value}", flags(others), {variable: value})
    flag = f"--{name}={setting.value}"
    yield Case(f"twice {name}", [*flags(others), flag, flag])
    if first_of_kind:
        yield Case(f"one dash {name}", [flag[1:], *flags(others)])
        yield Case(f"two words {name}", [f"--{name}", setting.value, *flags(others)])
        yield Case(f"no value {name}", [*flags(others), f"--{name}"])
        yield Case(f"flag and variable {name}", [*flags(others), flag], {variable: setting.value})
        yield Case(f"quoted key {name}", file=yaml_text(in_file | {name: json.dumps(setting.value)}))
        yield Case(f"key twice {name}", file=yaml_text(in_file | {name: yaml_value(name, setting.value)}) +
                   yaml_text({name: yaml_value(name, setting.value)}))


def whole_cases():
    """Cases that concern no single setting."""
    text = yaml_text({name: yaml_value(name, value) for name, value in BASE.items()})
    yield Case("unknown flag", [*flags(BASE), "--unknown=1"])
    yield Case("unknown variable", flags(BASE), {"ETCD_UNKNOWN": "1"})
    yield Case("a word", [*flags(BASE), "word"])
    yield Case("ETCD_VERSION", flags(BASE), {"ETCD_VERSION": "3.7.4"})
    yield Case("ETCD_VERSION=true", flags(BASE), {"ETCD_VERSION": "true"})
    for old in ("cluster-active-size cluster-remove-delay cluster-sync-interval config force max-result-buffer max-retry-attempts "
                "peer-heartbeat-interval peer-election-timeout retry-interval snapshot v vv").split():
        yield Case(f"flag of 0.4 {old}", [*flags(BASE), f"--{old}=1"])
    yield Case("file with an unknown key", file=text + "unknown: 1\n")
    yield Case("file with CRLF", file=text.replace("\n", "\r\n"))
    yield Case("file with a byte order mark", file="\ufeff" + text)
    yield Case("file with document marks", file=f"---\n{text}...\n")
    yield Case("file with a last empty document", file=f"{text}---\n")
    yield Case("file with an alias", file=text + "name: &name default\ninitial-cluster-token: *name\n")
    yield Case("file with capitals", file=text + "Name: default\n")
    yield Case("file with empty sections", file=text + "client-transport-security:\nsocket-options: {{}}\ndiscovery-config:\n")
    yield Case("file without advertised URLs", file="".join(x for x in text.splitlines(True) if not x.startswith("advertise")))
    yield Case("file and a wrong variable", [], {"ETCD_ELECTION_TIMEOUT": "1"}, text)
    yield Case("file and a wrong flag", ["--election-timeout=1"], {}, text)


def cases(release):
    """etcd 3.6 is asked only about what 3.7 no longer has."""
    kinds = set(KINDS) if release == "3.6" else set()
    for name, setting in (GONE if release == "3.6" else SETTINGS).items():
        yield from cases_of(name, setting, setting.kind not in kinds)
        kinds.add(setting.kind)
    if release != "3.6":
        yield from whole_cases()
        yield from (Case(f"gone {name}", flags(BASE | s.needs | {name: s.value})) for name, s in GONE.items())
