#!/usr/bin/python3
"""A stand-in for systemctl, for guides that are typed without a booted systemd (see harness/packaged.py).

It starts and stops the services of the packages with the user and the command of their units in dist/, and waits for their
readiness as systemd does. It applies none of their sandboxing; tests/package covers that."""
import os
import pathlib
import re
import select
import signal
import socket
import subprocess
import sys

DIST = pathlib.Path(__file__).resolve().parents[2] / "dist"
LIBEXEC = "/usr/local/libexec/stead/bin"
WAIT_S = 60


def pid_file(unit):
    return pathlib.Path(f"/var/lib/{unit}.pid")


def start(unit, wait):
    settings = dict(re.findall(r"^(\w+)=(.*)", (DIST / f"{unit}.service.in").read_text(), re.M))
    address = f"stead-notify-{os.getpid()}"
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as notify, open(f"/var/log/{unit}.journal", "a") as journal:
        notify.bind("\0" + address)
        notify.settimeout(WAIT_S)
        service = subprocess.Popen(settings["ExecStart"].replace("@libexec@", LIBEXEC).split(), user=settings["User"],
                                   group=settings["User"], extra_groups=[], cwd=settings["WorkingDirectory"],
                                   umask=int(settings["UMask"], 8), env={"NOTIFY_SOCKET": "@" + address},
                                   stdin=subprocess.DEVNULL, stdout=journal, stderr=journal, start_new_session=True)
        pid_file(unit).write_text(str(service.pid))
        while wait and b"READY=1" not in notify.recv(4096):
            pass


def stop(unit):
    pid = int(pid_file(unit).read_text())
    ended = os.pidfd_open(pid)
    os.kill(pid, signal.SIGTERM)
    if not select.select([ended], [], [], WAIT_S)[0]:
        sys.exit(f"{unit} has not stopped")
    pid_file(unit).unlink()


def main(*args):
    verb, unit = (arg for arg in args if not arg.startswith("--"))
    if verb == "enable":  # only for units that the guide has written
        if not pathlib.Path("/etc/systemd/system", unit).is_file():
            sys.exit(f"there is no unit {unit}")
    elif verb not in ("start", "stop", "restart"):
        sys.exit(f"the stand-in for systemctl cannot {verb}")
    if verb in ("stop", "restart"):
        stop(unit)
    if verb in ("start", "restart"):
        start(unit, wait="--no-block" not in args)


if __name__ == "__main__":
    main(*sys.argv[1:])
