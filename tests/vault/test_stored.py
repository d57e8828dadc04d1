"""Stores as a server left them on disk: they open, with what they hold."""
import json
import lzma
import os
import pathlib
import struct
import subprocess
import tarfile

import pytest

from harness.oidc_provider import Provider
from harness.ring import program
from harness.vault import VaultServer
from harness.vault_nodes import Node, active
from harness.wait import until
from test_snapshot import put_back

STORES = pathlib.Path(__file__).parent / "stores"
# The unseal key and the root token of the throw-away vault that etcd-1 and snapshot-1 come from.
KEY_0_3, TOKEN_0_3 = "8f06f2c9d46684cfc84e742cda8a33cdf71c8fd94c99ce204a893ce4a3dc7016", "hvs.6Ohj7cw9uaoOqf5By4tB9LpL"


def start_on(server, name):
    server.storage.mkdir(mode=0o700, parents=True)
    packed = (STORES / f"{name}.db.xz").read_bytes()
    (server.storage / "store.db").write_bytes(lzma.decompress(packed))
    return server.start()


def test_a_store_without_its_last_free_pages_opens():
    """Killed while writers and deleters met in one commit: LMDB counts 15 pages, 13 were written."""
    with VaultServer() as server:
        server.keys = ["b545caf1704195247bea292ef899a8197eff3d3bbee7056dcd58d4129ce3e52b"]
        server.threshold = 1
        server.root_token = "hvs.XRunsLLXD5ORqImeuoAGq1tz"
        start_on(server, "free_pages_missing").unseal()
        client = server.client
        assert client.must(client.read("flat/kept"), 200).data == {"n": 1}
        client.must(client.write("flat/more", n=2))
        server.restart()
        assert server.client.read("flat/more").data == {"n": 2}


def test_a_store_of_format_1_opens_whole(tmp_path):
    """Made by the first version that others may have: secrets, keys, policies, tokens and users."""
    (tmp_path / "clock").write_bytes(struct.pack("q", 1798100000))  # The stored token expires a month after this time.
    env = dict(LD_PRELOAD=program("rkt-clock.so"), STOPPED_CLOCK_FILE=str(tmp_path / "clock"),
               ASAN_OPTIONS=os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0")
    with VaultServer(env=env) as server:
        server.keys = ["537141ebdbf9482ad1fe5f53915e05546302667245df3b29c06648ef2be0d089"]
        server.threshold = 1
        server.root_token = "hvs.erFDcyLQupgosmm5KX4q6CfN"
        start_on(server, "version-1").unseal()
        c = server.client
        assert c.must(c.read("flat/a"), 200).data == {"bar": "bacon"}
        assert c.must(c.read("secret/data/app"), 200).data["data"] == {"password": "second"}
        assert c.must(c.read("secret/data/app", version=1), 200).data["data"] == {"password": "first"}
        plain = c.write("transit/decrypt/k", ciphertext="vault:v1:AW1SQGKmcaknRsDuwrD5JSQDu48ZnayTM2jvE0GbG7+U")
        assert c.must(plain).data["plaintext"] == "aGVsbG8="
        assert "BEGIN CERTIFICATE" in c.must(c.read("pki/cert/58:6c:6b:8a:16:a3:6e:7a:e1:97:86:91:bb:3a:97:64:95:92:f8:c2"),
                                             200).data["certificate"]
        ann = c.must(c.write("auth/userpass/login/ann", password="hello")).auth
        assert "reader" in ann["policies"]
        for token in (ann["client_token"], "hvs.VedjcEmvauuDm1fqVmcr9s2gAe92Cse"):
            assert c.read("flat/a", by=token).data == {"bar": "bacon"}
            assert c.write("flat/a", {"bar": "x"}, by=token).status == 403
        provider = Provider(server, "app", assignments="allow_all")
        assert "id_token" in provider.tokens(by=ann["client_token"])


def test_a_raft_member_of_format_1_opens_whole(raft):
    """The standby of two voters, killed after writes, a delete and a rotation."""
    node = raft.new("n2")
    node.keys = ["29ac3adbebc21ed0accb014a0816589a9aeb6bd3c7712fd81130b60c6a09766b"]
    node.threshold = 1
    node.root_token = "hvs.285OSUYGYUl044U11Xk8Um3z"
    with tarfile.open(STORES / "raft-member-1.tar.xz") as packed:
        packed.extraction_filter = getattr(tarfile, "tar_filter", None)
        packed.extractall(node.storage)
    (node.storage / "raft/peers.json").write_text(json.dumps([{"id": "n2", "address": f"127.0.0.1:{node.cluster_port}"}]))
    node.start().unseal()
    assert [node.get(f"kv/k{i}") for i in range(5)] == [None] + [{"x": i} for i in range(1, 5)]
    assert node.get("kv/last") == {"x": "rotated"} and node.members() == {"n2": True}


@pytest.mark.parametrize("name, state, later", [("n1", "restored", None), ("n2", "restored", None), ("n3", "old", {"x": 1})],
                         ids=["committed", "logged", "only staged"])
def test_a_staged_restore_of_format_1_is_applied_if_the_log_has_it(raft, name, state, later):
    """Three voters were killed in a restore: the leader n1 before it renamed its staged file, n2 before it opened its own, and n3
    before it had logged the batch. Three records of zeros made the snapshot large enough."""
    node = raft.new(name)
    node.storage.mkdir(mode=0o700, parents=True)
    subprocess.run(["tar", "-xf", STORES / "raft-staged-1.tar.xz", "-C", node.storage, "--no-same-owner", "--strip-components=1", name], check=True)
    (node.storage / "raft/peers.json").write_text(json.dumps([{"id": name, "address": f"127.0.0.1:{node.cluster_port}"}]))
    unseal_with(node.start(), "71992147280ffed56584910b013a900512fd838150125073a6f0b07d5df97af1", "hvs.VwGj2K28gUpHUbGKBxH4TGjL")
    assert (node.get("kv/state"), node.get("kv/later")) == ({"x": state}, later)
    until(lambda: not any(node.storage.glob("store.db.staged-*")))
    node.put("kv/after", x=2)


def restore_etcd(etcd, name, directory):
    """Unpacks the sample into the directory, and starts etcd with the snapshot in it."""
    subprocess.run(["tar", "-xf", STORES / f"{name}.tar.xz", "-C", directory], check=True)
    subprocess.run([program("etcdutl"), "snapshot", "restore", directory / "etcd.db", "--data-dir", etcd.data_dir], check=True)
    return etcd.start()


def unseal_with(server, key, root_token):
    server.keys, server.threshold, server.root_token = [key], 1, root_token
    server.close_clients()
    return server.unseal()


def test_what_release_0_3_has_stored_in_etcd_opens_whole(new_server, tmp_path):
    """After a rotation, one secret was overwritten and another was deleted."""
    with Node(restore_etcd(new_server(), "etcd-1", tmp_path).url) as node:
        c = active(unseal_with(node.start(), KEY_0_3, TOKEN_0_3)).client
        assert c.must(c.list("kv"), 200).data["keys"] == ["a"] and c.read("kv/a").data == {"x": 2}
        assert c.read("sys/key-status").data["term"] == 2
        c.must(c.write("kv/b", x=3))


def test_a_snapshot_of_release_0_3_is_restored(fresh):
    """It was taken before that rotation. Only the second restore can verify the sealed checksums, because it has their key."""
    snapshot = (STORES / "snapshot-1.tar.gz").read_bytes()
    fresh.client.must(put_back(fresh.client, snapshot, "-force"), 204)
    c = unseal_with(fresh, KEY_0_3, TOKEN_0_3).client
    c.must(c.delete("kv/a"))
    c.must(put_back(c, snapshot), 204)
    assert [c.read(f"kv/{name}").data for name in ("a", "gone")] == [{"x": 1}, {"x": 0}]


def test_a_pending_journal_of_format_1_takes_effect(new_server, tmp_path):
    """The node revoked a token while etcd was full, and was killed. So only its file in state/ has the revocation."""
    etcd = restore_etcd(new_server(), "etcd-journal-1", tmp_path)
    assert not etcd.api.Range(key=b"/vault/state/last").kvs
    with Node(etcd.url, env={"STATE_DIRECTORY": str(tmp_path / "state")}) as node:
        unseal_with(node.start(), "53e6f93375c9e7f76f709c6e6f9f37b2fbc63bca04474707a0984ee295013c35", "hvs.fuoyz2vgJBr2Z9c0vwtGdbVh")
        c = active(node).client
        assert c.read("kv/a").data == {"x": 1}
        assert c.read("kv/a", by="hvs.pUuEasW2DCIOIVNhI6rjIjCX").status == 403
