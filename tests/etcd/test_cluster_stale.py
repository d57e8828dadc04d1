"""A follower refuses nothing because of a state whose end another member has acknowledged."""
import pytest

from harness.cluster import Cluster
from harness.marks import needs_ours
from harness.v2 import V2

pytestmark = needs_ours
ROUNDS = 60  # A follower is behind in about one of four.


@pytest.fixture(scope="module")
def members():
    with Cluster(3, args=()).start() as c:
        yield c.wait_leader(), c.followers()[0]


def test_the_id_of_a_revoked_lease_can_be_granted_again(members):
    leader, follower = members
    for _ in range(ROUNDS):
        assert follower.api.LeaseGrant(ID=7, TTL=600).ID == 7
        leader.api.LeaseRevoke(ID=7)


def test_a_v2_write_follows_a_disarmed_alarm(members):
    leader, follower = members
    client = V2(follower)
    for _ in range(ROUNDS):
        follower.api.Alarm(action="ACTIVATE", memberID=1, alarm="NOSPACE")
        assert "database space exceeded" in client.key("PUT", "/k", value="v").text
        leader.api.Alarm(action="DEACTIVATE", memberID=1, alarm="NOSPACE")
        assert client.key("PUT", "/k", value="v").status in (200, 201)
