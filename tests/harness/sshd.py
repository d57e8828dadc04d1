"""OpenSSH's server without a port and without root. ssh starts it as its ProxyCommand, in namespaces where it is the user ann."""
import os
import pathlib
import shlex
import shutil
import subprocess

import pytest

SSHD = pathlib.Path(os.environ.get("PEER_OPENSSH_SERVER", "/usr/sbin/sshd"))
# From OpenSSH 9.8 on, the server consists of several programs. One that is only unpacked needs these settings to find them.
PROGRAM_PATHS = "".join(f"Sshd{part.name[5:].title()}Path {part}\n" for part in SSHD.parent.parent.glob("lib/openssh/sshd-*"))
AS_ANN = ["unshare", "--map-user=1000", "--map-group=1000", "--mount", "--keep-caps"]
needs_ssh = pytest.mark.skipif(not shutil.which("ssh-keygen"), reason="OpenSSH's client is not installed")


def keygen(path, *options):
    """Returns the text of the public key."""
    subprocess.run(["ssh-keygen", "-q", "-N", "", *(options or ("-t", "ed25519")), "-f", path], check=True)
    return pathlib.Path(f"{path}.pub").read_text()


def certificate_fields(text):
    """What ssh-keygen shows, which also verifies the signature. A field with lines below it is a list."""
    shown = subprocess.run(["ssh-keygen", "-L", "-f", "-"], input=text, check=True, capture_output=True, text=True, env={"TZ": "UTC"})
    fields = {}
    for line in shown.stdout.splitlines()[1:]:
        if line.startswith(" " * 16):
            list(fields.values())[-1].append(line.strip())
        else:
            name, _, value = line.strip().partition(":")
            fields[name] = value.strip() or []
    return fields


class Sshd:
    def __init__(self, directory):
        if not os.access(SSHD, os.X_OK):
            pytest.skip("sshd is not installed, and PEER_OPENSSH_SERVER names none")
        if subprocess.run([*AS_ANN, "true"], capture_output=True).returncode:
            pytest.skip("this machine allows no user namespaces")
        self.dir = directory
        self.host_key = keygen(directory / "host")
        (directory / "pam.d").mkdir()
        (directory / "passwd").write_text(f"ann:x:1000:1000::{directory}:/bin/sh\n")

    def options(self, settings, pam="", before=""):
        """The options with which ssh reaches a server that has these settings, and nothing else. The commands `before` run first,
        in the server's mount namespace."""
        d = self.dir
        (d / "sshd_config").write_text(f"{settings}\nHostKey {d}/host\nStrictModes no\nAuthorizedKeysFile none\n{PROGRAM_PATHS}")
        (d / "pam.d/sshd").write_text(pam)
        script = (f"{before}\nmount --bind {d}/passwd /etc/passwd && mount --bind {d}/pam.d /etc/pam.d && "
                  f"exec {SSHD} -i -f {d}/sshd_config -E {d}/log")
        return ["-F", "/dev/null", "-o", "IdentityAgent=none", "-o", "IdentitiesOnly=yes", "-o", "NumberOfPasswordPrompts=1",
                "-o", "ProxyCommand=" + shlex.join([*AS_ANN, "sh", "-c", script.strip().replace("\n", "; ")])]

    @property
    def log(self):
        return (self.dir / "log").read_text()


class SshHost(Sshd):
    """A server that `ssh HOST` reaches under any name without options, if the environment is `env`. That has a script named ssh first
    on its PATH, which adds only -F. The host sees this machine's files as the user ann, whose home is `dir`."""

    def __init__(self, directory, shell="/bin/sh", settings="", before=""):
        super().__init__(directory)
        d = directory
        (d / "passwd").write_text(f"ann:x:1000:1000::{d}:{shell}\n")
        (d / "authorized").write_text(keygen(d / "key"))
        (d / "known_hosts").write_text(f"* {self.host_key}")
        options = self.options(f"{settings}\nAuthorizedKeysFile {d}/authorized\nKexAlgorithms curve25519-sha256", before=before)
        lines = ["User ann", f"IdentityFile {d}/key", f"UserKnownHostsFile {d}/known_hosts", "GlobalKnownHostsFile /dev/null"]
        (d / "ssh_config").write_text("\n".join(lines + options[3::2]) + "\n")
        (d / "bin").mkdir()
        (d / "bin/ssh").write_text(f'#!/bin/sh\nexec {shutil.which("ssh")} -F {d}/ssh_config "$@"\n')
        (d / "bin/ssh").chmod(0o755)
        self.env = {**os.environ, "PATH": f"{d}/bin:{os.environ['PATH']}"}
