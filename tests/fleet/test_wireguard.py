"""WireGuard is turned on in a running fleet. Where this kernel lacks it, two emulated machines have Debian's."""
import pytest

from harness.fleet import Fleet, refusal
from harness.guest import add_web_image
from harness.lan import lacks
from harness.machines import Machines
from harness.own_kernel import boot_as_guest
from harness.vm import why_no_vms

pytestmark = pytest.mark.slow
BACKEND = "stead etcdctl get /coreos.com/network/config --print-value-only"
# It makes the operator's own VPN, whose socket belongs to no process.
OWN_VPN = "ip link add wg0 up type wireguard; ss -Hlun | grep -o '0.0.0.0:[0-9]*' | cut -d: -f2 | grep -v 51820"


def test_a_machine_that_cannot_switch_stops_the_command_before_any_change():
    with Machines() as machines:
        a, w = machines.boot_all("a", "w")
        if lacks("wireguard"):
            said = refusal(a, "stead init --wireguard")
            assert "lacks the module wireguard" in said and "Debian's kernels" in said
        assert "needs flannel" in refusal(a, "stead init --wireguard --services skydns")
        Fleet(a, "--services flannel").join("worker", w)
        a.sh("""nft 'add table inet own; add chain inet own in { type filter hook input priority 0; policy drop; }'
            stead firewall --apply --from 10.0.0.0/24""")
        assert "--flannel-backend vxlan,wireguard" in refusal(a, "stead config set wireguard true")
        a.sh("stead firewall --apply --flannel-backend vxlan,wireguard")
        w.poweroff()
        said = refusal(a, "stead config set wireguard true")
        assert "lacks the module" in said if lacks("wireguard") else " w: " in said
        assert "vxlan" in a.sh(BACKEND) and "wireguard" not in a.sh("stead config list")


@pytest.mark.vm
@pytest.mark.no_sanitizer(reason="an emulated machine is too slow for it")
def test_pods_keep_running_through_the_switch_and_a_blocked_port_undoes_it():
    if reason := why_no_vms():
        pytest.skip(reason)
    with Machines() as machines:
        a, w, neighbour = machines.boot_all("a", "w", "neighbour", servers=False)
        add_web_image(w)
        a, w = (boot_as_guest(machine, neighbour, slow_clock=True) for machine in (a, w))
        w.sh(f"date --set=@{a.sh('date +%s.%N')}")  # The machine that booted first has fallen further behind.
        Fleet(a, "--services flannel --close-firewall").join("worker", w)
        w.sh("head -c 200000 /dev/zero >/opt/large; systemd-run stead rkt run --net=pods "
             "--volume=v,kind=host,source=/opt --mount=volume=v,target=/www/opt example.com/web")
        pod = w.until("stead rkt list --no-legend --full | grep -o '10\\.24[4-7]\\.[0-9.]*'").split()[-1]
        # The pod has the larger MTU of VXLAN, so a large file shows that its packets still fit.
        fetch = f"curl -fsm 20 {pod}/opt/large | wc -c | grep 200000"
        a.until(f"{fetch}; stead status")
        w.sh("nft 'add table inet provider; add chain inet provider in { type filter hook prerouting priority 0; }; "
             "add rule inet provider in udp dport 51820 drop'")
        assert "The old backend is back" in refusal(a, "stead config set wireguard true")
        a.until(fetch)
        assert "vxlan" in a.sh(BACKEND) and "wireguard" not in a.sh("stead config list")
        w.sh("nft delete table inet provider")
        a.until("stead status")
        a.sh(f"stead config set wireguard true; {fetch}")
        for machine in a, w:
            links = machine.sh("ip -br link")
            assert "flannel-wg" in links and "flannel.1" not in links
        w.until(f"nft list set inet stead-firewall public-udp | grep {w.sh(OWN_VPN)}")
        a.sh(f"stead config set wireguard false; {fetch}; ip link show flannel.1")
