"""A TPM 2.0 in software, on a Unix socket. Programs take `Swtpm.path` in place of /dev/tpmrm0.

    with Swtpm().start() as tpm: ...                  # a new chip without an EK certificate, which is quick
    with Swtpm(maker().chip("a")).start() as tpm: ... # a copy of the chip "a", whose EK maker().ca_pem vouches for

It serves one connection at a time, and has no resource manager: what a program leaves loaded stays until a power cycle.
"""
import atexit
import contextlib
import functools
import hashlib
import os
import re
import shutil
import signal
import socket
import socketserver
import subprocess
import threading
import time

from .process import START_TIMEOUT_S, Process, scratch_dir
from .wait import until


def _run(*command, **options):
    done = subprocess.run([str(word) for word in command], capture_output=True, timeout=START_TIMEOUT_S, **options)
    assert done.returncode == 0, (command, done.stdout, done.stderr)
    return done.stdout


class Maker:
    """A manufacturer with a private CA. The files root_pem, issuer_pem and ca_pem (both) exist once it has made a chip."""

    def __init__(self):
        self.dir = scratch_dir("tpm-maker")
        atexit.register(shutil.rmtree, self.dir, ignore_errors=True)
        self.root_pem = self.dir / "swtpm-localca-rootca-cert.pem"
        self.issuer_pem = self.dir / "issuercert.pem"
        self.ca_pem = self.dir / "ca.pem"
        (self.dir / "ca.conf").write_text(f"statedir = {self.dir}\nsigningkey = {self.dir}/signkey.pem\n"
                                          f"issuercert = {self.issuer_pem}\ncertserial = {self.dir}/certserial\n")
        (self.dir / "ca.options").write_text("")
        (self.dir / "setup.conf").write_text(f"create_certs_tool = {shutil.which('swtpm_localca')}\n"
                                             f"create_certs_tool_config = {self.dir}/ca.conf\n"
                                             f"create_certs_tool_options = {self.dir}/ca.options\n")

    def chip(self, name):
        """The directory with the state of that chip and its ek-rsa2048.crt (DER). The first call for a name takes a second or two."""
        state = self.dir / f"chip-{name}"
        if not state.exists():
            state.mkdir()
            _run("swtpm_setup", "--tpm2", "--tpmstate", state, "--create-ek-cert", "--lock-nvram", "--pcr-banks", "sha256",
                 "--config", self.dir / "setup.conf", "--write-ek-cert-files", state)
            self.ca_pem.write_text(self.issuer_pem.read_text() + self.root_pem.read_text())
        return state


@functools.cache
def maker(name="usual"):
    """The manufacturer of that name, which all tests of a process share."""
    return Maker()


class Swtpm(Process):
    """kill() cuts the power, and start() brings it back with the PCRs at zero."""

    def __init__(self, chip=None):
        self.dir = scratch_dir("tpm")
        self.path = self.dir / "sock"
        self.log_path = self.dir / "log"
        if chip:
            shutil.copytree(chip, self.dir, dirs_exist_ok=True)

    def spawn(self):
        with open(self.log_path, "ab") as log:
            # tpm2-tools expect the control socket under this name.
            self.process = subprocess.Popen(
                ["swtpm", "socket", "--tpm2", "--tpmstate", f"dir={self.dir}", "--server", f"type=unixio,path={self.path}",
                 "--ctrl", f"type=unixio,path={self.path}.ctrl", "--flags", "not-need-init,startup-clear"],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def wait_ready(self, timeout):
        def listens():
            assert self.alive(), self.log
            with socket.socket(socket.AF_UNIX) as s:
                return s.connect_ex(str(self.path)) == 0
        until(listens, timeout)
        self.tool("getrandom", 1)

    def close_clients(self):
        """No connection outlasts a call."""

    def tool(self, name, *args):
        """Runs tpm2_NAME on this TPM, in its directory, and returns the output as bytes."""
        return _run(f"tpm2_{name}", *args, cwd=self.dir, env={**os.environ, "TPM2TOOLS_TCTI": f"swtpm:path={self.path}"})

    def pcr(self, index):
        """The 32 bytes of a register."""
        return bytes.fromhex(self.tool("pcrread", f"sha256:{index}").split(b"0x")[1].decode())

    def extend(self, index, digest):
        self.tool("pcrextend", f"{index}:sha256={digest.hex()}")

    def measure(self, index, data):
        """Extends a register by the hash of these bytes."""
        self.extend(index, hashlib.sha256(data).digest())

    def power_cycle(self, orderly=True):
        """A reboot, or a power cut: the PCRs are zero again, and resetCount rises."""
        if orderly:
            self.tool("shutdown", "-c")
        self.kill()
        return self.start()

    def clear(self):
        """What the firmware's "Clear TPM" does: the EK stays, and all that was sealed is lost."""
        self.tool("clear")

    def switch_off_sha256(self):
        self.tool("pcrallocate", "sha1:all+sha256:none")
        self.power_cycle()

    def lock_out(self):
        """What wrong passwords do, until `tpm2_dictionarylockout -c`."""
        self.tool("dictionarylockout", "--setup-parameters", "--max-tries=1", "--recovery-time=86400")
        self.tool("nvdefine", "1", "--size=1", "--index-auth=right", "--attributes=authread|authwrite")
        with contextlib.suppress(AssertionError):
            self.tool("nvread", "1", "--auth=wrong")
        assert re.search(rb"inLockout: +1", self.tool("getcap", "properties-variable"))

    def loaded(self):
        """The handles of the objects and sessions that programs have left behind."""
        return [line for kind in ("transient", "loaded-session") for line in self.tool("getcap", f"handles-{kind}").splitlines()]

    @contextlib.contextmanager
    def frozen(self):
        """It accepts connections and responds to nothing."""
        self.process.send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            self.process.send_signal(signal.SIGCONT)

    @contextlib.contextmanager
    def slowed(self, delay_s):
        """Each command takes that much longer. Gives the list of the commands so far."""
        hidden, commands = self.path.rename(self.path.with_name("slowed")), []

        def relay(client, *_):
            with socket.socket(socket.AF_UNIX) as chip, contextlib.suppress(ConnectionError):
                chip.connect(str(hidden))
                while command := client.recv(4096):
                    commands.append(command)
                    time.sleep(delay_s)
                    chip.sendall(command)
                    client.sendall(chip.recv(4096))

        with socketserver.UnixStreamServer(str(self.path), relay) as server:
            threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
            try:
                yield commands
            finally:
                server.shutdown()
                hidden.rename(self.path)
