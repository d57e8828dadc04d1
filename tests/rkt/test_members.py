"""What members of the group that owns the store can do to root: bring images, and nothing more."""
import json
import os
import pathlib
import re
import shlex
import subprocess

import pytest

from harness.images import aci
from harness.rkt import IN_VMS, busybox_root
from harness.users import as_user

MEMBER = 65534


@pytest.fixture
def image(rkt):
    """Adds an image to a store that rkt has made itself, as root."""
    def add(name="example.com/app", *flags):
        folder = rkt.dir / name.replace("/", "-")
        root = busybox_root(folder / "root")
        rkt("image", "build", f"--name={name}", "--version=1", "--exec=/bin/sh", *flags,
            f"--output={folder}/it.aci", root)
        return folder / "it.aci"
    os.rmdir(rkt.data)
    rkt.dir.chmod(0o755)
    return add


def as_member(rkt, script):
    """Without the group "rkt" on this machine the folders have root's, which will do."""
    group = (rkt.data / "cas").stat().st_gid
    return subprocess.run([*as_user(MEMBER, group, []), "sh", "-c", script], capture_output=True, text=True, cwd=rkt.data)


def fetch(rkt, aci):
    return rkt("--insecure-options=image", "fetch", aci)


def test_programs_that_apps_have_left_are_out_of_reach(rkt, image):
    fetch(rkt, image())
    plant = "for f in /id /v/id /etc/hosts; do cp /bin/busybox $f; chmod 4755 $f; done"
    for flags in ([], ["--no-overlay"]):
        rkt("run", "--net=none", *flags, "--volume=v,kind=empty", "example.com/app", "--mount=volume=v,target=/v",
            "--", "-c", plant)
    find = "find pods -perm -4000"
    assert len(subprocess.check_output(find.split(), cwd=rkt.data).split()) == (4 if IN_VMS else 6)  # A guest has a copy of /etc/hosts.
    seen = as_member(rkt, find)
    assert seen.stdout == "" and "pods/run/" in seen.stderr  # it has looked
    assert "pod-created" in as_member(rkt, "ls pods/run/*").stdout  # as `rkt list` needs it


def test_folders_of_the_store_stay_roots(rkt, image):
    fetch(rkt, image())
    rkt("run", "--net=none", "example.com/app", "--", "-c", "true")
    for path in ("cas/tree", "cas/image", "cas/blob", "cas/blob/sha256"):
        assert as_member(rkt, f"mv {path} {path}.old").returncode != 0


def test_a_pipe_in_the_place_of_a_file_stops_nobody(rkt, image):
    fetch(rkt, image())
    key = os.listdir(rkt.data / "cas/image")[0]
    assert as_member(rkt, f"mkfifo cas/image/sha512-{'0' * 64} && rm cas/image/{key} && mkfifo cas/image/{key}").returncode == 0
    rkt("image", "list", status=None, timeout=10)
    fetch(rkt, image("example.com/other"))
    rkt("image", "gc", "--grace-period=0s", status=None, timeout=10)


def test_an_image_that_cannot_be_removed_fails_the_command(rkt, image):
    fetch(rkt, image())
    records = rkt.data / "cas/image"
    records.chmod(0o2755)
    for command in ("rm", "example.com/app"), ("gc", "--grace-period=0s"):
        result = rkt("image", *command, user=MEMBER, group=records.stat().st_gid, extra_groups=[], cwd="/", status=254)
        assert "1 image(s) cannot be removed" in result.err and os.listdir(records)


def test_a_tree_that_somebody_else_has_made_is_no_root(rkt, image):
    fetch(rkt, image())
    assert as_member(rkt, "mkdir -m 755 cas/tree").returncode == 0
    result = rkt("run", "--net=none", "example.com/app", "--", "-c", "true", status=254)
    assert "somebody else than root has made" in result.err


def test_a_link_for_a_folder_of_blobs_is_not_followed(rkt, image):
    aci = image()
    key = fetch(rkt, aci).out.strip()
    rkt("image", "rm", key)
    part = f"cas/blob/sha512/{key[7:9]}"
    os.rmdir(rkt.data / part)
    outside = rkt.dir / "outside"
    outside.mkdir()
    assert as_member(rkt, f"ln -s {outside} {part}").returncode == 0
    assert rkt("--insecure-options=image", "fetch", aci, status=None).status != 0
    assert not list(outside.iterdir())


ADMIN = [{"name": "os/linux/capabilities-retain-set", "value": {"set": ["CAP_SYS_ADMIN"]}}]
SHOW = ["/bin/busybox", "grep", "CapEff", "/proc/self/status"]


@pytest.fixture
def bring(rkt, image):
    """Brings an ACI into the store, as root or as a member; its ID."""
    def bring(name, *, member=False, files=None, isolators=(), **manifest):
        path = rkt.dir / f"{name.replace('/', '-')}{'-member' * member}.aci"
        root = {"bin": None, "bin/busybox": pathlib.Path("/bin/busybox").read_bytes()} if files is None else files
        path.write_bytes(aci(name, root, app={"exec": SHOW, "user": "0", "group": "0", "isolators": isolators}, **manifest))
        words = rkt.argv("--insecure-options=image", "fetch", "--full", "--pull-policy=new", path)
        if not member:
            return rkt(*words[4:]).out.strip()
        done = as_member(rkt, shlex.join(words))
        assert done.returncode == 0, done.stderr
        return done.stdout.strip()
    rkt("image", "list")  # makes the store, as root
    return bring


def ways(rkt, *images):
    """All ways from images to a pod: words for rkt."""
    apps = [{"name": f"app{i}", "image": {"id": key}} for i, key in enumerate(images)]
    manifest = rkt.dir / "pod.json"
    manifest.write_text(json.dumps({"acVersion": "0.8.11", "acKind": "PodManifest", "apps": apps}))
    named = [word for i, key in enumerate(images) for word in (key, f"--name=app{i}")]
    return [["run", "--net=none", *named], ["prepare", *named], ["run", "--net=none", f"--pod-manifest={manifest}"],
            ["prepare", f"--pod-manifest={manifest}"]]


@pytest.mark.slow
def test_only_roots_images_give_their_apps_more_rights(rkt, bring):
    root = bring("example.com/root", isolators=ADMIN)
    member = bring("example.com/member", member=True, isolators=ADMIN)
    for way in ways(rkt, root):
        assert 'gives its app CAP_SYS_ADMIN; --caps-retain=...' in rkt(*way).err
    for way in ways(rkt, member) + ways(rkt, root, member):
        assert "CAP_SYS_ADMIN, which only root may let it" in rkt(*way, status=254).err
    assert "0000000000000020" in rkt("run", "--net=none", member, "--caps-retain=CAP_KILL").out
    assert bring("example.com/member", isolators=ADMIN) == member  # and now it is root's
    assert "0000000000200000" in rkt("run", "--net=none", member).out


def test_a_user_may_gain_rights_by_programs_of_roots_images_only(rkt, bring):
    """By those that are setuid, or have capabilities."""
    look = ["--user=33", "--exec=/bin/busybox", "--", "grep", "NoNewPrivs", "/proc/self/status"]
    for member in (False, True):
        key = bring(f"example.com/look{int(member)}", member=member)
        assert f"NoNewPrivs:\t{int(member)}" in rkt("run", "--net=none", key, *look).out


@pytest.mark.slow
def test_what_roots_image_is_built_on_has_to_be_roots_too(rkt, bring):
    base = "127.0.0.1/base"  # where nobody serves images
    bring(base, member=True)
    files = {"bin": None, "bin/busybox": pathlib.Path("/bin/busybox").read_bytes(), "mine": b""}
    roots = bring(base, files=files)
    top = bring("example.com/top", files={}, isolators=ADMIN, dependencies=[base])
    bring(base, member=True, files={"bin": None, "bin/busybox": b"a newer one"})
    assert "0000000000200000" in rkt("run", "--net=none", top).out
    rkt("image", "rm", roots)
    for way in ways(rkt, top):
        assert "as root" in rkt(*way, status=254).err


@pytest.mark.slow
def test_a_name_means_for_root_what_root_has_fetched(rkt, bring):
    """A member lets in what he likes, under any name."""
    name = "127.0.0.1/app"
    member = bring(name, member=True)
    for options in ([], ["--insecure-options=image"]):
        for words in (["fetch"], ["run", "--net=none"], ["prepare"]):
            result = rkt(*options, *words, "--pull-policy=never", name, status=254)
            assert f'somebody else than root has fetched "{name}": fetch it as root, or name it by its ID, {member}' in result.err
    assert "CapEff" in rkt("run", "--net=none", member).out
    mine = bring(name, files={"bin": None, "bin/busybox": pathlib.Path("/bin/busybox").read_bytes(), "mine": b""})
    bring(name, member=True, files={"bin": None, "bin/busybox": b"a newer one"})
    assert rkt("fetch", "--full", "--pull-policy=never", name).out.strip() == mine


def test_a_members_list_of_system_calls_takes_no_guard_away(rkt, bring):
    calls = [{"name": "os/linux/seccomp-remove-set", "value": {"set": ["mkdir", "mkdirat"], "errno": "EROFS"}}]
    key = bring("example.com/list", member=True, isolators=calls)
    script = "mkdir /x; unshare -m true"
    out = rkt("run", "--net=none", "--debug", key, "--exec=/bin/busybox", "--", "sh", "-c", script, status=None)
    assert "Read-only file system" in out.out + out.err and "Operation not permitted" in out.out + out.err
    every = [{"name": "os/linux/seccomp-retain-set", "value": {"set": ["@appc.io/all"]}}]
    assert "every system call, which only root" in rkt(
        "run", "--net=none", bring("example.com/every", member=True, isolators=every), status=254).err


def change(rkt, path, old, new):
    """Puts a changed copy in the place of a file of the store, as a member."""
    text = path.read_bytes()
    assert old in text
    copy = rkt.dir / "changed"
    copy.write_bytes(text.replace(old, new))
    copy.chmod(0o644)
    assert as_member(rkt, f"rm -f {path} && cp {copy} {path}").returncode == 0


@pytest.mark.slow
@pytest.mark.parametrize("rendered", [True, False])
def test_an_id_is_of_what_runs(rkt, bring, rendered):
    """It is the digest of an ACI, whose manifest the record repeats."""
    key = bring("example.com/app", member=True)
    if rendered:
        assert "CapEff" in rkt("run", "--net=none", key).out
        assert "successfully verified" in rkt("image", "verify", key).out
    change(rkt, rkt.data / "cas/image" / key, b'"CapEff"', b'"Groups"')
    for command in (["run", "--net=none", key], ["image", "verify", key], ["image", "cat-manifest", key],
                    ["image", "render", key, rkt.dir / "out"]):
        assert "has been changed in the store" in rkt(*command, status=254).err
    bring("example.com/app")  # root's own
    assert "CapEff" in rkt("run", "--net=none", key).out


def test_what_is_exported_is_what_was_fetched(rkt, bring):
    key = bring("example.com/app")
    rkt("image", "export", key, rkt.dir / "good.aci")
    blob = next(rkt.data.glob(f"cas/blob/sha512/*/{key}"))
    assert (rkt.dir / "good.aci").read_bytes() == blob.read_bytes()
    change(rkt, blob, b"CapEff", b"Groups")
    assert "has been changed in the store" in rkt("image", "export", key, rkt.dir / "bad.aci", status=254).err
    assert not (rkt.dir / "bad.aci").exists()


def test_a_record_is_of_one_image(rkt, image):
    """Root's record for a member's files would give these what root has let others."""
    keys = [fetch(rkt, image(f"example.com/{name}")).out.strip() for name in ("one", "two")]
    one, two = (next((rkt.data / "cas/image").glob(f"{key}*")) for key in keys)
    assert as_member(rkt, f"mv -f {one} {two}").returncode == 0
    assert "is damaged" in rkt("run", "--net=none", keys[1], "--", "-c", "true", status=254).err


@pytest.mark.slow
def test_whatever_a_member_changes_root_runs_what_it_asked_for(rkt, bring):
    """Every file that a fetch leaves for the group, changed, or with another image's in its place."""
    say = {"bin": None, "bin/busybox": pathlib.Path("/bin/busybox").read_bytes()}
    name, other = "127.0.0.1/app", "127.0.0.1/other"
    keys = {n: bring(n, files={**say, "word": word}) for n, word in ((name, b"asked-for"), (other, b"not-asked-for"))}
    bring(name, member=True, files={**say, "word": b"not-asked-for", "more": b""})
    kept = rkt.dir / "kept"
    subprocess.run(["cp", "-a", rkt.data / "cas", kept], check=True)
    files = sorted(p for p in kept.rglob("*") if p.is_file())
    assert {p.relative_to(kept).parts[0] for p in files} >= {"image", "blob"}

    def run(asked):
        done = rkt("run", "--net=none", "--pull-policy=never", asked, "--exec=/bin/busybox", "--", "cat", "/word", status=None)
        assert done.status != 0 or re.search(r": asked-for$", done.out, re.M), (asked, done)
        return done.status
    good = 0
    for path in files:
        place = rkt.data / "cas" / path.relative_to(kept)
        text = path.read_bytes()
        same_kind = [p.read_bytes() for p in files if p != path and p.parts[-3:-1] == path.parts[-3:-1] or
                     p.parts[-4:-2] == path.parts[-4:-2] and p != path]
        for changed in [text.replace(b"asked-for", b"xsked-for").replace(b'"/bin/busybox"', b'"/bin/busybux"'), *same_kind]:
            copy = rkt.dir / "changed"
            copy.write_bytes(changed)
            copy.chmod(0o644)
            assert as_member(rkt, f"rm -f {place} && cp {copy} {place}").returncode == 0
            good += run(keys[name] if keys[name] in place.name else name) == 0
            rkt("gc", "--grace-period=0s")
            subprocess.run(["rm", "-rf", rkt.data / "cas"], check=True)
            subprocess.run(["cp", "-a", kept, rkt.data / "cas"], check=True)
    assert good > 0
