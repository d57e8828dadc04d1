"""Our etcd and etcdctl against upstream's, which PEER_ETCD and PEER_ETCDCTL name. The random requests and most of the commands
are those of tests/etcd. What differs is listed in differences/."""
import pathlib
import re
import subprocess
import sys

import pytest
from google.protobuf.json_format import MessageToDict

from compare import Comparison, Text
from harness.api import METHODS, message
from harness.ctl import Ctl, our_etcdctl
from harness.server import Server, etcd_binary
from originals import START_TIMEOUT_S, original, release

sys.path.append(str(pathlib.Path(__file__).parents[1] / "etcd"))
from etcdctl_fixture import Side  # noqa: E402
from test_differential import OPS, SEEDS, Requests, ask, history  # noqa: E402
from test_etcdctl_compat import CASES  # noqa: E402

pytestmark = pytest.mark.slow

USER = "--user=one:first"
ROOT_USER = "--user=root:secret"
COMMANDS = CASES + [(line, line.split(), b"") for line in (
    "lock job echo held",
    "defrag",
    "user add root:secret",
    "user grant-role root root",
    "user add one:first",
    "user add one:again",
    "role add reader",
    "role grant-permission reader read open/ --prefix",
    "role get reader",
    "role get none",
    "role list",
    "user grant-role one reader",
    "user get one",
    "user list",
    "put open/a 1",
    "auth enable",
    "get open/a",
    f"{USER} get open/a",
    f"{USER} put open/a 2",
    "--user=one:wrong get open/a",
    f"{ROOT_USER} role revoke-permission reader open/ --prefix",
    f"{USER} get open/ --prefix",
    f"{ROOT_USER} user delete one",
    f"{ROOT_USER} auth disable",
)]


class Member(Server):
    """A server as etcdctl_fixture's Side needs it. Ids are made from the advertised peer URL, so all members get the same one.
    A single member never connects to it."""
    PEER_URL = "http://127.0.0.1:2380"

    def __init__(self, binary):
        super().__init__(binary, ["--initial-advertise-peer-urls", self.PEER_URL, "--initial-cluster", f"default={self.PEER_URL}",
                                  "--bcrypt-cost", "4"])
        self.endpoint, self.client = self.target, self.port


def original_etcd():
    """Before 1.19, Go sorted equal items into an arbitrary order and quoted text differently, which no row can describe."""
    binary = original("PEER_ETCD")
    said = subprocess.run([binary, "--version"], check=True, capture_output=True, text=True).stdout
    if int(re.search(r"Go Version: go1\.(\d+)", said)[1]) < 19:
        pytest.skip("set PEER_ETCD to an etcd that was built with Go 1.19 or later, such as Debian's")
    return binary


def decoded(method, answer):
    if answer[0] == "refused":
        return {"code": answer[1], "error": answer[2]}
    return {"code": 0, "response": MessageToDict(message(METHODS[method][2]).FromString(answer[1]))}


def history_text(server):
    return {"events": Text("\n".join(event.hex() for event in history(server.api)))}


def test_same_requests_get_the_same_responses(new_server):
    binary = original_etcd()
    comparison = Comparison("etcd server", release(binary, "--version"))
    for seed in SEEDS:
        ours, theirs = new_server().start(), new_server(binary=binary).start(START_TIMEOUT_S)
        requests = Requests(seed)
        for number in range(OPS):
            method, fields = requests.next()
            body = message(METHODS[method][1])(**fields).SerializeToString()
            our, their = ask(ours.api, method, body), ask(theirs.api, method, body)
            comparison.add(f"{method} (seed {seed}, request {number})", decoded(method, our), decoded(method, their))
            if their[0] == "ok":
                requests.revision = max(requests.revision, their[2])
                if method == "Compact":
                    requests.compacted = fields["revision"]
        comparison.add(f"history (seed {seed})", history_text(ours), history_text(theirs))
    comparison.check()


def watched(etcdctl, server):
    """What `watch` prints of one past and two new events."""
    ctl = Ctl(server, etcdctl)
    revision = server.api.Put(key=b"watched/a", value=b"1").header.revision
    with ctl.spawn("watch", "--prefix", "watched/", f"--rev={revision}") as watch:
        try:
            lines = [watch.stdout.readline() for _ in range(3)]
            ctl("put", "watched/b", "2")
            ctl("del", "watched/a")
            return Text("".join(lines + [watch.stdout.readline() for _ in range(6)]))
        finally:
            watch.kill()


def run_all(etcdctl, etcd):
    """The result of each command, by its name."""
    with Member(etcd) as server:
        side = Side(etcdctl, server.start(START_TIMEOUT_S))
        results = {}
        for name, args, stdin in COMMANDS:
            done = side.run(args, stdin)
            side.note_lease(done.stdout)
            results[name] = {"exit code": done.returncode, "stdout": Text(side.normal(done.stdout).decode("latin-1")),
                             "error": side.error(done.stderr).decode("latin-1")}
        results["watch"] = {"stdout": watched(etcdctl, server)}
    return results


@pytest.fixture(scope="module")
def reference():
    etcdctl, etcd = original("PEER_ETCDCTL"), original_etcd()
    if release(etcdctl, "version") != release(etcd, "--version"):
        pytest.skip("set PEER_ETCD and PEER_ETCDCTL to programs of the same release, such as 3.5")
    results = run_all(etcdctl, etcd)
    assert results["get"]["stdout"] == "a\n1\n" and results[f"{USER} get open/a"]["stdout"] == "open/a\n1\n"
    return results


def check(suite, results, reference):
    comparison = Comparison(suite, release(original_etcd(), "--version"))
    for name, result in results.items():
        comparison.add(name, result, reference[name])
    comparison.check()


def test_their_etcdctl_against_our_server(reference):
    check("their etcdctl, our server", run_all(original("PEER_ETCDCTL"), etcd_binary()), reference)


def test_our_etcdctl_against_their_server(reference):
    check("our etcdctl, their server", run_all(our_etcdctl(), original_etcd()), reference)
