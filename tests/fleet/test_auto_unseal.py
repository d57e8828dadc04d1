"""With auto-unseal, a lone server returns by itself. The tests build on each other."""
import hashlib
import json
import subprocess
import types

import pytest

from harness.fleet import Fleet, refusal, tpms, wait_problem, wait_ready
from harness.machines import Machines
from harness.pki import Pki
from harness.roster import needs_roster
from harness.unbooted import Unbooted, own_network
from harness.web import Answer, Web

pytestmark = pytest.mark.slow
COPY = "/var/lib/stead-fleet/auto-unseal.json"
PORT_VAULT = 8200


@pytest.fixture(scope="module")
def server():
    with Machines() as machines:
        a = machines.boot("a")
        assert "contradicts --manual-unseal" in refusal(a, "stead init --auto-unseal --manual-unseal")
        a.fleet = Fleet(a, "--services=locksmith --auto-unseal 2>&1")
        yield a


def test_it_returns_after_a_power_cut_and_upgrades_without_keys(server):
    assert "a has no TPM" in server.fleet.output and "read all secrets" in server.fleet.output
    assert server.sh(f"stat -c '%a %U' {COPY}") == "600 root"
    server.fleet.vault(server, "kv put secret/kept v=1")
    server.poweroff()
    server.boot()
    wait_ready(server)
    assert server.fleet.vault(server, "kv get -field=v secret/kept") == "1"
    assert "are healthy" in server.sh("stead upgrade </dev/null")


def test_it_reboots_by_itself(server):
    before = server.boot_id()
    server.sh("stead config set locksmith.LOCKSMITHD_SENTINEL_INTERVAL 1s; touch /run/reboot-required")
    server.wait(before)
    server.until("stead status")


def test_a_vault_that_the_operator_has_sealed_stays_sealed(server):
    server.until('test "$(cat /run/stead-fleet/unsealed)" = $(systemctl show -P InvocationID stead-vault)')
    server.fleet.vault(server, "operator seal")
    wait_problem(server, "has been sealed")
    server.fleet.unseal(server)
    wait_ready(server)


def rekey(server, threshold):
    """Returns the old keys."""
    old = server.fleet.keys
    begun = json.loads(server.fleet.vault(server, f"operator rekey -init -key-shares=3 -key-threshold={threshold} -format=json"))
    for key in old[:begun["required"]]:
        said = server.fleet.vault(server, f"operator rekey -nonce={begun['nonce']} -format=json -", stdin=key)
    server.fleet.keys = json.loads(said)["keys_base64"]
    return old


def test_after_a_rekey_the_new_keys_are_stored_without_a_restart(server):
    process = server.sh("systemctl show -P InvocationID stead-vault")
    for threshold in 2, 3:
        old = rekey(server, threshold)
        said = server.sh("stead status", status=1)
        assert "has been rekeyed" in said, said
        assert "has refused the keys" in server.sh("! stead unseal 2>&1", stdin="\n".join(old))
        assert old[0] in server.fleet.vault(server, "read -field=keys stead/unseal")
        assert "has the current unseal keys again" in server.fleet.unseal(server)
        server.until(f"grep -F '{server.fleet.keys[0]}' {COPY} && stead status && stead ready --to-stop")
    assert server.sh("systemctl show -P InvocationID stead-vault") == process
    server.sh("systemctl restart stead-vault")
    wait_ready(server)


def test_keys_that_an_earlier_release_has_stored_are_checked_without_asking(server):
    server.fleet.vault(server, "write stead/unseal -", stdin=json.dumps({"keys": server.fleet.keys[:3] * 2}))  # More than needed.
    server.sh("stead unseal </dev/null")
    assert server.fleet.vault(server, "read -field=shares_id stead/unseal")


def test_after_a_rekey_the_new_keys_are_needed_once(server):
    rekey(server, 2)
    assert "would stay sealed" in refusal(server, "stead ready --to-stop") and "has been rekeyed" in server.sh("stead status", status=1)
    server.sh("systemctl restart stead-vault")
    wait_problem(server, "is from before a rekey")
    server.fleet.unseal(server)
    server.until(f"grep -F '{server.fleet.keys[0]}' {COPY}")
    server.sh("systemctl restart stead-vault")
    wait_ready(server)
    server.sh("stead ready --to-stop")


def test_a_rekey_is_still_reported_after_a_reboot(server):
    """The agent is kept off, because its attempts with the old keys would discard the operator's first key."""
    rekey(server, 2)
    server.sh("systemctl mask --now stead-fleet")
    server.reboot()
    server.until("stead vault status | grep 'Sealed *true'")
    for key in server.fleet.keys[:2]:
        server.fleet.vault(server, f"operator unseal {key}")
    server.sh("systemctl unmask stead-fleet; systemctl start stead-fleet")
    server.until("stead ready")
    assert "would stay sealed" in refusal(server, "stead ready --to-stop") and "has been rekeyed" in server.sh("stead status", status=1)
    server.fleet.unseal(server)
    server.until("stead status && stead ready --to-stop")


def test_turning_it_off_removes_the_keys(server):
    assert "true or false" in refusal(server, "stead config set auto-unseal yes")
    server.sh(f"stead config set auto-unseal false; test ! -e {COPY}; systemctl restart stead-vault")
    wait_problem(server, "vault is sealed")
    server.fleet.unseal(server)
    wait_ready(server)
    refusal(server, "stead ready --to-stop")


def test_a_tpm_keeps_the_keys_off_the_disk_in_any_boot_state(server):
    with tpms([server], certified=False):
        assert "a has a TPM" in server.sh("stead config set auto-unseal true 2>&1")
        copy = server.sh(f"cat {COPY}")
        assert set(json.loads(copy)) == {"sealed_key", "encrypted"} and not any(key in copy for key in server.fleet.keys)
        server.tpm.measure(7, b"another firmware")
        server.sh("systemctl restart stead-vault")
        wait_ready(server)
    server.sh("systemctl restart stead-vault")
    wait_problem(server, "copy of the keys.*TPM")
    server.fleet.unseal(server)
    wait_problem(server, "auto-unseal: seal the unseal keys with the TPM")
    assert "the TPM is gone" in refusal(server, "rm /etc/stead/tpm; stead config set auto-unseal true")
    assert server.sh(f"cat {COPY}") == copy


def test_a_damaged_copy_is_not_replaced_by_one_in_clear(server):
    assert "cannot be read, and this server has no TPM" in refusal(server, f": >{COPY}; stead config set auto-unseal true")
    server.sh(f"test ! -s {COPY}; stead config set auto-unseal false; stead config set auto-unseal true; grep -q keys {COPY}")


def test_leaving_removes_the_copy_and_what_interrupted_work_has_left(server):
    server.sh("cd /var/lib/stead-fleet; for dir in backup.part logs.part logs.incoming; do mkdir $dir; touch $dir/part; done")
    server.sh("stead leave --end-fleet")
    assert server.sh("ls -A /var/lib/stead-fleet") == ""


class OpeningVault(Web):
    """It refuses to begin an unsealing, as an open vault does, but says that it is sealed until it has refused twice."""

    def answer(self, request):
        if request.path == "/v1/sys/seal-status":
            refused = sum(earlier.path == "/v1/sys/unseal" for earlier in self.requests)
            return Answer(body=json.dumps({"initialized": True, "sealed": refused < 2, "t": 1}).encode())
        return Answer(400, b'{"errors": ["vault is unsealed"]}') if request.path == "/v1/sys/unseal" else Answer(503, b"{}")


@needs_roster
def test_the_command_waits_for_a_vault_that_is_unsealing_itself(tmp_path):
    """The server exists only as files and a mock of its vault, so its agent does not respond."""
    pki = Pki(tmp_path)
    _, agent_key = pki.issue("agent", "stead-agent")
    key = hashlib.sha256(subprocess.check_output(["openssl", "pkey", "-pubout", "-outform", "DER", "-in", agent_key])).hexdigest()
    vault_cert, vault_key = pki.issue("vault", f"vault.a.{key[:8]}")
    a = Unbooted(tmp_path, pki.ca, (vault_cert, vault_key))
    a.join({"version": 1, "id": "1", "ca": pki.ca.read_text(), "issuer": "1", "vault_storage": "raft", "cert_ttl_s": 3600,
            "pod_network": "10.1.0.0/16", "services": []}, [{"name": "a", "address": "10.0.0.1", "role": "server", "key": key, "voter": True}])
    with own_network("10.0.0.1"), OpeningVault(tls=types.SimpleNamespace(cert=vault_cert, key=vault_key), port=PORT_VAULT):
        done = subprocess.run([*a.command, "unseal"], cwd=a.dir, input="A" * 44, capture_output=True, text=True)
    assert (done.returncode, done.stdout) == (0, "a: unsealed\n"), done.stderr
