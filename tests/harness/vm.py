"""What pods in emulated virtual machines need."""
import functools
import os
import pathlib
import subprocess

UNPACKED = pathlib.Path(__file__).resolve().parents[2] / ".cache/kernel/boot"
GUEST_TIMEOUT_S = 400

# Uses what stage1 needs of the host's kernel, in namespaces that end with it.
PROBE = """
unshare --user true
ip tuntap add tap0 mode tap
tc qdisc add dev tap0 ingress
tc filter add dev tap0 parent ffff: protocol all u32 match u8 0 0 action mirred egress redirect dev lo
"""


def kernel():
    return os.environ.get("PEER_KERNEL") or max(UNPACKED.glob("vmlinuz-*"), default=None)


@functools.cache
def why_no_vms():
    """What this machine lacks for them, or None."""
    if os.uname().machine != "x86_64":
        return "virtual machines need an x86-64 host"
    virtiofsd = any(map(os.path.exists, ("/usr/libexec/virtiofsd", "/usr/lib/qemu/virtiofsd")))
    if not (kernel() and virtiofsd and os.path.exists("/usr/bin/qemu-system-x86_64")):
        return "QEMU, virtiofsd or the guest's kernel is missing: ./dev setup test fetches them"
    tried = subprocess.run(["unshare", "--net", "sh", "-ec", PROBE], capture_output=True, text=True)
    return f"user namespaces, taps or traffic control are refused here: {tried.stderr.strip()}" if tried.returncode else None


def configure(local_config):
    (local_config / "kvm.env").write_text(f"RKT_KVM_ACCEL=tcg\nRKT_KVM_KERNEL={kernel()}\nRKT_KVM_BOOT_TIMEOUT={GUEST_TIMEOUT_S}s\n")
