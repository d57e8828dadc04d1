"""vault counts the use of etcd's quota as etcd does, and can be sealed when others have used it up."""
import os

import pytest

from harness.api import op_put
from harness.server import Server
from harness.vault_nodes import active


@pytest.mark.slow
def test_the_index_of_other_keys_does_not_stop_writes(join):
    quota = 4 << 20
    with Server(args=[f"--quota-backend-bytes={quota}"]) as etcd:
        etcd.start()
        for _ in range(40):
            etcd.api.txn(then=[op_put(os.urandom(400), b"") for _ in range(128)])
        assert etcd.restart().api.Status().dbSizeInUse > quota
        c = join(etcd.url).client
        c.must(c.write("cubbyhole/x", a="a" * 70000))


@pytest.mark.parametrize("uses", [0, 1])
def test_during_an_alarm_a_revocation_says_what_to_do_and_sealing_works(etcd, join, uses):
    node = join()
    c = node.client
    node.policy("seal", 'path "sys/seal" { capabilities = ["update", "sudo"] }')
    operator, leaked = (node.token(policy, num_uses=uses)["client_token"] for policy in ("seal", "default"))
    alarm = dict(alarm="NOSPACE", memberID=etcd.api.Status().header.member_id)
    etcd.api.Alarm(action="ACTIVATE", **alarm)
    for refusal in c.write("auth/token/revoke", token=leaked), c.write("sys/leases/revoke-prefix/auth/token/create"):
        assert refusal.status == 500 and "etcdctl alarm disarm" in refusal.errors[0]
    assert c.write("sys/seal", by=leaked).status == 403
    assert c.write("sys/seal", by=operator).status == 204
    assert c.read("sys/seal-status").json["sealed"]
    assert etcd.api.Alarm(action="GET").alarms

    etcd.api.Alarm(action="DEACTIVATE", **alarm)
    active(node.unseal())
    c.must(c.write("auth/token/revoke", token=leaked))
