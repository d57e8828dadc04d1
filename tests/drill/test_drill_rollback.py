"""Rollbacks are played, or else the run leads to the command that plays them."""
import json
import pathlib
import re
import shutil
import signal
import socket
import subprocess
import textwrap

import pytest

from harness.api import ROOT
from harness.drill import WAIT_S, Drill, experiment, shell, step
from harness.ring import needs, program
from harness.wait import until

pytestmark = needs("stead-drill")
MEND = shell("mend", "echo played >>mended")
KILL = shell("fatal", "kill -9 $PPID")
NEVER = "--rollback-strategy=never"
STATE = ".local/state/stead/drill"


def paste(drill: Drill, said: str, more: str = "", status: int = 0, **env: str) -> str:
    """Gives the last command in the messages to a shell in another directory."""
    command = re.findall(r"This command plays the rollbacks:\n(.*)\n", said)[-1]
    done = subprocess.run(["/bin/sh", "-c", command + more], cwd="/", env=drill.env | env, stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=WAIT_S)
    assert done.returncode == status, done.stdout
    return done.stdout


def ends_with_the_command(said: str) -> bool:
    return said.splitlines()[-2] == "This command plays the rollbacks:"


def test_the_bundled_drills_and_the_manuals_examples_always_play_their_rollbacks() -> None:
    yaml = pytest.importorskip("yaml")
    bundled = {str(path): path.read_text().replace("@kubernetes_probes@", "") for path in ROOT.glob("src/drill/drills/*.yaml.in")}
    examples = {}
    for page in [*ROOT.glob("*.md"), *ROOT.glob("docs/**/*.md"), *ROOT.glob("src/stead/demo/*.sh")]:
        for block in re.findall(r"(?:```(?:yaml|json)|<<'?(?:EOF|END)'?)\n(.*?)^ *(?:```|EOF|END)$", page.read_text(), re.S | re.M):
            if re.search(r'^ *"?(method|rollbacks)"?:', block, re.M) and re.search(r'\bprovider"?:', block):
                examples[f"{page}: {block[:40]}"] = textwrap.dedent(block)
    assert len(bundled) >= 3 and len(examples) >= 4
    for name, text in (bundled | examples).items():
        assert yaml.safe_load(text).get("runtime", {}).get("rollbacks") == {"strategy": "always"}, name


def test_a_probe_that_cannot_connect_leads_to_the_rollbacks(drill: Drill) -> None:
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        asks = step("http", url=f"http://127.0.0.1:{closed.getsockname()[1]}/") | {"type": "probe", "tolerance": 200}
        content = experiment(shell("break", "true"), probes=[asks], rollbacks=[MEND])
        said = drill.run(content, "--hypothesis-strategy=after-method-only", status=1)
        journal = drill.journal
        assert ends_with_the_command(said) and not drill.has("mended")
        assert "All rollbacks have succeeded" in paste(drill, said)
        assert "may have been played" in paste(drill, said, status=1)
        assert drill.read("mended") == "played\n" and drill.journal == journal
        said = drill.run(content | {"runtime": {"rollbacks": {"strategy": "always"}}}, "--hypothesis-strategy=after-method-only", status=1)
    assert drill.read("mended") == "played\n" * 2 and "This command" not in said and not list((drill.dir / STATE).iterdir())


@pytest.mark.parametrize("strategy", ["never", "deviated"])
def test_a_strategy_that_leaves_them_out_keeps_one_file_for_all_runs(drill: Drill, strategy: str) -> None:
    for _ in range(2):
        said = drill.run(experiment(rollbacks=[MEND]), f"--rollback-strategy={strategy}")
    [file] = (drill.dir / STATE).iterdir()
    assert ends_with_the_command(said) and file.stat().st_mode & 0o777 == 0o600
    assert "This command" in drill.run(experiment(rollbacks=[MEND]), "--dry=actions") and file.exists()
    file.write_text("")  # The next run writes it again.
    drill.run(experiment(rollbacks=[MEND]), f"--rollback-strategy={strategy}")
    paste(drill, said)
    assert drill.read("mended") == "played\n" and not file.exists()


@pytest.mark.parametrize("place", ["method", "rollbacks"])
def test_an_interrupt_leads_to_the_rollbacks_but_not_while_the_drill_runs(drill: Drill, place: str) -> None:
    content = experiment(rollbacks=[MEND])
    content[place].insert(0, shell("long", "test -e begun || { touch begun; exec sleep 600; }"))
    with drill.started(content) as process:
        until(lambda: drill.has("begun"))
        [file] = (drill.dir / STATE).iterdir()
        assert drill.call("validate", "x.json") == "x.json is valid.\n"
        assert "is still running" in drill.call("rollback", str(file), status=1)
        process.send_signal(signal.SIGINT)
        assert process.wait(WAIT_S) == 1
    assert ends_with_the_command(drill.read("log")) and not drill.has("mended")
    paste(drill, drill.read("log"))
    assert drill.has("mended")


def test_after_a_kill_every_command_in_any_directory_leads_to_the_rollbacks(drill: Drill) -> None:
    drill.run(experiment(KILL, rollbacks=[MEND]), status=-9)
    (drill.dir / "other").mkdir()
    other = Drill(drill.dir / "other")
    other.env = drill.env
    name = other.write(experiment())
    for words in ["run", name], ["validate", name], ["report", "../journal.json"]:
        said = other.call(*words)
        assert "an earlier run of 'a trial' has not finished its rollbacks" in said
    paste(drill, said)
    assert drill.has("mended") and "earlier run" not in other.call("run", name)


def test_the_command_has_the_same_variables_and_no_secret(tmp_path: pathlib.Path) -> None:
    (tmp_path / "it's $HOME").mkdir()
    drill = Drill(tmp_path / "it's $HOME")
    from_env = {"type": "env", "key": "WORD", "default": "wrong"}
    names = ["flag", "number", "file", "env", "vault_token", "word", "filed"]
    tell = step("process", path="tell", arguments=[f"${{{name}}}" for name in names])
    content = experiment(rollbacks=[tell], secrets={"app": {"word": from_env}, "other": {"filed": "wrong"}},
                         configuration={"flag": "", "number": 0, "file": "", "env": {"type": "env", "key": "PLAIN"}, "vault_token": ""})
    (drill.dir / drill.write('#!/bin/sh\nprintf "%s\\n" "$@" >used', "tell")).chmod(0o755)
    file = drill.write({"configuration": {"file": "f"}, "secrets": {"other": {"filed": "hush-file"}}}, "v.json")
    said = drill.run(content, NEVER, "--var=flag=a 'b' $c", "--var=number:int=7", "--var=vault_token=hush-flag", f"--var-file={file}",
                     PLAIN="plain", WORD="hush-env", PATH=f"{drill.dir}:{drill.env['PATH']}")
    [stored] = [path.read_text() for path in (drill.dir / STATE).iterdir()]
    assert "hush" not in said + stored and "environment variable WORD" in said and "--var vault_token" in said
    assert "--var vault_token" in paste(drill, said, status=3, WORD="hush-env")
    assert "set the environment variable WORD" in paste(drill, said, " --var vault_token=hush-flag", status=1)
    assert "hush" not in paste(drill, said, " --var vault_token=hush-flag", WORD="hush-env")
    assert drill.read("used").splitlines() == ["a 'b' $c", "7", "f", "plain", "hush-flag", "hush-env", "hush-file"]


def test_a_rollback_that_fails_can_be_played_again(drill: Drill) -> None:
    said = drill.run(experiment(rollbacks=[shell("mend", "cat spare")]), status=1)
    assert ends_with_the_command(said)
    said = paste(drill, said, status=1)
    assert "spare: No such file" in said
    drill.write("", "spare")
    paste(drill, said)


def test_an_experiment_from_a_pipe_is_kept_and_a_var_file_from_a_pipe_is_asked_for(drill: Drill) -> None:
    name = drill.write(experiment(rollbacks=[shell("mend", "echo $WORD >mended")]))
    said = Drill(drill.dir, "bash", "-c").call(f"{program('stead-drill')} run {NEVER} --var-file <(echo WORD=one) <(cat {name})")
    assert "was a pipe; give it again" in paste(drill, said, status=3)
    paste(drill, said, f" --var-file {drill.dir / drill.write('WORD=two', 'v.env')}")
    assert drill.read("mended") == "two\n"


def test_an_experiment_from_a_pipe_is_not_kept_if_it_has_a_secret(drill: Drill) -> None:
    name = drill.write(experiment(rollbacks=[shell("mend", "echo ${word} >mended")], secrets={"app": {"word": "hush"}}))
    said = Drill(drill.dir, "bash", "-c").call(f"{program('stead-drill')} run {NEVER} <(cat {name})")
    [file] = (drill.dir / STATE).iterdir()
    assert "hush" not in file.read_text() and "standard input" in said
    paste(drill, said, f" <{drill.dir / name}")
    assert drill.read("mended") == "hush\n"


def test_without_a_usable_home_the_file_lies_in_the_current_directory(drill: Drill) -> None:
    drill.write("", ".local")
    drill.run(experiment(KILL, rollbacks=[MEND]), status=-9)
    paste(drill, drill.call("validate", "x.json"))
    assert drill.has("mended")


def test_a_stored_file_of_version_1_is_played_and_a_journal_is_refused(drill: Drill) -> None:
    shutil.copy(ROOT / "tests/drill/pending-1.json", drill.dir)
    drill.call("rollback", "pending-1.json")
    assert drill.read("mended") == "web1\n" and not drill.has("pending-1.json")
    assert "is no file of pending rollbacks" in drill.call("rollback", drill.write(json.dumps({"run": []}), "j.json"), status=1)
