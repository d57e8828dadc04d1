"""The same records and questions for our skydns, the original on v2 keys, and CoreDNS on v3 keys."""
import subprocess

import pytest

from compare import Comparison
from harness.ports import free_port
from harness.ring import needs
from harness.server import Server
from harness.skydns import ANSWERS, D, RECORDS, Keys, Skydns, dig
from harness.wait import until
from originals import original

pytestmark = [pytest.mark.slow, needs("skydns")]


@pytest.mark.parametrize("suite,variable,release", [("skydns answers", "PEER_SKYDNS", "2.5"), ("skydns beside CoreDNS", "PEER_COREDNS", "1.15")])
def test_answers(suite, variable, release, tmp_path):
    binary, v3, port, comparison = original(variable), variable == "PEER_COREDNS", free_port(), Comparison(suite, release)
    with Server(args=["--enable-v2=true"]) as etcd:
        keys = Keys(etcd.start(), v3)
        for name, value in RECORDS.items():
            if isinstance(value, dict):  # An invalid value fails the whole query of the originals.
                keys.put(name + D, value)
        (tmp_path / "Corefile").write_text(f"skydns.local:{port} {{\nbind 127.0.0.1\netcd {{\nendpoint {etcd.url}\n}}\n}}\n")
        flags = ["-conf", tmp_path / "Corefile"] if v3 else [*keys.flags, "-addr", f"127.0.0.1:{port}", "-nameservers", f"127.0.0.1:{free_port()}"]
        theirs, ours = subprocess.Popen([binary, *flags], stdout=subprocess.DEVNULL), Skydns(tmp_path, *keys.flags)
        try:
            ours.wait_log("following etcd")
            until(lambda: dig(port, "mx" + D).data)
            for name in sorted({row[0] for row in ANSWERS}):
                for kind in "A", "SRV", "TXT", "MX":  # CoreDNS has another default TTL.
                    both = [dig(p, name + D, kind) for p in (ours.port, port)]
                    comparison.add(f"{name} {kind}", *({"status": r.status, "answer": r.data if v3 else sorted(r.answer)} for r in both))
        finally:
            theirs.kill()
            theirs.wait()
            ours.stop()
    comparison.check()
