"""A fleet that release 0.3 has founded is upgraded one machine at a time, and its backup is restored by this release."""
import concurrent.futures
import contextlib
import pathlib
import subprocess
import threading

import pytest

from harness.life.player import DONE, played
from harness.life.script import parse
from harness.life.site import Host
from harness.ring import program
from originals import original

pytestmark = pytest.mark.slow

LIFE = """features storage={} machines=5
init m0 0
join-server m1 0
join-server m2 0
join-worker m3 0
heal m0 0
write m3 0
backup m0 0"""
# This is what the packages' scripts do. vault keeps running, and the settings stay.
UPGRADE = """cp -RP --remove-destination /opt/new/. /usr/
cp -Rn /usr/share/stead/settings/. /etc/stead/
rm -r /opt/new
systemd-sysusers
systemctl daemon-reload
for unit in etcd flanneld skydns locksmithd fleet; do systemctl try-restart stead-$unit; done
systemctl try-reload-or-restart stead-vulcand"""
OLD_PROCESSES = "ls -l /proc/[0-9]*/exe 2>/dev/null | grep 'libexec/stead.*(deleted)' || true"
WRITE_PAUSE_S = 0.5


@contextlib.contextmanager
def writing(clients, host):
    """A write may fail while a service restarts. The clients remember the others."""
    def write():
        while not stop.wait(WRITE_PAUSE_S):
            clients.write(host)

    stop, before = threading.Event(), clients.snapshot()
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        writer = pool.submit(write)
        try:
            yield
        finally:
            stop.set()
    writer.result()
    assert clients.keys > before.keys and clients.secrets > before.secrets


@pytest.mark.parametrize("storage", ["etcd", "raft"])
def test_a_fleet_of_release_0_3_is_upgraded_under_writes_and_its_backup_restores(storage, monkeypatch):
    def install(host: Host):
        subprocess.run([ours, "usr", host.root / "opt/new"], check=True)
        host.sh(UPGRADE)

    def upgrade(host: Host):
        install(host)
        host.sh("stead ready --wait 4m")
        # The new agent reloads vulcand too. Release 0.3 may drop one of the two reloads, but either starts the new program.
        host.until(f"! ({OLD_PROCESSES}) | grep vulcand")

    ours, theirs = program("stead-demo-machines"), pathlib.Path(original("PEER_STEAD_FLEET")).with_name("stead-demo-machines")
    assert theirs.exists()
    monkeypatch.setenv("STEAD_DEMO_MACHINES_BIN", str(theirs))
    with played(parse(LIFE.format(storage)), "the upgrade") as player:
        assert set(player.outcomes) == {DONE}
        a, b, c, worker, late = hosts = [player.site.hosts[name] for name in player.life.machines]
        with writing(player.clients, worker):
            upgrade(a)
            # An old machine joins through a new server, and then a new machine through an old server.
            late.sh(a.sh("stead token"))
            late.sh("stead leave")
            install(late)
            late.sh(b.sh("stead token"))
            assert not player.failing_work()
            for host in b, c, worker:
                upgrade(host)
            assert "vault" in a.sh(OLD_PROCESSES)
            a.sh("stead upgrade")
        a.until("stead status")
        for host in hosts:
            host.until(f'test -z "$({OLD_PROCESSES})"')
        assert not player.failing_work()
        player.verify_data(must_read=True)
    monkeypatch.undo()
    player.rehearse(player.last_backup)
