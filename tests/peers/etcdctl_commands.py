"""Every command and flag of etcdctl 3.7, and the cases that are made from them.

A line is split as a shell does it. What follows " < " is its input. {url} is the server, {id} its member id, and {sink} a port
on which the test listens. The store holds what test_peer_etcdctl.py's fill() puts there.
"""
from typing import NamedTuple

FORMATS = ("simple", "json", "fields", "table", "protobuf")
ON = "true"  # The ordinary value of a flag that needs none.


class Command(NamedTuple):
    words: str  # The arguments that are tried with each flag.
    flags: dict = {}  # Each flag with an ordinary value.
    more: tuple = ()  # Other arguments, which are tried in each format.
    mistakes: tuple = ()  # These are tried in the simple format, as are no arguments and too many.
    endless: bool = False  # It runs until it is interrupted.


RANGE = {"prefix": ON, "from-key": ON}
CLUSTER = {"cluster": ON}
CHECK = {"load": "unknown", "prefix": "p/", "auto-compact": ON, "auto-defrag": ON}
SINK = "http://127.0.0.1:{sink}"
TXN = 'value("a") = "1"\n\nput c 3\nget a\ndel b\n\nget b\n\n'

COMMANDS = {
    "get": Command("dir/x dir/z", {
        "consistency": "s", "count-only": ON, "keys-only": ON, "print-value-only": ON, "limit": "1", "rev": "5", "order": "DESCEND",
        "sort-by": "MODIFY", "max-create-rev": "5", "min-create-rev": "6", "max-mod-rev": "5", "min-mod-rev": "6", "stream": ON, **RANGE},
        ("a", "none", "leased", "leased --hex", "bin", "bin --hex", "dir/ --prefix", "dir/ --prefix --count-only", "a --keys-only",
         "a --print-value-only", "dir/ --prefix --limit=1", "dir/ --prefix --stream"),
        ("''", "'' --prefix", "'' --from-key", "a --prefix --from-key", "a --rev=99", "a --rev=0x2", "a --rev=02", "a ''", "b a",
         "dir/ --prefix --order=descend --sort-by=value", "a --keys-only --count-only", "a --min-mod-rev=3 --max-mod-rev=2",
         "-- -a", "a --unknown")),
    "put": Command("a 2", {"prev-kv": ON, "lease": "10", "ignore-lease": ON, "ignore-value": ON},
                   ("a 3 --prev-kv", "a 4 --prev-kv --hex", "a < from the input\n"),
                   ("a ''", "'' 1", "a --ignore-value", "a 1 --lease=99", "a 1 --lease=0x10", "a -- -1", "a -1")),
    "del": Command("none", {"prev-kv": ON, "range": ON, **RANGE}, ("a", "dir/ --prefix --prev-kv", "b bb --range"),
                   ("x y", "''", "x --prefix --from-key", "x y --prefix", "'' --prefix")),
    "txn": Command(f"< {TXN}", {"interactive": ON}, ("< \nget a\n\n\n", '< mod("a") > "99"\n\n\nget dir/ --prefix\n\n', f"--hex < {TXN}"),
                   ("< \n\n\n", "< nonsense\n\n\n", '< lease("leased") = "16"\n\n\n\n', "< \nunknown a\n\n\n", f"-i < {TXN}",
                    '< c("a") = "2"\nver("a") != "0"\nval("a") < "2"\n\nput "x y" "1 2"\n\n\n')),
    "compaction": Command("2", {"physical": ON}, ("3",), ("99", "0", "x", "-- -1")),
    "watch": Command("b --rev=3", {"prefix": ON, "prev-kv": ON, "progress-notify": ON, "interactive": "false", "rev": "4"},
                     ("b --rev=3 --prev-kv", "leased --rev=1 --hex"), ("a b --prefix", "-i < watch a --rev=1\n", "dir/ dir0 --rev=1"),
                     endless=True),
    "lease grant": Command("100", {}, ("100 --hex",), ("0", "x", "1.5", "-- -1", "99999999999")),
    "lease revoke": Command("10", {}, (), ("10", "x", "0x20", "0000000000000020")),
    "lease timetolive": Command("10", {"keys": ON}, ("10 --keys", "10 --keys --hex", "99"), ("x",)),
    "lease list": Command("", {}, ("--hex",)),
    "lease keep-alive": Command("10", {"once": ON}, ("10 --once", "10 --once --hex"), ("99 --once", "99", "x"), endless=True),
    "alarm list": Command("", {}, ("--hex",)),
    "alarm disarm": Command(""),
    "defrag": Command("", CLUSTER),
    "downgrade validate": Command("3.6", {}, (), ("3.5", "3.0", "x", "''")),
    "downgrade enable": Command("3.0", {}, (), ("x",)),
    "downgrade cancel": Command(""),
    "endpoint health": Command("", CLUSTER),
    "endpoint status": Command("", CLUSTER, ("--hex",)),
    "endpoint hashkv": Command("", {"rev": "3", **CLUSTER}, ("--hex",), ("--rev=99",)),
    "member list": Command("", {"consistency": "s"}, ("--hex",)),
    "member add": Command(f"new --learner --peer-urls={SINK}", {"learner": ON, "peer-urls": SINK}, (), ("new", f"--peer-urls={SINK}")),
    "member update": Command(f"{{id}} --peer-urls={SINK}", {"peer-urls": SINK}, (f"{{id}} --peer-urls={SINK} --hex",),
                             ("{id}", f"99 --peer-urls={SINK}", f"x --peer-urls={SINK}")),
    "member remove": Command("99", {}, (), ("x",)),
    "member promote": Command("{id}", {}, (), ("99", "x")),
    "move-leader": Command("{id}", {}, (), ("99", "x")),
    "snapshot save": Command("file", {}, (), ("missing/file",)),
    "lock": Command("name true", {"ttl": "20"}, ("name",), ("name false", "name -- sh -c 'exit 3'", "name missing-program"), endless=True),
    "elect": Command("name value", {"listen": "false"}, (), ("name", "name value -l"), endless=True),
    "auth status": Command(""),
    "auth enable": Command("", {}, ("--user=root:secret",)),
    "auth disable": Command(""),
    "role add": Command("new", {}, (), ("reader", "''")),
    "role delete": Command("reader", {}, (), ("none",)),
    "role get": Command("reader", {}, ("root", "reader --hex"), ("none",)),
    "role list": Command(""),
    "role grant-permission": Command("reader write k", RANGE, ("reader readwrite k l",), (
        "reader READ k", "reader unknown k", "reader read l k", "reader read '' --prefix", "reader read ''", "none read k",
        "reader read k l --prefix", "reader read k --prefix --from-key")),
    "role revoke-permission": Command("reader a", RANGE, ("reader dir/ --prefix",), ("reader none", "none a")),
    "user add": Command("new:secret", {"interactive": "false", "new-user-password": "other", "no-password": ON},
                        ("second --no-password", "third --interactive=false < secret\n", "fourth --new-user-password=secret"),
                        ("one:secret", ":secret", "fifth:", "sixth:a:b")),
    "user delete": Command("one", {}, (), ("none",)),
    "user get": Command("one", {"detail": ON}, ("one --detail",), ("none",)),
    "user list": Command(""),
    "user passwd": Command("one --interactive=false < other\n", {"interactive": "false"}, (), ("none --interactive=false < other\n",)),
    "user grant-role": Command("one root", {}, (), ("one none", "none root")),
    "user revoke-role": Command("one reader", {}, (), ("one none",)),
    # A check takes a minute and a mirror never ends, so only their flags are compared. tests/etcd runs them.
    "check perf": Command("--load=unknown", CHECK),
    "check datascale": Command("--load=unknown", CHECK),
    "make-mirror": Command("", {
        "prefix": "a", "dest-prefix": "b", "no-dest-prefix": ON, "rev": "1", "max-txn-ops": "10", "dest-cacert": "ca", "dest-cert": "cert",
        "dest-key": "key", "dest-insecure-transport": ON, "dest-user": "one", "dest-password": "secret"}),
    "version": Command(""),
    "options": Command(""),
    "completion": Command("bash", {}, (), ("unknown",)),
}
NEVER_BARE = {"check perf", "check datascale"}

# The discovery flags are left without a domain, so that nothing asks DNS.
GLOBAL_FLAGS = {
    "endpoints": "{url}", "dial-timeout": "30s", "command-timeout": "30s", "keepalive-time": "30s", "keepalive-timeout": "30s",
    "max-request-bytes": "2", "max-recv-bytes": "5", "write-out": "json", "hex": ON, "debug": ON, "user": "one:secret",
    "password": "secret", "auth-jwt-token": "token", "cacert": "missing", "cert": "missing", "key": "missing",
    "insecure-transport": ON, "insecure-skip-tls-verify": ON, "insecure-discovery": ON, "discovery-srv": "", "discovery-srv-name": "x"}
NEVER_ZERO = {"endpoints", "discovery-srv", "user"}  # "0" would be a host, a domain, or a user whose password is asked for.
WHOLE_LINES = ("", "unknown", "member", "member unknown", "mem li", "lease", "--unknown get a", "--prefix get a", "member -w json list",
               "get a -wjson", "get a -w=json", "get a -w JSON", "get a --write-out json", "get a --endpoints={url},{url}",
               "get a '--endpoints={url}, {url}'", "get a --endpoints={url},", "get a --endpoints={url}/", "get a --user=one --password=secret",
               "snapshot status file", "snapshot restore file")


def with_flag(name, words, flag):
    arguments, mark, text = words.partition("< ")
    return f"{name} {arguments.rstrip()} {flag} {mark}{text}"


def flag_lines(name, words, flag, value):
    values = ("false", "") if value == ON else ("",) if flag in NEVER_ZERO else ("", "0", "-1") if value[:1].isdigit() else ("", "0")
    for other in dict.fromkeys((value, *values)):
        yield with_flag(name, words, f"--{flag}={other}")
    yield with_flag(name, words, f"--{flag}" if value in (ON, "false") else f"--{flag} '{value}'")
    yield with_flag(name, words, f"--{flag}={value} --{flag}={value}")
    yield f"--{flag}={value} {name} {words}"


def sessions():
    """Lists of lines. Each list begins with a new store."""
    for name, command in COMMANDS.items():
        for form in FORMATS:
            yield [with_flag(name, words, f"-w {form}") for words in (command.words, *command.more)]
        bare = [] if name in NEVER_BARE else [name, f"{name} too many words here"]
        yield [f"{name} {words}" for words in command.mistakes] + bare
        for flag, value in command.flags.items():
            lines = list(flag_lines(name, command.words, flag, value))
            yield from ([line] for line in lines) if name == "member add" else [lines]  # There is room for one learner.
    for flag, value in GLOBAL_FLAGS.items():
        variable = f"ETCDCTL_{flag.upper().replace('-', '_')}"
        lines = [*flag_lines("get", "a", flag, value), f"{variable}={value} get a", f"{variable}= get a",
                 f"{variable}={value} get a --{flag}={value}"]
        yield [line for line in lines if "endpoints= " not in line.lower()]  # The default endpoint is no server of this test.
    yield list(WHOLE_LINES)
