"""stead trust learn, sign and check, which need no fleet."""
import base64
import hashlib
import json
import os
import pathlib
import re
import subprocess

import pytest

from harness.eventlog import boot
from harness.fleet import machines_with_tpms
from harness.grub import Disk
from harness.ring import program
from harness.swtpm import Swtpm, maker

P256, RSA = "EC -pkeyopt group:P-256", "RSA -pkeyopt bits:2048"
KERNEL_LOG = "/sys/kernel/security/tpm0/binary_bios_measurements"
REAL_LOGS = sorted(pathlib.Path(os.environ["PEER_EVENT_LOGS"]).resolve().iterdir()) if "PEER_EVENT_LOGS" in os.environ else []


@pytest.fixture
def tpm():
    with Swtpm(maker().chip("a")).start() as tpm:
        boot(tpm)
        yield tpm


def sh(tpm, commands, status=0):
    done = subprocess.run(["bash", "-ec", commands], cwd=tpm.dir, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    assert done.returncode == status, done.stdout
    return done.stdout


def trust(tpm, verb, flags="", status=0):
    source = "" if verb == "sign" else f"--tpm {tpm.path} --event-log events"
    return sh(tpm, f"{program('stead')} trust {verb} policy {source} {flags}", status)


def new_key(tpm, kind):
    sh(tpm, f"openssl genpkey -algorithm {kind} -out key; openssl pkey -in key -pubout -out public")


def policy_of(tpm):
    return json.loads((tpm.dir / "policy").read_text())


def test_a_refusal_names_the_register_and_the_event(tpm):
    trust(tpm, "learn", "--release one --role server")
    assert "release 'one', and may be a server" in trust(tpm, "check")
    good = tpm.pcr(4)
    boot(tpm, b"kernel 2")
    said = trust(tpm, "check", status=1)
    for text in "PCR 4 differs", good.hex(), tpm.pcr(4).hex(), "event 2 ", "EV_IPL kernel...", hashlib.sha256(b"kernel 2").hexdigest():
        assert text in said
    assert "PCR 7" not in said and "does not account" not in said
    trust(tpm, "learn", "--release two")
    trust(tpm, "learn")
    assert [release["name"] for release in policy_of(tpm)["releases"]] == ["one", "two"]
    assert "release 'two', and may be a server" in trust(tpm, "check")
    tpm.measure(7, b"not logged")
    assert "does not account" in trust(tpm, "check", status=1)
    assert not tpm.loaded()


@pytest.mark.parametrize("kind", [P256, RSA])
def test_the_signature_is_that_of_the_documented_text(tpm, kind):
    new_key(tpm, kind)
    trust(tpm, "learn", "--release 'a \"<b>\" \\'")
    assert "not signed" in trust(tpm, "check", "--key public", 2)
    sh(tpm, r"sed -i '1s/^/\xef\xbb\xbf/; s/$/\r/' key public policy")
    assert "Serial 1:" in trust(tpm, "sign", "--key <(cat key)")
    trust(tpm, "check", "--key public")
    policy = policy_of(tpm)
    (tpm.dir / "signature").write_bytes(base64.b64decode(policy.pop("signature")))
    (tpm.dir / "message").write_text(json.dumps(policy, separators=(",", ":")))
    sh(tpm, "openssl dgst -sha256 -verify public -signature signature message")
    trust(tpm, "learn", "--role server")
    assert "changed since" in trust(tpm, "check", "--key public", 2)


def test_only_the_issuer_vouches_for_an_unlisted_tpm(tpm):
    for ca, status, verdict in (maker().root_pem, 1, "no CA of the policy"), (maker().issuer_pem, 0, "a worker that has a token"):
        trust(tpm, "learn", f"--ek-ca {ca}")
        (tpm.dir / "policy").write_text(json.dumps({**policy_of(tpm), "machines": []}))
        assert verdict in trust(tpm, "check", status=status)


def test_mistakes_leave_the_policy_as_it_is(tpm):
    new_key(tpm, "ED25519")
    trust(tpm, "learn", "--release one")
    before = policy_of(tpm)
    for verb, flags, status, reason in [
            ("learn", "--pcrs 7,16", 3, "0 to 9"), ("learn", "--pcrs 12", 1, "nothing into PCR 12,"),
            ("learn", "--pcrs 4,8,11,12", 1, "nothing into PCR 8,11,"), ("learn", "--release two", 1, "release 'one'"),
            ("learn", "--pcrs 7 --release ''", 1, "with a name"), ("learn", "--ek-ca ek-rsa2048.crt", 1, "converts DER"),
            ("learn", "--event-log key", 1, "at byte 0"), ("learn", "--tpm absent", 1, "absent"), ("sign", "--key key", 1, "P-256"),
            ("sign", "--key public", 1, "no private key"), ("check", "--key key", 2, "public key")]:
        assert reason in trust(tpm, verb, flags, status)
        assert policy_of(tpm) == before


def test_a_release_that_has_ended_is_not_taken_for_learnt(tpm):
    trust(tpm, "learn", "--release one")
    sh(tpm, """sed -i 's/"name": "one",/& "not_after": "2020-01-01T00:00:00Z",/' policy""")
    assert "which has expired" in trust(tpm, "learn", status=1)


def test_a_grub_machine_is_learnt_with_its_initrd_and_without_its_passwords(tpm):
    trust(tpm, "learn", "--pcrs 4,7,14")
    boot(tpm, b"grub", [(8, b"grub_cmd: password admin tulip"), (9, b"/initrd.img")])
    trust(tpm, "learn")
    assert {"9", "14"} <= set(policy_of(tpm)["releases"][1]["pcrs"]) and "tulip" not in str(policy_of(tpm))
    sh(tpm, "sed -i 's/grub_cmd:.../grub_cmd: password admin tulip/' policy")  # Release 0.3 has written this.
    boot(tpm, b"grub", [(8, b"grub_cmd: password admin tulip2"), (9, b"/initrd.img")])
    said = trust(tpm, "check", status=1)
    assert "EV_IPL grub_cmd:..." in said and "tulip" not in said
    new_key(tpm, P256)
    assert "change any password" in trust(tpm, "sign", "--key key") and "tulip" not in str(policy_of(tpm))
    assert "Warning" not in trust(tpm, "check", "--key public", 1)


GRUB = [(8, b"kernel_cmdline: ro"), (9, b"/initrd.img")]


@pytest.mark.parametrize("events, flags, gap", [
    ([], "", "initrd and kernel command line, because this boot"), ([(12, b"ro")], "", "initrd, because this boot"),
    (GRUB, "--pcrs 4,7", "initrd and kernel command line, because it lacks"), (GRUB, "--pcrs 4,9", "kernel command line, because it lacks"),
    (GRUB, "", None), ([(9, b"initrd")], "", None), ([(11, b".linux")], "--pcrs 4,7", None)])
def test_learn_warns_if_no_pcr_covers_the_command_line_or_the_initrd(tpm, events, flags, gap):
    boot(tpm, b"kernel", events)
    said = trust(tpm, "learn", flags)
    assert f"admits any {gap}" in said if gap else "admits any" not in said


def test_a_loader_that_measures_only_the_command_line_is_learnt_with_a_warning(tpm):
    boot(tpm, b"systemd-boot", [(8, b"root=/dev/sda2")])
    assert "admits any initrd" in trust(tpm, "learn")


def test_values_that_prove_nothing_are_signed_only_if_they_were_before(tpm):
    new_key(tpm, P256)
    trust(tpm, "learn")
    for status, signed in (1, {}), (0, {"signature": "AAAA"}):
        releases = [{"name": "weak", "pcrs": {"4": "0" * 64, "11": "1" * 64}, **signed}]
        (tpm.dir / "policy").write_text(json.dumps({**policy_of(tpm), "releases": releases}))
        assert "nothing into PCR 4," in trust(tpm, "sign", "--key key", status)


def test_a_policy_is_changed_through_a_symbolic_link(tpm):
    trust(tpm, "learn")
    sh(tpm, "mv policy kept; ln -s kept policy")
    trust(tpm, "learn", "--role server")
    assert '"server"' in (tpm.dir / "kept").read_text()


def test_a_boot_that_has_measured_nothing_is_not_learnt(tpm):
    tpm.power_cycle()
    assert "nothing into PCR 0 to 7" in trust(tpm, "learn", status=1)
    assert not (tpm.dir / "policy").exists()


@pytest.mark.slow
def test_pcr_11_is_learnt_only_after_the_boot():
    learn = "stead trust learn /tmp/policy"
    with machines_with_tpms("a", certified=False) as (a,):
        a.tpm.measure(11, b"image")
        a.tpm.path.chmod(0o666)
        (a.root / "etc/systemd/system/early.service").write_text(
            f"[Service]\nType=oneshot\nStandardOutput=append:/root/said\nExecStart=-{learn}\nExecStart={learn} --pcrs 4,7 --release early\n")
        a.sh("systemctl add-wants multi-user.target early.service")
        a.reboot()
        said = a.sh("cat /root/said; rm /tmp/policy")
        assert "PCR 11 has its value only at the end of the boot" in said and "release 'early'" in said
        a.sh(f"{learn}; rm /tmp/policy; setpriv --reuid 65534 {learn}")


@pytest.mark.parametrize("log", ["events", *REAL_LOGS], ids=os.path.basename)
def test_events_are_those_that_tpm2_eventlog_reads(tpm, log):
    theirs = re.findall(r"PCRIndex: (\d+)\n  EventType: (.*)\n(?:  .*\n)*?  - AlgorithmId: sha256\n    Digest: \"(\w+)\"",
                        tpm.tool("eventlog", log).decode(errors="replace"))
    theirs = [(int(pcr), kind, digest) for pcr, kind, digest in theirs if int(pcr) < 10 and kind != "EV_NO_ACTION"]
    tpm.power_cycle().tool("pcrextend", *(f"{pcr}:sha256={digest}" for pcr, _, digest in theirs))
    theirs = [event for event in theirs if event[0]]  # PCR 0 may start at a locality that swtpm lacks.
    trust(tpm, "learn", f"--pcrs {','.join({str(event[0]) for event in theirs})} --event-log {log}")
    ours = [(event["pcr"], event["description"].split()[0], event["sha256"]) for event in policy_of(tpm)["releases"][0]["events"]]
    assert ours and ours == theirs


def test_events_of_another_boot_are_left_out(tpm):
    sh(tpm, "cp events old")
    boot(tpm, b"kernel 2")
    assert "does not give the TPM's PCR 4," in trust(tpm, "learn", "--event-log old")
    assert {event["pcr"] for event in policy_of(tpm)["releases"][0]["events"]} == {0, 2, 7}
    assert "give --event-log" in sh(tpm, f"{program('stead')} trust learn policy --tpm {tpm.path}")
    boot(tpm, b"kernel 3")
    assert "no events of that release" in trust(tpm, "check", status=1)


@pytest.mark.skipif(os.path.exists(KERNEL_LOG), reason="this machine has an event log")
def test_a_kernel_without_an_event_log_is_explained(tpm):
    assert "only with Secure Boot" in trust(tpm, "learn", f"--next-boot . --event-log {KERNEL_LOG}", status=1)
    assert "only with Secure Boot" not in trust(tpm, "learn", "--next-boot . --event-log missing", status=1)


@pytest.mark.parametrize("secure, pcrs, warned", [(True, "0,7", False), (False, "0,7", True), (False, "4,7", False), (True, "8,9", True)])
def test_values_that_any_loader_can_get_are_warned_of(tpm, secure, pcrs, warned):
    Disk(tpm.dir / "boot").boot(tpm, secure)
    new_key(tpm, P256)
    for verb, flags in ("learn", f"--pcrs {pcrs}"), ("sign", "--key key"), ("check", ""):
        assert ("any system can get its values" in trust(tpm, verb, flags)) == warned


@pytest.mark.parametrize("is_ca, trusted, status", [("true", "maker", 0), ("true", "rom", 0), ("true", "other", 1), ("false", "maker", 1)])
def test_a_chain_in_the_tpm_leads_to_the_makers_ca(is_ca, trusted, status):
    with Swtpm().start() as tpm:
        boot(tpm)
        tpm.tool("createek", "-c", "0x81010001", "-u", "ek.pub", "-f", "pem")
        sh(tpm, f"""ca() {{ openssl req -x509 -config /dev/null -newkey ed25519 -noenc -subj /CN=$1 -keyout $1.key -out $1 \
                                -addext basicConstraints=CA:$2 ${{3:+-CA $3 -CAkey $3.key}}; }}
                    ca maker true; ca other true; ca rom true maker; ca issuer {is_ca} rom
                    openssl x509 -new -subj /CN=ek -force_pubkey ek.pub -CA issuer -CAkey issuer.key -outform DER -out 0x1c00002
                    {{ for c in rom issuer maker; do openssl x509 -in $c -outform DER; done; echo padding; }} >chain
                    split -n 2 -d chain 0x1c001""")
        for index in tpm.dir.glob("0x*"):
            tpm.tool("nvdefine", index.name, "-C", "p", "-s", index.stat().st_size, "-a", "ppwrite|authread|no_da|platformcreate")
            tpm.tool("nvwrite", index.name, "-C", "p", "-i", index)
        trust(tpm, "learn", f"--ek-ca {trusted}")
        (tpm.dir / "policy").write_text(json.dumps({**policy_of(tpm), "machines": []}))
        assert ("no CA of the policy" if status else "has a token") in trust(tpm, "check", status=status)


def test_the_endorsement_key_is_stored_where_that_is_possible(tpm):
    trust(tpm, "learn")
    tpm.tool("evictcontrol", "-c", "0x81010001")
    tpm.tool("changeauth", "-c", "owner", "secret")
    trust(tpm, "check")
    assert b"0x81010001" not in tpm.tool("getcap", "handles-persistent")
    tpm.tool("changeauth", "-c", "owner", "-p", "secret")
    for _ in "stores", "reads":
        trust(tpm, "check")
        assert b"0x81010001" in tpm.tool("getcap", "handles-persistent") and not tpm.loaded()


@pytest.mark.slow
def test_a_tpm_that_is_locked_out_slow_or_gone(tpm):
    tpm.tool("evictcontrol", "-c", "0x81010001")
    tpm.lock_out()
    with tpm.slowed(1) as commands:
        trust(tpm, "learn")
    assert len(commands) > 10, "the time limit is for each command, and not for their sum"
    trust(tpm, "check")
    before = policy_of(tpm)
    with tpm.frozen():
        assert "did not respond within 10 s" in trust(tpm, "learn", "--role server", 1)
    tpm.kill()
    assert "has gone away" in trust(tpm, "learn", "--role server", 1) and "has gone away" in trust(tpm, "check", status=2)
    assert policy_of(tpm) == before


@pytest.mark.parametrize("prefix, stub, secure", [("/boot", False, True), ("", True, True), ("/@rootfs/boot", False, False)])
def test_the_next_boot_is_predicted(tpm, prefix, stub, secure):
    disk = Disk(tpm.dir / "boot", prefix, stub)
    disk.boot(tpm, secure)
    for version, loader in ("6.1.0-10-amd64", "grub 1"), ("6.1.0-10-amd64", "grub 1"), ("6.12.9+bpo-amd64", "grub 2"):
        disk.install(version)
        disk.write_program("efi/EFI/debian/grubx64.efi", loader)
        sh(tpm, "rm -f policy")
        trust(tpm, "learn", "--next-boot boot")
        trust(tpm, "check", status=1)
        disk.boot(tpm, secure)
        assert f"release 'linux-{version}'" in trust(tpm, "check")


@pytest.mark.parametrize("entry, change, reason", [
    ("Debian", "sed -i s/quiet/single/ boot/grub/grub.cfg", "more than the kernel's version"),
    ("Debian", "echo next_entry=2 >boot/grub/grubenv", "grubenv has changed"),
    ("Debian", "rm boot/initrd*", "initrd.img-6.1.0-10"),
    ("Debian", "truncate -s 100 boot/vmlinuz*", "no EFI program"),
    ("Debian", ": >boot/grub/grub.cfg", "lacks the first entry"),
    ("Debian", ": >events", "does not give"),
    ("Advanced", ":", "not used the first entry")])
def test_a_boot_that_cannot_be_predicted_is_not_guessed(tpm, entry, change, reason):
    disk = Disk(tpm.dir / "boot")
    disk.boot(tpm, entry=entry)
    disk.install("6.1.0-10-amd64")
    sh(tpm, change)
    assert reason in trust(tpm, "learn", "--next-boot boot", 1) and not (tpm.dir / "policy").exists()


def test_an_ended_kernel_does_not_return_with_another_initrd(tpm):
    Disk(tpm.dir / "boot").boot(tpm)
    trust(tpm, "learn")
    sh(tpm, """sed -i 's/"name": .*/& "not_after": "2020-01-01T00:00:00Z",/' policy""")
    Disk(tpm.dir / "spare").boot(tpm)
    assert "'linux-6.1.0-9-amd64', which has expired" in trust(tpm, "learn", status=1)


@pytest.mark.slow
def test_many_grub_machines_take_a_line_each(tpm):
    sizes = []
    for _ in range(66):
        Disk(tpm.dir / "boot").boot(tpm)
        trust(tpm, "learn")
        sizes.append((tpm.dir / "policy").stat().st_size)
    assert sizes[-1] - sizes[-2] < 160 and sizes[-1] < 250_000
    trust(tpm, "check")
    trust(tpm, "learn", "--role server")
    new_key(tpm, P256)
    trust(tpm, "sign", "--key key")
    assert ["signature" in release for release in policy_of(tpm)["releases"]] == [True] * 64 + [False, True]
