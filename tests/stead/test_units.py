"""How far each systemd unit is confined, and that those which no fleet starts work within their confinement."""
import json
import re
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from harness.api import ROOT
from harness.machines import Machine, Machines
from harness.swtpm import Swtpm

UNITS = {path.name.removesuffix(".service.in"): path for pattern in ("dist/*.service.in", "src/**/*.service.in") for path in ROOT.glob(pattern)}
# The highest exposure that `systemd-analyze security` may give, from 0 to 10. Each limit leaves 0.2 for other versions of systemd.
EXPOSURE_MAX = {
    "rkt-api": 2.0,
    "rkt-log-anchor": 2.2,
    "rkt-log-shutdown": 2.2,
    "rkt-metadata": 2.8,
    "stead": 3.2,
    "stead-backup": 6.8,
    "stead-config": 3.6,
    "stead-csi": 5.1,
    "stead-etcd": 1.8,
    "stead-firewall": 3.9,
    "stead-flanneld": 2.9,
    "stead-fleet": 2.8,
    "stead-kube-apiserver": 3.5,
    "stead-kube-controller-manager": 3.5,
    "stead-kube-scheduler": 3.5,
    "stead-probe": 4.7,
    "stead-remote@": 4.8,
    "stead-skydns": 1.9,
    "stead-update": 3.5,
    "stead-vault": 1.9,
    "stead-vip": 2.8,
    "stead-vulcand": 2.0,
}
UNCONFINED = {
    "rkt-cri": "Pods inherit its restrictions.",
    "rkt-gc": "It removes the host's mounts, cgroups and networks.",
    "rkt-pod@": "Pods inherit its restrictions.",
    "stead-apply@": "It changes whatever a manifest names.",
    "stead-check@": "It runs the commands of a profile, and must see the machine as it is.",
    "stead-confd": "It writes any file, and runs the operator's commands.",
    "stead-consul-template": "It writes any file, and runs the operator's commands.",
    "stead-kube-proxy": "It loads kernel modules, and changes the kernel's settings.",
    "stead-kubelet": "It mounts volumes on the host, and manages cgroups.",
    "stead-kubernetes@": "It installs and upgrades Kubernetes.",
    "stead-locksmithd": "It runs the operator's commands around a reboot.",
}


def test_each_unit_has_a_limit_or_a_reason() -> None:
    assert sorted(UNITS) == sorted([*EXPOSURE_MAX, *UNCONFINED])


@pytest.mark.skipif(not shutil.which("systemd-analyze"), reason="needs systemd")
@pytest.mark.parametrize("name", EXPOSURE_MAX)
def test_a_unit_is_confined(name: str, tmp_path: Path) -> None:
    unit = tmp_path / f"{name.rstrip('@')}.service"
    unit.write_text(re.sub(r"@(bindir|libexec|docdir)@", "/usr", UNITS[name].read_text()))
    report = subprocess.run(["systemd-analyze", "security", "--offline=true", unit], capture_output=True, text=True, check=True).stdout
    (exposure,) = re.findall(r"exposure level for \S+ ([\d.]+)", report)
    assert float(exposure) <= EXPOSURE_MAX[name], report


@pytest.fixture
def machine() -> Iterator[Machine]:
    with Machines() as machines:
        yield machines.boot("a", servers=False)


def start_pod(machine: Machine, name: str, flags: str = "") -> str:
    """Returns the UUID of a pod that has printed its environment, and keeps running."""
    machine.sh(f"""cd /srv; mkdir -p root/bin; cp /bin/busybox root/bin/
        stead rkt image build --name=example.com/busybox --exec=/bin/busybox --output=busybox.aci root
        systemd-run stead rkt run --service={name} {flags} --insecure-options=image /srv/busybox.aci -- sh -c 'env; exec busybox sleep 1d'""")
    machine.until(f"stead rkt logs {name} | grep AC_APP_NAME")
    return machine.sh(f"stead rkt list --full --no-legend | grep -w {name} | cut -f1")


def call_api(machine: Machine, method: str, pod: str = "") -> str:
    """Returns the texts in the response. The request has the pod's UUID, if any, as its first field."""
    request = b"\n" + bytes([len(pod)]) + pod.encode() if pod else b""
    (machine.root / "srv/request").write_bytes(len(request).to_bytes(5, "big") + request)
    return machine.sh(f"""curl -sS --http2-prior-knowledge -H 'Content-Type: application/grpc' --data-binary @/srv/request \\
        http://localhost:15441/v1alpha.PublicAPI/{method} | tr -c '[:print:]' ' '""")


@pytest.mark.slow
@pytest.mark.no_sanitizer(reason="a build with a sanitizer has no sandbox")
def test_the_metadata_service_makes_the_data_directory_and_serves_a_pod(machine: Machine) -> None:
    machine.sh("test ! -e /var/lib/rkt; systemctl start rkt-metadata")
    machine.until("journalctl -u rkt-metadata | grep 'service running'")
    assert machine.sh("stat -c '%U %G %a' /var/lib/rkt") == "root rkt 2750"
    uuid = start_pod(machine, "asker", "--mds-register")
    (url,) = re.findall(r"AC_METADATA_URL=(\S+)", machine.sh("stead rkt logs asker"))
    assert machine.sh(f"curl -fsS {url}/acMetadata/v1/pod/uuid") == uuid
    log = machine.sh("systemctl stop rkt-metadata; journalctl -u rkt-metadata")
    # A kernel may lack Landlock, but the unit must not forbid it.
    assert "not permitted" not in log


@pytest.mark.slow
def test_the_api_service_shows_pods_images_and_logs(machine: Machine) -> None:
    uuid = start_pod(machine, "shown", "--net=none")
    machine.sh("systemctl start rkt-api")
    assert uuid in call_api(machine, "ListPods")
    assert "example.com/busybox" in call_api(machine, "InspectPod", uuid)
    assert "example.com/busybox" in call_api(machine, "ListImages")
    assert "AC_APP_NAME=busybox" in call_api(machine, "GetLogs", uuid)
    assert machine.sh("systemctl stop rkt-api; systemctl show --value -p Result rkt-api") == "success"


@pytest.mark.slow
@pytest.mark.parametrize("unit,command,settings", [
    ("rkt-metadata", "metadata-service --listen-port=80", ""),
    ("rkt-api", "api-service --listen=127.0.0.1:80", "User=root"),
    ("rkt-api", "api-service --listen=127.0.0.1:80", "AmbientCapabilities=CAP_NET_BIND_SERVICE"),
], ids=["metadata", "api-as-root", "api-with-a-capability"])
def test_a_drop_in_can_choose_a_low_port(machine: Machine, unit: str, command: str, settings: str) -> None:
    directory = f"/etc/systemd/system/{unit}.service.d"
    drop_in = f"[Service]\nExecStart=\nExecStart=stead rkt {command}\nRestart=no\n{settings}\n"
    machine.sh(f"mkdir {directory}; cat >{directory}/port.conf; systemctl daemon-reload", stdin=drop_in)
    machine.sh(f"systemctl start --no-block {unit}")
    machine.until(f"journalctl -u {unit} | grep -e 'service running' -e 'Failed with result'")
    assert machine.sh("ss -Hltn sport = 80"), machine.sh(f"journalctl -u {unit}")


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("swtpm"), reason="needs swtpm")
@pytest.mark.parametrize("log", ["/var/lib/rkt-log/log.jsonl", "/srv/audit/starts.jsonl", "/etc/audit/starts.jsonl"])
def test_the_log_is_anchored_by_the_timers_units(machine: Machine, log: str) -> None:
    settings = json.dumps({"rktKind": "log", "rktVersion": "v1", "mode": "require", "tpm": "/var/lib/tpm.sock", "file": log})
    record = "stead rkt log record --source=test /etc/a="
    with Swtpm() as tpm:
        tpm.path = machine.root / "var/lib/tpm.sock"
        tpm.start()
        # As with a real TPM, root is not the owner.
        machine.sh("chown 999:999 /var/lib/tpm.sock; chmod 660 /var/lib/tpm.sock; mkdir -p /etc/rkt/log.d")
        machine.sh("cat >/etc/rkt/log.d/log.json", stdin=settings)
        machine.sh(f"systemctl start rkt-log-anchor; stead rkt log key >/srv/key.pem; {record}")
        machine.sh(f"systemctl start rkt-log-anchor rkt-log-shutdown; {record}; systemctl stop rkt-log-shutdown")
    assert "signed it up to line 5 " in machine.sh(f"stead rkt log verify --key=/srv/key.pem {log}")


@pytest.mark.slow
def test_stead_up_serves_keys_and_secrets(machine: Machine) -> None:
    assert machine.sh("""systemctl start stead; export VAULT_ADDR=http://127.0.0.1:8200
        stead vault operator init -key-shares=1 -key-threshold=1 -format=json >/srv/init.json
        stead vault operator unseal "$(jq -r .unseal_keys_b64[0] /srv/init.json)" >&2
        export VAULT_TOKEN=$(jq -r .root_token /srv/init.json)
        { stead vault secrets enable kv; stead vault kv put kv/a b=secret; stead etcdctl put a key; stead etcdctl defrag; } >&2
        stead vault kv get -field=b kv/a; echo; stead etcdctl get a --print-value-only
        systemctl stop stead; systemctl show --value -p Result stead""").split() == ["secret", "key", "success"]
