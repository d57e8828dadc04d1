"""Images that are signed with cosign's keys: `rkt trust`, `rkt fetch` and `rkt cri --require-trust`."""
import base64
import json
import os
import pathlib
import re
import shutil
import subprocess

import grpc
import pytest

from harness.cri import FILES, Cri
from harness.images import Layered, aci, digest, index, write_layout
from harness.pods import busybox
from harness.registry import real_registry
from harness.ring import program
from harness.web import Answer, Registry

IMAGE, OTHER = Layered({"a": b"signed"}), Layered({"a": b"not signed"})
COSIGN = os.environ.get("PEER_COSIGN")
SIGNS = "https://sigstore.dev/cosign/sign/v1"
P256 = ("-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256")

pytestmark = pytest.mark.skipif(not shutil.which("openssl"), reason="openssl is not there")


class Key:
    def __init__(self, path, kind=P256, hashed="sha256"):
        self.private, self.public, self.hashed = path, path.with_suffix(".pub"), hashed
        subprocess.run(["openssl", "genpkey", "-quiet", *kind, "-out", path], check=True)
        subprocess.run(["openssl", "pkey", "-in", path, "-pubout", "-out", self.public], check=True)

    def sign(self, data):
        return base64.b64encode(subprocess.check_output(["openssl", "dgst", f"-{self.hashed}", "-sign", self.private], input=data)).decode()

    def payload(self, of, kind="cosign container image signature"):
        data = json.dumps({"critical": {"image": {"docker-manifest-digest": of}, "type": kind}}).encode()
        return data, {"mediaType": "application/vnd.dev.cosign.simplesigning.v1+json",
                      "annotations": {"dev.cosignproject.cosign/signature": self.sign(data)}}

    def bundle(self, of, kind=SIGNS):
        statement = json.dumps({"subject": [{"digest": {"sha256": of.removeprefix("sha256:")}}], "predicateType": kind}).encode()
        envelope = {"payload": base64.b64encode(statement).decode(), "payloadType": "application/vnd.in-toto+json",
                    "signatures": [{"sig": self.sign(b"DSSEv1 28 application/vnd.in-toto+json %d %s" % (len(statement), statement))}]}
        return json.dumps({"dsseEnvelope": envelope}).encode(), {"mediaType": "application/vnd.dev.sigstore.bundle.v0.3+json"}


def attach(registry, of, place, *layers):
    """Puts signatures where cosign would for the digest `of` of team/app."""
    registry.blobs.update({digest(data): data for data, _ in layers})
    manifest = json.dumps({"layers": [{"digest": digest(data), "size": len(data), **more} for data, more in layers]}).encode()
    listed, tag = json.dumps({"manifests": [{"digest": digest(manifest)}]}).encode(), of.replace(":", "-")
    registry.manifests[f"team/app/{tag}.sig" if place == "sig" else f"team/app/{digest(manifest)}"] = ("application/json", manifest)
    if place == "tag":
        registry.manifests[f"team/app/{tag}"] = ("application/json", listed)
    if place == "referrers":
        registry.pages[f"/v2/team/app/referrers/{of}"] = Answer(body=listed)


@pytest.fixture
def registry():
    with Registry() as r:
        yield r


def trust(rkt, prefix, public, status=0):
    return rkt("trust", "--skip-fingerprint-review", f"--prefix={prefix}", public, status=status)


@pytest.fixture
def key(rkt, registry):
    trusted = Key(rkt.dir / "key")
    trust(rkt, f"{registry.host}/team", trusted.public)
    return trusted


def fetch(rkt, name, status=0):
    return rkt("fetch", "--insecure-options=http", "--pull-policy=update", name, status=status)


@pytest.mark.parametrize("form, place", [("payload", "sig"), ("bundle", "tag"), ("bundle", "referrers")])
def test_only_a_trusted_signature_of_this_image_counts(rkt, registry, key, form, place):
    name, sign = registry.put("team/app", "v1", IMAGE), getattr(Key, form)
    assert "has no signature" in fetch(rkt, name, 254).err
    wrong = [sign(Key(rkt.dir / "stranger"), IMAGE.digest), sign(key, OTHER.digest), sign(key, IMAGE.digest, "https://spdx.dev/Document"),
             (b"[", sign(key, IMAGE.digest)[1])]
    attach(registry, IMAGE.digest, place, *wrong)
    assert "is by a key that is trusted" in fetch(rkt, name, 254).err
    assert not {IMAGE.config, *IMAGE.layers} & set(registry.blobs_asked())
    attach(registry, IMAGE.digest, place, *wrong, sign(key, IMAGE.digest))
    fetch(rkt, name)
    assert "has no signature" in fetch(rkt, registry.put("team/app", "v1", OTHER), 254).err


def test_the_signature_is_that_of_the_index(rkt, registry, key):
    registry.put("team/app", "one", IMAGE)
    listed = index(IMAGE.entry())
    attach(registry, digest(listed), "sig", key.payload(digest(listed)))
    fetch(rkt, registry.put("team/app", "all", listed))


def test_a_key_holds_for_its_prefix_until_it_is_emptied(rkt, registry, key):
    assert "until rkt trust has a cosign key" in fetch(rkt, registry.put("teams/app", "v1", IMAGE), 254).err
    stored, = (path for path in rkt.dir.rglob("prefix.d/*/team/*"))
    stored.write_text(Key(rkt.dir / "stranger").public.read_text())
    name = registry.put("team/app", "v1", IMAGE)
    assert "its fingerprint is" in fetch(rkt, name, 254).err
    stored.write_text("")
    assert "until rkt trust has a cosign key" in fetch(rkt, name, 254).err


def test_a_registry_that_fails_is_not_taken_for_one_without_signatures(rkt, registry, key):
    registry.change = lambda request, answer: Answer(400) if request.path.endswith(".sig") else answer
    assert "look for the image's signature" in fetch(rkt, registry.put("team/app", "v1", IMAGE), 254).err


def referrers(registry, *entries):
    """The text of an index. An entry is a layer and more fields of its manifest's descriptor."""
    listed = []
    for (data, more), fields in entries:
        manifest = json.dumps({"layers": [{"digest": digest(data), "size": len(data), **more}]}).encode()
        registry.blobs[digest(data)] = data
        registry.manifests[f"team/app/{digest(manifest)}"] = ("application/json", manifest)
        listed.append({"digest": digest(manifest), **fields})
    return json.dumps({"manifests": listed}).encode()


def test_attachments_do_not_hide_a_signature(rkt, registry, key):
    good = key.bundle(IMAGE.digest)
    kind = good[1]["mediaType"]
    reports = [((b"%d" % i, {"mediaType": "text/plain"}), {"artifactType": "application/sarif+json"}) for i in range(200)]
    attestations = [((b"%d" % i, good[1]), {"artifactType": kind, "annotations": {"dev.sigstore.bundle.predicateType": "https://spdx.dev/Document"}})
                    for i in range(100)]
    # Some registries and clients put the configuration's media type in the place of the artifact's.
    registry.pages[f"/v2/team/app/referrers/{IMAGE.digest}"] = referrers(registry, *reports, *attestations,
                                                                       (good, {"artifactType": "application/vnd.oci.empty.v1+json"}))
    fetch(rkt, registry.put("team/app", "v1", IMAGE))


def test_what_cannot_be_read_does_not_hide_a_signature(rkt, registry, key):
    good = key.bundle(IMAGE.digest)
    attach(registry, IMAGE.digest, "referrers", (bytes(5 << 20), good[1]), good)
    name = registry.put("team/app", "v1", IMAGE)
    fetch(rkt, name)
    registry.change = lambda request, answer: Answer(403) if request.path.endswith(".sig") else answer
    fetch(rkt, name)


def test_an_image_that_was_signed_many_times(rkt, registry, key):
    attach(registry, IMAGE.digest, "sig", *[Key(rkt.dir / "stranger").payload(IMAGE.digest)] * 300, key.payload(IMAGE.digest))
    fetch(rkt, registry.put("team/app", "v1", IMAGE))


def test_referrers_come_in_pages(rkt, registry, key):
    path, name = f"/v2/team/app/referrers/{IMAGE.digest}", registry.put("team/app", "v1", IMAGE)
    last = referrers(registry, (key.bundle(IMAGE.digest), {}))
    registry.change = lambda request, answer: Answer(body=last) if request.query.get("last") == "a" else answer
    for link, status, text in [(f'<{path}?n=1&last=a>; rel="next"', 0, ""), (f'<{registry.url}{path}?last=a>; rel=next', 0, ""),
                               (f'<{path}?last=b>; rel="prev", <{path}?last=a>; rel="next"', 0, ""),
                               (f'<{path}?last=a>; rel="prev"', 254, "has no signature"), (f'<{path}?n=1>; rel="next"', 254, "too many")]:
        registry.pages[path] = Answer(body=referrers(registry), headers={"Link": link})
        assert text in fetch(rkt, name, status).err


@pytest.mark.parametrize("kind, hashed", [(("-algorithm", "RSA"), "sha256"), ((*P256[:3], "ec_paramgen_curve:P-384"), "sha384")], ids=["rsa", "p384"])
def test_other_keys_in_a_file_from_windows(rkt, registry, kind, hashed):
    other = Key(rkt.dir / "other", kind, hashed)
    other.public.write_bytes(b"\xef\xbb\xbf" + other.public.read_bytes().replace(b"\n", b"\r\n"))
    trust(rkt, registry.host, other.public)
    attach(registry, IMAGE.digest, "tag", other.bundle(IMAGE.digest))
    fetch(rkt, registry.put("team/app", "v1", IMAGE))


def test_keys_that_are_refused(rkt):
    assert "this is a private key" in trust(rkt, "example.com", Key(rkt.dir / "a").private, 254).err
    for kind in ("-algorithm", "RSA", "-pkeyopt", "rsa_keygen_bits:1024"), ("-algorithm", "ED25519"):
        assert "at least 2048 bits" in trust(rkt, "example.com", Key(rkt.dir / "b", kind).public, 254).err


def test_a_server_that_requires_trust(rkt, registry, key):
    signed, unsigned = (dict(image=registry.put("team/app", *pair).removeprefix("docker://")) for pair in [("v1", IMAGE), ("v2", OTHER)])
    attach(registry, IMAGE.digest, "sig", key.payload(IMAGE.digest))
    with Cri(rkt) as cri:
        assert [cri.PullImage(image=image).id for image in (signed, unsigned)] == [IMAGE.config, OTHER.config]
    with Cri(rkt, "--require-trust") as cri:
        assert not any(cri.ImageStatus(image=image).HasField("image") for image in (signed, unsigned))
        assert cri.PullImage(image=signed).id == cri.ImageStatus(image=signed).image.id == IMAGE.config
        with pytest.raises(grpc.RpcError, match='"SignatureValidationFailed: .* has no signature'):
            cri.PullImage(image=unsigned)
        assert cri.PullImage(image=dict(image=f"{registry.host}/team/app@{OTHER.digest}")).id == OTHER.config
        assert not cri.ImageStatus(image=unsigned).HasField("image")
    assert "exclude each other" in rkt("cri", "--require-trust", "--insecure-options=image", status=254).err


def runnable(text):
    return Layered(busybox() | FILES | {"a": text}, pack="")


def may_run(cri, sandbox, image, named=""):
    """kubelet gives the image's id, and beside it the name in the pod."""
    try:
        cri.CreateContainer(sandbox_id=sandbox, config=cri.container_config("true", image=image) | dict(
            image=dict(image=image, user_specified_image=named)))
    except grpc.RpcError as e:
        assert "no key that is trusted" in e.details() or "there is no image" in e.details()
        return False
    return True


def test_an_unsigned_image_runs_only_by_its_digest(rkt, registry):
    image = runnable(b"unsigned")
    name, pinned = registry.put("team/app", "v1", image).removeprefix("docker://"), f"{registry.host}/team/app@{image.digest}"
    record = rkt("fetch", "--insecure-options=http,image", "--full", f"docker://{name}").out.strip()
    with Cri(rkt, "--require-trust") as cri:
        sandbox = cri.sandbox()
        for other in image.config, image.config[:20], image.config[7:20], record, name, f"{registry.host}/team/app@{OTHER.digest}":
            assert not may_run(cri, sandbox, other) and not may_run(cri, sandbox, image.config, other), other
        assert not may_run(cri, sandbox, cri.image, pinned)
        assert may_run(cri, sandbox, pinned) and may_run(cri, sandbox, image.config, pinned)
        with pytest.raises(grpc.RpcError, match='"SignatureValidationFailed: .*rkt trust') as refusal:
            cri.PullImage(image=dict(image=name))
        assert "insecure" not in refusal.value.details()


def test_trust_ends_with_the_key(rkt, registry, key):
    image, successor = runnable(b"signed"), Key(rkt.dir / "successor")
    name = registry.put("team/app", "v1", image).removeprefix("docker://")
    attach(registry, image.digest, "sig", key.payload(image.digest), successor.payload(image.digest))
    stored, = rkt.dir.rglob("prefix.d/*/team/*")
    with Cri(rkt, "--require-trust") as cri:
        def present_and_runs():
            return cri.ImageStatus(image=dict(image=name)).HasField("image"), may_run(cri, sandbox, image.config, name)
        sandbox = cri.sandbox()
        cri.PullImage(image=dict(image=name))
        assert present_and_runs() == (True, True)
        stored.unlink()
        trust(rkt, f"{registry.host}/others", key.public)
        trust(rkt, f"{registry.host}/team", successor.public)
        assert present_and_runs() == (False, False)  # So kubelet pulls again.
        cri.PullImage(image=dict(image=name))
        assert present_and_runs() == (True, True)


def test_queries_read_the_store_only_after_the_keys_have_changed(rkt, registry, key):
    attach(registry, IMAGE.digest, "sig", key.payload(IMAGE.digest))
    fetch(rkt, name := registry.put("team/app", "v1", IMAGE))
    stored, = rkt.dir.rglob("prefix.d/*/team/*")
    record, = (rkt.data / "cas/image").iterdir()
    with Cri(rkt, "--require-trust") as cri:
        def present():
            return cri.ImageStatus(image=dict(image=name.removeprefix("docker://"))).HasField("image")
        assert present()
        record.chmod(0o666)  # A new reading would leave it out.
        assert present()
        record.chmod(0o644)
        stored.write_text("")
        assert not present()
        stored.write_text(key.public.read_text())
        assert present()
        stored.parent.rename(stored.parent.with_name("others"))
        assert not present()
        stored.parent.symlink_to("others")
        (stored.parent / "loop").symlink_to(".")
        assert present()
        stored.unlink()
        assert not present()


def test_a_tag_means_one_image_to_every_call(rkt, registry, key):
    attach(registry, IMAGE.digest, "sig", key.payload(IMAGE.digest))
    fetch(rkt, registry.put("team/app", "v1", IMAGE))
    name = registry.put("team/app", "v1", OTHER)
    rkt("fetch", "--insecure-options=http,image", "--pull-policy=update", name)
    with Cri(rkt, "--require-trust") as cri:
        assert not cri.ImageStatus(image=dict(image=name.removeprefix("docker://"))).HasField("image")


@pytest.mark.skipif(not COSIGN or not shutil.which("skopeo"), reason="PEER_COSIGN names no cosign 3, or skopeo is not there")
@pytest.mark.parametrize("bundle", ["true", "false"])
def test_what_the_real_cosign_has_signed(rkt, bundle):
    def cosign(*words):
        subprocess.run([COSIGN, *words], cwd=rkt.dir, env={"COSIGN_PASSWORD": "", "HOME": str(rkt.dir)}, check=True, capture_output=True)
    with real_registry(rkt.dir) as host:
        subprocess.run(["skopeo", "copy", "-q", "--insecure-policy", "--dest-tls-verify=false", f"oci:{write_layout(rkt.dir / 'oci', {'1': IMAGE})}:1",
                        f"docker://{host}/app:1"], check=True)
        cosign("generate-key-pair")
        trust(rkt, host, rkt.dir / "cosign.pub")
        assert "has no signature" in fetch(rkt, f"docker://{host}/app:1", 254).err
        cosign("sign", "-y", "--key=cosign.key", "--use-signing-config=false", "--tlog-upload=false", f"--new-bundle-format={bundle}", f"{host}/app:1")
        stored = fetch(rkt, f"docker://{host}/app:1").out.strip()
        rkt("image", "rm", stored)
        policy = Policy(rkt)
        assert "lists neither" in fetch(rkt, f"docker://{host}/app:1", 254).err
        policy.allow_only(f"{host}/app --key {rkt.dir}/cosign.pub")
        fetch(rkt, f"docker://{host}/app:1")


class Policy:
    """A signed trust policy that rkt enforces."""

    def __init__(self, rkt):
        self.key, self.path = Key(rkt.dir / "company"), rkt.config / "trust-policy/policy.json"
        self.path.parent.mkdir()
        shutil.copy(self.key.public, self.path.with_name("policy-key.pem"))
        self.allow_only()

    def command(self, verb, *words):
        return subprocess.run([program("stead-fleet"), "trust", verb, self.path, *words], capture_output=True, text=True)

    def allow_only(self, *entries):
        release = dict(name="one", pcrs={pcr: "1" * 64 for pcr in ("0", "2", "4", "7")})
        self.path.write_text(json.dumps(dict(format="stead-trust-policy-1", serial=1, required=True, releases=[release])))
        for words in *(["allow", *entry.split()] for entry in entries), ["sign", "--key", self.key.private]:
            done = self.command(*words)
            assert done.returncode == 0, done.stderr


def run(rkt, image, status=0):
    return rkt("run", "--net=none", "--insecure-options=http,image", image, "--exec=/bin/sh", "--", "-c", "true", status=status)


def test_a_policy_replaces_the_keystore_and_judges_stored_images(rkt, registry, key):
    image, company = runnable(b"signed"), Key(rkt.dir / "builder")
    name = registry.put("team/app", "v1", image)
    attach(registry, image.digest, "sig", key.payload(image.digest), company.payload(image.digest))
    stored = fetch(rkt, name).out.strip()
    policy = Policy(rkt)
    policy.allow_only(f"{registry.host}/tea --key {company.public}", f"other.test/team --key {key.public}")
    for words in name, stored, f"docker://{registry.host}/team/app@{image.digest}":
        assert "the trust policy lists neither" in run(rkt, words, 254).err
    policy.allow_only(f"{registry.host}/team/ --key {company.public}")
    run(rkt, name)
    assert "has no signature" in run(rkt, registry.put("team/app", "v2", OTHER), 254).err
    prepared = rkt("prepare", "--quiet", stored, "--exec=/bin/sh").out.strip()
    policy.allow_only()
    assert "lists neither" in rkt("run-prepared", "--net=none", prepared, status=254).err


def test_a_policy_lists_an_index_and_counts_only_while_it_is_signed(rkt, registry):
    image, policy = runnable(b"listed"), Policy(rkt)
    registry.put("team/app", "one", image)
    listed = index(image.entry())
    policy.allow_only(f"team/app@{digest(listed)}")
    stored = fetch(rkt, registry.put("team/app", "all", listed)).out.strip()
    run(rkt, stored)
    policy.command("allow", OTHER.digest)
    assert "has been changed" in run(rkt, stored, 254).err
    policy.path.unlink()
    assert "no image is allowed" in run(rkt, stored, 254).err


def test_a_policy_needs_the_ids_of_an_aci_and_of_its_dependencies(rkt):
    policy, ids = Policy(rkt), []
    claim = [dict(name="appc.io/docker/manifesthash", value=IMAGE.digest)]
    for data in aci("example.com/base", busybox(), annotations=claim), aci("example.com/top", dependencies=["example.com/base"]):
        (rkt.dir / "one.aci").write_bytes(data)
        ids.append(rkt("fetch", "--insecure-options=image", "--pull-policy=never", "--full", rkt.dir / "one.aci").out.strip())
    policy.allow_only(ids[1], IMAGE.digest)
    assert f"example.com/base@{ids[0]}" in run(rkt, ids[1], 254).err
    policy.allow_only(*ids)
    run(rkt, ids[1])


def test_a_policy_holds_for_a_kubelet_without_any_flag(rkt, registry):
    image, key = runnable(b"pinned"), Key(rkt.dir / "builder")
    registry.put("team/app", "v1", image)
    spec = dict(image=f"{registry.host}/team/app@{image.digest}")
    with Cri(rkt) as cri:
        def present_and_runs():
            return cri.ImageStatus(image=spec).HasField("image"), may_run(cri, sandbox, image.config, spec["image"])
        cri.PullImage(image=spec)
        policy, sandbox = Policy(rkt), cri.sandbox()
        assert present_and_runs() == (False, False)
        with pytest.raises(grpc.RpcError, match="SignatureValidationFailed: .*lists neither"):
            cri.PullImage(image=spec)
        policy.allow_only(image.digest)
        assert present_and_runs() == (True, True)
        created = cri.create(sandbox, "true", image=image.config)
        policy.allow_only(f"{registry.host} --key {key.public}")
        with pytest.raises(grpc.RpcError, match="lists neither"):
            cri.StartContainer(id=created)
        attach(registry, image.digest, "sig", key.payload(image.digest))
        cri.PullImage(image=spec)
        assert cri.exited(cri.start(sandbox, "exit 7", image=image.config)).exit_code == 7


def test_allow_refuses_what_could_never_match(rkt):
    policy = Policy(rkt)
    before, key = policy.path.read_text(), f"--key={policy.key.public}"
    for words in (["nginx:1"], ["sha512-3a65"], ["team/app", key], ["r.test/app:v1", key], ["r.test/*", key], ["https://r.test", key],
                  ["r.test", f"--key={policy.key.private}"]):
        assert "expected" in policy.command("allow", *words).stderr, words
    assert policy.path.read_text() == before


def test_allow_takes_cosigns_name_for_docker_hub(rkt):
    policy = Policy(rkt)
    policy.allow_only(f"index.docker.io/team --key {policy.key.public}")
    assert "already" in policy.command("allow", "docker.io/team", f"--key={policy.key.public}").stdout


def test_the_built_in_digest_is_for_the_fleets_metrics_server():
    src = pathlib.Path(__file__).parents[2] / "src"
    images = [name for path in src.glob("fleet/kubernetes/objects/*") for name in re.findall(r"\bimage: (\S+)", path.read_text())]
    assert images == ["registry.k8s.io/metrics-server/metrics-server:v0.8.1"], "change OWN_DIGEST in image_policy.c too"
    assert "sha256:b2d2efaf5ac3b366ed0f839d2412a2c4279d4fc2a2a733f12c52133faed36c41" in (src / "rkt/fetch/image_policy.c").read_text()
