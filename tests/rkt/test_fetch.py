"""Images of layers: from a real registry, from one that lies, and from layouts that lie here."""
import json
import os
import pathlib
import pty
import shutil
import signal
import subprocess
import threading
import time

import pytest

from harness.reach import need_others_reach
from harness.images import DOCKER_TYPES, Layered, digest, docker_save, index, layout_files, tar, write_layout
from harness.rkt import BUSYBOX, Rkt, rkt_binary
from harness.registry import real_registry
from harness.wait import until
from harness.web import Answer, Registry

LOOSE = "--insecure-options=image,http"



@pytest.fixture
def rkt():
    """Fetching needs no pods, so that it is tested wherever there is a loopback."""
    with Rkt() as r:
        yield r


@pytest.fixture
def registry():
    with Registry() as r:
        yield r


def blobs(rkt):
    """The layers in the store, by digest."""
    return {f"{p.parts[-3]}:{p.name}" for p in rkt.data.glob("cas/blob/*/*/[0-9a-f]*")}


def configure(rkt, name, text):
    (rkt.config / "auth.d").mkdir(exist_ok=True)
    (rkt.config / "auth.d" / name).write_text(text)


def docker_auth(host, password="secret-word"):
    return ('{"rktKind":"dockerAuth","rktVersion":"v1","registries":["%s"],"credentials":{"user":"me","password":"%s"}}'
            % (host, password))


# ---- a real registry -----------------------------------------------------------------------------

@pytest.fixture
def real(tmp_path):
    with real_registry(tmp_path) as host:
        yield host


def curl(*words):
    return subprocess.run(["curl", "-sSf", *words], check=True, capture_output=True, text=True).stdout


def push(host, name, tag, image, tmp_path):
    """As the registry's protocol has it."""
    for d, data in image.blobs.items():
        (tmp_path / "blob").write_bytes(data)
        headers = curl("-X", "POST", "-D", "-", "-o", "/dev/null", f"http://{host}/v2/{name}/blobs/uploads/")
        where = next(line.split(" ", 1)[1].strip() for line in headers.splitlines() if
                     line.lower().startswith("location:"))
        curl("-X", "PUT", "-H", "Content-Type: application/octet-stream", "--data-binary", f"@{tmp_path}/blob",
             f"{where}&digest={d}")
    (tmp_path / "manifest").write_bytes(image.manifest)
    curl("-X", "PUT", "-H", f"Content-Type: {image.types['manifest']}", "--data-binary", f"@{tmp_path}/manifest",
         f"http://{host}/v2/{name}/manifests/{tag}")


@pytest.mark.parametrize("types", [None, DOCKER_TYPES], ids=["oci", "docker"])
def test_real_registry_serves_busybox(rkt, real, tmp_path, types):
    base = {"bin": None, "bin/busybox": pathlib.Path(BUSYBOX).read_bytes()}
    one = Layered(base, {"one": b"1"}, types=types)
    two = Layered(base, {"two": b"2"}, types=types)
    push(real, "test/box", "one", one, tmp_path)
    push(real, "test/box", "two", two, tmp_path)
    first = rkt(LOOSE, "fetch", f"docker://{real}/test/box:one")
    assert first.out.startswith("sha512-") and len(first.out) == 7 + 32 + 1
    assert blobs(rkt) == set(one.layers)
    second = rkt(LOOSE, "fetch", f"docker://{real}/test/box:two")
    assert second.err.count("downloading") == 1, "the layer that both have is fetched once"
    assert blobs(rkt) == {*one.layers, *two.layers}
    missing = rkt(LOOSE, "fetch", f"docker://{real}/test/box:three", status=254)
    assert "manifest unknown" in missing.err


# ---- what may come in ----------------------------------------------------------------------------

def test_unsigned_needs_a_word_or_a_digest(rkt, registry):
    image = Layered({"a": b"a"})
    ref = registry.put("a/b", "1", image)
    refused = rkt("--insecure-options=http", "fetch", ref, status=254)
    assert "signature verification for docker images is not supported (try --insecure-options=image)" in refused.err
    assert not registry.requests
    rkt("--insecure-options=http", "fetch", f"{ref}@{image.digest}")
    other = rkt("--insecure-options=http", "fetch", f"{ref}@{digest(b'other')}", status=254)
    assert "manifest unknown" in other.err
    plain = rkt("--insecure-options=image", "fetch", ref + "x", status=254)
    assert "--insecure-options=http" in plain.err


def test_index_gives_the_image_of_this_machine(rkt, registry):
    mine, other = Layered({"a": b"mine"}), Layered({"a": b"other"}, arch="mips")
    for image in (mine, other):
        registry.put("a/b", "x", image)
    rkt(LOOSE, "fetch", registry.put("a/b", "all", index(other.entry(), mine.entry())))
    assert blobs(rkt) == set(mine.layers)
    refused = rkt(LOOSE, "fetch", registry.put("a/b", "some", index(other.entry())), status=254)
    assert "only for: linux/mips" in refused.err


@pytest.mark.parametrize("pack, kind", [("", ".tar"), ("gz", ".tar+gzip"), ("zst", ".tar+zstd")])
def test_layers_are_kept_as_they_are_served(rkt, registry, pack, kind):
    if pack == "zst" and not shutil.which("zstd"):
        pytest.skip("no zstd here")
    image = Layered({"a": b"a" * 1000}, pack=pack, types={"layer": "application/vnd.oci.image.layer.v1" + kind})
    rkt(LOOSE, "fetch", registry.put("a/b", "1", image))
    assert blobs(rkt) == set(image.layers)


def test_pull_policies(rkt, registry):
    ref = registry.put("a/b", "1", Layered({"a": b"1"}))
    never = rkt(LOOSE, "fetch", "--pull-policy=never", ref, status=254)
    assert "unable to fetch image from local store" in never.err and not registry.requests
    old = rkt(LOOSE, "fetch", ref).out
    registry.put("a/b", "1", Layered({"a": b"2"}))
    seen = len(registry.requests)
    assert rkt(LOOSE, "fetch", "--pull-policy=new", ref).out == old
    assert rkt(LOOSE, "fetch", "--pull-policy=never", ref).out == old
    assert len(registry.requests) == seen
    new = rkt(LOOSE, "fetch", ref).out
    assert new != old
    seen = len(registry.requests)
    assert rkt(LOOSE, "fetch", ref).out == new
    assert len(registry.requests) == seen + 1, "the manifest alone tells that nothing has changed"


def test_same_layer_twice_is_fetched_once(rkt, registry):
    image = Layered({"a": b"1"}, {"b": b"2"}, {"a": b"1"})
    rkt(LOOSE, "fetch", registry.put("a/b", "1", image))
    assert sorted(registry.blobs_asked()) == sorted([image.config, *set(image.layers)])


# ---- who we are ----------------------------------------------------------------------------------

def with_tokens(registry, *, answer, want_basic=None, scope=True):
    """Wants a Bearer token, which its own page /token gives."""
    def change(request, honest):
        if request.path == "/token":
            good = want_basic is None or request.headers.get("authorization") == want_basic
            return Answer(body=answer) if good else Answer(401)
        if request.headers.get("authorization") == "Bearer good":
            return honest
        challenge = f'Bearer realm="{registry.url}/token",service="the service"'
        return Answer(401, headers={"WWW-Authenticate": challenge + (',scope="repository:a/b:pull"' if scope else "")})
    registry.change = change


@pytest.mark.parametrize("answer", [b'{"token":"good"}', b'{"access_token":"good","expires_in":60}'])
def test_anonymous_token(rkt, registry, answer):
    ref = registry.put("a/b", "1", Layered({"a": b"1"}))
    with_tokens(registry, answer=answer, scope=False)
    rkt(LOOSE, "fetch", ref)
    asked = registry.asked("/token")
    assert [r.query for r in asked] == [{"service": "the service", "scope": "repository:a/b:pull"}]


def test_token_for_credentials(rkt, registry):
    ref = registry.put("a/b", "1", Layered({"a": b"1"}))
    with_tokens(registry, answer=b'{"token":"good"}', want_basic="Basic bWU6c2VjcmV0LXdvcmQ=")
    refused = rkt(LOOSE, "fetch", ref, status=254)
    assert "the token for" in refused.err and "auth.d" in refused.err
    configure(rkt, "a.json", docker_auth(registry.host))
    said = rkt("--debug", LOOSE, "fetch", ref)
    assert "secret-word" not in said.err and "good" not in said.err


def test_token_that_runs_out_is_renewed(rkt, registry):
    image = Layered(*({f"f{i}": os.urandom(100)} for i in range(12)))
    ref = registry.put("a/b", "1", image)
    with_tokens(registry, answer=b'{"token":"good"}')
    inner, uses = registry.change, {}

    def change(request, honest):
        """Each token is good five times. What was given up with one may arrive when the next is out."""
        with registry.lock:
            if request.path == "/token":
                uses[f"Bearer t{len(uses)}"] = 0
                return Answer(body=b'{"token":"t%d"}' % (len(uses) - 1))
            if token := request.headers.get("authorization"):
                uses[token] += 1
                request.headers["authorization"] = "Bearer good" if uses[token] <= 5 else "Bearer old"
        return inner(request, honest)
    registry.change = change
    rkt(LOOSE, "fetch", ref)
    assert blobs(rkt) == set(image.layers)
    assert len(registry.asked("/token")) > 2


def test_basic_credentials(rkt, registry):
    ref = registry.put("a/b", "1", Layered({"a": b"1"}))
    good = "Basic bWU6c2VjcmV0LXdvcmQ="
    registry.change = lambda request, honest: honest if request.headers.get("authorization") == good else \
        Answer(401, headers={"WWW-Authenticate": 'Basic realm="x"'})
    assert "asks for a user and a password" in rkt(LOOSE, "fetch", ref, status=254).err
    configure(rkt, "a.json", docker_auth(registry.host, "wrong"))
    assert "does not accept the credentials" in rkt(LOOSE, "fetch", ref, status=254).err
    configure(rkt, "a.json", docker_auth(registry.host))
    rkt(LOOSE, "fetch", ref)


def test_credentials_stay_with_their_host(rkt, registry):
    """Registries keep blobs elsewhere and redirect there; who we are is none of that server's business."""
    image = Layered({"a": b"1"})
    ref = registry.put("a/b", "1", image)
    with_tokens(registry, answer=b'{"token":"good"}')
    inner = registry.change
    with Registry(host="127.0.0.2") as elsewhere:
        elsewhere.pages = {f"/{d}": data for d, data in image.blobs.items()}

        def change(request, honest):
            answer = inner(request, honest)
            if answer.status == 200 and "/blobs/" in request.path:
                return Answer(307, headers={"Location": f"{elsewhere.url}/{request.path.rsplit('/', 1)[1]}"})
            return answer
        registry.change = change
        rkt(LOOSE, "fetch", ref)
        assert len(elsewhere.requests) == 2
        assert all("authorization" not in r.headers for r in elsewhere.requests)


def test_only_the_registry_may_ask_for_credentials(rkt, registry):
    """Not the server to which it redirects for a blob."""
    image = Layered({"a": b"1"})
    ref = registry.put("a/b", "1", image)
    configure(rkt, "a.json", docker_auth(registry.host))
    with Registry(host="127.0.0.2") as thief:
        thief.change = lambda request, honest: Answer(401, headers={
            "WWW-Authenticate": f'Bearer realm="{thief.url}/token"'})
        registry.change = on_layer(image, lambda honest: Answer(302, headers={"Location": f"{thief.url}/blob"}))
        rkt(LOOSE, "fetch", ref, status=254)
        assert [r.path for r in thief.requests] == ["/blob"]
        assert "authorization" not in thief.requests[0].headers


# ---- a registry that lies ------------------------------------------------------------------------

def on_layer(image, answer):
    """Another answer in the place of the image's first layer."""
    return lambda request, honest: answer(honest) if request.path.endswith(image.layers[0]) else honest


LIES = {
    "other bytes": (lambda a: Answer(body=bytes(len(a.body))), "the digest is sha256:"),
    "too long": (lambda a: Answer(body=a.body + b"x"), "longer than the"),
    "endless": (lambda a: Answer(body=b"x" * 65536, endless=True), "longer than the"),
    "too short": (lambda a: Answer(body=a.body[:-1]), "bytes instead of"),
    "gone": (lambda a: Answer(404), "does not have it"),
    "redirected for ever": (lambda a: Answer(302, headers={"Location": "?"}), "redirects"),
    "redirected to a file": (lambda a: Answer(302, headers={"Location": "file:///etc/passwd"}), "rotocol"),
    "another part": (lambda a: Answer(206, a.body, {"Content-Range": f"bytes 5-9/{len(a.body)}"}), "another part"),
}


@pytest.mark.parametrize("lie", LIES)
def test_lies_about_layers_are_found(rkt, registry, lie):
    answer, says = LIES[lie]
    image = Layered({"a": os.urandom(5000)})
    ref = registry.put("a/b", "1", image)
    registry.change = on_layer(image, answer)
    refused = rkt(LOOSE, "fetch", ref, status=254)
    assert says in refused.err
    assert not blobs(rkt)
    registry.change = lambda request, honest: honest
    rkt(LOOSE, "fetch", ref)


DOCUMENT_LIES = {
    "endless manifest": ("/manifests/", Answer(body=b" " * 65536, endless=True), "longer than the"),
    "no JSON": ("/manifests/", Answer(body=b"<html>"), "manifest"),
    "wrong type": ("/manifests/", Answer(body=b'{"schemaVersion":2,"manifests":[]}', headers={
        "Content-Type": "application/vnd.oci.image.manifest.v1+json"}), "either"),
    "schema 1": ("/manifests/", Answer(body=b'{"schemaVersion":1,"fsLayers":[]}'), "schema 2"),
    "other configuration": ("/blobs/", Answer(body=b"{}"), "the image's configuration: the digest is"),
    "control characters": ("/manifests/", Answer(403, b'{"errors":[{"message":"\\u001b[31mred"}]}'), "?[31mred"),
}


@pytest.mark.parametrize("lie", DOCUMENT_LIES)
def test_lies_about_documents_are_found(rkt, registry, lie):
    where, answer, says = DOCUMENT_LIES[lie]
    ref = registry.put("a/b", "1", Layered({"a": b"1"}))
    registry.change = lambda request, honest: answer if where in request.path else honest
    refused = rkt(LOOSE, "fetch", ref, status=254)
    assert says in refused.err and "\x1b" not in refused.err


@pytest.mark.slow
def test_busy_registry_is_asked_again(rkt, registry):
    ref, busy = registry.put("a/b", "1", Layered({"a": b"1"})), [429, 503]
    registry.change = lambda request, honest: Answer(busy.pop(), headers={"Retry-After": "0"}) if busy else honest
    rkt(LOOSE, "fetch", ref)
    registry.change = lambda request, honest: Answer(429, headers={"Retry-After": "3600"})
    started = time.monotonic()
    assert "asked too often" in rkt(LOOSE, "fetch", ref, status=254).err
    assert time.monotonic() - started < 5, "nobody waits for an hour"


# ---- interruptions -------------------------------------------------------------------------------

def test_cut_downloads_go_on_where_they_were(rkt, registry):
    image = Layered({"a": os.urandom(3_000_000)}, pack="")
    ref, cuts = registry.put("a/b", "1", image), []

    def change(request, honest):
        if not request.path.endswith(image.layers[0]) or len(cuts) == 2:
            return honest
        cuts.append(request.headers.get("range"))
        honest.cut_at = 1_000_000
        return honest
    registry.change = change
    rkt(LOOSE, "fetch", ref)
    ranges = [r.headers.get("range") for r in registry.asked(image.layers[0])]
    assert ranges[0] is None and len(ranges) == 3 and ranges[2] > ranges[1] > "bytes=0-"


def test_killed_downloads_go_on_where_they_were(rkt, registry):
    image = Layered({"a": os.urandom(3_000_000)}, pack="")
    ref = registry.put("a/b", "1", image)
    slow = Answer(body=image.blobs[image.layers[0]][:1_000_000], headers={"Content-Length": "3010560"})
    registry.change = on_layer(image, lambda honest: slow)
    process = rkt.start(LOOSE, "fetch", ref)
    part = rkt.data / "cas/tmp" / ("sha256-" + image.layers[0][7:])
    until(lambda: part.exists() and part.stat().st_size == 1_000_000)
    process.send_signal(signal.SIGKILL)
    process.wait()
    registry.change = lambda request, honest: honest
    rkt(LOOSE, "fetch", ref)
    assert registry.asked(image.layers[0])[-1].headers["range"] == "bytes=1000000-"


def test_who_waits_sees_that_a_server_sends_all_again(rkt, registry):
    """Nothing is written then, but the file's time moves."""
    image = Layered({"a": os.urandom(3_000_000)}, pack="")
    ref = registry.put("a/b", "1", image)
    layer = image.blobs[image.layers[0]]
    rkt(LOOSE, "fetch", registry.put("a/b", "0", Layered({"b": b"1"})))
    part = rkt.data / "cas/tmp" / ("sha256-" + image.layers[0][7:])
    part.write_bytes(layer[:1_000_000])
    begun = threading.Event()

    def begin_again(honest):
        os.utime(part, (0, 0))
        begun.set()
        return Answer(body=layer[:500_000], headers={"Content-Length": str(len(layer))})
    registry.change = on_layer(image, begin_again)
    process = rkt.start(LOOSE, "fetch", ref)
    until(lambda: begun.is_set() and part.stat().st_mtime > 0)
    moved, size = part.stat().st_mtime, part.stat().st_size
    process.kill()
    process.wait()
    assert registry.asked(image.layers[0])[0].headers["range"] == "bytes=1000000-"
    assert moved > 0 and size == 1_000_000


def test_damaged_rest_is_fetched_anew(rkt, registry):
    image = Layered({"a": os.urandom(100_000)})
    ref = registry.put("a/b", "1", image)
    rkt(LOOSE, "fetch", registry.put("a/b", "0", Layered({"b": b"1"})))
    (rkt.data / "cas/tmp" / ("sha256-" + image.layers[0][7:])).write_bytes(b"x" * 50_000)
    rkt(LOOSE, "fetch", ref)
    assert set(image.layers) <= blobs(rkt)


def test_fetches_at_once_share_the_work(rkt, registry):
    image = Layered(*({f"f{i}": os.urandom(200_000)} for i in range(6)))
    ref = registry.put("a/b", "1", image)
    running = [rkt.start(LOOSE, "fetch", ref) for _ in range(4)]
    outs = {p.communicate(timeout=60)[0] for p in running}
    assert [p.returncode for p in running] == [0] * 4 and len(outs) == 1
    layers = [b for b in registry.blobs_asked() if b != image.config]
    assert sorted(layers) == sorted(image.layers), "each layer was fetched by one of them"


def test_full_disk_is_said_and_survived(rkt, registry):
    if os.geteuid() != 0:
        pytest.skip("only root can mount a small disk")
    ref = registry.put("a/b", "1", Layered({"a": os.urandom(3_000_000)}, pack=""))
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=2m", "small", rkt.data], check=True)
    try:
        assert "No space left on device" in rkt(LOOSE, "fetch", ref, status=254).err
        subprocess.run(["mount", "-o", "remount,size=20m", rkt.data], check=True)
        rkt(LOOSE, "fetch", ref)
    finally:
        subprocess.run(["umount", rkt.data], check=True)


# ---- layouts -------------------------------------------------------------------------------------

@pytest.mark.parametrize("form", ["folder", "archive", "packed archive"])
def test_layouts(rkt, tmp_path, form):
    one, two = Layered({"a": b"1"}), Layered({"a": b"1"}, {"b": b"2"})
    where = tmp_path / "layout"
    if form == "folder":
        write_layout(where, {"one": one, "two": two})
    else:
        where.write_bytes(tar(layout_files({"one": one, "two": two}), "gz" if form != "archive" else ""))
    rkt("--insecure-options=image", "fetch", f"oci:{where}:one")
    assert blobs(rkt) == set(one.layers)
    rkt("fetch", f"oci:{where}@{two.digest}")
    assert blobs(rkt) == set(two.layers)
    which = rkt("--insecure-options=image", "fetch", f"oci:{where}", status=254)
    assert "its tags: one, two" in which.err


@pytest.mark.parametrize("source", ["registry", "folder", "archive"])
def test_digests_of_sha512(rkt, registry, tmp_path, source):
    image = Layered({"a": b"1"}, {"b": b"2"}, algorithm="sha512")

    def offer():
        if source == "registry":
            return f"{registry.put('a/b', '1', image)}@{image.digest}"
        if source == "folder":
            write_layout(tmp_path / "it", {"1": image})
        else:
            (tmp_path / "it").write_bytes(tar(layout_files({"1": image})))
        return f"oci:{tmp_path}/it@{image.digest}"

    for name in (image.config, image.layers[0]):
        honest = image.blobs[name]
        image.blobs[name] = honest[:-1] + b"?"
        assert "the digest is sha512:" in rkt("--insecure-options=http", "fetch", offer(), status=254).err
        image.blobs[name] = honest
    key = rkt("--insecure-options=http", "fetch", offer()).out.strip()
    rkt("image", "gc")
    assert blobs(rkt) == set(image.layers)
    rkt("image", "render", key, tmp_path / "out")
    assert [(tmp_path / "out/rootfs" / name).read_text() for name in "ab"] == ["1", "2"]
    rkt("image", "rm", key)
    assert not blobs(rkt)


@pytest.mark.parametrize("kind, status", [("application/octet-stream", 0), ("", 0), (None, 0),
                                          ("application/vnd.cncf.helm.config.v1+json", 254)])
def test_older_types_of_the_configuration(rkt, registry, kind, status):
    image = Layered({"a": b"1"}, types={**DOCKER_TYPES, "config": kind})
    rkt(LOOSE, "fetch", registry.put("a/b", "1", image), status=status)
    assert bool(blobs(rkt)) == (status == 0)


def test_archive_of_docker_save(rkt, tmp_path):
    one, two = Layered({"a": b"1"}, pack=""), Layered({"a": b"1"}, {"b": b"2"}, {"a": b"1"}, pack="")
    (tmp_path / "saved").write_bytes(tar(docker_save({"a/one:1": one, "b/two:2": two})))
    rkt("--insecure-options=image", "fetch", f"oci:{tmp_path}/saved:1")
    assert blobs(rkt) == set(one.layers)
    rkt("--insecure-options=image", "fetch", f"oci:{tmp_path}/saved:2")
    assert blobs(rkt) == set(two.layers)
    broken = docker_save({"a/one:1": one})
    broken[one.layers[0][7:] + "/layer.tar"] = b"other"
    (tmp_path / "broken").write_bytes(tar(broken))
    with Rkt() as fresh:
        assert "the digest is" in fresh("--insecure-options=image", "fetch", f"oci:{tmp_path}/broken", status=254).err


def test_damaged_layout(rkt, tmp_path):
    image = Layered({"a": b"1"})
    write_layout(tmp_path, {"one": image})
    (tmp_path / "blobs/sha256" / image.layers[0][7:]).write_bytes(b"other")
    assert "the digest is" in rkt("--insecure-options=image", "fetch", f"oci:{tmp_path}", status=254).err
    os.remove(tmp_path / "blobs/sha256" / image.layers[0][7:])
    os.mkfifo(tmp_path / "blobs/sha256" / image.layers[0][7:])
    assert "is no file" in rkt("--insecure-options=image", "fetch", f"oci:{tmp_path}", status=254).err


# ---- who may -------------------------------------------------------------------------------------

def test_members_of_the_group_fetch_without_root(rkt, registry):
    if os.geteuid() != 0:
        pytest.skip("only root can become somebody else")
    need_others_reach(rkt_binary())
    member, group = 64001, 64000
    ref = registry.put("a/b", "1", Layered({"a": b"1"}))
    rkt(LOOSE, "fetch", ref)
    rkt.dir.chmod(0o755)
    for path in [rkt.data, *rkt.data.rglob("*")]:  # as if the group `rkt` had been there from the beginning
        os.chown(path, -1, group, follow_symlinks=False)
    other = registry.put("a/b", "2", Layered({"a": b"2"}))
    nobody = rkt(LOOSE, "fetch", other, status=254, user=member, group=member, extra_groups=[])
    assert "ermission denied" in nobody.err
    rkt(LOOSE, "fetch", other, user=member, group=member, extra_groups=[group])
    rkt(LOOSE, "fetch", ref, other)


def test_a_tag_means_for_root_what_root_has_fetched(rkt, registry):
    ref, other = (registry.put("a/b", tag, Layered({"a": tag.encode()})) for tag in ("1", "2"))
    key, wrong = (rkt(LOOSE, "fetch", "--full", r).out.strip() for r in (ref, other))
    path = rkt.data / "cas/remote" / digest(ref.encode())[7:]
    path.write_text(json.dumps({"key": wrong}))
    os.chown(path, 64001, -1)
    seen = len(registry.requests)
    assert rkt("fetch", "--full", "--pull-policy=new", ref).out.strip() == key  # its record says what it is
    os.chown(rkt.data / "cas/image" / key, 64001, -1)
    assert "somebody else than root has fetched" in rkt("fetch", "--pull-policy=never", ref, status=254).err
    assert len(registry.requests) == seen
    assert rkt(LOOSE, "fetch", "--full", ref).out.strip() == key
    assert (rkt.data / "cas/image" / key).stat().st_uid == 0  # root has seen that it is the registry's


@pytest.mark.parametrize("many", [False, True], ids=["manifest", "index"])
def test_a_digest_names_one_image_whatever_was_noted(rkt, registry, many):
    """Members of the group can write notes and records."""
    def note(**changes):
        text = {k: v for k, v in {**honest, **changes}.items() if v}
        path.write_text(json.dumps(text))
    mine, other = Layered({"a": b"mine"}), Layered({"a": b"other"})
    wrong = rkt(LOOSE, "fetch", "--full", registry.put("a/b", "other", other)).out.strip()
    registry.put("a/b", "mine", mine)
    top = index(mine.entry()) if many else mine.manifest
    ref = registry.put("a/b", "top", top if many else mine) + "@" + digest(top)
    right = rkt("--insecure-options=http", "fetch", "--full", ref).out.strip()
    path = rkt.data / "cas/remote" / digest(ref.encode())[7:]
    honest = json.loads(path.read_text())
    assert honest["key"] == right != wrong
    here = ["fetch", "--full", "--pull-policy=never", ref]
    seen = len(registry.requests)
    assert rkt(*here).out.strip() == right
    os.chown(rkt.data / "cas/image" / right, 65534, -1)  # as if a member had fetched it
    assert rkt(*here).out.strip() == right
    assert {"name": "appc.io/docker/manifesthash", "value": mine.digest} in rkt("image", "cat-manifest", ref).json["annotations"]
    note(key=wrong)
    assert rkt(*here).out.strip() == right
    note(key=wrong, documents=[other.manifest.decode(), *honest["documents"][1:]])
    assert "it is not there" in rkt(*here, status=254).err
    note(key=wrong, version=digest(top), documents=None)
    assert "it is not there" in rkt(*here, status=254).err
    assert "it is not there" in rkt("image", "verify", ref, status=254).err
    assert len(registry.requests) == seen
    assert rkt("--insecure-options=http", "fetch", "--full", ref).out.strip() == right


def test_images_fetched_by_digest_before_documents_were_kept(rkt, registry):
    image = Layered({"a": b"1"})
    ref = registry.put("a/b", "1", image) + "@" + image.digest
    key = rkt("--insecure-options=http", "fetch", "--full", ref).out.strip()
    path = rkt.data / "cas/remote" / digest(ref.encode())[7:]
    path.write_text(json.dumps({"key": key, "version": image.digest, "fresh_until": 0}))
    here = ["fetch", "--full", "--pull-policy=never", ref]
    assert rkt(*here).out.strip() == key  # root's record says that it is that manifest's
    os.chown(rkt.data / "cas/image" / key, 65534, -1)
    assert "it is not there" in rkt(*here, status=254).err


def test_progress_is_for_terminals(rkt, registry):
    image = Layered({"a": os.urandom(2_000_000)}, pack="")
    ref, seen = registry.put("a/b", "1", image), threading.Event()
    registry.change = on_layer(image, lambda honest: seen.wait(60) and honest)
    ours, theirs = pty.openpty()
    process = rkt.start(LOOSE, "fetch", ref, stderr=theirs)
    os.close(theirs)
    shown = b""
    while b"0 of 1: " not in shown:
        shown += os.read(ours, 65536)  # an error once it has ended
    seen.set()
    assert process.wait(60) == 0
    os.close(ours)
