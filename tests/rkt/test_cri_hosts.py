"""The settings for each registry in containerd's hosts.toml, with registries on loopback."""
import base64
import contextlib
import json
import pathlib
import shutil
import socket
import ssl
import types
from collections.abc import Iterator
from typing import Any

import grpc
import pytest

from harness.cri import Cri
from harness.images import Layered
from harness.pki import Pki
from harness.web import Answer, Registry

SECRET = "hunter2"
BASIC = "Basic " + base64.b64encode(f"me:{SECRET}".encode()).decode()
ONE, TWO = Layered({"f": b"one"}), Layered({"f": b"two"})


class Site(contextlib.ExitStack):
    """A runtime, and a registry whose app:1 is ONE."""

    def __init__(self, cri: Any) -> None:
        super().__init__()
        self.cri, self.origin = cri, self.registry(ONE)

    def registry(self, image: Any = None, **more: Any) -> Any:
        registry = self.enter_context(Registry(**more))
        if image:
            registry.put("app", "1", image)
        return registry

    def write(self, text: str, name: str = "", root: str = "certs.d") -> pathlib.Path:
        directory: pathlib.Path = self.cri.rkt.dir / root / (name or self.origin.host)
        directory.mkdir(parents=True, exist_ok=True)
        (directory / "hosts.toml").write_bytes(text.encode())
        return directory

    def pull(self, name: str = "", **more: Any) -> str:
        """The image's ID, or why the pull has failed."""
        try:
            return str(self.cri.PullImage(image=dict(image=name or f"{self.origin.host}/app:1"), **more).id)
        except grpc.RpcError as failure:
            return str(failure.details())


@pytest.fixture
def site(rkt: Any) -> Iterator[Site]:
    with Cri(rkt, f"--registry-config-dir={rkt.dir}/second") as cri, Site(cri) as made:
        yield made
        assert SECRET not in cri.log


def issue(pki: Any, name: str, **more: str) -> Any:
    cert, key = pki.issue(name, name, **more)
    return types.SimpleNamespace(cert=cert, key=key)


def require(registry: Any, challenge: str = "Basic", authorization: str = BASIC) -> None:
    registry.change = lambda request, answer: (
        answer if request.headers.get("authorization") == authorization else Answer(401, headers={"WWW-Authenticate": challenge}))


def test_hosts_are_tried_in_order_and_told_the_registry(site: Site) -> None:
    busy, good, last = site.registry(), site.registry(TWO), site.registry(ONE)
    busy.change = lambda request, answer: Answer(503)
    assert site.pull() == ONE.config and not any(request.query for request in site.origin.requests)
    site.write("\ufeff" + "".join(f'[host."{host.url}"]\r\n' for host in (busy, good, last)))
    assert site.pull() == TWO.config and len(busy.requests) == 1 and not last.requests
    assert [request.query for request in good.requests] == [{"ns": site.origin.host}] * 3


def test_the_most_specific_directory_of_the_first_root_counts(site: Site) -> None:
    host = site.origin.host
    for root, name in ("second", host), ("certs.d", "_default"), ("certs.d", host), ("certs.d", host.replace(":", "_") + "_"):
        server = site.registry()
        site.write(f'server = "{server.url}"', name, root)
        assert server.host in site.pull() and server.requests and not site.origin.requests


def test_paths(site: Site) -> None:
    for path, override, root in (("/", "false", "/v2"), ("/v2/", "false", "/v2"), ("//cache", "false", "/cache/v2"),
                                 ("/v2/project", "true", "/v2/project"), ("", "true", "")):
        site.write(f'server = "{site.origin.url}{path}"\noverride_path = {override}')
        site.pull(f"{site.origin.host}/absent:1")
        assert site.origin.requests.pop().path == f"{root}/absent/manifests/1"


def test_a_host_that_may_not_resolve_cannot_choose_the_image(site: Site) -> None:
    mirror = site.registry(TWO)
    mirror.put("app", "other", ONE)
    site.write(f'[host."{mirror.url}"]\ncapabilities = ["pull"]')
    assert site.pull() == ONE.config and not site.origin.blobs_asked() and not mirror.asked("/manifests/1")
    mirror.manifests[f"app/{ONE.digest}"] = mirror.manifests["app/1"]
    assert site.pull() == ONE.config
    site.origin.manifests.clear()
    assert "manifest unknown" in site.pull() and site.pull(f"{site.origin.host}/app@{TWO.digest}") == TWO.config


def test_a_host_that_may_not_be_pulled_from_only_resolves(site: Site) -> None:
    resolver = site.registry(TWO)
    site.origin.put("app", "other", TWO)
    site.write(f'[host."{resolver.url}"]\ncapabilities = ["Resolve", "push"]')
    assert site.pull() == TWO.config and len(resolver.requests) == 1
    site.write('capabilities = ["pull"]')
    assert 'has the capability "resolve"' in site.pull()


def test_credentials_go_only_to_their_own_host(site: Site) -> None:
    mirror, password = site.registry(TWO), dict(username="me", password=SECRET)
    require(mirror)
    require(site.origin)
    site.write(f'server = "{mirror.url}"\n[host."{mirror.url}"]\n[host."{site.origin.url}"]')
    assert site.pull(auth=password) == ONE.config
    (auth_d := site.cri.rkt.config / "auth.d").mkdir(parents=True, exist_ok=True)
    (auth_d / "a.json").write_text(json.dumps(dict(rktKind="dockerAuth", rktVersion="v1", registries=[site.origin.host],
                                                   credentials=dict(user="me", password=SECRET))))
    assert site.pull() == ONE.config
    site.write(f'server = "{mirror.url}"')
    assert "asks for a user" in site.pull(auth=password)
    assert not any("authorization" in request.headers for request in mirror.requests)
    assert site.pull(auth=dict(password, server_address=mirror.host)) == TWO.config


def test_headers_go_to_their_host_and_its_token_service(site: Site) -> None:
    mirror, storage, tokens = site.registry(TWO), site.registry(TWO), site.registry()
    mirror.change = lambda request, answer: Answer(307, headers={"Location": storage.url + request.path})
    site.write(f'[host."{mirror.url}".header]\nx-key = ["{SECRET}"]\nauthorization = "{BASIC}"')
    assert site.pull() == TWO.config
    assert {(request.headers["x-key"], request.headers["authorization"]) for request in mirror.requests} == {(SECRET, BASIC)}
    tokens.pages["/token"] = b'{"token": "granted"}'
    require(tokens)
    require(mirror, f'Bearer realm="{tokens.url}/token"', "Bearer granted")
    assert site.pull() == TWO.config
    require(mirror, "Basic", "another")
    assert site.pull() == ONE.config and "does not accept the header" in site.cri.log
    assert not any({"x-key", "authorization"} & set(request.headers) for request in storage.requests + site.origin.requests)


def test_certificates(site: Site, tmp_path: pathlib.Path) -> None:
    pki = Pki(tmp_path)
    client, unfit = issue(pki, "client"), issue(pki, "unfit", usage="serverAuth")
    site.origin = site.registry(ONE, tls=issue(pki, "server"))
    assert "certificate" in site.pull()
    directory = site.write("skip_verify = true")
    assert site.pull() == ONE.config
    site.write('ca = "ca.crt"')
    assert f"{directory}/ca.crt': No such file" in site.pull()
    (directory / "ca.crt").write_text("text")
    assert "PEM" in site.pull()
    shutil.copy(pki.ca, directory / "ca.crt")
    assert site.pull() == ONE.config
    site.origin.server.socket.context.load_verify_locations(pki.ca)
    site.origin.server.socket.context.verify_mode = ssl.CERT_REQUIRED
    (directory / "both.pem").write_text(client.cert.read_text() + client.key.read_text())
    for value, works in ("[]", False), ('"both.pem"', True), (f'[["{unfit.cert}", "{unfit.key}"], ["{client.cert}", "{client.key}"]]', True):
        site.write(f'[host."{site.origin.host}"]\nca = ["{pki.ca}"]\nclient = {value}')
        assert (site.pull() == ONE.config) == works
    (directory / "hosts.toml").unlink()
    shutil.copy(client.cert, directory / "client.cert")
    shutil.copy(client.key, directory / "client.key")
    assert site.pull() == ONE.config


def test_dial_timeout(site: Site) -> None:
    """Without the setting, these hosts would take longer than the call may."""
    with socket.create_server(("127.0.0.1", 0)) as mute:
        site.write("".join(f'[host."127.0.0.1:{mute.getsockname()[1]}/{n}"]\ndial_timeout = "20ms"\n' for n in range(5)))
        assert site.pull(deadline=60) == ONE.config


def test_a_failure_names_each_host(site: Site) -> None:
    hosts = [site.registry() for _ in range(15)]
    site.write("".join(f'[host."{host.url}"]\n' for host in hosts))
    said = site.pull(f"{site.origin.host}/absent")
    assert all(f"[{host.host}]" in said for host in (*hosts, site.origin)), said


def test_a_wrong_file_fails_the_pull(site: Site) -> None:
    for text, cause in {
        "server = 5": "server: expected", f'[host."http://me:{SECRET}@{site.origin.host}"]': "without credentials", "host = 1": "tables such as",
        'server = "ftp://127.0.0.1"': "http[s]", 'skip_verify = "true"': "without quotes", 'capabilities = ["pul"]': '"pull"',
        "dial_timeout = 5": "a duration", f'header.a = "{SECRET}\\nb: c"': "one-line", 'client = [["a"]]': "pairs", "ca = [1]": "a file", "[": "column",
    }.items():
        directory = site.write(f"# A comment.\n{text}")
        said = site.pull()
        assert f"{directory}/hosts.toml: line 2" in said and cause in said and SECRET not in said
    assert not site.origin.requests
    site.write(f'\npassword = "{SECRET}"')
    assert site.pull() == ONE.config and "hosts.toml:2" in site.cri.log


def test_the_advice_names_the_variable_that_counts(rkt: Any, tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    pki = Pki(tmp_path)
    monkeypatch.setenv("CURL_CA_BUNDLE", str(issue(pki, "other").cert))
    with Cri(rkt) as cri, Site(cri) as site:
        site.origin = site.registry(ONE, tls=issue(pki, "server"))
        assert "CURL_CA_BUNDLE names other" in site.pull()
