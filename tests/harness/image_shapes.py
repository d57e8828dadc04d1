"""Images of odd shapes, each with a part of the view (image_view.py) that it must give."""
import functools
import gzip
import json
import struct
import tarfile
from typing import Any

from harness.cri import FILES
from harness.image_view import Published
from harness.images import DOCKER_TYPES, OCI, OCI_TYPES, PACK, digest, index, machine, tar
from harness.pods import busybox

Shapes = dict[str, tuple[Published, dict[str, str | None]]]
SLEEP = ["/bin/sleep", "1000"]
FILE, DIRECTORY = "-rw-r--r-- 0:0 'x'", "drwxr-xr-x 0:0"
CAPABILITY = struct.pack("<5I", 0x2000001, 1 << 13, 0, 0, 0)
# The mode is 750, and user 33 may read and execute.
ACL = struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *row) for row in ((1, 7, -1), (2, 5, 33), (4, 0, -1), (16, 5, -1), (32, 0, -1)))
ACCESS, DEFAULT = "system.posix_acl_access", "system.posix_acl_default"


def entry(name: str, data: bytes = b"", form: int = tarfile.PAX_FORMAT, xattrs: dict[str, bytes] | None = None, **fields: Any) -> bytes:
    """One entry of a tar archive. A layer is a sum of them. A name that ends with a slash is a directory."""
    info = tarfile.TarInfo(name)
    info.type, info.mode = (tarfile.DIRTYPE, 0o755) if name.endswith("/") else (tarfile.REGTYPE, 0o644)
    info.size = len(data)
    info.pax_headers = {f"SCHILY.xattr.{key}": value.decode(errors="surrogateescape") for key, value in (xattrs or {}).items()}
    for field, value in fields.items():
        setattr(info, field, value)
    return info.tobuf(form, "utf-8") + data + bytes(-len(data) % 512)


def file(name: str, **fields: Any) -> bytes:
    return entry(name, b"x", **fields)


def symlink(name: str, target: str, **fields: Any) -> bytes:
    return entry(name, type=tarfile.SYMTYPE, linkname=target, **fields)


def link(name: str, target: str, **fields: Any) -> bytes:
    return entry(name, type=tarfile.LNKTYPE, linkname=target, **fields)


def device(name: str, major: int, minor: int, **fields: Any) -> bytes:
    return entry(name, type=tarfile.CHRTYPE, devmajor=major, devminor=minor, **fields)


@functools.cache
def base() -> bytes:
    return symlink("bin/sleep", "sh") + bytes(tar(busybox() | FILES | {"tmp": (None, dict(mode=0o1777)), "run": None}))


@functools.cache
def many() -> list[bytes]:
    """So many layers that rkt merges them."""
    return [entry("count", b"%d" % n) for n in range(49)]


def image(*layers: bytes, lowest: bytes = b"", pack: Any = bytes, kind: str = OCI + "layer.v1.tar", top: dict[str, Any] | None = None,
          manifest: dict[str, Any] | None = None, attached: str = "", **config: Any) -> Published:
    """The layers lie over busybox, and are packed into that kind. top and manifest change those documents."""
    blobs = {}

    def put(data: bytes, media_type: str) -> dict[str, Any]:
        blobs[name := digest(data)] = data
        return dict(mediaType=media_type, digest=name, size=len(data))
    first = put(lowest + base() if lowest else base(), OCI + "layer.v1.tar")
    listed = [first, *(put(pack(layer), kind) for layer in layers), *([put(b"{}", attached)] if attached else [])]
    # A runtime would take two images with the same configuration for one.
    text = dict(os="linux", architecture=machine(), config={"Cmd": SLEEP, **config}, author=digest(repr((listed, manifest)).encode()),
                rootfs=dict(type="layers", diff_ids=[first["digest"], *map(digest, layers)])) | (top or {})
    document = dict(schemaVersion=2, mediaType=OCI_TYPES["manifest"], config=put(json.dumps(text).encode(), OCI_TYPES["config"]), layers=listed)
    return Published(json.dumps(document | (manifest or {})).encode(), OCI_TYPES["manifest"], blobs)


def indexed(*choices: tuple[Published, str | None]) -> Published:
    """An index of images, each with its architecture or without a platform."""
    entries = [dict(mediaType=it.kind, digest=digest(it.top), size=len(it.top), platform=arch and dict(os="linux", architecture=arch))
               for it, arch in choices]
    return Published(index(*entries), OCI_TYPES["index"], {k: v for it, _ in choices for k, v in {**it.blobs, digest(it.top): it.top}.items()})


def layer_shapes() -> Shapes:
    home, with_acl = entry("a/", mode=0o700, uid=33), entry("a/", mode=0o750, xattrs={ACCESS: ACL})
    sparse = {"GNU.sparse.major": "1", "GNU.sparse.minor": "0", "GNU.sparse.name": "f", "GNU.sparse.realsize": "4"}
    return {
        "implied parents": (image(home, file("a/f") + entry("tmp/.wh.f")), {"/a": "drwx------ 33:0", "/tmp": "drwxrwxrwt 0:0"}),
        "dots in names": (image(file("./x/../f") + file("../../g") + link("/h", "../y/../f")), {"/x": None, "/g": FILE, "/h": "same as /f"}),
        "a private root": (image(entry("./", mode=0o700, uid=5), User="33"), {"/": DIRECTORY}),
        "a file as the root": (image(file(".") + file("f")), {"/f": FILE}),
        "a parent that links to nothing": (image(symlink("a", "b/c") + symlink("b", "/../d") + file("a/f")), {"/d/c/f": FILE}),
        "a parent that is a lower link": (image(home + symlink("b", "a"), file("b/f")), {"/a/f": None, "/b": "drwx------ 33:0"}),
        "a directory that a link replaces": (image(entry("b/c/") + entry("a/c/", mode=0o777) + symlink("a", "b")), {"/b/c": DIRECTORY}),
        "a hard link with other attributes": (image(file("f") + link("g", "f", mode=0o4755, uid=7)), {"/f": "-rwsr-xr-x 7:0 'x'"}),
        "a hard link to a symbolic link": (image(file("f") + symlink("g", "f") + link("h", "g", mode=0o777)), {"/h": "same as /g"}),
        "a hard link with a size": (image(file("f") + link("g", "f", size=1) + file("h")), {"/h": FILE}),
        "hard links of aufs": (image(entry(".wh..wh.plnk/") + file(".wh..wh.plnk/1.2") + link("f", ".wh..wh.plnk/1.2")),
                               {"/f": FILE, "/.wh..wh.plnk": None}),
        "whiteouts in the lowest layer": (image(lowest=entry("a/.wh.f") + entry("b/.wh..wh..opq")), {"/a/f": None, "/b": DIRECTORY}),
        "a whiteout of overlayfs": (image(file("f"), device("f", 0, 0)), {"/f": None}),
        "a whiteout of overlayfs, merged": (image(*many(), file("f"), device("f", 0, 0) + link("count", "f")), {"/f": None, "/count": None}),
        "devices": (image(device("null", 1, 3) + device("other", 60, 0) + link("second", "other")), {"/null": "crw-r--r-- 0:0 1,3", "/other": None}),
        "a user's directory with mode 0": (image(entry("a/", mode=0, uid=33)), {"/a": "d--------- 33:0"}),
        "a sticky pipe": (image(entry("f", type=tarfile.FIFOTYPE, mode=0o1644)), {"/f": "prw-r--r-T 0:0"}),
        "ACLs": (image(file("f", mode=0o750, xattrs={ACCESS: ACL}) + entry("a/", xattrs={DEFAULT: ACL})),
                 {"/f": f"-rwxr-x--- 0:0 'x' {ACCESS}={ACL.hex()}", "/a": f"{DIRECTORY} {DEFAULT}={ACL.hex()}"}),
        "the ACL of an implied parent": (image(with_acl, file("a/f")), {"/a": f"drwxr-x--- 0:0 {ACCESS}={ACL.hex()}"}),
        "attributes that a merged layer drops": (image(*many(), entry("a/", xattrs={"user.a": b"b", DEFAULT: ACL}), entry("a/") + entry("a/b/")),
                                                 {"/a": DIRECTORY, "/a/b": DIRECTORY}),
        "extended attributes": (image(file("f", xattrs={"user.a": b"\0\xff", "com.apple.quarantine": b"q", "trusted.a": b"b"})),
                                {"/f": f"{FILE} user.a=00ff"}),
        "empty and repeated layers": (image(file("f"), bytes(1024), entry(".wh.f"), file("f"), bytes(1024), base()), {"/f": FILE}),
        "a sparse file": (image(entry("GNUSparseFile.0/f", b"1\n3\n1\n".ljust(512, b"\0") + b"x", pax_headers=sparse)),
                          {"/f": r"-rw-r--r-- 0:0 '\x00\x00\x00x'"}),
        "a global header": (image(tarfile.TarInfo.create_pax_global_header({"uid": "5"}) + file("f")), {"/f": FILE}),
        "old types and large numbers": (image(entry("a/", type=b"\0") + file("f", type=b"\0", uid=1 << 31, mtime=-1, form=tarfile.GNU_FORMAT)),
                                        {"/a": DIRECTORY, "/f": "-rw-r--r-- 2147483648:0 'x'"}),
        "a directory with a size": (image(entry("a/", size=4096) + symlink("b", "a", size=1) + file("f")), {"/f": FILE}),
        "names in any encoding": (image(file("e\u0301") + file("\udcff") + file("a\\b\n") + file("._f")), {"/e\u0301": FILE, "/\udcff": FILE}),
        "a name that looks compressed": (image(file("BZh91AY&SY")), {"/BZh91AY&SY": FILE}),
        "text after the end": (image(file("f") + bytes(1024) + file("g")), {"/f": FILE, "/g": None}),
        "gzip in parts": (image(file("gz"), kind=OCI_TYPES["layer"], pack=lambda b: gzip.compress(b[:9]) + gzip.compress(b[9:])), {"/gz": FILE}),
        "an empty gzip": (image(file("e"), b"", kind=OCI_TYPES["layer"], pack=PACK["gz"]), {"/e": FILE}),
        "zstd": (image(file("z"), kind=OCI + "layer.v1.tar+zstd", pack=lambda b: b"\x5e\x2a\x4d\x18\0\0\0\0" + PACK["zst"](b)), {"/z": FILE}),
    }


def document_shapes() -> Shapes:
    a, b = image(Env=["A=a"]), image(Env=["A=b"])
    alias, smaller = {"amd64": ("x86_64", "386"), "arm64": ("aarch64", "arm")}[machine()]
    return {
        "odd ports": (image(ExposedPorts={port: {} for port in ("8080,", "0/tcp", "80/http", "", "70000")}), {}),
        "all ports": (image(ExposedPorts={f"{port}/tcp": {} for port in range(1, 65536)}), {}),
        "odd labels": (image(Labels={"a": None, "b": "\0"}), {}),
        "odd variables": (image(Env=["a b=1", "a[0]=2", "é=3", ".x=4", "A=1", "A=2\n"]), {"$a b": "1", "$a[0]": "2", "$é": "3", "$.x": "4"}),
        "a variable without a value": (image(Env=["A=1", "A", "B"]), {"$A": "1", "$B": None}),
        "a command in both fields": (image(Entrypoint=["sleep"], Cmd=["1000"], WorkingDir="/a/../b/c/"), {"argv": "sleep|1000", "cwd": "/b/c"}),
        "a working directory behind a link": (image(entry("b/") + symlink("a", "/b"), WorkingDir="/a/c", User="web"), {"cwd": "/b/c"}),
        "fields that only Docker has": (image(Healthcheck=5, StopTimeout="x", OnBuild=[1], Shell=None, ArgsEscaped=True), {}),
        "an unknown stop signal": (image(StopSignal="SIGNONE"), {}),
        **{f"the user {user}": (image(User=user), {"user": ids}) for user, ids in
           {"web": "33:44", "33": "33:44", "5": "5:0", "web:adm": "33:44", "5:6": "5:0"}.items()},
        "a volume": (image(entry("a/", mode=0o770, uid=33) + file("a/f"), Volumes={"/a/": {}, "/a/b": {}}), {"/a": "drwxrwx--- 33:0", "/a/f": FILE}),
        "a long volume": (image(Volumes={"/" + "a" * 250: {}, "/" + "a" * 251: {}}), {"/" + "a" * 251: DIRECTORY}),
        "odd volumes": (image(Volumes={"[/a]": {}, "/b/../c": {}, "/d": {}, "/d/": {}, "/é": {}}), {"/c": DIRECTORY}),
        "a volume behind a link": (image(file("b/f") + symlink("a", "/b"), Volumes={"/a": {}}), {"/b/f": FILE}),
        "no platform": (image(top=dict(os=None, architecture=None)), {}),
        "the kernel's name of the architecture": (image(top=dict(architecture=alias)), {}),
        "a wrong architecture": (image(top=dict(architecture="s390x")), {}),
        "an unknown architecture": (image(top=dict(architecture="riscv64")), {}),
        "Docker's manifest sent as OCI's": (image(manifest=dict(mediaType=DOCKER_TYPES["manifest"])), {}),
        "no media type": (image(manifest=dict(mediaType="")), {}),
        "a foreign layer": (image(file("foreign"), kind="application/vnd.docker.image.rootfs.foreign.diff.tar"), {"/foreign": FILE}),
        "an attachment among the layers": (image(attached="application/vnd.in-toto+json"), {}),
        "an index without platforms": (indexed((b, None)), {"$A": "b"}),
        "an index in an index": (indexed((indexed((a, None), (b, machine())), None)), {"$A": "b"}),
        "an index with the kernel's names": (indexed((a, smaller), (b, alias)), {"$A": "b"}),
        "an index for 32 bits": (indexed((a, "s390x"), (b, smaller)), {"$A": "b"}),
    }
