"""stead plan with OpenTofu, Terraform and real providers, which come from a local mirror. AWS is moto."""
import json
import pathlib

import pytest

from harness.aws import moto_server
from harness.tfstate import Person, login, set_up
from harness.vault import VaultServer
from originals import original

pytestmark = pytest.mark.slow

MANY = r"""
variable "v" { default = "one" }
variable "secret" {
  sensitive = true
  default   = "{\"user\": \"marker-a\", \"password\": \"marker-b\"}"
}
ephemeral "random_password" "p" { length = 20 }
resource "tls_private_key" "k" { algorithm = "ED25519" }
resource "time_static" "t" { triggers = { owner = var.v } }
resource "null_resource" "n" {
  for_each = toset(["a.b", "c\"]"])
  triggers = { owner = var.v }
}
resource "local_file" "f" {
  filename = "out.txt"
  content  = "line\n${var.v}\n"
}
data "archive_file" "z" {
  type        = "zip"
  source_file = local_file.f.filename
  output_path = "out.zip"
}
resource "terraform_data" "copy" { input = { owner = var.v, key = tls_private_key.k.private_key_pem, json = var.secret } }
output "copy" { value = nonsensitive(var.secret) }
"""
AWS = """
variable "endpoint" {}
variable "principal" { default = "arn:aws:iam::123456789012:root" }
provider "aws" {
  region                      = "us-east-1"
  access_key                  = "test"
  secret_key                  = "test"
  skip_metadata_api_check     = true
  skip_credentials_validation = true
  skip_requesting_account_id  = true
  endpoints {
    iam = var.endpoint
    sts = var.endpoint
  }
}
resource "aws_iam_role" "r" {
  name = "shop"
  tags = { owner = "ann" }
  assume_role_policy = jsonencode({ Version = "2012-10-17", Statement = [
    { Effect = "Allow", Action = "sts:AssumeRole", Principal = { AWS = var.principal } }] })
}
"""


@pytest.fixture
def people(tmp_path):
    def make(program, configuration, *providers):
        for name in providers:
            for registry in "registry.opentofu.org", "registry.terraform.io":
                plugin = pathlib.Path(original(f"PEER_TERRAFORM_{name.upper()}"))
                link = tmp_path.joinpath("mirror", registry, *plugin.parts[-5:])
                link.parent.mkdir(parents=True)
                link.symlink_to(plugin)
        (tmp_path / "rc").write_text(f'provider_installation {{\n  filesystem_mirror {{ path = "{tmp_path}/mirror" }}\n}}\n')
        (tmp_path / "work").mkdir()
        (tmp_path / "work/main.tf").write_text('terraform {\n  backend "http" {}\n}\n' + configuration)
        return [Person(vault, login(vault, *who), tmp_path / "work", STEAD_PLAN_TOFU=original(program), STEAD_PLAN_STATE="shop/a",
                       TF_CLI_CONFIG_FILE=str(tmp_path / "rc"), AWS_EC2_METADATA_DISABLED="true")
                for who in (("ann", "developer"), ("olga", "operator"))]
    with VaultServer() as vault:
        set_up(vault.start().init_and_unseal())
        yield make


def planned(who, *words):
    plan = json.loads(who.run("plan", "show", "--json", who.plan(*words)))
    assert plan["confirmed"], plan["reasons"]
    return plan


@pytest.mark.parametrize("program", ["PEER_TOFU", "PEER_TERRAFORM"])
def test_resources_are_created_replaced_and_destroyed(people, program):
    ann, olga = people(program, MANY, "archive", "local", "null", "random", "time", "tls")
    olga.run("plan", "rules", "shop", "required_attributes=null_*:triggers.owner,terraform_data:input.owner")
    ann.run("plan", "apply", planned(ann)["id"])
    (ann.dir / "out.txt").unlink()
    plan = planned(ann, "-var=v=two")
    assert "local_file.f" in [gone["address"] for gone in plan["summary"]["drift"]]
    assert len(plan["reasons"]) == 3 and all(reason.endswith(" is replaced") for reason in plan["reasons"])
    shown = olga.run("approve", "--yes", plan["id"])
    assert "|   # time_static.t must be replaced" in shown and '"one" -> "two"' in shown
    ann.run("plan", "apply", plan["id"])
    assert (ann.dir / "out.txt").read_text() == "line\ntwo\n"
    plan = planned(ann, "-destroy")
    shown += olga.run("plan", "show", plan["id"])
    assert plan["options"] == ["-destroy"] and "local_file.f is deleted" in shown
    assert "marker-" not in shown and "PRIVATE KEY" not in shown and "|   - copy = (sensitive)\n" in shown


def test_the_change_of_a_policy_in_aws_is_held_and_shown(people):
    ann, olga = people("PEER_TOFU", AWS, "aws")
    olga.run("plan", "rules", "shop", "required_attributes=aws_*:tags.owner")
    with moto_server() as port:
        ann.env["TF_VAR_endpoint"] = f"http://127.0.0.1:{port}"
        assert "1 added" in ann.run("plan", "apply", planned(ann)["id"])
        olga.run("plan", "rules", "shop", "hold_types=aws_iam_*")
        plan = planned(ann, "-var=principal=*")
    assert plan["reasons"] == ["aws_iam_role.r has a type that is in hold_types"]
    assert '~ AWS = "arn:aws:iam::123456789012:root" -> "*"' in plan["summary"]["inputs"]["rendering"]
