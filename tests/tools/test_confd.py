"""confd makes files of templates and keys, and keeps them current.

CONFD_BIN: another confd, such as the original: what both promise holds for it too."""
import json
import os
import pwd
import signal
import subprocess
import urllib.request

import pytest

from harness.ports import free_port
from harness.ring import confd, needs, program, silent, until  # noqa: F401
from harness.server import peer_binary
from harness.vault import VaultServer, vault_binary

pytestmark = needs("confd")
OURS = b"Go buildinf:" not in open(program("confd"), "rb").read() if os.access(program("confd"), os.X_OK) else True
needs_ours = pytest.mark.skipif(not OURS, reason="beyond the original")

KEYS = {"/app/db/name": "x", "/app/db/port": "5432", "/app/hosts/a": "1", "/app/hosts/bb": "2", "/app/hosts/ccc": "3", "/app/hosts/bb/deep": "d",
        "/app/json": '{"a":[1,2.5],"c":"x","n":1000000}', "/app/list": '[3,"x"]', "/app/empty": "", "/appx": "no", "/top": "t"}


@pytest.fixture(scope="module")
def store():
    from harness.server import Server
    with Server() as s:
        s.start()
        for key, value in KEYS.items():
            s.api.Put(key=key.encode(), value=value.encode())
        yield s


# What the original gives.
FUNCTIONS = [
    ('{{getv "/app/db/name"}} {{getv "/nope" "def"}} {{(get "/app/db/port").Value}} {{get "/top"}}', "x def 5432 {/top t}"),
    ('{{exists "/app/db/name"}}{{exists "/app/db"}}', "truefalse"),
    ('{{range gets "/app/hosts/*"}}{{.Key}}={{.Value}};{{end}}', "/app/hosts/a=1;/app/hosts/bb=2;/app/hosts/ccc=3;"),
    ('{{getvs "/app/hosts/*"}}{{gets "/none/*"}}{{gets "/app/hosts/[^a]"}}{{getvs "/app/hosts/?*"}}', "[1 2 3][][][1 2 3]"),
    ('{{ls "/app"}}{{ls "/app/hosts"}}{{ls "/app/db/name"}}{{ls "/none"}}{{ls "/"}}', "[db empty hosts json list][a bb ccc][name][][top]"),
    ('{{lsdir "/app"}}{{lsdir "/app/hosts"}}{{lsdir "/app/db"}}{{lsdir "/"}}', "[db hosts][bb][][]"),
    ('{{base "/a/b"}} {{dir "/a/../b/c"}} {{join (split "a,b" ",") "-"}} {{toUpper "aé"}}{{toLower "AÉ"}}', "b /b a-b AÉaé"),
    ('{{replace "aaa" "a" "b" 2}}{{replace "abc" "" "-" -1}}{{trimSuffix "a.conf" ".conf"}}{{contains "abc" "b"}}', "bba-a-b-c-atrue"),
    ('{{base64Encode "hi"}}{{base64Decode "aGk="}}{{parseBool "T"}}{{getenv "NOBODY_SETS_THIS" "d"}}', "aGk=hitrued"),
    ('{{with json (getv "/app/json")}}{{.a}}{{.n}}{{.c}}{{end}}{{range jsonArray (getv "/app/list")}}{{.}};{{end}}', "[1 2.5]1e+06x3;x;"),
    ('{{map "a" 1 "b" "x"}}{{reverse (split "a,b" ",")}}{{sortByLength (split "ccc,a,bb" ",")}}{{seq 1 3}}', "map[a:1 b:x][b a][a bb ccc][1 2 3]"),
    ('{{range reverse (sortKVByLength (gets "/app/hosts/*"))}}{{.Value}}{{end}}{{range reverse (gets "/app/hosts/*")}}{{.Value}}{{end}}', "321123"),
    ('{{atoi "5" | add 1}}{{sub 1 2}}{{mul 3 4}}{{div -7 2}}{{mod -7 2}}', "6-112-3-1"),
    ('{{lookupIP "127.0.0.1"}}{{lookupIPV6 "127.0.0.1"}}{{fileExists "/etc/passwd"}}{{len datetime.String | lt 20}}', "[127.0.0.1][]truetrue"),
]


def test_functions_give_what_the_original_gives(confd, store):
    c = confd("-backend", "etcdv3", "-node", store.target)
    for i, (template, _) in enumerate(FUNCTIONS):
        c.add(f"f{i}", template, keys=("/app", "/top"))
    c.once()
    for i, (template, want) in enumerate(FUNCTIONS):
        assert c.read(f"f{i}") == want, template


def test_a_template_that_fails_leaves_its_file_and_does_not_stop_the_others(confd, store):
    c = confd("-backend", "etcdv3", "-node", store.target)
    old = c.add("bad", 'new\n{{getv "/nope"}}')
    old.write_text("old")
    c.add("wrong", "{{nope}}")
    c.add("good", "{{.}}")
    said = c.once(status=1).stderr
    assert c.read("bad") == "old" and c.read("good") == "<no value>" and c.read("wrong") is None
    assert 'template: bad.tmpl:2:2: executing "bad.tmpl" at <getv "/nope">: error calling getv: key does not exist: /nope' in said
    assert 'function "nope" not defined' in said
    assert sorted(p.name for p in (c.dir / "out").iterdir()) == ["bad", "good"], "staged files are left"


def test_prefixes_are_put_before_keys_and_taken_off_names(confd, store):
    c = confd("-backend", "etcdv3", "-node", store.target)
    c.add("a", '{{getv "/name"}}{{ls "/"}}', keys=["/name", "port"], prefix="/app/db")
    c.once()
    assert c.read("a") == "x[name port]"
    c.once("-prefix", "app/hosts", status=1)
    assert c.read("a") == "x[name port]", "the key is missing now, and the file stays"


def test_mode_and_owner_are_those_of_the_resource(confd, store):
    c = confd("-backend", "etcdv3", "-node", store.target)
    path = c.add("a", "x", mode="0640")
    kept = c.add("b", "x")
    kept.write_text("old")
    kept.chmod(0o600)
    new = c.add("c", "x")
    c.once()
    assert [p.stat().st_mode & 0o7777 for p in (path, kept, new)] == [0o640, 0o600, 0o644]
    path.chmod(0o666)
    assert "has mode -rw-rw-rw- should be -rw-r-----" in c.once().stderr
    assert path.stat().st_mode & 0o7777 == 0o640


@needs_ours
@pytest.mark.parametrize("kind", ["descriptor", "device"])
def test_what_is_no_file_is_not_replaced(confd, store, kind):
    """They stand in for /dev/stdout and /dev/null, which a failure of this test would destroy."""
    c = confd("-backend", "etcdv3", "-node", store.target)
    path = c.add("a", "secret")
    if kind == "descriptor":
        path.symlink_to("/proc/self/fd/1")
    elif subprocess.run(["mknod", path, "c", "1", "3"], capture_output=True).returncode:
        pytest.skip("devices cannot be made here")
    before = path.lstat().st_mode
    assert "is a device or a descriptor" in c.once(status=1).stderr and path.lstat().st_mode == before


def test_commands_check_and_reload(confd, store):
    c = confd("-backend", "etcdv3", "-node", store.target)
    path = c.add("a", "one", check_cmd="grep -q one {{.src}}", reload_cmd="echo reloaded >>%s/reloads" % c.dir)
    c.once()
    c.once()
    assert (c.dir / "reloads").read_text() == "reloaded\n", "once, for one change"
    (c.dir / "templates/a.tmpl").write_text("two")
    assert "Config check failed: exit status 1" in c.once(status=1).stderr
    assert path.read_text() == "one"
    c.once("-sync-only")
    assert path.read_text() == "two" and (c.dir / "reloads").read_text() == "reloaded\n"
    c.add("b", "x", reload_cmd="exit 3")
    c.once(status=1)
    assert c.read("b") == "x"


def test_a_file_that_cannot_be_written_is_named(confd, store):
    c = confd("-backend", "etcdv3", "-node", store.target)
    c.add("a", "x").mkdir()
    c.add("b", "x")
    assert f"{c.dir}/out/a" in c.once(status=1).stderr
    assert sorted(p.name for p in (c.dir / "out").iterdir()) == ["a", "b"]


def test_who_reads_a_file_meanwhile_gets_the_old_one_whole(confd, store):
    c = confd("-backend", "etcdv3", "-node", store.target)
    path = c.add("a", "new")
    path.write_text("old")
    with open(path) as reader:
        c.once()
        assert (reader.read(), c.read("a")) == ("old", "new")


def test_noop_changes_nothing(confd, store):
    c = confd("-backend", "etcdv3", "-node", store.target)
    c.add("a", "x", reload_cmd="touch %s/reloaded" % c.dir)
    assert f"Noop mode enabled. {c.dir}/out/a will not be modified" in c.once("-noop").stderr
    assert c.read("a") is None and not (c.dir / "reloaded").exists()


def test_the_file_of_settings_counts_more_than_flags(confd, store):
    c = confd("-backend", "env", "-config-file", "FILE")
    c.args = ("-backend", "env", "-config-file", str(c.dir / "confd.toml"))
    (c.dir / "confd.toml").write_text(f'backend = "etcdv3"\nnodes = ["{store.target}"]\nprefix = "/app"\n')
    c.add("a", '{{getv "/db/name"}}', keys=["/db"])
    said = c.once().stderr
    assert c.read("a") == "x"
    assert not OURS or "-backend has no effect: confd.toml sets it too" in said


def test_the_environment_as_a_store(confd):
    c = confd("-backend", "env")
    c.add("a", '{{getv "/app/db/name"}}{{range gets "/app/*"}}{{.Key}}{{end}}')
    c.once(APP_DB_NAME="n", APP_X="1", OTHER="2")
    assert c.read("a") == "n/app/x"


def test_names_in_yaml_may_be_paths_and_tags_give_the_type(confd, tmp_path):
    (tmp_path / "y").write_text("/app/a: old\napp: {a: new, /b/: !!str 010}\n/app/: {c: !!str ~, x/../d: !!int '0x10', ./e: !!str yes}\n")
    c = confd("-backend", "file", "-file", str(tmp_path / "y"))
    c.add("a", '{{range gets "/app/*"}}{{.Key}}={{.Value}} {{end}}')
    c.once()
    assert c.read("a") == "/app/a=new /app/b=010 /app/c=~ /app/d=16 /app/e=yes "


def test_yaml_files_as_a_store(confd, tmp_path):
    (tmp_path / "y").mkdir()
    (tmp_path / "y/one.yaml").write_text("app:\n  db: {name: x, port: 0x10}\n  list: [a, {b: yes}]\n  f: 1.50\n  none: ~\n")
    (tmp_path / "y/two.yml").write_text("app: {more: m}\n")
    c = confd("-backend", "file", "-file", str(tmp_path / "y"))
    c.add("a", '{{range gets "/app/*"}}{{.Key}}={{.Value}} {{end}}{{range gets "/app/*/*"}}{{.Key}}={{.Value}} {{end}}{{getv "/app/list/1/b"}}')
    c.once()
    assert c.read("a") == "/app/f=1.5 /app/more=m /app/db/name=x /app/db/port=16 /app/list/0=a true"
    (c.dir / "out/a").unlink()
    c.start("-watch")
    until(lambda: c.read("a"))
    (tmp_path / "y/two.yml").write_text("app: {more: changed}\n")
    until(lambda: "more=changed" in c.read("a"))


@needs_ours
def test_json_files_as_a_store(confd, tmp_path):
    values = {"\U0001f600": "a\U0001f680\U0010ffff\u00e9", "text": "\\ud83d\\ude00", "after": "\\\U00010000"}
    keys = tmp_path / "keys.json"
    c = confd("-backend", "file", "-file", str(keys))
    c.add("a", "".join('{{getv "/app/%s"}} ' % key for key in values))
    for encoding in "utf-8", "utf-8-sig":
        keys.write_text(json.dumps({"app": values}, indent="\t"), encoding)
        c.once()
        assert c.read("a").split() == list(values.values())
    keys.write_text('{"app":\n"\\ud83d"}')
    assert "keys.json: line 2" in c.once(status=1).stderr
    keys.write_text("app: '\\ud83d\\ude00'")  # no escapes in YAML's single quotes
    c.add("a", '{{getv "/app"}}')
    c.once()
    assert c.read("a") == "\\ud83d\\ude00"


@pytest.fixture(params=["ours", "upstream"])
def server(request, new_server):
    if request.param == "upstream" and not peer_binary():
        pytest.skip("Debian's etcd-server is not installed")
    return new_server(**({"binary": peer_binary()} if request.param == "upstream" else {})).start()


def test_a_watch_follows_every_change(confd, server):
    server.api.Put(key=b"/app/a", value=b"1")
    c = confd("-backend", "etcdv3", "-node", server.target)
    c.add("a", '{{range gets "/app/*"}}{{.Key}}={{.Value}} {{end}}')
    c.add("b", "{{ls \"/other\"}}", keys=["/other"], reload_cmd="echo x >>%s/reloads" % c.dir)
    c.start("-watch")
    until(lambda: c.read("a") == "/app/a=1 ")
    server.api.Put(key=b"/app/b", value=b"2")
    until(lambda: c.read("a") == "/app/a=1 /app/b=2 ")
    server.api.DeleteRange(key=b"/app/a")
    until(lambda: c.read("a") == "/app/b=2 ")
    assert (c.dir / "reloads").read_text() == "x\n", "nothing of its own has changed"
    assert c.stop() == 0
    assert "Captured terminated. Exiting..." in c.log


@needs_ours
def test_a_watch_outlives_the_store(confd, server):
    server.api.Put(key=b"/app/a", value=b"1")
    c = confd("-node", server.target)
    c.add("a", '{{getv "/app/a"}}')
    c.start("-watch")
    until(lambda: c.read("a") == "1")
    server.kill()
    server.start()
    server.api.Put(key=b"/app/a", value=b"2")
    until(lambda: c.read("a") == "2")


@pytest.mark.slow
@needs_ours
def test_a_watch_begins_when_the_store_comes(confd, new_server):
    server = new_server()
    c = confd("-node", server.target)
    c.add("a", '{{getv "/app/a" "none"}}')
    c.start("-watch")
    until(lambda: "connection refused" in c.log)
    server.start()
    until(lambda: c.read("a") == "none")


@needs_ours
def test_all_templates_share_one_watch(confd, fresh):
    c = confd("-node", fresh.url)
    for i in range(20):
        c.add(str(i), '{{getvs "/app/*/*"}}', keys=[f"/app/{i}"])
    c.start("-watch")
    until(lambda: c.read("7") == "[]")
    fresh.api.Put(key=b"/app/7/a", value=b"1")
    until(lambda: c.read("7") == "[1]")
    with urllib.request.urlopen(fresh.url + "/metrics") as page:
        assert b"\netcd_debugging_mvcc_watch_stream_total 1\n" in page.read()


@pytest.mark.slow
def test_intervals(confd, store):
    c = confd("-backend", "etcdv3", "-node", store.target, "-interval", "1")
    c.add("a", '{{getv "/interval" "none"}}', keys=["/interval"])
    c.start()
    until(lambda: c.read("a") == "none")
    store.api.Put(key=b"/interval", value=b"now")
    until(lambda: c.read("a") == "now")
    c.add("later", "x")
    until(lambda: c.read("later") == "x")


@pytest.mark.slow
@needs_ours
def test_a_signal_ends_it_though_each_look_takes_the_whole_interval(confd):
    c = confd("-backend", "etcdv3", "-node", f"127.0.0.1:{free_port()}", "-interval", "1")
    c.add("a", "x")
    c.start()
    until(lambda: "Starting confd" in c.log)
    assert c.stop() == 0


@pytest.mark.slow
@needs_ours
def test_what_has_failed_is_tried_again(confd, store):
    c = confd("-node", store.target)
    c.add("a", "x", reload_cmd="test -e %s/service" % c.dir)
    c.add("b", "x", check_cmd="test -e %s/service" % c.dir)
    c.start("-watch")
    until(lambda: c.log.count("exit status 1") >= 2 and c.read("a") == "x")
    (c.dir / "service").touch()
    until(lambda: f"Target config {c.dir}/out/a has been updated" in c.log and c.read("b") == "x")


@needs_ours
def test_files_of_one_service_reload_it_once(confd, store):
    c = confd("-node", store.target)
    for name in "abc":
        c.add(name, "x", reload_cmd="ls %s/out >>%s/reloads" % (c.dir, c.dir))
    c.once()
    assert (c.dir / "reloads").read_text() == "a\nb\nc\n", "after the last of them"


@needs_ours
def test_owners_by_name(confd, store):
    user = pwd.getpwuid(os.geteuid()).pw_name
    c = confd("-node", store.target)
    c.add("a", "x", owner=user)
    c.add("b", "x", owner="nobody-has-this-name")
    assert "this machine has no user 'nobody-has-this-name'" in c.once().stderr
    assert c.read("a") == c.read("b") == "x"


def test_ls_with_a_slash_does_not_list_the_key_itself(confd, store):
    c = confd("-backend", "etcdv3", "-node", store.target)
    c.add("a", '{{ls "/app/db/name"}}{{ls "/app/db/name/"}}', keys=["/app/db"])
    c.once()
    assert c.read("a") == "[name][]"


@needs_ours
def test_a_dry_run_shows_the_difference(confd, store):
    c = confd("-node", store.target)
    c.add("a", 'name = {{getv "/app/db/name"}}\n').write_text("name = old\n")
    shown = c.once("-diff").stdout
    assert "\n-name = old\n+name = x\n" in shown and c.read("a") == "name = old\n"


@needs_ours
def test_validate_names_every_mistake_and_asks_nobody(confd):
    c = confd("-node", "127.0.0.1:1")
    c.add("good", "{{getv \"/x\"}}")
    run = lambda: subprocess.run([program("confd"), "validate", "-confdir", c.dir], capture_output=True, text=True)  # noqa: E731
    assert run().stdout == "1 template resources are good\n"
    c.add("bad", "\n{{if}}")
    c.add("mode", "x", mode="rw")
    (c.dir / "conf.d/broken.toml").write_text("[template]\nsrc = x\n")
    done = run()
    assert done.returncode == 1
    for words in "bad.tmpl:2:4: missing value for if", "line 5: mode 'rw': expected a number", "broken.toml - line 2, column 7: expected a value":
        assert words in done.stderr


@needs_ours
@pytest.mark.parametrize("args,words", [
    (["-backend", "consul"], "backend 'consul' is not there"), (["-backend", "x"], "Invalid backend 'x'"),
    (["-backend", "vault"], "you have to set the auth type"), (["-backend", "file"], "needs -file PATH"), (["-log-level", "loud"], 'not a valid level: "loud"')])
def test_settings_that_cannot_be_are_refused(confd, args, words):
    c = confd()
    c.add("a", "x")
    assert words in c.once(*args, status=1).stderr


@needs_ours
def test_a_wrong_flag_ends_with_status_2(confd):
    done = subprocess.run([program("confd"), "-intervall", "5"], capture_output=True, text=True)
    assert done.returncode == 2 and "interval" in done.stderr


# ---- Vault ----------------------------------------------------------------------------------------


@pytest.fixture(scope="module")
def vault():
    if not os.access(vault_binary(), os.X_OK):
        pytest.skip(f"no {vault_binary()}")
    with VaultServer() as v:
        v.start().init_and_unseal()
        root = v.client
        for mount, version in ("one", "1"), ("two", "2"):
            root.write(f"sys/mounts/{mount}", type="kv", options={"version": version})
        for mount in "one", "two/data":
            wrap = (lambda d: {"data": d}) if "data" in mount else (lambda d: d)
            root.write(f"{mount}/app/db", wrap({"user": "u", "password": "p"}))
            root.write(f"{mount}/app/single", wrap({"value": "alone"}))
        yield v


SECRETS = '{{getv "/%s/app/db/user"}}:{{getv "/%s/app/db/password"}} {{getv "/%s/app/single"}} {{(json (getv "/%s/app/db")).user}}'


def test_secrets_of_vault(confd, vault):
    c = confd("-backend", "vault", "-node", f"http://127.0.0.1:{vault.port}", "-auth-type", "token", "-auth-token", vault.client.token)
    c.add("one", SECRETS.replace("%s", "one"), keys=["/one/app"])
    c.once()
    assert c.read("one") == "u:p alone u"


@needs_ours
def test_secrets_with_versions(confd, vault):
    c = confd("-backend", "vault", "-node", f"http://127.0.0.1:{vault.port}", "-auth-type", "token", "-auth-token", vault.client.token)
    c.add("two", SECRETS.replace("%s", "two"), keys=["/two/app"])
    c.once()
    assert c.read("two") == "u:p alone u"


@needs_ours
def test_vault_logins(confd, vault):
    root = vault.client
    root.write("sys/policies/acl/app", policy='path "one/*" { capabilities = ["read", "list"] }')
    root.write("sys/auth/approle", type="approle")
    root.write("auth/approle/role/web", token_policies="app")
    root.write("sys/auth/people", type="userpass")
    root.write("auth/people/users/ann", password="secret", token_policies="app")
    role = root.read("auth/approle/role/web/role-id").data["role_id"]
    secret = root.write("auth/approle/role/web/secret-id").data["secret_id"]
    node = f"http://127.0.0.1:{vault.port}"
    for args in (["-auth-type", "app-role", "-role-id", role, "-secret-id", secret], ["-auth-type", "userpass", "-path", "people", "-username", "ann", "-password", "secret"]):
        c = confd("-backend", "vault", "-node", node, *args)
        c.add("one", SECRETS.replace("%s", "one"), keys=["/one/app"])
        c.once()
        assert c.read("one") == "u:p alone u"
    c = confd("-backend", "vault", "-node", node, "-auth-type", "userpass", "-path", "people", "-username", "ann", "-password", "wrong")
    c.add("one", "x")
    said = c.once(status=1).stderr
    assert "Vault answers 4" in said and "wrong" not in said


@needs_ours
@pytest.mark.parametrize("login", [["token", "-auth-token", "t"], ["app-role", "-role-id", "r"]])
def test_a_vault_that_does_not_answer_holds_up_no_signal(confd, silent, login):
    c = confd("-backend", "vault", "-node", silent.url, "-auth-type", *login)
    c.add("a", "x")
    c.start("-watch")
    silent.accept()
    assert c.stop() == 0 and c.read("a") is None


# ---- upstream's users --------------------------------------------------------------------------------


@pytest.mark.slow
@needs_ours
def test_users_of_upstreams_etcd(confd, new_server):
    if not peer_binary():
        pytest.skip("Debian's etcd-server is not installed")
    ctl = os.environ.get("ETCDCTL_REF", "/usr/bin/etcdctl")
    if not os.access(ctl, os.X_OK):
        pytest.skip(f"no {ctl}")
    server = new_server(binary=peer_binary(), args=["--bcrypt-cost", "4"]).start()
    server.api.Put(key=b"/app/a", value=b"1")
    run = lambda *args: subprocess.run([ctl, "--endpoints", server.target, *args], check=True, env={**os.environ, "ETCDCTL_API": "3"}, capture_output=True)  # noqa: E731
    run("user", "add", "root:pw")
    run("auth", "enable")
    c = confd("-node", server.target)
    c.add("a", '{{getv "/app/a"}}')
    c.once(status=1)
    c.args += ("-basic-auth", "-username", "root", "-password", "pw")
    c.start("-watch")
    until(lambda: c.read("a") == "1")
    run("--user", "root:pw", "put", "/app/a", "2")
    until(lambda: c.read("a") == "2")
    server.kill()  # and the token with it
    server.start()
    run("--user", "root:pw", "put", "/app/a", "3")
    until(lambda: c.read("a") == "3")
    c.process.send_signal(signal.SIGINT)
    assert c.process.wait(10) == 0


@pytest.mark.slow
@needs_ours
def test_no_file_is_made_of_keys_that_could_not_be_read(confd, fresh):
    """A reload that is tried again must not take a store that is away for an empty one."""
    fresh.api.Put(key=b"/app/a", value=b"1")
    c = confd("-node", fresh.url, "-interval", "4")
    c.add("a", '{{getvs "/app/*"}}', reload_cmd="false")
    c.start()
    until(lambda: c.read("a") == "[1]")
    fresh.kill()
    until(lambda: c.log.count("connection refused") >= 2, patience=60)
    assert c.read("a") == "[1]"


@needs_ours
@pytest.mark.parametrize("end", ["\r\n", "\r"])
def test_settings_as_editors_save_them(confd, end):
    c = confd("-backend", "env")
    c.add("a", '{{getv "/app/a"}}')
    resource, settings = c.dir / "conf.d/a.toml", c.dir / "confd.toml"
    resource.write_text(resource.read_text() + 'check_cmd = """\ntest -s {{.src}}\ntrue\n"""\n', "utf-8-sig", newline=end)
    settings.write_text(f'# a note\nbackend = "file"\nfile = ["{c.dir}/keys.yaml"]\n', "utf-8-sig", newline=end)
    (c.dir / "keys.yaml").write_text("app:\n  a: one\n", "utf-8-sig", newline=end)
    c.once("-config-file", settings)
    assert c.read("a") == "one"


@needs_ours
def test_a_nul_does_not_cut_a_setting_short(confd):
    c = confd("-backend", "env")
    (c.dir / "confd.toml").write_text('prefix = "/app\\u0000/test"\n')
    assert "line 1: prefix: expected a string without NUL" in c.once("-config-file", c.dir / "confd.toml", status=1).stderr


@needs_ours
@pytest.mark.parametrize("function", ["getenv", "fileExists", "lookupIP", 'lookupSRV "" ""'])
def test_a_nul_does_not_cut_an_argument_short(confd, function):
    c = confd("-backend", "env")
    c.add("a", '{{%s "127.0.0.1\\x00.example"}}' % function)
    assert "has a NUL" in c.once(status=1).stderr and c.read("a") is None


@needs_ours
def test_a_resource_without_keys_can_be_watched(confd, store):
    c = confd("-node", store.url)
    c.add("a", "x", keys=[])
    c.start("-watch")
    until(lambda: c.read("a") == "x")
    assert c.stop() == 0 and "ERROR" not in c.log
