"""A kernel that apt has installed is approved for a whole fleet with one signature."""
import hashlib
import json
import shutil

import pytest

from harness.fleet import Fleet, machines_with_tpms, refusal, wait_ready
from harness.grub import Disk

pytestmark = pytest.mark.slow

APPLY = "stead trust sign policy --key key; stead trust apply policy --key public"
COLLECT = "stead trust collect policy"
PERMIT = "$(systemctl show -P ExecStart stead-fleet | grep -o '/[^ ]*stead-fleet' | head -1) permit-reboot"


def boot(m, disk):
    shutil.copy(disk.boot(m.tpm), m.root / "root/events")
    m.sh("cp /root/events /sys/kernel/security/tpm0/binary_bios_measurements; systemctl reset-failed; systemctl try-restart stead-fleet")


def test_one_signature_approves_what_each_machine_will_boot():
    def private_entries():
        return {r["name"]: len(r["machines"]) for r in json.loads(a.sh("cat policy"))["releases"] if "machines" in r}

    with machines_with_tpms("a", "v", "w", certified=False) as (a, v, w):
        disks, policy = {m: Disk(m.root / "boot") for m in (a, v, w)}, ""
        for m in v, w, a:
            m.sh("mount -t tmpfs none /sys/kernel; mkdir -p /sys/kernel/security/tpm0")
            boot(m, disks[m])
            policy = m.sh(f"""cat >policy; test -s policy || rm policy
                              stead trust learn policy --role {"server" if m is a else "worker"} >&2; cat policy""", stdin=policy)
        Fleet(a, "--services=none")
        a.sh(f"openssl genpkey -algorithm EC -pkeyopt group:P-256 -out key; openssl pkey -in key -pubout -out public; {APPLY}")
        for m in v, w:
            m.sh(a.sh("stead token --tpm"))
        wait_ready(a, v, w)
        assert "unchanged" in a.sh(COLLECT)

        for version in "6.1.0-10-amd64", "6.1.0-11-amd64":
            for m, disk in disks.items():
                disk.install(version)
                assert "stead trust collect" in refusal(m, PERMIT)
            kernel = hashlib.sha256((a.root / f"boot/vmlinuz-{version}").read_bytes()).hexdigest()
            assert f"{kernel},\n  for 3 of 3 machines: a, v, w" in a.sh(COLLECT)
            assert "private entries: 2" in a.sh(APPLY)
            for m, disk in disks.items():
                m.until(PERMIT)
                boot(m, disk)
                wait_ready(m)
                a.until(f"stead trust machines | grep '^{m.name} .* linux-{version}'")
        assert "removed: 2" in a.sh(COLLECT) and private_entries() == {"linux-6.1.0-11-amd64": 2}

        # What one worker has predicted is no good on another, and a refused machine predicts nothing.
        boot(w, disks[v])
        assert "PCR 8 differs" in w.sh("cat >policy; stead trust check policy", stdin=a.sh("cat policy"), status=1)
        disks[v].install("6.1.0-11-amd64")
        assert "unchanged" in a.sh(f"{COLLECT} --skip v,w")
        said = a.sh(COLLECT, status=1)
        assert "w is left out" in said and "changed files for linux-6.1.0-11-amd64" in said and "1 of 3 machines: v" in said
        disks[w].install("6.1.0-12-amd64")
        boot(w, disks[w])
        v.tpm.kill()
        said = a.sh(COLLECT, status=1)
        assert "w is left out: its present boot is refused" in said and "v is left out: attest this machine: TPM" in said
        assert private_entries() == {"linux-6.1.0-11-amd64": 3}
