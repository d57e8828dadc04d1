"""How vulcand starts: its seal key, its logins, and an etcd that is away."""
import base64
import os

import pytest

from harness.pki import Pki
from harness.vulcand import SEAL_KEY, Vulcand, fetch, new_backend, new_vulcand
from harness.wait import PATIENCE_S, until
from vulcand_wire import listens

__all__ = ["new_backend", "new_vulcand"]


def test_a_seal_key_that_opens_no_host_stops_the_start(new_vulcand, fresh, tmp_path):
    cert, key = (base64.b64encode(f.read_bytes()).decode() for f in Pki(tmp_path).issue("web", "web"))
    other = new_vulcand("-sealKey", "11" * 32, etcd=fresh)
    new_vulcand(etcd=fresh).put("hosts", Name="a", Settings={"KeyPair": {"Cert": cert, "Key": key}})
    for seal_key, reason in ("11" * 32, "another -sealKey"), ("", "needs -sealKey"):
        with Vulcand("-sealKey", seal_key, etcd=fresh) as v:
            assert v.spawn().process.wait(PATIENCE_S) == 1
            assert any("cannot start" in line and "hosts/a/host" in line and reason in line for line in v.log.splitlines())

    # Beside a host that the key opens, one that it does not open is only a bad value.
    other.put("hosts", Name="b", Settings={"KeyPair": {"Cert": cert, "Key": key}})
    assert new_vulcand("-sealKey", SEAL_KEY, etcd=fresh).ids("hosts") == ["a"]


@pytest.mark.slow
def test_the_status_says_that_the_configuration_is_awaited(fresh):
    fresh.kill()
    with Vulcand(etcd=fresh) as v:
        v.spawn()
        until(lambda: listens(v.api_port))
        for path in "status", "backends":
            assert v.api("GET", path) == (503, {"message": "the configuration has not been loaded yet"})
        assert b"vulcand_store_current 0" in fetch(v.api_port, path="/metrics").body and not listens(v.port)
        assert v.stop() == 0
        v.spawn()
        fresh.start()
        v.wait_ready()
        assert v.get().status == 404 and v.stop() == 0


@pytest.mark.slow
def test_a_password_opens_etcd_and_stays_out_of_the_log(new_vulcand, new_backend, fresh, monkeypatch):
    for name in "root", "lb":
        fresh.api.UserAdd(name=name, password="sesame")
        fresh.api.RoleAdd(name=name)
        fresh.api.UserGrantRole(user=name, role=name)
    fresh.api.RoleGrantPermission(name="lb", perm={"permType": 2, "key": b"vulcand/", "range_end": b"vulcand0"})
    fresh.api.AuthEnable()
    with Vulcand("-etcdUsername", "lb", "-etcdPassword", "barley", etcd=fresh) as refused:
        refused.spawn()
        until(lambda: "authentication failed" in refused.log)
        assert refused.api("GET", "status")[0] == 503 and "barley" not in refused.log
    writer = new_vulcand("-etcdUsername", "lb", "-etcdPassword", "sesame", "-logSeverity", "debug", etcd=fresh)
    monkeypatch.setattr("harness.vulcand.inherited_environment", lambda: {**os.environ, "VULCAND_ETCD_PASSWORD": "sesame"})
    reader = new_vulcand("-etcdUsername", "lb", etcd=fresh)
    writer.route("a", 'Path("/")', new_backend())
    until(lambda: reader.get().body == b"ok")
    assert "sesame" not in writer.log
