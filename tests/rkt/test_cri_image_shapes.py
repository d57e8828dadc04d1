"""Images of odd shapes run as they do under containerd, which tests/peers/test_peer_images.py checks."""
from typing import Any

import pytest

from harness.cri import Cri
from harness.image_shapes import document_shapes, file, image, layer_shapes, link, symlink
from harness.image_view import Viewer
from harness.rkt import BUSYBOX
from harness.web import Registry


@pytest.mark.parametrize("shapes", [layer_shapes, document_shapes])
def test_shapes(rkt: Any, shapes: Any) -> None:
    wrong = []
    with Cri(rkt) as cri, Registry() as registry:
        viewer = Viewer(cri, registry)
        for name, (published, wanted) in shapes().items():
            view = viewer.view(published)
            wrong += [f"{name}: {key}: {view.get(key)}" for key, value in {"refused": None, **wanted}.items() if view.get(key) != value]
    assert not wrong, "\n".join(wrong)


def test_a_layer_changes_nothing_outside(rkt: Any) -> None:
    (outside := rkt.dir / "outside").mkdir()
    (outside / "f").write_text("kept")
    before, climb = (outside / "f").stat(), "../" * 20 + str(outside)
    with Cri(rkt) as cri, Registry() as registry:
        viewer = Viewer(cri, registry)
        for layer in file(f"{climb}/f"), symlink("a", climb) + file("a/f"), symlink("a", f"b/{climb}/c") + file("a/f"):
            assert str(outside) in viewer.view(image(layer))
        assert "/b" in viewer.view(image(symlink("a", f"{outside}/f") + link("b", "a", mode=0o777, uid=5)))
        assert "not there" in viewer.view(image(link("a", f"{climb}/f")))["refused"]
        assert "symbolic links" in viewer.view(image(symlink("a", "b/../a") + file("a/f")))["refused"]
    assert list(outside.iterdir()) == [outside / "f"] and (outside / "f").stat() == before


def test_an_image_may_have_no_layers(rkt: Any) -> None:
    with Cri(rkt) as cri, Registry() as registry:
        empty = Viewer(cri, registry).pull(image(top=dict(rootfs=dict(type="layers", diff_ids=None)), manifest=dict(layers=None)))
        assert cri.run(cri.sandbox(), "echo ran", image=empty, mounts=[dict(host_path=BUSYBOX, container_path="/bin/sh", readonly=True)]) == "ran"
