"""`stead demo rkt`, with and without a virtual machine."""
import os
import pathlib
import shutil
import subprocess

import pytest

from harness.ring import program
from harness.rkt import why_no_pods
from harness.vm import kernel, why_no_vms


def demo(guest_kernel):
    if why_no_pods() or not shutil.which("swtpm"):
        pytest.skip(why_no_pods() or "swtpm is not there")
    done = subprocess.run([program("stead"), "demo", "rkt"], stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=600,
                          env={**os.environ, "PEER_KERNEL": str(guest_kernel)})
    assert done.returncode == 0 and "line 2 was changed" in done.stdout, done.stdout + done.stderr
    return done.stdout


@pytest.mark.vm
def test_the_demo_boots_another_kernel():
    if why_no_vms():
        pytest.skip(why_no_vms())
    said = demo(kernel())
    assert f": Linux {pathlib.Path(kernel()).name.removeprefix('vmlinuz-')}, boot " in said and "exit status 7" in said


@pytest.mark.vm
def test_without_a_kernel_the_demo_says_what_it_leaves_out():
    if any(pathlib.Path("/boot").glob("vmlinuz-*")) or why_no_vms():
        pytest.skip(why_no_vms() or "/boot has a kernel")
    assert "PEER_KERNEL names none: this scene is left out" in demo("")
