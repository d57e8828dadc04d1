"""The procedures of HashiCorp's and OpenBao's manuals, in their order of steps and with their forms of commands, in a shell."""
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import tarfile

import pytest

from harness.transit_seal import seal_block, serve_keys
from harness.vault_nodes import active
from harness.vault_raft import by_role
from harness.wait import until

CURL = 'curl -sS --fail-with-body --header "X-Vault-Token: $VAULT_TOKEN"'


def environment(node):
    return {"PATH": f"{pathlib.Path(node.binary).parent}:{os.environ['PATH']}", "HOME": str(node.dir), "VAULT_ADDR": node.url,
            "VAULT_TOKEN": node.root_token or "", "KEYS": " ".join(node.keys[:node.threshold])}


def sh(node, script, code=0):
    """Runs the script in the node's directory. Returns both outputs, with single blanks."""
    done = subprocess.run(["bash", "-euo", "pipefail", "-c", script], env=environment(node), cwd=node.dir, text=True, timeout=120,
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    assert done.returncode == code, done.stdout
    return " ".join(done.stdout.split())


def unseal(node, flags=""):
    sh(node, f"for key in $KEYS; do vault operator unseal {flags} $key; done")
    return node


def restart(node, *args):
    node.stop()
    node.args = list(args)
    return node.start()


def join(node, leader):
    assert "Joined true" in sh(node.start().knows(leader), f"vault operator raft join {leader.url}")
    unseal(node)
    until(lambda: leader.members().get(node.node_id))


def has_secret(node):
    return sh(node, "vault kv get -field=x kv/a") == "1"


@pytest.fixture
def three(raft):
    nodes = raft.voters()
    nodes[0].put("kv/a", x=1)
    return nodes


@pytest.mark.slow
@pytest.mark.parametrize("save, restore", [
    ("vault operator raft snapshot save backup.snap", "vault operator raft snapshot restore -force backup.snap"),
    (f"{CURL} $VAULT_ADDR/v1/sys/storage/raft/snapshot >backup.snap",
     f"{CURL} --request POST --data-binary @backup.snap $VAULT_ADDR/v1/sys/storage/raft/snapshot-force")], ids=["cli", "api"])
def test_backup_and_restore_into_a_new_cluster(raft, save, restore):
    old, new = raft.first(), raft.voters()
    sh(old, f"vault kv put kv/a x=1; {save}; vault operator raft snapshot inspect backup.snap; cp backup.snap {new[0].dir}")
    sh(new[0], restore)
    until(lambda: [node.health() for node in new] == [503] * 3)
    assert all(map(has_secret, by_role(*(unseal(node.knows(old)) for node in new))))


@pytest.mark.slow
def test_upgrade_the_standbys_first(three):
    for node in reversed(three):
        node.settings = 'reported_version = "2.0.2"'
        assert re.search("Version 2.0.2 .* HA Mode standby", sh(unseal(restart(node)), "vault status"))
        assert has_secret(active(*three))
    until(lambda: sh(three[0], "vault operator members -format=json | jq -r '.Nodes[].version'") == "2.0.2 2.0.2 2.0.2")


@pytest.mark.slow
def test_replace_a_node(three):
    leader, _, broken = three
    broken.kill()
    assert "Peer removed successfully!" in sh(leader, f"vault operator raft remove-peer {broken.node_id}")
    assert broken.node_id not in sh(leader, "vault operator raft list-peers")
    sh(broken, "rm -r storage/*")
    join(broken, leader)
    until(lambda: "Healthy: true Failure Tolerance: 1" in sh(leader, "vault operator raft autopilot state -format=pretty"))


@pytest.mark.slow
def test_recover_from_a_lost_quorum(three, raft):
    survivor = three[2]
    until(lambda: len({node.client.read("sys/leader").json["raft_applied_index"] for node in three}) == 1)
    for node in three[:2]:
        node.kill()
    survivor.stop()
    address = f"127.0.0.1:{survivor.cluster_port}"
    (survivor.storage / "raft/peers.json").write_text(json.dumps([{"id": survivor.node_id, "address": address, "non_voter": False}]))
    assert sh(unseal(survivor.start()), "vault operator raft list-peers").endswith(f"- {survivor.node_id} {address} leader true")
    join(raft.new(), survivor)
    assert has_secret(raft.nodes[-1])


@pytest.mark.slow
def test_recovery_mode_on_the_node_with_the_highest_index(three):
    leader, *others = three
    others[1].stop()
    sh(leader, "vault write sys/quotas/rate-limit/tight path=kv/ rate=1 interval=1h")
    others[0].stop()
    indexes = [int(re.search(r"Raft Applied Index (\d+)", sh(restart(node), "vault status", 2))[1]) for node in three]
    assert max(indexes) == indexes[0] > indexes[2]
    restart(leader, "-recovery")
    assert "Recovery Mode: true" in leader.log
    sh(leader, """otp=$(vault operator generate-root -generate-otp -recovery-token)
        nonce=$(vault operator generate-root -init -otp=$otp -recovery-token | awk '/^Nonce/ {print $2}')
        encoded=$(vault operator generate-root -nonce $nonce -recovery-token $KEYS | awk '/^Encoded Token/ {print $3}')
        VAULT_TOKEN=$(vault operator generate-root -decode=$encoded -otp=$otp -recovery-token)
        vault list sys/raw/sys | grep quotas
        vault delete sys/raw/sys/quotas""")
    unseal(restart(leader))
    for node in others:
        node.stop()
        shutil.rmtree(node.storage)
        join(node, leader)
    assert all(has_secret(node) and has_secret(node) for node in by_role(*three))


@pytest.mark.slow
@pytest.mark.parametrize("command", ["rekey", "rotate-keys"])
def test_rekey_with_verification_and_rotate(three, command):
    keys = sh(three[1], f"""rekey="vault operator {command} -format=json"
        nonce=$($rekey -init -key-shares=3 -key-threshold=2 -verify | jq -r .nonce)
        echo $KEYS | $rekey -nonce=$nonce - >new
        for key in $(jq -r '.keys_base64[:2][]' new); do $rekey -verify -nonce=$(jq -r .verification_nonce new) $key >/dev/null; done
        jq -r '.keys_base64[1:][]' new""").split()
    assert "Key Term 2" in sh(three[1], "vault operator rotate >/dev/null; vault operator key-status")
    for node in three:
        node.keys, node.threshold = keys, 2
        unseal(restart(node))
        assert has_secret(active(*three))


def test_generate_a_root_token(new_vault):
    assert "policies [root]" in sh(new_vault().start().init_and_unseal(3, 2), """vault token revoke -self
        vault operator generate-root -init >attempt
        for key in $KEYS; do echo $key | vault operator generate-root -nonce=$(awk '/^Nonce/ {print $2}' attempt) - >result; done
        VAULT_TOKEN=$(vault operator generate-root -decode=$(awk '/^Encoded/ {print $3}' result) -otp=$(awk '/^OTP  / {print $2}' attempt))
        vault token lookup""")


@pytest.mark.slow
def test_migrate_the_seal_to_transit_to_another_key_and_back(three, fresh):
    service = serve_keys(fresh, "a", "b")
    for old, new in (None, "a"), ("a", "b"), ("b", None):
        leader, *standbys = by_role(*three)
        final = seal_block(service, new) if new else ""
        for node in standbys:
            node.settings = final + (seal_block(service, old, disabled="true") if old else "")
            unseal(restart(node), "-migrate")
            active(*three)
        sh(leader, "vault operator step-down")
        successor, standby = by_role(*standbys)
        until(lambda: not any(node.client.read("sys/seal-status").json["migration"] for node in standbys))
        for node in leader, standby, successor:
            node.settings = final
            restart(node)
            if not new:
                unseal(node)
            assert has_secret(active(*three)) and f"- Seal Type {'transit' if new else 'shamir'}" in sh(node, "vault status")


@pytest.mark.slow
def test_migrate_the_storage_from_file_to_raft(fresh, raft):
    sh(fresh, "vault secrets enable kv; vault kv put kv/a x=1")
    fresh.stop()
    node = raft.new().knows(fresh)
    (node.dir / "migrate.hcl").write_text(f'''storage_source "file" {{ path = "{fresh.storage}" }}
        storage_destination "raft" {{ path = "{node.storage}" node_id = "{node.node_id}" }}
        cluster_addr = "http://127.0.0.1:{node.cluster_port}"''')
    assert "no lock" in sh(node, "vault operator migrate -config migrate.hcl -reset") and not node.storage.exists()
    assert "without -start" in sh(node, "vault operator migrate -config migrate.hcl -start logical/fd", 1)
    sh(node, "mkdir storage; vault operator migrate -config migrate.hcl")
    sh(unseal(node.start()), "vault operator raft autopilot set-config -server-stabilization-time 1s")
    join(raft.new(), node)
    assert has_secret(raft.nodes[-1])


def test_rotate_the_audit_log_and_unblock_it(fresh):
    def reload(script):
        before = fresh.log.count("opened audit")
        sh(fresh, f"{script}; kill -HUP {fresh.process.pid}")
        until(lambda: fresh.log.count("opened audit") > before)
    reload("vault audit enable file file_path=$PWD/audit.log; mv audit.log audit.log.1; ln -s /dev/full audit.log")
    assert "Code: 500" in sh(fresh, "VAULT_MAX_RETRIES=0 vault secrets list", 2)
    reload("rm audit.log")
    assert sh(fresh, "vault secrets list >/dev/null; jq -r .request.path audit.log").endswith("sys/mounts sys/mounts")


def test_find_and_revoke_leases(fresh):
    leases = "auth/token/create"
    assert sh(fresh, f"""for i in 1 2 3; do vault token create -policy=default >/dev/null; done
        vault read -field=lease_count sys/leases/count type=irrevocable include_child_namespaces=true; echo
        {CURL} --request GET "$VAULT_ADDR/v1/sys/leases?type=irrevocable&limit=none" | jq .data.lease_count""") == "0 0"
    first, second, third = json.loads(sh(fresh, f"vault list -format=json sys/leases/lookup/{leases}"))
    sh(fresh, f"vault lease lookup {leases}/{first}; vault lease revoke -sync {leases}/{first}; vault lease revoke -force -prefix {leases}/{second}")
    assert json.loads(sh(fresh, f"vault list -format=json sys/leases/lookup/{leases}")) == [third]
    sh(fresh, f"vault lease revoke -prefix {leases}; vault write -f sys/leases/tidy; vault write -f auth/token/tidy")
    until(lambda: fresh.client.list(f"sys/leases/lookup/{leases}").status == 404)


def test_tune_the_ttl_of_leases(fresh):
    role = "auth/approle/role/a"
    login = f"vault write auth/approle/login role_id=a secret_id=$(vault write -f -field=secret_id {role}/secret-id)"
    assert "token_max_ttl is greater" in sh(fresh, f"vault auth enable approle; vault write {role} role_id=a token_ttl=90d token_max_ttl=120d")
    assert re.search("exceeded the effective max_ttl .* token_duration 768h", sh(fresh, login))
    assert "max_lease_ttl 2880h" in sh(fresh, "vault auth tune -max-lease-ttl=120d approle; vault read sys/auth/approle/tune")
    assert "token_duration 2160h" in sh(fresh, login)


def test_change_the_log_level_without_a_restart(fresh):
    level = "vault read -field=core sys/loggers"
    sh(fresh, f"sed -i '/^log_level/s/info/debug/' vault.hcl; kill -HUP {fresh.process.pid}")
    until(lambda: sh(fresh, level) == "debug")
    assert sh(fresh, f"vault write sys/loggers level=error; {level}").endswith(" error")
    assert sh(fresh, f"vault delete sys/loggers; {level}").endswith(" debug")
    sh(fresh, f"sed -i '/^log_level/s/debug/loud/' vault.hcl; kill -HUP {fresh.process.pid}")
    until(lambda: "log level was not reloaded" in fresh.log)
    assert sh(fresh, level) == "debug"


def test_the_signals_that_ask_vault_for_a_dump_do_not_end_the_server(fresh):
    sh(fresh, f"kill -USR1 {fresh.process.pid}; kill -USR2 {fresh.process.pid}")
    until(lambda: fresh.log.count("vault debug") == 2)
    assert "Sealed false" in sh(fresh, "vault status")


def test_diagnose_a_server_that_is_down(new_vault, fresh):
    diagnose, validate = "vault operator diagnose -config vault.hcl", "vault operator validate-config -config vault.hcl"
    server = new_vault(tls=True, settings=seal_block(serve_keys(fresh, "k"), "k"))

    def failures():
        return sh(server, f"""{{ {diagnose} -format=json || true; }} | jq -r '.children[] | select(.status == "fail").name'""")
    server.write_config()
    assert "[ success ] Check Autounseal" in sh(server, diagnose, 1) and not server.storage.exists()
    server.start().stop()
    assert failures() == f"Reach {server.url}"
    server.port = fresh.port
    server.write_config()
    shutil.rmtree(server.storage)
    server.storage.touch()
    os.unlink(server.tls.key)
    fresh.seal()
    assert failures() == f"Reach {server.url} Check Storage Check Listener TLS Create Listeners Check Autounseal Encryption"
    assert "[ success ]" in sh(server, validate)
    assert "[ failure ] Parse Configuration" in sh(server, f"echo 'max_lease_ttl = \"long\"' >>vault.hcl; {validate}", 1)
    assert "[ warning ] Sealed" in sh(fresh, diagnose, 2)


def test_diagnose_takes_what_earlier_releases_took(fresh):
    for flag in "", "-config=", "-config=a,b", "-config=-":
        assert "[ success ] Unsealed" in sh(fresh, f"cp vault.hcl a,b; VAULT_FORMAT=json vault operator diagnose {flag} < <(cat a,b)", 2)


@pytest.mark.slow
@pytest.mark.parametrize("duration", ["2s", "1h"])
def test_debug_ends_although_the_server_hangs(fresh, duration):
    with subprocess.Popen([fresh.binary, "debug", "-output=a", "-compress=false", "-interval=1s", f"-duration={duration}"],
                          env=environment(fresh), cwd=fresh.dir, stdout=subprocess.PIPE) as debug:
        assert b"Starting" in debug.stdout.readline()
        fresh.process.send_signal(signal.SIGSTOP)
        try:
            with pytest.raises(subprocess.TimeoutExpired):
                debug.wait(3)
            if duration == "1h":
                debug.send_signal(signal.SIGINT)
            assert debug.wait(40) == 0  # One request alone would wait for 60 s.
        finally:
            fresh.process.send_signal(signal.SIGCONT)
            debug.kill()
    assert json.loads((fresh.dir / "a/index.json").read_text())["errors"]


def test_diagnose_and_the_log_name_an_audit_device_that_fails(fresh):
    sh(fresh, "mkdir logs; vault audit enable file file_path=$PWD/logs/audit; rm -r logs; vault operator diagnose", 2)
    assert fresh.restart().client.read("sys/mounts").status == 500
    assert "[ failure ] Check Health: no audit device" in sh(fresh, "vault operator diagnose", 1)
    until(lambda: 'error="no audit device is writable"' in fresh.log)


def test_a_certificate_that_was_not_reloaded_is_not_reported_as_reloaded(new_vault):
    server = new_vault(tls=True).start()
    os.unlink(server.tls.key)
    server.process.send_signal(signal.SIGHUP)
    until(lambda: "opened audit and log files" in server.log)
    assert "certificates not reloaded" in server.log and "reloaded certificates" not in server.log


def test_debug_keeps_what_it_has_when_it_is_interrupted(fresh):
    with subprocess.Popen([fresh.binary, "debug", "-output=a.tgz"], env=environment(fresh), cwd=fresh.dir, stdout=subprocess.PIPE) as debug:
        assert b"Starting" in debug.stdout.readline()
        until(lambda: fresh.process.send_signal(signal.SIGHUP) or "reloaded" in (fresh.dir / "a/vault.log").read_text())
        debug.send_signal(signal.SIGINT)
        assert debug.wait() == 0
    with tarfile.open(fresh.dir / "a.tgz") as archive:
        files = {member.name: archive.extractfile(member).read().decode() for member in archive}
    assert fresh.root_token not in str(files) and "reloaded" in files.pop("a/vault.log") and not (fresh.dir / "a").exists()
    parsed = {name: json.loads(text) for name, text in files.items()}
    assert len(parsed) == 8 and all(parsed.values()) and parsed["a/index.json"]["errors"] == []
    assert parsed["a/server_status.json"][0]["seal"]["sealed"] is False and parsed["a/metrics.json"][0]["Gauges"]
    assert "File exists" in sh(fresh, "vault debug -output=a.tgz", 1)


@pytest.mark.slow
def test_debug_lists_what_it_could_not_capture(fresh):
    fresh.seal()
    sh(fresh, "vault debug -duration=2 -interval=1s -compress=false -target=host -target=server-status")
    assert sh(fresh, "cd vault-debug-*; jq -r '.errors[].target' index.json; jq '.[0].health.sealed' server_status.json") == "host true"
    fresh.stop()
    for flag, message in {"-target=all": "no target", "-interval=0": "at least 1s", "": "Error capturing"}.items():
        assert message in sh(fresh, f"vault debug -output=b {flag}", 1) and not list(fresh.dir.glob("b*"))


def test_openbaos_variables_count_only_under_its_name(raft):
    node = raft.first()
    node.put("kv/a", x=1)
    assert sh(node, 'ln -s "$(command -v vault)" bao; BAO_TOKEN=$VAULT_TOKEN VAULT_TOKEN=wrong ./bao kv get -field=x kv/a') == "1"
    assert sh(node, "BAO_TOKEN=wrong vault kv get -field=x kv/a") == "1"
