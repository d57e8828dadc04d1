"""Each metric that ours and HashiCorp's Vault share has the same type and labels, and those of public alerts and dashboards are shared."""
import pytest

from harness.vault_metrics import OPEN, live
from harness.vault_raft import RaftCluster
from harness.wait import until
from originals import START_TIMEOUT_S, VAULT_ENVIRONMENT, original

pytestmark = pytest.mark.slow

SETTINGS = 'disable_mlock = true\ncluster_name = "c"\ntelemetry {\ndisable_hostname = true\nusage_gauge_period = "5s"\n}'
USED = """audit_log_request audit_log_request_failure audit_log_response audit_log_response_failure autopilot_failure_tolerance autopilot_healthy
autopilot_node_healthy barrier_delete barrier_get barrier_list barrier_put cache_hit cache_miss core_active core_handle_login_request
core_handle_request core_in_flight_requests core_leadership_lost core_leadership_setup_failed core_locked_users core_mount_table_num_entries
core_response_status_code core_step_down core_unsealed expire_num_irrevocable_leases expire_num_leases identity_entity_alias_count
identity_entity_count policy_get_policy raft_apply raft_commitTime raft_leader_lastContact raft_state_candidate raft_state_leader
raft_storage_follower_last_heartbeat_ms raft_storage_stats_applied_index raft_storage_stats_fsm_pending route_create_kv_ route_read_kv_
runtime_alloc_bytes secret_kv_count secret_lease_creation token_count token_count_by_auth token_count_by_policy token_count_by_ttl token_create
token_create_root token_creation token_lookup token_store cache_write raft_leader_dispatchLog raft_replication_appendEntries_logs
raft_replication_appendEntries_rpc raft_replication_heartbeat""".split()
# The first keeps the form of earlier releases. The others have seal_wrapper_name only with an auto seal.
DIFFERENT = {f"vault_{name}" for name in ("barrier_estimated_encryptions", "seal_decrypt", "seal_decrypt_time", "seal_encrypt", "seal_encrypt_time")}


class OriginalCluster(RaftCluster):
    def new(self, **kw):
        node = super().new(**kw)
        node.binary, node.env = original("PEER_VAULT"), {**VAULT_ENVIRONMENT, "VAULT_API_ADDR": node.url}
        node.storage.mkdir()
        return node


def shapes(kind):
    with kind(settings=SETTINGS, listener=OPEN) as cluster:
        first = cluster.new().start(START_TIMEOUT_S).init_and_unseal()
        first.put("sys/mounts/kv", type="kv")
        second = cluster.new().start(START_TIMEOUT_S).knows(first)
        second.ask_to_join(first)
        second.client.write("sys/unseal", key=first.keys[0])
        until(lambda: list(first.members().values()) == [True, True], pause=0.5)  # Vault measures its contact only with voters.
        return live([first, second]).shapes()


def test_names_types_and_labels():
    theirs, ours = shapes(OriginalCluster), shapes(RaftCluster)
    shared = theirs.keys() & ours.keys()
    assert {f"vault_{name}" for name in USED} - shared == set()
    assert {name for name in shared if ours[name] != theirs[name]} == DIFFERENT
