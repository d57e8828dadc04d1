"""Which symbolic links root follows when it changes files."""
import os
import subprocess
from pathlib import Path
from typing import Any

import pytest

from harness.apply import Apply, catalog, resource
from harness.ring import program
from test_apply_large_files import send

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="giving files to other users needs root")
ANN, BOB = 1000, 1001
REFUSED = "belongs to a user who owns neither"
CHANGES = [resource("File[~/ann/link/new]", content="new"), resource("File[~/ann/link/content]", content="new", backup=".old"),
           resource("File[~/ann/link/owner]", owner=str(ANN), mode="0666"), resource("File[~/ann/link/gone]", ensure="absent"),
           resource("File[~/ann/link/made]", ensure="directory"), resource("File[~/ann/link/pointer]", ensure="link", target="new"),
           resource("File[~/ann/link/tree]", ensure="absent", force=True),
           resource("File[~/ann/link/moved]", content="", force=True, backup=".old"),
           resource("File[~/ann/link/purged]", ensure="directory", recurse=True, purge=True),
           resource("File[~/ann/link/followed]", content="new", links="follow"), resource("Tidy[~/ann/link/untidy]"),
           resource("File_line[a]", path="~/ann/link/lines", line="new")]


def link(path: Path, target: Path | str, uid: int) -> None:
    path.symlink_to(target)
    os.lchown(path, uid, uid)


def state(directory: Path) -> dict[Path, tuple[int, int, int]]:
    return {path: (path.lstat().st_ino, path.lstat().st_uid, path.lstat().st_mode) for path in [directory, *directory.rglob("*")]}


@pytest.fixture
def place(apply: Apply) -> Path:
    """A directory of root's with what CHANGES changes, beside ann's home."""
    for name in "content", "owner", "gone", "tree/a", "moved/a", "purged/a", "followed", "untidy", "lines":
        apply.write(f"srv/place/{name}", "old\n")
    (apply.dir / "ann").mkdir()
    os.chown(apply.dir / "ann", ANN, ANN)
    return apply.dir / "srv/place"


@pytest.mark.parametrize("target", ["../srv/place", "../srv/place/", "../roots", "second", "../srv/place/own/..", "../srv/place/own/../.",
                                    "/proc/self/root{place}"])
@pytest.mark.parametrize("owner", [0, BOB])
def test_nothing_changes_through_a_link_of_a_user_into_anothers_directory(apply: Apply, place: Path, target: str, owner: int) -> None:
    (place / "own").mkdir()
    os.chown(place / "own", ANN, ANN)
    os.chown(place, owner, owner)
    link(apply.dir / "roots", place, 0)
    link(apply.dir / "ann/second", place, ANN)
    link(apply.dir / "ann/link", target.format(place=place), ANN)
    before = state(place)
    assert apply(*CHANGES, status=4).count(REFUSED) == len(CHANGES)
    assert state(place) == before


@pytest.mark.parametrize("link_owner, owned", [(0, None), (ANN, "srv/place"), (ANN, "srv")])
def test_links_of_root_and_into_a_users_own_directory_are_followed(apply: Apply, place: Path, link_owner: int, owned: str | None) -> None:
    if owned:
        os.chown(apply.dir / owned, ANN, ANN)
    link(apply.dir / "moved", "srv", 0)
    link(apply.dir / "ann/link", "../moved/place", link_owner)
    apply.converge(*CHANGES)
    assert sorted(str(path.relative_to(place)) for path in place.rglob("*")) == \
        "content content.old followed lines made moved moved.old moved.old/a new owner pointer purged".split()
    assert apply.read("srv/place/lines") == "old\nnew\n" and (place / "owner").stat().st_uid == ANN


@pytest.mark.parametrize("name, target, uid, owned", [
    ("var/run", "../run", 0, []), ("lib", "usr/lib", 0, []), ("home/ann/logs", "/var/log", 0, ["home/ann"]),
    ("var/lib/mysql", "/srv/mysql", ANN, ["srv/mysql", "var/lib"]), ("opt/app", "app-1.2", ANN, []),
    ("srv/app/current", "releases/7", ANN, ["srv/app", "srv/app/releases"]),
    ("srv/app/current", "/srv/app/releases/7", ANN, ["srv/app", "srv/app/releases/7"])])
def test_ordinary_links_are_followed_in_an_image(apply: Apply, name: str, target: str, uid: int, owned: list[str]) -> None:
    top = apply.write("root/etc/passwd", "root:x:0:0::/:/bin/sh\n").parent.parent
    real = top / os.path.normpath(Path("/", name).parent / target).lstrip("/")
    for directory in real, (top / name).parent:
        directory.mkdir(parents=True, exist_ok=True)
    for directory in owned:
        os.chown(top / directory, ANN, ANN)
    link(top / name, target, uid)
    (real / "lines").write_text("old\n")
    apply.converge(resource(f"File[/{name}/sub]", ensure="directory"), resource(f"File[/{name}/sub/new]", content="new"),
                   resource("File_line[a]", path=f"/{name}/lines", line="new"), flags="-t dir://root")
    assert ((real / "sub/new").read_text(), (real / "lines").read_text()) == ("new", "old\nnew\n")


@pytest.mark.parametrize("directory", ["", "opt", "opt/sub"])
@pytest.mark.parametrize("uid, mode", [(BOB, 0o755), (0, 0o775), (0, 0o1757)])
def test_a_link_is_suspect_if_a_user_can_write_to_any_directory_above(apply: Apply, directory: str, uid: int, mode: int) -> None:
    top = apply.write("root/etc/passwd", "root:x:0:0::/:/bin/sh\n").parent.parent
    (top / "opt/sub").mkdir(parents=True)
    link(top / "opt/sub/link", "/etc/sub", ANN)
    (top / "etc/sub").mkdir()
    os.chown(top / directory, uid, 0)
    (top / directory).chmod(mode)
    assert REFUSED in apply(resource("File[/opt/sub/link/new]", content=""), flags="-t dir://root", status=4)
    assert not (top / "etc/sub/new").exists()


def test_no_source_is_read_through_a_link_that_is_refused(apply: Apply, place: Path) -> None:
    link(apply.dir / "ann/link", place, ANN)
    link(apply.dir / "ann/file", place / "content", ANN)
    copies = [resource("File[~/a]", source="~/ann/link/content"), resource("File[~/b]", source="~/ann/file", links="follow")]
    assert apply(*copies, status=4).count(REFUSED) == len(copies)
    assert not (apply.dir / "a").exists() and not (apply.dir / "b").exists()


def test_a_users_link_to_a_file_of_roots_can_be_tested_and_managed(apply: Apply, place: Path) -> None:
    """A virtual environment of Python has such a link."""
    link(apply.dir / "ann/python", place / "content", ANN)
    apply.converge(resource("Exec[/bin/false]", creates="~/ann/python"),
                   resource("File[~/ann]", ensure="directory", recurse=True, owner=str(BOB)))
    assert ((apply.dir / "ann/python").lstat().st_uid, (place / "content").stat().st_uid) == (BOB, 0)


def test_a_link_in_the_place_of_a_directory_does_not_become_roots(apply: Apply, place: Path) -> None:
    """The client has seen a directory or another link, which the user has replaced since."""
    link(apply.dir / "ann/link", place, ANN)
    with subprocess.Popen([program("stead-runner")], cwd=apply.dir, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as runner:
        send(runner)
        assert send(runner, op="chattr", path="ann/link", uid=0)["error"] == "ESTALE"
        assert send(runner, op="chattr", path="ann/link", uid=0, link="other")["error"] == "ESTALE"
    assert (apply.dir / "ann/link").lstat().st_uid == ANN


def test_a_link_at_the_end_is_replaced_and_followed_only_to_the_users_own(apply: Apply, place: Path) -> None:
    link(apply.dir / "ann/link", place / "content", ANN)
    followed = resource("File[~/ann/link]", content="new", links="follow")
    assert REFUSED in apply(followed, status=4) and apply.read("srv/place/content") == "old\n"
    os.chown(place / "content", ANN, ANN)
    apply.converge(followed)
    apply.converge(resource("File[~/ann/link]", content="replaced"))
    assert apply.read("srv/place/content") == "new" and not (apply.dir / "ann/link").is_symlink()


def test_a_directory_that_becomes_a_link_during_a_write_leads_nowhere(apply: Apply, place: Path) -> None:
    """The validation runs between the check of the path and the rename. It leaves a file for a rename through the link to find."""
    apply.write("ann/dir/content", "old\n")
    swap = f"mv ~/ann/dir ~/ann/away && ln -s ~/srv/place ~/ann/dir && chown -h {ANN} ~/ann/dir && touch %"
    apply(resource("File[~/ann/dir/content]", content="new", validate_cmd=swap))
    assert (apply.read("srv/place/content"), apply.read("ann/away/content")) == ("old\n", "new")


@pytest.mark.parametrize("request_", [
    {"op": "write"}, {"op": "symlink", "link": "a"}, {"op": "stage", "offset": 0}, {"op": "copy", "from": "srv/place/gone"},
    {"op": "chattr", "uid": ANN}, {"op": "mkdir", "path": "ann/link/new"}, {"op": "remove"}, {"op": "remove", "recursive": True},
    {"op": "write", "temporary": "ann/part"}, {"op": "write", "path": "ann/new"},
    {"op": "copy", "from": "ann/link/content", "path": "ann/new", "temporary": "ann/part"},
    {"op": "stat", "check_links": True}, {"op": "read", "check_links": True}, {"op": "realpath", "check_links": True}])
def test_each_request_checks_its_own_path(apply: Apply, place: Path, request_: dict[str, Any]) -> None:
    """A link may appear after the client has looked at the path."""
    link(apply.dir / "ann/link", place, ANN)
    before = state(place)
    with subprocess.Popen([program("stead-runner")], cwd=apply.dir, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as runner:
        send(runner)
        response = send(runner, **{"path": "ann/link/content", "temporary": "ann/link/part", **request_})
        assert response["error"] == "ELOOP" and f"the link ann/link {REFUSED}" in response["message"]
        assert send(runner, op="stat", path="ann/link/content")["type"] == "file"
    assert state(place) == before


def test_a_loop_of_links_is_a_failure(apply: Apply) -> None:
    link(apply.dir / "loop", "loop", 0)
    assert "Too many levels of symbolic links" in apply(resource("File[~/loop/a]", ensure="absent"), status=4)


def test_a_link_in_proc_leads_where_the_kernel_says(apply: Apply, place: Path) -> None:
    """In its own mount namespace, the process sees another directory at the path that the link's text names."""
    script = f"mount -t tmpfs tmpfs {place} && echo && cat"
    with subprocess.Popen(["unshare", "-m", "sh", "-c", script], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as other:
        assert other.stdout and other.stdout.readline()
        path = Path(f"/proc/{other.pid}/root{place}/new")
        apply.converge(resource(f"File[{path}]", content="new"))
        assert path.read_text() == "new" and not (place / "new").exists()


@pytest.mark.parametrize("mount, status, left", [
    ("mount -t overlay -o lowerdir=lower,upperdir=top/upper,workdir=top/work,redirect_dir=off overlay merged", 2, "moved moved.old"),
    ("mount --bind lower merged && mount -o remount,bind,nosymfollow merged", 4, "moved")])
def test_the_rules_of_a_mount_hold(apply: Apply, mount: str, status: int, left: str) -> None:
    """An overlay cannot rename a directory of its lower layer, and nosymfollow forbids root's links too."""
    apply.write("lower/real/moved/a", "old")
    link(apply.dir / "lower/link", "real", 0)
    apply.write("site.json", catalog(resource("File[~/merged/link/moved]", content="", force=True, backup=".old")))
    script = f'mkdir top merged && mount -t tmpfs tmpfs top && mkdir top/upper top/work && {mount} && "$0" --catalog=site.json >&2; ' \
             'echo $? $(ls merged/real)'
    result = subprocess.run(["unshare", "-m", "sh", "-c", script, program("stead-apply")], cwd=apply.dir, env=apply.env,
                            capture_output=True, text=True)
    assert result.stdout == f"{status} {left}\n", result.stderr
