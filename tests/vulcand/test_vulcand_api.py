"""vulcand's API and vctl, on each engine."""
import base64
import concurrent.futures
import uuid

import pytest

from harness.pki import Pki
from harness.ring import needs
from harness.vulcand import new_vulcand  # noqa: F401
from harness.wait import until

pytestmark = needs("vulcand")
URL = "http://127.0.0.1:1"


@pytest.fixture(params=["memng", "v3", "v2"])
def vulcand(request, new_vulcand, new_server):  # noqa: F811
    etcd = None if request.param == "memng" else new_server(args=["--enable-v2"])
    return new_vulcand(etcd=etcd and (etcd if etcd.alive() else etcd.start()), v2=request.param == "v2", prefix=uuid.uuid4().hex)


def test_deletes_are_exact_and_spare_a_backend_in_use(vulcand):
    for name in "a1", "a10":
        vulcand.route(name, f'Path("/{name}")', *[URL] * 10)
        vulcand.put(f"frontends/{name}/middlewares", Id="m", Type="connlimit", Middleware={"Variable": "client.ip"})
    assert vulcand.vctl("server", "rm", "-b", "a1", "-id", "s1") == "OK: Server s1 deleted\n"
    assert vulcand.ids("backends/a1/servers")[:2] == ["s10", "s2"]
    assert vulcand.vctl("backend", "rm", "-id", "a1", status=1) == "ERROR: can not delete backend 'a1', it is in use by [a1]\n"
    vulcand.vctl("frontend", "rm", "-id", "a1")
    vulcand.vctl("backend", "rm", "-id", "a1")
    assert vulcand.ids("frontends") == vulcand.ids("backends") == ["a10"]
    assert vulcand.ids("backends/a1/servers") == vulcand.ids("frontends/a1/middlewares") == []
    assert vulcand.ids("frontends/a10/middlewares") == ["m"]
    assert vulcand.api("DELETE", "backends/..")[0] == 400


def test_an_invalid_frontend_keeps_backends_from_being_deleted(new_vulcand, fresh):  # noqa: F811
    v = new_vulcand(etcd=fresh)
    v.route("a", 'Path("/")', URL)
    fresh.api.Put(key=b"vulcand/frontends/a/frontend", value=b"{")
    assert "frontend 'a' is invalid" in v.vctl("backend", "rm", "-id", "a", status=1)
    v.vctl("frontend", "rm", "-id", "a")
    v.vctl("backend", "rm", "-id", "a")


def test_what_cannot_work_is_refused(new_vulcand):  # noqa: F811
    v = new_vulcand()
    v.route("a", 'Path("/")', URL)

    def listener(network, address):
        return "listeners", {"Listener": {"Id": "x", "Protocol": "http", "Address": {"Network": network, "Address": address}}}

    def middleware(kind, **settings):
        return "frontends/a/middlewares", {"Middleware": {"Id": "x", "Type": kind, "Middleware": settings}}
    for (path, body), reason in [
            *((listener("tcp", f"127.0.0.1:{port}"), "HOST:PORT") for port in (65536, -1, "", "80x", "no-such-service")),
            (listener("unix", "/" + "x" * 107), "107 bytes"),
            (middleware("rewrite", Regexp="a", Replacement="/{{"), "Replacement"),
            (middleware("rewrite", Regexp="a", Replacement="/{{nothing}}"), "not defined"),
            (middleware("trace", Addr="syslog://127.0.0.1:65536"), ""),
            (("backends/a/servers", {"Server": {"Id": "x", "URL": "http://127.0.0.1:65536"}}), "not valid")]:
        status, response = v.api("POST", path, body)
        assert status == 500 and reason in response["message"], body
        assert "x" not in v.ids(path)


def test_a_seal_key_is_not_overwritten(new_vulcand, tmp_path):  # noqa: F811
    v, path = new_vulcand(), tmp_path / "key"
    path.touch()
    v.vctl("secret", "new_key", "-f", path)
    key = path.read_text()
    assert "not empty" in v.vctl("secret", "new_key", "-f", path, status=1)
    assert len(key) == 64 and path.read_text() == key


@pytest.mark.slow
def test_objects_expire_unless_upserted_without_a_ttl(vulcand):
    vulcand.route("b", 'Path("/")', URL)
    for name, ttl in ("kept", "2s"), ("kept", ""), ("gone", "2s"):
        vulcand.put("frontends", ttl, Id=name, Type="http", BackendId="b", Route=f'Path("/{name}")')
        vulcand.put("backends/b/servers", ttl, Id=name, URL=URL)
    until(lambda: "gone" not in vulcand.ids("frontends") + vulcand.ids("backends/b/servers"), pause=0.1)
    assert vulcand.ids("frontends") == ["b", "kept"] and vulcand.ids("backends/b/servers") == ["kept", "s1"]


def test_a_key_pair_comes_back_but_not_to_another_site(vulcand, tmp_path):
    pki = Pki(tmp_path)
    cert, key = pki.issue("web", "web")
    assert "does not match" in vulcand.vctl("host", "upsert", "-name", "web", "-cert", cert, "-privateKey", pki.ca_key, status=1)
    vulcand.vctl("host", "upsert", "-name", "web", "-cert", cert, "-privateKey", key)
    assert base64.b64decode(vulcand.api("GET", "hosts/web")[1]["Settings"]["KeyPair"]["Key"]) == key.read_bytes()
    for headers in {"Origin": "http://other.example"}, {"Host": "other.example"}:
        assert vulcand.api("GET", "hosts/web", headers=headers)[0] == 403


@pytest.mark.slow
def test_without_etcd_only_calls_that_need_it_fail(new_vulcand, fresh):  # noqa: F811
    vulcand = new_vulcand(etcd=fresh)
    vulcand.route("b", 'Path("/")', URL)
    fresh.kill()
    with concurrent.futures.ThreadPoolExecutor(20) as pool:
        calls = [pool.submit(vulcand.api, "GET", "backends") for _ in range(20)]
        assert vulcand.api("GET", "status") == (200, {"Status": "ok"})
        assert {call.result()[0] for call in calls} == {503}
    fresh.start()
    until(lambda: vulcand.api("GET", "backends/b")[0] == 200)


@pytest.mark.slow
def test_the_first_write_after_a_restart_of_etcd_succeeds(new_vulcand, fresh):  # noqa: F811
    def write_with_each_worker():
        return {vulcand.api("POST", "backends", {"Backend": {"Id": f"b{i}", "Type": "http"}})[0] for i in range(20)}

    vulcand = new_vulcand(etcd=fresh)
    assert write_with_each_worker() == {200}
    fresh.kill()
    fresh.start()
    assert write_with_each_worker() == {200}
