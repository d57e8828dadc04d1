"""The services ignore a variable that they do not know, so a wrong key of `stead config` would go unnoticed."""
import re
import subprocess

from harness.api import ROOT
from harness.ring import program

PAGES = {"etcd": "etcd", "vault": "vault.hcl", "flannel": "flanneld", "skydns": "skydns", "vulcand": "vulcand", "locksmith": "locksmithd"}


def test_each_key_is_in_the_manual_of_its_service():
    listed = subprocess.check_output([program("stead-fleet"), "config", "list", "--keys"], text=True)
    for service, page in PAGES.items():
        known = set(re.findall(r"\w[\w-]*", (ROOT / f"docs/settings/{page}.md").read_text()))
        known |= {f"{page}_{flag}".upper().replace("-", "_") for flag in known}
        keys = set(re.findall(rf"^{service}\.(\S+)", listed, re.M))
        assert keys and not keys - known
