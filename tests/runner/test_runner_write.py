"""The operations that change files, as docs/formats/runner.md and src/runner/walk.h describe them."""
import errno
import hashlib
import os
import stat

import pytest

from direct_runner import ANN, BOB, STAFF, put

NAMES = {"path": "file", "temporary": ".new"}
NEW = hashlib.sha256(b"new").hexdigest()


@pytest.fixture
def here(start, tmp_path):
    """A runner in the test's directory, which holds `file`."""
    put(tmp_path / "file", "old")
    return start("--dir", tmp_path, umask=0o022)


def attributes(path):
    found = path.lstat()
    return found.st_uid, found.st_gid, stat.S_IMODE(found.st_mode)


def contents(directory):
    return {path.name: path.is_file() and path.read_text() for path in directory.iterdir()}


def link(path, target, owner):
    path.symlink_to(target)
    os.lchown(path, owner, owner)
    return path


def write(runner, **members):
    return runner("write", body=b"new", **members)


def write_staged(runner, **members):
    for offset, part in (0, b"ne"), (2, b"w"):
        if response := runner("stage", body=part, offset=offset, **members):
            return response
    return runner("write", staged=True, sha256=NEW, **members)


def copy(runner, **members):
    assert runner("write", body=b"new", path="source", temporary=".source", mode=0o644) == {}
    response = runner("copy", sha256=NEW, **{"from": "source"}, **members)
    assert runner("remove", path="source") == {}
    return response


each_way = pytest.mark.parametrize("replace", [write, write_staged, copy])


@each_way
def test_a_file_is_replaced_at_once_and_only_after_its_validation(here, tmp_path, replace):
    put(tmp_path / ".new", "left by a runner that was killed")
    refused = replace(here, **NAMES, validate="echo bad syntax >&2; exit 3")
    assert refused == {"error": "EBADMSG", "message": "the validation exited with status 3: bad syntax"}
    assert contents(tmp_path) == {"file": "old"}
    with open(tmp_path / "file") as reader:
        assert replace(here, **NAMES, mode=0o640, validate='[ "$(cat file .new) $(stat -c %a .new)" = "oldnew 640" ]') == {}
        assert reader.read() == "old"
    assert contents(tmp_path) == {"file": "new"} and attributes(tmp_path / "file")[2] == 0o640


@each_way
def test_a_file_without_a_mode_is_private(here, tmp_path, replace):
    assert replace(here, path="secret", temporary=".new") == {}
    assert attributes(tmp_path / "secret")[2] == 0o600


@each_way
def test_links_at_both_names_are_replaced_and_not_followed(here, tmp_path, replace):
    for name in "link", ".new":
        (tmp_path / name).symlink_to("file")
    assert replace(here, path="link", temporary=".new") == {}
    assert contents(tmp_path) == {"file": "old", "link": "new"}


@each_way
@pytest.mark.parametrize("members, error", [
    ({"path": "none/file"}, "ENOENT"), ({"path": ""}, "ENOENT"), ({"path": "file/below"}, "ENOTDIR"), ({"path": "directory"}, "EISDIR"),
    ({"path": "x" * 256}, "ENAMETOOLONG"), ({"path": 1}, "EINVAL"), ({"temporary": "none/.new"}, "ENOENT"), ({"temporary": None}, "EINVAL"),
    ({"temporary": "directory"}, "EEXIST"), ({"validate": ["true"]}, "EINVAL")])
def test_a_failure_leaves_the_old_file_and_no_other(here, tmp_path, replace, members, error):
    put(tmp_path / "directory")
    assert replace(here, **{**NAMES, **members})["error"] == error
    assert contents(tmp_path) == {"file": "old", "directory": False}


@each_way
def test_a_full_disk_leaves_the_old_file(machine, replace):
    machine.sh("mount -n -t tmpfs -o size=1 none /run/root; echo old >/run/root/file")
    response = replace(lambda op, **members: machine(op, within="/run", **members), path="root/file", temporary="root/.new")
    assert response["error"] == "ENOSPC" and "root/" in response["message"]
    assert machine.sh("ls -A /run/root; cat /run/root/file").split() == ["file", "old"]


@each_way
def test_a_new_owner_does_not_cost_the_set_user_id_bit(chrooted, root, replace):
    assert replace(chrooted, **NAMES, uid=ANN, gid=STAFF, mode=0o6750) == {}
    assert attributes(root / "file") == (ANN, STAFF, 0o6750) and (root / "file").read_text() == "new"


@each_way
def test_extended_attributes_stay_but_not_those_of_the_old_content(here, tmp_path, replace):
    try:
        os.setxattr(tmp_path / "file", "user.origin", b"a\0b")
    except OSError as error:
        assert error.errno == errno.ENOTSUP
        pytest.skip("the file system has no extended attributes")
    if os.geteuid() == 0:
        os.setxattr(tmp_path / "file", "security.capability", bytes.fromhex("01000002" "00200000").ljust(20, b"\0"))
    assert replace(here, **NAMES) == {}
    assert os.getxattr(tmp_path / "file", "user.origin") == b"a\0b" and "security.capability" not in os.listxattr(tmp_path / "file")


@pytest.mark.parametrize("replace", [write, write_staged])
def test_another_user_writes_with_that_users_rights(machine, root, replace):
    assert replace(machine, path="/run/ann/file", temporary="/run/ann/.new", as_user="ann") == {}
    assert attributes(root / "run/ann/file") == (ANN, ANN, 0o600)
    assert replace(machine, path="/run/ann/file", temporary="/run/ann/.new", as_user="ann", uid=0)["error"] == "EPERM"
    assert replace(machine, path="/run/ann/file", temporary="/run/ann/.new", as_user="bob")["error"] == "EACCES"
    assert os.listdir(root / "run/ann") == ["file"] and attributes(root / "run/ann/file")[0] == ANN


def test_a_staged_file_has_no_name_and_the_next_one_ends_it(here, tmp_path):
    assert here("stage", body=b"a long beginning", offset=0, temporary=".first") == {}
    assert here("stage", body=b"new", offset=0, temporary=".new") == {}
    assert contents(tmp_path) == {"file": "old"}
    assert here("write", staged=True, sha256=NEW, **NAMES) == {}
    assert here("stage", body=b"more", offset=16, temporary=".first")["error"] == "EINVAL"
    assert contents(tmp_path) == {"file": "new"}


@pytest.mark.parametrize("op, members, error", [
    ("stage", {"offset": 4}, "EINVAL"), ("stage", {}, "EINVAL"), ("stage", {"offset": 3, "temporary": ".other"}, "EINVAL"),
    ("write", {"sha256": NEW[::-1]}, "EILSEQ"), ("write", {}, "EILSEQ"), ("write", {"sha256": NEW, "path": "none/file"}, "ENOENT"),
    ("write", {"sha256": NEW, "temporary": ".other"}, "EINVAL"), ("stage", {"offset": 3, "temporary": None}, "EINVAL")])
def test_a_failure_discards_the_staged_file(chrooted, root, op, members, error):
    """Without /proc the file has a name, which shows whether it is there."""
    assert chrooted("stage", body=b"new", offset=0, temporary=".new") == {} and attributes(root / ".new")[2] == 0o600
    assert chrooted(op, staged=True, **{**NAMES, **members})["error"] == error
    assert sorted(os.listdir(root)) == ["etc", "run", "var"]
    assert chrooted("write", staged=True, sha256=NEW, **NAMES)["error"] == "EINVAL"


def test_a_copy_of_several_parts_is_whole(here, tmp_path):
    content = os.urandom((2 << 20) + 1)
    (tmp_path / "source").write_bytes(content)
    assert here("copy", sha256=hashlib.sha256(content).hexdigest(), **NAMES, **{"from": "source"}) == {}
    assert (tmp_path / "file").read_bytes() == content


@pytest.mark.parametrize("source, error", [("none", "ENOENT"), (".", "EISDIR"), ("pipe", "EINVAL"), ("/dev/zero", "EINVAL"), ("file", "EILSEQ")])
def test_only_a_file_with_the_checksum_is_copied(here, tmp_path, source, error):
    os.mkfifo(tmp_path / "pipe")
    assert here("copy", path="copy", temporary=".new", sha256=NEW, **{"from": source})["error"] == error
    assert sorted(os.listdir(tmp_path)) == ["file", "pipe"]


def test_a_link_replaces_a_file_at_once(here, tmp_path):
    for members, error in ({}, "EINVAL"), ({"link": "x" * 5000}, "ENAMETOOLONG"), ({"link": "a", "validate": "false"}, "EBADMSG"):
        assert here("symlink", **NAMES, **members)["error"] == error
        assert contents(tmp_path) == {"file": "old"}
    assert here("symlink", **NAMES, link="../nowhere") == {}
    assert os.listdir(tmp_path) == ["file"] and os.readlink(tmp_path / "file") == "../nowhere"


def test_mkdir(here, tmp_path):
    assert here("mkdir", path="plain") == here("mkdir", path="plain/shared/", mode=0o1777) == {}
    assert attributes(tmp_path / "plain")[2] == 0o755 and attributes(tmp_path / "plain/shared")[2] == 0o1777
    (tmp_path / "dangling").symlink_to("none")
    for path, error in ("plain", "EEXIST"), ("dangling", "EEXIST"), ("none/below", "ENOENT"), ("file/below", "ENOTDIR"):
        assert here("mkdir", path=path, mode=0o700)["error"] == error
    assert attributes(tmp_path / "plain")[2] == 0o755 and not (tmp_path / "none").exists()


@pytest.mark.parametrize("has_proc", [True, False])
def test_chattr_changes_only_what_is_named_and_follows_no_link(start, root, has_proc):
    if has_proc:
        put(root / "proc")
    runner, file = start("--chroot", root), put(root / "file", "text")
    for members, expected in [({"uid": ANN}, (ANN, 0, 0o644)), ({"gid": STAFF}, (ANN, STAFF, 0o644)), ({"mode": 0o4711}, (ANN, STAFF, 0o4711)),
                              ({}, (ANN, STAFF, 0o4711)), ({"uid": BOB, "mode": 0o4711}, (BOB, STAFF, 0o4711))]:
        assert runner("chattr", path="/file", **members) == {} and attributes(file) == expected
    assert runner("symlink", path="/link", temporary="/.new", link="file", uid=ANN) == runner("chattr", path="/link", gid=ANN) == {}
    assert runner("chattr", path="/link", mode=0o666)["error"] == "ELOOP"
    assert attributes(root / "link")[:2] == (ANN, ANN) and attributes(file) == (BOB, STAFF, 0o4711)
    assert runner("chattr", path="/none", mode=0o600)["error"] == "ENOENT"
    assert runner("chattr", path="/file", mode=0o666, as_user="ann")["error"] in ("EPERM", "EACCES")


@pytest.mark.parametrize("member", ["uid", "gid"])
@pytest.mark.parametrize("number", [1 << 32, (1 << 32) - 1, -(1 << 32), 10**30])
def test_an_id_that_is_too_large_does_not_stand_for_root(chrooted, root, member, number):
    file = put(root / "file", "old", owner=ANN)
    for op in "write", "chattr":
        assert chrooted(op, **NAMES, mode=0o6755, **{member: number})["error"] == "EINVAL"
        assert attributes(file) == (ANN, ANN, 0o644)
    assert chrooted("mkdir", path="/made", **{member: number})["error"] == "EINVAL" and not (root / "made").exists()


def test_a_users_link_gets_another_owner_only_with_its_text(chrooted, root):
    path = link(root / "run/ann/link", "/etc", ANN)
    for members in {}, {"link": "/var"}:
        assert chrooted("chattr", path="/run/ann/link", uid=0, **members)["error"] == "ESTALE" and attributes(path)[0] == ANN
    assert chrooted("chattr", path="/run/ann/link", uid=0, link="/etc") == {} and attributes(path)[0] == 0


def test_remove(here, tmp_path):
    put(tmp_path / "tree/below/file", "text")
    put(tmp_path / "kept/file", "text")
    put(tmp_path / "empty")
    for name in "link", "link2", "tree/link":
        (tmp_path / name).symlink_to(tmp_path / "kept")
    assert here("remove", path="tree")["error"] == "ENOTEMPTY"
    for path in "kept/.", "link/", "kept/../kept/.":
        assert here("remove", path=path, recursive=True)["error"] == "EINVAL"
    for path, recursive in ("file", False), ("empty", False), ("link", False), ("link2", True), ("tree", True), ("none/none", False):
        assert here("remove", path=path, recursive=recursive) == here("remove", path=path, recursive=recursive) == {}
    assert os.listdir(tmp_path) == ["kept"] and contents(tmp_path / "kept") == {"file": "text"}


# Ann's links lie in her home. She also owns /var/own and /var/lib/given, and root has made /var/own/roots.
@pytest.mark.parametrize("target, is_followed", [
    ("/var/own", True), ("../../var/own/", True), ("/var/own/roots", True), ("/var/lib/given", True), ("to-own", True), (".", True),
    ("/etc", False), ("..", False), ("/", False), ("/var/own/..", False), ("/var/lib/given/../../../etc", False), ("/var/own/roots/below", False),
    ("/var/bobs", False), ("/var/none", False), ("to-etc", False), ("roots-to-etc", False), ("link", False)])
def test_root_follows_a_users_link_only_to_what_that_user_could_change(chrooted, root, target, is_followed):
    for name, owner in ("own", ANN), ("own/roots", 0), ("own/roots/below", 0), ("lib/given", ANN), ("bobs", BOB):
        put(root / "var" / name, owner=owner)
    for name, to, owner in ("link", target, ANN), ("to-own", "/var/own", ANN), ("to-etc", "/etc", ANN), ("roots-to-etc", "/etc", 0):
        link(root / "run/ann" / name, to, owner)
    response = write(chrooted, path="/run/ann/link/made", temporary="/run/ann/link/.new")
    made = [directory for directory, _, files in os.walk(root) if "made" in files]
    assert (response.get("error"), len(made)) == ((None, 1) if is_followed else ("ELOOP", 0))
    assert is_followed or "/run/ann/" in response["message"]


def test_the_rule_for_links_binds_only_root_and_only_where_users_write(chrooted, root):
    link(root / "var/link", "/etc", ANN)
    link(root / "run/ann/link", "/etc/passwd", ANN)
    passwd = (root / "etc/passwd").read_bytes()
    assert chrooted("read", path="/var/link/passwd", check_links=True)["body"] == passwd
    assert chrooted("read", path="/run/ann/link", check_links=True)["error"] == "ELOOP"
    assert chrooted("copy", **NAMES, sha256=hashlib.sha256(passwd).hexdigest(), **{"from": "/run/ann/link"})["error"] == "ELOOP"
    assert chrooted("stat", path="/run/ann/link", check_links=True, follow=False)["link"] == "/etc/passwd"
    assert chrooted("read", path="/run/ann/link", check_links=True, as_user="bob")["body"] == passwd
    (root / "var").chmod(0o1777)
    assert chrooted("read", path="/var/link/passwd", check_links=True)["error"] == "ELOOP"


@pytest.mark.parametrize("count, error", [(40, None), (41, "ELOOP")])
def test_as_many_links_are_followed_as_by_the_kernel(here, tmp_path, count, error):
    for i in range(count):
        (tmp_path / str(i)).symlink_to(str(i - 1) if i else "file")
    last = str(count - 1)
    assert here("read", path=last).get("error") == here("read", path=last, check_links=True).get("error") == error
    assert error or here("realpath", path=last, check_links=True) == {"path": str((tmp_path / "file").resolve())}
