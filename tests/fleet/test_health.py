"""The probes of `stead status`, and the applications that a restart waits for. The tests build on each other."""
import json

import pytest

from harness.fleet import found, refusal
from harness.machines import Machines

pytestmark = [pytest.mark.slow,
              pytest.mark.no_sanitizer(reason="beside other tests, an agent misses the deadlines of a probe that fails")]

LEASES = "grep -rl stead-probe /var/lib/cni/networks | wc -l"
# The pod listens only once the file /run/gate/open exists, which a reboot removes.
UNIT = """[Unit]
After=stead-fleet.service stead-flanneld.service
StartLimitIntervalSec=0
[Service]
ExecStartPre=mkdir -p /run/gate
ExecStart=stead announce --drain 0s --name %N.skydns.local --port 80 stead rkt run --service=%N --net=pods \\
    --volume gate,kind=host,source=/run/gate --mount volume=gate,target=/gate example.com/box -- sh -c '{}'
KillMode=mixed
Restart=always
RestartSec=5
[Install]
WantedBy=multi-user.target
"""
# It is a name server that knows no name.
UPSTREAM = """import socket
s = socket.socket(type=socket.SOCK_DGRAM)
s.bind(("", 5353))
while True:
    query, client = s.recvfrom(512)
    s.sendto(query[:2] + bytes([0x81, 0x83]) + query[4:], client)"""
WEB = "until test -e /gate/open; do /busybox sleep 0.1; done; exec /busybox httpd -f"


@pytest.fixture(scope="module")
def fleet():
    with Machines() as machines:
        yield found(machines, "a", "w", ["--services=flannel,skydns,vulcand"])


def probes(server, status):
    seen = json.loads(server.sh("stead status --json", status=status))
    return {f"{m['name']} {kind}": state for m in seen["machines"] for kind, state in m["probes"].items()}


def not_ok(server):
    return {name: state for name, state in probes(server, 1).items() if state != "ok"}


def test_probes_pass_and_leave_no_token_or_pod(fleet):
    made, a, w = fleet
    tokens = made.vault(a, "list auth/token/accessors")
    a.until("stead status")
    assert list(probes(a, 0).values()) == ["ok"] * 14
    assert made.vault(a, "list auth/token/accessors") == tokens
    assert w.sh("stead rkt list --no-legend") == ""


def test_a_firewall_that_drops_the_pods_packets_is_seen_but_holds_no_reboot(fleet):
    _, a, w = fleet
    w.sh("""nft 'table inet t { chain f { type filter hook forward priority 0; drop; }
        chain i { type filter hook input priority 0; iifname cni0 udp dport 53 drop; }; }'""")
    try:
        assert not_ok(a) == dict.fromkeys(["a packet", "a inbound", "w packet", "w inbound", "w name"], "failed")
        assert "a pod's connection to another machine fails" in w.sh("stead doctor", status=1)
        a.sh("stead ready")
    finally:
        w.sh("nft delete table inet t")


def test_pods_that_cannot_be_reached_from_outside_are_seen(fleet):
    _, a, w = fleet
    w.sh("nft 'table inet t { chain f { type filter hook forward priority 0; policy drop; ct state established accept; iifname cni0 accept; }; }'")
    try:
        assert not_ok(a) == {"a packet": "failed", "w inbound": "failed"}
    finally:
        w.sh("nft delete table inet t")


@pytest.mark.parametrize("rule, complaint", [("type filter hook forward priority 0; drop;", "connection to another machine fails"),
                                             ("type filter hook input priority 0; iifname eth0 tcp dport 2390 drop;", "TCP port 2390")])
def test_a_machine_is_not_ready_until_it_is_as_well_as_before_its_restart(fleet, rule, complaint):
    _, a, w = fleet
    a.until("stead status")
    w.sh(f"stead ready --before-restart; nft 'table inet t {{ chain c {{ {rule} }}; }}'; stead ready")
    try:
        w.sh("systemctl restart stead-skydns")
        assert complaint in refusal(w, "stead ready")
        w.sh("stead ready --before-restart; systemctl restart stead-skydns")
        assert complaint in refusal(w, "stead ready"), "a second restart must not hide it"
        w.sh("cd /var/lib/stead-fleet; cp baseline.json ports.json /root; : >baseline.json")
        assert "baseline.json is damaged" in refusal(w, "stead ready")
        w.sh("cd /var/lib/stead-fleet; stead ready --accept; cp /root/{baseline,ports}.json .")
        assert complaint in refusal(w, "stead ready")
    finally:
        w.sh("nft delete table inet t")
    w.sh("stead ready; test ! -e /var/lib/stead-fleet/baseline.json")


def test_a_listener_must_be_open_until_the_operator_accepts_that_it_is_not(fleet):
    _, a, _ = fleet
    a.sh("""stead status; nft 'table inet t { chain i { type filter hook input priority 0; iifname eth0 tcp dport { 8443, 9000 } drop; }; }'
        for port in 8443 8444; do stead vctl listener upsert -id p$port -proto http -addr 0.0.0.0:$port; done""")
    try:
        a.until("curl -s 127.0.0.1:8443; curl -s 127.0.0.1:8444")
        assert "a: another machine's connection to a port fails: w cannot reach TCP port 8443\n" in a.sh("stead status", status=1)
        a.sh("stead ready --accept; stead status")
        assert "cannot reach TCP port 9000" in refusal(a, "stead config set --timeout 8s vulcand.port 9000")
        a.until("stead status")
        a.sh("nft add rule inet t i iifname eth0 tcp dport 8444 drop")
        assert "TCP port 8444\n" in a.sh("stead doctor", status=1)
        assert "ports.json is empty" in a.sh(": >/var/lib/stead-fleet/ports.json; stead status", status=1)
    finally:
        a.sh("nft delete table inet t; rm -f /var/lib/stead-fleet/ports.json; stead vctl listener rm -id p8443; stead vctl listener rm -id p8444")


def test_a_setting_that_ends_the_forwarding_of_names_is_taken_back(fleet):
    _, a, _ = fleet
    a.sh("systemd-run -u upstream python3 -c \"$(cat)\"", stdin=UPSTREAM)
    try:
        a.sh(f"stead config set skydns.SKYDNS_NAMESERVERS {a.address}:5353")
        said = refusal(a, f"stead config set --timeout 8s skydns.SKYDNS_NAMESERVERS {a.address}:5335")
        assert "look-up of an outside name fails" in said and "no machine has it" in said
    finally:
        a.sh("systemctl stop upstream; stead config unset skydns.SKYDNS_NAMESERVERS")


def test_a_pod_is_tried_through_the_balancer(fleet):
    _, a, _ = fleet
    a.sh("nft 'table inet t { chain o { type filter hook output priority 0; meta skuid stead-vulcand tcp dport 2390 drop; }; }'")
    try:
        assert not_ok(a) == {"w inbound": "failed"}
        assert "from a: through its load balancer: 10." in a.sh("stead status", status=1)
    finally:
        a.sh("nft delete table inet t")


def test_a_machine_that_could_not_store_new_certificates_has_got_worse(fleet):
    _, a, w = fleet
    a.until("stead status")
    w.sh("stead ready --before-restart; mount --bind -o ro /etc/stead/pki /etc/stead/pki; systemctl restart stead-fleet")
    try:
        w.until("stead ready 2>&1 | grep 'has got worse since its restart: /etc/stead/pki is read-only'")
        assert "w: /etc/stead/pki is read-only for the agent" in a.sh("stead status", status=1)
    finally:
        w.sh("umount /etc/stead/pki; systemctl restart stead-fleet")
    w.until("stead ready")


def test_a_setting_that_makes_a_machine_worse_is_taken_back_everywhere(fleet):
    _, a, w = fleet
    w.sh("""mkdir /run/systemd/system/stead-skydns.service.d; cd $_
        cat >trap.sh <<'END'
nft 'add table inet t; delete table inet t'
! grep -q rcache=7 /etc/stead/skydns.env || nft 'table inet t { chain i { type filter hook input priority 0; udp dport 53 reject; }; }'
END
        printf '[Service]\\nExecStartPost=+sh %s/trap.sh' $PWD >trap.conf; systemctl daemon-reload""")
    said = refusal(a, "stead config set --timeout 8s skydns.rcache 7")
    w.sh("rm -r /run/systemd/system/stead-skydns.service.d; systemctl daemon-reload")
    assert "w is not healthy: it has got worse since its restart: a pod's look-up" in said and "no machine has it" in said
    a.sh("! grep rcache=7 /etc/stead/skydns.env; stead status")


def test_only_the_expected_answers_pass(fleet):
    made, a, _ = fleet
    made.vault(a, "secrets move secret kv")
    a.sh("""systemd-run -u other busybox httpd -f -p 8080
        nft 'table ip t { chain o { type nat hook output priority 0; tcp dport 8181 redirect to 8080; }; }'""")
    a.until("curl -s 127.0.0.1:8080")
    try:
        said = a.sh("stead doctor", status=1)
        assert "no handler for route" in said and "another response than vulcand's" in said
    finally:
        made.vault(a, "secrets move kv secret")
        a.sh("nft delete table ip t; systemctl stop other")
    a.until("stead status")


def test_the_probes_read_what_the_fleet_has_stored_and_the_agent_stores_it_again(fleet):
    made, a, _ = fleet
    name = "/skydns/local/skydns/dns/stead-probe"
    # The agent may store either again before a probe has seen it.
    a.until(f"""VAULT_TOKEN={made.root_token} stead vault kv put secret/shared/stead-probe fleet=another
        stead doctor | grep "does not have the fleet's value" """)
    a.until(f"""stead etcdctl del {name}; stead status | grep "lacks the fleet's record" """)
    a.until("stead doctor >/dev/null || :; stead status")
    fleet_id = json.loads(a.sh("cat /var/lib/stead-fleet/roster.json"))["settings"]["id"]
    assert made.vault(a, "kv get -field=fleet secret/shared/stead-probe") == fleet_id
    assert fleet_id in a.sh(f"stead etcdctl get {name}")


def test_a_backup_has_the_keys_that_vault_had_lost(fleet):
    made, a, _ = fleet
    a.sh("stead config set webhook -", stdin="http://127.0.0.1:9/hook")
    paths = "stead/config/webhook", "stead/vulcand/" + json.loads(made.vault(a, "list -format=json stead/vulcand"))[0]
    before = [made.vault(a, f"read -format=json -field=data {path}") for path in paths]
    for path in paths:
        made.vault(a, f"delete {path}")
    a.sh("stead backup")
    assert [made.vault(a, f"read -format=json -field=data {path}") for path in paths] == before
    a.sh("stead config unset webhook")


@pytest.mark.parametrize("key", ["/stead/fleet/settings", "/coreos.com/network/config"])
def test_repair_puts_a_deleted_key_back_as_status_advises(fleet, key):
    _, a, _ = fleet
    before = json.loads(a.sh(f"stead etcdctl get --print-value-only {key}"))
    a.sh(f"stead etcdctl del {key}")
    assert "Type 'stead repair' on a server" in a.until(f"stead status | grep -A 2 'no key {key}'")
    assert "again, from " in a.sh("stead repair")
    assert json.loads(a.sh(f"stead etcdctl get --print-value-only {key}")) == before
    a.until("stead status")


@pytest.mark.parametrize("prefix", ["/stead/fleet/machines/", "/stead/fleet/"])
def test_repair_puts_all_records_back_if_all_were_deleted(fleet, prefix):
    _, a, _ = fleet
    a.sh(f"stead etcdctl del --prefix {prefix}")
    a.until("stead status | grep 'stead repair'")
    assert "the record of w again" in a.sh("stead repair")
    assert "1 server and 1 worker" in a.until("stead status")


def test_a_refused_secret_a_closed_balancer_and_a_missing_pod_are_not_healthy(fleet):
    made, a, w = fleet
    policy = made.vault(a, "policy read stead-machines")
    made.vault(a, "policy write stead-machines -", stdin=policy + '\npath "secret/data/machines/w/*" { capabilities = ["deny"] }')
    a.sh("nft 'table inet t { chain i { type filter hook input priority 0; tcp dport 8181 reject with tcp reset; }; }'")
    w.sh("mv /etc/rkt/net.d/10-pods.conf /root")
    try:
        said = w.sh("stead doctor", status=1)
        assert "reading a secret fails" in said and "status 403: permission denied\n" in said
        without_pod = dict.fromkeys(["a packet", "a inbound", "w packet", "w inbound", "w name"], "unknown")
        assert not_ok(a) == {"w secret": "failed", "a balancer": "failed", "a backends": "unknown", "a ports": "failed", **without_pod}
    finally:
        made.vault(a, "policy write stead-machines -", stdin=policy)
        a.sh("nft delete table inet t")
        w.sh("mv /root/10-pods.conf /etc/rkt/net.d")
    a.until("stead status")


def test_a_reboot_waits_for_what_served_and_not_for_what_was_broken(fleet):
    _, a, w = fleet
    for name, script in ("web", WEB), ("broken", "exit 1"):
        w.sh(f"cat >/etc/systemd/system/{name}.service", stdin=UNIT.format(script))
    w.sh("""cd; mkdir image /run/gate; cp /bin/busybox image/; touch /run/gate/open
        stead rkt image build --name=example.com/box --output=box.aci image /busybox
        stead rkt fetch --insecure-options=image ./box.aci; systemctl enable --now web broken""")
    a.until("stead status | grep 'PROBLEM  w: the application broken.service keeps restarting'")
    w.until("stead ready --to-stop; grep web.service /var/lib/stead-fleet/apps.json")
    w.reboot()
    w.until("stead ready 2>&1 | grep 'waiting for the application web.service, which does not listen'")
    assert "web.service" in refusal(a, "stead upgrade --skip a --timeout 2s")
    w.sh("touch /run/gate/open; stead ready --wait 1m; busybox nslookup -type=a web.skydns.local 127.0.0.1")
    # Once the record is damaged, nobody knows that the other one was broken before the reboot too.
    w.sh("flock /run/stead-fleet/apps.lock truncate -s 0 /var/lib/stead-fleet/apps.json")
    assert "waiting for the application broken.service" in refusal(w, "stead ready")


def test_a_pod_that_the_balancer_cannot_reach_degrades_the_fleet_and_holds_its_machine(fleet):
    _, a, w = fleet
    w.sh("""systemctl disable --now broken; systemctl reset-failed; sed -i 's/--port 80/& --backend web/' /etc/systemd/system/web.service
        systemctl daemon-reload; systemctl restart web""")
    a.sh("""stead vctl backend upsert -id web; stead vctl frontend upsert -id web -b web -route 'Host("web")'""")
    a.until("stead status | grep 'backends ok'")
    w.sh("stead ready --before-restart; nft 'table inet t { chain f { type filter hook forward priority 0; tcp dport 80 drop; }; }'")
    try:
        assert not_ok(a) == {"a backends": "failed"}
        w.sh("systemctl restart stead-skydns")
        assert ":80 of the backend web" in refusal(w, "stead ready")
    finally:
        w.sh("nft delete table inet t")
    w.sh("stead ready")


def test_a_route_without_a_pod_degrades_the_fleet_while_requests_miss_it(fleet):
    _, a, w = fleet
    w.sh("systemctl stop web")
    a.until("curl -s -H 'Host: web' 127.0.0.1:8181; stead status | grep 'the backend web has no working server'")
    w.sh("systemctl start web")
    a.until("stead status")


def test_an_application_that_was_stopped_is_no_problem_but_one_that_has_failed_is(fleet):
    _, a, w = fleet
    w.sh("systemctl disable --now web broken; systemctl restart stead-skydns; stead ready --wait 1m")
    w.sh("systemd-run --unit plain stead announce --drain 0s --name p.skydns.local --address 127.0.0.1 --port 53 sleep 999")
    w.until("stead ready; grep plain /var/lib/stead-fleet/apps.json")
    w.sh("systemctl stop plain; systemctl is-failed plain")
    said = a.sh("stead status", status=None)
    assert "web.service" not in said and "plain.service" not in said
    w.sh("systemctl reset-failed; ! systemd-run --wait --unit once stead rkt run --net=none example.com/box -- false")
    assert "once.service has failed" in a.sh("stead status", status=1)
    w.sh("systemctl reset-failed")


def test_the_pod_keeps_one_address_over_a_power_cut_and_none_after_leaving(fleet):
    _, a, w = fleet
    w.poweroff()
    w.boot()
    a.until("stead status")
    assert w.sh(LEASES) == "1"
    w.sh("stead leave; test ! -e /var/lib/stead-fleet/apps.json; ! systemctl is-active stead-probe")
    assert w.sh(LEASES) == "0"


def test_a_write_fails_once_etcd_is_full(fleet):
    made, a, w = fleet
    made.join("worker", w)
    a.until("stead status")
    a.sh("echo 'quota-backend-bytes: 1' >>/etc/stead/etcd.yaml; systemctl restart stead-etcd")
    w.until("stead doctor | grep 'a write to etcd fails.*space exceeded'")
    assert "raise the quota by hand" in refusal(a, "stead config set etcd.quota-backend-bytes 3000000000")


def test_without_etcd_only_a_strategy_that_needs_it_holds_the_reboot(fleet):
    _, a, w = fleet
    permit = "/usr/libexec/stead/bin/stead-fleet permit-reboot"
    a.sh("systemctl stop stead-etcd")
    assert "rollout lock" in refusal(w, f"REBOOT_STRATEGY=etcd-lock {permit}")
    w.sh(f"REBOOT_STRATEGY=reboot {permit}")
