"""HashiCorp's command line against our server, and ours against HashiCorp's server. Each pair prints what HashiCorp's command
line prints against its own server, and exits with the same code, except for what differences/ lists."""
import dataclasses
import os
import re
import shlex
import string
import subprocess

import pytest

from compare import Comparison, Text
from harness.vault import CALL_TIMEOUT_S, VaultServer, b64, vault_binary
from harness.wait import until
from originals import VAULT_ENVIRONMENT, OriginalVault, original, release
from vault_values import stable_text

pytestmark = pytest.mark.slow


@dataclasses.dataclass
class Command:
    """$NAME stands for the output that an earlier command kept. The line is also the name of the case."""
    line: str
    code: int = 0  # The original's exit code.
    stdin: str = ""
    keep: str = ""
    token: str = "$root"


C = Command
COMMANDS = [
    C("status"),
    C("secrets enable -path=kv1 kv"),
    C("secrets enable -path=kv2 -version=2 kv"),
    C("secrets tune -default-lease-ttl=2h kv1"),
    C("secrets list"),
    C("write kv1/a x=1 y=- id=1a-2b", stdin="from stdin"),
    C("read kv1/a"),
    C("read -format=json kv1/a"),
    C("read -format=yaml kv1/a"),
    C("read -field=y kv1/a"),
    C("read -field=none kv1/a", 1),
    C("list kv1"),
    C("read kv1/none", 2),
    C("kv get kv1/a"),
    C("kv put kv2/a x=1"),
    C("kv put -cas=0 kv2/a x=2", 2),
    C("kv patch -mount=kv2 a y=2"),
    C("kv get kv2/a"),
    C("kv rollback -version=1 kv2/a"),
    C("kv delete kv2/a"),
    C("kv undelete -versions=3 kv2/a"),
    C("kv destroy -versions=1 kv2/a"),
    C("kv metadata get kv2/a"),
    C("kv list kv2"),
    C("policy write reader -", stdin='path "kv1/*" { capabilities = ["read"] }\n'),
    C("policy read reader"),
    C("policy list"),
    C("token create -policy=reader -ttl=1h"),
    C("token create -policy=reader -ttl=1h -field=token", keep="token"),
    C("token capabilities $token kv1/a"),
    C("token renew -increment=2h $token"),
    C("token lookup", token="$token"),
    C("delete kv1/a", 2, token="$token"),
    C("token revoke $token"),
    C("auth enable userpass"),
    C("auth list"),
    C("write auth/userpass/users/one password=first token_policies=reader token_ttl=1h"),
    C("login -method=userpass username=one password=wrong", 2, token=""),
    C("login -method=userpass username=one password=first", token=""),
    C("read -field=x kv1/a", token=""),  # This uses the token that login stored.
    C("auth enable approle"),
    C("write auth/approle/role/app token_ttl=1h"),
    C("read -field=role_id auth/approle/role/app/role-id", keep="role"),
    C("write -f -field=secret_id auth/approle/role/app/secret-id", keep="secret"),
    C("write auth/approle/login role_id=$role secret_id=$secret"),
    C("secrets enable transit"),
    C("write -f -field=type transit/keys/k"),
    C(f"write -field=ciphertext transit/encrypt/k plaintext={b64('text')}", keep="ciphertext"),
    C("write transit/decrypt/k ciphertext=$ciphertext"),
    C("secrets enable pki"),
    C("write -field=certificate pki/root/generate/internal common_name=root key_type=ec ttl=100h"),
    C("write -field=key_type pki/roles/any allow_any_name=true key_type=ec generate_lease=true"),
    C("write -field=lease_id pki/issue/any common_name=a.test ttl=1h", keep="lease"),
    C("lease lookup $lease"),
    C("lease renew $lease", 2),
    C("lease revoke -sync $lease"),
    C("read -wrap-ttl=1h kv1/a"),
    C("read -wrap-ttl=1h -field=wrapping_token kv1/a", keep="wrapper"),
    C("unwrap $wrapper"),
    C("unwrap -field=x $wrapper", 2),
    C("secrets disable kv1"),
    C("operator seal"),
    C("status -format=json", 2),
    C("operator unseal $key"),
]

# What depends on the build or on the moment, in the forms that only the command line prints.
FORMS = [
    (r" +", " "),  # The width of a column follows its longest value.
    (r"(?m)^(Version|Build Date|Cluster Name) .+$", r"\1 <varies>"),
    (r'"(version|build_date)": "[^"]+"', r'"\1": <varies>'),
    (r"(?m)^(creation_time|last_renewal_time) \d+$", r"\1 <unix time>"),
    (r'request_id: "<uuid>"', "request_id: <uuid>"),  # Quotes in YAML depend on its first digit. The value 1a-2b compares them.
    (r"(?m)^ttl (\d+[hms])+$", "ttl <duration>"),
    (r"\d{4}-\d\d-\d\d \d\d:\d\d:[\d.]+ [+-]\d{4} \S+", "<time of Go>"),
]


def stable_output(text):
    text = stable_text(text)
    for pattern, replacement in FORMS:
        text = re.sub(pattern, replacement, text)
    return Text(text)


def run_all(cli, server, home):
    """The result of each command, by its line."""
    server.start().init_and_unseal()
    kept = {"root": server.root_token, "key": server.keys[0]}
    results = {}
    for command in COMMANDS:
        if command.line.startswith("kv put"):  # The original prepares a new mount of kv version 2 in the background.
            until(lambda: server.client.read("kv2/config").status == 200)
        *words, token = (string.Template(word).substitute(kept) for word in [*shlex.split(command.line), command.token])
        env = {**VAULT_ENVIRONMENT, "PATH": os.environ["PATH"], "HOME": str(home), "VAULT_ADDR": server.url, "VAULT_TOKEN": token}
        done = subprocess.run([cli, *words], input=command.stdin, env=env, capture_output=True, text=True, timeout=CALL_TIMEOUT_S)
        if command.keep:
            kept[command.keep] = done.stdout.strip()
        results[command.line] = {"exit code": done.returncode, "stdout": stable_output(done.stdout), "stderr": stable_output(done.stderr)}
    return results


@pytest.fixture(scope="module")
def reference(tmp_path_factory):
    with OriginalVault() as server:
        results = run_all(server.binary, server, tmp_path_factory.mktemp("home"))
    assert [(c.line, results[c.line]) for c in COMMANDS if results[c.line]["exit code"] != c.code] == []
    return results


def check(suite, results, reference):
    comparison = Comparison(suite, release(original("PEER_VAULT"), "version"))
    for line, result in results.items():
        comparison.add(line, result, reference[line])
    comparison.check()


def test_their_command_line_against_our_server(reference, tmp_path):
    with VaultServer() as server:
        check("their vault CLI, our server", run_all(original("PEER_VAULT"), server, tmp_path), reference)


def test_our_command_line_against_their_server(reference, tmp_path):
    with OriginalVault() as server:
        check("our vault CLI, their server", run_all(vault_binary(), server, tmp_path), reference)
