"""vault's command line against our server: what a talk of 2016 shows, typed as it stands there, and what
an operator types today."""
import contextlib
import functools
import json
import os
import pathlib
import re
import stat
import subprocess
import tempfile
import time

import pytest

from harness.postgres import binaries as postgres_programs
from harness.users import as_user
from harness.vault import VaultServer, inherited_environment, vault_binary
from harness.wait import until

NOBODY = 65534


class Shell:
    """The command with a home of its own. ok() wants exit status 0 and gives what was printed."""

    def __init__(self, server, home):
        self.server, self.home = server, home
        self.token = None  # None: the helper's file

    def env(self, **env):
        token = {"VAULT_TOKEN": self.token} if self.token else {}
        return {**inherited_environment(), "HOME": str(self.home), "VAULT_ADDR": self.server.url,
                **token, **env}

    def run(self, *words, stdin="", **env):
        return subprocess.run([vault_binary(), *words], env=self.env(**env), input=stdin,
                              capture_output=True, text=True, timeout=60)

    def ok(self, *words, **kw):
        r = self.run(*words, **kw)
        assert r.returncode == 0, (words, r.returncode, r.stdout, r.stderr)
        return r.stdout

    def fails(self, status, *words, **kw):
        """With this exit status; what it said."""
        r = self.run(*words, **kw)
        assert r.returncode == status, (words, r.returncode, r.stdout, r.stderr)
        return r.stdout + r.stderr

    def json(self, *words, **kw):
        return json.loads(self.ok(words[0], "-format=json", *words[1:], **kw))

    def with_token(self, token):
        other = Shell(self.server, self.home)
        other.token = token
        return other


def table(text):
    """{key: value} of a table of two columns."""
    rows = (re.split(r"\s{2,}|\t+| +\t", line.strip(), maxsplit=1) for line in text.splitlines())
    return {row[0].strip(): row[1].strip() for row in rows if len(row) == 2}


def share_keys(text):
    return re.findall(r"^(?:Unseal )?Key \d+: (\S+)$", text, re.M)


def initialise(shell):
    """Five shares of which three open it, as `vault init` makes them."""
    said = shell.ok("operator", "init", "-key-shares=5", "-key-threshold=3")
    shell.keys = share_keys(said)
    shell.token = re.search(r"^Initial Root Token: (\S+)$", said, re.M)[1]
    assert len(set(shell.keys)) == 5


@pytest.fixture(scope="module")
def opened(tmp_path_factory):
    with VaultServer() as server:
        shell = Shell(server.start(), tmp_path_factory.mktemp("home"))
        initialise(shell)
        for key in shell.keys[1:4]:
            shell.ok("operator", "unseal", key)
        shell.ok("mount", "-path=secret", "generic")
        yield shell
        assert server.alive(), server.log[-4000:]


@pytest.fixture
def sh(opened, tmp_path):
    """A shell with the root token and an empty home."""
    fresh = Shell(opened.server, tmp_path)
    fresh.token, fresh.keys = opened.token, opened.keys
    return fresh


@pytest.fixture
def own(new_vault, tmp_path):
    """The same with a server of its own, for what seals it or changes its keys."""
    shell = Shell(new_vault().start(), tmp_path)
    initialise(shell)
    for key in shell.keys[:3]:
        shell.ok("operator", "unseal", key)
    return shell


# ---- the talk's lines -------------------------------------------------------------------------------


def test_five_keys_of_which_any_three_unseal(new_vault, tmp_path):
    sh = Shell(new_vault().start(), tmp_path)
    assert "Vault is not initialized" in sh.fails(2, "operator", "init", "-status")
    initialise(sh)
    assert table(sh.fails(2, "status"))["Sealed"] == "true"
    assert "Vault is sealed" in sh.fails(2, "read", "secret/foo")
    for i, progress in ((4, "1/3"), (0, "2/3")):
        assert f"Unseal Progress: {progress[0]}\n" in sh.ok("unseal", sh.keys[i])
        assert table(sh.fails(2, "status"))["Unseal Progress"] == progress
    sh.ok("unseal", sh.keys[2])
    status = table(sh.ok("status"))
    assert (status["Sealed"], status["Total Shares"], status["Threshold"]) == ("false", "5", "3")
    assert sh.ok("seal") and "Vault is sealed" in sh.fails(2, "read", "secret/foo")


def test_a_wrong_key_does_not_unseal(new_vault, tmp_path):
    sh = Shell(new_vault().start(), tmp_path)
    initialise(sh)
    for key in (sh.keys[0], sh.keys[1]):
        sh.ok("unseal", key)
    assert sh.fails(2, "unseal", sh.keys[2][:-4] + "AAAA")
    assert table(sh.fails(2, "status"))["Sealed"] == "true"


def test_init_of_2016_prints_both_forms_of_each_key(new_vault, tmp_path):
    said = Shell(new_vault().start(), tmp_path).ok("init")
    assert len(re.findall(r"^Unseal Key \d \(hex\) +: [0-9a-f]{66}$", said, re.M)) == 5
    assert len(re.findall(r"^Unseal Key \d \(base64\): \S{44}$", said, re.M)) == 5


def test_write_and_read_a_secret(sh):
    assert sh.ok("write", "secret/foo", "bar=bacon") == "Success! Data written to: secret/foo\n"
    assert sh.ok("read", "secret/foo") == ("Key                 Value\n"
                                           "---                 -----\n"
                                           "refresh_interval    768h\n"
                                           "bar                 bacon\n")
    answer = sh.json("read", "secret/foo")
    assert (answer["lease_id"], answer["lease_duration"], answer["renewable"]) == ("", 2764800,
                                                                                   False)
    assert sh.ok("list", "secret").split() == ["Keys", "----", "foo"]
    sh.ok("delete", "secret/foo")
    assert sh.fails(2, "read", "secret/foo") == "No value found at secret/foo\n"


def test_transit_encrypts_for_who_holds_no_key(sh):
    assert sh.ok("mount", "transit") == "Successfully mounted 'transit' at 'transit'!\n"
    sh.ok("write", "-f", "transit/keys/foo")
    cipher = sh.ok("write", "-field=ciphertext", "transit/encrypt/foo", "plaintext=Y2FyZCA0MTEx")
    assert cipher.startswith("vault:v1:")
    sh.ok("write", "-f", "transit/keys/foo/rotate")
    assert sh.ok("write", "-field=plaintext", "transit/decrypt/foo",
                 f"ciphertext={cipher}") == "Y2FyZCA0MTEx"
    assert sh.ok("write", "-field=ciphertext", "transit/rewrap/foo",
                 f"ciphertext={cipher}").startswith("vault:v2:")


def test_an_internal_certificate_authority(sh, tmp_path):
    sh.ok("mount", "pki")
    sh.ok("mount-tune", "-max-lease-ttl=87600h", "pki")
    ca = sh.ok("write", "-field=certificate", "pki/root/generate/internal",
               "common_name=example.com", "ttl=87600h")
    (tmp_path / "ca.pem").write_text(ca)
    sh.ok("write", "pki/roles/web", "allowed_domains=example.com", "allow_subdomains=true",
          "max_ttl=72h")
    leaf = sh.json("write", "pki/issue/web", "common_name=a.example.com")["data"]
    (tmp_path / "leaf.pem").write_text(leaf["certificate"])
    said = subprocess.run(["openssl", "verify", "-CAfile", tmp_path / "ca.pem",
                           tmp_path / "leaf.pem"], capture_output=True, text=True)
    assert said.stdout.endswith(": OK\n"), said
    assert "not allowed by this role" in sh.fails(2, "write", "pki/issue/web", "common_name=b.org")


def test_audit_finds_a_secret_it_does_not_show(sh, tmp_path):
    log = tmp_path / "audit.log"
    assert sh.ok("audit-enable", "file", f"file_path={log}", "chain=true") == \
        "Successfully enabled audit backend 'file' with path 'file'!\n"
    sh.ok("write", "secret/card", "number=4111111111111111")
    sh.ok("read", "secret/card")
    hashed = sh.ok("write", "-field=hash", "sys/audit-hash/file", "input=4111111111111111")
    text = log.read_text()
    assert "4111111111111111" not in text
    answers = [e for e in map(json.loads, text.splitlines())
               if hashed in json.dumps(e.get("response", {}).get("data", {}))]
    assert [(e["request"]["path"], e["request"]["remote_address"], e["auth"]["display_name"])
            for e in answers] == [("secret/card", "127.0.0.1", "root")]
    assert "are consistent" in sh.ok("audit", "verify", str(log))
    key = tmp_path / "chain.key"
    key.write_text(sh.ok("read", "-field=key", "sys/audit-chain-key/file"))
    sh.ok("audit", "verify", f"-key=@{key}", str(log))
    (tmp_path / "forged.log").write_text(text.replace("secret/card", "secret/calm"))
    assert "was changed" in sh.fails(2, "audit", "verify", str(tmp_path / "forged.log"))
    assert sh.ok("audit-disable", "file")


def enable_auth(sh, kind):
    r = sh.run("auth-enable", kind)
    if "plugin not found" in r.stderr:
        pytest.skip(f"no {kind} in this build")
    assert (r.returncode, r.stdout) == (0, f"Successfully enabled '{kind}' at '{kind}'!\n")


def test_people_log_in_with_a_password(sh):
    enable_auth(sh, "userpass")
    sh.ok("write", "secret/lunch", "bar=bacon")
    sh.ok("policy-write", "reader", "-", stdin='path "secret/lunch" { policy = "read" }\n')
    sh.ok("write", "auth/userpass/users/ann", "password=correct-horse", "policies=reader")
    ann = Shell(sh.server, sh.home)
    ann.ok("login", "-method=userpass", "username=ann", "password=-", stdin="correct-horse")
    helper = sh.home / ".vault-token"
    assert stat.S_IMODE(helper.stat().st_mode) == 0o600
    assert ann.ok("read", "-field=bar", "secret/lunch") == "bacon"
    assert "permission denied" in ann.fails(2, "write", "secret/lunch", "bar=ham")
    assert ann.ok("token", "capabilities", "secret/lunch") == "list, read\n"
    assert ann.ok("policy", "explain", "secret/lunch").startswith("allowed: rule")
    assert "does not give capability update" in ann.ok("policy", "explain", "-capability=update",
                                                       "secret/lunch")
    assert ann.fails(2, "login", "-method=userpass", "username=ann", "password=wrong")
    assert ann.ok("read", "-field=bar", "secret/lunch") == "bacon"  # the old token is still there


def test_machines_log_in_with_two_ids(sh):
    enable_auth(sh, "app-id")
    sh.ok("policy-write", "app", "-", stdin='path "secret/*" { policy = "read" }\n')
    sh.ok("write", "auth/app-id/map/app-id/my-app", "value=app", "display_name=app")
    sh.ok("write", "auth/app-id/map/user-id/machine-1", "value=my-app")
    auth = sh.json("write", "auth/app-id/login", "app_id=my-app", "user_id=machine-1")["auth"]
    assert auth["policies"] == ["app", "default"]
    assert sh.fails(2, "write", "auth/app-id/login", "app_id=my-app", "user_id=machine-2")


def test_github_can_be_set_up(sh):
    enable_auth(sh, "github")
    sh.ok("write", "auth/github/config", "organization=example", "organization_id=1")
    sh.ok("write", "auth/github/map/teams/dev", "value=default")
    assert table(sh.ok("read", "auth/github/config"))["organization"] == "example"


def test_a_client_certificate_logs_in(new_vault, tmp_path):
    server = new_vault(tls=True).start()
    sh = Shell(server, tmp_path)
    with_tls = {"VAULT_CACERT": str(server.tls.ca)}
    server.init_and_unseal()
    sh.token = server.root_token
    r = sh.run("auth-enable", "cert", **with_tls)
    if "plugin not found" in r.stderr:
        pytest.skip("no cert in this build")
    server.tls.issue(tmp_path / "app.pem", tmp_path / "app.key", "app",
                     "extendedKeyUsage=clientAuth")
    sh.ok("write", "auth/cert/certs/apps", f"certificate=@{server.tls.ca}", "display_name=app",
          "policies=default", **with_tls)
    said = sh.ok("login", "-method=cert", "-no-store", "-token-only", **with_tls,
                 VAULT_CLIENT_CERT=str(tmp_path / "app.pem"),
                 VAULT_CLIENT_KEY=str(tmp_path / "app.key"))
    assert said.startswith("hvs.")


# ---- a database whose users come and go -------------------------------------------------------------


class Postgres:
    """A server with its socket in a directory of ours and no port at all."""

    def __init__(self, programs):
        self.programs = programs
        self.dir = pathlib.Path(tempfile.mkdtemp(prefix="stead-pg-", dir="/tmp"))
        self.user = NOBODY if os.geteuid() == 0 else None  # it refuses to run as root
        if self.user:
            os.chown(self.dir, NOBODY, NOBODY)
        self._run("initdb", "-D", self.dir / "data", "-U", "owner", "--auth=trust", "--no-locale",
                  "-E", "UTF8")
        self._run("pg_ctl", "-D", self.dir / "data", "-l", self.dir / "log", "-w", "-o",
                  f"-k {self.dir} -c listen_addresses=''", "start")

    def _run(self, program, *words):
        with open(self.dir / "said", "ab") as said:  # a pipe would be kept open by the server
            subprocess.run([*as_user(self.user, self.user, []), f"{self.programs}/{program}", *map(str, words)], check=True, cwd="/",
                           stdin=subprocess.DEVNULL, stdout=said, stderr=said, timeout=60)

    def sql(self, text, user="owner"):
        return subprocess.run(["psql", "-h", self.dir, "-U", user, "-d", "postgres", "-Atqc", text],
                              capture_output=True, text=True, timeout=30).stdout.strip()

    def has_user(self, name):
        return self.sql(f"SELECT 1 FROM pg_roles WHERE rolname = '{name}'") == "1"

    def close(self):
        with contextlib.suppress(subprocess.SubprocessError):
            self._run("pg_ctl", "-D", self.dir / "data", "-m", "immediate", "stop")
        subprocess.run(["rm", "-rf", self.dir], check=True)


@functools.lru_cache(maxsize=None)
def started_postgres():
    programs = postgres_programs()
    return Postgres(programs) if programs else None


@pytest.fixture(scope="module")
def postgres():
    pg = started_postgres()
    if not pg:
        pytest.skip("no PostgreSQL (PG_BIN, or package postgresql)")
    yield pg
    pg.close()


def gone(postgres, user, seconds=60):
    deadline = time.monotonic() + seconds
    while postgres.has_user(user) and time.monotonic() < deadline:
        time.sleep(0.1)
    return not postgres.has_user(user)


ROLE = ("sql=CREATE ROLE \"{{name}}\" WITH LOGIN PASSWORD '{{password}}' VALID UNTIL '{{expiration}}'; "
        "GRANT SELECT ON ALL TABLES IN SCHEMA public TO \"{{name}}\";")


@pytest.fixture(scope="module")
def mounted_postgres(opened, postgres):
    assert opened.ok("mount", "postgres")
    postgres.sql("CREATE TABLE orders (id int); INSERT INTO orders VALUES (42)")
    opened.ok("write", "postgresql/config/connection",
              f"value=host={postgres.dir} user=owner dbname=postgres")
    opened.ok("write", "postgresql/config/lease", "lease=1h", "lease_max=24h")
    opened.ok("write", "postgresql/roles/production", ROLE)
    return postgres


def test_a_database_user_for_each_reader(sh, mounted_postgres):
    creds = sh.json("read", "postgresql/creds/production")
    user = creds["data"]["username"]
    assert creds["lease_duration"] == 3600 and creds["renewable"]
    assert mounted_postgres.sql("SELECT id FROM orders", user) == "42"
    shown = table(sh.ok("read", "postgresql/creds/production"))
    assert shown["lease_id"].startswith("postgresql/creds/production/")
    assert (shown["lease_duration"], shown["lease_renewable"]) == ("1h", "true")
    assert shown["username"] != user
    sh.ok("revoke", creds["lease_id"])
    assert gone(mounted_postgres, user)
    assert mounted_postgres.has_user(shown["username"])
    sh.ok("lease", "revoke", "-prefix", "postgresql/creds")
    assert gone(mounted_postgres, shown["username"])


def test_the_connection_is_never_readable(sh, mounted_postgres):
    said = sh.run("read", "postgresql/config/connection")
    assert "owner" not in said.stdout + said.stderr


@pytest.mark.slow
def test_a_lease_is_renewed_and_ends(sh, mounted_postgres):
    sh.ok("write", "postgresql/config/lease", "lease=4s", "lease_max=1h")
    creds = sh.json("read", "postgresql/creds/production")
    made, user = time.monotonic(), creds["data"]["username"]
    renewed = table(sh.ok("renew", creds["lease_id"], "600"))
    assert renewed["lease_id"] == creds["lease_id"]
    assert table(sh.ok("lease", "lookup", creds["lease_id"]))["id"] == creds["lease_id"]
    time.sleep(max(0, made + 4.5 - time.monotonic()))
    assert mounted_postgres.has_user(user), "the renewal did not hold"
    sh.ok("lease", "renew", "-increment=1s", creds["lease_id"])
    assert gone(mounted_postgres, user)
    until(lambda: sh.run("lease", "lookup", creds["lease_id"]).returncode)  # the user goes first
    assert "invalid lease" in sh.fails(2, "lease", "lookup", creds["lease_id"])


# ---- what an operator types ----------------------------------------------------------------------


def test_forms_of_an_answer(sh):
    sh.ok("write", "secret/forms", "bar=bacon", "n=1")
    assert sh.json("read", "secret/forms")["data"] == {"bar": "bacon", "n": "1"}
    yaml = sh.ok("read", "-format=yaml", "secret/forms")
    assert 'data:\n  bar: bacon\n  "n": "1"\n' in yaml or 'data:\n  bar: bacon\n  n: "1"\n' in yaml
    assert "bar                 bacon\n" in sh.ok("read", "-format=table", "secret/forms")
    assert sh.ok("read", "-field=bar", "secret/forms") == "bacon"
    assert 'Field "ham" not present in secret' in sh.fails(1, "read", "-field=ham", "secret/forms")
    assert json.loads(sh.ok("list", "-format=json", "secret")).count("forms") == 1


def test_values_from_files_and_from_standard_input(sh, tmp_path):
    (tmp_path / "value").write_text("from a file\n")
    (tmp_path / "all.json").write_text('{"a": 1, "b": {"c": [true, null]}}')
    sh.ok("write", "secret/in", f"file=@{tmp_path}/value", "input=-", r"sign=\@home",
          stdin="from input")
    assert sh.json("read", "secret/in")["data"] == {"file": "from a file\n", "input": "from input",
                                                    "sign": "@home"}
    whole = {"a": 1, "b": {"c": [True, None]}}
    sh.ok("write", "secret/in", f"@{tmp_path}/all.json")
    assert sh.json("read", "secret/in")["data"] == whole
    sh.ok("write", "secret/in", "-", stdin=json.dumps({**whole, "a": 12345678901234567890}))
    assert sh.json("read", "secret/in")["data"]["a"] == 12345678901234567890
    assert "no such file" in sh.fails(1, "write", "secret/in", "x=@/nowhere").lower()


def test_an_answer_is_wrapped_and_unwrapped_once(sh):
    sh.ok("write", "secret/wrapped", "bar=bacon")
    shown = table(sh.ok("read", "-wrap-ttl=60s", "secret/wrapped"))
    assert shown["wrapping_token_creation_path:"] == "secret/wrapped"
    assert "bacon" not in str(shown)
    assert sh.ok("unwrap", "-field=bar", shown["wrapping_token:"]) == "bacon"
    assert "wrapping token is not valid" in sh.fails(2, "unwrap", shown["wrapping_token:"])


def test_exit_statuses(sh):
    assert "Not enough arguments" in sh.fails(1, "read")
    assert "did you mean" in sh.fails(1, "read", "-fild=x", "secret/foo")
    assert 'did you mean "write"' in sh.fails(127, "wirte", "secret/foo")
    assert "permission denied" in sh.with_token("hvs.none").fails(2, "read", "secret/foo")
    assert sh.fails(2, "list", "secret/nothing/here")
    assert "failed to connect" in sh.fails(2, "read", "secret/foo",
                                            VAULT_ADDR="http://127.0.0.1:1").lower()


def test_tokens(sh):
    auth = json.loads(sh.ok("token", "create", "-policy=default", "-ttl=1h", "-format=json"))["auth"]
    child = sh.with_token(auth["client_token"])
    assert table(child.ok("token", "lookup"))["policies"] == "[default]"
    assert table(child.ok("token", "renew", "-increment=30m"))["token_duration"] == "30m"
    assert table(sh.ok("token-lookup", "-accessor", auth["accessor"]))["display_name"] == "token"
    once = sh.with_token(sh.ok("token", "create", "-use-limit=1", "-field=token"))
    once.ok("token", "lookup")
    assert "permission denied" in once.fails(2, "token", "lookup")
    sh.ok("token-revoke", auth["client_token"])
    assert "permission denied" in child.fails(2, "token", "lookup")
    assert re.search(r"^token +\thvs\.", sh.ok("token-create", "-policy=default"), re.M)


def test_policies(sh):
    sh.ok("policy", "write", "team", "-", stdin='path "secret/team/*" {\n  policy = "write"\n}\n')
    assert "team" in sh.ok("policies").split()
    assert sh.ok("policies", "team") == sh.ok("policy", "read", "team")
    assert "failed to parse" in sh.fails(2, "policy", "write", "bad", "-",
                                         stdin='path "x" { capabilties = [] }').lower()
    sh.ok("policy-delete", "team")
    assert "team" not in sh.ok("policy", "list").split()


def test_mounts_are_moved_and_tuned(sh):
    sh.ok("secrets", "enable", "-path=here", "-description=a place", "kv")
    sh.ok("write", "here/a", "x=1")
    assert "Finished moving secrets engine here/ to there/" in sh.ok("secrets", "move", "here",
                                                                     "there")
    assert sh.ok("read", "-field=x", "there/a") == "1"
    sh.ok("secrets", "tune", "-default-lease-ttl=10m", "there")
    assert table(sh.ok("read", "there/a"))["refresh_interval"] == "10m"
    assert re.search(r"^there/ +kv +kv_\w{8} +a place$", sh.ok("secrets", "list"), re.M)
    assert sh.ok("mounts").startswith("Path")
    assert sh.ok("unmount", "there") == "Successfully unmounted 'there'!\n"
    assert sh.fails(2, "read", "there/a") == "No value found at there/a\n"
    assert "no handler for route" in sh.fails(2, "write", "there/a", "x=1")


def test_versions_of_a_value(sh):
    sh.ok("secrets", "enable", "-path=kv", "kv-v2")
    for value in ("first", "second"):
        sh.ok("kv", "put", "-mount=kv", "db", f"password={value}")
    assert sh.ok("kv", "get", "-version=1", "-field=password", "kv/db") == "first"
    sh.ok("kv", "rollback", "-version=1", "kv/db")
    assert sh.ok("kv", "get", "-field=password", "kv/db") == "first"
    assert "check-and-set" in sh.fails(2, "kv", "put", "-cas=1", "kv/db", "password=late")
    sh.ok("kv", "metadata", "put", "-custom-metadata=owner=ann", "-max-versions=5", "kv/db")
    shown = table(sh.ok("kv", "metadata", "get", "kv/db"))
    assert (shown["current_version"], shown["custom_metadata"]) == ("3", "map[owner:ann]")
    sh.ok("kv", "patch", "kv/db", "user=app")
    assert json.loads(sh.ok("kv", "get", "-format=json", "kv/db"))["data"]["data"] == {
        "password": "first", "user": "app"}
    sh.ok("kv", "delete", "kv/db")
    assert "deletion_time" in sh.ok("kv", "get", "kv/db")
    sh.ok("kv", "undelete", "-versions=4", "kv/db")
    sh.ok("kv", "destroy", "-versions=2", "kv/db")
    assert "destroyed          true" in sh.ok("kv", "get", "-version=2", "kv/db")
    assert sh.ok("kv", "get", "-field=user", "kv/db") == "app"
    sh.ok("kv", "metadata", "delete", "kv/db")
    assert sh.fails(2, "kv", "list", "kv")


def test_help_of_paths(sh):
    sh.ok("secrets", "enable", "-path=helped", "transit")
    of_mount = sh.ok("path-help", "helped")
    assert of_mount == sh.ok("path-help", "helped/")
    assert of_mount.startswith("## DESCRIPTION\n\nEncryption as a service")
    assert "    keys/:name/rotate\n        Make a new version of a key\n" in of_mount
    of_path = sh.ok("path-help", "helped/keys/k")
    assert "Matching Route: keys/:name\n" in of_path
    assert "    derived (bool)\n\n        Enables key derivation mode\n" in of_path
    for path in ("sys", "auth/token", "sys/mounts/x", "cubbyhole", "identity"):
        assert sh.ok("path-help", path), path
    assert "no handler for route" in sh.fails(2, "path-help", "nowhere")
    assert "permission denied" in sh.with_token("hvs.none").fails(2, "path-help", "helped")


def test_a_reader_needs_no_right_but_on_the_secret(sh):
    sh.ok("secrets", "enable", "-path=read", "kv-v2")
    sh.ok("kv", "put", "-mount=read", "team/db", "password=x")
    sh.ok("policy", "write", "kv", "-",
          stdin='path "read/data/team/*" { capabilities = ["read"] }\n')
    reader = sh.with_token(sh.ok("token", "create", "-policy=kv", "-field=token"))
    assert reader.ok("kv", "get", "-mount=read", "-field=password", "team/db") == "x"
    assert reader.ok("kv", "get", "-field=password", "read/team/db") == "x"
    nobody = sh.with_token(sh.ok("token", "create", "-policy=default", "-field=token"))
    assert "preflight capability check returned 403" in nobody.fails(2, "kv", "get", "read/team/db")


def test_names_wait_after_too_many_failures(sh):
    sh.ok("auth", "enable", "-path=people", "userpass")
    sh.ok("auth", "tune", "-user-lockout-threshold=2", "-user-lockout-duration=10m", "people")
    sh.ok("write", "auth/people/users/bob", "password=good")
    for _ in range(2):
        assert "invalid username or password" in sh.fails(
            2, "login", "-method=userpass", "-path=people", "username=bob", "password=bad")
    login = ("login", "-method=userpass", "-path=people", "-no-store", "-token-only",
             "username=bob", "password=good")
    assert "permission denied" in sh.fails(2, *login)
    accessor = json.loads(sh.ok("auth", "list", "-format=json"))["people/"]["accessor"]
    sh.ok("write", "-f", f"sys/locked-users/{accessor}/unlock/bob")
    assert sh.ok(*login).startswith("hvs.")


# ---- keys ------------------------------------------------------------------------------------------


def test_a_new_term_of_the_key_ring(sh):
    before = int(table(sh.ok("operator", "key-status"))["Key Term"])
    assert "Success! Rotated key" in sh.ok("operator", "rotate")
    sh.ok("rotate")
    assert int(table(sh.ok("key-status"))["Key Term"]) == before + 2


def test_a_rekey_replaces_the_shares(own):
    old = own.keys
    nonce = table(own.ok("operator", "rekey", "-init", "-key-shares=3", "-key-threshold=2"))["Nonce"]
    for key in old[2:4]:
        own.ok("operator", "rekey", f"-nonce={nonce}", key)
    new = share_keys(own.ok("operator", "rekey", f"-nonce={nonce}", old[4]))
    assert len(new) == 3 and not set(new) & set(old)
    own.ok("seal")
    for key in old[:2]:
        own.run("unseal", key)
    assert table(own.fails(2, "status"))["Sealed"] == "true"
    own.run("unseal", "-reset")
    for key in new[1:]:
        own.ok("unseal", key)
    assert table(own.ok("status"))["Threshold"] == "2"
    assert own.ok("token", "lookup")


def test_a_quorum_makes_a_root_token(own):
    begun = table(own.ok("operator", "generate-root", "-init"))
    for key in own.keys[:2]:
        own.ok("operator", "generate-root", f"-nonce={begun['Nonce']}", key)
    said = own.ok("operator", "generate-root", f"-nonce={begun['Nonce']}", own.keys[2])
    encoded = table(said)["Encoded Token"]
    token = own.ok("operator", "generate-root", f"-decode={encoded}", f"-otp={begun['OTP']}").strip()
    assert token.startswith("hvs.") and token != own.token
    assert table(own.with_token(token).ok("token", "lookup"))["policies"] == "[root]"


def test_a_restart_needs_three_keys_again(own):
    own.ok("mount", "-path=secret", "generic")
    own.ok("write", "secret/foo", "bar=bacon")
    own.server.kill()
    own.server.start()
    assert "Vault is sealed" in own.fails(2, "read", "secret/foo")
    for key in own.keys[2:]:
        own.ok("unseal", key)
    assert own.ok("read", "-field=bar", "secret/foo") == "bacon"
