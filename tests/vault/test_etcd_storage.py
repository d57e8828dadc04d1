"""storage "etcd": what is stored, how it is moved, and what standbys show. test_etcd_failover.py has the faults."""
import concurrent.futures
import json
import re
import socket
import subprocess

import grpc
import pytest

from harness.api import Api
from harness.pki import Pki
from harness.ports import free_port
from harness.process import memory_kib
from harness.server import Server, peer_binary
from harness.transit_seal import seal_block, serve_keys
from harness.vault import vault_binary
from harness.vault_nodes import active, etcd_block, stored_bytes
from harness.wait import until


def cli(node, *words):
    return subprocess.run([vault_binary(), *words], env={"VAULT_ADDR": node.url, "VAULT_TOKEN": node.root_token or ""},
                          capture_output=True, text=True, check=False, timeout=120)


def put(node, path, **fields):
    node.client.must(node.client.write(path, **fields))


def names(etcd, below):
    return [kv.key.decode() for kv in etcd.api.Range(key=f"/vault/{below}/".encode(), range_end=f"/vault/{below}0".encode(),
                                                      keys_only=True).kvs]


def refusal(node):
    """What a server says that does not start."""
    assert node.spawn().process.wait(60) == 1
    return node.log


def test_a_standby_redirects_and_says_who_leads(join):
    first, second = join(), join()
    assert active(first, second) is first
    answer = second.client.raw("POST", "/v1/kv/a%20b?x=1", b"{}")
    assert (answer.status, answer.headers["Location"], answer.body) == (307, f"{first.url}/v1/kv/a%20b?x=1", b"")
    assert [second.health(), second.health(standbyok="true"), second.health(standbycode=203)] == [429, 200, 203]
    assert second.client.read("sys/health").json["standby"] and not first.client.read("sys/health").json["standby"]
    assert [n.client.read("sys/leader").json["is_self"] for n in (first, second)] == [True, False]
    assert "cannot seal when in standby mode" in second.client.write("sys/seal").errors[0]

    assert cli(second, "write", "kv/a", "x=1").returncode == 0
    assert first.client.read("kv/a").data == {"x": "1"}
    status = " ".join(cli(second, "status").stdout.split())
    assert "HA Mode standby" in status and f"Active Node Address {first.url}" in status and "Storage Type etcd" in status
    until(lambda: len(first.client.read("sys/ha-status").data["nodes"]) == 2)
    nodes = json.loads(cli(second, "operator", "members", "-format=json").stdout)["Nodes"]
    assert {n["api_address"]: n["active_node"] for n in nodes} == {first.url: True, second.url: False}
    assert {(n["echo_duration_ms"], n["clock_skew_ms"]) for n in nodes} == {(0, 0)}
    assert re.search(r"T\d\d:\d\d:\d\dZ$", cli(second, "operator", "members").stdout, re.MULTILINE)


@pytest.mark.parametrize("how", ["step-down", "seal", "stop"])
def test_the_lock_is_handed_over_without_its_timeout(join, how):
    first, second = join(), join()
    put(first, "kv/a", x=1)
    until(lambda: len(first.client.read("sys/ha-status").data["nodes"]) == 2)
    if how == "stop":
        assert first.stop() == 0
    else:
        put(first, f"sys/{how}")
    # A node that stepped down takes the lock again if the other stands still for 10 seconds.
    until(lambda: second.health() == 200 or (first.health() == 200 and put(first, "sys/step-down")))
    assert active(second).client.read("kv/a").data == {"x": 1}
    assert first.health() == {"step-down": 429, "seal": 503, "stop": None}[how]


def test_a_node_alone_is_active_again_after_it_stepped_down_or_was_sealed(join):
    node = join()
    put(node, "sys/step-down")
    until(lambda: node.log.count("this node is active") == 2)
    active(node).seal()
    assert node.client.read("sys/leader").errors == ["Vault is sealed"]
    short = active(node.unseal()).token("default", ttl="1s")["accessor"]
    until(lambda: short not in node.client.list("auth/token/accessors").data["keys"])


def test_nodes_may_share_the_address_of_a_load_balancer(join, new_node):
    first = join()
    first.stop()
    first.settings = 'api_addr = "balancer.invalid:8200/ignored"'
    first.start().unseal()
    until(lambda: first.health() == 200)
    second = new_node(settings=first.settings).start().knows(first).unseal()
    assert until(lambda: second.client.read("kv/a").headers["Location"]) == "https://balancer.invalid:8200/v1/kv/a"


def test_without_ha_a_second_server_waits_for_the_lock(join):
    first, second = join(), join(block={"ha_enabled": "false"})
    answer = second.client.write("kv/a", x=1)
    assert answer.status == 503 and "several nodes need ha_enabled" in answer.errors[0]
    first.stop()
    until(lambda: second.health() == 200)
    put(second, "kv/a", x=1)
    assert second.client.read("sys/leader").json["ha_enabled"] is False


def test_only_one_of_several_initializations_counts(new_node):
    nodes = [new_node().start() for _ in range(3)]
    with concurrent.futures.ThreadPoolExecutor() as pool:
        answers = list(pool.map(lambda n: n.client.write("sys/init", secret_shares=1, secret_threshold=1), nodes))
    assert sorted(a.status for a in answers) == [200, 400, 400]
    (key,) = next(a for a in answers if a.status == 200).json["keys"]
    assert [n.client.write("sys/unseal", key=key).json["sealed"] for n in nodes] == [False] * 3


def test_standbys_follow_rotation_and_rekey(join):
    def shares_id(node):
        return node.client.read("sys/health", check_states="true").json["shares_id"]

    first, second = join(), join()
    for _ in range(2):
        before = shares_id(first)
        put(first, "sys/rotate")
        assert shares_id(first) == before
        nonce = first.client.write("sys/rekey/init", secret_shares=1, secret_threshold=1).json["nonce"]
        first.keys = first.client.write("sys/rekey/update", key=first.keys[0], nonce=nonce).json["keys"]
        until(lambda: shares_id(second) == shares_id(first))
        assert shares_id(first) != before
    put(first, "kv/a", x=1)
    first.stop()
    assert active(second).client.read("kv/a").data == {"x": 1}
    put(second, "sys/rotate")
    assert second.client.read("sys/key-status").data["term"] == 4


def test_nodes_with_a_transit_seal_open_by_themselves(new_node, fresh):
    seal = seal_block(serve_keys(fresh, "k"), "k")
    nodes = [new_node(settings=seal).start() for _ in range(2)]
    nodes[0].client.must(nodes[0].client.write("sys/init", recovery_shares=1, recovery_threshold=1))
    active(*nodes)


def test_a_seal_is_migrated_only_while_no_node_is_active(join, new_node, fresh):
    first = join()
    changed = new_node(settings=seal_block(serve_keys(fresh, "k"), "k")).start().knows(first)
    assert "stop all nodes" in changed.client.write("sys/unseal", key=first.keys[0], migrate=True).errors[0]
    waiting = new_node(settings=changed.settings).start()
    first.stop()
    put(changed, "sys/unseal", key=first.keys[0], migrate=True)
    active(changed, waiting)


def test_large_batches_and_snapshots_reach_old_and_new_nodes(etcd, join):
    first, second = join(), join()
    values = {f"kv/{i}": str(i) * 3_000_000 for i in range(4)}
    for path, value in values.items():
        put(first, path, v=value)
    until(lambda: "/vault/state/snapshot" in names(etcd, "state"))
    assert "/vault/log/0000000000000001" not in names(etcd, "log")
    third = join()
    first.stop()
    rest = [second, third]
    while rest:
        leader = active(*rest)
        assert {path: leader.client.read(path).data["v"] for path in values} == values
        leader.stop()
        rest.remove(leader)


@pytest.mark.slow
def test_deleted_data_leaves_etcd_without_further_writes(etcd, join):
    node = join()
    for i in range(4):
        put(node, f"kv/{i}", v="x" * 3_000_000)
    until(lambda: "/vault/state/snapshot" in names(etcd, "state"))
    for i in range(4):
        node.client.must(node.client.delete(f"kv/{i}"))
    until(lambda: stored_bytes(etcd) < 5_000_000)


@pytest.mark.slow
@pytest.mark.no_sanitizer(reason="a sanitizer keeps freed memory")
def test_a_new_node_does_not_hold_the_snapshot_in_memory(join):
    def peak_mb(node):
        return memory_kib(node.pid, "VmHWM") >> 10

    first = join()
    for i in range(1600):
        put(first, f"kv/{i}", v="v" * 100_000)
    second = join()
    assert peak_mb(second) < 80
    first.stop()
    assert len(active(second).client.list("kv").data["keys"]) == 1600


def test_etcd_holds_no_secret_and_no_address(etcd, join):
    node = join()
    put(node, "kv/a", password="never-in-the-clear")
    stored = b"".join(kv.key + kv.value for kv in etcd.api.Range(key=b"/", range_end=b"0").kvs)
    assert b"logical/" in stored
    assert not any(text.encode() in stored for text in ("never-in-the-clear", node.root_token, node.target))


def test_a_damaged_log_is_not_taken_for_an_empty_one(etcd, join, new_node):
    join().stop()
    etcd.api.DeleteRange(key=b"/vault/log/0000000000000002")
    assert "/vault/log/0000000000000002 is missing or damaged" in refusal(new_node())


def test_the_keys_of_hashicorp_vault_are_not_taken_for_an_empty_storage(etcd, new_node):
    etcd.api.Put(key=b"/team/vault/core/keyring", value=b"x")
    assert "vault operator import" in refusal(new_node(block={"path": "team/vault"}))


def test_a_server_waits_for_etcd_at_its_start(etcd, new_node, tmp_path):
    etcd.stop()
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(str(tmp_path / "notify"))
        manager.settimeout(60)
        node = new_node(block={"request_timeout": "1s"}, env={"NOTIFY_SOCKET": str(tmp_path / "notify")}).spawn()
        assert b"EXTEND_TIMEOUT_USEC=" in manager.recv(999)
    until(lambda: "waiting for etcd" in node.log)
    assert node.health() is None
    etcd.start()
    until(lambda: node.health() == 501)


def test_the_first_address_may_be_down(etcd, join):
    put(join(f"http://127.0.0.1:{free_port()}, {etcd.url}"), "kv/a", x=1)


@pytest.mark.parametrize("block, said", [
    ({"etcd_api": "v2"}, 'etcd_api must be "v3"'), ({"discovery_srv": "example.invalid"}, "list the members in address"),
    ({"username": "u"}, "username and password go together"), ({"lock_timeout": "0"}, "between 1s and 1h"),
    ({"tls_ca_file": "ca.pem"}, "begin with https://"), ({"ha_enabled": "perhaps"}, "ha_enabled: expected"),
], ids=lambda v: next(iter(v)) if isinstance(v, dict) else "")
def test_wrong_settings_are_refused(new_node, block, said):
    assert said in refusal(new_node(block=block))


@pytest.mark.parametrize("address, warned", [("http://0.0.0.0:8200", True), ("https://[::]:8200", True), ("http://[::1]:8200", False)])
def test_a_wildcard_to_redirect_to_is_named_in_a_warning(new_node, address, warned):
    assert ("api_addr is a wildcard" in new_node(env={"VAULT_API_ADDR": address}).start().log) == warned


def test_tls_and_a_user_who_has_only_the_prefix(new_node, tmp_path):
    pki = Pki(tmp_path)
    cert, key = pki.issue("etcd", "etcd")
    arguments = ["--cert-file", cert, "--key-file", key, "--client-cert-auth", "--trusted-ca-file", pki.ca]
    with Server(args=map(str, arguments), scheme="https") as etcd:
        with Api(etcd.start().target, grpc.ssl_channel_credentials(*(f.read_bytes() for f in (pki.ca, key, cert)))) as api:
            for name in "root", "vault":
                api.RoleAdd(name=name)
                api.UserAdd(name=name, password=f"{name}'s password")
                api.UserGrantRole(user=name, role=name)
            api.RoleGrantPermission(name="vault", perm={"permType": 2, "key": b"/vault/", "range_end": b"/vault0"})
            api.AuthEnable()
        block = {"tls_ca_file": pki.ca, "tls_cert_file": cert, "tls_key_file": key, "username": "vault"}
        assert "authentication failed" in refusal(new_node(etcd.url, block=block, env={"ETCD_PASSWORD": "wrong"}))
        node = new_node(etcd.url, block=block, env={"ETCD_PASSWORD": "vault's password"}).start().init_and_unseal()
        active(node).mount("kv", "kv")
        assert "password" not in node.client.read("sys/config/state/sanitized").text + node.log
        assert node.stop() == 0


@pytest.mark.skipif(not peer_binary(), reason="Debian's etcd-server is not installed")
def test_upstreams_etcd_serves_as_well(join):
    with Server(peer_binary()) as theirs:
        first, second = join(theirs.start().url), join(theirs.url)
        for i in range(3):
            put(first, f"kv/{i}", v="x" * 2_000_000)
        until(lambda: "/vault/state/snapshot" in names(theirs, "state"))
        first.stop()
        assert len(active(second).client.read("kv/2").data["v"]) == 2_000_000
        second.stop()


# ---- moving data ---------------------------------------------------------------------------------


def migrate(tmp_path, source, destination, *flags, **etcd_settings):
    def block(name, where):
        return etcd_block(name, where.url, **etcd_settings) if isinstance(where, Server) else f'{name} "file" {{ path = "{where}" }}\n'
    (tmp_path / "migrate.hcl").write_text(block("storage_source", source) + block("storage_destination", destination))
    done = subprocess.run([vault_binary(), "operator", "migrate", f"-config={tmp_path}/migrate.hcl", *flags], env={},
                          capture_output=True, text=True, check=False, timeout=120)
    return done.returncode, done.stdout + done.stderr


def test_migrate_moves_a_vault_to_etcd_and_back(etcd, new_node, fresh, new_vault, tmp_path):
    fresh.mount("kv", "kv")
    put(fresh, "kv/a", v="x" * 1_000_000)
    assert "in use" in migrate(tmp_path, fresh.storage, etcd)[1]
    fresh.stop()
    assert migrate(tmp_path, fresh.storage, etcd) == (0, "Success! All of the keys have been migrated.\n")
    assert migrate(tmp_path, fresh.storage, etcd) == (2, "Error migrating: the destination is not empty: it holds an initialized vault\n")

    node = active(new_node().start().knows(fresh).unseal())
    put(node, "kv/b", v=len(node.client.read("kv/a").data["v"]))
    back = new_vault()
    assert "stop all nodes" in migrate(tmp_path, etcd, back.storage)[1]
    node.stop()
    assert migrate(tmp_path, etcd, back.storage)[0] == 0
    back.keys, back.threshold, back.root_token = fresh.keys, 1, fresh.root_token
    assert back.start().unseal().client.read("kv/b").data == {"v": 1_000_000}


def test_migrate_names_a_mistyped_key(etcd, fresh, tmp_path):
    fresh.stop()
    assert "unknown key 'pth'" in migrate(tmp_path, fresh.storage, etcd, pth="team")[1]


def test_migrate_takes_the_flags_that_only_tune_upstream(etcd, fresh, tmp_path):
    fresh.stop()
    assert migrate(tmp_path, fresh.storage, etcd, "-max-parallel", "4", "-log-level=debug")[0] == 0


def test_migrate_makes_no_source(etcd, tmp_path):
    code, said = migrate(tmp_path, tmp_path / "mistyped", etcd)
    assert code == 2 and "mistyped/store.db" in said and not (tmp_path / "mistyped").exists()


def test_a_snapshot_is_restored_while_no_node_is_active(join, new_node, tmp_path):
    node = join()
    put(node, "kv/a", x=1)
    (tmp_path / "snap").write_bytes(node.client.read("sys/storage/raft/snapshot").body)
    put(node, "kv/a", x=2)
    assert "vault server -restore" in node.client.raw("POST", "/v1/sys/storage/raft/snapshot", b"x").errors[0]
    restore = {"args": [f"-restore={tmp_path}/snap"]}
    assert "stop or seal all nodes" in refusal(new_node(**restore))
    node.seal()
    until(lambda: new_node(**restore).spawn().process.wait(60) == 0)
    assert active(node.unseal()).client.read("kv/a").data == {"x": 1}
