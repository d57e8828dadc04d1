"""OpenTofu with terraform-provider-vault applies each configuration of terraform/, plans again without finding a change, and
destroys it. It also changes each resource of terraform_resources.py. HashiCorp's server gets the same,
which shows that the configurations are right."""
import collections
import contextlib
import json
import pathlib
import shutil
import subprocess

import pytest

from harness.aws import Aws, moto_server
from harness.postgres import Postgres, binaries
from harness.slapd import WRITABLE, Slapd
from harness.vault import Tls, VaultServer
from harness.vault_raft import RaftCluster
from originals import START_TIMEOUT_S, VAULT_ENVIRONMENT, OriginalVault, original
from terraform_resources import GROUPS, KEPT

pytestmark = pytest.mark.slow

CONFIGURATIONS = pathlib.Path(__file__).with_name("terraform")
COMMAND_TIMEOUT_S = 600
PROVIDER = """
terraform {
  required_providers {
    vault = { source = "registry.terraform.io/hashicorp/vault" }
  }
}
"""


class Tofu:
    """A working directory. The provider is taken from its own directory, so there is no `tofu init` and no registry."""

    def __init__(self, directory, server):
        self.binary, self.dir = original("PEER_TOFU"), directory
        plugins = pathlib.Path(original("PEER_TERRAFORM_VAULT")).parent
        (directory / "rc").write_text(
            f'provider_installation {{\n  dev_overrides {{\n    "registry.terraform.io/hashicorp/vault" = "{plugins}"\n  }}\n}}\n')
        (directory / "provider.tf").write_text(PROVIDER)
        Tls(directory).issue(directory / "client.pem", directory / "client.key", "client", "extendedKeyUsage=clientAuth")
        openssl(directory, "req", "-new", "-key", "client.key", "-subj", "/CN=client.example.com", "-out", "client.csr")
        openssl(directory, "pkey", "-in", "client.key", "-pubout", "-out", "client.pub")
        self.env = {**VAULT_ENVIRONMENT, "HOME": str(directory), "TF_CLI_CONFIG_FILE": str(directory / "rc"),
                    "VAULT_ADDR": server.url, "VAULT_TOKEN": server.root_token}

    def run(self, command, *arguments):
        done = subprocess.run([self.binary, command, "-no-color", *arguments], cwd=self.dir, env=self.env, text=True,
                              stdin=subprocess.DEVNULL, capture_output=True, timeout=COMMAND_TIMEOUT_S)
        if done.returncode:
            plan = done.stdout.partition("will perform the following actions")[2] if command == "plan" else ""
            pytest.fail(f"tofu {command} ended with {done.returncode}:\n{plan}{done.stderr}", pytrace=False)
        return done.stdout

    def planned(self):
        """For each resource that a plan would touch, the names of the arguments that differ."""
        self.run("plan", "-out=plan")
        changes = {r["address"].removeprefix("vault_"): r["change"] for r in json.loads(self.run("show", "-json", "plan"))["resource_changes"]}
        return {address: " ".join(name for name, value in sorted(change["after"].items()) if value != (change["before"] or {}).get(name))
                for address, change in changes.items() if change["actions"] != ["no-op"]}

    def outputs(self):
        state = json.loads((self.dir / "terraform.tfstate").read_text())
        return {name: output["value"] for name, output in state["outputs"].items()}


def openssl(directory, *arguments):
    done = subprocess.run(["openssl", *arguments], cwd=directory, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def check_pki(directory, outputs):
    for name, text in outputs.items():
        (directory / f"{name}.crt").write_text(text)
    openssl(directory, "verify", "-CAfile", "root.crt", "-untrusted", "intermediate.crt", "leaf.crt")
    constraints = openssl(directory, "x509", "-in", "intermediate.crt", "-noout", "-ext", "nameConstraints").split()
    assert constraints[constraints.index("Permitted:"):] == [
        "Permitted:", "DNS:example.com", "IP:10.0.0.0/255.0.0.0", "email:example.com", "URI:.example.com",
        "Excluded:", "DNS:secret.example.com", "IP:10.9.0.0/255.255.0.0", "email:root@example.com", "URI:old.example.com"]
    policies = openssl(directory, "x509", "-in", "leaf.crt", "-noout", "-ext", "certificatePolicies")
    assert "CPS: https://example.com/cps" in policies and "For tests, and nothing else" in policies


def check_secrets(directory, outputs):
    plaintext, valid, secret = outputs["results"]
    assert (plaintext, valid, json.loads(secret)) == ("hello", True, {"user": "app", "nested": {"text": '<ü & "x">'}})


CHECKS = {"pki": check_pki, "secrets": check_secrets}


@contextlib.contextmanager
def variables(configuration):
    if configuration == "aws":
        with moto_server() as port, Aws(port) as aws:
            yield {"TF_VAR_aws": json.dumps(aws.settings()), "TF_VAR_login": json.dumps(aws.login(aws.user("app")))}
        return
    if configuration == "accounts":
        with Slapd(access=WRITABLE) as slapd:
            yield {"TF_VAR_ldap": slapd.start().url}
        return
    if configuration != "database":
        yield {}
        return
    if binaries() is None:
        pytest.skip("PostgreSQL is not installed")
    with Postgres() as postgres:
        postgres.sql("CREATE ROLE admin LOGIN SUPERUSER PASSWORD 'first-password'; CREATE ROLE reports LOGIN")
        yield {"TF_VAR_postgres": str(postgres.socket)}


@pytest.mark.parametrize("configuration", sorted(path.stem for path in CONFIGURATIONS.glob("*.tf")))
@pytest.mark.parametrize("kind", [VaultServer, OriginalVault], ids=["ours", "original"])
def test_apply_plan_destroy(kind, configuration, tmp_path):
    original("PEER_TOFU")
    with variables(configuration) as environment, kind() as server:
        server.start().init_and_unseal()
        mounts = [server.client.read(path).data.keys() for path in ("sys/mounts", "sys/auth")]
        tofu = Tofu(tmp_path, server)
        shutil.copy(CONFIGURATIONS / f"{configuration}.tf", tmp_path)
        tofu.env.update(environment)
        tofu.run("apply", "-auto-approve")
        if configuration in CHECKS:
            CHECKS[configuration](tmp_path, tofu.outputs())
        tofu.run("plan", "-detailed-exitcode")
        tofu.run("destroy", "-auto-approve")
        assert [server.client.read(path).data.keys() for path in ("sys/mounts", "sys/auth")] == mounts


@pytest.mark.parametrize("group", GROUPS)
@pytest.mark.parametrize("kind", ["ours", "original"])
def test_options_are_added_and_taken_away(kind, group, tmp_path):
    original("PEER_TOFU")
    with variables(group) as environment, RaftCluster() as cluster:
        server = cluster.new(multiplier=1)
        if kind == "original":
            server.binary, server.env = original("PEER_VAULT"), {**VAULT_ENVIRONMENT, "HOME": str(server.dir)}
            server.settings = f'disable_mlock = true\napi_addr = "{server.url}"'
            server.storage.mkdir()
        mounts = server.start(START_TIMEOUT_S).init_and_unseal().get("sys/mounts").keys()
        tofu = Tofu(tmp_path, server)
        tofu.env.update(environment, TF_VAR_vault=server.target)
        declared = {name.removeprefix("TF_VAR_"): {"type": "any" if value.startswith("{") else "string"}
                    for name, value in tofu.env.items() if name.startswith("TF_VAR_")}
        kept = {address: names for address, names in KEPT.items() if address in GROUPS[group]}
        for step, expected in ("required", {}), ("options", {}), ("required again", kept):
            resources = collections.defaultdict(dict)
            for address, (required, options) in GROUPS[group].items():
                resource, name = address.split(".")
                resources[f"vault_{resource}"][name] = required | options if step == "options" else required
            (tmp_path / "main.tf.json").write_text(json.dumps({"variable": declared, "resource": resources}, indent=1))
            tofu.run("apply", "-auto-approve")
            assert tofu.planned() == expected, step
        tofu.run("destroy", "-auto-approve")
        assert server.get("sys/mounts").keys() == mounts
