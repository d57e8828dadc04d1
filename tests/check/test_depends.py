"""Dependencies from git and from URLs, inspec.lock and vendor/. The repositories are local, and the server is on loopback."""
import base64
import functools
import hashlib
import http.server
import json
import os
import re
import shutil
import ssl
import subprocess
import threading

import pytest

from harness.pki import Pki

pytestmark = pytest.mark.skipif(not shutil.which("git"), reason="git is not installed")

WAY_OUT = "stead check vendor --overwrite p"


class Handler(http.server.SimpleHTTPRequestHandler):
    def do_GET(self):
        self.server.paths.append(self.path)
        if self.server.login and self.headers["Authorization"] != "Basic " + base64.b64encode(self.server.login).decode():
            self.send_response(401)
            self.send_header("WWW-Authenticate", 'Basic realm="test"')
            self.end_headers()
        else:
            super().do_GET()

    def log_message(self, *_):
        pass


class Site:
    """The profile p depends on d, whose only control is named after its release. d is a repository and an archive in www/."""

    def __init__(self, check, server):
        self.check, self.server, self.dir = check, server, check.directory
        self.url = f"http://127.0.0.1:{server.server_port}"
        self.sources = {"git": f"git: {self.dir}/www/d, tag: v1", "url": f"url: '{self.url}/d.tar.gz'"}
        (self.dir / "www/d").mkdir(parents=True)
        self.git("init", "-b", "main")
        self.first = self.release("one", "v1")

    def git(self, *arguments):
        return subprocess.run(["git", "-C", self.dir / "www/d", "-c", "user.name=ann", "-c", "user.email=ann@example.com", *arguments],
                              check=True, capture_output=True, text=True).stdout.strip()

    def release(self, control, tag, inner="."):
        self.check.write(f"www/d/{inner}/inspec.yml", "name: d\nversion: 1.2.0\n")
        self.check.write(f"www/d/{inner}/controls/a.rb", f"control('{control}') {{ describe(1) {{ it {{ should eq 1 }} }} }}")
        self.git("add", "-A")
        self.git("commit", "-m", control)
        self.git("tag", "-fam", tag, tag)
        self.git("archive", "--prefix=d-main/", "-o", "../d.tar.gz", "HEAD")
        return self.git("rev-parse", "HEAD")

    def depend(self, source, profile="p"):
        self.check.write(f"{profile}/inspec.yml", f"name: wrapper\ndepends:\n- {{name: d, {source}}}\n")
        self.check.write(f"{profile}/controls/a.rb", "include_controls 'd'")

    def controls(self, *flags):
        return list(self.check.controls("p", *flags))

    def refusal(self):
        done = self.check.run("exec", "p")
        assert done.returncode == 102 and done.stderr.startswith("stead check: p/inspec.yml:3: "), done.stderr
        return done.stderr

    def vendor(self, *flags):
        done = self.check.run("vendor", *flags, "p")
        assert done.returncode == 0, done.stderr
        return list(self.dir.glob("p/vendor/*"))

    def remove(self, *names):
        for name in names:
            shutil.rmtree(self.dir / name)

    @property
    def lock(self):
        return json.loads((self.dir / "p/inspec.lock").read_text())

    @property
    def sha256(self):
        return hashlib.sha256((self.dir / "www/d.tar.gz").read_bytes()).hexdigest()


@pytest.fixture
def site(check, tmp_path, monkeypatch):
    (tmp_path / "tmp").mkdir()
    for name, value in {"XDG_CACHE_HOME": tmp_path / "cache", "TMPDIR": tmp_path / "tmp", "GIT_CONFIG_GLOBAL": os.devnull, "no_proxy": "*"}.items():
        monkeypatch.setenv(name, str(value))
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), functools.partial(Handler, directory=tmp_path / "www")) as server:
        server.paths, server.login = [], None
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        yield Site(check, server)
        server.shutdown()
    assert not list(tmp_path.glob("tmp/*"))


both = pytest.mark.parametrize("kind", ["git", "url"])


@pytest.mark.parametrize("revision, control", [
    ("", "two"), ("branch: main", "two"), ("tag: v1", "one"), ("ref: v1", "one"), ("commit: '{0}'", "one"), ("ref: '{0:.9}'", "one"),
    ("relative_path: inner/most", "three"), ("version: '~> 1.1, != 1.3'", "two")])
def test_a_revision_is_fetched_and_stays_when_its_branch_moves(site, revision, control):
    site.release("two", "v2")
    last = site.release("three", "v3", "inner/most")
    site.depend(f"git: www/d, {revision.format(site.first)}")
    assert site.controls() == [control]
    assert site.lock["depends"][0]["resolved_source"]["ref"] == (site.first if control == "one" else last)
    site.release("four", "v4")
    site.remove("cache")
    assert site.controls() == [control]


@both
def test_a_lock_and_the_cache_need_no_server(site, kind):
    site.depend(site.sources[kind])
    assert site.controls() == ["one"]
    site.remove("www")
    assert site.controls() == ["one"] and len(site.server.paths) == (kind == "url")
    assert [file.stat().st_mode & 0o777 for file in site.dir.glob("cache/stead/profiles/*")] == [0o600]


@both
def test_changed_content_is_refused_until_it_is_accepted(site, kind):
    site.depend(site.sources[kind])
    site.controls()
    site.release("two", "v1")
    site.remove("cache")
    assert WAY_OUT in site.refusal() and site.check.run("vendor", "p").returncode == 1
    site.vendor("--overwrite")
    assert site.controls() == ["two"]


@pytest.mark.parametrize("kind, pin", [("git", "git: www/d, commit: '{0.first}'"), ("url", "url: '{0.url}/d.tar.gz', sha256: '{0.sha256}'")])
def test_other_content_in_the_cache_is_never_used(site, kind, pin):
    pinned, archive = pin.format(site), (site.dir / "www/d.tar.gz").read_bytes()
    site.depend(pinned)
    site.controls("--no-create-lockfile")
    first, = site.dir.glob("cache/stead/profiles/*")
    site.release("two", "v1")
    site.depend(site.sources[kind])
    assert site.controls("--no-create-lockfile") == ["two"]
    second, = set(first.parent.iterdir()) - {first}
    site.depend(pinned)
    site.check.write("www/d.tar.gz", archive)
    for content in second.read_bytes(), b"":
        first.write_bytes(content)
        assert site.controls("--no-create-lockfile") == ["one"]


@both
def test_vendored_archives_are_verified_and_replaced(site, kind):
    site.depend(site.sources[kind])
    old, = site.vendor()
    assert old.name == f"{site.first if kind == 'git' else site.sha256}.tar.gz"
    content, mine = old.read_bytes(), site.check.write("p/vendor/mine.tar.gz", "")
    site.release("two", "v1")
    new, = set(site.vendor("--overwrite")) - {mine}
    site.remove("www", "cache")
    assert site.check.run("vendor", "--overwrite", "p").returncode == 1
    assert site.controls() == list(site.check.controls(shutil.make_archive(site.dir / "p", "zip", site.dir / "p"))) == ["two"] and mine.exists()
    new.write_bytes(content)
    assert "delete this copy" in site.refusal()


def test_the_current_directory_adds_nothing_to_a_locked_dependency(site):
    site.depend(site.sources["git"])
    site.controls()
    site.check.write(f"d@{site.first[:12]}/libraries/a.rb", "raise 'not verified'")
    assert site.controls() == ["one"]


def test_a_damaged_lock_stops_only_what_is_fetched(site):
    site.check.write("p/inspec.lock", "<<<<<<< HEAD\ndepends: []\n")
    site.depend("path: ../www/d")
    assert site.controls() == ["one"]
    site.depend(site.sources["git"])
    done = site.check.run("exec", "p")
    assert done.returncode == 102 and "inspec.lock: line 2" in done.stderr


def test_dependencies_of_dependencies_are_locked_and_fetched_once(site):
    site.depend(site.sources["url"], "middle")
    shutil.make_archive(site.dir / "www/middle", "zip", site.dir / "middle")
    site.depend(f"url: '{site.url}/middle.zip'}}\n- {{name: git, {site.sources['url']}")
    assert site.check.run("exec", "p", *["-t", "local://"] * 4).returncode == 0
    assert site.server.paths == ["/middle.zip", "/d.tar.gz"]
    assert site.lock["depends"][0]["dependencies"][0]["resolved_source"] == {"url": f"{site.url}/d.tar.gz", "sha256": site.sha256}
    site.release("two", "v2")
    assert sorted(file.suffix for file in site.vendor()) == [".gz", ".zip"]
    site.remove("www", "cache")
    assert site.controls() == ["one"]


@pytest.mark.parametrize("change", ["tag: v2", "tag: v1}\n- {name: e, git: www/d"])
def test_a_lock_does_not_hide_a_change_of_inspec_yml(site, change):
    site.release("two", "v2")
    site.depend("git: www/d, tag: v1")
    site.vendor()
    site.depend(f"git: www/d, {change}")
    done = site.check.run("exec", "p")
    assert done.returncode == 102 and WAY_OUT in done.stderr


def test_what_inspec_has_locked_and_vendored_is_used(site):
    commit = site.release("two", "v2", "inner")
    site.release("three", "v3", "inner")
    site.depend("git: www/d, branch: main, relative_path: inner")
    text = (f"---\nlockfile_version: 1\ndepends:\n- name: d\n  resolved_source:\n    git: {site.dir}/www/d\n    ref: {commit}\n"
            "    relative_path: inner\n  version_constraints: []\n")
    lock = site.check.write("p/inspec.lock", text)
    assert site.controls() == ["two"] and lock.read_text() == text
    shutil.copytree(site.dir / "www/d/inner", site.dir / "p/vendor" / hashlib.sha256(f"{commit}inner".encode()).hexdigest() / "inner")
    assert site.controls() == ["three"]


def test_a_profile_runs_where_nothing_can_be_written(site):
    if subprocess.run(["unshare", "-rm", "true"], capture_output=True).returncode:
        pytest.skip("this machine allows no user namespaces")
    site.depend(site.sources["git"])
    done = subprocess.run(["unshare", "-rm", "sh", "-c", f"mount --bind -r p p && XDG_CACHE_HOME=$PWD/p {site.check.program} exec p"],
                          cwd=site.dir, capture_output=True, text=True)
    assert done.returncode == 0 and "are not locked" in done.stderr and "is not cached" in done.stderr, done.stderr


def test_an_empty_home_has_no_cache(site):
    """The root is read-only, so that a failure leaves no /.cache behind."""
    if subprocess.run(["unshare", "-rm", "true"], capture_output=True).returncode:
        pytest.skip("this machine allows no user namespaces")
    site.depend(site.sources["git"])
    script = f'mount -n --bind "$PWD" "$PWD" && cd "$PWD" && mount -n -o remount,bind,ro / && HOME= XDG_CACHE_HOME= {site.check.program} exec p'
    done = subprocess.run(["unshare", "-rm", "sh", "-c", script], cwd=site.dir, capture_output=True, text=True)
    assert done.returncode == 0 and "is not cached: HOME is not set" in done.stderr, done.stderr


@pytest.mark.parametrize("source", ["git: '{0}/d/.git'", "url: '{0}/d.tar.gz?token=sesame'", "url: '{1}/d.tar.gz', username: ann, password: 'sesame@1'"])
def test_credentials_are_used_and_never_shown(site, source):
    site.git("update-server-info")
    site.depend(source.format(site.url.replace("//", "//ann:sesame%401@"), site.url))
    site.server.login = b"ann:other"
    assert "sesame" not in site.refusal()
    site.server.login = b"ann:sesame@1"
    assert "sesame" not in f"{site.check.report('p')} {site.lock}" and site.controls() == ["one"]


@pytest.mark.parametrize("source, reason", [
    *((f"{kind}: 'http://{login}@{{0}}/d'", "%2F") for kind in ("git", "url")
      for login in ("ann:open/sesame", "{0}/sesame", "ann:open@{0}/sesame")),
    ("git: 'http://{0}/d/.git?token=sesame'", "no query"), ("git: 'ssh://ann:sesame@{0}/d'", "no query")])
def test_credentials_that_could_go_astray_are_refused(site, source, reason):
    site.depend(source.format(site.url.removeprefix("http://")))
    message = site.refusal()
    assert reason in message and "sesame" not in message and not site.server.paths


def test_an_at_sign_in_a_path_is_told_from_credentials(check):
    cases = {url: url for url in ("https://example.com/@a/b@1.tgz", "file:///job@2/d", "git+ssh://git@example.com/d")}
    cases |= {"https://open/sesame@example.com/d": "https://...", "https://example.com/d?token=open@sesame": "https://example.com/d"}
    assert check.statuses("".join(f"describe(Stead::ProfileSource.shown('{url}')) {{ it {{ should eq '{shown}' }} }}\n"
                                  for url, shown in cases.items())) == ["passed"] * len(cases)


def test_a_url_is_erased_from_the_arguments(site):
    site.check.write("look/controls/a.rb", "describe(file(File.realpath('/proc/self/cmdline'))) { its('content') { should_not match /sesame/ } }")
    site.check.write("look/inspec.yml", "name: look")
    shutil.make_archive(site.dir / "www/look", "zip", site.dir / "look")
    assert site.check.run("exec", f"{site.url}/look.zip?token=sesame", "--strict").returncode == 0


@pytest.mark.parametrize("repository", ["www/d", "{0}/d/.git"])
@pytest.mark.parametrize("revision, control", [("branch: v1", "two"), ("tag: v1", "one"), ("branch: v2", "two")])
def test_a_branch_and_a_tag_may_have_the_same_name(site, repository, revision, control):
    site.git("branch", "v1", site.release("two", "v2"))
    site.git("update-server-info")
    site.depend(f"git: '{repository.format(site.url)}', {revision}")
    assert site.controls() == [control]


@pytest.mark.parametrize("name", ["DIR", "WORK_TREE", "OBJECT_DIRECTORY", "COMMON_DIR", "QUARANTINE_PATH", "NAMESPACE"])
def test_the_repository_of_a_git_hook_is_ignored_and_its_settings_are_not(site, name):
    site.depend(f"git: mirror/d, ref: '{site.first:.9}'")
    env = {f"GIT_{name}": str(site.dir / "hook"), "GIT_CONFIG_COUNT": "1", "GIT_CONFIG_KEY_0": "url.www.insteadOf", "GIT_CONFIG_VALUE_0": "mirror"}
    assert list(site.check.controls("p", env=env)) == ["one"] and not (site.dir / "hook").exists()


@both
def test_a_lock_may_have_digests_in_upper_case(site, kind):
    site.depend(site.sources[kind])
    site.vendor()
    site.check.write("p/inspec.lock", re.sub("[0-9a-f]{40,}", lambda digest: digest[0].upper(), json.dumps(site.lock)))
    site.remove("www", "cache")
    assert site.controls() == ["one"]


def test_https_needs_a_trusted_certificate(site):
    pki, context = Pki(site.dir), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*pki.issue("server", "server"))
    site.server.get_request = lambda: (context.wrap_socket(site.server.socket.accept()[0], server_side=True), None)
    site.depend(site.sources["url"].replace("http:", "https:"))
    assert "certificate" in site.refusal()
    assert list(site.check.controls("p", env={"SSL_CERT_FILE": str(pki.ca)})) == ["one"]


def test_a_profile_is_named_by_its_url(site):
    url = site.url.replace("//", "//ann:sesame@")
    for address in f"{url}/d.tar.gz", f"file://{site.dir}/www/d":
        assert list(site.check.controls(address)) == ["one"]
    for command, code in ("exec", 102), ("check", 1):
        done = site.check.run(command, f"{url}/none")
        assert done.returncode == code and "404" in done.stdout + done.stderr and "sesame" not in done.stdout + done.stderr


def test_links_and_attributes_of_a_repository_lose_no_control(site):
    site.check.write("www/d/.gitattributes", "controls export-ignore\n")
    site.check.write("www/d/shared", "control('linked') { describe(1) { it { should eq 1 } } }")
    (site.dir / "www/d/controls/b.rb").symlink_to("../shared")
    (site.dir / "www/d/README").symlink_to("nowhere")
    site.release("two", "v1")
    site.depend(site.sources["git"])
    assert site.controls("--no-create-lockfile") == ["two", "linked"]
    (site.dir / "www/d/shared").unlink()
    site.release("three", "v1")
    assert "b.rb leads to no file" in site.refusal()


@pytest.mark.parametrize("source, reason", [
    ("git: www/none", "does not appear to be a git repository"), ("git: www/d, tag: v9", "has no v9"), ("git: www/d, tag: 1.10", "in quotes"),
    ("git: www/d, branch: --all", "no name of a branch"), ("git: www/d, relative_path: ../p", "no inspec.yml"),
    ("git: www/d, version: '>= 2'", "'1.2.0', which is not >= 2"), ("url: '{0}/none'", "404"), ("url: '{0}/'", "not a whole tar"),
    ("url: '{0}/d.tar.gz', sha256: abc", "change sha256"), ("url: www/d.tar.gz", "begins with"), ("supermarket: a/d", "copy in vendor/d")])
def test_a_dependency_that_cannot_be_had_leaves_no_lock(site, source, reason):
    site.depend(source.format(site.url))
    assert reason in site.refusal() and not (site.dir / "p/inspec.lock").exists()


def test_a_fetched_profile_cannot_depend_on_itself(site):
    site.depend(f"url: '{site.url}/p.zip'")
    shutil.make_archive(site.dir / "www/p", "zip", site.dir / "p")
    assert "depends on itself" in site.check.run("exec", "p").stderr


def test_the_page_of_a_repository_stands_for_its_archive(check):
    cases = {"http://www.github.com/a/b.c.git": "https://github.com/a/b.c/archive/head.tar.gz",
             "https://github.com/a/b/tree/2.1/": "https://github.com/a/b/archive/2.1.tar.gz",
             "https://bitbucket.org/a/b/commits/12ab": "https://bitbucket.org/a/b/get/12ab.tar.gz",
             "https://github.com/a/b/archive/main.zip": "https://github.com/a/b/archive/main.zip"}
    assert check.statuses("".join(f"describe(Stead::UrlSource.archive_url('{page}') {{ 'head' }}) {{ it {{ should eq '{url}' }} }}\n"
                                  for page, url in cases.items())) == ["passed"] * len(cases)
