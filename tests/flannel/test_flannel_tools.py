"""What surrounds flanneld: mk-docker-opts.sh, and the files that the CNI plugin saves."""
import json
import os
import pathlib
import re
import subprocess

import pytest

from harness.lan import lacks
from harness.ring import needs, program

pytestmark = pytest.mark.skipif(bool(lacks("vxlan")), reason=lacks("vxlan") or "")
SUBNET_ENV = "FLANNEL_NETWORK=10.5.0.0/16\nFLANNEL_SUBNET=10.5.7.1/24\nFLANNEL_MTU=1450\nFLANNEL_IPMASQ=true\n"
EACH = 'DOCKER_OPT_BIP="--bip=10.5.7.1/24"\nDOCKER_OPT_IPMASQ="--ip-masq=false"\nDOCKER_OPT_MTU="--mtu=1450"\n'
ALL = " --bip=10.5.7.1/24 --ip-masq=false --mtu=1450"


def test_the_version_begins_with_the_originals():
    done = subprocess.run([program("flanneld"), "--version"], capture_output=True, text=True, check=True)
    assert not done.stdout and re.fullmatch(r"v0\.\d+\.\d+ \(stead .*\)\n", done.stderr)


@pytest.mark.parametrize("before, flags, status, written", [
    ("", "", 0, f'{EACH}DOCKER_OPTS="{ALL}"\n'), ("", "-i", 0, EACH), ("", "-c -m -k X", 0, 'X=" --bip=10.5.7.1/24 --mtu=1450"\n'),
    ("DOCKER_OPTS=-D DOCKER_OPT_Z=-z", "-c", 0, f'DOCKER_OPTS="-D {ALL} -z"\n'), ("", "-f missing", 0, 'DOCKER_OPTS=""\n'),
    ("ip link set lo up; ip route add 10.5.7.0/24 via 192.0.2.1 dev lo onlink;", "-i", 1, EACH),
    (r"sed -i '1s/^/\xef\xbb\xbf/; s/$/\r/' in;", "-i", 0, EACH),
    ("sed -i s/true/yes/ in;", "", 1, None), ("", "-k a-b", 1, None), ("", "-h", 1, None)])
def test_mk_docker_opts(tmp_path, before, flags, status, written):
    (tmp_path / "in").write_text(SUBNET_ENV)
    script = f"{before} {program('mk-docker-opts.sh')} -f in -d out {flags}"
    assert subprocess.run(["unshare", "-n", "sh", "-c", script], cwd=tmp_path, check=False).returncode == status
    assert ((tmp_path / "out").read_text() if (tmp_path / "out").exists() else None) == written


class Plugin:
    """The plugin with host-local as its delegate, which needs no devices."""

    def __init__(self, directory):
        self.dir, self.saved = directory, directory / "saved"
        (directory / "env").write_text(SUBNET_ENV)

    def succeeds(self, command, ifname="eth0", delegate="host-local", name="pods"):
        plugins = pathlib.Path(program("rkt")).parent / "rkt-plugins"
        conf = {"cniVersion": "1.0.0", "name": name, "type": "flannel", "dataDir": str(self.saved), "subnetFile": str(self.dir / "env"),
                "delegate": {"type": delegate}, "ipam": {"dataDir": str(self.dir / "ipam")}}
        env = {**os.environ, "CNI_COMMAND": command, "CNI_CONTAINERID": "pod", "CNI_IFNAME": ifname, "CNI_PATH": str(plugins),
               "CNI_NETNS": "/proc/self/ns/net"}
        return subprocess.run(["unshare", "-n", plugins / "flannel"], input=json.dumps(conf), text=True, env=env, check=False).returncode == 0

    def left(self):
        """The numbers of saved files and of addresses in use."""
        return len(list(self.dir.glob("saved/*"))), len(list(self.dir.glob("ipam/pods/10.*")))


@pytest.fixture
def plugin(tmp_path):
    return Plugin(tmp_path)


@needs("rkt")
@pytest.mark.parametrize("text", ["", '{"name":"po'])
def test_del_frees_the_address_although_the_saved_file_is_cut_off(plugin, text):
    assert plugin.succeeds("ADD") and plugin.left() == (1, 1)
    (plugin.saved / "pod").write_text(text)
    (plugin.dir / "env").unlink()
    assert plugin.succeeds("DEL") and plugin.left() == (0, 0)


@needs("rkt")
def test_del_fails_while_the_delegate_that_add_ran_is_missing(plugin):
    assert not plugin.succeeds("ADD", delegate="gone") and plugin.succeeds("DEL", delegate="gone")
    assert plugin.succeeds("ADD")
    (plugin.saved / "pod").write_text(json.dumps({**json.loads((plugin.saved / "pod").read_text()), "type": "gone"}))
    assert not plugin.succeeds("DEL") and plugin.left() == (1, 1)


@needs("rkt")
def test_del_finds_the_originals_file_and_takes_no_other(plugin):
    assert plugin.succeeds("ADD") and plugin.succeeds("DEL", "net1") and plugin.left() == (1, 1)
    assert plugin.succeeds("DEL") and plugin.succeeds("ADD", "net1")
    conf = json.loads((plugin.saved / "pod:net1").read_text())
    conf.pop("flannelIfName", None)
    (plugin.saved / "pod:net1").unlink()
    (plugin.saved / "pod").write_text(json.dumps(conf))
    assert plugin.succeeds("DEL", "net1", name="other") and plugin.left() == (1, 1)
    assert plugin.succeeds("DEL", "net1") and plugin.left() == (0, 0)
