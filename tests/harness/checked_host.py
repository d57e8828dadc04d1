"""A host for `stead check` whose state a test sets up: namespaces with their own /etc, /run, /boot, /mnt, packages, processes and network.

A claim is one line, `SUBJECT | [PROPERTY |] [not] MATCHER`. Each is tried both with should and with should_not."""
import json
import os
import pathlib
import shutil
import subprocess
import tempfile

import pytest

from harness.ring import program

OWN_DIRECTORIES = ["etc", "run", "boot", "mnt", "var/lib/dpkg"]
NAMESPACES = ["unshare", "--mount", "--propagation", "private", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]
AS_ANN = "setpriv --reuid=1000 --regid=1000 --clear-groups"
TIMEOUT_S = 600
SETUP_FAILED = "The setup of the host has failed."
FILES = {
    "/etc/passwd": "root:x:0:0:root:/root:/bin/bash\nsshd:x:101:65534::/run/sshd:/usr/sbin/nologin\n"
                   "ann:x:1000:1000:Ann:/mnt/ann:/bin/sh\nbob:x:1001:50::/mnt/bob:/usr/sbin/nologin\n",
    "/etc/group": "root:x:0:\nadm:x:4:ann,bob\nstaff:x:50:ann\nann:x:1000:\nnogroup:x:65534:\n",
    "/etc/nsswitch.conf": "passwd: files\ngroup: files\nshadow: files\nhosts: files dns\n",
    "/etc/hosts": "127.0.0.1 localhost web.test\n",
    "/etc/os-release": 'ID=debian\nVERSION_ID="12"\n',
    "/etc/debian_version": "12.11\n",
    "/var/lib/dpkg/status": "".join(
        f"Package: {name}\nStatus: {status}\nMaintainer: nobody\nArchitecture: all\nVersion: {version}\nDescription: test\n\n"
        for name, status, version in [("web", "install ok installed", "1:2.4-1"), ("web-doc", "hold ok installed", "2.4.0"),
                                      ("old", "deinstall ok config-files", "0.9")]),
}


def describe(claim, negated):
    subject, *prop, matcher = (part.strip() for part in claim.split(" | "))
    verb = "should_not" if matcher.startswith("not ") != negated else "should"
    example = f"its({prop[0] if prop[0].startswith('[') else repr(prop[0])})" if prop else "it"
    return f"describe({subject}) {{ {example} {{ {verb} {matcher.removeprefix('not ')} }} }}"


def outcome(result):
    return "error" if "exception" in result else result["status"]


def failure(command, done):
    return f"exit status {done.returncode} from: {command}\n{done.stdout + done.stderr or 'It printed nothing.'}"


class CheckedHost:
    """`setup` is shell text that runs first whenever the namespaces are made. Its processes end with them."""

    def __init__(self):
        if os.geteuid() != 0 or subprocess.run([*NAMESPACES, "true"], capture_output=True).returncode:
            pytest.skip("a host of the test's own needs root and namespaces")
        self.dir = pathlib.Path(tempfile.mkdtemp(prefix="checked-host-"))
        self.dir.chmod(0o755)
        self.setup = ""
        for name in OWN_DIRECTORIES:
            (self.dir / name).mkdir(parents=True)
        for path, text in FILES.items():
            self.write(path, text)
        # Other users may not be able to reach the build directory.
        (self.dir / "mnt/bin").mkdir()
        for name in ("stead-check", "stead-runner"):
            shutil.copy(program(name), self.dir / "mnt/bin")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        shutil.rmtree(self.dir)

    def path(self, path):
        return self.dir / path.lstrip("/")

    def write(self, path, text, mode=0o644):
        file = self.path(path)
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
        file.chmod(mode)
        return file

    def mock(self, name, script):
        """Puts a shell script on the host's PATH."""
        self.write(f"/mnt/bin/{name}", f"#!/bin/sh\n{script}\n", 0o755)

    def run(self, command):
        mounts = "".join(f"mount --no-mtab --bind {self.dir / name} /{name}\n" for name in OWN_DIRECTORIES)
        environment = {**{k: v for k, v in os.environ.items() if k.endswith("SAN_OPTIONS")}, "PATH": "/mnt/bin:/usr/sbin:/usr/bin:/sbin:/bin"}
        script = (f"trap 'echo {SETUP_FAILED} >&2' EXIT\nset -e\n{mounts}ip link set lo up\ncd /mnt\n{self.setup}\n"
                  f"set +e\ntrap - EXIT\n{command}\nexit $?")
        done = subprocess.run([*NAMESPACES, "sh", "-c", script], env=environment, text=True, errors="replace", capture_output=True,
                              stdin=subprocess.DEVNULL, timeout=TIMEOUT_S)
        assert SETUP_FAILED not in done.stderr, failure(self.setup, done)
        return done

    def output(self, command):
        done = self.run(command)
        assert done.returncode == 0, failure(command, done)
        return done.stdout

    def controls(self, profile, flags="", prefix=""):
        command = f"{prefix} stead-check exec {profile} --reporter json {flags}"
        done = self.run(command)
        assert done.returncode in (0, 100, 101), failure(command, done)
        return [control for found in json.loads(done.stdout)["profiles"] for control in found["controls"]]

    def results(self, claims, **how):
        """Returns each claim with the results of it and of its opposite."""
        claims = [line.strip() for line in claims.splitlines() if line.strip()]
        self.write("/mnt/claims.rb", "".join(f"control('{i}{side}') {{ {describe(claim, side == '-')} }}\n"
                                             for i, claim in enumerate(claims) for side in "+-"))
        found = {control["id"]: control["results"] for control in self.controls("/mnt/claims.rb", **how)}
        return [(claim, *found[f"{i}+"], *found[f"{i}-"]) for i, claim in enumerate(claims)]

    def expect(self, claims, outcomes, reason="", **how):
        wrong = [f"{claim}\n    {[outcome(r) for r in results]} {results[0].get('message') or results[0].get('skip_message')}"
                 for claim, *results in self.results(claims, **how)
                 if [outcome(r) for r in results] != outcomes or any(reason not in r.get("message", r.get("skip_message", "")) for r in results)]
        assert not wrong, "\n" + "\n".join(wrong)

    def holds(self, claims, **how):
        """Each claim passes, and its opposite fails."""
        self.expect(claims, ["passed", "failed"], **how)

    def cannot_know(self, claims, reason, **how):
        """Each claim and its opposite are errors that give the reason."""
        self.expect(claims, ["error", "error"], reason, **how)

    def skips(self, claims, reason, **how):
        self.expect(claims, ["skipped", "skipped"], reason, **how)


@pytest.fixture
def host():
    with CheckedHost() as made:
        yield made
