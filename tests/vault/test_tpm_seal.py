"""seal "tpm": a server with key shares that unseals itself, on its own machine and in the right state only."""
import base64
import contextlib
import hashlib
import json
import os
import pathlib
import signal
import socket
import socketserver
import subprocess
import threading

import pytest
from test_secrets_in_memory import found_in_files, found_in_memory, needs_root

from harness.machines import Machines
from harness.swtpm import Swtpm
from harness.transit_seal import seal_block, serve_keys
from harness.vault_raft import RAFT, by_role
from harness.wait import until

WRITTEN = "sealed the root key to the TPM"
SEALED_OBJECT_AT = 816  # in the key file


def sha256(data):
    return hashlib.sha256(data).digest()


def boot(tpm, release="1"):
    """Cuts the power, and measures as firmware does."""
    tpm.power_cycle(orderly=False)
    tpm.measure(7, b"keys")
    tpm.measure(11, release.encode())
    return tpm


def block(device, **settings):
    lines = "".join(f'  {name} = "{value}"\n' for name, value in {"device": device, **settings}.items())
    return f'seal "tpm" {{\n{lines}}}\n'


def is_sealed(v):
    return v.client.read("sys/seal-status").json["sealed"]


def is_healthy(v):
    return v.client.read("sys/seal-backend-status").json["healthy"]


def logs(v, text):
    try:
        until(lambda: text in v.fresh_log())
    except AssertionError:
        pytest.fail(f"{text!r} is not in:\n{v.fresh_log()}")


def opens(v):
    until(lambda: not is_sealed(v))
    return v


def stays_sealed(v, reason):
    logs(v, reason)
    assert is_sealed(v) and not is_healthy(v)
    return v


def reboot(v, release="1"):
    assert v.stop() == 0
    boot(v.tpm, release)
    return v.start()


def rekey(v):
    c = v.client
    nonce = c.must(c.write("sys/rekey/init", secret_shares=1, secret_threshold=1)).json["nonce"]
    responses = [c.must(c.write("sys/rekey/update", key=key, nonce=nonce)).json for key in v.keys[:v.threshold]]
    v.keys, v.threshold = responses[-1]["keys"], 1


@pytest.fixture
def equip():
    """A function that gives a server a TPM of its own, and a block with these settings."""
    with contextlib.ExitStack() as stack:
        def give(v, **settings):
            v.tpm = boot(stack.enter_context(Swtpm()))
            v.settings = block(v.tpm.path, **settings or {"pcrs": "7,11"})
            v.key_file = v.storage / "tpm-seal"
            return v
        yield give


@pytest.fixture
def v(equip, new_vault):
    server = equip(new_vault()).start().init_and_unseal(3, 2)
    logs(server, WRITTEN)
    return server


# ---- bound to the values of PCRs ----

def test_it_opens_by_itself_after_each_power_cut(v):
    v.client.must(v.client.write(v.mount("kv", "kv") + "/a", x="1"))
    written = v.key_file.read_bytes()
    for _ in range(5):  # swtpm would lock out keys without noDA after three.
        v.kill()
        boot(v.tpm)
        assert opens(v.start()).client.read("kv/a").data == {"x": "1"}
    status = v.client.read("sys/seal-status").json
    assert (status["type"], status["recovery_seal"]) == ("shamir", False)
    assert is_healthy(v) and v.client.read("sys/seal-backend-status").json["backends"][0]["name"] == "tpm"
    assert v.key_file.read_bytes() == written and v.key_file.stat().st_mode & 0o777 == 0o600
    assert v.stop() == 0 and v.tpm.loaded() == []


def test_wrong_passwords_of_others_do_not_keep_it_sealed(v):
    v.tpm.lock_out()
    opens(reboot(v))


def test_another_state_needs_the_shares_once(v):
    stays_sealed(reboot(v, "2"), "state has changed in PCR 11.")
    opens(reboot(v, "1"))
    reboot(v, "2").unseal()
    opens(reboot(v, "2"))
    stays_sealed(reboot(v, "1"), "state has changed in PCR 11.")


@pytest.mark.parametrize("mishap, reason", [
    (lambda v, equip: v.tpm.clear(), "before this one was cleared"),
    (lambda v, equip: equip(v), "made for another TPM"),
    (lambda v, equip: v.key_file.unlink(), "does not exist; unseal with the key shares"),
    (lambda v, equip: v.key_file.write_bytes(v.key_file.read_bytes()[:-1]), "tpm-seal' is damaged"),
    (lambda v, equip: setattr(v, "settings", block(v.tpm.path, pcrs=7)), "sealed with the setting pcrs"),
], ids=["cleared", "replaced", "deleted", "damaged", "other-pcrs"])
def test_the_shares_repair_it(v, equip, mishap, reason):
    v.stop()
    mishap(v, equip)
    stays_sealed(v.start(), reason).unseal()
    until(lambda: is_healthy(v))
    opens(reboot(v))


def test_a_seal_by_hand_lasts_until_a_restart(v):
    opens(reboot(v)).seal()
    v.tpm.kill()
    v.process.send_signal(signal.SIGHUP)
    stays_sealed(v, "Connection refused")
    boot(v.tpm)
    logs(v, "the seal works again")
    assert is_sealed(v)
    opens(reboot(v))


def test_a_change_while_it_runs_is_reported_and_a_rekey_does_not_adopt_it(v):
    v.tpm.measure(11, b"later")
    v.process.send_signal(signal.SIGHUP)
    until(lambda: not is_healthy(v))
    assert "vault_seal_unreachable_time" in v.client.read("sys/metrics", format="prometheus").text
    rekey(v)
    opens(reboot(v))


@contextlib.contextmanager
def unplugged(tpm):
    hidden = tpm.path.rename(tpm.dir / "hidden")
    yield
    hidden.rename(tpm.path)


def test_a_tpm_that_comes_late_is_used(v):
    v.stop()
    with unplugged(v.tpm):
        stays_sealed(v.start(), "it does not exist")
    opens(v)


def test_shares_do_not_admit_the_state_in_which_a_tpm_returns(v):
    v.stop()
    boot(v.tpm, "2")
    with unplugged(v.tpm):
        logs(v.start().unseal(), "have not sealed the key anew")
    logs(v, "state has changed in PCR 11.")
    boot(v.tpm, "1")
    logs(v, "the seal works again")
    rekey(v)
    opens(reboot(v, "1"))


def test_a_register_may_be_zero_only_if_it_is_for_additions(equip, new_vault):
    v = equip(new_vault(), pcrs="7,8,11,12")
    logs(v.start().init_and_unseal(), "measured nothing into PCR 8,")
    assert v.stop() == 0 and not v.key_file.exists()
    v.settings = block(v.tpm.path, pcrs="12")
    stays_sealed(v.start(), "measured nothing into PCR 12,")
    v.settings = block(v.tpm.path, pcrs="7,11,12")
    opens(reboot(reboot(v).unseal())).stop()
    v.tpm.power_cycle()
    stays_sealed(v.start(), "state has changed in PCR 7,11.")


@pytest.mark.slow
def test_a_slow_tpm_opens_it_and_one_that_fails_later_stops_nothing(v):
    def serves_and_reports(reason):
        v.process.send_signal(signal.SIGHUP)
        v.client.must(v.client.write("kv/a", x=reason))
        logs(v, reason)
        assert not is_healthy(v) and v.client.read("kv/a").data == {"x": reason}

    v.mount("kv", "kv")
    v.stop()
    with v.tpm.slowed(0.5):
        assert is_sealed(v.start())
        opens(v)
    with v.tpm.frozen():
        serves_and_reports("did not respond within 10 s")
        v.tpm.kill()
    serves_and_reports("has gone away")
    boot(v.tpm)
    until(lambda: is_healthy(v))


def test_a_frozen_tpm_holds_up_no_request(v):
    v.stop()
    with v.tpm.frozen():
        assert is_sealed(v.start())
        rekey(v.unseal())
        assert WRITTEN not in v.fresh_log()
    opens(reboot(v))


@pytest.mark.parametrize("spoil, reason", [
    (Swtpm.power_cycle, "measured nothing into PCR 7,11"), (Swtpm.switch_off_sha256, "SHA-256 bank is off"),
    (lambda tpm: tpm.tool("changeauth", "-c", "o", "secret"), "asks for a password")], ids=["unmeasured", "sha1", "owned"])
def test_an_unfit_tpm_gets_no_key(equip, new_vault, spoil, reason):
    v = equip(new_vault())
    spoil(v.tpm)
    logs(v.start().init_and_unseal(), reason)
    assert v.stop() == 0 and not v.key_file.exists()


# ---- what the TPM enforces, and where the key goes ----

def unseal_by_tools(v, authorization="pcr:sha256:7,11"):
    """Follows docs/formats/barrier.md."""
    sealed = v.key_file.read_bytes()[SEALED_OBJECT_AT:]
    split = 2 + int.from_bytes(sealed[:2], "big")
    (v.tpm.dir / "public").write_bytes(sealed[:split])
    (v.tpm.dir / "private").write_bytes(sealed[split:])
    for command in ("createprimary -G ecc -c parent -a fixedtpm|fixedparent|sensitivedataorigin|userwithauth|noda|restricted|decrypt",
                    "load -C parent -u public -r private -c object", f"unseal -c object -p {authorization}"):
        try:
            output = v.tpm.tool(*command.split())
        finally:
            v.tpm.tool("flushcontext", "-t")
    return output


def test_the_tpm_itself_refuses_a_password_and_another_state(v):
    v.stop()
    assert len(unseal_by_tools(v)) == 32
    with pytest.raises(AssertionError, match="0x12F"):
        unseal_by_tools(v, "str:")
    boot(v.tpm, "2")
    with pytest.raises(AssertionError, match="0x99D"):
        unseal_by_tools(v)


class Bus(socketserver.BaseRequestHandler):
    """Records what passes to and from a TPM, and extends PCR 15 as a pod would, just before the first two of TPM2_Unseal."""

    def handle(self):
        bus = self.server
        while command := self.request.recv(4096):
            if command[6:10].hex() == "0000015e" and bus.extended < 2:
                bus.extended += 1
                bus.tpm.measure(15, b"pod")
            with socket.socket(socket.AF_UNIX) as chip:
                chip.connect(str(bus.tpm.path))
                chip.sendall(command)
                response = chip.recv(4096)
            bus.seen += command + response
            self.request.sendall(response)


def test_the_bus_shows_no_key_and_pods_do_not_disturb(equip, new_vault):
    v = equip(new_vault())
    with socketserver.UnixStreamServer(str(v.dir / "bus"), Bus) as bus:
        bus.tpm, bus.seen, bus.extended = v.tpm, b"", 0
        threading.Thread(target=bus.serve_forever, args=[0.01], daemon=True).start()
        v.settings = block(v.dir / "bus", pcrs="7,11")
        opens(reboot(v.start().init_and_unseal())).stop()
        bus.shutdown()
    assert bytes.fromhex("80010000000a00000128") in bus.seen and "keep changing" not in v.log
    assert unseal_by_tools(v) not in bus.seen


@needs_root
@pytest.mark.no_sanitizer(reason="a sanitizer keeps freed memory")
def test_a_sealed_server_has_no_root_key_in_memory(v):
    v.stop()
    secrets = {"root key": unseal_by_tools(v)}
    assert found_in_memory(opens(v.start()).pid, secrets)
    v.seal()
    until(lambda: not found_in_memory(v.pid, secrets))
    logs(v.unseal(), WRITTEN)
    v.seal()
    until(lambda: not found_in_memory(v.pid, secrets))
    assert not found_in_files(v.dir, secrets)


# ---- bound to a signed policy ----

P256, RSA = ("EC", "ec_paramgen_curve:P-256"), ("RSA", "rsa_keygen_bits:2048")


class Company:
    """Makes a key, and signs policies as docs/formats/trust-policy.md says."""

    def __init__(self, directory, kind=P256):
        self.key, self.policy, public = directory / "key.pem", directory / "policy.json", directory / "policy-key.pem"
        self.settings = {"policy": self.policy, "policy_key": public}
        self.openssl("genpkey", "-algorithm", kind[0], "-pkeyopt", kind[1], "-out", self.key)
        self.openssl("pkey", "-in", self.key, "-pubout", "-out", public)

    @staticmethod
    def openssl(*words, stdin=b""):
        return subprocess.run(["openssl", *words], input=stdin, check=True, capture_output=True).stdout

    def sign(self, message):
        return base64.b64encode(self.openssl("dgst", "-sha256", "-sign", self.key, stdin=message)).decode()

    def release(self, name, **end):
        pcrs = {index: sha256(bytes(32) + sha256(data)) for index, data in ((7, b"keys"), (11, name.encode()))}
        digest = sha256(bytes(32) + bytes.fromhex("0000017f 00000001 000b 03 800800") + sha256(pcrs[7] + pcrs[11]))
        return {"name": name, **end, "pcrs": {i: value.hex() for i, value in pcrs.items()}, "events": [], "signature": self.sign(digest)}

    def announce(self, *releases):
        policy = {"format": "stead-trust-policy-1", "serial": 1, "required": False, "ek_cas": [], "machines": [],
                  "releases": [self.release(r) if isinstance(r, str) else r for r in releases]}
        policy["signature"] = self.sign(json.dumps(policy, separators=(",", ":")).encode())
        self.policy.write_text(json.dumps(policy, indent=2), encoding="utf-8-sig", newline="\r\n")
        return self


@pytest.mark.parametrize("kind", [P256, RSA], ids=["p256", "rsa"])
def test_an_announced_update_needs_no_people(equip, new_vault, tmp_path, kind):
    company = Company(tmp_path, kind).announce("1")
    v = equip(new_vault(), **company.settings).start().init_and_unseal()
    company.announce("1", "2")
    opens(reboot(v, "2"))
    opens(reboot(v, "1"))
    stays_sealed(reboot(v, "3"), "where the nearest release")
    company.announce("3")
    assert opens(v).stop() == 0 and v.tpm.loaded() == [] and v.log.count(WRITTEN) == 1


def test_what_release_0_4_has_sealed_still_opens(new_vault, tmp_path):
    """The sample has a software TPM, a signed policy with its key, and the storage and key file of that release's vault."""
    subprocess.run(["tar", "-xf", pathlib.Path(__file__).parent / "stores/tpm-seal-1.tar.xz", "-C", tmp_path], check=True)
    with Swtpm(tmp_path / "tpm").start() as tpm:
        settings = block(boot(tpm).path, policy=tmp_path / "policy.json", policy_key=tmp_path / "policy-key.pem")
        v = new_vault(storage=tmp_path / "storage", settings=settings)
        assert opens(v.start()).stop() == 0 and WRITTEN not in v.log


def test_only_what_the_company_has_signed_opens_it(equip, new_vault, tmp_path):
    company = Company(tmp_path)
    v = equip(new_vault(), **company.settings).start().init_and_unseal()
    stays_sealed(reboot(v), "policy.json': No such file")
    company.announce(company.release("1", not_after="2001-01-01T00:00:00Z"))
    stays_sealed(reboot(v), "expired at")
    company.policy.write_bytes(company.policy.read_bytes().replace(b"2001-", b"2101-"))
    stays_sealed(reboot(v), "has been changed")
    company.announce({**company.release("1"), "signature": company.release("2")["signature"]})
    stays_sealed(reboot(v), "signature does not match")
    Company(tmp_path).announce("1")
    stays_sealed(reboot(v), "sealed to another policy_key").unseal()
    opens(reboot(v))


def test_a_signed_release_that_proves_nothing_gets_a_warning(equip, new_vault, tmp_path):
    company = Company(tmp_path).announce("1")
    v = equip(new_vault(), **company.settings).start().init_and_unseal()
    assert "to other systems" not in opens(reboot(v)).log
    company.announce("1", {**company.release("weak"), "pcrs": {7: "0" * 64, 11: "1" * 64}})
    logs(opens(reboot(v)), "the release 'weak' has to be deleted")


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
def test_values_that_rely_on_secure_boot_get_a_warning_if_it_is_off(v):
    command, variables = v.command(), "/sys/firmware/efi/efivars"
    for state in 1, 0:
        script = rf"""mount -t tmpfs none /sys/firmware; mkdir -p {variables}
                      printf '\6\0\0\0\{state}' >{variables}/SecureBoot-8be4df61-93ca-11d2-aa0d-00e098032b8c; exec "$@" """
        v.command = lambda script=script: ["unshare", "--mount", "sh", "-ec", script, "sh", *command]
        assert "Secure Boot is off" not in v.log
        opens(reboot(v))
    logs(v, "Secure Boot is off")


def test_shares_admit_the_policy_key_of_their_moment(equip, new_vault, tmp_path):
    company = Company(tmp_path).announce("1")
    v, meant = equip(new_vault(), **company.settings), {path: path.read_bytes() for path in company.settings.values()}
    with unplugged(v.tpm):
        logs(v.start().init_and_unseal(), "seal the root key: TPM")
        Company(tmp_path).announce("1")
    stays_sealed(reboot(v), "sealed to another policy_key")
    for path, content in meant.items():
        path.write_bytes(content)
    opens(v)


# ---- with the rest of vault ----

def test_the_block_comes_and_goes_without_a_migration(equip, fresh):
    v = equip(fresh)
    stays_sealed(reboot(v), "does not exist; unseal with the key shares (restart").unseal()
    opens(reboot(v))
    for v.settings in "", block(v.tpm.path, disabled="true"):
        logs(reboot(v), "may still open the root key in this file")
        assert is_sealed(v) and is_healthy(v.unseal()) and v.key_file.exists()


def test_it_migrates_to_transit_and_back(v, fresh):
    service, own = serve_keys(fresh, "key"), v.settings
    for v.settings in seal_block(service, "key"), seal_block(service, "key", disabled="true") + own:
        assert is_sealed(reboot(v))
        for key in v.keys[:2]:
            v.client.must(v.client.write("sys/unseal", key=key, migrate=True))
    v.settings = own
    opens(reboot(v))


def test_a_snapshot_needs_its_shares_only_if_it_has_another_key(v):
    snapshot, old_shares = v.client.read(f"{RAFT}/snapshot").body, (v.keys, v.threshold)
    v.client.must(v.client.raw("POST", f"/v1/{RAFT}/snapshot", snapshot))
    opens(reboot(v)).stop()
    (v.dir / "snapshot").write_bytes(snapshot)
    subprocess.run([*v.command(), f"-restore={v.dir}/snapshot"], check=True)
    rekey(opens(v.start()))
    opens(reboot(v))
    v.client.must(v.client.raw("POST", f"/v1/{RAFT}/snapshot-force", snapshot))
    v.keys, v.threshold = old_shares
    stays_sealed(reboot(v), "does not open this storage").unseal()
    opens(reboot(v))


@pytest.mark.slow
def test_a_raft_cluster_comes_back_after_a_rekey_that_one_node_missed(equip, raft):
    first = equip(raft.new()).start().init_and_unseal()
    first.put(f"{RAFT}/autopilot/configuration", server_stabilization_time="0s")
    nodes = [first, *(equip(raft.new()).start().join(first) for _ in range(2))]
    until(lambda: list(first.members().values()) == [True] * 3)
    leader, _, absent = by_role(*nodes)
    until(lambda: all(n.key_file.exists() for n in nodes))
    absent.stop()
    rekey(leader)
    opens(absent.start())
    until(lambda: all(n.log.count(WRITTEN) >= 2 for n in nodes))
    for node in nodes:
        node.kill()
        boot(node.tpm)
    assert len(by_role(*(opens(n.start()) for n in nodes))[0].members()) == 3


def test_nodes_on_etcd_follow_a_rekey_only_while_they_run(equip, new_node):
    nodes = first, standby, absent = [equip(n, pcrs="7", key_file=n.dir / "key").start() for n in (new_node(), new_node(), new_node())]
    first.init()
    for node in nodes:
        until(lambda: node.client.read("sys/init").json["initialized"])
        logs(node.knows(first).unseal(), WRITTEN)
        by_role(first)
    absent.stop()
    rekey(first)
    until(lambda: standby.log.count(WRITTEN) == 2)
    opens(reboot(standby))
    stays_sealed(absent.start(), "a rekey that this node has missed").knows(first).unseal()
    opens(reboot(absent))


@pytest.mark.slow
def test_the_unit_reaches_a_tpm_only_with_the_drop_in():
    """The socket of a swtpm in the machine's /dev stands in for the device, with the same group and mode."""
    with Machines() as machines:
        m = machines.boot("one", servers=False)
        with open(m.root / "etc/stead/vault.hcl", "a") as settings:
            settings.write(block("/dev/swtpm", pcrs="7"))
        m.sh("groupadd -rf tss; systemd-run swtpm socket --tpm2 --tpmstate dir=/root --flags not-need-init,startup-clear "
             "--server type=unixio,path=/dev/swtpm,mode=0660,gid=$(getent group tss | cut -d: -f3) --ctrl type=unixio,path=/dev/swtpm.ctrl")
        m.until(f"tpm2_pcrextend -T swtpm:path=/dev/swtpm 7:sha256={sha256(b'keys').hex()}")
        m.sh("systemctl start stead-vault")
        m.until("journalctl -u stead-vault | grep 'it does not exist.*PrivateDevices'")
        m.sh("""mkdir -p /etc/systemd/system/stead-vault.service.d
                ln -s /usr/share/stead/systemd/vault-tpm.conf /etc/systemd/system/stead-vault.service.d/
                systemctl daemon-reload && systemctl restart stead-vault
                export VAULT_ADDR=http://127.0.0.1:8200
                stead vault operator unseal $(stead vault operator init -key-shares=1 -key-threshold=1 | sed -n 's/^Unseal Key 1: //p')
                systemctl restart stead-vault""")
        m.until("systemctl show stead-vault | grep -x StatusText=Unsealed")
