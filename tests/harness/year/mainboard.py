"""The TPM and the firmware of a throw-away machine. Every boot waits for the firmware, also one that the machine begins by itself."""
import contextlib
import dataclasses
import hashlib
import re
import socketserver
import threading

from harness.life.site import Host
from harness.swtpm import Swtpm
from harness.year.history import Boot, Life

TPM, FIRMWARE = "var/lib/tpm.sock", "var/lib/firmware.sock"
STARTS = "opt/live/starts"  # Each pod appends its host name to this file, which has the pod's UUID.
# The firmware closes the connection when it has measured the boot. A shutdown ends with TPM2_Shutdown, as the kernel's does.
UNIT = f"""[Unit]
DefaultDependencies=no
After=local-fs.target
Before=sysinit.target shutdown.target
Conflicts=shutdown.target
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=python3 -S -c "import socket; s = socket.socket(socket.AF_UNIX); s.connect('/{FIRMWARE}'); s.recv(1)"
ExecStop=tpm2_shutdown --clear --tcti swtpm:path=/{TPM}
[Install]
WantedBy=sysinit.target
"""


@dataclasses.dataclass(frozen=True)
class System:
    """What a machine boots. It is measured like a unified kernel image."""
    firmware: int = 1
    kernel: int = 1
    approved: bool = True  # The operator has approved it, or is about to.

    @property
    def release(self) -> str:
        return f"{self.firmware}.{self.kernel}" if self.approved else ""

    def measurements(self) -> list[str]:
        kernel = f"kernel {self.kernel} {self.approved}"
        texts = {0: f"firmware {self.firmware}", 2: "cards", 4: kernel, 7: "keys", 11: kernel}
        return [f"{pcr}:sha256={hashlib.sha256(text.encode()).hexdigest()}" for pcr, text in texts.items()]


class Mainboard(contextlib.ExitStack):
    """It belongs to one installation of a running machine, and notes that machine's boots and pods in `lives`."""

    def __init__(self, host: Host, system: System) -> None:
        super().__init__()
        self.host, self.system = host, system  # The next boot is of this system.
        self.next_tpm = "new"  # The next boot finds the TPM "new", "cleared" or "kept".
        self.lives: list[Life] = []
        self.epoch = 0
        self.lock = threading.RLock()  # It guards the lives and the file STARTS.
        self.chip = self.enter_context(contextlib.ExitStack())
        boot = self.boot

        class Firmware(socketserver.BaseRequestHandler):
            def handle(self) -> None:
                boot()

        server = self.enter_context(socketserver.UnixStreamServer(str(host.root / FIRMWARE), Firmware))
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.callback(server.shutdown)
        host.sh(f"ln -s /{TPM} /etc/stead/tpm; cat >/etc/systemd/system/firmware.service; systemctl enable --now firmware", stdin=UNIT)

    @property
    def boots(self) -> list[Boot]:
        """These are the boots with the present TPM."""
        return self.lives[-1].boots

    def end_life(self) -> None:
        for life in self.lives:
            life.is_member = False

    def boot(self) -> None:
        with self.lock:
            self.collect_pods()
            if self.next_tpm == "new":
                self.chip.close()
                self.tpm = self.chip.enter_context(Swtpm())
                self.tpm.path = self.host.root / TPM
                self.tpm.start()
                self.end_life()
                self.lives.append(Life(self.host.name))
                self.epoch = 1
            else:
                self.tpm.power_cycle(orderly=False)
            if self.next_tpm == "cleared":
                self.tpm.clear()
                self.tpm.power_cycle()
                self.epoch += 1
            self.next_tpm = "kept"
            self.tpm.tool("pcrextend", *self.system.measurements())
            number = int(re.findall(rb"reset_count: (\d+)", self.tpm.tool("readclock"))[0])
            self.boots.append(Boot(self.epoch, number, self.system.release))
            self.tpm.path.chmod(0o666)  # vault's user needs it.

    def collect_pods(self) -> None:
        """Assigns the pods that have started since the last call to the last boot."""
        with self.lock, contextlib.suppress(FileNotFoundError):
            known = {pod for life in self.lives for pod in life.pods()}
            started = re.findall(r"^rkt-(\S+)\n", (self.host.root / STARTS).read_text(), re.M)
            self.boots[-1].pods |= set(started) - known
