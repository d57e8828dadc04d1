"""What the servers under test have in common: a process, its log, and a folder that goes with it."""
import os
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile

START_TIMEOUT_S = 60
STOP_TIMEOUT_S = 60
# Real disk: /tmp may be memory, where an fdatasync means nothing, and overlayfs may keep no upper layer.
SCRATCH = os.environ.get("STEAD_SCRATCH", "/var/tmp")


def scratch_dir(name):
    return pathlib.Path(tempfile.mkdtemp(prefix=f"stead-{name}-", dir=SCRATCH))


def memory_kib(pid, field):
    """A field of the process's status, such as VmRSS, its peak VmHWM, or RssAnon, which leaves out mapped files."""
    return int(re.search(rf"^{field}:\s*(\d+)", pathlib.Path(f"/proc/{pid}/status").read_text(), re.M)[1])


class Process:
    """start() waits until it serves; kill() is kill -9; data stays until remove().

    A subclass has dir, log_path, spawn(), wait_ready(timeout) and close_clients()."""

    process = None
    _log_start = 0

    @property
    def pid(self):
        return self.process.pid

    @property
    def log(self):
        return self.log_path.read_text(errors="replace") if self.log_path.exists() else ""

    def fresh_log(self):
        """What was logged since the last start."""
        with open(self.log_path, "rb") as f:
            f.seek(self._log_start)
            return f.read().decode(errors="replace")

    def start(self, timeout=START_TIMEOUT_S):
        self.spawn()
        self.wait_ready(timeout)
        return self

    def alive(self):
        return self.process is not None and self.process.poll() is None

    @property
    def exit_status(self):
        return self.process.returncode

    def _end(self, sig):
        self.close_clients()
        if not self.alive():
            return self.process and self.process.returncode
        self.process.send_signal(sig)
        try:
            return self.process.wait(STOP_TIMEOUT_S)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()
            raise AssertionError(f"{self.process.args[0]} did not end {STOP_TIMEOUT_S} s after {sig}") from None

    def stop(self):
        """SIGTERM; the exit status."""
        return self._end(signal.SIGTERM)

    def kill(self):
        """kill -9."""
        return self._end(signal.SIGKILL)

    def remove(self):
        """Ends it and its data. What a sanitizer said in its life is raised here."""
        self.kill()
        found = re.search(r"^.*(Sanitizer|runtime error:).*$", self.log, re.M)
        said = self.log[found.start():][:4000] if found else None
        shutil.rmtree(self.dir, ignore_errors=True)
        assert not said, said

    def __enter__(self):
        return self

    def __exit__(self, *exc):
        self.remove()
