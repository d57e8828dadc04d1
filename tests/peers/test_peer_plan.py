"""The real OpenTofu with its state in vault, alone and under stead plan. It uses only the built-in terraform_data, so it
needs no registry."""
import json
import os
import re
import shutil
import signal
import subprocess

import pytest

from harness.api import ROOT
from harness.ring import program
from harness.tfstate import Person, login, set_up
from harness.typed import Step, steps_of, type_steps, types_a_page
from harness.vault import VaultServer, scratch_dir
from harness.vault_raft import RaftCluster
from harness.wait import until
from originals import original

pytestmark = pytest.mark.slow

STATE = "shop/db"
BACKEND = 'terraform {\n  backend "http" {}\n}\n'
SIMPLE = 'variable "v" { default = "one" }\nresource "terraform_data" "a" { input = var.v }\n'
# The apply stands still in the middle until the file "go" exists.
PAUSED = """
resource "terraform_data" "a" {
  provisioner "local-exec" { command = "echo >>started; until [ -e go ]; do sleep 0.05; done" }
}
"""


@pytest.fixture
def vault():
    with VaultServer() as server:
        yield set_up(server.start().init_and_unseal())


def person(server, directory, configuration=None, name="ann", policy="developer", issuer=None):
    directory.mkdir(exist_ok=True)
    (directory / "rc").touch()
    made = Person(server, login(issuer or server, name, policy), directory, STEAD_PLAN_TOFU=original("PEER_TOFU"),
                  STEAD_PLAN_STATE=STATE, TF_CLI_CONFIG_FILE=str(directory / "rc"), TF_CLI_ARGS="-no-color")
    if server.tls:
        made.env["VAULT_CACERT"] = str(server.tls.ca)
    if configuration:
        (directory / "main.tf").write_text(BACKEND + configuration)
        made.run("plan", "tofu", "init")
    return made


def tofu(who, *words, status=0):
    return " ".join(who.run("plan", "tofu", *words, status=status).split())


def versions(server):
    return server.client.must(server.client.read(f"terraform/versions/{STATE}")).data["versions"]


def pause_apply(who, *words):
    process = who.start("plan", *words, start_new_session=True)
    until(lambda: (who.dir / "started").exists() or process.poll() is not None)
    assert process.poll() is None, process.communicate()[0]
    return process


def finish(who, process):
    (who.dir / "go").touch()
    output = process.communicate()[0]
    assert process.returncode == 0, output


def test_plain_tofu_works_with_tls_and_default_settings(tmp_path):
    with VaultServer(tls=True) as vault:
        ann = person(set_up(vault.start().init_and_unseal()), tmp_path, SIMPLE)
        for words in ("apply", "-auto-approve"), ("state", "rm", "terraform_data.a"), ("import", "terraform_data.a", "x"):
            tofu(ann, *words)
        assert json.loads(tofu(ann, "state", "pull"))["resources"][0]["instances"][0]["attributes"]["id"] == "x"
        tofu(ann, "destroy", "-auto-approve")
        assert [v["serial"] for v in versions(vault)] == [1, 2, 3, 4]


def test_racing_applies_lose_no_write(vault, tmp_path):
    people = [person(vault, tmp_path / f"p{i}", SIMPLE, f"p{i}") for i in range(4)]
    running = [p.start("plan", "tofu", "apply", "-auto-approve", "-lock-timeout=5m", f"-var=v={i}") for i, p in enumerate(people)]
    outputs = [process.communicate()[0] for process in running]
    assert [process.returncode for process in running] == [0] * 4, outputs
    assert sum("1 added" in output for output in outputs) == 1
    assert sorted(v["written_by"]["name"] for v in versions(vault) if "refused" not in v) == [f"token-p{i}" for i in range(4)]


def test_racing_applies_of_one_plan_run_it_once(vault, tmp_path):
    ann = person(vault, tmp_path, PAUSED)
    (tmp_path / "go").touch()
    plan = ann.plan()
    running = [ann.start("plan", "apply", plan, "-lock-timeout=5m") for _ in range(4)]
    outputs = [process.communicate()[0] for process in running]
    assert sorted(process.returncode for process in running) == [0, 1, 1, 1], outputs
    assert (tmp_path / "started").read_text() == "\n"


def test_a_protected_state_changes_only_by_an_approved_plan(vault, tmp_path):
    configuration = 'variable "v" { sensitive = true }\nresource "terraform_data" "a" { input = { password = var.v } }\n'
    ann, olga = person(vault, tmp_path / "ann", configuration), person(vault, tmp_path / "olga", configuration, "olga", "operator")
    olga.run("plan", "rules", "shop", "protected=true")
    ann.run("plan", "apply", ann.plan("-var=v=first-secret"))
    (ann.dir / "copy").write_text(json.dumps({**json.loads(tofu(ann, "state", "pull")), "serial": 9}))
    for words in (("apply", "-auto-approve", "-var=v=x"), ("state", "push", "copy"), ("import", "-var=v=x", "terraform_data.a", "x"),
                  ("state", "rm", "terraform_data.a")):
        assert "This state is protected" in tofu(ann, *words, status=1)
    assert "409" in tofu(ann, "state", "push", "-lock=false", "copy", status=1)
    ann.env |= dict.fromkeys(["TF_CLI_ARGS_apply", "TF_CLI_ARGS_destroy"], "-lock=false")
    for words in ["apply"], ["destroy"], ["-chdir=.", "destroy"]:
        assert "This state is protected" in tofu(ann, *words, "-auto-approve", "-var=v=x", status=1)
    assert ["refused" in v for v in versions(vault)] == [False, True]
    assert "refused version 2" in ann.run("plan", "-var=v=first-secret")
    plan = ann.plan("-var=v=second-secret", "-replace=terraform_data.a")
    shown = olga.run("approve", "--verify", "--yes", plan)
    assert "replace terraform_data.a" in shown and "input.password = (sensitive) -> (sensitive)" in shown and "-secret" not in shown
    assert "1 added, 0 changed, 1 destroyed" in olga.run("plan", "apply", plan)
    assert versions(vault)[-1]["plan"] == plan and "No changes" in ann.run("plan", "-var=v=second-secret")


def test_the_files_of_modules_are_bound_in_any_checkout(vault, tmp_path):
    module = tmp_path / "module"
    module.mkdir()
    (module / "a.tpl").write_text("planned ${id}")
    (module / "main.tf").write_text(SIMPLE + 'output "o" { value = templatefile("${path.module}/a.tpl", { id = terraform_data.a.id }) }')
    # init installs a module with an absolute path as it does one that it downloads.
    configuration = f'module "near" {{ source = "../module" }}\nmodule "far" {{ source = "{module}" }}\noutput "o" {{ value = module.far.o }}'
    ann, bo = person(vault, tmp_path / "ann", configuration), person(vault, tmp_path / "bo", configuration, "bo")
    bo.env |= {"TF_DATA_DIR": str(bo.dir / "data"), "TF_CLI_ARGS_apply": "-target=module.near"}
    plan = ann.plan()
    (module / "a.tpl").write_text("other ${id}")
    said = bo.run("plan", "apply", plan, status=1)
    assert "../module/a.tpl has changed" in said and ".terraform/modules/far/a.tpl has changed" in said
    (module / "a.tpl").write_text("planned ${id}")
    said = bo.run("plan", "apply", plan)
    assert "2 added" in said and 'o = "planned ' in said


def test_after_kill_9_of_tofu_the_advice_leads_on(vault, tmp_path):
    ann, olga = person(vault, tmp_path, PAUSED), person(vault, tmp_path / "olga", name="olga", policy="operator")
    olga.run("plan", "rules", "shop", "protected=true")
    plan = ann.plan()
    assert "terraform_data.a has a provisioner" in olga.run("approve", "--yes", plan)
    process = pause_apply(ann, "apply", plan)
    os.killpg(process.pid, signal.SIGKILL)
    (tmp_path / "go").touch()
    process.communicate()
    assert "is being applied" in ann.run("plan", "apply", plan, status=1)
    lock = re.search(r"token-ann .*'force-unlock (\S+)'", ann.run("plan", status=1))[1]
    tofu(ann, "force-unlock", "-force", lock)
    assert "the plan is interrupted" in ann.run("plan", "apply", plan, status=1)
    plan = ann.plan()
    olga.run("approve", "--yes", plan)
    ann.run("plan", "apply", plan)


def test_ctrl_c_saves_the_state_and_releases_the_lock(vault, tmp_path):
    ann = person(vault, tmp_path, PAUSED)
    process = pause_apply(ann, "apply", ann.plan())
    os.killpg(process.pid, signal.SIGINT)
    assert "Two interrupts" not in process.communicate()[0]
    assert versions(vault) and not vault.client.read(f"terraform/lock/{STATE}").data["locked"]


def test_an_apply_outlasts_kill_9_of_vault(vault, tmp_path):
    ann = person(vault, tmp_path, PAUSED)
    process = pause_apply(ann, "apply", ann.plan())
    vault.kill()
    (tmp_path / "go").touch()
    assert any("Creation complete" in line for line in process.stdout)
    vault.start().unseal()
    finish(ann, process)
    assert tofu(ann, "state", "list") == "terraform_data.a"


def test_an_apply_through_a_standby_outlasts_a_failover(tmp_path):
    with RaftCluster() as raft:
        leader, standby, _ = raft.voters()
        ann = person(standby, tmp_path, PAUSED, issuer=set_up(leader))
        process = pause_apply(ann, "apply", ann.plan())
        leader.kill()
        finish(ann, process)
        assert tofu(ann, "state", "list") == "terraform_data.a" and " used " in ann.run("plan", "list", "--all")


def test_a_state_of_20_mb(vault, tmp_path):
    """A plan file has the state several times, compressed. Random bytes would make it too large."""
    configuration = 'resource "terraform_data" "big" {\n  count = 100\n  input = file("${count.index}.txt")\n}\n'
    for i in range(100):
        lines = (f"allow role {os.urandom(8).hex()} to read the objects of the bucket of the shop's orders; " for _ in range(1300))
        (tmp_path / f"{i}.txt").write_text("".join(lines))
    ann = person(vault, tmp_path, configuration + SIMPLE)
    vault.client.must(vault.client.write("terraform/rules/shop"))
    plan = ann.plan()
    assert "THE REST IS CUT" in ann.run("plan", "show", plan)
    ann.run("plan", "apply", plan)
    assert "0 added, 1 changed" in ann.run("plan", "apply", ann.plan("-var=v=two"))
    assert versions(vault)[-1]["bytes"] > 20e6


def test_a_local_state_moves_in_and_blocks_replace_the_state_commands(vault, tmp_path):
    ann = person(vault, tmp_path)
    (tmp_path / "main.tf").write_text('resource "terraform_data" "a" {}\nresource "terraform_data" "b" {}\n')
    subprocess.run([ann.env["STEAD_PLAN_TOFU"], "apply", "-auto-approve"], cwd=tmp_path, env=ann.env, check=True)
    (tmp_path / "main.tf").write_text(BACKEND + """
resource "terraform_data" "c" {}
resource "terraform_data" "d" {}
moved {
  from = terraform_data.a
  to   = terraform_data.c
}
removed { from = terraform_data.b }
import {
  to = terraform_data.d
  id = "x"
}""")
    tofu(ann, "init", "-migrate-state", "-force-copy")
    plan = ann.plan()
    shown = json.loads(ann.run("plan", "show", "--json", plan))
    assert shown["confirmed"] and [change["action"] for change in shown["summary"]["changes"]] == ["forget", "move", "import"]
    ann.run("plan", "apply", plan)
    assert tofu(ann, "state", "list") == "terraform_data.c terraform_data.d"


def test_a_state_that_could_not_be_saved_is_pushed_later(vault, tmp_path):
    ann = person(vault, tmp_path, PAUSED)
    ann.env["TF_HTTP_RETRY_MAX"] = "0"
    process = pause_apply(ann, "apply", ann.plan())
    vault.kill()
    (tmp_path / "go").touch()
    assert "errored.tfstate" in process.communicate()[0]
    lock = vault.start().unseal().client.read(f"terraform/lock/{STATE}").data
    tofu(ann, "force-unlock", "-force", lock["id"])
    tofu(ann, "state", "push", "errored.tfstate")
    assert "No changes" in ann.run("plan")


def test_a_state_that_tofu_encrypts(vault, tmp_path):
    ann = person(vault, tmp_path, SIMPLE + """
terraform {
  encryption {
    key_provider "pbkdf2" "k" {
      passphrase = "correct horse battery staple"
      iterations = 200000
    }
    method "aes_gcm" "m" { keys = key_provider.pbkdf2.k }
    state { method = method.aes_gcm.m }
    plan { method = method.aes_gcm.m }
  }
}""")
    ann.run("plan", "apply", ann.plan())
    assert "encrypted_data" in vault.client.read(f"terraform/state/{STATE}").json


def test_the_demo_uses_tofu():
    done = subprocess.run([program("stead"), "demo", "plan"], capture_output=True, text=True,
                          env={**os.environ, "TOFU_BIN": original("PEER_TOFU")})
    assert done.returncode == 0 and "Apply complete!" in done.stdout, done.stdout + done.stderr


@types_a_page
def test_the_guide_works_as_typed():
    tofu_path, home = original("PEER_TOFU"), scratch_dir("page")
    setup = Step(0, f"export CHECKPOINT_DISABLE=1 STEAD_PLAN_TOFU={tofu_path}; touch ~/.terraformrc")
    try:
        type_steps([setup, *steps_of(ROOT / "docs/guides/plan.md")], home)
    finally:
        shutil.rmtree(home, ignore_errors=True)
