"""Throw-away machines that boot systemd with this build installed: src/stead/demo/machines.sh."""
import concurrent.futures
import os
import pathlib
import subprocess
import tempfile

import pytest

from harness.ring import program

WAIT_S = 300  # for a command or a service, with sanitizers on a busy host


def script(*words, status=0, stdin="", timeout=WAIT_S):
    """The finished process. status None: any."""
    done = subprocess.run([program("stead-demo-machines"), *map(str, words)], input=stdin, capture_output=True, text=True,
                          timeout=timeout)
    assert status in (None, done.returncode), f"{words}\n--- ended with {done.returncode}\n{done.stdout[-4000:]}{done.stderr[-4000:]}"
    return done


class Machine:
    def __init__(self, directory, name, address):
        self.dir, self.name, self.address = directory, name, address
        self.root = directory / name / "root"  # its files except /usr, also while it is off

    def verb(self, verb, *words, **kw):
        return script(verb, self.dir, self.name, *words, **kw)

    def run(self, *words, **kw):
        """The finished process. The keywords are those of script()."""
        return self.verb("run", *words, **kw)

    def sh(self, commands, **kw):
        """Their standard output."""
        return self.run("bash", "-ec", commands, **kw).stdout.strip()

    def until(self, commands):
        """Repeats them until they succeed, and returns their output."""
        return self.run("timeout", WAIT_S, "bash", "-c", 'until out=$(bash -ec "$0"); do sleep 0.1; done; echo "$out"', commands,
                        timeout=2 * WAIT_S).stdout.strip()

    def network(self):
        """The path of its network namespace."""
        top = pathlib.Path((self.dir / "cgroups").read_text().splitlines()[0])
        return f"/proc/{(top / f'{self.name}.machine/boot/payload/init.scope/cgroup.procs').read_text().split()[0]}/ns/net"

    def boot_id(self):
        return self.sh("cat /proc/sys/kernel/random/boot_id")

    def wait(self, old_boot_id="none"):
        self.verb("wait", old_boot_id)

    def boot(self, address=None):
        self.address = address or self.address
        self.verb("boot", *([address] if address else []))

    def reboot(self):
        self.verb("reboot")

    def start_sshd(self):
        """Root on any machine that has one can then log in to the others by address. It skips the test if there is no sshd."""
        if (check := script("check", "ssh", status=None)).returncode != 0:
            pytest.skip(check.stderr.strip())
        self.verb("ssh")

    def link(self, up):
        self.verb("link", "up" if up else "down")

    def poweroff(self):
        self.verb("poweroff")

    def destroy(self):
        self.verb("destroy")


class Machines:
    """A network of machines, for `with`. It skips the test where the host cannot run them, and ends with this process at the latest."""

    def __enter__(self):
        if (check := script("check", status=None)).returncode != 0:
            pytest.skip(check.stderr.strip())
        self.dir, self.count = pathlib.Path(tempfile.mkdtemp(prefix="stead-machines-", dir="/var/tmp")), 0
        script("up", self.dir, os.getpid())
        return self

    def __exit__(self, *_):
        script("down", self.dir)

    def boot(self, name, address=None, servers=True):
        """A new machine, by default at the next address of 10.0.0.0/24. With servers, stead-etcd and stead-vault are enabled."""
        self.count += 1
        machine = Machine(self.dir, name, address or f"10.0.0.{self.count}")
        machine.verb("boot", machine.address, *([] if servers else ["--no-servers"]))
        return machine

    def boot_all(self, *names, servers=True, prefix="10.0.0."):
        """With the prefix "fd00::", the machines have only IPv6."""
        addresses = [f"{prefix}{self.count + 1 + i}" for i in range(len(names))]
        with concurrent.futures.ThreadPoolExecutor(2 * os.cpu_count()) as pool:
            machines = [Machine(self.dir, name, address) for name, address in zip(names, addresses)]
            list(pool.map(lambda m: m.verb("boot", m.address, *([] if servers else ["--no-servers"])), machines))
        self.count += len(names)
        return machines
