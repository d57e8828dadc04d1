"""A virtual machine with real firmware, which boots releases."""
import json
import subprocess
import time

from .ring import program

WAIT_S = 1800
WEB = "http://10.0.0.254"


class Machine:
    """For each release, `trees` has the files by which it differs, and `flags` more options of its build."""

    def __init__(self, top, trees, flags=None):
        self.top, self.dir, self.trees, self.flags = top, top / "vms", trees, flags or {}
        self.name = "m"
        self.seen = 0

    def vms(self, verb, *words):
        done = subprocess.run([program("stead-demo-vms"), verb, self.dir, *words], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        assert done.returncode == 0, done.stdout
        return done.stdout.strip()

    def sh(self, script):
        return self.vms("run", self.name, script)

    def release(self, name):
        """Makes it on first use, and returns its URL."""
        if not (self.dir / "www" / name).exists():
            (self.top / name).mkdir()
            for file, text in self.trees.get(name, {}).items():
                path = self.top / name / file
                path.parent.mkdir(parents=True, exist_ok=True)
                if file.endswith("/"):
                    path.mkdir()
                elif text.startswith("->"):
                    path.symlink_to(text[2:])
                else:
                    path.write_text(text)
                    path.chmod(0o755 if text.startswith("#!") else 0o644)
            self.vms("release", name, self.top / name, *self.flags.get(name, ()))
        return f"{WEB}/{name}"

    def install(self, name, flags=""):
        self.sh(f"stead update install {flags} {self.release(name)}")

    def console(self):
        """What it has printed since the last shutdown that a test asked for."""
        return (self.dir / "vm" / self.name / "console").read_bytes()[self.seen:].decode(errors="replace")

    def wait_for_console(self, text):
        deadline = time.monotonic() + WAIT_S
        while text not in self.console():
            assert time.monotonic() < deadline, self.console()
            time.sleep(0.5)

    def reboot(self, until=None):
        """It returns when the console shows UNTIL, or else when the machine has booted."""
        self.seen = (self.dir / "vm" / self.name / "console").stat().st_size
        if until is None:
            self.vms("reboot", self.name)
        else:
            self.sh("(sleep 1; systemctl reboot) &>/dev/null </dev/null &")
            self.wait_for_console(until)

    def start(self, until):
        self.seen = (self.dir / "vm" / self.name / "console").stat().st_size
        self.vms("start", self.name)
        self.wait_for_console(until)

    def state(self):
        own = json.loads(self.sh("stead update status --json"))["self"]
        return own["release"], own["slot"], own["phase"]
