"""Finding things: lists page by page, the recursive list, the search by name, and who has used a path."""
import gzip
import json
import subprocess

import pytest

from harness.vault import inherited_environment, vault_binary

NAMES = ["a", "a/b", "a/c/DB-one", "a0", "closed/db", "team/db", "team/x/y"]


def cli(server, *words, token=None, status=0, stdin=None):
    env = {**inherited_environment(), "VAULT_ADDR": server.url, "VAULT_TOKEN": token or server.root_token}
    done = subprocess.run([vault_binary(), *words], env=env, capture_output=True, text=True, input=stdin)
    assert done.returncode == status, done.stdout + done.stderr
    return done


@pytest.fixture(scope="module")
def filled(vault):
    c = vault.client
    vault.mount("one", "kv")
    vault.mount("two", "kv-v2")
    for name in NAMES:
        c.must(c.write(f"one/{name}", k="v"))
        c.must(c.write(f"two/data/{name}", data={"k": "v"}))
    return vault


def pages(client, path, **query):
    keys = []
    while (response := client.list(path, after=keys[-1] if keys else "", limit=2, **query)).status != 404:
        assert 1 <= len(response.data["keys"]) <= 2 and not response.warnings
        keys += response.data["keys"]
    return keys


def test_the_pages_of_a_list_make_the_whole(filled, root):
    filled.mount("pki", "pki")
    root.must(root.write("pki/root/generate/internal", common_name="ca", key_type="ec", ttl="2h"))
    root.must(root.write("pki/roles/r", allow_any_name=True, key_type="ec", ttl="1h", generate_lease=True))
    for _ in range(4):
        root.must(root.write("pki/issue/r", common_name="a"))
    for path in "one", "one/a", "two/metadata", "pki/certs", "sys/leases/lookup/pki/issue/r":
        assert pages(root, path) == root.list(path).data["keys"] == root.list(path, limit=-1).data["keys"]
    assert root.list("one", after="a/\U0010ffff", limit=1).data["keys"] == ["a0"]
    assert root.list("one", limit="some").status == root.list("one", after=["a", "b"]).status == 400


def test_deleted_secrets_do_not_shorten_a_page(vault, root, name):
    vault.mount(name, "kv-v2")
    for key in "abcdefg":
        root.must(root.write(f"{name}/data/{key}", data={}))
    for key in "abcfg":
        root.must(root.delete(f"{name}/data/{key}"))
    assert root.list(f"{name}/metadata", limit=2, exclude_deleted=True).data["keys"] == ["d", "e"] == pages(root, f"{name}/metadata", exclude_deleted=True)


@pytest.mark.parametrize("mount", ["one", "two"])
def test_a_recursive_list(filled, mount):
    assert cli(filled, "kv", "list", "-recursive", mount).stdout.split() == ["Keys", "----", *NAMES]
    assert json.loads(cli(filled, "kv", "list", "-recursive", "-format=json", f"-mount={mount}", "team").stdout) == ["db", "x/y"]
    assert "No secret" in cli(filled, "kv", "list", "-recursive", f"{mount}/none", status=2).stderr


def test_a_search_stays_within_the_policy(filled):
    def search(*words, **kw):
        return cli(filled, "kv", "search", *words, **kw)
    assert search("db", "two").stdout.split()[2:] == ["two/a/c/DB-one", "two/closed/db", "two/team/db"]
    assert search("a/*ONE").stdout.split()[2:] == ["one/a/c/DB-one", "two/a/c/DB-one"]
    policy = 'path "two/metadata/team/*" { capabilities = ["list"] }'
    done = search("db", token=filled.token(filled.policy("team", policy))["client_token"])
    assert done.stdout.split()[2:] == ["two/team/db"] and "Not listed: two/metadata/: permission denied" in done.stderr
    # A token that ends on the way must not pass for a complete result.
    assert "invalid token" in search("db", token=filled.token("root", num_uses=3)["client_token"], status=2).stderr
    assert "invalid token" in search("db", token="hvs.none", status=2).stderr


def test_who_on_a_node_of_a_cluster_that_has_only_rotated_files(raft):
    node = raft.first()
    log = node.dir / "audit.log"
    node.client.must(node.client.write("sys/audit/file", type="file", options={"file_path": str(log)}))
    node.client.read("cubbyhole/card")
    log.rename(node.dir / "audit.log.1")
    done = cli(node, "audit", "who", "cubbyhole/card")
    assert "cubbyhole/card" in done.stdout and "files of all nodes" in done.stderr


def test_who_has_used_a_path(fresh):
    def who(*words, **kw):
        rows = json.loads(cli(fresh, "audit", "who", "-format=json", *map(str, words), **kw).stdout)
        return [(row["who"], row["operation"], row["result"], row["count"]) for row in rows]

    c, log = fresh.client, fresh.dir / "audit.log"
    assert "no audit device" in cli(fresh, "audit", "who", "a", status=1).stderr
    c.must(c.write("sys/audit/file", type="file", options={"file_path": str(log), "prefix": "vault: "}))
    fresh.mount("secret", "kv-v2")
    ann = fresh.token(fresh.policy("read", 'path "secret/data/*" { capabilities = ["read"] }'), display_name="ann")["client_token"]
    c.read("secret/data/card", by=ann)
    c.write("secret/data/card", data={"n": "1"})
    for path in "card", "card", "cards":
        c.read(f"secret/data/{path}", by=ann)
    c.delete("secret/data/card", by=ann)
    used = [("token-ann", "read", "not found", 1), ("root", "create", "ok", 1), ("token-ann", "read", "ok", 2), ("token-ann", "delete", "denied", 1)]
    assert who("secret/card") == who("/secret/data/card", log) == who("-since=1h", "secret/card", "-", stdin=log.read_text()) == used
    assert who("-by=root", "secret/") == [used[1]] and who("-since=2200-01-01", "*") == []
    assert len(who("-detailed", "secret/card*")) == 6
    assert cli(fresh, "audit", "who", "secret/card").stdout.splitlines()[4].split()[2:] == "2 token-ann n/a 127.0.0.1 read secret/data/card ok".split()

    rotated = fresh.dir / "audit.log.2.gz"
    rotated.write_bytes(gzip.compress(log.read_bytes()))
    assert who("secret/card") == [(*row[:3], 2 * row[3]) for row in used]
    rotated.write_bytes(rotated.read_bytes()[:-200])
    assert "damaged" in cli(fresh, "audit", "who", "secret/card", status=1).stderr
    assert who("secret/card", "-", stdin="cut off\n" + log.read_text(), status=2) == used
    assert "No line" in cli(fresh, "audit", "who", "a", str(fresh.config_path), status=1).stderr

    c.patch("secret/data/gone", {"data": {}})
    c.write("secret/data/gone", data={"n": "1"})
    c.delete("secret/data/gone")
    c.read("secret/data/gone")
    c.read("secret/subkeys/gone")
    c.patch("secret/metadata/gone", {"max_versions": 3})
    assert [row[2] for row in who("secret/gone", log)] == ["not found", "ok", "ok", "not found", "not found", "ok"]
    theirs = {"type": "response", "time": "2027-01-01T00:00:00Z", "request": {"operation": "read", "path": "a"},
              "response": {"data": {"http_content_type": "hash", "http_raw_body": "hash", "http_status_code": 404}}}
    assert who("a", "-", stdin=json.dumps(theirs)) == [("", "read", "not found", 1)]
