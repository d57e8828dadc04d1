"""Images that buildah, umoci, ko and crane make on top of busybox. Each function leaves an OCI layout in `out`."""
import json
import os
import pathlib
import shutil
import subprocess

import pytest

from harness.image_shapes import ACCESS, ACL, CAPABILITY, DEFAULT, SLEEP, base
from harness.image_view import Published
from harness.images import Layered
from harness.node import PATIENCE_S, push
from harness.registry import real_registry
from originals import original

CHANGE = "rm -r srv/old srv/second; mkdir srv/old; echo new >srv/old/new; rm srv/link; mkdir srv/link; chmod 4711 srv/first"


def installed(name: str) -> str:
    return shutil.which(name) or pytest.skip(f"{name} is not installed")


def shell(work: pathlib.Path, script: str) -> None:
    done = subprocess.run(["unshare", "--mount", "sh", "-ec", script], cwd=work, capture_output=True, text=True, timeout=PATIENCE_S,
                          env={"PATH": os.environ["PATH"], "HOME": str(work), "TMPDIR": str(work), "GOPROXY": "off", "GOTOOLCHAIN": "local"})
    assert done.returncode == 0, done.stderr


def buildah(work: pathlib.Path, registry: str) -> None:
    shell(work, f"""b() {{ {original("PEER_BUILDAH")} --root=$PWD/store --runroot=$PWD/run --storage-driver=vfs "$@"; }}
        echo '{{"default": [{{"type": "insecureAcceptAnything"}}]}}' >policy.json; policy=--signature-policy=policy.json
        c=$(b from scratch); b add $c base.tar /; b copy --chown=33:44 $c srv /copy; cp -a srv $(b mount $c)
        c=$(b from $policy --pull-never $(b commit -q $policy $c)); (cd $(b mount $c); {CHANGE})
        b config --cmd '{" ".join(SLEEP)}' --user web --workingdir /work --port 8080/http --env 'a[0]=b c' --volume /srv/old --label a $c
        b commit $policy $c oci:out""")


def umoci(work: pathlib.Path, registry: str) -> None:
    installed("umoci")
    shell(work, f"""umoci init --layout out; umoci new --image out; umoci raw add-layer --image out base.tar
        umoci insert --image out srv /srv; umoci unpack --image out bundle; (cd bundle/rootfs; {CHANGE}); umoci repack --image out bundle
        umoci insert --image out srv /tmp/deep/srv; umoci insert --image out --whiteout /tmp/deep/srv/first
        umoci insert --image out --opaque srv/old /srv/old
        umoci config --image out --config.entrypoint {SLEEP[0]} --config.cmd {SLEEP[1]} --config.user 33 --config.exposedports 0""")


def crane(work: pathlib.Path, registry: str) -> None:
    shell(work, f"""crane={original("PEER_CRANE")}; name={registry}/made
        tar -cf gnu.tar --transform 's,^,tmp/,S' srv; tar -cf v7.tar --format=v7 srv/old/file; tar -cf pax.tar --xattrs --sparse srv
        $crane append --base {registry}/library/base -f gnu.tar -f v7.tar -t $name; $crane flatten $name -t $name
        $crane mutate $name --append pax.tar --cmd {",".join(SLEEP)} --user 5:6 --workdir /tmp --env A=b --exposed-ports 80/http -t $name
        $crane pull --format=oci $name out""")


def ko(work: pathlib.Path, registry: str) -> None:
    (app := work / "app").mkdir()
    (app / "go.mod").write_text("module example.com/app\ngo 1.19\n")
    (app / "main.go").write_text('package main\nimport "time"\nfunc main() { time.Sleep(time.Hour) }\n')
    shutil.copytree(work / "srv/old", app / "kodata/deep")
    cache = subprocess.check_output([installed("go"), "env", "GOCACHE"], text=True).strip()
    shell(work, f"""cd app; export GOCACHE={cache} KO_DEFAULTBASEIMAGE={registry}/library/base KO_DOCKER_REPO={registry}/made
        {original("PEER_KO")} build --platform=all --sbom=none --push=false --image-user=65532 --oci-layout-path=../out .""")


TOOLS = {tool.__name__: tool for tool in (buildah, umoci, ko, crane)}


def made_by(tool: str, work: pathlib.Path) -> Published:
    (work / "base.tar").write_bytes(base())
    shell(work, """mkdir -p srv/old srv/shared; cd srv; echo old >old/file; echo text >first; ln first second; ln -s old link; mkfifo pipe
        echo ping >ping; truncate -s 1M sparse; echo end >>sparse; echo >"é $(printf %0150d 0)"; chown 33:44 old; chmod 2770 shared""")
    for path, name, value in ("ping", "security.capability", CAPABILITY), ("first", "user.a", b"b"), ("sparse", ACCESS, ACL), ("shared", DEFAULT, ACL):
        os.setxattr(work / "srv" / path, name, value)
    with real_registry(work) as registry:
        push(registry, "base", Layered(base()))
        TOOLS[tool](work, registry)
    blobs = {f"sha256:{path.name}": path.read_bytes() for path in (work / "out/blobs/sha256").iterdir()}
    top, = json.loads((work / "out/index.json").read_text())["manifests"]
    return Published(blobs[top["digest"]], top["mediaType"], blobs)
