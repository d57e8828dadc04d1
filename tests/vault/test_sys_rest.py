"""The rest of sys/: what a server says of itself, what it is told to bound, and to whom."""
import concurrent.futures
import http.client
import json
import os
import pathlib
import re
import subprocess
import time

import pytest

from harness.ports import free_ports
from harness.vault import b64, inherited_environment, vault_binary
from harness.wait import PATIENCE_S, lasts


def names(rows):
    return {row["Name"]: row for row in rows}


# ---- metrics ----------------------------------------------------------------------------------


def test_metrics_count_what_happened(fresh):
    c = fresh.client
    fresh.mount("kv", "kv")
    before = c.must(c.read("sys/metrics"), 200).json
    for i in range(7):
        c.must(c.write(f"kv/{i}", a=1))
    after = c.must(c.read("sys/metrics"), 200).json
    assert set(after) == {"Timestamp", "Gauges", "Points", "Counters", "Samples"}
    was, now = names(before["Samples"]), names(after["Samples"])
    handled = "vault.core.handle_request"
    assert now[handled]["Count"] - was[handled]["Count"] == 8  # the seven, and the first question
    assert now["vault.barrier.put"]["Count"] - was["vault.barrier.put"]["Count"] == 7
    assert now[handled]["Min"] <= now[handled]["Mean"] <= now[handled]["Max"]
    gauges = names(after["Gauges"])
    assert gauges["vault.core.unsealed"]["Value"] == 1
    assert gauges["vault.core.in_flight_requests"]["Value"] == 1
    assert gauges["vault.runtime.resident_bytes"]["Value"] > 0


def test_prometheus_text_is_what_its_parser_expects(fresh):
    c = fresh.client
    r = c.must(c.read("sys/metrics", format="prometheus"), 200)
    assert r.headers["Content-Type"].startswith("text/plain; version=0.0.4")
    types, values = {}, {}
    for line in r.text.splitlines():
        if line.startswith("# TYPE "):
            _, _, name, kind = line.split(" ")
            assert name not in types
            types[name] = kind
        else:
            name, value = line.split(" ")
            name = name.partition("{")[0]
            values[name] = float(value)
            assert name in types or name.rsplit("_", 1)[0] in types
    assert types["vault_core_handle_request"] == "summary"
    assert values["vault_core_handle_request_count"] >= 1
    assert values["vault_core_unsealed"] == 1
    assert c.read("sys/metrics", format="yaml").status == 400


def test_metrics_need_a_token_but_where_the_listener_says_otherwise(new_vault):
    (open_port,) = free_ports(1)
    second = (f'listener "tcp" {{ address = "127.0.0.1:{open_port}" tls_disable = true\n'
              'telemetry { unauthenticated_metrics_access = true } }')
    v = new_vault(settings=second).start().init_and_unseal()
    with v.new_client("") as c:
        assert c.read("sys/metrics").status == 403
    v.port = open_port
    with v.new_client("") as c:
        assert c.read("sys/metrics").status == 200
        assert c.read("sys/host-info").status == 403


def test_leases_are_counted(fresh):
    c = fresh.client
    for _ in range(3):
        fresh.token("default", ttl="1h")
    gauges = names(c.read("sys/metrics").json["Gauges"])
    assert gauges["vault.expire.num_leases"]["Value"] == 3
    assert c.read("sys/internal/counters/tokens").data["counters"]["service_tokens"]["total"] == 4


def test_refused_requests_and_audit_failures_are_counted(fresh):
    c = fresh.client
    c.must(c.write("sys/quotas/rate-limit/all", rate=1, interval="1h", path="sys/host-info"))
    c.read("sys/host-info")
    assert c.read("sys/host-info").status == 429
    counters = names(c.read("sys/metrics").json["Counters"])
    assert counters["vault.quota.rate_limit.violation"]["Count"] == 1


# ---- what it says of itself ----------------------------------------------------------------------


def test_in_flight_shows_the_question_itself(vault, root):
    (one,) = root.read("sys/in-flight-req").json.values()
    assert one["request_path"] == "/v1/sys/in-flight-req"
    assert one["request_method"] == "GET"
    assert one["client_remote_address"].startswith("127.0.0.1:")


def test_host_info_has_its_parts(root):
    d = root.read("sys/host-info").data
    assert d["cpu"] and d["cpu_times"][0]["cpu"] == "cpu0"
    assert d["memory"]["total"] > d["memory"]["used"] > 0
    assert d["host"]["os"] == "linux" and d["host"]["uptime"] > 0


def test_version_history_keeps_the_first_time(fresh):
    first = fresh.client.list("sys/version-history").data
    assert first["keys"] == ["2.0.1"]
    info = first["key_info"]["2.0.1"]
    assert info["previous_version"] is None and info["build_date"]
    fresh.restart()
    assert fresh.client.list("sys/version-history").data == first


def test_openapi_has_each_path_of_many_mounts_once(fresh):
    for i in range(3):
        fresh.mount(f"m{i}", "transit")
    doc = json.loads(fresh.client.read("sys/internal/specs/openapi").body, object_pairs_hook=list)
    paths = [path for path, _ in dict(doc)["paths"]]
    assert paths == sorted(set(paths)) and {f"/m{i}/keys/{{name}}" for i in range(3)} < set(paths)


def test_openapi_of_one_mount_has_defaults_and_older_names(root):
    paths = root.read("sys/internal/specs/openapi", mount="auth/token/").json["paths"]
    assert all(path.startswith("/auth/token/") for path in paths)
    fields = paths["/auth/token/roles/{role_name}"]["post"]["requestBody"]["content"]["application/json"]["schema"]["properties"]
    assert fields["renewable"]["default"] is True and fields["period"]["deprecated"] and "deprecated" not in fields["token_period"]


def test_openapi_lists_the_mounts_and_their_fields(fresh):
    c = fresh.client
    fresh.mount("kv", "kv", options={"version": "2"})
    doc = c.must(c.read("sys/internal/specs/openapi"), 200).json
    assert doc["openapi"].startswith("3.0")
    health = doc["paths"]["/sys/health"]
    assert health["x-vault-unauthenticated"] and "get" in health
    assert "get" in doc["paths"]["/sys/mounts"]
    (query,) = doc["paths"]["/sys/quotas/rate-limit/"]["get"]["parameters"]
    assert query["name"] == "list" and query["required"]
    assert doc["paths"]["/sys/mounts/{path}"]["parameters"][0]["in"] == "path"
    data = [p for p in doc["paths"] if p.startswith("/kv/data/")]
    assert data and "post" in doc["paths"][data[0]]
    body = doc["paths"]["/sys/quotas/rate-limit/{name}"]["post"]["requestBody"]
    schema = body["content"]["application/json"]["schema"]["properties"]
    assert schema["interval"]["format"] == "seconds"
    assert "/sys/raw/{path}" not in doc["paths"]  # the settings do not allow it
    with fresh.new_client("") as nobody, fresh.new_client("no-such-token") as wrong:
        assert nobody.read("sys/internal/specs/openapi").json["paths"] == {}
        assert wrong.read("sys/internal/specs/openapi").status == 403


def test_counters_that_are_not_kept_say_nothing(root):
    assert root.read("sys/internal/counters/activity").status == 204
    assert root.read("sys/internal/counters/config").data["enabled"] == "disable"
    assert root.write("sys/internal/counters/config", enabled="enable").status == 400
    assert root.read("sys/internal/counters/entities").data["counters"]["entities"]["total"] == 0
    assert root.read("sys/internal/counters/requests").data["counters"][0]["total"] > 0
    assert root.read("sys/experiments").data == {"available": [], "enabled": []}


def test_catalog_by_type(root):
    d = root.read("sys/plugins/catalog").data
    assert {"auth", "database", "secret", "detailed"} == set(d)
    assert "kv" in root.list("sys/plugins/catalog/secret").data["keys"]
    assert root.read("sys/plugins/catalog/auth/userpass").data["builtin"] is True
    r = root.write("sys/plugins/catalog/secret/mine", command="mine", sha256="00")
    assert r.status == 400 and "built into this server" in r.errors[0]


def test_it_can_be_asked_and_told_while_it_works(fresh):
    """Whoever looks at others' requests, and changes what all of them go through, disturbs none."""
    fresh.mount("kv", "kv")
    end = time.monotonic() + 1.5

    def repeat(work):
        with fresh.new_client() as c:
            n = 0
            while not n or time.monotonic() < end:
                work(c, n)
                n += 1

    def store(c, n):
        c.must(c.write(f"kv/{n % 7}", n=n))
        c.must(c.read(f"kv/{n % 7}", headers={"Origin": "https://a"}), 200)

    def look(c, n):
        assert c.must(c.read("sys/in-flight-req"), 200).json
        c.must(c.read("sys/metrics"), 200)

    def tell(c, n):
        c.must(c.write("sys/config/cors", allowed_origins=["https://a"]))
        c.must(c.write("sys/quotas/rate-limit/all", rate=1000000 + n))
        c.must(c.write("sys/loggers", level="warn" if n % 2 else "info"))
        c.must(c.delete("sys/quotas/rate-limit/all"))
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        done = [pool.submit(repeat, w) for w in (store, store, store, look, look, tell, tell)]
        for d in done:
            d.result()


# ---- rate limits -----------------------------------------------------------------------------------


def test_a_mounts_rate_limit_holds_for_it_alone(fresh):
    c = fresh.client
    fresh.mount("kv", "kv")
    c.must(c.write("sys/quotas/rate-limit/kv", rate=3, interval="1h", path="kv"))
    assert c.read("sys/quotas/rate-limit/kv").data == {
        "name": "kv", "type": "rate-limit", "role": "", "path": "kv/", "rate": 3,
        "interval": 3600, "block_interval": 0, "group_by": "ip", "inheritable": False, "secondary_rate": 0}
    assert [c.read("kv/a").status for _ in range(5)] == [404, 404, 404, 429, 429]
    refused = c.read("kv/a")
    assert refused.errors == ['request path "kv/a": rate limit quota exceeded']
    assert 3590 <= int(refused.headers["Retry-After"]) <= 3600
    assert refused.headers["X-Ratelimit-Limit"] == "3"
    assert refused.headers["X-Ratelimit-Remaining"] == "0"
    assert c.read("sys/mounts").status == 200
    fresh.restart()  # counts are not kept, rules are
    c = fresh.client
    assert [c.read("kv/a").status for _ in range(4)] == [404, 404, 404, 429]


def test_the_closest_rule_counts(fresh):
    c = fresh.client
    fresh.mount("kv", "kv")
    c.must(c.write("sys/quotas/rate-limit/mount", rate=1, interval="1h", path="kv/"))
    c.must(c.write("sys/quotas/rate-limit/one", rate=2, interval="1h", path="kv/one"))
    c.must(c.write("sys/quotas/rate-limit/some", rate=3, interval="1h", path="kv/o*"))
    assert [c.read("kv/one").status for _ in range(3)] == [404, 404, 429]
    assert [c.read("kv/other").status for _ in range(4)] == [404, 404, 404, 429]
    assert [c.read("kv/x").status for _ in range(2)] == [404, 429]
    r = c.write("sys/quotas/rate-limit/bad", rate=1, path="nowhere/x")
    assert r.status == 400 and r.errors == ['invalid mount path "nowhere/x"']


def test_the_limit_holds_for_requests_at_the_same_time(fresh):
    c = fresh.client
    fresh.mount("kv", "kv")
    c.must(c.write("sys/quotas/rate-limit/kv", rate=20, interval="1h", path="kv"))

    def ask(_):
        with fresh.new_client() as mine:
            return [mine.read("kv/a").status for _ in range(10)]
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        got = sum(pool.map(ask, range(8)), [])
    assert got.count(404) == 20 and got.count(429) == 60


def test_a_refused_request_spends_no_use_of_the_token(fresh):
    c = fresh.client
    t = fresh.token("root", num_uses=2)["client_token"]
    c.must(c.write("sys/quotas/rate-limit/one", rate=1, interval="1s", block_interval="1s",
                   path="sys/experiments"))
    began = time.time()
    assert c.read("sys/experiments", by=t).status == 200
    statuses = []

    def is_refused():
        statuses.append(c.read("sys/experiments", by=t).status)
        return statuses[-1] == 429
    lasts(is_refused, 1, began)
    assert statuses[-1] == 200
    assert c.read("sys/mounts", by=t).status == 403


def test_refused_requests_are_audited_on_request(fresh):
    c = fresh.client
    log = fresh.dir / "audit.log"
    c.must(c.write("sys/audit/file", type="file", options={"file_path": str(log)}))
    c.must(c.write("sys/quotas/rate-limit/one", rate=1, interval="1h", path="sys/experiments"))
    c.read("sys/experiments")
    c.read("sys/experiments")
    assert "rate limit quota exceeded" not in log.read_text()
    c.must(c.write("sys/quotas/config", enable_rate_limit_audit_logging=True))
    assert c.read("sys/experiments").status == 429
    entries = [json.loads(line) for line in log.read_text().splitlines()]
    (one,) = [e for e in entries if "rate limit quota exceeded" in e.get("error", "")]
    assert one["request"]["path"] == "sys/experiments"


# ---- pages of other origins ------------------------------------------------------------------------


def test_cors_from_off_to_on_and_after_a_restart(fresh):
    c = fresh.client
    origin = {"Origin": "https://app.example"}
    assert c.raw("OPTIONS", "/v1/sys/health", headers=origin).status == 405
    assert c.read("sys/config/cors").data == {"enabled": False}
    c.must(c.write("sys/config/cors", allowed_origins=["https://app.example"]))
    assert c.read("sys/config/cors").json["enabled"] is True  # old clients read it at the top
    for _ in range(2):
        ok = c.read("kv/nothing", headers=origin)
        assert ok.headers["Access-Control-Allow-Origin"] == "https://app.example"
        assert c.read("sys/health", headers={"Origin": "https://evil"}).status == 403
        pre = c.raw("OPTIONS", "/v1/kv/a", headers={
            **origin, "Access-Control-Request-Method": "PUT"})
        assert pre.status == 200 and not pre.body
        assert "LIST" in pre.headers["Access-Control-Allow-Methods"]
        assert "X-Vault-Token" in pre.headers["Access-Control-Allow-Headers"]
        fresh.restart()
        c = fresh.client


def test_a_damaged_setting_does_not_keep_the_server_shut(new_vault):
    v = new_vault(settings="raw_storage_endpoint = true").start().init_and_unseal()
    c = v.client
    for path in ("sys/quotas", "sys/config/cors"):
        c.must(c.write(f"sys/raw/{path}", value="no json"))
    v.restart()
    assert v.fresh_log().count("settings cannot be read and are not in force") == 2
    c = v.client
    for path in ("sys/quotas", "sys/config/cors"):
        c.must(c.delete(f"sys/raw/{path}"))
    assert c.read("sys/config/cors").data == {"enabled": False}


# ---- settings that are kept ------------------------------------------------------------------------


def test_password_policies_make_passwords(root, name):
    text = 'length = 24\nrule "charset" { charset = "abc" min-chars = 1 }\n' \
           'rule "charset" { charset = "0123" min-chars = 4 }'
    root.must(root.write(f"sys/policies/password/{name}", policy=b64(text)))
    assert root.read(f"sys/policies/password/{name}").data == {"policy": text}
    made = {root.read(f"sys/policies/password/{name}/generate").data["password"]
            for _ in range(10)}
    assert len(made) == 10
    for p in made:
        assert len(p) == 24 and set(p) <= set("abc0123") and sum(x in "0123" for x in p) >= 4
    assert name in root.list("sys/policies/password").data["keys"]
    root.must(root.delete(f"sys/policies/password/{name}"))
    assert root.read(f"sys/policies/password/{name}").status == 404
    assert root.read(f"sys/policies/password/{name}/generate").status == 400


def test_raw_reads_what_the_barrier_hides(new_vault):
    v = new_vault(settings="raw_storage_endpoint = true").start().init_and_unseal()
    c = v.client
    v.mount("kv", "kv")
    c.must(c.write("kv/a", secret="x"))
    (uuid,) = c.list("sys/raw/logical").data["keys"]
    assert c.list(f"sys/raw/logical/{uuid}").data["keys"] == ["data/"]
    assert json.loads(c.read(f"sys/raw/logical/{uuid}data/a").data["value"]) == {"secret": "x"}
    c.must(c.delete(f"sys/raw/logical/{uuid}data/a"))
    assert c.read("kv/a").status == 404
    v.policy("reader", 'path "sys/raw/*" { capabilities = ["read", "list"] }')
    t = v.token("reader")["client_token"]
    assert c.list("sys/raw/logical", by=t).status == 403  # takes sudo


def test_raw_is_not_there_unless_allowed(root):
    assert root.list("sys/raw").status == 404
    assert root.read("sys/raw/core/mounts").errors == ["1 error occurred:\n\t* unsupported path\n\n"]


def test_the_logs_level_takes_effect(fresh):
    c = fresh.client
    fresh.policy("none", 'path "x" { capabilities = ["read"] }')
    t = fresh.token("none")["client_token"]

    def denied_is_logged(path):
        assert c.read(path, by=t).status == 403
        return path in fresh.log
    assert denied_is_logged("nowhere/one")
    c.must(c.write("sys/loggers", level="error"))
    assert not denied_is_logged("nowhere/two")
    c.must(c.delete("sys/loggers"))
    assert denied_is_logged("nowhere/three")


def test_each_component_of_the_log_has_a_level(fresh):
    c = fresh.client
    source = pathlib.Path(__file__).parents[2] / "src/vault"
    named = {m for p in source.rglob("*.c") if not p.name.startswith(("test_", "fuzz_"))
             for m in re.findall(r'\blog_(?:debug|info|warn|error)\(\s*"(\w+)"', p.read_text())}
    assert set(c.read("sys/loggers").data) == named
    c.must(c.write("sys/loggers/policy", level="error"))
    assert c.read("sys/loggers/policy").data == {"policy": "error"}
    assert c.read("sys/loggers/core").data == {"core": "info"}
    fresh.policy("none", 'path "x" { capabilities = ["read"] }')
    t = fresh.token("none")["client_token"]
    assert c.read("nowhere/one", by=t).status == 403 and "nowhere/one" not in fresh.log
    c.must(c.delete("sys/loggers/policy"))
    assert c.read("nowhere/two", by=t).status == 403 and "nowhere/two" in fresh.log


# ---- the log as it is written ------------------------------------------------------------------------


def listen(v, query=""):
    """An open answer of sys/monitor."""
    h = http.client.HTTPConnection("127.0.0.1", v.port, timeout=20)
    h.request("GET", "/v1/sys/monitor" + query, headers={"X-Vault-Token": v.root_token})
    return h, h.getresponse()


def test_the_log_can_be_listened_to(fresh):
    h, answer = listen(fresh, "?log_format=json")
    assert answer.status == 200
    fresh.policy("none", 'path "x" { capabilities = ["read"] }')
    t = fresh.token("none")["client_token"]
    for i in range(3):
        fresh.client.read(f"nowhere/{i}", by=t)
        line = json.loads(answer.readline())
        assert line["caller"] == "policy" and line["path"] == f"nowhere/{i}"
    h.close()


def test_the_command_line_prints_the_log(fresh):
    fresh.policy("none", 'path "x" { capabilities = ["read"] }')
    t = fresh.token("none")["client_token"]
    with subprocess.Popen([vault_binary(), "monitor"], text=True, stdout=subprocess.PIPE,
                          env={**inherited_environment(), "VAULT_ADDR": fresh.url,
                               "VAULT_TOKEN": fresh.root_token}) as p:
        os.set_blocking(p.stdout.fileno(), False)
        deadline = time.monotonic() + PATIENCE_S
        line = ""
        while not line and time.monotonic() < deadline:
            fresh.client.read("nowhere/cli", by=t)  # denied, and logged
            time.sleep(0.05)
            line = p.stdout.readline()
        p.terminate()
    assert "caller=policy" in line and "nowhere/cli" in line


@pytest.mark.slow
def test_who_listens_goes_with_the_server_and_its_keys(fresh):
    _, sealed = listen(fresh)
    fresh.seal()
    sealed.read()  # to its end
    fresh.unseal()
    _, stopped = listen(fresh)
    assert fresh.stop() == 0
    stopped.read()  # whole, to its last chunk: it would raise


def test_listeners_are_bounded(fresh):
    open_ones = [listen(fresh) for _ in range(16)]
    assert all(a.status == 200 for _, a in open_ones)
    h, refused = listen(fresh)
    assert refused.status == 503
    for one, _ in open_ones:
        one.close()
    deadline = time.monotonic() + PATIENCE_S
    while listen(fresh)[1].status != 200:  # they are noticed to be gone
        assert time.monotonic() < deadline


@pytest.mark.parametrize("path", ["config/cors", "config/ui/headers/x", "plugins/catalog/auth/x"])
def test_sudo_is_asked_for(vault, root, name, path):
    vault.policy(name, 'path "sys/*" { capabilities = ["create", "read", "update", "list"] }')
    t = vault.token(name)["client_token"]
    assert root.read(f"sys/{path}", by=t).status == 403
    vault.policy(name, 'path "sys/*" { capabilities = ["read", "sudo"] }')
    assert root.read(f"sys/{path}", by=t).status in (200, 404)


# ---- rate limits by role -----------------------------------------------------------------------------


def test_a_role_has_a_limit_of_its_own(fresh):
    c = fresh.client
    c.must(c.write("sys/auth/approle", type="approle"))
    ids = {}
    for role in ("busy", "other"):
        c.must(c.write(f"auth/approle/role/{role}", bind_secret_id=False,
                       secret_id_bound_cidrs="127.0.0.0/8"))
        ids[role] = c.read(f"auth/approle/role/{role}/role-id").data["role_id"]

    def login(role):
        return c.write("auth/approle/login", role_id=ids.get(role, "x"), by="").status
    c.must(c.write("sys/quotas/rate-limit/busy", path="auth/approle", role="busy", rate=2,
                   interval="1h"))
    assert c.read("sys/quotas/rate-limit/busy").data["role"] == "busy"
    assert [login("busy") for _ in range(4)] == [200, 200, 429, 429]
    assert [login("other") for _ in range(3)] == [200] * 3
    assert login("unknown") == 400
    assert c.read("auth/approle/role/busy").status == 200  # no login
    c.must(c.write("sys/quotas/rate-limit/all", path="auth/approle", rate=1, interval="1h"))
    assert [login("other") for _ in range(2)] == [200, 429]


@pytest.mark.parametrize("path,why", [
    ("kv", "is not a valid auth method"), ("auth/userpass", "does not use roles"),
    ("auth/userpass/login", "give its mount as path"), ("", "is not a valid auth method")])
def test_only_methods_with_roles_can_have_it(fresh, path, why):
    c = fresh.client
    fresh.mount("kv", "kv")
    c.must(c.write("sys/auth/userpass", type="userpass"))
    r = c.write("sys/quotas/rate-limit/x", path=path, role="r", rate=1)
    assert r.status == 400 and why in r.errors[0]


# ---- what it tells of itself -------------------------------------------------------------------------


def test_the_process_shows_what_a_c_program_has(fresh):
    c = fresh.client
    assert c.read("sys/pprof/cmdline").text.split("\0")[1:] == [
        "server", f"-config={fresh.config_path}"]
    assert len(c.read("sys/pprof/goroutine").text.splitlines()) > 2
    assert c.read("sys/pprof/heap").text.startswith("<malloc")
    for other in ("profile", "trace", "", "mutex"):
        r = c.read(f"sys/pprof/{other}")
        assert r.status == 400 and f"perf record -g -p {fresh.pid}" in r.errors[0]


def test_the_router_is_shown_where_the_settings_say_so(new_vault):
    v = new_vault(settings="introspection_endpoint = true").start().init_and_unseal()
    v.mount("kv", "kv")
    mount = v.client.read("sys/mounts").data["kv/"]
    for tag, key in (("root", "kv/"), ("uuid", mount["uuid"]), ("accessor", mount["accessor"]),
                     ("storage", f"logical/{mount['uuid']}/")):
        one = v.client.read(f"sys/internal/inspect/router/{tag}").data[key]
        assert (one["mount_path"], one["accessor"]) == ("kv/", mount["accessor"])
    assert v.client.read("sys/internal/inspect/router/x").status == 400


def test_one_node_of_raft(new_vault):
    v = new_vault().start().init_and_unseal()
    assert v.client.read("sys/storage/raft/configuration").status == 404
    v.stop()
    text = v.config_path.read_text().replace('storage "file"', 'storage "raft"')
    v.write_config = lambda: v.config_path.write_text(text)
    v.start().unseal()
    c = v.client
    (one,) = c.read("sys/storage/raft/configuration").data["config"]["servers"]
    assert one["leader"] and one["voter"]
    state = c.read("sys/storage/raft/autopilot/state").data
    assert state["healthy"] and state["failure_tolerance"] == 0
    assert state["voters"] == [one["node_id"]]
    assert c.read("sys/storage/raft/autopilot/configuration").data["last_contact_threshold"] == "10s"
    c.must(c.write("sys/storage/raft/autopilot/configuration", min_quorum=3,
                   dead_server_last_contact_threshold="48h"))
    told = c.read("sys/storage/raft/autopilot/configuration").data
    assert (told["min_quorum"], told["dead_server_last_contact_threshold"]) == (3, "48h0m0s")
    for path, fields, why in (
            ("remove-peer", {"server_id": one["node_id"]}, "the only node"),
            ("remove-peer", {"server_id": "x"}, 'no node of the id "x"'),
            ("join", {"leader_api_addr": "https://x"}, "this server is one node"),
            ("bootstrap/challenge", {"server_id": "x"}, "this server is one node")):
        r = c.write(f"sys/storage/raft/{path}", fields)
        assert r.status == 400 and why in r.errors[0], r


def test_absolute_paths_are_exempt_from_rate_limits_too(fresh):
    c = fresh.client
    c.must(c.write("sys/quotas/config", absolute_rate_limit_exempt_paths=["cubbyhole/free"]))
    c.must(c.write("sys/quotas/rate-limit/q", rate=1, interval="1h", path="cubbyhole"))
    assert [c.read(f"cubbyhole/{key}").status for key in ("a", "a", "free")] == [404, 429, 404]
