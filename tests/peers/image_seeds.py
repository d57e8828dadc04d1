"""Images from a seed. Few names are used, so that entries replace and delete each other, within a layer and across layers.

The generator avoids what differences/rkt_images.py lists. So it leaves out no entry of a directory that lies in one that was ever
opaque, deleted, replaced or setgid, or had a default ACL, and it puts nothing where the same layer has a whiteout. A hard link
always changes the owner, and /tmp is not deleted.
"""
import posixpath
import random
import tarfile
from typing import Any

from harness.image_shapes import ACCESS, ACL, CAPABILITY, DEFAULT, SLEEP, device, entry, image, link, many, symlink
from harness.image_view import Published
from harness.images import OCI, PACK

NAMES = ["a", "a", "b", "b", "c", "tmp", "é ü", "n" * 120]
KINDS = ["file"] * 5 + ["directory"] * 4 + ["link", "link", "symlink", "through", "whiteout", "whiteout", "opaque", "pipe", "device"]


def within(path: str, top: str) -> bool:
    return f"{path}/".startswith(f"{top}/")


class Layer:
    def __init__(self, rng: random.Random, special: set[str], known: list[str]) -> None:
        self.rng, self.special, self.known, self.data = rng, special, known, b""
        self.kinds: dict[str, str] = {}

    def spell(self, path: str) -> str:
        return self.rng.choice(["", "", "./", "/", "x/../", "../"]) + path.replace("/", self.rng.choice(["/", "/", "//", "/./"]))

    def fields(self, *xattrs: tuple[str, bytes]) -> dict[str, Any]:
        pick = self.rng.choice
        return dict(mode=pick([0o755, 0o755, 0o644, 0o700, 0, 0o1777, 0o4711, 0o2775]), uid=pick([0, 0, 33, 3000000]), gid=pick([0, 0, 44]),
                    uname=pick(["", "web"]), mtime=pick([0, 1 << 34]), form=pick([tarfile.PAX_FORMAT, tarfile.PAX_FORMAT, tarfile.GNU_FORMAT]),
                    xattrs={name: value for name, value in xattrs if self.rng.random() < 0.2})

    def directory(self, path: str) -> None:
        fields = self.fields((f"user.{self.rng.choice('ab')}", self.rng.randbytes(3)), (ACCESS, ACL), (DEFAULT, ACL))
        if fields["mode"] & 0o2000 or DEFAULT in fields["xattrs"]:
            self.special.add(path)
        self.data += entry(self.spell(path) + "/", **fields)
        self.kinds[path] = "directory"

    def parent(self, path: str) -> None:
        if not path or self.kinds.get(path) == "directory":
            return
        self.parent(posixpath.dirname(path))
        if self.rng.random() < 0.4 or any(within(path, top) for top in self.special):
            self.directory(path)
        self.kinds[path] = "directory"

    def add(self) -> None:
        rng, kind = self.rng, self.rng.choice(KINDS)
        path = rng.choice(self.known) if self.known and rng.random() < 0.3 else "/".join(rng.choices(NAMES, k=rng.randint(1, 4)))
        targets = [other for other, what in self.kinds.items() if what in ("file", "link", "pipe") and not within(other, path) and not within(path, other)]
        if any(what == "whiteout" and within(path, other) for other, what in self.kinds.items()):
            return
        if (kind == "whiteout" and path in (*self.kinds, "tmp")) or (kind == "link" and not targets):
            return
        if kind not in ("directory", "opaque") and any(what == "directory" and other.startswith(f"{path}/") for other, what in self.kinds.items()):
            return  # containerd refuses a layer that removes the parent of one of its own directories.
        self.known.append(path)
        above, name = posixpath.split(path)
        self.parent(path if kind == "opaque" else above)
        if kind == "directory":
            return self.directory(path)
        self.special.add(path)
        spelled, alias = self.spell(path), f"alias{len(self.known)}"
        self.data += {
            "file": lambda: entry(spelled, rng.randbytes(rng.choice([0, 3, 512, 70000])),
                                  **self.fields(("user.a", rng.randbytes(3)), (ACCESS, ACL), ("security.capability", CAPABILITY))),
            "link": lambda: link(spelled, self.spell(rng.choice(targets)), **self.fields(("user.b", b"b")) | dict(uid=100 + len(self.known))),
            "symlink": lambda: symlink(spelled, self.spell(rng.choice(NAMES)) + "/none", **self.fields()),
            "through": lambda: symlink(alias, rng.choice(["/", "./", "../"]) + above) + entry(f"{alias}/{name}", b"through"),
            "whiteout": lambda: entry(self.spell(f"{above}/.wh.{name}")),
            "opaque": lambda: entry(f"{spelled}/.wh..wh..opq"),
            "pipe": lambda: entry(spelled, type=tarfile.FIFOTYPE, **self.fields()),
            "device": lambda: device(spelled, 1, 3, **self.fields()),
        }[kind]()
        if kind != "opaque":
            self.kinds = {other: what for other, what in self.kinds.items() if not within(other, path)} | {path: kind}


def seeded_image(seed: int) -> Published:
    rng = random.Random(seed)
    special: set[str] = set()
    known: list[str] = []
    layers = []
    for _ in range(rng.randint(1, 5)):
        layer = Layer(rng, special, known)
        for _ in range(rng.randint(0, 10)):
            layer.add()
        layers.append(layer.data + bytes(rng.choice([0, 1024, 10240]) if layer.data else 1024))
    lowest, config = many() if rng.random() < 0.2 else [], dict(
        User=rng.choice(["", "web", "33", "7", "7:8", "root"]), WorkingDir=rng.choice(["", "/", "/etc/", "/new/directory"]),
        Env=rng.sample(["A=1", "A==", "HOME=/h", "PATH=/bin", "a b=c", "E="], 3), Entrypoint=SLEEP[:(cut := rng.randint(0, 2))], Cmd=SLEEP[cut:])
    pack, suffix = ("", "") if lowest else rng.choice([("", ""), ("gz", "+gzip"), ("zst", "+zstd")])
    return image(*lowest, *layers, pack=PACK[pack], kind=f"{OCI}layer.v1.tar{suffix}", **config)
