"""ACIs: who signed them, where they are found, and what of them is fetched again."""
import hashlib
import hmac
import json
import os
import re
import subprocess

import pytest

from harness.images import aci, Layered, write_layout
from harness.reach import need_others_reach
from harness.rkt import Rkt
from harness.users import as_user
from harness.vault import Tls
from harness.wait import until
from harness.web import Answer, Web

SITE = "127.0.0.19"  # as a name: appc names have no port, so the site listens where https does
APP = f"{SITE}/tools/app"


@pytest.fixture
def rkt():
    with Rkt() as r:
        yield r


class Signer:
    """Somebody with a key: `public` is a file, `sign` makes a detached signature beside a file."""

    def __init__(self, home, name):
        self.home, self.name, self.public = home, f"{name} <{name}@example.com>", home / f"{name}.asc"
        self.gpg("--quick-gen-key", self.name, "ed25519", "sign", "never")
        self.public.write_text(self.gpg("--armor", "--export", self.name))
        lines = self.gpg("--with-colons", "--fingerprint", self.name).splitlines()
        self.fingerprint = next(line.split(":")[9] for line in lines if line.startswith("fpr")).lower()

    def gpg(self, *words):
        return subprocess.run(["gpg", "--batch", "--yes", "-q", "--pinentry-mode", "loopback", "--passphrase", "",
                               *map(str, words)], env={**os.environ, "GNUPGHOME": str(self.home)}, check=True,
                              capture_output=True, text=True).stdout

    def sign(self, path):
        self.gpg("--armor", "-u", self.name, "-o", f"{path}.asc", "--detach-sign", path)
        return (path.parent / f"{path.name}.asc").read_bytes()


@pytest.fixture(scope="module")
def signers(tmp_path_factory):
    home = tmp_path_factory.mktemp("gpg")
    home.chmod(0o700)
    yield [Signer(home, n) for n in ("one", "two")]
    subprocess.run(["gpgconf", "--kill", "all"], env={**os.environ, "GNUPGHOME": str(home)}, check=False)


def grouped(fingerprint):
    groups = [fingerprint.upper()[i:i + 4] for i in range(0, 40, 4)]
    return " ".join(groups[:5]) + "  " + " ".join(groups[5:])


def trust(rkt, signer, *where):
    return rkt("trust", "--skip-fingerprint-review", *where, signer.public)


# ---- the store of keys ---------------------------------------------------------------------------

def test_key_is_shown_and_asked_for(rkt, signers):
    key = signers[0]
    shown = f'prefix: "example.com/app"\nkey: "{key.public}"\ngpg key fingerprint is: {grouped(key.fingerprint)}\n' \
            f"\t{key.name}\nAre you sure you want to trust this key (yes/no)?\n"
    declined = rkt("trust", "--prefix=example.com/app", key.public, input="maybe\nno\n")
    assert declined.out == shown + "Please enter 'yes' or 'no'\n" + shown.splitlines(True)[-1] + \
        f'not trusting "{key.public}"\n'
    where = rkt.config / "trustedkeys/prefix.d/example.com/app" / key.fingerprint
    assert not where.exists()
    accepted = rkt("trust", "--prefix=example.com/app", key.public, input="yes\n")
    assert accepted.out == shown + f'Trusting "{key.public}" for prefix "example.com/app" after fingerprint ' \
        f'review.\nAdded key for prefix "example.com/app" at "{where}"\n'
    assert where.read_bytes() == key.public.read_bytes()
    root = trust(rkt, key, "--root")
    assert "without fingerprint review.\nAdded root key at " in root.out
    assert (rkt.config / "trustedkeys/root.d" / key.fingerprint).exists()
    assert "nobody answered" in rkt("trust", "--root", key.public, status=254).err


def test_trust_says_what_it_needs(rkt, signers, tmp_path):
    key = signers[0].public
    (tmp_path / "no-key").write_text("nonsense")
    for words, says in [(["--prefix=https://a.com", key], "omit https://"), ([key], "--root required"),
                        (["--root", "--prefix=a.com", key], "mutually exclusive"),
                        (["--root"], "at least one key"), (["--root", tmp_path / "no-key"], "no public key"),
                        (["--root", "http://127.0.0.1/key"], "--insecure-allow-http required"),
                        (["--root", "/missing"], "error accessing the key /missing")]:
        assert says in rkt("trust", *words, status=254).err


# ---- files ---------------------------------------------------------------------------------------

def test_signature_is_checked_against_the_keys_of_the_name(rkt, signers, tmp_path):
    one, two = signers
    mine, other = tmp_path / "mine.aci", tmp_path / "other.aci"
    mine.write_bytes(aci("rkt-prefix.com/my-app"))
    other.write_bytes(aci("rkt-alternative.com/my-app"))
    unsigned = rkt("fetch", mine, status=254)
    assert "error opening signature file" in unsigned.err and "--insecure-options=image" in unsigned.err
    for image in (mine, other):
        one.sign(image)

    def refused(image):
        said = rkt("fetch", image, status=254)
        assert "openpgp: signature made by unknown entity" in said.err and "rkt trust --prefix=" in said.err
        assert not list(rkt.data.glob("cas/image/*"))
    refused(mine)
    trust(rkt, one, "--prefix=wrong-prefix.com/my-app")
    refused(mine)
    trust(rkt, two, "--prefix=rkt-prefix.com/my-app")
    refused(mine)
    trust(rkt, one, "--prefix=rkt-prefix.com/my")  # no part of a part
    refused(mine)
    trust(rkt, one, "--prefix=rkt-prefix.com")
    said = rkt("fetch", mine)
    assert f"image: signature verified:\n  {one.name}\n" in said.err and said.out.startswith("sha512-")
    assert "unknown entity" in rkt("fetch", other, status=254).err
    trust(rkt, one, "--root")
    rkt("fetch", other)


def test_one_of_several_signatures_is_enough(rkt, signers, tmp_path):
    """In whichever order they stand; the other key is trusted for another name."""
    trust(rkt, signers[0], "--prefix=example.com/other")
    trust(rkt, signers[1], "--prefix=example.com/mine")
    for i, order in enumerate((signers, signers[::-1])):
        image = tmp_path / f"{i}.aci"
        image.write_bytes(aci("example.com/mine", {f"f{i}": b""}))
        users = [word for signer in order for word in ("-u", signer.name)]
        signers[0].gpg("--armor", *users, "-o", f"{image}.asc", "--detach-sign", image)
        assert f"image: signature verified:\n  {signers[1].name}\n" in rkt("fetch", image).err


def test_nothing_unsigned_takes_the_place_of_a_signed_image(rkt, signers, tmp_path):
    """Files and layouts say themselves what they are called."""
    signed, file = tmp_path / "signed.aci", tmp_path / "file.aci"
    signed.write_bytes(aci("example.com/web", version="1"))
    file.write_bytes(aci("example.com/web", {"other": b""}, version="2"))
    signers[0].sign(signed)
    trust(rkt, signers[0], "--prefix=example.com")
    right = rkt("fetch", signed).out
    newer = rkt("--insecure-options=image", "fetch", file).out
    tool = Layered({"tool": b""})
    layout = write_layout(tmp_path / "oci", {"latest": tool})
    index = json.loads((layout / "index.json").read_text())
    index["manifests"][0]["annotations"]["io.containerd.image.name"] = "example.com/web:latest"
    (layout / "index.json").write_text(json.dumps(index))
    named = rkt("fetch", f"oci:{layout}@{tool.digest}").out
    assert "example.com/web:latest" in rkt("image", "list").out and len({right, newer, named}) == 3
    here = ["fetch", "--pull-policy=never", "example.com/web"]
    assert rkt(*here).out == right
    assert rkt("--insecure-options=image", *here).out != right


def test_changed_image_is_refused(rkt, signers, tmp_path):
    image = tmp_path / "a.aci"
    image.write_bytes(aci("example.com/a"))
    signers[0].sign(image)
    trust(rkt, signers[0], "--root")
    image.write_bytes(aci("example.com/a", {"evil": b"1"}))
    assert "not what was signed" in rkt("fetch", image, status=254).err
    (tmp_path / "a.aci.asc").write_text("nonsense")
    assert "no detached signature" in rkt("fetch", image, status=254).err
    rkt("--insecure-options=image", "fetch", image)


def test_signature_may_lie_elsewhere(rkt, signers, tmp_path):
    image, elsewhere = tmp_path / "a.aci", tmp_path / "signature"
    image.write_bytes(aci("example.com/a"))
    signers[0].sign(image)
    (tmp_path / "a.aci.asc").rename(elsewhere)
    trust(rkt, signers[0], "--prefix=example.com")
    assert "a.aci.asc" in rkt("fetch", image, status=254).err
    rkt("fetch", f"--signature={elsewhere}", image)


def test_empty_file_takes_the_vendors_trust_away(rkt, signers, tmp_path):
    image, key = tmp_path / "a.aci", signers[0]
    image.write_bytes(aci("example.com/a"))
    key.sign(image)
    vendor = rkt.dir / "usr/trustedkeys/prefix.d/example.com"
    vendor.mkdir(parents=True)
    (vendor / key.fingerprint).write_bytes(key.public.read_bytes())
    rkt("fetch", image)
    mask = rkt.config / "trustedkeys/prefix.d/example.com" / key.fingerprint
    mask.parent.mkdir(parents=True)
    mask.touch()
    assert "unknown entity" in rkt("fetch", image, status=254).err
    mask.unlink()
    (vendor / key.fingerprint).write_bytes(signers[1].public.read_bytes())
    assert f'fingerprint mismatch: "{key.fingerprint}":"{signers[1].fingerprint}"' in \
        rkt("fetch", image, status=254).err


# ---- URLs and names ------------------------------------------------------------------------------

@pytest.fixture(scope="module")
def tls(tmp_path_factory):
    made = Tls(tmp_path_factory.mktemp("tls"))
    made.issue(made.cert, made.key, "site", f"subjectAltName=IP:127.0.0.1,IP:{SITE}")
    made.env = {"SSL_CERT_FILE": str(made.ca), "CURL_CA_BUNDLE": ""}
    return made


@pytest.fixture
def site(tls):
    """The publisher's web site."""
    try:
        web = Web(tls=tls, host=SITE, port=443)
    except OSError as why:
        pytest.skip(f"nothing can listen at {SITE}:443: {why}")
    with web:
        yield web


def publish(site, signer, tmp_path, name=APP, page="/tools/app", **kw):
    """Puts an image, its signature and its page there; the template of its URL."""
    file = tmp_path / "image.aci"
    file.write_bytes(aci(name, **kw))
    path = f"/images/{name}-{kw.get('version', '1.0') or 'latest'}"
    site.pages[f"{path}.aci"] = Answer(body=file.read_bytes(), headers={"ETag": f'"{hash(file.read_bytes())}"'})
    site.pages[f"{path}.aci.asc"] = signer.sign(file)
    site.pages[f"/keys/{signer.fingerprint}"] = signer.public.read_bytes()
    site.pages[page] = (
        f'<html><head><meta name="ac-discovery" content="{SITE} {site.url}/images/{{name}}-{{version}}.{{ext}}">'
        f'<meta name="ac-discovery-pubkeys" content="{SITE} {site.url}/keys/{signer.fingerprint}"></head>').encode()
    return f"{path}.aci"


def test_name_is_discovered_with_its_keys(rkt, signers, tls, site, tmp_path):
    path = publish(site, signers[0], tmp_path, page="/tools")  # the parent's page answers for it
    asks = rkt("fetch", f"{APP}:1.0", env=tls.env, status=254)
    assert "unable to ask user to review fingerprint due to lack of tty" in asks.err
    assert "openpgp: signature made by unknown entity" in asks.err
    said = rkt("--trust-keys-from-https", "fetch", f"{APP}:1.0", env=tls.env)
    assert "without fingerprint review" in said.err and "signature verified" in said.err
    assert site.asked("^/tools/app$")[0].query == {"ac-discovery": "1"}
    seen = len(site.requests)
    assert rkt("fetch", "--pull-policy=new", f"{APP}:1.0").out == said.out
    assert len(site.requests) == seen
    assert "unable to fetch image from local store" in \
        rkt("fetch", "--pull-policy=never", f"{APP}:2.0", status=254).err
    rkt("fetch", f"{APP}:1.0", env=tls.env)
    assert site.asked(path + "$")[-1].headers["if-none-match"], "what has not changed is not sent again"


def test_keys_are_discovered_by_trust(rkt, signers, tls, site, tmp_path):
    publish(site, signers[0], tmp_path)
    said = rkt("trust", f"--prefix={APP}", env=tls.env, input="yes\n")
    assert grouped(signers[0].fingerprint) in said.out and "after fingerprint review" in said.out
    assert "no \"ac-discovery-pubkeys\" for" in rkt("trust", f"--prefix={SITE}/x", env=tls.env, status=254).err


def test_keys_over_http_need_a_word(rkt, signers):
    with Web({"/key": signers[0].public.read_bytes()}) as web:
        words = ["trust", "--root", "--skip-fingerprint-review", f"{web.url}/key"]
        assert "--insecure-allow-http required" in rkt("--insecure-options=http", *words, status=254).err
        assert not web.requests
        rkt(*words, "--insecure-allow-http")


def test_wrong_certificate_is_refused(rkt, signers, site, tmp_path):
    publish(site, signers[0], tmp_path)
    said = rkt("--insecure-options=image", "fetch", f"{APP}:1.0", status=254)
    assert "certificate" in said.err and "--insecure-options=tls" in said.err
    assert not site.requests
    rkt("--insecure-options=image,tls", "fetch", f"{APP}:1.0")


@pytest.mark.slow
def test_site_without_tls_needs_a_word(rkt, signers, tmp_path):
    trust(rkt, signers[0], "--root")
    try:
        web = Web(host=SITE, port=80)
    except OSError as why:
        pytest.skip(f"nothing can listen at {SITE}:80: {why}")
    with web:
        publish(web, signers[0], tmp_path)
        rkt("fetch", f"{APP}:1.0", status=254)
        assert not web.requests
        rkt("--insecure-options=http", "fetch", f"{APP}:1.0")


def test_site_cannot_give_another_image(rkt, signers, tls, site, tmp_path):
    trust(rkt, signers[0], "--root")
    publish(site, signers[0], tmp_path)
    pages = site.pages
    old, new = f"/images/{APP}-1.0.aci", f"/images/{APP}-2.0.aci"
    pages[new], pages[new + ".asc"] = pages[old], pages[old + ".asc"]
    assert "version is \"1.0\", and not \"2.0\"" in rkt("fetch", f"{APP}:2.0", env=tls.env, status=254).err
    other = f"/images/{SITE}/other-1.0.aci"
    pages["/other"], pages[other], pages[other + ".asc"] = pages["/tools/app"], pages[old], pages[old + ".asc"]
    assert "calls itself" in rkt("fetch", f"{SITE}/other:1.0", env=tls.env, status=254).err


def test_signature_may_come_later(rkt, signers, tls, tmp_path):
    trust(rkt, signers[0], "--root")
    file = tmp_path / "a.aci"
    file.write_bytes(aci("example.com/a"))
    signature, asked = signers[0].sign(file), []

    class Later(Web):
        def answer(self, request):
            if request.path == "/a.aci":
                return Answer(body=file.read_bytes())
            asked.append(request)
            return Answer(202) if len(asked) == 1 else Answer(body=signature)
    with Later(tls=tls) as web:
        said = rkt("--debug", "fetch", f"{web.url}/a.aci", env=tls.env)
        assert "server requested deferring the signature download" in said.err and len(asked) == 2


def test_url_is_not_asked_again_as_long_as_the_server_says(rkt, tls):
    image = Answer(body=aci("example.com/a"), headers={"ETag": '"1"', "Cache-Control": "public, max-age=600"})
    with Web({"/a.aci": image}, tls=tls) as web:
        keys = {rkt("--insecure-options=image", "fetch", f"{web.url}/a.aci", env=tls.env).out for _ in range(2)}
        assert len(keys) == 1 and len(web.requests) == 1


MEMBER, GROUP = 64001, 64000


def test_a_members_note_brings_root_no_image(rkt, signers, tls, tmp_path):
    """What a fetch remembers of a URL is a file that members of the store's group can replace."""
    if os.geteuid() != 0:
        pytest.skip("only root can become somebody else")
    web = Web(tls=tls)
    for name in ("one", "two"):
        (tmp_path / "it").write_bytes(aci(f"example.com/{name}"))
        web.pages[f"/{name}.aci"] = Answer(body=(tmp_path / "it").read_bytes(), headers={"ETag": f'"{name}"'})
        web.pages[f"/{name}.aci.asc"] = signers[0].sign(tmp_path / "it")
    trust(rkt, signers[0], "--prefix=example.com")
    with web:
        one, two = (rkt("fetch", "--full", f"{web.url}/{name}.aci", env=tls.env).out.strip() for name in ("one", "two"))
        rkt.dir.chmod(0o755)
        for path in [rkt.data, *rkt.data.rglob("*")]:  # as if the group `rkt` had been there from the beginning
            os.chown(path, -1, GROUP, follow_symlinks=False)
        note, other = (rkt.data / "cas/remote" / hashlib.sha256(f"{web.url}/{name}.aci".encode()).hexdigest()
                       for name in ("one", "two"))
        again = ["fetch", "--full", "--pull-policy=new", f"{web.url}/one.aci"]
        seen = len(web.requests)
        assert rkt(*again, env=tls.env).out.strip() == one and len(web.requests) == seen  # root's own word
        text = {"key": two, "version": '"one"', "fresh_until": 9999999999}
        os.chown(rkt.data / "cas/image" / two, MEMBER, -1)
        for script in (f"mv -f {other} {note}", f"rm -f {note}; echo '{json.dumps(text)}' > {note}"):
            assert subprocess.run([*as_user(MEMBER, GROUP, []), "sh", "-c", script]).returncode == 0
            assert rkt(*again, env=tls.env).out.strip() == one
            assert len(web.asked("one.aci.asc$")) > 1 and "if-none-match" not in web.requests[-1].headers


@pytest.mark.parametrize("url, says", [("https://127.0.0.1:1/a", "a URL that ends with .aci"),
                                       ("http://127.0.0.1:1/a.aci", "--insecure-options=http"),
                                       ("https://me:word@127.0.0.1:1/a.aci", "auth.d"),
                                       ("ftp://127.0.0.1:1/a.aci", "expected file://")])
def test_urls_that_are_refused(rkt, url, says):
    assert says in rkt("--insecure-options=image", "fetch", url, status=254).err


@pytest.mark.parametrize("changed", [False, True])
def test_killed_download_goes_on_if_the_image_is_the_same(rkt, tls, changed):
    whole = aci("example.com/a", {"big": os.urandom(3_000_000)}, pack="")
    half = Answer(body=whole[:1_500_000], headers={"ETag": '"1"', "Content-Length": str(len(whole))})
    with Web({"/a.aci": half}, tls=tls) as web:
        words = ["--insecure-options=image", "fetch", f"{web.url}/a.aci"]
        process = rkt.start(*words, env={**os.environ, **tls.env})
        until(lambda: any(p.stat().st_size == 1_500_000 for p in rkt.data.glob("cas/tmp/fetch-*")))
        process.kill()
        process.wait()
        if changed:
            whole = aci("example.com/a", {"big": os.urandom(2_000_000)}, pack="")
        web.pages["/a.aci"] = Answer(body=whole, headers={"ETag": '"2"' if changed else '"1"'})
        rkt(*words, env=tls.env)
        assert web.requests[-1].headers["range"] == "bytes=1500000-"
        assert web.requests[-1].headers["if-range"] == '"1"'
        assert not list(rkt.data.glob("cas/tmp/fetch-*"))


def test_credentials_of_a_domain(rkt, tls):
    with Web(tls=tls) as web:
        web.answer = lambda r: Answer(body=aci("example.com/a")) if \
            r.headers.get("authorization") == "Bearer secret-token" else Answer(401)
        words = ["--debug", "--insecure-options=image", "fetch", f"{web.url}/a.aci"]
        assert "other credentials" in rkt(*words, env=tls.env, status=254).err
        (rkt.config / "auth.d").mkdir()
        (rkt.config / "auth.d/a.json").write_text(
            '{"rktKind":"auth","rktVersion":"v1","domains":["%s"],"type":"oauth","credentials":'
            '{"token":"secret-token"}}' % web.host)
        assert "secret-token" not in rkt(*words, env=tls.env).err
        assert '"token": "secret-token"' in rkt("config").out


def amazons_signature(request, secret):
    """What S3 computes, from the request and the secret (AWS Signature Version 4)."""
    how = dict(part.split("=", 1) for part in request.headers["authorization"].split(" ", 1)[1].split(", "))
    names = how["SignedHeaders"].split(";")
    assert {"host", "x-amz-date", "x-amz-content-sha256"} <= set(names)
    text = "\n".join([request.method, request.path, "", *(f"{n}:{request.headers[n].strip()}" for n in names), "",
                      how["SignedHeaders"], request.headers["x-amz-content-sha256"]])
    _, *scope = how["Credential"].split("/")
    key = f"AWS4{secret}".encode()
    for word in scope:
        key = hmac.digest(key, word.encode(), "sha256")
    signed = "\n".join(["AWS4-HMAC-SHA256", request.headers["x-amz-date"], "/".join(scope),
                        hashlib.sha256(text.encode()).hexdigest()])
    return how["Signature"], hmac.digest(key, signed.encode(), "sha256").hex()


def test_requests_to_amazon_are_signed(rkt, tls):
    with Web({"/a.aci": aci("example.com/a")}, tls=tls) as web:
        (rkt.config / "auth.d").mkdir()
        (rkt.config / "auth.d/a.json").write_text(
            '{"rktKind":"auth","rktVersion":"v1","domains":["%s"],"type":"aws","credentials":'
            '{"accessKeyID":"AKID","secretAccessKey":"secret","awsRegion":"eu-west-1"}}' % web.host)
        rkt("--insecure-options=image", "fetch", f"{web.url}/a.aci", env=tls.env)
        assert re.match("AWS4-HMAC-SHA256 Credential=AKID/[0-9]{8}/eu-west-1/s3/aws4_request",
                        web.requests[0].headers["authorization"])
        assert web.requests[0].headers["x-amz-content-sha256"] == hashlib.sha256(b"").hexdigest()
        theirs, ours = amazons_signature(web.requests[0], "secret")
        assert theirs == ours


def test_dependencies_are_fetched_with_the_same_checks(rkt, signers, tls, site, tmp_path):
    trust(rkt, signers[0], f"--prefix={SITE}")
    publish(site, signers[0], tmp_path, f"{SITE}/base", page="/base")
    publish(site, signers[0], tmp_path, f"{SITE}/lib", page="/lib", dependencies=[
        {"imageName": f"{SITE}/base", "labels": [{"name": "version", "value": "1.0"}]}])
    publish(site, signers[0], tmp_path, dependencies=[
        {"imageName": f"{SITE}/lib", "labels": [{"name": "version", "value": "1.0"}]}])
    rkt("fetch", f"{APP}:1.0", env=tls.env)
    assert len(list(rkt.data.glob("cas/image/*"))) == 3
    publish(site, signers[1], tmp_path, f"{SITE}/bad", page="/bad")
    publish(site, signers[0], tmp_path, version="2.0", dependencies=[
        {"imageName": f"{SITE}/bad", "labels": [{"name": "version", "value": "1.0"}]}])
    said = rkt("fetch", f"{APP}:2.0", env=tls.env, status=254)
    assert f"the image is built on {SITE}/bad" in said.err and "unknown entity" in said.err


# ---- what a member of the group has fetched --------------------------------------------------------

def member_fetches(rkt, *words):
    """Without the group "rkt" on this machine the store has root's group, which will do. Returns the image's key."""
    if os.geteuid() != 0:
        pytest.skip("only root can act as another user")
    need_others_reach(rkt.binary)
    if not (rkt.data / "cas").exists():
        os.rmdir(rkt.data)
        rkt.dir.chmod(0o755)
        rkt("image", "list")
    said = rkt("fetch", "--full", *words, user=65534, group=(rkt.data / "cas").stat().st_gid, extra_groups=[], cwd="/")
    return said.out.strip()


def member_fetches_file(rkt, signer, name="example.com/app", **kw):
    path = rkt.dir / "member.aci"
    path.write_bytes(aci(name, **kw))
    signer.sign(path)
    return member_fetches(rkt, path)


@pytest.mark.parametrize("pack", ["gz", ""])
def test_root_takes_a_members_signed_image_without_the_network(rkt, signers, pack):
    trust(rkt, signers[0], "--prefix=example.com")
    key = member_fetches_file(rkt, signers[0], pack=pack)
    assert (rkt.data / f"cas/remote/{key}.aci").exists() == bool(pack)
    rkt("image", "rm", member_fetches_file(rkt, signers[0], "example.com/other"))
    assert {path.stem for path in rkt.data.glob("cas/remote/*")} == {key}
    assert "unable to fetch" in rkt("fetch", "--pull-policy=never", "example.com/app:2.0", status=254).err
    said = rkt("fetch", "--full", "--pull-policy=never", "example.com/app:1.0")
    assert said.out.strip() == key and "signature verified" in said.err
    assert (rkt.data / "cas/image" / key).stat().st_uid == 0 and not list(rkt.data.glob("cas/remote/*"))


@pytest.mark.parametrize("change", ["file", "signer", "other image", "pipe", "key"])
def test_root_checks_what_a_member_has_kept(rkt, signers, change):
    trust(rkt, signers[0], "--prefix=example.com")
    key = member_fetches_file(rkt, signers[0])
    kept = rkt.data / f"cas/remote/{key}.aci"
    if change in ("file", "other image"):
        kept.write_bytes(aci("example.com/app", {"x": b"x"}) if change == "file" else aci("example.com/other"))
    if change in ("signer", "other image"):
        kept.with_suffix(".asc").write_bytes(signers[change == "signer"].sign(kept))
    if change == "pipe":
        kept.unlink()
        os.mkfifo(kept)
    if change == "key":
        (rkt.config / "trustedkeys/prefix.d/example.com" / signers[0].fingerprint).unlink()
    said = rkt("fetch", "--pull-policy=never", "example.com/app:1.0", status=254)
    assert "not using the copy that a member of the group has fetched" in said.err
    assert (rkt.data / "cas/image" / key).stat().st_uid != 0


def test_root_uses_the_checked_bytes_and_not_the_members_blob(rkt, signers):
    trust(rkt, signers[0], "--prefix=example.com")
    key = member_fetches_file(rkt, signers[0])
    (blob,) = rkt.data.glob(f"cas/blob/sha512/*/{key}")
    good = blob.read_bytes()
    blob.write_bytes(aci("example.com/app", {"x": b"x"}, pack=""))
    rkt("fetch", "--pull-policy=never", "example.com/app")
    assert blob.read_bytes() == good


def test_a_member_does_not_choose_which_version_is_the_latest(rkt, signers, tls, site, tmp_path):
    trust(rkt, signers[0], f"--prefix={SITE}")
    old = member_fetches_file(rkt, signers[0], APP)
    publish(site, signers[0], tmp_path, version="latest")
    assert rkt("fetch", "--full", "--pull-policy=new", APP, env=tls.env).out.strip() != old


def test_a_members_image_serves_without_a_site_until_root_fetches_another(rkt, signers):
    name = "127.0.0.20/app"  # Nothing listens there.
    trust(rkt, signers[0], f"--prefix={name}")
    old = member_fetches_file(rkt, signers[0], name)
    assert rkt("fetch", "--full", "--pull-policy=new", name).out.strip() == old
    path = rkt.dir / "newer.aci"
    path.write_bytes(aci(name, {"x": b"x"}))
    signers[0].sign(path)
    newer = rkt("fetch", "--full", path).out
    assert rkt("fetch", "--full", "--pull-policy=never", name).out == newer


@pytest.mark.parametrize("changed", [False, True])
def test_for_a_url_root_asks_the_site_for_the_signature_only(rkt, signers, tmp_path, changed):
    def put(files):
        (tmp_path / "a.aci").write_bytes(aci("example.com/app", files))
        web.pages.update({"/a.aci": (tmp_path / "a.aci").read_bytes(), "/a.aci.asc": signers[0].sign(tmp_path / "a.aci")})

    trust(rkt, signers[0], "--prefix=example.com")
    with Web() as web:
        put({"a": b"1"})
        key = member_fetches(rkt, "--insecure-options=http", f"{web.url}/a.aci")
        if changed:
            put({"a": b"2"})
        roots = rkt("fetch", "--full", "--insecure-options=http", f"{web.url}/a.aci").out.strip()
        assert (roots != key, len(web.asked("aci$"))) == (changed, 1 + changed)
