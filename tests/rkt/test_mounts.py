"""The host's mounts and their files are safe from pods and from all that removes. Mounts are shared (conftest.py)."""
import os
import pathlib
import subprocess

import pytest

from harness.images import aci
from harness.mounts import mount, mount_points, remove_folder
from harness.process import scratch_dir
from harness.rkt import BUSYBOX, IN_VMS, ROOT

FLY = "--stage1-name=coreos.com/rkt/stage1-fly"
MAY_MOUNT = "--insecure-options=image,capabilities,seccomp,paths"
GC = ("gc", "--grace-period=0s")


@pytest.fixture
def image(rkt):
    """The ID of an image whose command is a shell."""
    files = {"bin": None, "bin/sh": pathlib.Path(BUSYBOX).read_bytes(), "etc": None}
    path = rkt.dir / "sh.aci"
    path.write_bytes(aci("example.com/sh", files, pack="", app={"exec": ["/bin/sh"], "user": "0", "group": "0"}))
    return rkt("fetch", "--insecure-options=image", path).out.strip()


@pytest.fixture
def volume(rkt):
    """A folder on the data folder's file system, with a mount below it. Both must be whole at the end."""
    top = scratch_dir("volume")
    path = top / "a volume"
    for name in ("sub", "inner", "new"):
        (path / name).mkdir(parents=True)
    mount("-t", "tmpfs", "none", path / "sub")
    files = [path / "file", path / "sub/file"]
    for file in files:
        file.write_text("precious")
    yield path
    lost = [file for file in files if not file.exists()]
    remove_folder(top)
    assert lost == []


def run_words(image, script, *flags, **volumes):
    """volumes: name=(options, target)."""
    return ["run", "--net=none", *flags, *(f"--volume={name},{options}" for name, (options, _) in volumes.items()), image,
            *(f"--mount=volume={name},target={target}" for name, (_, target) in volumes.items()), "--", "-c", script]


def host(path):
    return f"kind=host,source={path},recursive=true"


def ended_pod(rkt, image):
    rkt(*run_words(image, "true", f"--uuid-file-save={rkt.dir}/uuid"))
    return rkt.folder((rkt.dir / "uuid").read_text().strip())


def bind(source, target, how="--rbind"):
    target.mkdir(parents=True, exist_ok=True)
    mount(how, source, target)


def test_these_tests_have_shared_mounts(rkt):
    lines = pathlib.Path("/proc/self/mountinfo").read_text().splitlines()
    assert [line for line in lines if " shared:" not in line or " master:" in line] == []


@pytest.mark.parametrize("root", [[], ["--no-overlay"]], ids=["overlay", "copy"])
@pytest.mark.parametrize("flavour", [[], [FLY], ["--private-users"]], ids=["default", "fly", "users"])
@pytest.mark.parametrize("last, status", [("/last", 0), ("/v/file/impossible", 254)], ids=["starts", "fails"])
def test_a_start_mounts_nothing_on_the_host(rkt, image, volume, flavour, root, last, status):
    before = mount_points()
    inner = host(volume / "inner")
    result = rkt(*run_words(image, "cat /v/file /v/sub/file", *flavour, *root, v=(host(volume), "/v"),
                            inner=(inner, "/v/new"), deep=(inner, "/v/sub/deep"),
                            shm=(inner, "/dev/shm"), file=(host(volume / "file"), "/v/sub/file"), last=(inner, last)),
                 status=status)
    assert ("preciousprecious" in result.out) if status == 0 else (f'mount on "{last}"' in result.err), result
    assert mount_points() == before
    rkt(*GC)
    assert mount_points() == before and list(rkt.data.glob("pods/*/*")) == []


@pytest.mark.parametrize("root", [[], ["--no-overlay"]], ids=["overlay", "copy"])
def test_what_an_app_mounts_and_unmounts_stays_in_its_pod(rkt, image, volume, root):
    before = mount_points()
    # A guest mounts what is below a volume when that is first used.
    script = ("set -e; cat /v/sub/file; umount /v/sub; for d in /v/new /empty /tmp /sys/fs /dev/shm; do mount -t tmpfs none $d; done;"
              "mount --bind /v/file /etc/hosts")
    ipc = [] if IN_VMS else ["--ipc=parent"]
    rkt(*run_words(image, script, MAY_MOUNT, *ipc, *root, v=(host(volume), "/v"), e=("kind=empty", "/empty")))
    assert mount_points() == before


def test_an_app_of_fly_mounts_for_the_host_in_host_volumes_only(rkt, image, volume):
    before = mount_points()
    script = "set -e; for d in /v/new /empty /etc; do mount -t tmpfs none $d; done"
    rkt(*run_words(image, script, FLY, "--no-overlay", v=(host(volume), "/v"), inner=("kind=empty", "/v/inner"),
                   e=("kind=empty", "/empty")))
    assert mount_points() == [*before, str(volume / "new")]


@pytest.mark.parametrize("flags", [[], [FLY], [FLY, "--no-overlay"]])
def test_the_root_is_listed_before_the_volumes(rkt, image, volume, flags):
    """kubelet takes the last entry that contains its directory. If that is not shared, it mounts over the directory at each start."""
    out = rkt(*run_words(image, "cut -d' ' -f5 /proc/self/mountinfo", *flags, v=(host(volume), "/v"))).out
    places = [line.split()[-1] for line in out.splitlines()]
    assert places.index("/") < places.index("/v")


@pytest.mark.parametrize("command", ["gc", "rm"])
def test_mounts_in_a_pods_folder_go_and_the_hosts_stay(rkt, image, volume, command):
    """They are peers of the host's own, as a failed start of release 0.2 left them."""
    pod = ended_pod(rkt, image)
    root = pod / "stage1/rootfs/opt/stage2/sh/rootfs"
    bind(volume, root / "a volume")
    bind(volume, root / "hidden/v")
    mount("-t", "tmpfs", "none", root / "hidden")
    (root / "hosts").touch()
    mount("--bind", volume / "file", root / "hosts")
    bind(volume / "new", root / "stacked")
    mount("-t", "tmpfs", "none", volume / "new")  # which propagates onto the last one
    bind(rkt.data, volume.parent / "data")  # the same folder by another path
    expected = [p for p in mount_points() if pod.name not in p]
    result = rkt(*GC) if command == "gc" else rkt("rm", pod.name)
    assert rkt.folder(pod.name) is None, result
    assert mount_points() == expected


@pytest.mark.parametrize("command", ["gc", "rm"])
def test_a_pod_stays_when_its_mounts_cannot_be_unmounted(rkt, image, volume, command):
    pod = ended_pod(rkt, image)
    bind(volume, pod / "left")
    (pod / "engine").write_text("/bin/true")
    words = GC if command == "gc" else ("rm", pod.name)
    done = subprocess.run(["setpriv", "--bounding-set=-sys_admin", *rkt.argv(*words)], capture_output=True, text=True)
    assert done.returncode == 254 and f"unmount what is mounted in '{rkt.folder(pod.name)}'" in done.stderr
    assert (rkt.folder(pod.name) / "pod").exists()


def test_a_partly_removed_pod_is_listed_and_collected(rkt, image):
    pod = ended_pod(rkt, image)
    rkt("gc", "--mark-only")
    (rkt.folder(pod.name) / "pod").unlink()
    listed = rkt("list")
    assert pod.name[:8] in listed.out and listed.err == ""
    assert rkt("status", pod.name).out.startswith("state=exited garbage")
    rkt(*GC)
    assert rkt.folder(pod.name) is None


@pytest.mark.skipif(not (ROOT / "debian").exists(), reason="the tests run apart from the sources")
@pytest.mark.parametrize("linked", [False, True], ids=["folder", "link"])
def test_a_purge_does_not_advise_removing_a_folder_with_mounts(rkt, volume, linked):
    folder = volume.parent / "var/lib/rkt"
    folder.parent.mkdir(parents=True)
    if linked:
        (volume.parent / "disk").mkdir()
        folder.symlink_to(volume.parent / "disk")
    bind(volume, folder / "pods/left")
    said = subprocess.check_output(["sh", ROOT / "debian/stead-rkt.postrm", "purge"], text=True,
                                   env={**os.environ, "DPKG_ROOT": str(volume.parent)})
    assert "Do not remove it" in said


def test_image_gc_leaves_a_mount_in_a_tree_and_removes_the_other_trees(rkt, image, volume):
    rkt("rm", ended_pod(rkt, image).name)
    trees = rkt.data / "cas/tree"
    for name in "abcdef":
        (trees / name / "rootfs").mkdir(parents=True)
    bind(volume, trees / "c/rootfs/v", "--bind")
    result = rkt("image", "gc", "--grace-period=0s", status=254)
    assert f"in '{trees}': remove 'new-gone-c/rootfs/v': it is a mount point" in result.err
    assert [p.name for p in trees.iterdir()] == ["new-gone-c"]
    subprocess.run(["umount", trees / "new-gone-c/rootfs/v"], check=True)
    rkt("image", "gc", "--grace-period=0s")
    assert list(trees.iterdir()) == []


@pytest.mark.parametrize("place", ["blob/sha512/zz", "tmp/old"])
def test_image_rm_enters_no_mount(rkt, image, volume, place):
    bind(volume, rkt.data / "cas" / place, "--bind")
    subprocess.run(["touch", "-d", "last week", volume], check=True)
    assert "successfully removed" in rkt("image", "rm", image).out
    subprocess.run(["umount", rkt.data / "cas" / place], check=True)
    assert (volume / "file").exists()


@pytest.mark.parametrize("command", ["extract", "render"])
@pytest.mark.parametrize("place", ["out", "out/rootfs/v"])
def test_overwrite_stops_at_a_mount(rkt, image, volume, command, place):
    bind(volume, volume.parent / place, "--bind")
    result = rkt("image", command, "--overwrite", image, "out", status=254, cwd=volume.parent)
    assert f"remove '{place}': it is a mount point" in result.err


@pytest.mark.parametrize("path", [".", "..", "../new/."])
def test_overwrite_does_not_empty_what_it_cannot_replace(rkt, image, volume, path):
    (volume / "new/mine").touch()
    result = rkt("image", "extract", "--overwrite", image, path, status=254, cwd=volume / "new")
    assert (volume / "new/mine").exists() and "does not end with a name" in result.err
