"""Attestation between one server and one worker. test_trust_fleet.py has the other cases, which are slow."""
import re

from harness.fleet import Fleet, machines_with_tpms, refusal, wait_problem, wait_ready

CLIENT = "/etc/stead/pki/client.pem"
RENEW = f"rm -f {CLIENT}; systemctl reset-failed; systemctl restart stead-fleet"  # Its next round might be ten seconds away.


def test_a_worker_joins_by_a_quote_and_is_renewed_only_while_it_fits():
    def admit_worker(release):
        policy = w.sh(f"cat >policy; stead trust learn policy --release {release} >&2; cat policy", stdin=a.sh("cat policy"))
        a.sh("cat >policy; stead trust sign policy --key key; stead trust apply policy --key public", stdin=policy)

    with machines_with_tpms("a", "w", certified=False) as (a, w):
        w.tpm.lock_out()  # No key of stead's has a password, so that makes no difference.
        fleet = Fleet(a, "--services=none")
        a.sh("""openssl genpkey -algorithm EC -pkeyopt group:P-256 -out key; openssl pkey -in key -pubout -out public
                stead trust learn policy --role server --release one""")
        admit_worker("one")
        w.sh(a.sh("stead token --tpm"))
        w.sh(RENEW)
        wait_ready(w)
        a.until("stead trust machines | grep '^w .*Z  one$'")
        w.sh(f"test -e {CLIENT}")

        for command in "stead backup", "stead repair":
            a.sh(f"stead etcdctl del /stead/trust/policy; {command}")
            assert a.sh("stead etcdctl get --print-value-only /stead/trust/policy") == a.sh("cat policy")

        w.tpm.measure(4, b"another kernel")
        w.sh(RENEW)
        wait_problem(w, "PCR 4 is")
        fleet.vault(a, "operator seal")
        wait_problem(w, "vault is sealed")
        assert re.search("w: is not attested: .*PCR 4 is", a.sh("stead status", status=2))
        assert "not attested" in refusal(w, "stead ready")
        fleet.unseal(a)
        w.sh(f"stead ready --to-stop; test ! -e {CLIENT}")

        admit_worker("two")
        w.sh(RENEW)
        wait_ready(w)
        a.until("stead trust machines | grep '^w .*Z  two$'")
        w.sh(f"test -e {CLIENT}")
