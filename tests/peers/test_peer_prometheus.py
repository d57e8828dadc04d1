"""The alert rules under promtool, and the dashboard's queries in a Prometheus that scrapes the programs."""
import contextlib
import http.server
import json
import shutil
import subprocess
import threading
import urllib.parse

import pytest

from harness.fleet import found
from harness.machines import Machines
from harness.monitored import ALERTS, GUIDE, JOBS, alerts, dashboard_queries, issue_scraper
from harness.packaged import blocks
from harness.ports import free_port
from harness.vulcand import fetch
from harness.wait import until
from originals import original

# For each alert: the minute by which it has to fire, and series with a sample each minute. Of "A|B", the values A raise the alert,
# and the values B never do.
CASES = {
    "ServerDown": (2, {'up{job="skydns"}': "0x30|0 0 1x30"}),
    "FleetAgentDown": (10, {'up{job="fleet"}': "0x30|0x5 1x30"}),
    "FleetMachineNotReady": (10, {"stead_fleet_ready": "0x30|0x5 1x30"}),
    "FleetRoundsFailing": (10, {"stead_fleet_round_failing": "1x30|1x5 0x30"}),
    "FleetMachinesUnattested": (2, {"stead_fleet_machines_unattested": "1x30|1 1 0x30"}),
    "FleetCertificatesNotRenewed": (1, {'stead_fleet_certificate_expiry_timestamp_seconds{identity="client"}': f"{2 * 86400}x30|{4 * 86400}x30",
                                        'stead_fleet_certificate_expiry_timestamp_seconds{identity="etcd"}': f"{360 * 86400}x30|{360 * 86400}x30",
                                        "stead_fleet_certificate_ttl_seconds": f"{9 * 86400}x30|{9 * 86400}x30"}),
    "FleetAuthorityExpiring": (0, {"stead_fleet_ca_expiry_timestamp_seconds": f"{89 * 86400}x30|{91 * 86400}x30"}),
    "FleetBackupFailed": (0, {"stead_fleet_backup_failed": "1x30|0x30"}),
    "FleetBackupOld": (0, {'stead_fleet_backup_timestamp_seconds{machine="a"}': f"{-49 * 3600}x30|{-47 * 3600}x30",
                           'stead_fleet_backup_timestamp_seconds{machine="b"}': f"{-99 * 3600}x30|{-99 * 3600}x30"}),
    "EtcdAlarm": (0, {'etcd_debugging_server_alarms{alarm_type="NOSPACE"}': "1x30|0x30"}),
    "EtcdDataDamaged": (0, {"stead_data_damaged": "1x30|0x30"}),
    "EtcdDiskFull": (0, {"stead_disk_full": "1x30|0x30"}),
    "EtcdNoLeader": (1, {"etcd_server_has_leader": "0x30|0 1x30"}),
    "EtcdFrequentElections": (4, {"etcd_server_leader_changes_seen_total": "0+1x30|0 1x30"}),
    "EtcdSlowDisk": (11, {'etcd_disk_wal_fsync_duration_seconds_bucket{le="0.064"}': "0+90x30|0+100x30",
                          'etcd_disk_wal_fsync_duration_seconds_bucket{le="0.128"}': "0+90x30|0+100x30",
                          'etcd_disk_wal_fsync_duration_seconds_bucket{le="+Inf"}': "0+100x30|0+100x30"}),
    "EtcdTenantNearQuota": (0, {"stead_quota_used_bytes": "81x30|79x30", "stead_quota_limit_bytes": "100x30|100x30"}),
    "EtcdNearQuota": (0, {"etcd_mvcc_db_total_size_in_bytes": "131x30|129x30", "stead_db_overhead_bytes": "50x30|50x30",
                          "etcd_server_quota_backend_bytes": "100x30|100x30"}),
    # Of three days, 11 or 13 hours are left. Of a year, 13 or 15 days are.
    "EtcdCertificateExpiring": (1, {'stead_certificate_expiry_timestamp_seconds{use="peer"}': f"{11 * 3600}x30|{13 * 3600}x30",
                                    'stead_certificate_start_timestamp_seconds{use="peer"}': f"{-61 * 3600}x30|{-59 * 3600}x30"}),
    "VaultCertificateExpiring": (1, {"vault_certificate_expiry_timestamp_seconds": f"{13 * 86400}x30|{15 * 86400}x30",
                                     "vault_certificate_start_timestamp_seconds": f"{-352 * 86400}x30|{-350 * 86400}x30"}),
    "VaultSealedOrDown": (2, {'up{job="vault"}': "0x30|0 0 1x30"}),
    "VaultNoActiveNode": (1, {'vault_core_active{node="a"}': "0x30|0x30", 'vault_core_active{node="b"}': "0x30|1x30"}),
    "VaultNoFailureTolerance": (5, {"vault_autopilot_failure_tolerance": "0x30|0x30", "vault_raft_peers": "3x30|1x30"}),
    "VaultSealUnreachable": (0, {"vault_seal_unreachable_time": "9x30|0x30"}),
    "VaultStorageFull": (1, {"vault_storage_full": "1x30|0x30", "vault_storage_journal_pending": "0x30|0x30"}),
    "VaultLeasesOverdue": (10, {"vault_expire_num_overdue_leases": "2x30|0x30"}),
    "VaultStatesNearQuota": (0, {"vault_terraform_used_bytes": "81x30|79x30", "vault_terraform_quota_bytes": "100x30|100x30"}),
    "VaultAuditFailing": (1, {"vault_audit_log_request_failure": "0x30|4x30", "vault_audit_log_response_failure": "0+1x30|0x30"}),
    "SkydnsStale": (5, {"skydns_skydns_etcd_current": "0x30|0 0 1x30"}),
    "SkydnsFailingQueries": (11, {'skydns_skydns_dns_error_count_total{cause="servfail",system="stub"}': "0+6x30|0+4x30",
                                  'skydns_skydns_dns_error_count_total{cause="nxdomain",system="auth"}': "0x30|0+50x30",
                                  'skydns_skydns_dns_request_count_total{system="stub"}': "0+10x30|0+10x30",
                                  'skydns_skydns_dns_request_count_total{system="auth"}': "0+90x30|0+90x30"}),
    "VulcandStale": (5, {"vulcand_store_current": "0x30|0 0 1x30"}),
    "VulcandDegraded": (5, {'vulcand_readiness_problem{problem="failed-listener"}': "1x30|1 1 0x30"}),
    "VulcandChildReplaced": (10, {"vulcand_child_restarts_total": "0x9 1x20|3x30"}),
    "VulcandBadHosts": (0, {"vulcand_bad_hosts": "1x30|0x30"}),
    "VulcandBackendDown": (1, {'vulcand_server_up{backend="web",server="a"}': "0x30|0x30",
                               'vulcand_server_up{backend="web",server="b"}': "0x30|1x30"}),
    "VulcandFailingRequests": (11, {'vulcand_frontend_requests_total{frontend="web",code="5xx"}': "0+6x30|0+4x30",
                                    'vulcand_frontend_requests_total{frontend="web",code="4xx"}': "0+94x30|0+96x30"}),
    "VulcandCertificateExpiring": (0, {"vulcand_certificate_expiry_timestamp_seconds": f"{6 * 86400}x30|{8 * 86400}x30"}),
    "VulcandNoCertificate": (15, {"vulcand_acme_expiry_timestamp_seconds": "0x30|0 0 9999999x30"}),
    "FloatingAddressHolders": (5, {'stead_vip_held{address="x",instance="a"}': "1x9 0x20|1x9 0x20",
                                   'stead_vip_held{address="x",instance="b"}': "1x9 0x20|0x9 1x20"}),
    "FlannelNotReady": (5, {"flannel_ready": "0x30|0 0 1x30"}),
    "FlannelStale": (5, {"flannel_etcd_current": "0x30|0 0 1x30"}),
    "FlannelProblems": (10, {"flannel_problems": "1x30|1 1 0x30"}),
    "RktCriUnreadableSandboxes": (5, {"rkt_cri_sandboxes_unreadable": "1x30|1 0x30"}),
    "RktCriNearJobLimit": (5, {"rkt_cri_jobs": "900x30|900 20x30"}),
}


def promtool(*words):
    done = subprocess.run([original("PEER_PROMTOOL"), *words], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def test_promtool_accepts_the_rules_and_the_configuration_of_the_guide(tmp_path):
    assert f"{len(alerts())} rules found" in promtool("check", "rules", "--lint-fatal", ALERTS)
    for config in blocks(GUIDE, "yaml"):
        (tmp_path / "prometheus.yml").write_text(config)
        promtool("check", "config", "--syntax-only", tmp_path / "prometheus.yml")


@pytest.mark.parametrize("alert", alerts())
def test_an_alert_fires_alone_and_only_for_its_cause(alert, tmp_path):
    minute, series = CASES[alert]

    def case(side, *expected):
        """expected has pairs of a minute and the names of the alerts that fire then."""
        return {"interval": "1m",
                "input_series": [{"series": name, "values": values.split("|")[side]} for name, values in series.items()],
                "promql_expr_test": [{"expr": 'count by (alertname) (ALERTS{alertstate="firing"})', "eval_time": f"{at}m",
                                      "exp_samples": [{"labels": f'{{alertname="{name}"}}', "value": 1} for name in names]}
                                     for at, names in expected]}
    tests = [case(0, (minute, [alert]), (20, [alert])), case(1, *((at, []) for at in range(21)))]
    (tmp_path / "test.json").write_text(json.dumps({"rule_files": [str(ALERTS)], "tests": tests}))
    promtool("test", "rules", tmp_path / "test.json")


def test_a_fleet_has_two_days_for_its_first_backup(tmp_path):
    series = {"stead_fleet_backup_failed": "0x3100", "stead_fleet_backup_timestamp_seconds": f"_x3000 {50 * 3600}x100"}
    test = {"interval": "1m", "input_series": [{"series": name, "values": values} for name, values in series.items()],
            "promql_expr_test": [{"expr": f"count({alerts()['FleetBackupOld']}) or vector(0)", "eval_time": f"{hour}h",
                                  "exp_samples": [{"labels": "{}", "value": firing}]} for hour, firing in ((47, 0), (49, 1), (51, 0))]}
    (tmp_path / "test.json").write_text(json.dumps({"rule_files": [str(ALERTS)], "tests": [test]}))
    promtool("test", "rules", tmp_path / "test.json")


@contextlib.contextmanager
def relay(scrapes):
    """Serves each job's metrics at /JOB, because flanneld is in another network. Gives the port."""
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            body = scrapes[self.path[1:]]().encode()
            self.send_response(200)
            self.send_header("Content-Type", "text/plain; version=0.0.4")
            self.end_headers()
            self.wfile.write(body)

    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield server.server_port
        finally:
            server.shutdown()


def test_every_query_of_the_dashboard_has_data(tmp_path):
    binary, port = original("PEER_PROMETHEUS"), free_port()

    def values(query):
        response = fetch(port, path="/api/v1/query?" + urllib.parse.urlencode({"query": query.replace("$__rate_interval", "5m")}))
        assert response.status in (200, 503), f"{query}: {response.body}"
        return response.status == 200 and [r["value"][1] for r in json.loads(response.body)["data"]["result"] if r["value"][1] != "NaN"]

    with contextlib.ExitStack() as stack:
        target = stack.enter_context(relay({job: stack.enter_context(start(tmp_path)) for job, start in JOBS.items()}))
        jobs = [{"job_name": job, "metrics_path": f"/{job}", "static_configs": [{"targets": [f"127.0.0.1:{target}"]}]} for job in JOBS]
        config = {"global": {"scrape_interval": "3s"}, "rule_files": [str(ALERTS)], "scrape_configs": jobs}
        (tmp_path / "config").write_text(json.dumps(config))
        log = stack.enter_context(open(tmp_path / "log", "w"))
        server = stack.enter_context(subprocess.Popen([binary, f"--config.file={tmp_path}/config", f"--storage.tsdb.path={tmp_path}/data",
                                                       f"--web.listen-address=127.0.0.1:{port}"], stderr=log))
        stack.callback(server.terminate)
        until(lambda: "ready to receive" in (tmp_path / "log").read_text())
        until(lambda: values("count(sum_over_time(up[5m]) >= 2)") == [str(len(JOBS))], pause=0.5)
        assert [query for query in dashboard_queries() if not values(query)] == []
        # The test's certificate lasts for a day, and neither vulcand's backend nor its CA listens. A busy machine may add the
        # alerts that are left out.
        assert {name for name, query in alerts().items() if values(query)} - {"EtcdSlowDisk", "ServerDown", "VaultSealedOrDown"} == {
            "VulcandCertificateExpiring", "VulcandFailingRequests", "VulcandNoCertificate"}


@pytest.mark.slow
def test_prometheus_scrapes_a_fleet_as_the_guide_says():
    binary = original("PEER_PROMETHEUS")
    with Machines() as machines:
        fleet, a, _, _ = found(machines, servers="ab", options=["--services=none"])
        shutil.copy(binary, a.root / "opt/prometheus")
        issue_scraper(fleet, a)
        a.sh("cat >/etc/prometheus/prometheus.yml", stdin="global: {scrape_interval: 1s}\n" + blocks(GUIDE, "yaml")[1])
        a.sh("systemd-run -p DynamicUser=yes -p SupplementaryGroups=prometheus /opt/prometheus --web.listen-address=127.0.0.1:9090 "
             "--config.file=/etc/prometheus/prometheus.yml --storage.tsdb.path=/tmp/data")

        def query(text):
            return f"curl -sf 127.0.0.1:9090/api/v1/query --data-urlencode 'query={text}' | grep value"
        a.until(query("count(up == 1) == 7 and count(vault_core_unsealed) == 2 and sum(vault_core_active) == 1"))
        found_up = json.loads(a.sh(query("up")))["data"]["result"]
        assert sorted(f"{r['metric']['job']} {r['metric']['machine']}" for r in found_up) == [
            "etcd a", "etcd b", "fleet a", "fleet b", "fleet w", "vault a", "vault b"]
