"""Files that are larger than a message of the runner, and recursions in which an entry fails."""
import filecmp
import functools
import hashlib
import http.server
import json
import os
import struct
import subprocess
import threading
from pathlib import Path
from typing import Any, Iterator

import pytest

from harness.apply import Apply, catalog, resource, step
from harness.ring import program
from harness.sshd import SshHost

MIB = 1 << 20


def make_file(path: Path, size: int) -> Path:
    """Most of it is a hole, and each mebibyte begins differently."""
    path.parent.mkdir(parents=True, exist_ok=True)
    with path.open("wb") as file:
        for offset in range(0, size, MIB):
            file.seek(offset)
            file.write(f"{path.name} {offset}".encode())
        file.truncate(size)
    return path


@pytest.fixture
def url(apply: Apply) -> Iterator[str]:
    handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=str(apply.dir))
    with http.server.HTTPServer(("127.0.0.1", 0), handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


@pytest.mark.parametrize("size", [8 * MIB, pytest.param(70 * MIB + 1, marks=pytest.mark.slow)])
@pytest.mark.parametrize("source", ["puppet:///modules/m/new", "~/modules/m/files/new", "URL/modules/m/files/new"])
def test_a_large_file_is_replaced_and_backed_up(apply: Apply, url: str, source: str, size: int) -> None:
    new = make_file(apply.dir / "modules/m/files/new", size)
    old = hashlib.sha256(make_file(apply.dir / "to/file", size).read_bytes()).hexdigest()
    file = functools.partial(resource, "File[~/to/file]", source=source.replace("URL", url), mode="0640")
    assert "validate_cmd has refused" in apply(file(validate_cmd="false %"), flags="--modulepath=modules", status=4)
    assert os.listdir(apply.dir / "to") == ["file"]
    apply.converge(file(backup="b", validate_cmd="grep -q ^new %"), resource("Filebucket[b]", path="~/bucket"), flags="--modulepath=modules")
    assert filecmp.cmp(new, apply.dir / "to/file", shallow=False) and (apply.dir / "to/file").stat().st_mode & 0o777 == 0o640
    assert hashlib.sha256((apply.dir / "bucket" / old).read_bytes()).hexdigest() == old
    assert os.listdir(apply.dir / "to") == ["file"]


@pytest.mark.slow
def test_only_a_download_over_64_mib_needs_room_in_tmpdir(apply: Apply, url: str) -> None:
    make_file(apply.dir / "large", 64 * MIB + 1)
    apply.write("small", "a key")
    apply.env["TMPDIR"] = str(apply.dir / "tmp")
    output = apply(resource("File[~/a]", source=f"{url}/small"), resource("File[~/b]", source=f"{url}/large"), status=6)
    assert f"keep a download in {apply.dir}/tmp" in output and apply.read("a") == "a key" and not (apply.dir / "b").exists()
    (apply.dir / "tmp").mkdir()
    apply(resource("File[~/large]", source=f"{url}/large"), flags="--noop", status=0)
    assert os.listdir(apply.dir / "tmp") == []


@pytest.mark.skipif(os.geteuid() != 0, reason="mounts need root")
@pytest.mark.slow
def test_an_empty_tmpdir_means_var_tmp(apply: Apply, url: str) -> None:
    """Both / and /var/tmp refuse the download, so the message shows which was tried."""
    make_file(apply.dir / "large", 64 * MIB + 1)
    apply.write("site.json", catalog(resource("File[~/large]", source=f"{url}/large")))
    read_only = 'mount -n --rbind /var/tmp /var/tmp && for d in / /var/tmp; do mount -n -o remount,bind,ro $d || exit; done; exec "$@"'
    done = subprocess.run(["unshare", "--mount", "sh", "-c", read_only, "sh", program("stead-apply"), "--catalog=site.json", "--noop"],
                          cwd=apply.dir, env={**apply.env, "TMPDIR": ""}, capture_output=True, text=True)
    assert "keep a download in /var/tmp: " in done.stdout + done.stderr


def test_a_large_file_travels_over_ssh(apply: Apply) -> None:
    (apply.dir / "ssh").mkdir()
    apply.env["PATH"] = SshHost(apply.dir / "ssh").env["PATH"]
    new = make_file(apply.dir / "modules/m/files/new", 9 * MIB + 1)
    apply(resource("File[~/file]", source="puppet:///modules/m/new"), flags="--modulepath=modules -t ssh://a")
    assert filecmp.cmp(new, apply.dir / "file", shallow=False)


@pytest.mark.skipif(os.geteuid() != 0, reason="a chroot needs root")
@pytest.mark.parametrize("reads_response", [True, False])
def test_without_nameless_files_a_lost_connection_leaves_no_part(apply: Apply, reads_response: bool) -> None:
    """The image has no /proc, so the runner cannot use O_TMPFILE."""
    new, etc = make_file(apply.dir / "modules/m/files/new", 9 * MIB + 1), apply.write("root/etc/file", "old").parent
    apply(resource("File[/etc/file]", source="puppet:///modules/m/new"), flags="--modulepath=modules -t dir://root")
    assert filecmp.cmp(new, etc / "file", shallow=False)
    with subprocess.Popen([program("stead-runner"), "--chroot", etc.parent], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as runner:
        assert runner.stdin and runner.stdout
        send(runner)
        send(runner, op="begin")
        assert send(runner, b"a", op="stage", offset=0, temporary="/etc/part") == {} and (etc / "part").exists()
        if not reads_response:
            runner.stdout.close()
            runner.stdin.write(struct.pack(">II", 2, 0) + b"{}")
    assert os.listdir(etc) == ["file"]


@pytest.mark.slow
@pytest.mark.no_sanitizer(reason="AddressSanitizer keeps freed memory, which counts as resident")
def test_memory_does_not_grow_with_the_file(apply: Apply) -> None:
    make_file(apply.dir / "modules/m/files/new", 200 * MIB)
    apply.write("site.json", catalog(resource("File[~/file]", source="puppet:///modules/m/new")))
    command = ["/usr/bin/time", "-qf%M", "-o", "kib", str(program("stead-apply")), "--catalog=site.json", "--modulepath=modules"]
    assert subprocess.run(command, cwd=apply.dir, env=apply.env, capture_output=True).returncode == 2
    assert (apply.dir / "file").stat().st_size == 200 * MIB and int(apply.read("kib")) * 1024 < 100 * MIB


def send(runner: "subprocess.Popen[bytes]", body: bytes = b"", **request: Any) -> dict[str, Any]:
    assert runner.stdin and runner.stdout
    if request:
        head = json.dumps(request).encode()
        runner.stdin.write(struct.pack(">II", len(head), len(body)) + head + body)
        runner.stdin.flush()
    return dict(json.loads(runner.stdout.read(sum(struct.unpack(">II", runner.stdout.read(8))))))


def test_only_a_whole_and_right_file_replaces_the_old_one(apply: Apply) -> None:
    apply.write("file", "old")
    names = {"path": "file", "temporary": "./new"}
    right = hashlib.sha256(b"ab").hexdigest()
    with subprocess.Popen([program("stead-runner")], cwd=apply.dir, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as runner:
        send(runner)
        assert send(runner, b"a", op="stage", offset=0, **names) == {}
        assert send(runner, b"b", op="stage", offset=2, **names)["error"] == "EINVAL"
        assert send(runner, op="write", staged=True, sha256=right, **names)["error"] == "EINVAL"
        assert send(runner, b"a", op="stage", offset=0, **names) == {}
        assert send(runner, op="write", staged=True, sha256=right, **names)["error"] == "EILSEQ"
        assert send(runner, op="copy", sha256=right, **names, **{"from": "file"})["error"] == "EILSEQ"
        assert os.listdir(apply.dir) == ["file"] and apply.read("file") == "old"
        apply.write("new", "left by a runner that was killed")
        assert send(runner, b"a", op="stage", offset=0, **names) == send(runner, b"b", op="stage", offset=1, **names) == {}
        assert send(runner, op="write", staged=True, sha256=right, **names) == {}
        assert os.listdir(apply.dir) == ["file"] and apply.read("file") == "ab"


def test_a_recursion_goes_on_after_a_failure(apply: Apply) -> None:
    for name in "from/a", "from/b", "from/sub/a", "from/z", "to/a/in the way", "to/sub/a/in the way", "to/y":
        apply.write(name, "x")
    output = apply(resource("File[~/to]", source="~/from", recurse=True, purge=True), step("after", require="File[~/to]"), status=6)
    assert "2 entries have failed" in output and f"{apply.dir}/to/sub/a is a directory" in output
    assert sorted(os.listdir(apply.dir / "to")) == ["a", "b", "sub", "z"] and apply.steps() == ""


def test_a_loop_of_links_ends_a_recursion(apply: Apply) -> None:
    (apply.dir / "from").mkdir()
    for name in "ab":
        (apply.dir / "from" / name).symlink_to(".")
    assert "symbolic links" in apply(resource("File[~/to]", source="~/from", recurse=True, links="follow"), status=6)
