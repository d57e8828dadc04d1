"""dev-sec's five profiles run whole. They search the whole file system, so they get a small root of their own."""
import os
import pathlib
import re
import shutil

import pytest

from harness.checked_host import host  # noqa: F401
from harness.sshd import keygen

PROFILES = ["linux-baseline", "ssh-baseline", "nginx-baseline", "postgres-baseline", "cis-dil-benchmark"]
# The commands of these controls are no valid shell, so they say nothing about the target.
UNPARSABLE = {f"cis-dil-benchmark-{number}" for number in ("1.1.21", "1.7.1.1", "1.7.1.2", "1.7.1.3")}
# Only programs and libraries are in it, and those cannot be written.
ROOT = """mkdir -p /run/root; mount -t tmpfs -o mode=755 root /run/root; cd /run/root
mkdir -p etc mnt proc sys dev tmp root var/log var/lib/dpkg usr profile run
for d in /usr/bin /usr/sbin /usr/lib/*-linux-gnu /usr/lib64; do [ ! -d $d ] || { mkdir -p .$d; mount --bind -o ro $d .$d; }; done
for d in bin sbin lib lib64; do ln -s usr/$d $d; done
for d in etc mnt var/lib/dpkg; do mount --bind /$d $d; done
touch dev/null; mount --bind /dev/null dev/null; mount -t proc proc proc; mount -t sysfs -o ro sys sys
"""
FILES = {
    "/etc/shadow": "root:*:19000:0:99999:7:::\nann:$y$a$b$c:19000:1:90:14:30::\n",
    "/etc/login.defs": "UID_MIN 1000\nUMASK 027\nPASS_MAX_DAYS 60\n",
    "/etc/fstab": "UUID=1 / ext4 defaults 0 1\n",
    "/etc/ssh/sshd_config": "PermitRootLogin no\nCiphers aes256-ctr\nMACs hmac-sha2-512\nKexAlgorithms curve25519-sha256\nLoginGraceTime 30\n",
    "/etc/ssh/ssh_config": "Host *\n  ForwardAgent no\n",
    "/etc/audit/auditd.conf": "log_format = raw\nflush = incremental\n",
    "/etc/ntp.conf": "server a\nrestrict default kod\n",
    "/etc/inetd.conf": "echo stream tcp nowait root internal\n",
    "/etc/xinetd.conf": "service time\n{\n disable = yes\n}\n",
    "/etc/nginx/nginx.conf": "user www-data;\nserver_tokens off;\n",
    "/etc/postgresql/15/main/postgresql.conf": "ssl = on\n",
    "/etc/postgresql/15/main/pg_hba.conf": "local all all peer\n",
}
MOCKS = {"nginx": "cat /etc/nginx/nginx.conf", "psql": '[ "$1" = -V ] && echo "psql (PostgreSQL) 15.1" || echo on', "ntpd": "",
         "iptables": "echo -P INPUT DROP", "ip6tables": "echo -P INPUT DROP", "sshd": "", "sestatus": "", "awk": 'exec mawk "$@"'}


@pytest.mark.slow
@pytest.mark.parametrize("name", PROFILES)
def test_profile_runs_whole(host, name):
    directory = os.environ.get("PEER_BASELINES") or pytest.skip(f"set PEER_BASELINES to a directory with dev-sec's {', '.join(PROFILES)}")
    profile = shutil.copytree(pathlib.Path(directory, name), host.path("/mnt/profile"), ignore=shutil.ignore_patterns(".git"))
    for path, text in FILES.items():
        host.write(path, text)
    for mock, script in MOCKS.items():
        host.mock(mock, script)
    keygen(host.path("/etc/ssh/ssh_host_ed25519_key"))
    host.setup = ROOT
    controls = host.controls("/mnt/profile", prefix="chroot /run/root")
    results = [(control["id"], result) for control in controls for result in control["results"]]
    print(name, len(controls), "controls", {status: sum(result["status"] == status for _, result in results) for status in ("passed", "failed", "skipped")})
    errors = [f"{control}: {result['code_desc']}: {result['message']}" for control, result in results
              if "exception" in result and not (control in UNPARSABLE and "cannot parse the command" in result["message"])]
    assert not errors, "\n".join(errors)
    written = {found for path in profile.glob("controls/*.rb") for found in re.findall(r"^control '([^']+)'", path.read_text(), re.M)}
    assert written <= {control["id"] for control in controls}
    assert {"passed", "failed"} <= {result["status"] for _, result in results}
