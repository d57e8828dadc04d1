"""Which files an audit device may write to. A refusal changes nothing."""
import json
import os
import resource
import signal

import pytest

from harness.wait import until

ENTRY = '{"time":"2025-01-01T00:00:00Z","type":"request","request":{"path":"a"}}\n'
FOREIGN = "#!/bin/sh\necho a last line without its end"


def enable(v, path, name="a", **options):
    return v.client.write(f"sys/audit/{name}", type="file", options={"file_path": str(path), **options})


def tree(folder):
    return {p: (p.lstat().st_mode, p.is_file() and p.read_bytes()) for p in folder.rglob("*")}


def names_and_modes(folder):
    return {p: p.lstat().st_mode for p in folder.rglob("*")}


def test_only_a_file_named_like_a_log_may_lie_beside_the_storage(fresh):
    (fresh.storage / "raft").mkdir(exist_ok=True)
    (fresh.storage / "link.log").symlink_to("store.db.new")
    os.link(fresh.storage / "store.lock", fresh.storage / "hard.log")
    (fresh.storage / "other.log").write_text("another program's line\n")
    for name in "raft/audit.log", "link.log", "hard.log", "other.log":
        assert enable(fresh, fresh.storage / name).status == 400, name
    fresh.client.must(enable(fresh, fresh.storage / "audit.log", rotate_bytes="2000", rotate_max_files="2"))
    fresh.restart()
    for _ in range(10):
        fresh.client.must(fresh.client.read("sys/mounts"))
    assert "sys/mounts" in (fresh.storage / "audit.log.2").read_text()


def test_the_storage_is_refused_under_every_name(fresh):
    side, store = fresh.dir / "side", fresh.storage / "store.db"
    side.mkdir()
    (fresh.storage / "empty").touch()
    (side / "link").symlink_to(store)
    (side / "folder").symlink_to(fresh.storage)
    (side / "nowhere").symlink_to("../storage/peers.json")
    (side / "twice").symlink_to(side / "nowhere")
    os.link(fresh.storage / "empty", side / "hard")
    before = names_and_modes(fresh.storage)
    for path in *before, fresh.storage / "new", "storage/new", *(side / n for n in ("link", "folder/new", "nowhere", "twice", "hard")):
        assert "in the storage directory" in enable(fresh, path, chain="true", mode="0666").errors[0], path
    assert names_and_modes(fresh.storage) == before and (fresh.storage / "empty").read_text() == ""
    assert fresh.restart().client.read("sys/audit").data == {}


def test_other_files_and_modes_are_refused_and_left_alone(fresh, tmp_path):
    contents = {"script": FOREIGN, "word": "token", "json": '{"time":"noon"}', "binary": "\0" * 20000 + "x", "log.2": FOREIGN, "empty": ""}
    for name, content in contents.items():
        (tmp_path / name).write_text(content)
        (tmp_path / name).chmod(0o755)
    fresh.client.must(enable(fresh, tmp_path / "chained.log", chain="true"))
    fresh.client.must(fresh.client.delete("sys/audit/a"))
    with open(tmp_path / "chained.log", "a", encoding="utf-8") as chained:
        chained.write('{"time":"half')
    before = tree(tmp_path)
    for name, options, said in [
            *((name, more, "no audit log") for name in ("script", "word", "json", "binary") for more in ({}, {"chain": "true"})),
            ("word", {"prefix": "token", "chain": "true"}, "no audit log"),
            ("log", {"rotate_bytes": "1", "rotate_max_files": "2"}, 'log.2" exists and is no audit log'),
            *(("new", {"mode": mode}, "only grant reading and writing") for mode in ("0700", "0601", "04600", "02600", "01600")),
            ("empty", {"mode": "0000"}, "is executable"), ("chained.log", {"chain": "true", "mode": "0644"}, "chain of another device"),
            ("/proc/self/comm", {"mode": "0000"}, "no ordinary file")]:
        assert said in enable(fresh, tmp_path / name, **options).errors[0], (name, options)
        assert tree(tmp_path) == before, (name, options)


def test_a_new_file_must_not_be_named_like_another_programs(fresh):
    side = fresh.dir / "side"
    (side / "logs").mkdir(parents=True)
    (side / "link.log").symlink_to("seal.key")
    before = tree(side)
    for name in "authorized_keys", ".bash_login", "logs/../vault.pid", "link.log":
        assert "for its own" in enable(fresh, f"{side}/{name}").errors[0], name
    assert '/seal.key" for its own' in enable(fresh, f"{side}/link.log").errors[0]
    assert tree(side) == before
    (side / ".prepared").touch()
    for n, name in enumerate(["vault.log", "Audit.txt", "logs/out", "out", "requests.json", ".prepared"]):
        fresh.client.must(enable(fresh, side / name, name=n))
    (side / ".prepared").unlink()  # As logrotate does.
    fresh.client.must(fresh.restart().client.read("sys/mounts"))
    assert "sys/mounts" in (side / ".prepared").read_text()


def test_no_device_writes_the_servers_settings(new_vault, tmp_path):
    folder, single = tmp_path / "settings", tmp_path / "single"
    folder.mkdir()
    for empty in folder / "empty.hcl", single:
        empty.touch()
    (tmp_path / "link.log").symlink_to(folder / "audit.hcl")
    v = new_vault(args=[f"-config={folder}", f"-config={single}"]).start().init_and_unseal()
    before = tree(tmp_path)
    for path in folder / "audit.json", folder / "audit.hcl", folder / "empty.hcl", single, tmp_path / "link.log":
        assert "the server's settings" in enable(v, path).errors[0], path
    assert tree(tmp_path) == before
    for n, path in enumerate([folder / "audit.log", tmp_path / "audit.json"]):
        v.client.must(enable(v, path, name=n))


def test_a_failed_test_entry_leaves_no_file(new_vault, tmp_path):
    v = new_vault()
    v.command = lambda plain=v.command: ["sh", "-c", 'trap "" XFSZ; exec "$@"', "sh", *plain()]
    v.start().init_and_unseal()
    resource.prlimit(v.pid, resource.RLIMIT_FSIZE, (1, resource.RLIM_INFINITY))
    assert "failed test" in enable(v, tmp_path / "log").errors[0] and not tree(tmp_path)
    resource.prlimit(v.pid, resource.RLIMIT_FSIZE, (resource.RLIM_INFINITY, resource.RLIM_INFINITY))


def test_a_rekey_returns_its_shares_although_the_log_has_no_room_for_the_response(new_vault, tmp_path):
    v, log = new_vault(), tmp_path / "log"
    v.command = lambda plain=v.command: ["sh", "-c", 'trap "" XFSZ; exec "$@"', "sh", *plain()]
    v.start().init_and_unseal()
    v.client.must(enable(v, log))
    for limited in False, True:
        nonce = v.client.write("sys/rekey/init", secret_shares=1, secret_threshold=1).json["nonce"]
        for key in v.keys[:v.client.read("sys/seal-status").json["t"]]:
            if limited:
                # The log becomes the largest file, so that the limit does not hit the storage.
                request = log.read_text().splitlines()[-4]
                assert '"type":"request"' in request and "sys/rekey/update" in request
                os.truncate(log, 1 << 30)
                resource.prlimit(v.pid, resource.RLIMIT_FSIZE, ((1 << 30) + len(request) + 50, resource.RLIM_INFINITY))
            done = v.client.write("sys/rekey/update", key=key, nonce=nonce)
        assert done.status == 200, done.errors
        v.keys = done.json["keys"]
    assert v.client.read("sys/mounts").status == 500
    v.stop()
    log.unlink()
    v.start().unseal()


def test_logs_of_all_forms_are_continued(fresh, tmp_path):
    long = json.dumps({"auth": {"a": "x" * 50000}, "time": "2025", "type": "response"}, separators=(",", ":")) + "\n"
    for n, (content, options) in enumerate([
            ("", {}), (ENTRY, {}), (long, {}), ("old: " + ENTRY, {"prefix": "new: "}), ("logfile turned over\n" + ENTRY, {}),
            (ENTRY + '{"time":"20', {"chain": "true"}), ('{"ti', {"chain": "true"}), ('p: {"time":"20', {"prefix": "p: "}),
            ("\0" * 40000, {}), ("\0" * 40000 + ENTRY, {}), (ENTRY + "\0" * 40000, {}),
            ('<json:object name="request"><json:string name="type">request</json:string></json:object>\n', {"format": "jsonx"}),
            (ENTRY, {"rotate_bytes": "1", "rotate_max_files": "2"})]):
        path = tmp_path / f"log{n}"
        path.write_text(content)
        for _ in range(2):  # The second device finds what the first has written.
            fresh.client.must(enable(fresh, path, **options))
            fresh.client.must(fresh.client.delete("sys/audit/a"))
            assert "sys/audit/a" in path.read_text(), n
            options = {**options, "chain": "false"}


def test_links_pipes_and_the_servers_output_are_taken(fresh, tmp_path):
    (tmp_path / "link").symlink_to("behind.log")
    os.mkfifo(tmp_path / "fifo")
    reader, mode = os.open(tmp_path / "fifo", os.O_RDONLY | os.O_NONBLOCK), fresh.log_path.stat().st_mode
    assert "no audit log" in enable(fresh, "/dev/stdout", chain="true").errors[0]
    for n, path in enumerate([tmp_path / "link", tmp_path / "fifo", "/dev/stdout", "/dev/null", "discard"]):
        fresh.client.must(enable(fresh, path, name=n))
    assert all("sys/audit/test" in text for text in ((tmp_path / "behind.log").read_text(), os.read(reader, 4096).decode(), fresh.log))
    assert fresh.log_path.stat().st_mode == mode
    os.close(reader)


def test_the_servers_own_descriptors_are_refused(fresh):
    """An entry in the event loop's pipe for signals would crash the server."""
    folder = f"/proc/{fresh.pid}/fd"
    targets = {fd: os.readlink(f"{folder}/{fd}") for fd in os.listdir(folder) if int(fd) > 2}
    assert any(target.startswith("pipe:") for target in targets.values())
    for fd in (fd for fd, target in targets.items() if target != "/dev/null"):
        assert enable(fresh, f"/proc/self/fd/{fd}").status == 400, targets[fd]


def test_a_pipe_that_another_process_reads_is_taken(fresh):
    reader, writer = os.pipe()
    fresh.client.must(enable(fresh, f"/proc/{os.getpid()}/fd/{writer}"))
    assert b"sys/audit/test" in os.read(reader, 4096)
    fresh.client.must(fresh.client.delete("sys/audit/a"))
    os.close(reader)
    os.close(writer)


def test_a_reopen_a_restart_and_a_rotation_check_again(fresh, tmp_path):
    fresh.client.must(enable(fresh, "discard", name="spare"))
    fresh.client.must(enable(fresh, tmp_path / "log", chain="true"))
    fresh.client.must(enable(fresh, tmp_path / "turning.log", name="b", rotate_bytes="5000", rotate_max_files="1"))
    for name in "script", "turning.log.1":
        (tmp_path / name).write_text(FOREIGN)
        (tmp_path / name).chmod(0o755)
    (tmp_path / "log").unlink()
    (tmp_path / "log").symlink_to("script")
    for _ in range(10):
        fresh.client.must(fresh.client.read("sys/mounts"))
    fresh.process.send_signal(signal.SIGHUP)
    until(lambda: "no audit log" in fresh.log)
    fresh.client.must(fresh.restart().client.read("sys/mounts"))
    assert [tree(tmp_path)[tmp_path / name] for name in ("script", "turning.log.1")] == [(0o100755, FOREIGN.encode())] * 2


@pytest.mark.parametrize("place, content, works", [("storage/audit.log", None, True), ("storage/audit.log", ENTRY, True),
                                                   ("shared.log", "another program's line\n", True), ("storage/data", FOREIGN, False)])
def test_a_device_of_an_earlier_release_keeps_its_file_unless_that_is_data(new_vault, place, content, works):
    v = new_vault(settings="raw_storage_endpoint = true").start().init_and_unseal()
    c, path = v.client, v.dir / place
    c.must(enable(v, "discard", name="spare"))
    c.must(enable(v, v.dir / "first.log"))
    table = json.loads(c.read("sys/raw/core/audit").data["value"])
    del table["a/"]["strict"]
    table["a/"]["options"] = {"file_path": str(path), "mode": "0750", "chain": "true"}
    c.must(c.write("sys/raw/core/audit", value=json.dumps(table)))
    if content:
        path.write_text(content)
    v.restart().client.read("sys/mounts")
    assert path.read_text().startswith(content or "{") and ("sys/mounts" in path.read_text()) == works
    assert not works or path.stat().st_mode & 0o7777 == 0o640
