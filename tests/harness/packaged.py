"""A machine with the packages, for guides that are typed with own_folders: their users, settings and running services."""
import os
import re

import pytest

from harness.api import ROOT

needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="the guide's services have users of their own, which needs root")


def install(package):
    """A script that does what installing stead-etcd or stead-vault does. The systemctl in it is systemctl.py."""
    settings = {"stead-etcd": "etcd.yaml", "stead-vault": "vault.hcl"}[package]
    return f"""
ln -sf {ROOT}/tests/harness/systemctl.py /usr/local/bin/systemctl
id {package} || useradd --system --user-group --home-dir /var/lib/{package} {package}
install -d -o {package} -g {package} -m 0700 /var/lib/{package} /var/log/{package}
install -D -m 0644 {ROOT}/dist/settings/{settings} /etc/stead/{settings}
/usr/local/bin/systemctl start {package}
"""


def blocks(page, kind):
    """The contents of the page's fenced blocks of that kind, such as yaml or sh."""
    return re.findall(rf"^```{kind}\n(.*?)^```$", page.read_text(), re.M | re.S)


def without_tls(text):
    """Settings or commands of the cluster guide, for tests that have no certificates."""
    return text.partition("client-transport-security:")[0].replace("https://", "http://")
