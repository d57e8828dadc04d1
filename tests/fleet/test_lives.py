"""A short life on booted machines. lives.py plays those of the simulation."""
import pytest

from harness.life.player import leave_out, played
from harness.life.script import parse

LIFE = """features storage=etcd tls-host=1 machines=2
init m0 4
heal m0 0
join-worker m1 3
write m0 0
crash m0 0
heal m0 0
write m1 0
check m0 0"""


@pytest.mark.slow
def test_a_short_life_keeps_the_invariants_and_breaches_are_noticed():
    with played(parse(LIFE), "the short life") as player:
        assert player.outcomes == {"killed": 2, "done": 6}
        server, = player.servers()
        for breach, complaint in ((f"{player.clients.vault} kv metadata delete secret/life/{min(player.clients.secrets)}", "vault .* lost"),
                                  (f"stead etcdctl del /life/{min(player.clients.keys)}", "etcd .* lost"),
                                  ("stead etcdctl del /stead/fleet/settings", "second cluster")):
            server.sh(breach)
            with pytest.raises(AssertionError, match=complaint):
                player.verify_data(must_read=True)
        server.sh("systemctl stop stead-vulcand")
        assert "clients fail on m0" in player.failing_work()


@pytest.mark.parametrize("old, new", [("=etcd", "=file"), ("=2", "=1"), ("crash", "melt"), ("m1 3", "m1 -3"), ("init", "boot")])
def test_a_malformed_life_is_refused(old, new):
    with pytest.raises(ValueError):
        parse(LIFE.replace(old, new))


def test_what_cannot_be_provided_is_named(monkeypatch):
    monkeypatch.delenv("PEER_KUBECTL", raising=False)
    life = parse(LIFE.replace("tls-host", "kubernetes"))
    assert leave_out(life)[0].startswith("kubernetes") and not life.switches
