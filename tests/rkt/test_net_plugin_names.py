"""The CNI plugins are one program, which its name or its configuration turns into one of them."""
import json
import shutil
import subprocess
from pathlib import Path

import pytest

from harness.net import OURS, Host

# The call below fails before it changes anything, and each plugin gives its own reason.
COMPLAINTS = {"bridge": "macspoofchk", "flannel": "which flanneld writes", "host-local": "IPAM config missing", "loopback": "look at lo",
              "portmap": "chained plugin", "ptp": "a cable without addresses"}


def add(plugin: Path, directory: Path, **members: object) -> str:
    """Returns the plugin's error message."""
    network = {"cniVersion": "1.0.0", "name": "test", "type": plugin.name, "vlan": 5, **members}
    environment = {"CNI_COMMAND": "ADD", "CNI_CONTAINERID": "test", "CNI_IFNAME": "eth0", "CNI_PATH": str(directory),
                   "CNI_NETNS": str(directory / "netns")}
    done = subprocess.run([plugin], input=json.dumps(network), env=environment, capture_output=True, text=True)
    assert done.returncode == 1
    return str(json.loads(done.stdout)["msg"])


@pytest.mark.parametrize("name", COMPLAINTS)
def test_a_plugin_works_as_a_copy_and_behind_a_link_of_any_name(name: str, tmp_path: Path) -> None:
    subprocess.run(["cp", "-a", OURS / name, tmp_path], check=True)
    (tmp_path / "my-plugin").symlink_to(tmp_path / name)
    for plugin in OURS / name, tmp_path / name, tmp_path / "my-plugin":
        assert COMPLAINTS[name] in add(plugin, tmp_path, subnetFile=str(tmp_path / "subnet.env"))


@pytest.mark.parametrize("pattern", ["my-{}", "{}.orig", "{}2"])
@pytest.mark.parametrize("name", COMPLAINTS)
def test_a_renamed_copy_is_recognized_by_a_part_of_its_name(name: str, pattern: str, tmp_path: Path) -> None:
    copy = tmp_path / pattern.format(name)
    shutil.copy(OURS / name, copy)
    (tmp_path / "mynet").symlink_to(copy)
    for plugin in copy, tmp_path / "mynet":
        assert COMPLAINTS[name] in add(plugin, tmp_path, subnetFile=str(tmp_path / "subnet.env"))


@pytest.mark.parametrize("name,members,complaint", [
    ("mynet", {"IsGateway": True}, COMPLAINTS["bridge"]),
    ("flannel-bridge", {"bridge": "cni0"}, COMPLAINTS["bridge"]),
    ("mynet", {"delegate": 5, "capabilities": {"portMappings": True}}, "which flannel sets"),
    ("mynet", {"capabilities": {"portMappings": True}}, COMPLAINTS["portmap"]),
    ("bridge-addresses", {"type": "bridge", "ipam": {"type": "bridge-addresses"}}, "no IP ranges"),
    ("wrapped", {"type": "loopback"}, COMPLAINTS["loopback"]),
])
def test_a_renamed_copy_is_recognized_by_the_configuration(name: str, members: dict[str, object], complaint: str, tmp_path: Path) -> None:
    shutil.copy(OURS / "bridge", tmp_path / name)
    assert complaint in add(tmp_path / name, tmp_path, **members)


@pytest.mark.parametrize("name,members", [
    ("mynet", {}),
    ("flannel-bridge", {}),
    ("mynet", {"ipam": {"type": "host-local"}, "ipMasq": True, "capabilities": {"portMappings": True}}),
    ("wrapped", {"type": "bridge", "bridge": "cni0", "ipam": {"type": "host-local"}}),
])
def test_a_copy_that_could_be_several_plugins_is_refused(name: str, members: dict[str, object], tmp_path: Path) -> None:
    shutil.copy(OURS / "bridge", tmp_path / name)
    assert f'cannot tell which of stead\'s CNI plugins "{name}" is a copy of' in add(tmp_path / name, tmp_path, **members)


def test_renamed_copies_add_and_delete_a_pod(host: Host) -> None:
    shutil.copy(OURS / "bridge", host.config / "net.d/switch")
    shutil.copy(OURS / "host-local", host.config / "net.d/addresses")
    host.conf("10-lan.conf", name="lan", type="switch", isGateway=True, ipam={"type": "addresses", "subnet": "10.7.0.0/24"})
    pod = host.up("lan")
    host.serve(80, "pod", netns=pod.netns)
    assert host.ask(pod.ip, 80) == "hello from pod to 10.7.0.1"
    pod.down()
    assert host.settles() == []
