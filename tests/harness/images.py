"""Images made by hand, so that they can be wrong in any way: ACIs, and images of layers as registries
and OCI layouts have them."""
import bz2
import gzip
import hashlib
import io
import json
import lzma
import subprocess
import tarfile

OCI = "application/vnd.oci.image."
DOCKER = "application/vnd.docker."
DOCKER_TYPES = {"manifest": DOCKER + "distribution.manifest.v2+json",
                "index": DOCKER + "distribution.manifest.list.v2+json",
                "config": DOCKER + "container.image.v1+json", "layer": DOCKER + "image.rootfs.diff.tar.gzip"}
OCI_TYPES = {"manifest": OCI + "manifest.v1+json", "index": OCI + "index.v1+json", "config": OCI + "config.v1+json",
             "layer": OCI + "layer.v1.tar+gzip"}
PACK = {"": bytes, "gz": lambda b: gzip.compress(b, compresslevel=1, mtime=0), "bz2": bz2.compress, "xz": lzma.compress,
        "zst": lambda b: subprocess.run(["zstd", "-q", "-c"], input=b, stdout=subprocess.PIPE, check=True).stdout}


def digest(data, algorithm="sha256"):
    return f"{algorithm}:{hashlib.new(algorithm, data).hexdigest()}"


def tar(files, pack=""):
    """name -> bytes, or None for a folder, or a pair of these and fields of a TarInfo; the same names make the same
    bytes."""
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w") as t:
        for name, content in files.items():
            content, fields = content if isinstance(content, tuple) else (content, {})
            entry = tarfile.TarInfo(name)
            entry.type, entry.mode = (tarfile.DIRTYPE, 0o755) if content is None else (tarfile.REGTYPE, 0o755)
            entry.size = len(content or b"")
            for field, value in fields.items():
                setattr(entry, field, value)
            t.addfile(entry, io.BytesIO(content or b""))
    return PACK[pack](out.getvalue())


def machine():
    """This machine in Go's words."""
    name = subprocess.check_output(["uname", "-m"], text=True).strip()
    return {"x86_64": "amd64", "aarch64": "arm64"}.get(name, name)


def aci(name, files=None, *, version="1.0", pack="gz", dependencies=(), **manifest):
    """The bytes of an ACI."""
    labels = {"version": version, "os": "linux",
              "arch": {"arm64": "aarch64"}.get(machine(), machine()), **manifest.pop("labels", {})}
    text = {"acKind": "ImageManifest", "acVersion": "0.8.11", "name": name,
            "labels": [{"name": k, "value": v} for k, v in labels.items() if v],
            "app": {"exec": ["/bin/sh"], "user": "0", "group": "0"}, **manifest}
    if dependencies:
        text["dependencies"] = [{"imageName": d} if isinstance(d, str) else d for d in dependencies]
    inside = {f"rootfs/{k}": v for k, v in (files or {"hello": b"hello\n"}).items()}
    return tar({"manifest": json.dumps(text).encode(), "rootfs": None, **inside}, pack)


class Layered:
    """An image of layers: `blobs` by digest, among them its configuration; `manifest` as bytes."""

    def __init__(self, *layers, pack="gz", types=None, arch=None, algorithm="sha256", **config):
        self.types = {**OCI_TYPES, **(types or {})}
        self.arch = arch or machine()
        plain = [files if isinstance(files, bytes) else tar(files) for files in layers]
        packed = [PACK[pack](p) for p in plain]
        self.layers = [digest(p, algorithm) for p in packed]
        text = json.dumps({"os": "linux", "architecture": self.arch, "config": {"Cmd": ["/bin/sh"], **config},
                           "rootfs": {"type": "layers", "diff_ids": [digest(p, algorithm) for p in plain]}}).encode()
        self.config = digest(text, algorithm)
        self.blobs = {self.config: text, **dict(zip(self.layers, packed))}
        self.manifest = json.dumps({
            "schemaVersion": 2, "mediaType": self.types["manifest"], "config": self.describe("config", self.config),
            "layers": [self.describe("layer", d) for d in self.layers]}).encode()
        self.digest = digest(self.manifest, algorithm)

    def describe(self, kind, of):
        return {"mediaType": self.types[kind], "digest": of, "size": len(self.blobs[of])}

    def entry(self, **more):
        """What an index says of it."""
        return {"mediaType": self.types["manifest"], "digest": self.digest, "size": len(self.manifest),
                "platform": {"os": "linux", "architecture": self.arch}, **more}


def index(*entries, types=None):
    kind = {**OCI_TYPES, **(types or {})}["index"]
    return json.dumps({"schemaVersion": 2, "mediaType": kind, "manifests": list(entries)}).encode()


def layout_files(images):
    """tag -> Layered, as the files of an OCI layout: name -> bytes."""
    entries = [i.entry(annotations={"org.opencontainers.image.ref.name": tag}) for tag, i in images.items()]
    files = {"oci-layout": b'{"imageLayoutVersion":"1.0.0"}', "index.json": index(*entries)}
    for image in images.values():
        for d, data in {**image.blobs, image.digest: image.manifest}.items():
            files["blobs/" + d.replace(":", "/")] = data
    return files


def docker_save(images):
    """tag ("busybox:1") -> Layered with plain layers, as `docker save` writes them."""
    files, entries = {}, []
    for tag, image in images.items():
        names = [f"{d[7:]}/layer.tar" for d in image.layers]
        files |= dict(zip(names, (image.blobs[d] for d in image.layers)))
        files[image.config[7:] + ".json"] = image.blobs[image.config]
        entries.append({"Config": image.config[7:] + ".json", "RepoTags": [tag], "Layers": names})
    return {**files, "manifest.json": json.dumps(entries).encode()}


def write_layout(where, images):
    for name, data in layout_files(images).items():
        (where / name).parent.mkdir(parents=True, exist_ok=True)
        (where / name).write_bytes(data)
    return where
