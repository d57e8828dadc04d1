"""The server `a` of a fleet that exists only as files and a test's etcd, for the flag --fleet of stead check and stead apply."""
import json
import os
import subprocess

import pytest

from harness.api import ROOT, prefix_end
from harness.runner import WAIT_S, script

needs_roster = pytest.mark.skipif(os.geteuid() != 0 or ROOT.is_relative_to("/var/lib"),
                                  reason="covering /var/lib needs root, and a checkout that lies elsewhere")


class Roster:
    """`command` runs in the directory, whose `lib` it sees as /var/lib. Another machine is the subdirectory of its name, where a
    stand-in for ssh starts the runner. Without that subdirectory, the machine is down."""

    def __init__(self, directory, etcd, command):
        self.dir, self.api, self.command, self.machines = directory, etcd.api, command, []
        self.api.DeleteRange(key=b"/stead/", range_end=prefix_end(b"/stead/"))
        (directory / "lib/stead-fleet").mkdir(parents=True)
        (directory / "client.env").write_text(f"ETCD_ENDPOINTS={etcd.url}\n")
        self.add("a", "server")
        (directory / "lib/stead-fleet/machine.json").write_text(json.dumps({"stage": "member", "machine": self.machines[0]}))
        # The runner is cached in the home directory, unless the user is root.
        script(directory / "bin/id", "echo 1000")
        script(directory / "bin/ssh", f"""while [ $# -gt 2 ]; do shift; done
            cd "{directory}/address-$1" 2>/dev/null || {{ echo no route >&2; exit 255; }}
            XDG_CACHE_HOME={directory} exec sh -c "$2" """)

    def add(self, name, role="worker"):
        address = f"127.0.0.{len(self.machines) + 1}"
        self.machines.append({"name": name, "address": address, "role": role, "key": f"key-{name}"})
        (self.dir / "lib/stead-fleet/roster.json").write_text(json.dumps({"machines": self.machines}))
        (self.dir / f"address-{address}").symlink_to(name)

    def run(self, *arguments, status, **env):
        own = {"PATH": f"{self.dir}/bin:{os.environ['PATH']}", "STEAD_CLIENT_SETTINGS": f"{self.dir}/client.env",
               "STEAD_APPLY_JOURNAL_DIR": str(self.dir)}
        done = subprocess.run(["unshare", "--mount", "sh", "-c", 'mount -n --bind lib /var/lib && exec "$@"', "sh", *self.command, *arguments],
                              cwd=self.dir, env={**os.environ, **own, **env}, stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              timeout=WAIT_S)
        assert done.returncode == status, done.stdout + done.stderr
        return done

    def put(self, key, value):
        self.api.Put(key=key.encode(), value=value.encode())

    def records(self, prefix):
        """The JSON values below the prefix, by the rest of their keys."""
        found = self.api.Range(key=prefix.encode(), range_end=prefix_end(prefix.encode()))
        return {kv.key.decode()[len(prefix):]: json.loads(kv.value) for kv in found.kvs}
