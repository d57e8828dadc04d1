"""The log of what ran, on a software TPM."""
import concurrent.futures
import fcntl
import hashlib
import hmac
import itertools
import json
import os
import shutil
import socket
import subprocess

import grpc
import pytest

import test_app
import test_cosign
import test_trust
from harness.cri import CREATED, Cri
from harness.images import Layered, aci
from harness.mounts import full_disk, small_disk
from harness.pods import busybox
from harness.rkt import IN_VMS, TIMEOUT_S
from harness.swtpm import Swtpm
from harness.wait import until

pytestmark = pytest.mark.skipif(not shutil.which("swtpm") or not shutil.which("tpm2_pcrread"), reason="swtpm or tpm2-tools is not there")
new_pod, registry = test_app.new_pod, test_cosign.registry
COUNTER = "0x1726b74"
NET = "--net=none" if IN_VMS else "--net=host"


class Log:
    def __init__(self, rkt, tpm):
        self.rkt, self.tpm, self.file, self.key, self.aci = rkt, tpm, rkt.dir / "log/file", rkt.dir / "log.pem", rkt.dir / "a.aci"
        self.aci.write_bytes(aci("example.com/a", busybox(), pack="", app={"exec": ["/bin/sh", "-c", "echo ran"], "user": "0", "group": "0"}))
        self.image = rkt("fetch", "--insecure-options=image", "--full", self.aci).out.strip()
        (rkt.config / "log.d").mkdir()
        self.configure()
        self.take_key()

    def configure(self, mode="require", **more):
        settings = {"rktKind": "log", "rktVersion": "v1", "mode": mode, "file": self.file, "tpm": self.tpm.path, "timeout": "1m", **more}
        (self.rkt.config / "log.d/log.json").write_text(json.dumps(settings, default=str), encoding="utf-8-sig")

    def take_key(self):
        self.key.write_text(self.rkt("log", "key").out)

    def run(self, *flags, status=0):
        result = self.rkt("run", NET, self.image, *flags, status=status)
        assert ("ran" in result.out) == (result.status == 0)
        return result

    def anchor(self, *flags, status=0):
        return self.rkt("log", "anchor", *flags, status=status)

    def verify(self, *flags, status=0):
        return self.rkt("log", "verify", f"--key={self.key}", self.file, *flags, status=status)

    @property
    def lines(self):
        return self.file.read_bytes().splitlines(keepends=True)

    @lines.setter
    def lines(self, lines):
        self.file.write_bytes(b"".join(lines))

    @property
    def starts(self):
        return [entry for entry in map(json.loads, self.lines) if entry["kind"] == "start"]


@pytest.fixture
def log(rkt):
    with Swtpm().start() as tpm:
        yield Log(rkt, tpm)
        assert tpm.loaded() == []


def states(result):
    return [line.split()[1] for line in result.out.splitlines() if line[0].isdigit()]


def chained(lines):
    """The same entries with the numbers and hashes that fit their new places."""
    made = [b""]
    for number, line in enumerate(lines, 1):
        entry = json.loads(line) | {"line": number, "prev": hashlib.sha256(made[-1]).hexdigest()}
        made.append(json.dumps(entry, separators=(",", ":")).encode() + b"\n")
    return made[1:]


def test_every_way_to_start_is_logged_and_measured(rkt, log, new_pod):
    log.run("--name=one", log.image, "--name=two")
    uuid = rkt("prepare", log.image, "--name=prepared").out.strip()
    assert len(log.starts) == 2
    rkt("run-prepared", "--net=none", uuid)
    rkt("run", "--stage1-name=coreos.com/rkt/stage1-fly", log.image, "--name=flies")
    pod = new_pod()
    app = pod.start(test_app.WAITS)
    assert "already running" in pod("start", app, status=254).err
    pod("stop", app, "--timeout=0")
    pod("start", app)
    with Cri(rkt) as cri:
        container = cri.start(cri.sandbox(), "true")
    assert [start["app"] for start in log.starts] == ["one", "two", "prepared", "flies", app, app, container]
    assert [log.starts[2][key] for key in ("pod", "image", "signer", "stage1")] == [uuid, log.image, "", "kvm" if IN_VMS else ""]
    assert log.starts[3]["stage1"] == "fly"
    pcr = bytes(32)
    for line in log.lines[1:]:
        pcr = hashlib.sha256(pcr + hashlib.sha256(line).digest()).digest()
    assert log.tpm.pcr(15) == pcr
    assert states(log.verify()) == ["pending"] * 7
    log.anchor()
    assert states(log.verify("--exclusive-pcr")) == ["anchored"] * 7


def test_signers_are_named(rkt, log, registry, tmp_path_factory):
    signer = test_trust.Signer(tmp_path_factory.mktemp("gpg"), "one")
    signer.sign(log.aci)
    subprocess.run(["gpgconf", "--homedir", signer.home, "--kill", "all"], check=True)
    until(lambda: not any("gpg-agent" in process for process in rkt.left_processes()))
    test_cosign.trust(rkt, "example.com", signer.public)
    rkt("run", NET, log.aci)
    key, image = test_cosign.Key(rkt.dir / "key"), Layered(busybox(), pack="")
    test_cosign.trust(rkt, f"{registry.host}/team", key.public)
    test_cosign.attach(registry, image.digest, "sig", key.payload(image.digest))
    rkt("run", NET, "--insecure-options=http", registry.put("team/app", "v1", image), "--exec=/bin/sh")
    [trusted] = rkt.config.glob("trustedkeys/**/team/*")
    assert [(s["signer"], s["digest"]) for s in log.starts] == [(signer.fingerprint, ""), (trusted.name, image.digest)]
    assert "team/app:v1" in log.verify().out
    os.chown(rkt.data / "cas/image" / log.image, 65534, -1)  # A member of the group could have written such a record.
    log.run()
    assert log.starts[-1]["signer"] == ""


def test_the_manifest_is_hashed_with_a_salt(rkt, log):
    log.run("--environment=PASSWORD=sesame", "--", "sesame")
    [start], salt = log.starts, log.file.with_suffix(".salt")
    manifest = (rkt.folder(start["pod"]) / "pod").read_bytes()
    assert b"sesame" in manifest and b"sesame" not in log.file.read_bytes()
    assert start["manifest"] == hmac.new(salt.read_bytes(), manifest, "sha256").hexdigest()
    assert salt.stat().st_mode & 0o777 == log.file.stat().st_mode & 0o777 == 0o600


def test_configuration_files_are_logged_and_measured(rkt, log):
    record, digest = ("log", "record", "--source=stead apply"), "ab" * 32
    for wrong in "/b", "/b=ab", f"={digest}", f"/b={digest}x":
        assert "expected PATH=SHA256" in rkt(*record, "/a=", wrong, status=254).err
    rkt(*record, f"/etc/a=b={digest}", "/etc/gone=")
    assert [[json.loads(line)[key] for key in ("kind", "source", "path", "sha256")] for line in log.lines[1:]] == [
        ["configuration", "stead apply", "/etc/a=b", digest], ["configuration", "stead apply", "/etc/gone", ""]]
    log.anchor()
    assert "PCR 15" not in log.verify("--exclusive-pcr").out
    for mode, status, lines in ("require", 254, 4), ("off", 0, 4), ("try", 0, 5):
        log.configure(mode, tpm=rkt.dir / "absent")
        rkt(*record, "/a=", status=status)
        assert len(log.lines) == lines


@pytest.mark.slow
def test_release_0_3_can_continue_behind_configurations(rkt, log):
    """It takes them for torn lines, and needs another entry in the last 64 KiB."""
    rkt("log", "record", "--source=" + "s" * 500, *(f"/{n:0500}=" for n in range(60)))
    last = max(n for n, line in enumerate(log.lines) if json.loads(line)["kind"] == "anchor")
    tail = b"".join(log.lines[last:])
    assert len(log.lines[last]) < len(tail) < 65536
    log.run()
    start = json.loads(log.lines[-1]) | {"prev": hashlib.sha256(tail).hexdigest()}
    log.lines = log.lines[:-1] + [json.dumps(start).encode() + b"\n"]
    log.anchor()
    assert states(log.verify()) == ["anchored"]
    log.lines = [line.replace(b"00059", b"00060") for line in log.lines]
    assert "was changed" in log.verify(status=1).err


def test_a_log_without_the_boots_pcrs_still_verifies(rkt):
    stored = f"{os.path.dirname(__file__)}/stored/log-0.3"
    assert states(rkt("log", "verify", "--exclusive-pcr", f"--key={stored}.pub", f"{stored}.jsonl")) == ["anchored"]


def test_a_touched_line_is_named(log):
    for step in log.run, log.anchor, log.run, log.run, log.anchor:
        step()
    good = log.lines
    changed = good[:3] + [good[3].replace(b"example.com", b"example.org")] + good[4:]
    first, last = json.loads(good[0]), json.loads(good[5])
    other = {"time": first["time"], "nonce": "x", "counter": 9, "boot": 9, "pcrs": "B" + last["pcrs"][1:], "pcr": first["pcr"], "quote": last["certification"],
             "certification": first["certification"], "quoteSignature": first["quoteSignature"]}
    for lines, message in [(changed, "line 4 was changed"),
                           (good[:3] + good[4:], "line 4 was written as line 5"),
                           (good[:4] + good[3:], "line 5 was written as line 4"),
                           (good[:3] + [b"?\n"] + good[4:], "lines 3 to 5 was changed"),
                           (chained(changed), "lines 4 to 6 was rewritten"),
                           *((good[:5] + [json.dumps(last | {key: other[key]}).encode()], "lines 4 to 6 was rewritten") for key in other)]:
        log.lines = lines
        result = log.verify(status=1)
        assert message in result.err and states(result)[:2] == ["anchored", "unproven"]


def test_a_cut_off_end_is_found_by_the_next_anchor(log):
    log.run()
    log.anchor("--nonce=first")
    assert "Line 3 has the nonce" in log.verify("--nonce=first").out
    log.lines = log.lines[:1]
    assert "may have been cut off" in log.verify().out
    assert "no anchor has this nonce" in log.verify("--nonce=first", status=1).err
    assert "was cut off" in log.anchor("--nonce=second", status=254).err
    assert "anchor 3 in line 2 follows anchor 1 in line 1" in log.verify("--nonce=second", status=1).err


def test_a_start_that_is_removed_before_its_anchor_stays_in_the_pcr(log):
    log.run()
    log.run()
    log.lines = log.lines[:2]
    log.anchor()
    assert "Line 3 has an unexplained PCR 15" in log.verify().out
    assert "line 3 does not follow from line 2" in log.verify("--exclusive-pcr", status=1).err


def test_a_removed_first_start_of_a_boot_is_noted(log):
    assert "first of its boot" not in log.verify().out
    log.tpm.power_cycle()
    log.run()
    log.lines = log.lines[:1]
    log.anchor()
    assert "Line 2 is the first of its boot, but PCR 15 was not zero" in log.verify("--exclusive-pcr").out


def test_an_invented_reboot_is_found(log):
    log.run()
    log.lines = chained([log.lines[0], json.dumps(log.starts[0] | {"boot": 99})])
    log.anchor()
    assert "line 3 has an earlier boot" in log.verify(status=1).err


def test_a_new_log_needs_a_new_key_file(log):
    log.tpm.clear()
    assert "To begin a new log" in log.anchor(status=254).err
    old = log.lines[:1]
    log.file.unlink()
    log.run()
    log.anchor()
    result = log.verify(status=1)
    assert "replaced or begun anew" in result.err and states(result) == ["unproven"]
    log.take_key()
    assert states(log.verify()) == ["anchored"]
    log.lines = old
    assert "ends before anchor" in log.verify(status=1).err
    log.key.write_text(log.key.read_text().split("\n", 1)[1])
    assert "names no anchor" in log.verify().out
    log.lines = []
    assert "proves nothing" in log.verify(status=1).err


def test_reboots_torn_lines_and_other_extenders_are_no_alarm(log):
    log.run()
    for torn in b'{"line":3,"ki', bytes(100) + b'"}\n', b"":
        log.lines += [torn]
        log.verify()
        log.tpm.power_cycle(orderly=not torn)
        log.tpm.measure(15, b"machine-id")
        log.run()
    log.lines = [log.file.read_bytes()[:-1]]
    log.anchor()
    assert log.verify("--exclusive-pcr").out.count("is not an entry") == 2
    log.tpm.measure(15, b"a volume")
    log.run()
    log.anchor()
    assert states(log.verify()) == ["anchored"] * 5


def test_an_idle_machine_anchors_once_a_boot(log):
    assert log.anchor().out == "Anchor 1 is in line 1.\n"
    log.tpm.power_cycle()
    assert log.anchor().out == log.anchor().out == "Anchor 2 is in line 2.\n"


def kill_at_command(log, number, *words):
    """Runs rkt, and kills it when it sends that command to the TPM. Returns False if it has ended sooner."""
    path = log.rkt.dir / "relay"
    log.configure(tpm=path)
    with socket.socket(socket.AF_UNIX) as listener, socket.socket(socket.AF_UNIX) as tpm:
        listener.bind(str(path))
        listener.listen()
        listener.settimeout(TIMEOUT_S)
        tpm.connect(str(log.tpm.path))
        process = log.rkt.start(*words)
        with listener.accept()[0] as client:
            while (command := client.recv(4096)) and (number := number - 1):
                tpm.sendall(command)
                client.sendall(tpm.recv(4096))
            if command:
                process.kill()
            assert process.wait(TIMEOUT_S) == (-9 if command else 0)
    path.unlink()
    log.tpm.tool("flushcontext", "-t")
    log.configure()
    return bool(command)


@pytest.mark.slow
def test_a_crash_at_any_command_is_no_alarm(log):
    for words in ("run", NET, log.image), ("log", "anchor", "--nonce=x"):
        for number in itertools.count(1):
            if not kill_at_command(log, number, *words):
                break
            log.anchor()
    assert log.verify("--exclusive-pcr").out.count("did not reach PCR 15") == 1
    assert sum(b'"nonce":"x"' in line for line in log.lines) > 1, "no crash lay between a line and its increment"
    assert int.from_bytes(log.tpm.tool("nvread", COUNTER), "big") == json.loads(log.lines[-1])["counter"] + 1


@pytest.mark.parametrize("has_tpm", [True, False])
def test_concurrent_writers_form_one_chain(rkt, log, has_tpm):
    if not has_tpm:
        log.configure("try", tpm=rkt.dir / "absent")
    with concurrent.futures.ThreadPoolExecutor(12) as pool:
        list(pool.map(lambda step: step(), ([log.run] * 3 + [log.anchor] * has_tpm) * 3))
    log.configure()
    log.anchor()
    assert states(log.verify("--exclusive-pcr")) == ["anchored"] * 9


def test_the_mode_decides_what_a_failing_tpm_means(rkt, log):
    uuid = rkt("prepare", log.image).out.strip()

    def fails_with(message, **settings):
        log.configure("require", **settings)
        assert message in rkt("run-prepared", "--net=none", uuid, status=254).err
        log.configure("try", **settings)
        assert message in log.run().err

    fails_with("does not exist", tpm=rkt.dir / "absent")
    with log.tpm.frozen():
        fails_with("did not respond", timeout="50ms")
    log.tpm.power_cycle(orderly=False).switch_off_sha256()
    fails_with("SHA-256 bank is off")
    log.configure("off")
    assert "ran" in rkt("run-prepared", "--net=none", uuid).out
    assert "is off" in log.anchor(status=254).err
    assert log.verify().out.count("without the TPM") == len(log.starts) == 3


@pytest.mark.slow
def test_a_slow_or_lost_tpm_is_no_alarm(log):
    with log.tpm.slowed(0.2):
        log.run()
        log.anchor()
    log.configure(timeout="100ms")
    with log.tpm.frozen():
        assert "did not respond" in log.anchor(status=254).err
    log.configure()
    log.anchor()
    log.tpm.kill()
    assert "has gone away" in log.run(status=254).err and "has gone away" in log.anchor(status=254).err
    log.tpm.start()
    assert states(log.verify("--exclusive-pcr")) == ["anchored"]


def test_a_start_that_has_waited_for_a_renamed_log_goes_into_the_new_one(log):
    def descriptors():
        return subprocess.run(["find", "/proc", "-maxdepth", "3", "-lname", log.file], capture_output=True).stdout.split()

    with concurrent.futures.ThreadPoolExecutor() as pool:
        with open(log.file) as old:
            fcntl.flock(old, fcntl.LOCK_EX)
            start = pool.submit(log.run)
            until(lambda: len(descriptors()) > 1, TIMEOUT_S)
            log.file.rename(log.file.with_name("old"))
        start.result()
    assert [entry["line"] for entry in log.starts] == [1]


def test_a_tpm_that_is_locked_out_still_measures_and_anchors(log):
    log.tpm.lock_out()
    log.run()
    log.anchor()
    assert states(log.verify("--exclusive-pcr")) == ["anchored"]


def test_a_full_disk_leaves_the_log_whole(log):
    with small_disk(log.file.parent):
        log.take_key()
        log.run()
        with full_disk(log.file.parent):
            until(lambda: "No space" in log.run(status=None).err, TIMEOUT_S)  # Each pod may have to boot a machine.
            assert "No space" in log.anchor(status=254).err
            log.configure("try")
            assert "not logged" in log.run().err
        log.anchor()
        assert set(states(log.verify("--exclusive-pcr"))) == {"anchored"}


def test_a_silent_tpm_holds_up_no_other_call_of_kubelet(rkt, log):
    with Cri(rkt) as cri:
        container = cri.create(cri.sandbox(), "true")
        log.configure(tpm=rkt.dir / "absent")
        with pytest.raises(grpc.RpcError, match="does not exist"):
            cri.StartContainer(id=container)
        log.configure()
        with log.tpm.frozen():
            start = cri.StartContainer(id=container, later=True)
            cri.create(cri.sandbox(), "true")
            assert cri.status(container).state == CREATED and not start.done()
        start.result()
        status = cri.exited(container)
        assert (status.exit_code, status.message) == (0, "")


def test_an_append_reads_only_the_end(log):
    [anchor] = log.lines
    with open(log.file, "wb") as sparse:
        sparse.truncate(1 << 40)
        assert "rename it" in log.run(status=254).err
        sparse.seek(1 << 40)
        sparse.write(b"\n" + anchor)
    log.run()
    assert "line 3" in log.anchor().out


def test_mistakes_are_explained(rkt, log):
    log.key.write_bytes(b"\xef\xbb\xbf" + log.key.read_bytes().replace(b"\n", b"\r\n"))
    assert "names no anchor" not in log.verify().out
    pem = log.key.read_text().split("\n", 1)[1]
    for number in "", "0", "-1", "1x", 2**64:
        (rkt.dir / "typo").write_text(f"Anchor: {number}\n{pem}")
        assert "is not a key" in rkt("log", "verify", f"--key={rkt.dir}/typo", log.file, status=254).err
    assert "--nonce" in log.verify("--nonce=", status=254).err
    assert "another file" in rkt("log", "verify", f"--key={log.key}", __file__, status=1).err
    assert "--key is missing" in rkt("log", "verify", log.file, status=254).err
    log.key = test_cosign.Key(rkt.dir / "other").public
    assert "another machine's" in log.verify(status=1).err
    log.lines = [line.replace(b"\n", b"\r\n") for line in log.lines]
    assert "CRLF" in log.verify(status=254).err
    log.tpm.tool("nvundefine", COUNTER)
    log.tpm.tool("nvdefine", COUNTER, "-s", 8)
    assert "holds something else" in log.anchor(status=254).err
    assert rkt("config").json["stage0"][-1]["mode"] == "require"
    for key, value in ("mode", "on"), ("file", "relative"), ("timeout", "0s"), ("timeout", 5), ("pcr", 16):
        log.configure(**{key: value})
        assert f'"{key}"' in log.run(status=254).err


def test_log_is_short_for_logs_unless_a_subcommand_follows(rkt, log):
    log.run()
    uuid = log.starts[0]["pod"]
    for words in ("log", uuid), ("lo", uuid), ("log", "--app", "a", uuid):
        assert rkt(*words).out == "ran\n"
    for words in ["a"], ["k"], []:  # A pod's UUID may begin as `anchor` does.
        short, whole = rkt("log", *words, status=None), rkt("logs", *words, status=None)
        assert (short.status, short.out, short.err) == (whole.status, whole.out, whole.err)
    assert "verify" in rkt("help", "log").out and "+TPM" in rkt("version").out


def test_the_version_of_an_image_cannot_hide_or_forge_a_row(rkt, log):
    for version in "\x1b[2K\r\n7\tanchored\x9b", "x" + "é" * 300:
        log.aci.write_bytes(aci("example.com/a", busybox(), pack="", version=version))
        rkt("run", NET, "--insecure-options=image", log.aci, "--exec=/bin/sh")
    result = log.verify()
    assert states(result) == ["pending"] * 2 and "[2K" in result.out and not set(result.out) & set("\x1b\r\x9b")
