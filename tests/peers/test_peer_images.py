"""The files and the process of a container under `rkt cri` and under containerd, from the same image.

IMAGE_SEED is the first seed of the generator, and IMAGE_SEEDS their number.
"""
import concurrent.futures
import os
import pathlib
import tarfile

import pytest

from compare import Comparison, findings
from harness.image_shapes import ACL, CAPABILITY, DEFAULT, base, document_shapes, entry, file, image, layer_shapes, link
from harness.image_view import Published, View, Viewer
from harness.node import Node, why_no_node
from harness.seed import seed_from
from harness.web import Registry
from image_seeds import seeded_image
from image_tools import TOOLS, made_by
from originals import original, release

pytestmark = pytest.mark.slow


@pytest.fixture
def containerd() -> str:
    if reason := why_no_node("runc"):
        pytest.skip(reason)
    return str(original("PEER_CONTAINERD"))


def views(containerd: str, images: dict[str, Published]) -> list[tuple[str, View, View]]:
    """Each name with our view and containerd's."""
    def under(runtime: str | None) -> list[View]:
        with Node(runtime) as node, Registry() as registry:
            viewer = Viewer(node.cri, registry, node.root / "proc")
            return [viewer.view(published) for published in images.values()]
    with concurrent.futures.ThreadPoolExecutor() as pool:
        return list(zip(images, *pool.map(under, (None, containerd))))


@pytest.mark.parametrize("tool", TOOLS)
def test_an_image_of_another_tool(containerd: str, tool: str, tmp_path: pathlib.Path) -> None:
    (_, ours, theirs), = views(containerd, {tool: made_by(tool, tmp_path)})
    assert (ours.get("refused"), theirs.get("refused")) == (None, None)
    assert ours == theirs, "\n".join(findings(ours, theirs))


def test_shapes(containerd: str) -> None:
    lower = entry("a/") + entry("a/b/", mode=0o700) + file("a/f")
    images = {name: published for name, (published, _) in (layer_shapes() | document_shapes()).items()} | {
        "a hard link to a lower layer": image(lower, link("g", "a/f")),
        "a hard link with a size and a PAX header": image(file("f") + link("é", "f", size=1) + file("h")),
        "an unknown type of entry": image(file("f", type=tarfile.CONTTYPE)),
        "a directory after its whiteout": image(lower, entry(".wh.a") + entry("a/")),
        "no /tmp": image(entry(".wh.tmp")),
        "an opaque root": image(entry(".wh..wh..opq") + base(), lowest=file("f")),
        "implied in an opaque directory": image(lower, entry("a/.wh..wh..opq") + file("a/b/f")),
        "implied in a setgid directory": image(entry("a/", mode=0o2755, gid=44) + file("a/b/f")),
        "implied with a default ACL": image(entry("a/", xattrs={DEFAULT: ACL}), file("a/f")),
        "an ACL as text": image(file("f", mode=0o660, pax_headers={"SCHILY.acl.access": "user::rw-,user:33:rw-,group::r--,mask::rw-,other::---"})),
        "a capability that a hard link lacks": image(file("f", xattrs={"security.capability": CAPABILITY}) + link("g", "f")),
        "attributes of the host": image(file("f", xattrs={"security.a": b"b"})),
    }
    comparison = Comparison("images beside containerd", release(containerd, "--version"))
    for name, *both in views(containerd, images):
        if not all("refused" in view for view in both):
            refused = any("refused" in view for view in both)
            comparison.add(name, *({"refused": view.get("refused")} if refused else view for view in both))
    comparison.check()


def test_seeds(containerd: str) -> None:
    first = seed_from("IMAGE_SEED")
    seeds = range(first, first + int(os.environ.get("IMAGE_SEEDS", "20")))
    wrong, only_ours = [], 0
    for seed, ours, theirs in views(containerd, {f"IMAGE_SEED={seed}": seeded_image(seed) for seed in seeds}):
        # containerd cannot extract some layers in which a link or a file replaces a directory. That is about one seed in 30.
        if "refused" not in ours and "failed to extract layer" in theirs.get("refused", ""):
            only_ours += 1
            continue
        if "refused" in ours | theirs:
            wrong.append(f"{seed}: rkt: {ours.get('refused')}, containerd: {theirs.get('refused')}")
            continue
        # overlayfs lists a whiteout in a directory that only one layer has. Merged layers have no whiteouts.
        theirs = {key: value for key, value in theirs.items() if key in ours or value != "listed, but not there"}
        wrong += [f"{seed}: {finding}" for finding in findings(ours, theirs)]
    assert not wrong, "\n".join(wrong)
    assert only_ours <= len(seeds) / 2, "containerd refuses too many images for a comparison"
