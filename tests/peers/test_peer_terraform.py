"""OpenTofu with terraform-provider-vault applies each configuration of terraform/, plans again without finding a change, and
destroys it. HashiCorp's server gets the same, which shows that the configurations are right."""
import contextlib
import json
import pathlib
import shutil
import subprocess

import pytest

from harness.aws import Aws, moto_server
from harness.postgres import Postgres, binaries
from harness.vault import Tls, VaultServer
from originals import VAULT_ENVIRONMENT, OriginalVault, original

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

    def __init__(self, directory, server, configuration):
        self.binary, self.dir = original("PEER_TOFU"), directory
        plugins = pathlib.Path(original("PEER_TERRAFORM_VAULT")).parent
        (directory / "rc").write_text(
            f'provider_installation {{\n  dev_overrides {{\n    "registry.terraform.io/hashicorp/vault" = "{plugins}"\n  }}\n}}\n')
        (directory / "provider.tf").write_text(PROVIDER)
        shutil.copy(CONFIGURATIONS / f"{configuration}.tf", directory)
        self.env = {**VAULT_ENVIRONMENT, "HOME": str(directory), "TF_CLI_CONFIG_FILE": str(directory / "rc"),
                    "VAULT_ADDR": server.url, "VAULT_TOKEN": server.root_token}

    def run(self, command, *arguments):
        done = subprocess.run([self.binary, command, "-no-color", *arguments], cwd=self.dir, env=self.env, text=True,
                              stdin=subprocess.DEVNULL, capture_output=True, timeout=COMMAND_TIMEOUT_S)
        if done.returncode:
            plan = done.stdout.partition("will perform the following actions")[2] if command == "plan" else ""
            pytest.fail(f"tofu {command} ended with {done.returncode}:\n{plan}{done.stderr}", pytrace=False)
        return done.stdout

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
            aws.user("app")
            yield {"TF_VAR_aws": json.dumps(aws.settings())}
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
    Tls(tmp_path).issue(tmp_path / "client.pem", tmp_path / "client.key", "client", "extendedKeyUsage=clientAuth")
    openssl(tmp_path, "req", "-new", "-key", "client.key", "-subj", "/CN=client.example.com", "-out", "client.csr")
    openssl(tmp_path, "pkey", "-in", "client.key", "-pubout", "-out", "client.pub")
    with variables(configuration) as environment, kind() as server:
        server.start().init_and_unseal()
        mounts = [server.client.read(path).data.keys() for path in ("sys/mounts", "sys/auth")]
        tofu = Tofu(tmp_path, server, configuration)
        tofu.env.update(environment)
        tofu.run("apply", "-auto-approve")
        if configuration in CHECKS:
            CHECKS[configuration](tmp_path, tofu.outputs())
        tofu.run("plan", "-detailed-exitcode")
        tofu.run("destroy", "-auto-approve")
        assert [server.client.read(path).data.keys() for path in ("sys/mounts", "sys/auth")] == mounts
