"""A fleet's guides need several machines, so the other tests here type most of their commands. These cover the rest."""
import pathlib
import re
import subprocess

import pytest

from harness.api import ROOT
from harness.fleet import Fleet
from harness.machines import Machines
from harness.packaged import blocks
from harness.server import etcd_binary

STEAD = pathlib.Path(etcd_binary()).parent / "stead"


@pytest.mark.parametrize("page", ["docs/guides/fleet.md", "docs/guides/fleet-status.md", "docs/guides/fleet-backups.md",
                                  "docs/guides/maintenance.md", "docs/guides/troubleshooting.md",
                                  "docs/guides/trust.md"])
def test_the_commands_and_their_flags_exist(page):
    commands = re.findall(r"(?:^|`)stead ((?:trust |config )?[a-z-]+)([^`#|\n]*)", (ROOT / page).read_text(), re.M)
    assert commands
    for name, rest in sorted(set(commands)):
        manual = subprocess.run([STEAD, *name.split(), "--help"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        assert manual.returncode == 0, name
        if not name.endswith(("ctl", "vault", "rkt")):
            assert set(re.findall(r"--[a-z-]+", rest)) <= set(re.findall(r"--[a-z-]+", manual.stdout)), name + rest


@pytest.mark.slow
def test_the_first_application_works_as_typed():
    page = ROOT / "docs/guides/services.md"
    _, route, image, script, request, client = blocks(page, "sh")
    with Machines() as machines:
        a = machines.boot("a")
        a.sh("stead vault login -", stdin=Fleet(a).root_token)
        a.sh("cd /root\n" + route + image)
        a.sh("cat >/opt/web-secret", stdin=script)
        a.sh("cat >/etc/systemd/system/web.service; systemctl enable --now web", stdin=blocks(page, "ini")[0])
        said = a.until(request)
        assert "My password has 6 characters." in said and re.search(r"Address: 10\.24[4-7]\.", said)
        assert a.sh("cd /root; stead etcdctl put /shared/greeting hello\n" + client).endswith("hello")
