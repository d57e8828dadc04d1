"""A read that fails leaves the files of confd and consul-template as they are, and all spellings of a path find the secret."""
import contextlib
import json
import socket
import subprocess
import threading
import time

import pytest

from harness.ring import confd, needs, program, tool, until  # noqa: F401
from harness.ring_vault import CUTS, FAULTS, proxy, vault, without_network  # noqa: F401
from harness.server import Server

pytestmark = [needs("confd"), needs("consul-template")]
ODD = ["web shop", "100%", "a#b", "a+b", "é"]
ONE_TRY = ["-vault-retry=false", "-vault-renew-token=false"]


@pytest.fixture(scope="module", autouse=True)
def secrets(vault):
    root = vault.client
    for name, fields in {"hosts/a": {"value": "1"}, "hosts/sub/b": {"value": "2"}, "db": {"user": "shop", "password": "x"}, "data/inner": {"value": "3"}, "gone": {"value": "4"},
                         "odd/why?": {"value": "why?"}, **{f"odd/{name}": {"value": name} for name in ODD}}.items():
        root.must(root.write(f"one/{name}", fields))
        until(lambda: root.write(f"two/data/{name}", {"data": fields}).status == 200)
    root.must(root.delete("two/data/gone"))
    for name, rights in ("reads", ["read"]), ("lists", ["read", "list"]):
        vault.policy(name, 'path "one/*" { capabilities = %s }' % json.dumps(rights))


def token(vault, policy, **more):
    return vault.client.write("auth/token/create", policies=[policy], **more).json["auth"]["client_token"]


def confd_at(confd, url, token):
    return confd("-backend", "vault", "-node", url, "-auth-type", "token", "-auth-token", token)


# ---- failures of Vault and of what stands before it ---------------------------------------------------

HOSTS = '{{ getvs "/M/hosts/*" }}{{ getv "/M/hosts/sub/b" "default" }}'


@pytest.mark.parametrize("fault", [*FAULTS, *CUTS])
def test_confd_keeps_its_file_whichever_request_fails(confd, vault, proxy, fault):
    asked = []
    proxy.fault = asked.append
    c = confd_at(confd, proxy.url, vault.client.token)
    c.add("a", HOSTS.replace("M", "two"), keys=["/two/hosts"])
    c.once()
    assert c.read("a") == "[1]2" and len(asked) >= 6
    retried = fault in ("sealed", "internal", "cut")  # for two seconds each
    for spoiled in asked[2:3] if retried else asked:
        proxy.fault = lambda target: fault if target == spoiled else None
        c.add("a", HOSTS.replace("M", "two"), keys=["/two/hosts"]).write_text("old")
        c.once(status=1)
        assert c.read("a") == "old", spoiled


@pytest.mark.parametrize("fault", [*FAULTS, *CUTS])
@pytest.mark.parametrize("text,target", [('{{ secrets "two/hosts" }}', "/v1/two/"), ('{{ secrets "two/hosts" }}', "/v1/sys/"),
                                         ('{{ with secret "one/db" }}{{ .Data }}{{ end }}', "/v1/one/")])
def test_consul_template_keeps_its_file_whichever_request_fails(tool, vault, proxy, fault, text, target):
    proxy.fault = lambda asked: fault if asked.startswith(target) else None
    tool.path("x").write_text("old")
    tool.once(*ONE_TRY, *tool.template("x", text), status=14, VAULT_ADDR=proxy.url, VAULT_TOKEN=vault.client.token)
    assert tool.read("x") == "old"


def test_a_list_stays_while_a_proxy_has_lost_vault(tool, vault, proxy):
    tool.start("-vault-default-lease-duration", "100ms", *tool.template("x", '{{ secrets "two/hosts" }}'), VAULT_ADDR=proxy.url, VAULT_TOKEN=vault.client.token)
    until(lambda: tool.read("x") == "[a sub/]")
    proxy.fault = lambda target: "html 404"
    until(lambda: "the last answer stays" in tool.read("log"))
    assert tool.read("x") == "[a sub/]"


def test_a_proxy_may_block_the_question_for_the_mount(confd, vault, proxy):
    proxy.fault = lambda target: "html 403" if "/sys/" in target else None
    for key, text, rights in ("/one/db", "/one/db/user", token(vault, "reads")), ("/two/data/db", "/two/data/db/data/user", vault.client.token):
        c = confd_at(confd, proxy.url, rights)
        c.add("a", '{{ getv "%s" }}' % text, keys=[key])
        c.once()
        assert c.read("a") == "shop"


def test_a_token_that_ends_within_a_round(confd, vault):
    """one/both is a secret and a folder."""
    for name in "both", "both/below":
        vault.client.write(f"one/{name}", value="v")
    outcomes = set()
    for uses in range(1, 13):
        c = confd_at(confd, vault.url, token(vault, "lists", num_uses=uses))
        c.add("a", HOSTS.replace("M", "one") + '{{ exists "/one/both/below" }}', keys=["/one/hosts", "/one/both"]).write_text("old")
        outcomes.add((subprocess.run(c.command("-onetime"), capture_output=True, timeout=60).returncode, c.read("a")))
    assert outcomes == {(1, "old"), (0, "[1]2true")}


def test_a_token_that_may_not_list_reads_secrets_and_no_folders(confd, vault):
    c = confd_at(confd, vault.url, token(vault, "reads", no_default_policy=True))
    c.add("a", '{{ getv "/one/db/user" }}', keys=["/one/db"])
    c.once()
    assert c.read("a") == "shop"
    c.add("a", HOSTS.replace("M", "one"), keys=["/one/hosts"])
    assert 'needs the capability "list"' in c.once(status=1).stderr and c.read("a") == "shop"


def test_a_token_that_may_not_list_reads_a_field_that_is_named_beside_its_secret(confd, vault):
    c = confd_at(confd, vault.url, token(vault, "reads"))
    c.add("a", '{{ getv "/one/db/user" }}', keys=["/one/db/user", "/one/db"])
    c.once()
    assert c.read("a") == "shop"


def test_a_token_that_may_not_list_sees_that_a_secret_is_deleted(confd, vault):
    c = confd_at(confd, vault.url, token(vault, vault.policy("gone", 'path "two/data/gone" { capabilities = ["read"] }')))
    c.add("a", '{{ getv "/two/gone" "default" }}', keys=["/two/gone"])
    c.once()
    assert c.read("a") == "default"


@pytest.mark.parametrize("key", ["/two/db", "/none", "/one/hosts", "/one"])
def test_a_key_that_cannot_be_read_fails_only_its_resources(confd, vault, key):
    c = confd_at(confd, vault.url, token(vault, "reads"))
    for name, keys in ("a", ["/one/db"]), ("b", ["/one/db", key]), ("c", ["/one/hosts/a"]):
        c.add(name, "new", keys=keys).write_text("old")
    assert "b.toml" in c.once(status=1).stderr
    assert list(map(c.read, "abc")) == ["new", "old", "new"]


def test_a_field_fails_with_the_secret_that_another_resource_names(confd, vault, proxy):
    proxy.fault = lambda target: "denied" if target == "/v1/one/db" else None
    c = confd_at(confd, proxy.url, vault.client.token)
    c.add("a", '{{ getv "/one/db/user" "default" }}', keys=["/one/db/user"]).write_text("old")
    c.add("b", "", keys=["/one/db"])
    c.once(status=1)
    assert c.read("a") == "old"


@pytest.mark.slow
@pytest.mark.parametrize("flags", [[], ["-watch"]])
def test_a_retry_reads_only_the_keys_that_have_failed(confd, vault, proxy, flags):
    asked = []

    def deny_once(target):
        asked.append(target)
        return "denied" if target == "/v1/one/db" and asked.count(target) == 1 else None
    proxy.fault = deny_once
    c = confd_at(confd, proxy.url, vault.client.token)
    c.add("a", '{{ getv "/one/hosts/a" }}{{ getv "/one/db/user" }}', keys=["/one/hosts/a", "/one/db"])
    c.start(*flags)
    assert until(lambda: c.read("a")) == "1shop" and asked.count("/v1/one/hosts/a") == 1


@pytest.mark.slow
def test_a_retry_pauses_while_vault_cannot_serve(confd, vault, proxy):
    """A request that is limited is not repeated by the HTTP client, so each one here is a retry of confd."""
    asked = []
    c = confd_at(confd, proxy.url, vault.client.token)
    c.add("a", '{{ getv "/one/missing" }}', keys=["/one/db"])
    c.start("-watch")
    until(lambda: "key does not exist" in c.log)
    proxy.fault = lambda target: asked.append(time.monotonic()) or "limited"
    until(lambda: len(asked) >= 2)
    assert asked[1] - asked[0] > 1


def test_a_missing_mount_is_no_empty_folder(confd, tool, vault):
    c = confd_at(confd, vault.url, vault.client.token)
    c.add("a", '{{ ls "/none" }}', keys=["/none"])
    assert "no handler for route" in c.once(status=1).stderr
    assert "no handler for route" in tool.once(*ONE_TRY, *tool.template("x", '{{ secrets "none" }}'), status=14, VAULT_ADDR=vault.url, VAULT_TOKEN=vault.client.token).stderr


# ---- spellings ---------------------------------------------------------------------------------------


@pytest.mark.parametrize("key,text,output", [
    ("/two/data/db", '{{ range gets "/two/data/db/data/*" }}{{ base .Key }}={{ .Value }};{{ end }}', "password=x;user=shop;"),
    ("/two/data/db", '{{ getvs "/two/data/db/*" }} {{ with json (getv "/two/data/db") }}{{ .data.user }} {{ .metadata.version }} {{ .user }}{{ end }}', "[shop x] shop 1 shop"),
    ("/two/data/hosts", '{{ getv "/two/data/hosts/a" }}{{ getv "/two/data/hosts/sub/b/data/value" }}', "12"),
    ("/two/metadata", '{{ (json (getv "/two/metadata/db")).current_version }}', "1"),
    ("/two", '{{ getv "/two/data/inner" }} {{ getv "/two/db/user" }} {{ exists "/two/gone" }} {{ exists "/two/db/data/user" }}', "3 shop false false"),
    ("/one/", '{{ getv "/one/data/inner" }}', "3"), ("two//hosts/", '{{ getvs "/two/hosts/*" }}', "[1]"),
    ("/two/none", '{{ getv "/two/none" "default" }}', "default"), ("/two/gone", '{{ exists "/two/gone" }}', "false"),
    ("/pki/roles/web", '{{ getv "/pki/roles/web/key_type" }}', "ec"), ("/cubbyhole", '{{ ls "/cubbyhole" }}', "[]"),
    *((f"/{mount}/odd", '{{ getvs "/%s/odd/*" }}' % mount, "[%s]" % " ".join(sorted([*ODD, "why?"]))) for mount in ("one", "two"))])
def test_paths_of_confd(confd, vault, key, text, output):
    c = confd_at(confd, vault.url, vault.client.token)
    c.add("a", text, keys=[key])
    c.once()
    assert c.read("a") == output


@pytest.mark.parametrize("text,output", [
    *(('{{ secrets "%s" | contains "db" }}' % path, "true") for path in ("two", "/two/", "two/metadata", "two/metadata/", "one/")),
    *(('{{ secrets "%s" }}' % path, "[a sub/]") for path in ("two/hosts", "two/metadata/hosts/", "two//hosts", "one//hosts/")),
    *(('{{ (secret "%s").Data.data.user }}' % path, "shop") for path in ("two//db", "/two/data/db/", "two/data//db", "two/./db?version=1")),
    *(('{{ (secret "one/odd/%s").Data.value }}' % name, name) for name in ODD),
    ('{{ (secret "two/odd/web%20shop").Data.data.value }} {{ (secret "one/odd/why%3F").Data.value }}', "web shop why?"),
    ('{{ (secret "sys/seal-status").Data.sealed }}', "false"),
    ('{{ secrets "two/data" }} {{ secrets "two/none" }}', "[inner] []"),
    ('{{ (secret "two/subkeys/db").Data.subkeys | toJSON }} {{ (secret "two/metadata/db").Data.current_version }}', '{"password":null,"user":null} 1')])
def test_paths_of_consul_template(tool, vault, text, output):
    tool.once(*ONE_TRY, *tool.template("x", text), VAULT_ADDR=vault.url, VAULT_TOKEN=vault.client.token)
    assert tool.read("x") == output


# ---- etcd --------------------------------------------------------------------------------------------


@pytest.mark.parametrize("fault", [*FAULTS, *CUTS])
def test_failures_of_the_v2_api(confd, proxy, fault):
    """What is cut off here is Vault's response, which is JSON too."""
    proxy.fault = lambda target: fault
    c = confd("-backend", "etcdv2", "-node", proxy.url)
    c.add("a", '{{ ls "/app" }}').write_text("old")
    c.once(status=1)
    assert c.read("a") == "old"


@pytest.mark.slow
@pytest.mark.parametrize("flags", [[], ["-watch"]])
def test_a_key_that_etcd_denies_fails_only_its_resources(confd, new_server, flags):
    etcd = new_server(args=["--bcrypt-cost", "4"]).start()

    def ctl(line, *more):
        subprocess.run([program("etcdctl"), "--endpoints", etcd.target, *more, *line.split()], check=True, capture_output=True, timeout=60)
    for line in ("put /a/x 1", "put /b/x 2", "user add root:pw", "user grant-role root root", "user add u:pw", "role add r", "user grant-role u r",
                 "role grant-permission r read /a --prefix", "auth enable"):
        ctl(line)
    c = confd("-node", etcd.target, "-username", "u", "-password", "pw")
    for name in "ab":
        c.add(name, '{{ getvs "/%s/*" }}' % name, keys=["/" + name]).write_text("old")
    assert "/b: etcdserver: permission denied" in c.once(status=1).stderr and (c.read("a"), c.read("b")) == ("[1]", "old")
    c.start(*flags)
    until(lambda: "permission denied" in c.log)
    ctl("role grant-permission r read /b --prefix", "--user", "root:pw")
    until(lambda: c.read("b") == "[2]")
    if flags:
        ctl("role revoke-permission r /b --prefix", "--user", "root:pw")
        etcd.kill()
        etcd.start()
        ctl("put /a/x 3", "--user", "root:pw")
        until(lambda: c.read("a") == "[3]")
        assert c.read("b") == "[2]"


def pass_on(source, sink, most):
    with contextlib.suppress(OSError):
        while most > 0 and (data := source.recv(min(most, 65536))):
            sink.sendall(data)
            most -= len(data)
    for end in source, sink:
        with contextlib.suppress(OSError):
            end.shutdown(socket.SHUT_RDWR)


@pytest.mark.slow
def test_a_read_of_etcd_that_fails_in_its_second_page(confd, tool):
    """A page has 2,000 keys. Each connection ends after the bytes of about 2,300."""
    def serve():
        with contextlib.suppress(OSError), contextlib.ExitStack() as opened:
            while True:
                near = opened.enter_context(listener.accept()[0])
                far = opened.enter_context(socket.create_connection(tuple(etcd.target.rsplit(":", 1))))
                for ends in (near, far, 1 << 30), (far, near, 2300 * 1030):
                    threading.Thread(target=pass_on, args=ends, daemon=True).start()

    with Server() as etcd, socket.create_server(("127.0.0.1", 0)) as listener:
        etcd.start()
        for hundred in range(30):
            etcd.api.Txn(success=[{"request_put": {"key": b"/app/%02d%02d" % (hundred, i), "value": b"v" * 1000}} for i in range(100)])
        threading.Thread(target=serve, daemon=True).start()
        url = "http://127.0.0.1:%d" % listener.getsockname()[1]
        c = confd("-backend", "etcdv3", "-node", url)
        c.add("a", '{{ len (ls "/app") }}').write_text("old")
        status = subprocess.run(c.command("-onetime"), capture_output=True, timeout=60).returncode
        assert (status, c.read("a")) in ((0, "3000"), (1, "old"))
        tool.start("-etcd-endpoints", url, *tool.template("x", '{{ len (ls "/app") }}'))
        until(lambda: tool.read("x") or "(etcd)" in tool.read("log"))
        assert tool.read("x") in (None, "3000")
        listener.shutdown(socket.SHUT_RDWR)


# ---- this machine ------------------------------------------------------------------------------------


@pytest.mark.parametrize("spoiled,mode", [("keys/sub/a.yaml", 0), ("keys/sub", 0), ("keys/sub", 0o400), ("keys/sub/a.yaml", None), ("conf.d", 0o400), ("..", 0o600)])
def test_files_that_confd_cannot_read(confd, without_network, spoiled, mode):
    """Without a mode the file becomes a link to nothing."""
    c = confd("-backend", "file", "-onetime")
    (c.dir / "keys/sub").mkdir(parents=True)
    (c.dir / "keys/sub/a.yaml").write_text("app: {a: 1}")
    (c.dir / "keys/.#a.yaml").symlink_to("an editor's lock")
    c.add("a", '{{ ls "/app" }}')
    command = [*without_network, *c.command("-file", str(c.dir / "keys"))]
    assert subprocess.run(command, capture_output=True, timeout=60).returncode == 0
    path = (c.dir / spoiled).resolve()
    if mode is None:
        path.unlink()
        path.symlink_to("/nonexistent")
    else:
        path.chmod(mode)
    status = subprocess.run(command, capture_output=True, timeout=60).returncode
    if mode is not None:
        path.chmod(0o700)
    assert (status, c.read("a")) == (1, "[a]")


@pytest.mark.parametrize("text", ['{{ lookupIP "db.example." }}', '{{ lookupSRV "db" "tcp" "example." }}'])
def test_a_name_server_that_is_away_gives_no_empty_list(confd, without_network, text):
    c = confd("-backend", "env", "-onetime")
    c.add("a", text).write_text("old")
    done = subprocess.run([*without_network, *c.command()], capture_output=True, text=True, timeout=60)
    assert (done.returncode, c.read("a")) == (1, "old") and "error calling lookup" in done.stderr


def test_the_output_of_a_plugin_is_not_cut_off(tool):
    assert "16 MiB" in tool.once(*tool.template("x", '{{ plugin "head" "-c" "17M" "/dev/zero" | len }}'), status=14).stderr
