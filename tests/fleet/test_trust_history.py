"""The audit of a large or old fleet, with synthetic logs.

AUDIT_MACHINES=1000 AUDIT_DAYS=365 pytest -s -k costs gives the figures in docs/formats/audit-ledger.md.
"""
import hashlib
import json
import os
import shutil
import subprocess
from pathlib import Path
from typing import Any

import pytest

import synthetic_logs
from harness.fleet import Fleet, machines_with_tpms, signed_policy
from harness.ring import program
from synthetic_logs import Log, log_of_days, policy_text, write_daily_policies, write_policy

REFUSED_KERNEL = 99
# It runs a command, and prints the seconds that have passed, its CPU time and its peak memory.
MEASURE = """import resource, subprocess, sys, time
start = time.monotonic()
done = subprocess.run(sys.argv[1:], stdout=subprocess.PIPE, text=True)
assert done.returncode == 0, done.stdout[-999:]
used = resource.getrusage(resource.RUSAGE_CHILDREN)
print(f"{time.monotonic() - start:.1f} s, {used.ru_utime + used.ru_stime:.2f} s of CPU, {used.ru_maxrss // 1024} MiB")"""


def audit(copies: Path, log: Log, acknowledged: list[str], first_line: int = 1) -> dict[str, Any]:
    shutil.rmtree(copies / "machines", ignore_errors=True)
    write_policy(copies, 1, policy_text(1, [log.name], [0], [{"machine": f"w.{'0' * 12}", "problem": problem} for problem in acknowledged]))
    (copies / "members.json").write_text(json.dumps({log.write_copy(copies, first_line): "worker"}))
    done = subprocess.run([program("stead-fleet"), "trust", "audit", "--json", copies], capture_output=True, check=False)
    return dict(json.loads(done.stdout)["machines"][0])


def test_pruning_keeps_acknowledged_problems_acknowledged(tmp_path: Path) -> None:
    log = Log("w")
    log.boot(REFUSED_KERNEL)
    for _ in range(3):
        log.start()
        log.anchor()
    log.boot(0)
    log.start()
    log.anchor()
    log.start()
    log.counter += 1
    log.anchor()
    problems = audit(tmp_path, log, [])["problems"]
    assert [problem[:16] for problem in problems] == ["the TPM's counte", "at 2020-09-13T12"]
    for first_line in range(1, len(log.lines)):
        found = audit(tmp_path, log, problems, first_line)
        assert found["problems"] == [] and set(found["acknowledged"]) <= set(problems), first_line
    assert audit(tmp_path, log, problems, 5)["acknowledged"] == problems


@pytest.mark.parametrize("clears_tpm, first_line", [(False, 2), (False, 3), (True, 1), (True, 2)])
def test_a_pruned_boots_acknowledgement_excuses_no_other(tmp_path: Path, clears_tpm: bool, first_line: int) -> None:
    log = Log("w")
    log.boot(REFUSED_KERNEL)
    log.anchor()
    log.start()
    log.start()
    if clears_tpm:
        log.boots = 0
    for kernel in REFUSED_KERNEL, 0:
        log.boot(kernel)
        log.anchor()
    first, second = audit(tmp_path, log, [])["problems"]
    assert audit(tmp_path, log, [first], first_line)["problems"] == [second]


@pytest.mark.slow
@pytest.mark.no_sanitizer(reason="its shadow memory exceeds the limit")
def test_a_release_that_many_policies_have_is_in_memory_once(tmp_path: Path) -> None:
    write_daily_policies(tmp_path, [f"w{n}" for n in range(1000)], 40)
    (tmp_path / "members.json").write_text(json.dumps({log_of_days("w7", 40).write_copy(tmp_path): "worker"}))
    report = subprocess.check_output(["prlimit", "--data=50000000", program("stead-fleet"), "trust", "audit", "--json", tmp_path])
    assert [boot["release"] for boot in json.loads(report)["machines"][0]["boots"]] == ["kernel 0", "kernel 1", "kernel 2"]


@pytest.mark.slow
def test_the_costs_of_many_machines() -> None:
    machines, days = int(os.environ.get("AUDIT_MACHINES", 40)), int(os.environ.get("AUDIT_DAYS", 30))
    with machines_with_tpms("a", certified=False) as (a,):
        a.tpm.path.chmod(0o666)
        signed_policy(a, "one", a)
        Fleet(a, "--services=none --trusted --policy policy --policy-key public --allow-unencrypted")
        shutil.copy(synthetic_logs.__file__, a.root)
        (a.root / "measure.py").write_text(MEASURE)
        a.sh(f"""systemctl stop stead-fleet; rm -rf /var/lib/stead-fleet/logs; stead etcdctl del --prefix /stead/trust/ledger/
                 systemd-run --unit=agents /usr/bin/python3 /synthetic_logs.py {machines} {days}
                 until test -e /serving; do systemctl -q is-active agents || {{ journalctl -u agents; exit 1; }}; sleep 0.2; done""")
        print(f"\n{machines} machines, {days} days")
        for step, option in ("first copy and audit", "--refresh"), ("next copy and audit", "--refresh"), ("audit", ""):
            print(f"{step}: {a.sh(f'/usr/bin/python3 /measure.py stead trust audit {option}')}")
        sizes = {part: int(a.sh(f"stead etcdctl get --prefix /stead/trust/{part}/ | wc -c")) for part in ("ledger", "checkpoints", "policies")}
        print(f"bytes in etcd: {sizes}\n{a.sh('du -sm /var/lib/stead-fleet/logs/*/')}")
        assert a.sh("stead trust audit | grep -c '^Machine'") == str(machines)
        assert sizes["ledger"] < 800 * machines + 600 * (days + 1) and sizes["checkpoints"] < 200 * machines and sizes["policies"] < 33 << 20


@pytest.mark.slow
def test_checkpoints_are_shared_while_an_old_policy_is_missing() -> None:
    with machines_with_tpms("a", certified=False) as (a,):
        a.tpm.path.chmod(0o666)
        signed_policy(a, "one", a)
        Fleet(a, "--services=none --trusted --policy policy --policy-key public --allow-unencrypted")
        a.sh("stead trust sign policy --key key; stead trust apply policy; stead trust audit --refresh; systemctl stop stead-fleet")
        oldest = min(a.root.glob("var/lib/stead-fleet/logs/policies/*"))
        digest = hashlib.sha256(oldest.read_bytes()).hexdigest()
        oldest.unlink()
        a.sh(f"stead etcdctl del /stead/trust/policies/{digest}; stead etcdctl del --prefix /stead/trust/checkpoints/")
        a.sh(f"systemctl start stead-fleet; stead rkt log record --source=test /a={'ab' * 32}")
        a.until("stead trust audit --refresh || true; stead status | grep 'an old policy is missing'")
        assert "/checkpoints/a." in a.sh("stead etcdctl get --prefix /stead/trust/checkpoints/")
