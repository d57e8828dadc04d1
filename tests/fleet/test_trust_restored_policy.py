"""A trusted fleet goes back to an earlier backup, and then signs policies with serials that it has used before."""
import json

import pytest

from harness.fleet import Fleet, machines_with_tpms, signed_policy, wait_ready

pytestmark = pytest.mark.slow

POLICIES = "var/lib/stead-fleet/logs/policies"


def test_a_serial_that_is_used_again_replaces_no_policy_of_the_audit() -> None:
    def publish(digit: int) -> None:
        a.sh(f"stead trust allow policy sha512-{str(digit) * 64}; stead trust sign policy --key key; stead trust apply policy")
        applied.append(a.sh("cat policy"))

    with machines_with_tpms("a", certified=False) as (a,):
        a.tpm.path.chmod(0o666)
        signed_policy(a, "one", a)
        applied = [a.sh("cat policy")]
        fleet = Fleet(a, "--services=none --trusted --policy policy --policy-key public --allow-unencrypted")
        a.sh("stead trust audit --refresh; cp $(stead backup) /root/backup")
        publish(0)
        for digit in 1, 2:
            a.sh("stead leave --end-fleet")
            assert "trust policy, with the serial 1." in a.sh("stead restore /root/backup", stdin="\n".join(fleet.keys))
            wait_ready(a)
            a.sh("cp /etc/stead/trust/policy.json policy")
            publish(digit)
            a.sh("stead trust audit --refresh")
        assert [json.loads(text)["serial"] for text in applied] == [1, 2, 2, 2]
        assert sorted(path.read_text().strip() for path in (a.root / POLICIES).iterdir()) == sorted(applied)
        assert a.sh("grep -c '\"kind\":\"policy\"' /var/lib/stead-fleet/logs/ledger.jsonl") == "4"
