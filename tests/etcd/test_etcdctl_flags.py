"""Where etcdctl's flags may stand, and how it proves who it is."""
import json
import urllib.request
from concurrent import futures

import grpc
import pytest

from harness.ctl import Ctl, our_etcdctl
from harness.marks import needs_ours

pytestmark = needs_ours
PATIENCE = ["--dial-timeout=15s", "--command-timeout=15s"]


@pytest.fixture
def ours(shared):
    return Ctl(shared, our_etcdctl(), PATIENCE)


@pytest.mark.parametrize("line", ["--consistency=s get k", "--consistency s get k", "--prefix=true get k", "--hex=false --rev 0 get k",
                                  "-w simple get k", "-wsimple get k", "--insecure-discovery get k", "get -- k", "--max-mod-rev=-1 get k"])
def test_flags_may_stand_before_the_command(ours, line):
    ours("put", "k", "v")
    assert ours(*line.split()) == "k\nv\n"


def test_flags_may_stand_between_the_words_of_a_command(ours):
    assert json.loads(ours("member", "-w", "json", "list"))["members"]


@pytest.mark.parametrize("line", ["endpoint --cluster health", "endpoint --cluster status", "endpoint --cluster hashkv"])
def test_the_flag_cluster_may_follow_the_group(ours, shared, line):
    assert [row["Endpoint" if "health" not in line else "endpoint"] for row in json.loads(ours("-w", "json", *line.split()))] == [shared.url]


def test_an_unknown_flag_that_hides_the_command_is_an_error(ours):
    done = ours.run("alarm", "--all", "disarm")
    assert done.returncode == 1 and "--all" in done.stderr
    assert "alarm disarm" in ours("alarm") and "alarm disarm" in ours("alarm", "--help")


def test_endpoints_may_have_blanks_and_a_last_comma(ours, shared):
    assert len(ours.lines(f"--endpoints={shared.url}, {shared.url},", "endpoint", "health")) == 3


def test_max_request_bytes_limits_what_is_sent(ours):
    assert ours("--max-request-bytes=10", "put", "small", "v") == "OK\n"
    assert "larger than max" in ours.run("--max-request-bytes=10", "put", "large", "v" * 10).stderr
    assert ours("get", "large") == ""


def test_options_lists_the_global_flags(ours):
    assert "--endpoints" in ours("options")


def test_a_given_token_is_used_instead_of_a_login(new_server):
    s = new_server(args=["--bcrypt-cost=4"]).start()
    ctl = Ctl(s, our_etcdctl(), PATIENCE)
    for line in ("user add root:secret", "user grant-role root root", "auth enable"):
        ctl(*line.split())
    with urllib.request.urlopen(s.url + "/v3/auth/authenticate", b'{"name": "root", "password": "secret"}') as response:
        token = json.load(response)["token"]
    assert ctl(f"--auth-jwt-token={token}", "--user=nobody", "put", "k", "v") == "OK\n"
    assert "invalid auth token" in ctl.run("--auth-jwt-token=wrong", "put", "k", "v").stderr


def test_a_request_without_a_login_is_repeated_while_roles_change():
    """A user who is known by a certificate has no password with which to log in again."""
    refusals = iter(range(20))

    def put(request, context):
        if next(refusals, None) is not None:
            context.abort(grpc.StatusCode.INVALID_ARGUMENT, "etcdserver: revision of auth store is old")
        return b""
    server = grpc.server(futures.ThreadPoolExecutor(1), [
        grpc.method_handlers_generic_handler("etcdserverpb.KV", {"Put": grpc.unary_unary_rpc_method_handler(put)})])
    server.scheme, server.target = "http", f"127.0.0.1:{server.add_insecure_port('127.0.0.1:0')}"
    server.start()
    try:
        assert Ctl(server, our_etcdctl(), PATIENCE)("put", "k", "v") == "OK\n"
    finally:
        server.stop(None).wait()


def test_hex_prints_the_ids_of_fields_in_hexadecimal(ours, shared):
    header = shared.api.LeaseGrant(ID=0xabc, TTL=1000).header
    shared.api.Put(key=b"leased", lease=0xabc)
    lines = ours.lines("get", "leased", "--hex", "-w", "fields")
    assert {f'"ClusterID" : {header.cluster_id:x}', f'"MemberID" : {header.member_id:x}', '"Lease" : 0000000000000abc'} <= set(lines)


def test_disarming_nothing_still_prints_json(ours):
    assert ours.json("alarm", "disarm") == {}


def test_a_lock_without_a_ttl_gets_the_default(ours):
    assert ours("lock", "--ttl=0", "name", "echo", "held") == "held\n"


def test_keep_alive_ends_at_once_if_it_cannot_print(ours, shared):
    shared.api.LeaseGrant(ID=0xdef, TTL=1000)
    assert ours.run("lease", "keep-alive", "def", "-w", "table").returncode == 4


@pytest.mark.slow
def test_a_check_spares_existing_keys_and_cleans_up_as_it_is_told(fresh):
    ours = Ctl(fresh, our_etcdctl(), PATIENCE)
    kept = fresh.api.Put(key=b"used/k").header.revision
    for check in "perf", "datascale":
        done = ours.run("check", check, "--prefix=used/")
        assert done.returncode == 3 and 'prefix "used/" has keys' in done.stderr
    said = ours.run("check", "perf", "--prefix=use/", "--duration=1s", "--auto-compact", "--auto-defrag").stdout  # It may be too slow.
    left = fresh.api.Range(key=b"\0", range_end=b"\0")
    assert [(kv.key, kv.mod_revision) for kv in left.kvs] == [(b"used/k", kept)]
    assert f"Compacted with revision {left.header.revision}\n" in said and "Defragmented" in said
    assert "compacted" in ours.run("get", "used/k", f"--rev={kept}").stderr


@pytest.mark.parametrize("command, words", [("false", "exit status 1"), ("/no/such/program", "exec: ")])
def test_a_watch_ends_when_its_command_fails(api, ours, key, command, words):
    done = ours.run("watch", key.decode(), f"--rev={api.Put(key=key).header.revision}", "--", command)
    assert done.returncode == 1 and f'command "{command}" error ({words}' in done.stderr
