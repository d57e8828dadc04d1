"""A worker with the unit of the guide boots while etcd is unreachable."""
import json

import pytest

from harness.api import ROOT
from harness.fleet import found
from harness.guest import add_web_image
from harness.machines import Machines
from harness.packaged import blocks

pytestmark = pytest.mark.slow
POD = r"stead rkt list | grep running | grep -oE '10\.24[0-9.]+'"
NAME = "busybox nslookup -type=a web.skydns.local 127.0.0.1"


@pytest.fixture(scope="module")
def fleet():
    with Machines() as machines:
        _, a, w = found(machines, "a")
        add_web_image(w)
        # The guide's script needs vault.
        w.sh("echo 'touch /run/web/db.env' >/opt/web-secret; cat >/etc/systemd/system/web.service; systemctl enable web",
             stdin=blocks(ROOT / "docs/guides/services.md", "ini")[0])
        yield a, w


def boot_without_etcd(a, w, verdict):
    """Returns the address of the pod."""
    a.sh(f"nft 'table ip cut {{ chain i {{ type filter hook input priority 0; ip saddr {w.address} tcp dport 2379 {verdict}; }}; }}'")
    w.reboot()
    return w.until(POD)


def test_its_pod_runs_and_is_announced_once_etcd_is_back(fleet):
    a, w = fleet
    pod = boot_without_etcd(a, w, "drop")
    assert a.until(f"curl -sfm2 {pod}") == "w"
    assert w.sh("systemctl is-active stead-{flanneld,skydns,locksmithd}").split() == ["active"] * 3
    w.sh("stead ready", status=1)
    a.sh("nft delete table ip cut")
    w.until(f"{NAME} | grep -w {pod}")
    assert w.sh(POD) == pod


def test_a_pod_in_a_lost_subnet_is_never_announced_and_starts_again(fleet):
    a, w = fleet
    pod = boot_without_etcd(a, w, "reject")
    key = json.loads(w.sh("cat /var/lib/stead-flannel/state.json"))["own"]
    revision = json.loads(a.sh(f"""stead etcdctl put -w json {key} '{{"PublicIP":"10.0.0.9"}}'"""))["header"]["revision"]
    a.sh("nft delete table ip cut")
    new = w.until(f"{POD} | grep -vx {pod}")
    a.until(f"{NAME} | grep -w {new} && curl -sfm2 {new}")
    history = a.sh(f"sed '/{new}/q' <(stead etcdctl watch --prefix --rev {revision} /skydns/ 2>&1); kill $!")
    assert f'"{pod}"' not in history and "10.0.0.9" in a.sh(f"stead etcdctl get {key}")


def test_nothing_is_saved_after_leaving(fleet):
    _, w = fleet
    w.sh("systemctl stop web; stead leave; test ! -e /var/lib/stead-flannel; systemctl start --no-block stead-flanneld")
    assert "STATE_DIR=" not in w.until("set -o pipefail; grep -z FLANNELD_ /proc/$(systemctl show --value -p MainPID stead-flanneld)/environ | tr -d '\\0'")
