"""New keys of Secure Boot and new firmware need no recovery key.

ovmf/ has the event logs of a virtual machine with OVMF, from before and after it was given the three updates there, and from a boot of
a release with the key that db has gained.
"""
import base64
import contextlib
import dataclasses
import hashlib
import json
import os
import shutil
import struct
import subprocess
import uuid
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

import test_disk
from harness.fleet import Fleet, machines_with_tpms, refusal
from harness.grub import measure, read_events
from harness.releases import Signer, store
from harness.ring import program
from harness.swtpm import Swtpm
from harness.wait import until

pytestmark = test_disk.pytestmark

OVMF = Path(__file__).parent / "ovmf"
GUIDE = (Path(__file__).parents[2] / "docs/guides/firmware.md").read_text()
COLLECT = next(line for line in GUIDE.splitlines() if "stead trust collect" in line).replace("policy.json", "policy")
GLOBAL, IMAGE = uuid.UUID("8be4df61-93ca-11d2-aa0d-00e098032b8c"), uuid.UUID("d719b2cb-3d3a-4596-a3bc-dad00e67656f")
VENDORS = {"SecureBoot": GLOBAL, "PK": GLOBAL, "KEK": GLOBAL, "db": IMAGE, "dbx": IMAGE}
CONFIG, AUTHORITY, SEPARATOR, APPLICATION, IPL = 0x80000001, 0x800000e0, 4, 0x80000003, 0xd
LIST_HEAD, OWNER = 28, 16
PERMIT = "$(systemctl show -P ExecStart stead-fleet | grep -o '/[^ ]*stead-fleet' | head -1) permit-reboot"
APPLY = "stead trust sign policy --key key; stead trust apply policy --key public"
# The command that follows finds the firmware's event log, and the fleet's policy if there is one.
WITH_FILES = ("sh", "-ec", 'mount --bind kernel /sys/kernel; mount --bind etc-stead /etc/stead; exec "$@"', "sh")


def captured(name: str) -> list[tuple[int, int, bytes, bytes]]:
    return [event for event in read_events((OVMF / f"{name}.events").read_bytes()) if event[0] == 7]


def variables_of(name: str) -> dict[str, bytes]:
    return {variable: data[32 + 2 * len(variable):] for variable, (_, _, _, data) in zip(VENDORS, captured(name))}


BEFORE, AFTER = variables_of("before"), variables_of("after")
# The entries of db for the two release keys. The name of a release that the second has signed ends with "s".
FIRST, SECOND = BEFORE["db"][LIST_HEAD:], AFTER["db"][len(BEFORE["db"]) + LIST_HEAD:]
DBX_ONCE = AFTER["dbx"][:LIST_HEAD + 2 * 48]


def entry_for(release: str) -> bytes:
    return SECOND if release.endswith("s") else FIRST


@dataclasses.dataclass
class Firmware:
    variables: dict[str, bytes]
    version: bytes = b"1"
    more_keys: bytes = b""  # Later firmware may measure more into PCR 7.
    loader: bytes = b""  # A program that is started before the release.
    driver: bytes = b""  # The entry of db that verifies a card's driver.
    db_before_setup: bytes = b""  # The value that db had at power-on, if the setup has changed it.
    hides_secure_boot: bool = False  # Some firmware measures SecureBoot as empty.

    def events(self, release: str) -> list[tuple[int, int, bytes, bytes]]:
        def variable(kind: int, name: str, value: bytes) -> tuple[int, int, bytes]:
            return 7, kind, VENDORS[name].bytes_le + struct.pack("<QQ", len(name), len(value)) + name.encode("utf-16-le") + value

        first, later = dict(self.variables), []
        if self.hides_secure_boot:
            first["SecureBoot"] = b""
        if self.driver:
            later.append(variable(AUTHORITY, "db", self.driver))
        if self.db_before_setup:
            first["db"] = self.db_before_setup
            later.append(variable(CONFIG, "db", self.variables["db"]))
        events = [(0, IPL, self.version), (2, IPL, b"cards"), *(variable(CONFIG, *item) for item in first.items()),
                  (7, IPL, self.more_keys), (7, SEPARATOR, bytes(4)), *later, variable(AUTHORITY, "db", entry_for(release)),
                  (4, APPLICATION, self.loader), (4, APPLICATION, f"image {release}".encode()), (11, IPL, f"section {release}".encode())]
        return [(pcr, kind, data, data) for pcr, kind, data in events if data]

    def efivars(self) -> dict[str, bytes]:
        return {f"{name}-{VENDORS[name]}": b"\x27\0\0\0" + value for name, value in self.variables.items() if value}


class Machine(test_disk.Machine):
    """Its firmware measures as OVMF does."""

    def __init__(self, top: Path, tpm: Swtpm, signer: Signer) -> None:
        super().__init__(top, tpm, signer)
        self.firmware = Firmware(dict(BEFORE))
        (top / "etc-stead").mkdir()
        (top / "etc-stead/tpm").symlink_to(tpm.path)

    def release(self, name: str) -> Path:
        certificate = base64.b64encode(entry_for(name)[OWNER:]).decode()
        store(self.top / name, self.signer.release(name, generation=int(name[0]), certificate=certificate))
        return self.top / name

    def run(self, *words: Any, typed: str = "", prefix: tuple[str, ...] = ()) -> subprocess.CompletedProcess[str]:
        return super().run(*words, typed=typed, prefix=(*WITH_FILES, *prefix))

    def power_on(self, name: str, slot: str, **hardware: Any) -> None:
        super().power_on(name, slot, **hardware)
        store(self.top / "kernel/security/tpm0", {"binary_bios_measurements": measure(self.tpm, self.firmware.events(name)).read_bytes()})
        self.write()

    def write(self, **variables: bytes) -> None:
        self.firmware.variables.update(variables)
        store(self.os / "efivars", self.firmware.efivars())

    def opens(self, name: str = "1", slot: str = "b", **changes: Any) -> bool:
        """Cuts the power, and boots with these changes of the firmware, which last."""
        self.firmware = dataclasses.replace(self.firmware, **changes)
        return bool(self.boot(name, slot) == "open")

    def status(self) -> dict[str, Any]:
        return dict(json.loads(self.update("status", "--json").splitlines()[-1])["self"])

    def warning(self) -> str:
        return str(self.status().get("boot_warning", ""))

    def sync(self) -> None:
        """Does what the update service does regularly."""
        self.update("keep")

    def refusal(self, *words: Any) -> str:
        done = self.run(*words)
        assert done.returncode != 0, done.stdout
        return str(done.stdout)


@contextlib.contextmanager
def armed_machine(top: Path, chip: Path | None = None) -> Iterator[Machine]:
    with Swtpm(chip).start() as tpm:
        machine = Machine(top, tpm, Signer(top))
        try:
            machine.power_on("0", "a")
            machine.update("install", machine.release("1"))
            yield machine
        finally:
            test_disk.tool("losetup", "--detach", machine.loop)
            (top / "disk").unlink()


@pytest.fixture
def m(tmp_path: Path) -> Iterator[Machine]:
    with armed_machine(tmp_path) as machine:
        machine.boot("1", "b")
        machine.update("keep")
        assert machine.opens(), machine.console
        yield machine


@pytest.mark.parametrize("name, release", [("before", "1"), ("after", "1"), ("second-key", "1s")])
def test_the_model_measures_what_ovmf_has(name: str, release: str) -> None:
    modelled = [hashlib.sha256(data).digest() for pcr, _, data, _ in Firmware(variables_of(name)).events(release) if pcr == 7]
    assert modelled == [digest for _, _, digest, _ in captured(name)]


def test_updates_are_appended_as_ovmf_does_and_the_old_state_stops_unlocking(m: Machine) -> None:
    m.write(dbx=DBX_ONCE)
    assert "would need the recovery key" in m.warning() and "stead update expect" in m.warning()
    assert "of Secure Boot: 4" in m.update("expect", "--db", OVMF / "db.auth", "--dbx", OVMF / "dbx2.auth")
    assert m.warning() == ""
    prepared = m.header()
    # The power may fail between any two of the writes.
    for variables in BEFORE, {**BEFORE, "dbx": DBX_ONCE}, {**AFTER, "db": BEFORE["db"]}, {**AFTER, "dbx": DBX_ONCE}, AFTER:
        assert m.opens(variables=dict(variables)), m.console
    m.sync()
    assert m.status()["planned_boots"] == 0
    assert not m.opens(variables=dict(BEFORE)) and "keys have changed" in m.console
    assert m.opens(variables=dict(AFTER))
    m.header(prepared)
    assert not m.opens(variables=dict(BEFORE)) and "counter has revoked" in m.console


def test_a_release_with_another_key_unlocks_and_can_fall_back(m: Machine) -> None:
    assert "db lacks the certificate" in m.refusal("install", m.release("1s"))
    m.write(db=AFTER["db"])
    assert "stead update expect" in m.refusal("install", m.release("1s"))
    m.update("expect")
    m.update("install", m.release("1s"))
    assert m.warning() == ""
    assert m.opens("1s", "a") and m.opens("1", "b") and m.opens("1s", "a"), m.console
    m.sync()
    assert not m.opens("1", "b") and m.opens("1s", "a")
    # The old certificate is removed.
    store(m.top, {"first.esl": BEFORE["db"], "second.esl": AFTER["db"][len(BEFORE["db"]):]})
    assert "db lacks the certificate" in m.refusal("expect", "--replace", "--db", "first.esl")
    assert "dbx revokes the certificate" in m.refusal("expect", "--dbx", "second.esl")
    m.update("expect", "--replace", "--db", "second.esl")
    m.write(db=BEFORE["db"])
    assert "next boot would fail" in m.warning()
    m.write(db=(m.top / "second.esl").read_bytes())
    assert m.warning() == "" and m.opens("1s", "a")


def test_the_service_ends_a_used_wait_and_warns_of_changed_keys(m: Machine) -> None:
    until_it_warns = ("sh", "-c", '"$@" & while kill -0 $! && [ ! -e /run/stead-os/boot-warning ]; do sleep 0.1; done; kill $!', "sh")
    m.update("expect", "--new-firmware")
    assert m.opens(version=b"2", more_keys=b"DMA")
    m.write(dbx=DBX_ONCE)
    m.run("daemon", prefix=until_it_warns)
    assert "would need the recovery key" in (m.os / "boot-warning").read_text() and not m.opens()


def counter_of(tpm: Swtpm) -> int:
    return int.from_bytes(tpm.tool("nvread", "0x0164736b", "--size=8"), "big")


def change_firmware(m: Machine, **changes: Any) -> None:
    m.update("expect", "--new-firmware")
    assert m.opens(**changes), m.console
    m.sync()


def test_the_certificate_of_a_cards_driver_has_to_stay(m: Machine) -> None:
    change_firmware(m, variables={**BEFORE, "db": AFTER["db"]}, driver=SECOND)
    store(m.top, {"first.esl": BEFORE["db"], "second.esl": AFTER["db"][len(BEFORE["db"]):]})
    assert "a card's driver" in m.refusal("expect", "--replace", "--db", "first.esl")
    assert "a card's driver" in m.refusal("expect", "--dbx", "second.esl")
    m.update("expect", "--dbx", OVMF / "dbx1.auth")
    assert m.opens(variables={**m.firmware.variables, "dbx": DBX_ONCE}), m.console


def test_a_boot_that_goes_on_from_the_setup_does_not_come_again(m: Machine) -> None:
    change_firmware(m, variables={**BEFORE, "db": AFTER["db"]}, db_before_setup=BEFORE["db"])
    assert "would need the recovery key" in m.warning()
    m.update("expect")
    assert m.warning() == "" and m.opens(db_before_setup=b""), m.console


def test_a_variable_that_was_measured_as_empty_has_not_changed(m: Machine) -> None:
    change_firmware(m, hides_secure_boot=True)
    assert m.warning() == ""


def test_bad_updates_are_refused(m: Machine) -> None:
    signed = (OVMF / "db.auth").read_bytes()
    for content in b"", signed[:-1], signed[:100], signed + b"\n", FIRST[OWNER:], DBX_ONCE[:24] + bytes(4) + DBX_ONCE[28:]:
        store(m.top, {"update": content})
        assert "expected EFI signature lists" in m.refusal("expect", "--db", "update")
    assert "needs --kek" in m.refusal("expect", "--replace") and "either" in m.refusal("expect", "--new-firmware", "--cancel")
    store(m.top / "kernel/security/tpm0", {"binary_bios_measurements": (OVMF / "after.events").read_bytes()})
    assert "does not give the TPM's PCR 7" in m.refusal("expect")


def test_new_firmware_gets_one_boot_of_the_same_program(m: Machine) -> None:
    assert "any firmware" in m.update("expect", "--new-firmware")
    assert m.opens()
    m.sync()
    waiting = m.header()
    assert not m.opens(version=b"2", more_keys=b"DMA", loader=b"a kernel that imitates PCR 11")
    assert m.opens(loader=b""), m.console
    m.sync()
    assert m.warning() == "" and m.opens()
    assert not m.opens(more_keys=b"other") and "keys have changed" in m.console
    m.header(waiting)
    assert not m.opens() and "counter has revoked" in m.console


@pytest.mark.parametrize("ending", ["cancel", "time", "damaged record", "emptied record"])
def test_the_wait_for_new_firmware_ends(m: Machine, ending: str) -> None:
    m.update("expect", "--new-firmware", "--within", "3s" if ending == "time" else "1h")
    if ending == "cancel":
        m.update("expect", "--cancel")
    if ending.endswith("record"):
        (m.top / "lib/stead-update/sealing.json").write_text("{" if ending == "damaged record" else "")
    until(lambda: m.run("keep").returncode == 0 and not m.warning())
    assert not m.opens(version=b"2", more_keys=b"DMA") and m.opens(version=b"1", more_keys=b"")


def test_a_wait_goes_on_through_other_sealings(m: Machine) -> None:
    m.update("expect", "--new-firmware")
    m.update("expect", "--dbx", OVMF / "dbx1.auth")
    m.sync()
    assert "any firmware" in m.warning() and m.opens(version=b"2", more_keys=b"DMA")


def test_a_stored_plan_of_format_1_goes_on(tmp_path: Path) -> None:
    """The sample is like that in test_disk.py, and also has sealing.json. Its machine expects db.auth, and waits for new firmware."""
    def check_planned_boots() -> None:
        assert m.opens(variables={**BEFORE, "db": AFTER["db"]}), m.console
        assert m.opens(variables=dict(BEFORE), version=b"2", more_keys=b"DMA"), m.console
        assert m.opens(version=b"1", more_keys=b"") and m.key() == (sample / "recovery-key").read_text()

    sample = tmp_path / "sample"
    store(sample, {"clock": struct.pack("q", 1799216000)})  # The wait ends a day after this time.
    test_disk.tool("tar", "-xf", Path(__file__).with_name("sealed-disk-planned-v1.tar.xz"), "-C", sample)
    at_that_time = ("env", f"LD_PRELOAD={program('rkt-clock.so')}", f"STOPPED_CLOCK_FILE={sample}/clock",
                    f"ASAN_OPTIONS={os.environ.get('ASAN_OPTIONS', '')}:verify_asan_link_order=0")
    with armed_machine(tmp_path, sample / "tpm") as m:
        m.header((sample / "data").read_bytes())
        shutil.copy(sample / "sealing.json", m.top / "lib/stead-update")
        check_planned_boots()
        # The key is sealed again, for the boots that the record has.
        for words in ("keep",), ("expect", "--dbx", OVMF / "dbx1.auth"):
            done = m.run(*words, prefix=at_that_time)
            assert done.returncode == 0, done.stdout
        assert "until 2027-01-07T06:12:34Z" in done.stdout
        check_planned_boots()


def test_an_earlier_record_revives_neither_a_wait_nor_an_ended_release(m: Machine) -> None:
    record = m.top / "lib/stead-update/sealing.json"
    m.update("install", m.release("2"))
    m.update("expect", "--new-firmware")
    earlier = record.read_bytes()
    assert m.opens("2", "a")
    m.sync()
    m.update("expect", "--new-firmware")
    waiting = record.read_bytes()
    m.update("expect", "--cancel")
    for copy in earlier, waiting:
        record.write_bytes(copy)
        m.sync()
        m.update("expect")
        assert m.warning() == "" and not m.opens("2", "a", more_keys=b"DMA")
        assert not m.opens("1", "b", more_keys=b"") and m.opens("2", "a")


def test_a_full_disk_does_not_prolong_the_wait_for_new_firmware(m: Machine) -> None:
    read_only = ("sh", "-c", 'mount --bind -o ro /var/lib/stead-update /var/lib/stead-update && exec "$@"', "-")
    m.update("expect", "--db", OVMF / "db.auth")
    m.update("expect", "--new-firmware", "--within", "3s")
    until(lambda: "Read-only" in m.run("keep", prefix=read_only).stdout)
    assert not m.opens(version=b"2", more_keys=b"DMA") and m.opens(version=b"1", more_keys=b"")


def test_a_sealing_that_is_cut_short_locks_nobody_out_and_is_revoked(m: Machine) -> None:
    m.update("expect", "--dbx", OVMF / "dbx1.auth")
    m.write(dbx=DBX_ONCE)
    headers = []
    for write in range(2, 8):
        before = m.header()
        kill = (*test_disk.STRACE, "-P", f"{m.loop}p5", f"-einject=write:signal=KILL:when={write}")
        assert m.run("expect", "--new-firmware", prefix=kill).returncode != 0 and m.header() != before
        headers.append(m.header())
        assert m.opens(variables={**BEFORE, "dbx": DBX_ONCE}) and m.opens(variables=dict(BEFORE)), m.console
    m.update("expect", "--cancel")
    m.header(headers[-1])
    assert not m.opens(more_keys=b"DMA") and "counter has revoked" in m.console


def test_one_policy_plans_new_keys_and_announces_firmware(m: Machine) -> None:
    """The server `a` stands for the machine's system, and `m` for its disk."""
    def boot_server(release: str) -> None:
        shutil.copy(measure(a.tpm, m.firmware.events(release)), a.root / "events")
        write_variables()
        a.sh("cp events /sys/kernel/security/tpm0/binary_bios_measurements; systemctl reset-failed; systemctl try-restart stead-fleet")

    def write_variables(**variables: bytes) -> None:
        m.write(**variables)
        store(a.root / "efivars", m.firmware.efivars())

    def apply() -> None:
        a.sh(APPLY)
        a.until("cmp policy /etc/stead/trust/policy.json")
        store(m.top / "etc-stead/trust", {"policy.json": (a.root / "policy").read_bytes()})
        state = {name: json.loads(a.sh(f"cat /var/lib/stead-fleet/{name}")) for name in ("machine.json", "roster.json")}
        store(m.top / "lib/stead-fleet", {name: json.dumps(content).encode() for name, content in state.items()})
        m.sync()

    def announce(**changes: Any) -> None:
        """The server names its own TPM's counter, which is then replaced by that of the disk's TPM."""
        a.sh("stead trust collect policy --new-firmware a --within 1h")
        policy = json.loads(a.sh("cat policy"))
        assert policy["new_firmware"][0]["counter"] == counter_of(a.tpm)
        policy["new_firmware"][0].update(counter=counter_of(m.tpm), **changes)
        a.sh("cat >policy", stdin=json.dumps(policy))
        apply()

    def expire_releases() -> None:
        """Gives only the disk a policy whose releases have all expired."""
        policy = json.loads(a.sh("cat policy"))
        for release in policy["releases"]:
            release["not_after"] = "2020-01-01T00:00:00Z"
        store(a.root, {"expired": json.dumps(policy).encode()})
        a.sh("stead trust sign expired --key key")
        copy, roster = m.top / "etc-stead/trust/policy.json", m.top / "lib/stead-fleet/roster.json"
        old, new = copy.read_bytes(), (a.root / "expired").read_bytes()
        assert hashlib.sha256(old).hexdigest() in roster.read_text()
        roster.write_text(roster.read_text().replace(hashlib.sha256(old).hexdigest(), hashlib.sha256(new).hexdigest()))
        copy.write_bytes(new)
        m.sync()

    with machines_with_tpms("a", certified=False) as (a,):
        a.tpm.path.chmod(0o666)
        a.sh("""mount -t tmpfs none /sys/kernel; mkdir -p /sys/kernel/security/tpm0 /run/stead-os; ln -s /efivars /run/stead-os/
                openssl genpkey -algorithm EC -pkeyopt group:P-256 -out key; openssl pkey -in key -pubout -out public""")
        for directory in OVMF, m.release("1"), m.release("1s"):
            shutil.copytree(directory, a.root / directory.name)
        boot_server("1")
        a.sh("stead trust learn policy --role server --release 1; stead trust sign policy --key key")
        Fleet(a, "--services=none --trusted --allow-unencrypted --policy policy --policy-key public")
        apply()

        # A variable is written before the policy allows it.
        write_variables(dbx=DBX_ONCE)
        assert "stead trust collect" in refusal(a, PERMIT) and "stead trust collect" in m.warning()
        a.sh("cat >/run/stead-os/boot-warning", stdin=m.warning())
        a.until("{ stead status || true; } | grep 'would need the recovery key'")
        assert "the policy plans this" in m.refusal("expect")
        a.sh("cp ovmf/db.auth db.auth; cp ovmf/dbx1.auth dbx.auth")
        assert "Entries added to policy: 3" in a.sh(COLLECT)
        assert "unchanged" in a.sh(COLLECT)
        assert "give --db" in refusal(a, "stead trust admit policy 1s --from 1")
        assert "lacks the certificate" in refusal(a, "stead trust admit policy 1s --from 1 --db ovmf/dbx1.auth")
        a.sh("stead trust admit policy 1s --from 1 --db ovmf/db.auth")
        apply()
        write_variables(db=AFTER["db"])
        a.until(PERMIT)
        expire_releases()
        assert m.warning() == ""
        apply()
        m.update("install", m.release("1s"))
        assert m.warning() == "" and m.opens("1", "b") and m.opens("1s", "a"), m.console
        boot_server("1s")
        a.sh("stead trust check policy")
        m.sync()
        assert not m.opens("1", "b") and m.opens("1s", "a")

        assert "no machine 'z'" in a.sh("stead trust collect policy --new-firmware a,z 2>&1", status=2)
        counter = counter_of(m.tpm)
        announce(not_after="2020-01-01T00:00:00Z")
        assert m.warning() == "" and counter_of(m.tpm) == counter + 1, "an announcement whose time is over was not used up"
        record = m.top / "lib/stead-update/sealing.json"
        unannounced = record.read_bytes()
        announce()
        waiting = record.read_bytes()
        assert "any firmware" in m.warning() and m.opens("1s", "a", version=b"2", more_keys=b"DMA")
        m.sync()
        boot_server("1s")
        assert "PCR 0" in a.sh("stead trust check policy", status=1)
        # The announcement is still in the policy, but has been used.
        assert m.opens("1s", "a")
        m.sync()
        assert m.warning() == "" and not m.opens("1s", "a", more_keys=b"other")

        store(a.root / "var/lib/stead-update", {"sealing.json": record.read_bytes()})
        changes = len(json.loads(a.sh("cat policy"))["pcr7_changes"])
        a.sh("stead trust learn policy --release new-firmware")
        assert json.loads(a.sh("cat policy"))["pcr7_changes"][changes]["to"] == a.tpm.pcr(7).hex()

        # The announcement's time is not over, as with a clock that is set back. No state of the volume brings it back.
        for copy in unannounced, waiting, b"{", None:
            assert m.opens("1s", "a", more_keys=b"DMA")
            record.unlink()
            if copy:
                record.write_bytes(copy)
            m.sync()
            m.sync()
            assert m.warning() == "" and not m.opens("1s", "a", more_keys=b"other")
