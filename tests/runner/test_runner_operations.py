"""The runner's operations on this machine and on an image, judged by the programs that own the facts."""
import json
import os
import pathlib
import shutil
import socket
import subprocess
import threading

import pytest

from harness.runner import Runner, refusal, script
from harness.wait import until

needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
WITHOUT_ROOTS_RIGHTS = ["setpriv", "--bounding-set=-all", "--inh-caps=-all"] if os.geteuid() == 0 else []


def output(*words):
    return subprocess.check_output(list(map(str, words)), text=True, env={**os.environ, "LC_ALL": "C"}).strip()


def write(root, files):
    """A value that is a Path makes a symbolic link."""
    for name, content in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).symlink_to(content) if isinstance(content, pathlib.Path) else (root / name).write_text(content)


@pytest.fixture(scope="module")
def local():
    with Runner("local://") as runner:
        yield runner


def test_facts(local):
    facts = local.facts
    assert [facts["hostname"], facts["kernel"], facts["arch"]] == output("uname", "-nrm").split()
    assert facts["os_release"]["PRETTY_NAME"] == output("sh", "-c", '. /etc/os-release; echo "$PRETTY_NAME"')
    assert facts["live"] and facts["uid"] == os.geteuid()


def test_stat_agrees_with_stat(local, tmp_path):
    write(tmp_path, {"file": "12345", "link": pathlib.Path("file"), "dangling": pathlib.Path("nowhere")})
    (tmp_path / "file").chmod(0o4751)
    os.mkfifo(tmp_path / "pipe")
    for path, kind in (tmp_path / "link", "file"), (tmp_path, "directory"), (tmp_path / "pipe", "pipe"), ("/dev/null", "character_device"):
        got = local("stat", path=path)
        assert got["type"] == kind
        assert "{mode:o} {uid} {gid} {owner} {group} {size} {mtime}".format(**got) == output("stat", "-Lc", "%a %u %g %U %G %s %Y", path)
    assert local("stat", path=tmp_path / "dangling", follow=False)["link"] == "nowhere"
    assert local("stat", path=tmp_path / "dangling")["error"] == "ENOENT"
    assert local("stat", path=tmp_path / "file/x")["error"] == "ENOTDIR"
    assert local("stat", path=f"{tmp_path}/file\0x")["error"] == "EINVAL"
    assert local("realpath", path=tmp_path / "link")["path"] == output("realpath", tmp_path / "link")
    assert "{block_size} {blocks}".format(**local("statfs", path=tmp_path)) == output("stat", "-fc", "%S %b", tmp_path)


def test_read_gives_all_or_an_error(local, tmp_path):
    (tmp_path / "text").write_text("a\0ü\n" * 100_000)
    os.mkfifo(tmp_path / "pipe")
    with open(tmp_path / "huge", "wb") as file:
        file.truncate((64 << 20) + 1)
    assert local("read", path=tmp_path / "text")["body"] == "a\0ü\n" * 100_000
    assert local("read", path="/proc/sys/kernel/ostype")["body"] == "Linux\n"
    assert local("read", path="/dev/null") == {}
    for path, error in ("huge", "EFBIG"), ("pipe", "EINVAL"), ("/dev/zero", "EINVAL"), (".", "EISDIR"):
        assert local("read", path=tmp_path / path)["error"] == error
    for algorithm in "md5", "sha256", "sha512":
        assert local("digest", path=tmp_path / "text", algorithm=algorithm)["hex"] == output(f"{algorithm}sum", tmp_path / "text").split()[0]


def test_directories_and_patterns(local, tmp_path):
    write(tmp_path, {"d/b.conf": "bb", "d/a.conf": "a", "d/.hidden.conf": "", "d/c.conf": pathlib.Path("gone")})
    d = tmp_path / "d"
    assert local("list", path=d)["names"] == output("ls", "-A", d).split()
    assert local("glob", pattern=f"{tmp_path}/*/*.conf")["paths"] == output("sh", "-c", f"echo {d}/*.conf").split()
    assert local("glob", pattern=f"{tmp_path}/none/*")["paths"] == []
    assert local("read_all", pattern=f"{d}/*") == {"files": [{"path": f"{d}/a.conf", "size": 1}, {"path": f"{d}/b.conf", "size": 2}], "body": "abb"}
    assert local("links", pattern=f"{d}/*")["links"] == {f"{d}/c.conf": "gone"}
    open(os.fsencode(d) + b"/\xff", "w").close()
    assert local("list", path=d)["error"] == local("glob", pattern=f"{d}/*")["error"] == "EILSEQ"


def test_what_cannot_be_seen_is_not_taken_for_absent(tmp_path):
    write(tmp_path, {"closed/file": "x"})
    (tmp_path / "closed").chmod(0)
    with Runner("local://", wrapper=WITHOUT_ROOTS_RIGHTS) as runner:
        for op, path in ("stat", "file"), ("read", "file"), ("list", ""), ("glob", "*"), ("glob", "file"), ("read_all", "*"):
            assert runner(op, path=tmp_path / "closed" / path, pattern=tmp_path / "closed" / path)["error"] == "EACCES", op
    (tmp_path / "closed").chmod(0o700)


def test_accounts_agree_with_getent(local):
    for line in output("getent", "passwd").splitlines():
        name, _, uid, gid, _, home, shell = line.split(":")
        got = local("user", name=name)
        assert (got["uid"], got["gid"], got["home"], got["shell"]) == (int(uid), int(gid), home, shell)
    assert local("user", uid=0)["groups"] == output("id", "-Gn", "root").split()
    assert local("group", gid=0)["name"] == output("getent", "group", "0").split(":")[0]
    for name in "no-such-user", "0", "--help", "":
        assert local("user", name=name)["error"] == "ENOENT"


def test_a_directory_service_is_asked_and_its_failure_is_an_error(tmp_path):
    script(tmp_path / "getent", 'case $3 in ldap) echo ldap:x:70000:0:L:/home/ldap:/bin/sh ;; down) echo oops >&2; exit 1 ;; *) exit 2 ;; esac')
    with Runner("local://", env={**os.environ, "PATH": str(tmp_path)}) as runner:
        assert runner("user", name="ldap")["uid"] == 70000
        assert runner("user", name="down") == {"error": "EIO", "message": "getent exited with status 1: oops"}


def test_run(local, tmp_path):
    got = local("run", shell='cat; echo "$A $PWD"; echo e >&2; exit 3', body="in ", env={"A": "b=c"}, dir=tmp_path)
    assert got == {"status": 3, "timed_out": False, "stdout_size": len(f"in b=c {tmp_path}\n"), "body": f"in b=c {tmp_path}\ne\n"}
    assert local("run", argv=["printf", "%s", "$HOME *"])["body"] == "$HOME *"
    assert local("run", shell="kill -TERM $$")["status"] == 143
    assert local("run", argv=["no-such-program"])["error"] == "ENOENT"
    assert local("run", argv=["cat", "/dev/zero"])["error"] == "EFBIG"
    for bad in {"argv": []}, {"argv": [1]}, {"shell": "true", "timeout_ms": 0}, {}:
        assert local("run", **bad)["error"] == "EINVAL"
    assert local("which", name="sh")["path"] == shutil.which("sh") and local("which", name="no-such-program")["error"] == "ENOENT"
    assert local("env")["env"]["PATH"] == os.environ["PATH"]
    assert local("dance")["error"] == "ENOSYS"


def has_ended(pid):
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().split()[2] == "Z"
    except (FileNotFoundError, ProcessLookupError):
        return True


def test_a_command_ends_at_its_time_limit_and_with_the_client(local, tmp_path):
    assert local("run", argv=["sleep", "1000"], timeout_ms=20)["timed_out"]
    background = int(local("run", shell="sleep 1000 & echo $!")["body"])
    os.kill(background, 9)
    os.mkfifo(tmp_path / "pid")
    with Runner("local://") as runner:
        runner.send("run", shell=f"sleep 1000 & echo $! >{tmp_path}/pid; wait")
        pid = int((tmp_path / "pid").read_text())
        runner.process.kill()
    until(lambda: has_ended(pid))


@pytest.mark.skipif(not shutil.which("dpkg-query"), reason="dpkg is not installed")
def test_packages_agree_with_dpkg(local):
    theirs = output("dpkg-query", "-Wf", "${db:Status-Status} ${Package} ${Version} ${Architecture}\n").splitlines()
    ours = ["installed {name} {version} {arch}".format(**p) for p in local("packages")["packages"] if p["installed"]]
    assert sorted(ours) == sorted(line for line in theirs if line.startswith("installed "))
    assert [p["name"] for p in local("packages", name=f"dpkg:{output('dpkg', '--print-architecture')}")["packages"]] == ["dpkg"]
    assert local("packages", name="dpk")["packages"] == []


def test_the_network(local):
    with socket.create_server(("127.0.0.1", 0)) as server, socket.socket(type=socket.SOCK_DGRAM) as udp:
        def serve():
            with server.accept()[0] as client:
                client.sendall(client.recv(100).upper())
            data, peer = udp.recvfrom(100)
            udp.sendto(data + peer[0].encode(), peer)
        udp.bind(("127.0.0.1", 0))
        threading.Thread(target=serve, daemon=True).start()
        tcp = {"protocol": "tcp", "address": "127.0.0.1", "port": server.getsockname()[1], "timeout_ms": 60000}
        assert local("connect", **tcp, body="hi") == {"body": "HI"}
        assert local("connect", **{**tcp, "protocol": "udp", "port": udp.getsockname()[1]}, source="127.0.0.2", body="from ")["body"] == "from 127.0.0.2"
        assert local("connect", **{**tcp, "timeout_ms": 20}, body="hi")["error"] == "ETIMEDOUT"
    assert local("connect", **tcp)["error"] == "ECONNREFUSED"
    theirs = json.loads(output("ip", "-j", "address", "show", "lo"))[0]["addr_info"]
    assert local("addresses")["interfaces"]["lo"] == [f"{a['local']}/{a['prefixlen']}" for a in theirs]


def test_no_path_leads_out_of_an_image(tmp_path):
    link = pathlib.Path
    write(tmp_path, {"secret": "outside", "image/secret": "inside", "image/up": link("../secret"), "image/absolute": link(tmp_path / "secret"),
                     "image/top": link("/"), "image/usr/lib/os-release": 'ID="small"\n', "image/etc/os-release": link("/usr/lib/os-release")})
    with Runner(f"dir://{tmp_path}/image") as image:
        assert image.facts["os_release"] == {"ID": "small"} and not image.facts["live"] and "machine_id" not in image.facts
        for path in "/up", "../secret", "/top/../secret":
            assert image("read", path=path)["body"] == "inside" and image("realpath", path=path)["path"] == "/secret"
        assert image("read", path="/absolute")["error"] == "ENOENT"
        assert image("glob", pattern="/top/../s*")["paths"] == ["/top/../secret"] and image("list", path="..") == image("list", path="/")
        assert image("stat", path="/secret")["owner"] is None and image("user", name="root")["error"] == "ENOENT"
        for op in "run", "env", "connect", "addresses", "packages":
            assert image(op, shell="true")["error"] == "ENOSYS"
    assert "No such file or directory" in refusal(f"dir://{tmp_path}/none")


def test_packages_and_services_of_an_image(tmp_path):
    def record(name, status):
        return f"Package: {name}\nStatus: {status}\nArchitecture: all\nVersion: 1\nDescription: x\n Version: 2\n\n"
    write(tmp_path, {
        "debian/var/lib/dpkg/status": record("held", "hold ok installed") + record("removed", "deinstall ok config-files")
        + record("broken", "install ok installed"),
        "debian/var/lib/dpkg/updates/0001": record("broken", "install reinstreq half-installed"),
        **{f"debian/lib/systemd/system/{name}.service": "[Install]\nWantedBy=a.target" for name in ("on", "off", "masked", "pod@")},
        "debian/lib/systemd/system/static.service": "[Service]",
        "debian/lib/systemd/system/named.service": "[Install]\nAlias=alias.service",
        "debian/etc/systemd/system/alias.service": pathlib.Path("/lib/systemd/system/named.service"),
        "debian/etc/systemd/system/masked.service": pathlib.Path("/dev/null"),
        "debian/etc/systemd/system/multi-user.target.wants/on.service": pathlib.Path("/lib/systemd/system/on.service"),
        "debian/etc/init.d/old": "#!/bin/sh", "debian/etc/rc2.d/S01old": pathlib.Path("../init.d/old"),
        "alpine/lib/apk/db/installed": "C:x\nP:musl\nV:1.2.4-r2\nA:x86_64\n\n"})
    with Runner(f"dir://{tmp_path}/debian") as image:
        assert [(p["name"], p["version"], p["installed"], p["held"]) for p in image("packages")["packages"]] == [
            ("held", "1", True, True), ("removed", "1", False, False), ("broken", "1", False, False)]
        for name, state in dict(on=(1, 1), off=(1, 0), masked=(0, 0), old=(1, 1), none=(0, 0), static=(1, 1), alias=(1, 1), named=(1, 1),
                                **{"pod@a": (1, 0)}).items():
            got = image("service", name=name)
            assert (got["installed"], got["enabled"], got["running"]) == (*state, None), name
        assert image("service", name="o*")["error"] == "EINVAL"
    (tmp_path / "empty").mkdir()
    assert "is empty" in refusal(f"dir://{tmp_path}/empty")
    with Runner(f"dir://{tmp_path}/alpine") as image:
        assert image("packages", name="musl")["packages"][0]["version"] == "1.2.4-r2"


@needs_root
def test_access_is_what_the_kernel_says(local, tmp_path):
    write(tmp_path, {"etc/passwd": "ann:x:1000:1000::/:\nbob:x:1001:1001::/:\n", "etc/group": "staff:x:50:cy,ann\n", "file": ""})
    tmp_path.chmod(0o755)
    os.chown(tmp_path / "file", 0, 50)
    (tmp_path / "file").chmod(0o640)
    with Runner(f"dir://{tmp_path}") as image:
        assert [image("access", path="/file", user=user, mode=mode)["allowed"] for user, mode in (("ann", "r"), ("ann", "w"), ("bob", "r"))] == [
            True, False, False]
        assert image("access", path="/file", user="cy", mode="r")["error"] == "ESRCH"
        assert image("user", name="ann")["groups"] == ["1000", "staff"] and image("group", name="staff")["members"] == ["cy", "ann"]
    assert local("access", path="/etc/passwd", user="nobody", mode="r")["allowed"]
    assert not local("access", path="/etc/passwd", user="nobody", mode="w")["allowed"]
