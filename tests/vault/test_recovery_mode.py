"""vault server -recovery, by the steps of Vault's runbook."""
import json
import shutil
import subprocess

import pytest

from harness.transit_seal import seal_block, serve_keys
from harness.vault_nodes import active
from harness.vault_source import run_export
from harness.wait import until
from test_raft_repair import init_with_recovery_key

GENERATE = "sys/generate-recovery-token"


def restart(server, *args):
    server.stop()
    server.args = list(args)
    return server.start()


def recover(server):
    """Returns the recovery token."""
    def generate(*args):
        return json.loads(subprocess.check_output([server.binary, "operator", "generate-root", "-recovery-token", "-format=json", *args],
                                                  env={"VAULT_ADDR": server.url, "HOME": str(server.dir)}))
    restart(server, "-recovery")
    otp = generate("-generate-otp")["otp"]
    nonce = generate("-init", f"-otp={otp}")["nonce"]
    last = [generate(f"-nonce={nonce}", key) for key in server.keys[:server.threshold]][-1]
    return generate(f"-decode={last['encoded_token']}", f"-otp={otp}")["token"]


def give_wrong_share(server):
    c = restart(server, "-recovery").client
    refusal = c.must(c.write(f"{GENERATE}/update", key="ab" * 32, nonce=c.write(f"{GENERATE}/attempt").json["nonce"]), 400)
    assert list(refusal.json) == ["errors"] and c.read("sys/seal-status").json["sealed"]


def test_a_broken_audit_device_is_removed_and_nothing_else_is_served(new_vault, tmp_path):
    v = new_vault().start().init_and_unseal(3, 2)
    assert v.client.read(f"{GENERATE}/attempt").status == 404
    v.client.must(v.client.write("sys/audit/file", type="file", options={"file_path": str(tmp_path / "log")}))
    (tmp_path / "log").unlink()
    (tmp_path / "log").mkdir()
    earlier, token, c = recover(v), recover(v), v.client
    assert [c.list("sys/raw/core", by=by).status for by in ("", v.root_token, earlier, token)] == [403, 403, 403, 200]
    assert {c.read(path, by=by).status for path in ("sys/health", "sys/mounts", "auth/token/lookup-self") for by in (token, v.root_token)} == {404}
    assert "already unsealed" in c.write(f"{GENERATE}/attempt").text
    c.must(c.delete("sys/raw/core/audit", by=token))
    assert restart(v).unseal().client.read("sys/audit").data == {}


def test_an_auto_seal_waits_for_the_recovery_keys(new_vault, fresh):
    v = init_with_recovery_key(new_vault(settings=seal_block(serve_keys(fresh, "k"), "k")).start())
    give_wrong_share(v)
    token = recover(v)
    v.client.must(v.client.list("sys/raw/core", by=token))


@pytest.mark.slow
def test_a_raft_node_becomes_the_only_member_once_the_shares_are_right(raft):
    first, second = raft.voters(2)
    first.put("kv/a", x=1)
    give_wrong_share(first)
    assert len(restart(first).unseal().members()) == 2
    second.stop()
    token = recover(first)
    first.client.must(first.client.write("sys/raw/note", by=token, value="1"))
    assert active(restart(first).unseal()).members() == {first.node_id: True}
    shutil.rmtree(second.storage)
    assert second.start().join(first).get("kv/a") == {"x": 1}


@pytest.mark.slow
def test_the_others_serve_until_the_recovered_node_does(raft, tmp_path):
    first, _, third = raft.voters()
    recover(third)
    first.put("kv/a", x=1)
    first.stop()
    assert "Unless it was the last active one" in run_export(first, tmp_path / "out", first.keys, "-dry-run").stdout
    first.start().unseal().put("kv/a", x=2)
    restart(third).unseal()
    until(lambda: (first.storage / "raft/superseded").exists())
    first.stop()
    assert "all changes since the cluster was recovered" in run_export(first, tmp_path / "out", first.keys, "-dry-run").stdout


@pytest.mark.slow
def test_a_node_on_etcd_writes_once_it_has_the_lock(join):
    node = join()
    token = recover(node)
    until(lambda: node.client.write("sys/raw/note", by=token, value="1").status == 204)
