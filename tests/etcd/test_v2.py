"""The v2 API on one member: beside upstream's, and what only ours promises."""
import json
import re
import ssl

import pytest

from harness.gateway import Call
from harness.marks import needs_ours, needs_peer
from harness.pki import Pki
from harness.server import peer_binary, version_of
from harness.v2 import FORM, V2, by_chance
from harness.wait import until

pytestmark = needs_ours
QUICK = ["--unsafe-no-fsync", "--bcrypt-cost=4"]


@pytest.fixture
def v2(new_server):
    return V2(new_server(args=QUICK).start())


@pytest.fixture
def both(v2, new_server):
    theirs = new_server(binary=peer_binary(), args=["--enable-v2", "--unsafe-no-fsync"]).start()
    until(lambda: V2(theirs).key("GET", "/none").json["index"] == 3)  # it has decided its version
    return v2, V2(theirs)


def timeless(answer):
    text = re.sub(r'"expiration":"\d{4}-\d\d-\d\dT[\d:.]+Z"', '"expiration":T', answer.text)
    return answer.status, re.sub(r'"ttl":(\d+)', lambda m: '"ttl":%d' % round(int(m[1]), -3), text)


@pytest.mark.slow
@needs_peer
@pytest.mark.parametrize("seed", [1, 2])
def test_answers_are_upstreams_byte_for_byte(both, seed):
    """But that 3.5 fails to update a directory."""
    seen, index, updates_dirs = set(), 0, version_of(peer_binary()) < (3, 5)
    for v2 in both:
        assert v2.set("/first")["createdIndex"] == 4
    for method, key, form in by_chance(seed, 2500, lambda: index):
        if form.get("prevExist") and not updates_dirs and both[0].key("GET", key).json.get("node", {}).get("dir"):
            continue
        ours, theirs = (v2.key(method, key, **form) for v2 in both)
        assert timeless(ours) == timeless(theirs), (method, key, form)
        assert ours.headers["X-Etcd-Index"] == theirs.headers["X-Etcd-Index"]
        assert ("X-Raft-Term" in ours.headers) == ("X-Raft-Term" in theirs.headers)
        index = max(index, int(ours.headers["X-Etcd-Index"]))
        seen.add(ours.json.get("action") or ours.json["errorCode"])
    assert seen >= {"get", "set", "create", "update", "compareAndSwap", "delete", 100, 101, 102, 104, 105, 107, 108, 211, 212}
    for at in range(index - 60, index + 1, 7):  # what a watch finds when it looks back
        for v2 in both:
            v2.set("/last")
        ours, theirs = (v2.key("GET", "/", wait=True, recursive=True, waitIndex=at) for v2 in both)
        assert timeless(ours) == timeless(theirs)


@needs_peer
def test_bad_input_gets_upstreams_errors(both):
    queries = [f"{name}={value}" for value in ("", "x", "-1", "1.0", "18446744073709551616") for name in (
        "prevIndex waitIndex recursive sorted wait dir quorum stream noValueOnSuccess ttl prevExist refresh".split())]
    queries += ["prevValue=", "wait=true", "refresh=1&value=v&ttl=1", "refresh=T", "value=%zz", "value=%4", "%=1", "ttl=x&dir=x", "value=a&value=b&&="]
    for v2 in both:
        v2.set("/k")
    for query in queries:
        for args in ("PUT", "/keys/k?" + query), ("PUT", "/keys/k?value=query", query), ("PUT", "/keys/k", query, {}):
            ours, theirs = (timeless(v2.ask(*args)) for v2 in both)
            assert ours == theirs, args
    urls = {"peerURLs": ["http://127.0.0.1:1"]}
    for args in [("PATCH", "/keys/k"), ("HEAD", "/keys/k"), ("HEAD", "/keys/none"), ("POST", "/machines"), ("PUT", "/stats/self"), ("GET", "/stats/none"),
                 ("GET", "/keysandmore"), ("GET", "/members/none"), ("DELETE", "/members/xyz"), ("DELETE", "/members/abc"), ("PUT", "/members/abc", urls),
                 ("DELETE", "/members"), ("POST", "/members", "a=b"), ("POST", "/members", {})]:
        ours, theirs = (v2.ask(*args) for v2 in both)
        assert (ours.status, ours.text) == (theirs.status, theirs.text), args


@needs_peer
def test_the_statistics_have_upstreams_fields(both):
    def shape(value):
        return {name: shape(v) for name, v in value.items()} if isinstance(value, dict) else type(value)

    for path in "/stats/self", "/stats/leader", "/stats/store":
        ours, theirs = (v2.ask("GET", path).json for v2 in both)
        assert shape(ours) == shape(theirs), path
    for v2 in both:
        own, name = v2.ask("GET", "/stats/self").json, f"{v2.server.api.Status().header.member_id:x}"
        assert (own["name"], own["id"], own["state"], own["leaderInfo"]["leader"]) == ("default", name, "StateLeader", name)
        assert v2.ask("GET", "/stats/leader").json == {"leader": name, "followers": {}}


def kv(read=None, write=None):
    return {"kv": {"read": read, "write": write}}


ROOT, ANN = "root:pw", "ann:secret"
ACCOUNTS = [
    (None, "GET", "/auth/enable"), (None, "GET", "/auth/users"), (None, "GET", "/auth/roles"), (None, "PUT", "/auth/enable"), (None, "DELETE", "/auth/enable"),
    (None, "PUT", "/auth/users/root", {"user": "root"}), (None, "PUT", "/auth/users/root", {"user": "other", "password": "pw"}),
    (None, "PUT", "/auth/users/root", "{"), (None, "PUT", "/auth/users/root", {"user": "root", "roles": 1}), (None, "PUT", "/auth/users/a/b", {}), (None, "PUT", "/auth/users", {}),
    (None, "PUT", "/auth/users/root", {"user": "root", "password": "pw"}), (None, "GET", "/auth/users/root"), (None, "GET", "/auth/users/none"),
    (None, "PUT", "/auth/users/ann", {"user": "ann", "password": "first"}), (None, "PUT", "/auth/users/ann", {"user": "ann", "password": "secret"}),
    (None, "PUT", "/auth/users/ann", {"user": "ann"}), (None, "PUT", "/auth/users/ann", {"user": "ann", "password": "x", "roles": ["a"]}),
    (None, "PUT", "/auth/users/ann", {"user": "ann", "roles": ["a"], "grant": ["b"]}), (None, "PUT", "/auth/users/none", {"user": "none", "grant": ["b"]}),
    (None, "PUT", "/auth/roles/web", {"role": "web", "permissions": kv(["/web/*", "/one"])}), (None, "PUT", "/auth/roles/web", {"role": "web"}),
    (None, "PUT", "/auth/roles/web", {"role": "web", "grant": kv(write=["/web/in/*", "/one"])}), (None, "PUT", "/auth/roles/web", {"role": "web", "grant": kv(["/one"])}),
    (None, "PUT", "/auth/roles/web", {"role": "web", "revoke": kv(["/none"])}), (None, "PUT", "/auth/roles/web", {"role": "web", "revoke": kv(write=["/one"])}),
    (None, "PUT", "/auth/roles/web", {"role": "web", "grant": kv(["/x"]), "permissions": kv(["/x"])}), (None, "PUT", "/auth/roles/none", {"role": "none", "grant": kv(["/x"])}),
    (None, "PUT", "/auth/roles/root", {"role": "root"}), (None, "DELETE", "/auth/roles/root"), (None, "DELETE", "/auth/roles/none"), (None, "DELETE", "/auth/users/none"),
    (None, "PUT", "/auth/users/ann", {"user": "ann", "grant": ["web"]}), (None, "PUT", "/auth/users/ann", {"user": "ann", "grant": ["web"]}),
    (None, "PUT", "/auth/users/ann", {"user": "ann", "revoke": ["none"]}), (None, "PUT", "/auth/enable"), (None, "GET", "/auth/enable"),
    (None, "GET", "/auth/users"), (ANN, "GET", "/auth/users"), (ROOT, "GET", "/auth/users"), (ROOT, "GET", "/auth/roles"), (ROOT, "PUT", "/auth/enable"),
    (ROOT, "DELETE", "/auth/users/root"), (None, "PUT", "/keys/web/in/k?value=v"), (None, "DELETE", "/members/abc"), (ANN, "DELETE", "/members/abc"),
    (ROOT, "PUT", "/auth/roles/guest", {"role": "guest", "revoke": kv(["/*"], ["/*"]), "grant": kv(["/open"])}),
    *[(user, method, "/keys" + key) for user in (None, ANN, ROOT, "ann:first", "none:x") for method in ("GET", "PUT")
      for key in ("/open", "/one", "/one?recursive=true", "/web/k", "/web/in/k", "/web/?recursive=true&sorted=true", "/webs")],
    (ROOT, "DELETE", "/auth/roles/web"), (ANN, "GET", "/keys/one"), (ROOT, "DELETE", "/auth/users/ann"), (ANN, "GET", "/keys/open"),
    (None, "DELETE", "/auth/enable"), (ROOT, "DELETE", "/auth/enable"), (None, "GET", "/keys/one")]


@pytest.mark.slow
@needs_peer
def test_users_and_roles_are_upstreams(both):
    """Upstream counts some more indexes when it makes the first user."""
    for user, *args in ACCOUNTS:
        ours, theirs = (V2(v2.server, user).ask(*args) for v2 in both)
        ours, theirs = ((a.status, re.sub(r'(ndex":)\d+', r"\1", a.text)) for a in (ours, theirs))
        assert ours == theirs, (user, args)


def lock(v2, **guest):
    v2.ask("PUT", "/auth/users/root", {"user": "root", "password": "pw"})
    v2.ask("PUT", "/auth/roles/guest", {"role": "guest", "permissions": kv(**guest)})
    assert v2.ask("PUT", "/auth/enable").status == 200
    return V2(v2.server, ROOT)


def test_no_spelling_of_a_key_leads_past_a_right(v2):
    lock(v2, read=["/open/*", "/dir"], write=["/dir"]).set("/secret", "s")
    for path in "/open/../secret", "/open/%2e%2e/secret", "/open%2f..%2fsecret", "/../2/users/root", "/open/../../2/users/root", "/dir?recursive=true":
        assert v2.ask("GET", "/keys" + path).status == 401, path
    assert v2.ask("DELETE", "/keys/dir?recursive=true").status == 401
    assert V2(v2.server, ROOT).ask("GET", "/keys/../2/users/root").json["errorCode"] == 100


def test_a_changed_password_ends_the_old_one_at_once(v2):
    root = lock(v2)
    root.set("/k")
    assert root.ask("PUT", "/auth/users/root", {"user": "root", "password": "new"}).status == 200
    assert root.key("GET", "/k").status == 401 and V2(v2.server, "root:new").key("GET", "/k").status == 200
    assert not re.search(r"\bpw\b", v2.server.log)  # The random name of a directory may hold the two letters.


def test_it_is_no_back_door_to_a_store_with_v3_users(v2):
    api = v2.server.api
    for name in "root", "ann":
        api.UserAdd(name=name, password="pw")
    api.UserGrantRole(user="root", role="root")
    api.AuthEnable()
    me = v2.ask("GET", "/members").json["members"][0]["id"]
    for user in None, "ann:pw", "root:wrong":
        for args in ("PUT", "/keys/k"), ("GET", "/keys/"), ("DELETE", f"/members/{me}"), ("PUT", "/auth/users/root", {"user": "root", "password": "x"}), ("PUT", "/auth/enable"):
            answer = V2(v2.server, user).ask(*args)
            assert answer.status == 401 and "v3 user with the role root" in answer.text, (user, args)
    lock(V2(v2.server, ROOT), read=["/*"]).set("/k", "v")
    assert v2.get("/k")["value"] == "v"


def test_a_certificate_names_the_user(new_server, tmp_path):
    pki = Pki(tmp_path)
    cert, key = pki.issue("server", "server")
    server = new_server(scheme="https", args=[*QUICK, f"--cert-file={cert}", f"--key-file={key}", f"--trusted-ca-file={pki.ca}", "--client-cert-auth"]).start()

    def client(name):
        context = ssl.create_default_context(cafile=pki.ca)
        context.load_cert_chain(*pki.issue(name, name))
        return V2(server, context=context)

    root, stranger = client("root"), client("stranger")
    lock(root, read=["/open"])
    root.set("/open")
    assert [stranger.key(method, "/open").status for method in ("GET", "PUT")] == [200, 401]


def test_pages_of_other_origins_may_not_write(v2):
    assert v2.ask("POST", "/keys/k", "value=v", {**FORM, "Origin": "http://evil.example"}).status == 403
    assert v2.key("GET", "/k").status == 404


def test_it_can_be_turned_off(new_server):
    assert V2(new_server(args=["--enable-v2=false"]).start()).key("PUT", "/k").text == "404 page not found\n"


def test_a_removed_directory_wakes_only_the_watches_below_it(v2):
    v2.set("/d/e/k")
    with v2.watch("/d/e/not/there") as deep, v2.watch("/d/ex/k") as beside, v2.watch("/e/k") as elsewhere:
        v2.key("DELETE", "/d/e", recursive=True)
        v2.set("/d/ex/k")
        v2.set("/e/k")
        assert [w.line()["node"]["key"] for w in (deep, beside, elsewhere)] == ["/d/e", "/d/ex/k", "/e/k"]


def test_watches_hear_what_concerns_them(v2):
    v2.set("/d/below/k")
    one, tree, below, hidden = v2.watch("/d/k"), v2.watch("/d", recursive="true", stream="true"), v2.watch("/d/below/k"), v2.watch("/d/_h")
    assert v2.ask("GET", "/stats/store").json["watchers"] == 4
    v2.set("/dx")
    v2.set("/d/_h", "h")
    made = v2.set("/d/k", "1", ttl=1000)
    v2.key("PUT", "/d/k", refresh=True, ttl=2000)
    v2.key("DELETE", "/d", recursive=True)
    assert one.line() == {"action": "set", "node": made} and one.line() is None
    assert hidden.line()["node"]["value"] == "h"
    assert [(e["action"], e["node"]["key"]) for e in (tree.line(), tree.line(), below.line())] == [("set", "/d/k"), ("delete", "/d"), ("delete", "/d")]
    for call in one, tree, below, hidden:
        call.__exit__()
    until(lambda: v2.ask("GET", "/stats/store").json["watchers"] == 0)


def test_a_stream_goes_on_from_the_history_also_after_a_crash(v2):
    first = v2.set("/k", 0)["modifiedIndex"]
    for i in range(1, 1010):
        v2.set("/k", i)
    v2.server.kill()
    v2 = V2(v2.server.start())
    assert v2.key("GET", "/k", wait=True, waitIndex=first).json["errorCode"] == 401
    with v2.watch("/k", stream="true", waitIndex=first + 20) as stream:
        v2.set("/k", 1010)
        assert [stream.line()["node"]["value"] for _ in range(20, 1011)] == [str(i) for i in range(20, 1011)]


def test_a_stream_that_is_not_read_ends_and_takes_no_memory(v2):
    with v2.watch("/k", stream="true") as stream:
        for i in range(60):
            v2.set("/k", "%02d" % i + "x" * 500_000)
        events = list(iter(stream.line, None))
    assert events[-1]["errorCode"] == 401 and [e["node"]["value"][:2] for e in events[:-1]] == ["%02d" % i for i in range(len(events) - 1)]


def test_keys_and_directories_expire_in_order(v2):
    with v2.watch("/", recursive="true", stream="true") as stream:
        v2.key("PUT", "/d", dir=True, ttl=1000)
        v2.set("/d/lasting")
        v2.set("/d/later", ttl=1000)
        v2.set("/kept", ttl=1000)
        v2.set("/kept", ttl="", prevExist=True)
        v2.key("PUT", "/d", dir=True, ttl=1, prevExist=True)
        v2.set("/k", "v", ttl=1)
        events = [stream.line() for _ in range(9)]
    assert [e["prevNode"]["key"] for e in events if e["action"] == "expire"] == ["/d", "/k"]
    assert [n["key"] for n in v2.get("/")["nodes"]] == ["/kept"] and v2.ask("GET", "/stats/store").json["expireCount"] == 2


def test_a_large_directory_is_listed_beside_the_loop_and_removed_at_once(v2):
    for i in range(300):
        v2.set(f"/big/{i % 7}/{i:03}" + "/d" * 20, "x" * 5000)
    assert json.dumps(v2.get("/big", recursive=True)).count("x" * 5000) == 300
    with Call(v2.server, "/v2/keys/big?recursive=true", method="GET"):
        pass  # who asked is gone
    assert v2.key("DELETE", "/big", recursive=True).status == 200
    v2.set("/big/new")
    assert [n["key"] for n in v2.get("/big", recursive=True)["nodes"]] == ["/big/new"]


def test_bounds_are_refused_in_the_apis_words(v2):
    assert v2.set("/d" * 256)["key"] == "/d" * 256
    assert v2.key("PUT", "/e" * 257).json["cause"] == "a key has at most 256 names"
    assert v2.key("PUT", "/k", value="x" * 1_600_000).json["errorCode"] == 210
    assert v2.set("/k", ttl=2 ** 64 - 1)["expiration"].startswith("2262-")
    assert v2.ask("PUT", "/auth/roles/r", {"role": "r", "permissions": kv(["/%d" % i for i in range(10000)])}).status == 413


def test_the_quota_holds(new_server):
    v2 = V2(new_server(args=["--unsafe-no-fsync", "--quota-backend-bytes=4000000"]).start())
    answers = [v2.key("PUT", f"/k{i}", value="x" * 500_000) for i in range(12)]
    assert answers[0].status == 201 and answers[-1].json["cause"] == "etcdserver: mvcc: database space exceeded"
    assert v2.key("DELETE", "/k0").status == 200


def test_a_stop_ends_the_watches(v2):
    with v2.watch("/k") as waiting:
        assert v2.server.stop() == 0
        assert waiting.line() is None


def test_the_access_log_has_who_and_which_key_but_no_value(new_server, tmp_path):
    log = tmp_path / "access.log"
    v2 = V2(new_server(args=[*QUICK, f"--access-log={log}"]).start())
    lock(v2).set("/k", "hush", prevExist=False)
    v2.key("GET", "/k")
    v2.server.stop()
    lines = [json.loads(line) for line in log.read_text().splitlines()]
    assert [(x.get("user"), x["call"], x.get("key") or x.get("name"), x["code"]) for x in lines if x["via"] == "v2"] == [
        (None, "auth/users PUT", "root", "201"), (None, "auth/roles PUT", "guest", "201"), (None, "auth/enable PUT", None, "200"),
        ("root", "keys PUT", "/k", "201"), ("guest", "keys GET", "/k", "401")]
    assert "hush" not in log.read_text() and not re.search(r"\bpw\b", log.read_text())
