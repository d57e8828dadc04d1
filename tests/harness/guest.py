"""What tests put into throw-away machines: programs that `./dev setup test` has unpacked, small packages, and an image."""
import os
import pathlib
import shutil
import subprocess
import tempfile

import pytest


def add_tools(machine):
    """Gives the machine sudo, ufw and firewalld, all turned off. It skips the test without them."""
    tools = pathlib.Path(os.environ.get("PEER_GUEST_TOOLS", "/nonexistent"))
    if not (tools / "usr/sbin/firewalld").exists():
        pytest.skip("needs sudo, ufw and firewalld, which ./dev setup test unpacks into PEER_GUEST_TOOLS")
    subprocess.run(["tar", "-cf", machine.root / "opt/tools.tar", "--exclude=locale", "--exclude=doc", "-C", tools, "."], check=True)
    machine.sh("""tar -xf /opt/tools.tar --keep-directory-symlink -C /
        cp /usr/share/ufw/{ufw.conf,iptables/*.rules} /etc/ufw
        cp /usr/share/polkit-1/actions/org.fedoraproject.FirewallD1.{server.policy*,policy}
        install -D /dev/null /etc/security/limits.conf""")


def make_package(directory, name, version="1", postinst="", depends=""):
    """The path of a new package without files. It skips the test where there is no dpkg."""
    if not shutil.which("dpkg-scanpackages"):
        pytest.skip("needs dpkg-dev")
    architecture = subprocess.check_output(["dpkg", "--print-architecture"], text=True).strip()
    path = directory / f"{name}_{version}_{architecture}.deb"
    directory.mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory() as root:
        control = pathlib.Path(root, "DEBIAN")
        control.mkdir()
        (control / "control").write_text(f"Package: {name}\nVersion: {version}\nArchitecture: {architecture}\nDepends: {depends}\n"
                                         "Maintainer: nobody <nobody@example.com>\nDescription: a test\n")
        (control / "postinst").write_text(f"#!/bin/sh\n{postinst}\n")
        for each in control, control / "postinst":
            each.chmod(0o755)
        subprocess.run(["dpkg-deb", "--root-owner-group", "-Zgzip", "--build", root, path], check=True, capture_output=True)
    return path


def add_web_image(machine):
    """Fetches example.com/web, which serves the machine's name on port 80."""
    machine.sh("""cd /root; install -D /bin/busybox root/bin/busybox; install -D /etc/hostname root/www/index.html
        stead rkt image build --name=example.com/web --output=web.aci root /bin/busybox httpd -f -h /www
        stead rkt --insecure-options=image fetch web.aci""")
