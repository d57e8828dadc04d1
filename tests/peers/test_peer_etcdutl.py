"""Our etcdutl against upstream's, on files of upstream's etcd. PEER_ETCD names the etcd, and its etcdutl is beside it. What differs
is listed in differences/etcdutl.py."""
import pathlib
import re
import shutil
import subprocess

import pytest

from compare import Comparison, Text
from harness.ctl import Ctl, our_etcdctl
from harness.server import Server, etcd_binary
from harness.snapshot import snapshot_bytes
from originals import START_TIMEOUT_S, original, release

pytestmark = pytest.mark.slow

PEER = "http://127.0.0.1:2380"
# The files that the fixture below makes, and some that are not there or are no files.
FILES = ["snapshot", "copied", "fresh", "from-ours", "wrong-sum", "cut-short", "text", "empty", "missing", "."]
FORMS = ["simple", "json", "fields", "table", "protobuf", "JSON", "", "none"]
DURATIONS = ["1s", "0", "0s", "1.5m", "1h2m", "5", "-1s", "", "soon"]
NUMBERS = ["0", "1", "3", "4", "7", "8", "-1", "0x4", "04", "+4", "", "four"]
RESTORE = "snapshot restore snapshot --data-dir=new"
EXACT = RESTORE + " --bump-revision=0"

COMMANDS = [
    *(f"{command} {file}" for command in ("snapshot status", "hashkv") for file in FILES),
    *(f"{command} snapshot --write-out={form}" for command in ("snapshot status", "hashkv") for form in FORMS),
    *(f"snapshot status fresh -w {form}" for form in FORMS[:4]),
    *(f"snapshot status snapshot --timeout={duration}" for duration in DURATIONS),
    *(f"hashkv snapshot --rev={number}" for number in NUMBERS),
    "-w json snapshot status snapshot", "snapshot -w json status snapshot", "snapshot status -wjson snapshot",
    "snapshot status -w=json snapshot", "snapshot status -w table -w json snapshot", "snapshot status -- snapshot",
    "--timeout 1s hashkv snapshot", "--rev=4 hashkv snapshot", "hashkv --rev 3 --rev 4 snapshot",
    "snap stat snapshot", "hash snapshot", "s s snapshot",
    "snapshot status", "snapshot status snapshot snapshot", "hashkv", "hashkv snapshot snapshot", "snapshot restore",
    "snapshot", "snapshot none", "none", "snapshot status snapshot --none", "snapshot status snapshot --rev=1",
    "version", "version more", "version -w json", "", "help", "--help", "-h", "help snapshot", "snapshot restore --help",
    *(f"completion {shell}" for shell in ("bash", "zsh", "fish", "powershell", "none", "")),
    *(f"snapshot restore {file} --data-dir=new --bump-revision=0{flag}" for file in FILES for flag in ("", " --skip-hash-check")),
    *(f"{RESTORE} --bump-revision={number} --mark-compacted" for number in NUMBERS),
    RESTORE, f"{RESTORE} --bump-revision=5", f"{RESTORE} --mark-compacted", f"{RESTORE} --mark-compacted=false",
    *(f"{EXACT} {flags}" for flags in (
        "--skip-hash-check=false", "--skip-hash-check=1", "--skip-hash-check=maybe", "--data-dir=", "--data-dir=new/below/it",
        "--data-dir=new/", "--data-dir=vacant", "--data-dir=member", "--data-dir=text", "--wal-dir=log", "--wal-dir=", "--wal-dir=vacant",
        "--wal-dir=new/log", "--wal-dir=log/below/it", "--initial-memory-map-size=0", "--initial-memory-map-size=1000000", "--initial-cluster-token=other",
        "--initial-cluster-token=", "--initial-cluster=", "--name=", "--name=a", f"--name=a --initial-cluster=a={PEER}",
        f"--initial-advertise-peer-urls={PEER}", "--initial-advertise-peer-urls=", "--initial-advertise-peer-urls=localhost:2380",
        *(f"--name=a --initial-advertise-peer-urls={urls} --initial-cluster={cluster}" for urls, cluster in (
            (PEER, f"a={PEER}"), (PEER, f"b={PEER}"), (PEER, f"a={PEER},b={PEER}1"), (PEER, f"a={PEER},b={PEER}"),
            (PEER, f"a={PEER},"), (PEER, f"a={PEER}/path"), (f"{PEER},{PEER}1", f"a={PEER}1,a={PEER}"),
            (PEER, f"a={PEER},a={PEER}1"))))),
]
# Each program runs these on a data directory of its own etcd.
ON_A_MEMBER = [
    "defrag --data-dir=member", "defrag --data-dir=member --timeout=1s", "--data-dir=member defrag", "defrag --data-dir=member more",
    "defrag", "defrag --data-dir=", "defrag --data-dir=missing", "defrag --data-dir=vacant", "defrag --data-dir=text",
    "hashkv member/member/snap/db", "hashkv member/member/snap/db --rev=4",
    *(f"migrate --data-dir=member --target-version={version}" for version in ("3.4", "3.5", "3.6", "3.7", "3.8", "3", "3.6.0", "")),
    "migrate --data-dir=member --target-version=3.5 --force", "migrate --data-dir=missing --target-version=3.6",
    "migrate --target-version=3.6", "migrate --data-dir=member",
]


def write_history(api):
    """Seven revisions, of which the first two are compacted."""
    for value in b"1", b"2", b"3":
        api.Put(key=b"a", value=value)
    api.LeaseGrant(ID=7, TTL=3000)
    api.Put(key=b"leased", value=b"v", lease=7)
    api.Put(key=b"gone", value=b"v")
    api.DeleteRange(key=b"gone")
    api.Compact(revision=3, physical=True)


def member_files(etcd, directory):
    """Leaves a stopped member in the directory. Returns its snapshot before and after the writes."""
    with Server(etcd) as server:
        fresh = snapshot_bytes(server.start(START_TIMEOUT_S), "bbolt")
        write_history(server.api)
        snapshot = snapshot_bytes(server, "bbolt")
        server.stop()
        shutil.copytree(server.data_dir, directory / "member", copy_function=sparse_copy)
    return fresh, snapshot


def sparse_copy(source, target):
    subprocess.run(["cp", "--sparse=always", source, target], check=True)


@pytest.fixture(scope="module")
def programs():
    etcd = pathlib.Path(original("PEER_ETCD_3_7"))
    if not etcd.with_name("etcdutl").exists() or release(etcd, "--version") != "3.7":
        pytest.skip("set PEER_ETCD_3_7 to an etcd 3.7 that has its etcdutl beside it")
    return {"ours": pathlib.Path(etcd_binary()), "theirs": etcd}


@pytest.fixture(scope="module")
def files(programs, tmp_path_factory):
    """A directory for each side. They differ only in the member."""
    directories = {side: tmp_path_factory.mktemp(side) for side in programs}
    _, from_ours = member_files(programs["ours"], directories["ours"])
    fresh, snapshot = member_files(programs["theirs"], directories["theirs"])
    contents = {"snapshot": snapshot, "fresh": fresh, "from-ours": from_ours, "wrong-sum": snapshot[:-32] + bytes(32),
                "copied": (directories["theirs"] / "member/member/snap/db").read_bytes(), "cut-short": snapshot[:5000],
                "text": b"no database\n" * 1000, "empty": b""}
    for directory in directories.values():
        (directory / "vacant").mkdir()
        for name, content in contents.items():
            (directory / name).write_bytes(content)
    return directories


def started_on(etcd, data_dir, words):
    """What the etcd of that side shows of a restored directory, if it is a cluster of one."""
    flags = dict(word.split("=", 1) for word in words if "=" in word)
    if "b=" in flags.get("--initial-cluster", ""):
        return "several members"
    with Server(etcd, [f"--wal-dir={data_dir[1]}"] if data_dir[1] else []) as server:
        server.data_dir = data_dir[0]
        ctl = Ctl(server.start(START_TIMEOUT_S), our_etcdctl())
        listed, keys = ctl.json("member", "list"), ctl.json("get", "", "--prefix")
        return {"cluster": listed["header"]["cluster_id"], "members": [(m["ID"], m["peerURLs"]) for m in listed["members"]],
                "revision": keys["header"]["revision"], "keys": keys.get("kvs"), "has history": not ctl.run("get", "a", "--rev=3").returncode}


def result_of(etcd, source, work, line):
    """Runs the line in a fresh copy of the files, because upstream's writes even to a file that it hashes."""
    words = line.split()
    shutil.copytree(source, work, copy_function=sparse_copy if "member" in line else shutil.copy,
                    ignore=None if "member" in line else shutil.ignore_patterns("member"))
    done = subprocess.run([etcd.with_name("etcdutl"), *words], cwd=work, capture_output=True, text=True, env={}, timeout=START_TIMEOUT_S)
    result = {"succeeds": done.returncode == 0}
    if done.returncode == 0 and {"stat", "status", "s", "hash", "hashkv"} & set(words):
        result["stdout"] = Text(done.stdout)
    if done.returncode == 0 and "restore" in words and "--help" not in words:
        flags = dict(word.split("=", 1) for word in words if "=" in word)
        data_dir = flags["--data-dir"] or "default.etcd"
        result["member"] = started_on(etcd, (work / data_dir, flags.get("--wal-dir") and work / flags["--wal-dir"]), words)
    shutil.rmtree(work)
    return result


def compare(suite, lines, programs, files, tmp_path):
    comparison = Comparison(suite, release(programs["theirs"], "--version"))
    for line in lines:
        ours, theirs = (result_of(programs[side], files[side], tmp_path / side, line) for side in ("ours", "theirs"))
        if ours["succeeds"] != theirs["succeeds"]:
            ours, theirs = {"succeeds": ours["succeeds"]}, {"succeeds": theirs["succeeds"]}
        comparison.add(line, ours, theirs)
    comparison.check()


def test_commands_on_the_same_files(programs, files, tmp_path):
    compare("etcdutl", COMMANDS, programs, files, tmp_path)


def test_commands_on_a_data_directory(programs, files, tmp_path):
    compare("etcdutl on a data directory", ON_A_MEMBER, programs, files, tmp_path)


def test_every_flag_of_upstream_is_compared(programs):
    lines = " ".join(COMMANDS + ON_A_MEMBER)
    for command in "", "defrag", "hashkv", "migrate", "snapshot status", "snapshot restore":
        said = subprocess.run([programs["theirs"].with_name("etcdutl"), *command.split(), "--help"], check=True, capture_output=True, text=True)
        flags = re.findall(r"^ +(?:-\w, )?(--[\w-]+)", said.stdout, re.M)
        assert flags and not [flag for flag in flags if flag not in lines]
