"""The framing, identities, the lock, the journal, and --chroot, as docs/formats/runner.md and apply-journal.md describe them."""
import os
import signal
import stat
import struct
import subprocess

import pytest

from direct_runner import ANN, BOB, frame, put
from harness.ring import program
from harness.runner import WAIT_S

JOURNAL = f".stead-apply-journal-{os.getuid()}"


def run_runner(*flags, sent=b""):
    return subprocess.run([program("stead-runner"), *flags], input=sent, capture_output=True, timeout=WAIT_S)


@pytest.mark.parametrize("damage", [
    lambda whole: whole[:3], lambda whole: whole[:8], lambda whole: whole[:-1], lambda whole: frame(b"[]") + whole,
    lambda whole: frame(b"{") + whole, lambda whole: struct.pack(">II", (8 << 20) + 1, 0) + whole,
    lambda whole: struct.pack(">II", 2, (64 << 20) + 1) + whole])
def test_nothing_is_done_from_a_damaged_message_on(tmp_path, damage):
    whole = frame(b'{"op": "write", "path": "file", "temporary": "new"}', b"text")
    assert run_runner("--dir", tmp_path, sent=damage(whole)).returncode == 1 and os.listdir(tmp_path) == []
    assert run_runner("--dir", tmp_path, sent=whole).returncode == 0 and os.listdir(tmp_path) == ["file"]


@pytest.mark.parametrize("flags, message", [
    (["--dir"], "usage: stead-runner"), (["--what", "x"], "usage: stead-runner"), (["--chroot", "~/none"], "No such file or directory"),
    (["--chroot", "~"], "has no directory etc")])
def test_wrong_flags_give_a_reason_and_no_greeting(tmp_path, flags, message):
    done = run_runner(*(flag.replace("~", str(tmp_path)) for flag in flags))
    assert done.returncode != 0 and message in done.stderr.decode() and done.stdout == b""


def test_a_malformed_request_is_refused_and_the_session_goes_on(start, tmp_path):
    runner = start("--dir", tmp_path)
    udp = {"op": "connect", "protocol": "udp", "address": "127.0.0.1", "port": 9}
    requests = [{"op": op} for op in (None, "stat", "realpath", "read", "digest", "list", "glob", "read_all", "links", "statfs", "access", "user",
                                      "group", "which", "service", "connect", "write", "stage", "copy", "symlink", "chattr", "mkdir", "remove")]
    requests += [{"op": "digest", "path": "a", "algorithm": "sha1"}, {"op": "access", "path": ".", "user": "root", "mode": "rw"},
                 {"op": "packages", "name": ""}, {"op": "run", "shell": "true", "env": {"A": 1}}, {"op": "run", "shell": "true", "journal": 1},
                 {"op": "env", "within": 1}, {"op": "env", "within": "/", "as_user": 0}, {"op": "env", "as_user": -1},
                 {"op": "env", "as_group": (1 << 32) - 1}, {**udp, "protocol": "sctp"}, {**udp, "port": 65536}, {**udp, "timeout_ms": 0},
                 {**udp, "address": "localhost"}, {**udp, "address": None}, {**udp, "source": "here"}]
    for request in requests:
        assert runner(**request).get("error") == "EINVAL", request


def test_a_batch_goes_on_after_a_failure_and_has_no_bodies(start, tmp_path):
    put(tmp_path / "file", "text")
    got = start("--dir", tmp_path)("batch", requests=[{"op": "read", "path": "none"}, {"op": "read", "path": "file"}, {"op": "list", "path": "."}])
    assert list(got) == ["responses"] and got["responses"][0]["error"] == "ENOENT" and got["responses"][1:] == [{}, {"names": ["file"]}]


def test_a_response_past_the_limit_is_a_failure(start, tmp_path):
    (tmp_path / "link").symlink_to("x" * 4000)
    runner = start("--dir", tmp_path)
    request = {"op": "stat", "path": "link", "follow": False}
    assert runner("batch", requests=[request] * 2200)["error"] == "EFBIG"
    assert runner(**request)["type"] == "symlink"


def test_within_holds_for_one_request_and_takes_no_link(start, tmp_path):
    real = put(tmp_path / "real").resolve()
    (tmp_path / "link").symlink_to("real")
    runner = start("--dir", tmp_path)
    for within, error in (tmp_path / "link", "ELOOP"), (tmp_path / "none", "ENOENT"), (real, None):
        assert runner("mkdir", path="made", within=within).get("error") == error
    assert os.listdir(real) == ["made"] and runner("list", path=".")["names"] == ["link", "real"]


@pytest.mark.parametrize("members, ids", [
    ({"as_user": "ann"}, "1000 1000 50"), ({"as_user": ANN}, "1000 1000 50"), ({"as_user": "bob", "as_group": "staff"}, "1001 50 1001"),
    ({"as_group": 50}, "0 50"), ({"as_user": 7000}, "7000 7000"), ({"as_user": 7000, "as_group": 7001}, "7000 7001")])
def test_an_identity_holds_for_one_request(machine, members, ids):
    status = "grep -E '^(Uid|Gid|Groups):' /proc/self/status"
    before = machine.sh(status)
    assert machine.sh("echo $(id -u) $(id -G)", **members) == ids
    # The real, effective, saved and file system IDs are all the same, so the command cannot become root again.
    assert machine.sh(status, **members).split()[1:5] == ids.split()[:1] * 4
    assert machine.sh(status) == before


def test_an_unknown_account_is_not_taken_for_a_missing_file(chrooted):
    for members in {"as_user": "cy"}, {"as_group": "cy"}:
        assert chrooted("stat", path="/", **members)["error"] == "ESRCH"
    assert chrooted("begin", user="cy")["error"] == "ESRCH"


def test_begin_gives_up_root_for_good(chrooted):
    assert chrooted("begin", user="ann") == {"uid": ANN, "gid": ANN}
    for op, members in ("mkdir", {"as_user": "root"}), ("mkdir", {"as_group": "root"}), ("begin", {"user": 0}):
        assert chrooted(op, path="/made", **members)["error"] == "EPERM"
    assert chrooted("mkdir", path="/made")["error"] == "EACCES"
    assert chrooted("access", path="/", user="bob", mode="r")["error"] == "EPERM"
    assert chrooted("mkdir", path="/run/ann/made", as_user="ann") == {}


def test_after_begin_commands_get_nothing_of_the_clients_shell(start, tmp_path):
    credentials = dict.fromkeys(["VAULT_TOKEN", "ETCDCTL_USER", "ETCDCTL_PASSWORD", "SSH_AUTH_SOCK"], "private")
    runner = start("--dir", tmp_path, umask=0o077, env={**os.environ, **credentials, "PATH": "/first"})
    assert runner("begin") == {"uid": os.getuid(), "gid": os.getgid()}
    assert runner.sh("echo $(umask) $(pwd -P)") == "0022 /"
    env = runner("env")["env"]
    assert not set(credentials) & set(env) and env["PATH"].startswith("/first:") and "/usr/sbin" in env["PATH"].split(":")


def test_each_user_has_a_lock_that_ends_with_its_runner(start, root):
    first, second, anns = (start("--chroot", root) for _ in range(3))
    anns("begin", user="ann")
    assert first("lock") == first("lock") == anns("lock") == {}
    assert second("lock")["error"] == second("lock", timeout_ms=1)["error"] == "EAGAIN"
    second.send("lock", timeout_ms=WAIT_S * 1000)
    first.close()
    assert second.read() == {}


@pytest.mark.parametrize("user", [BOB, 7000])
def test_a_user_without_a_home_has_a_lock_too(start, root, user):
    first, second = (start("--chroot", root) for _ in range(2))
    assert first("begin", user=user) == second("begin", user=user)
    assert first("lock") == {} and second("lock")["error"] == "EAGAIN"


@pytest.fixture
def journaling(start, tmp_path):
    return start("--dir", tmp_path, env={**os.environ, "STEAD_APPLY_JOURNAL_DIR": str(tmp_path)})


def test_the_journal_is_private_limited_and_removed_when_empty(journaling, tmp_path):
    path, largest = tmp_path / JOURNAL, b"x" * (1 << 20)
    assert journaling("journal") == journaling("journal", replace=True, body=largest) == {}
    assert journaling("journal", replace=True, body=largest + b"x")["error"] == "EFBIG"
    assert journaling("journal") == {"path": str(path), "body": largest} and stat.S_IMODE(path.stat().st_mode) == 0o600
    path.write_bytes(largest + b"x")
    assert journaling("journal")["error"] == "EFBIG"
    assert journaling("journal", replace=True) == {} and os.listdir(tmp_path) == []


@pytest.mark.parametrize("members, outcome", [
    ({"shell": f"grep -qx begun {JOURNAL}"}, "0"), ({"shell": "exit 3"}, "3"), ({"shell": "kill $$"}, "143"),
    ({"argv": ["sleep", "1000"], "timeout_ms": 1}, "timeout"), ({"argv": ["/none"]}, "unstarted")])
def test_the_journal_says_how_a_command_has_ended(journaling, members, outcome):
    journaling("run", to_end=True, journal="begun\n", **members)
    assert journaling("journal")["body"].decode() == f"begun\nended {outcome}\n"


@pytest.mark.parametrize("number", [signal.SIGHUP, signal.SIGTERM])
def test_a_runner_that_is_told_to_end_completes_the_journal_first(journaling, tmp_path, number):
    journaling.send("run", to_end=True, journal="begun\n", shell=f"kill -{int(number)} $PPID; exit 3")
    assert journaling.process.wait(WAIT_S) == -number and (tmp_path / JOURNAL).read_text() == "begun\nended 3\n"


def test_a_command_does_not_start_without_its_journal(journaling, tmp_path):
    put(tmp_path / JOURNAL)
    got = journaling("run", journal="begun\n", shell=">ran")
    assert got["error"] == "EIO" and JOURNAL in got["message"] and os.listdir(tmp_path) == [JOURNAL]


@pytest.mark.parametrize("user, places", [(0, ["var/lib", "run", "", "dev/shm"]), (ANN, ["run/ann", "var/tmp", "tmp", "dev/shm"]),
                                          (7000, ["var/tmp", "tmp", "dev/shm"])])
def test_the_journal_lies_in_the_first_directory_that_takes_it(start, root, user, places):
    for name in "var/tmp", "tmp", "dev":
        put(root / name, mode=0o1777)
    runner, name = start("--chroot", root), f".stead-apply-journal-{user}"
    runner("begin", user=user)
    for place in places:
        assert runner("journal", replace=True, body=b"text") == {}
        assert runner("journal") == {"path": os.path.join("/", place, name), "body": b"text"}
        # A directory of that name keeps the journal out of this place from now on.
        assert runner("remove", path=os.path.join("/", place, name)) == runner("mkdir", path=os.path.join("/", place, name)) == {}
    assert runner("journal", replace=True, body=b"text")["error"] == "EIO" and runner("journal") == {}


def test_the_later_of_two_journals_counts_unless_it_is_anothers(chrooted, root):
    first, later = put(root / "var/lib" / JOURNAL, "first"), put(root / "run" / JOURNAL, "later")
    foreign = put(root / JOURNAL, "foreign", owner=ANN)
    assert chrooted("journal")["body"] == b"later"
    assert chrooted("journal", replace=True, body=b"new") == {}
    assert first.read_text() == "new" and not later.exists() and foreign.exists()


def test_a_stale_journal_that_would_be_read_is_a_failure(chrooted, root):
    put(root / "tmp/.stead-apply-journal-1000", "stale", owner=ANN)
    (root / "tmp").chmod(0o755)
    chrooted("begin", user="ann")
    for body in b"new", b"":
        got = chrooted("journal", replace=True, body=body)
        assert got["error"] == "EACCES" and "remove the journal /tmp/" in got["message"]


def test_a_chroot_has_harmless_devices_and_nothing_of_this_machine(start, root):
    put(root / "dev/sda", "the image's own")
    put(root / "proc")
    runner = start("--chroot", root, env={**os.environ, "PRIVATE": "x"})
    assert runner("list", path="/dev")["names"] == ["fd", "full", "null", "random", "shm", "stderr", "stdin", "stdout", "urandom", "zero"]
    assert runner("stat", path="/dev/null")["type"] == "character_device" and runner("stat", path="/dev/shm")["mode"] == 0o1777
    assert runner("glob", pattern="/proc/[0-9]*")["paths"] == ["/proc/1"] and list(runner("env")["env"]) == ["PATH"]
    assert runner("chattr", path="/proc/1/comm", mode=0o644)["error"] == "EROFS"
    assert os.listdir(root / "dev") == ["sda"] and os.listdir(root / "proc") == []


def test_a_chroot_mounts_nothing_through_an_images_links(start, root):
    for name in "dev", "proc":
        (root / name).symlink_to("var")
    assert start("--chroot", root)("list", path="/var")["names"] == ["lib"]
