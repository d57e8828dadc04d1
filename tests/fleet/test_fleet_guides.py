"""A fleet's guides need several machines, so the other tests here type their commands. This one keeps their spelling right."""
import pathlib
import re
import subprocess

import pytest

from harness.api import ROOT
from harness.server import etcd_binary

STEAD = pathlib.Path(etcd_binary()).parent / "stead"


@pytest.mark.parametrize("page", ["docs/guides/fleet.md", "docs/guides/fleet-status.md", "docs/guides/fleet-backups.md",
                                  "docs/guides/trust.md"])
def test_the_commands_and_their_flags_exist(page):
    commands = re.findall(r"(?:^|`)stead ((?:trust )?[a-z-]+)([^`#|\n]*)", (ROOT / page).read_text(), re.M)
    assert commands
    for name, rest in sorted(set(commands)):
        manual = subprocess.run([STEAD, *name.split(), "--help"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        assert manual.returncode == 0, name
        if not name.endswith(("ctl", "vault", "rkt")):
            assert set(re.findall(r"--[a-z-]+", rest)) <= set(re.findall(r"--[a-z-]+", manual.stdout)), name + rest
