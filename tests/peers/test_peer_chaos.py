"""The same experiments under Chaos Toolkit's `chaos run` and under stead drill: their journals, exit statuses and effects."""
import pytest
from originals import original

from harness.drill import Drill, experiment, probe, shell, step, web_server

BREAK = shell("break", "touch broken")
STEADY = {"probes": [probe("test ! -e broken")], "rollbacks": [shell("mend", "rm -f broken; touch mended")]}
UNREACHABLE = {**step("http", url="http://127.0.0.1:1/", timeout=5), "tolerance": 200}
SLOW = step("process", path="sleep", arguments=["9"], timeout=0.2)
VARIABLES = {"configuration": {"n": 3, "yes": True, "none": None, "word": "a b", "list": ["x", "y"], "short": 0.1,
                               "home": {"type": "env", "key": "WORD"}, "typed": {"type": "env", "key": "NO", "default": "5", "env_var_type": "int"}}}
YAML = """\
title: in ${word}
description: anchors, flow style, and words that YAML 1.1 takes for true
configuration: {word: YAML, flag: yes, letter: n, number: 1.5}
steady-state-hypothesis:
  title: it holds
  probes:
    - &look {type: probe, name: look, tolerance: [0, 1], provider: {type: process, path: echo, arguments: "$flag $letter $number | tr a-z A-Z"}}
method:
  - *look
  - ref: look
"""


def echo(arguments):
    return step("process", path="printf", arguments=["[%s]", *arguments] if isinstance(arguments, list) else arguments)


def judged(tolerance, output="41.5"):
    return experiment(probes=[step("process", path="echo", arguments=[output]) | {"tolerance": tolerance}], **VARIABLES)


def jsonpath(path, **more):
    return judged({"type": "jsonpath", "target": "stdout", "path": path, **more}, '{"a": [{"b": 1}, {"b": 2, "c": {"b": "a b"}}]}')


def request(path, **settings):
    return step("http", url="${url}" + path, **settings)


AFTER = "--hypothesis-strategy=after-method-only"
CASES = {
    "all is well": [experiment(shell("act", "echo out; echo err >&2; exit 3"), shell("killed", "kill -9 $$"), **STEADY)],
    "yaml": [YAML],
    "no hypothesis": [experiment(BREAK, rollbacks=STEADY["rollbacks"])],
    "timeouts": [experiment(SLOW, UNREACHABLE, **STEADY)],
    "a probe fails beforehand": [experiment(BREAK, probes=[UNREACHABLE], rollbacks=STEADY["rollbacks"])],
    "a probe fails afterwards": [experiment(BREAK, probes=[SLOW | {"tolerance": 0}], rollbacks=STEADY["rollbacks"]), AFTER],
    "arguments": [experiment(echo(["${n}", "$word/$$", "${yes}", "${none}", "", 1.5, "$unknown ${ $", "x${none}", "$home", "${typed}"]),
                             echo({"%s=%s": "", "--k": "${word}"}), echo("'<%s>' ${word} | cat"), echo("${list}"), **VARIABLES)],
    "var": [experiment(echo(["$n", "$yes", "$home"]), **VARIABLES), "--var", "n:float=2.5", "--var", "yes:bool=no", "--var", "home=a=b"],
    "pauses, background and ref": [experiment(shell("late", "sleep 0.3; cat early", background=True), {"ref": "it holds"},
                                              shell("early", "echo here >early", pauses={"before": "${short}", "after": 0.1}),
                                              **STEADY, **VARIABLES)],
    "http": [experiment(request("/a b?x=1", arguments={"q": ["é &", 2], "no": None}, headers={"X-Key": "k"}), request("/missing"), request("/moved"),
                        request("/form", method="put", arguments={"a": "b c", "t": True}), request("/raw", method="POST", arguments="a=b c"),
                        request("/json", method="POST", headers={"Content-Type": "application/json"}, arguments={"a": [1, None]}),
                        request("/none", method="DELETE"), request("/silent", timeout=[0.1, 0.1]), configuration={"url": ""})],
    "runtime": [experiment(BREAK, **STEADY, runtime={"rollbacks": {"strategy": "never"}, "hypothesis": {"strategy": "before-method-only"}})],
    "fail fast": [experiment(BREAK | {"pauses": {"after": 1}}, shell("next", "touch next"), **STEADY), "--hypothesis-strategy=continuously",
                  "--hypothesis-frequency=0.1", "--fail-fast"],
    **{f"rollback {name}": [experiment(BREAK, **STEADY), f"--rollback-strategy={name}"] for name in ("default", "never", "deviated")},
    "rollback deviated, without a deviation": [experiment(**STEADY), "--rollback-strategy=deviated"],
    **{f"dry {name}": [experiment(BREAK, **STEADY), f"--dry={name}"] for name in ("probes", "actions", "activities", "pause")},
    **{name: [experiment(BREAK | {"pauses": {"after": 0.5}}, **STEADY), f"--hypothesis-strategy={name}", "--hypothesis-frequency=0.1"]
       for name in ("before-method-only", "after-method-only", "during-method-only", "continuously")},
    **{f"{name}, rollback {strategy}": [experiment(shell("stop", f"kill -{name} $PPID; exec sleep 1"), BREAK, **STEADY), f"--rollback-strategy={strategy}"]
       for name, strategy in [("INT", "default"), ("INT", "always"), ("TERM", "default")]},
    **{f"tolerance {i}": [content, AFTER] for i, content in enumerate([
        judged([1, 2]), judged([-1, 1]), judged([0, 1, 2]), judged({"type": "regex", "target": "stdout", "pattern": r"^4\d\.5$"}),
        judged({"type": "regex", "target": "stderr", "pattern": "${word}"}), judged({"type": "range", "target": "stdout", "range": [41, 41.5]}),
        judged({"type": "range", "target": "stdout", "range": [1, 2]}, "many"), jsonpath("$.a[*].b", expect=[1, 2]), jsonpath("$.a[*].b", expect=1),
        jsonpath("$..b", count=3), jsonpath('$["a"][1].c.b', expect="${word}"), jsonpath("$.z"),
        jsonpath("$.a[*][?(@.b > 1)].b", expect=2), jsonpath('$.a.*[?(@.c.b="a b")]', count=1), jsonpath("$.a[?(@.b = 1)]"),
        jsonpath("$.a[*][?(@.c)]", count=1), jsonpath('$.a[*][?(@.c.b != "x")]', count=1), jsonpath('$.a[*][?(@.c.b >= "a b")]')])},
}


def essence(drill):
    """What both have to agree on: all but times, the machine, and the wording of errors."""
    def record(run):
        if "status" not in run or run["activity"]["name"] == "stop":
            return run["activity"]
        assert {"start", "end", "duration"} <= run.keys()
        return {key: bool(value) if key == "exception" else value for key, value in run.items() if key not in ("start", "end", "duration")}

    def action(run):
        """Only ours marks an action that has failed the drill. The exit status shows the same."""
        return {key: value for key, value in record(run).items() if key != "tolerance_met"}

    def state(one):
        return one and {**one, "probes": [record(run) for run in one["probes"]]}
    journal = drill.journal
    states = journal["steady_states"]
    return {"keys": journal.keys() - {"stead"}, "status": journal["status"], "deviated": journal["deviated"], "experiment": journal["experiment"],
            "before": state(states["before"]), "after": state(states["after"]), "during": [state(one) for one in states["during"][-1:]],
            "run": sorted(map(action, journal["run"]), key=lambda run: run.get("activity", run)["name"]),
            "rollbacks": [record(run) for run in journal["rollbacks"]], "exit status": drill.status,
            "files": [name for name in ("broken", "mended", "next") if drill.has(name)]}


@pytest.fixture
def both(tmp_path):
    """Without --no-version-check, chaos would ask a server for its latest release."""
    chaos = original("PEER_CHAOS")
    for name in "ours", "theirs":
        (tmp_path / name).mkdir()
    return Drill(tmp_path / "ours"), Drill(tmp_path / "theirs", chaos, "--no-version-check", "--no-log-file")


@pytest.mark.parametrize("name", CASES)
def test_the_journals_agree(both, name):
    content, *flags = CASES[name]
    with web_server() as url:
        for drill in both:
            drill.run(content, *flags, "--var", f"url={url}", status=None, WORD="from the environment")
    # Upstream exits with 0 although the only rounds of probing have ended with a failure, or an action has failed.
    assert essence(both[0]) == essence(both[1]) | ({"exit status": 1} if name in ("during-method-only", "all is well", "timeouts", "http") else {})


def test_only_the_exit_status_differs_for_a_system_that_is_unhealthy_beforehand(both):
    ours, theirs = both
    for drill in both:
        drill.write("", "broken")
        drill.run(experiment(shell("next", "touch next"), **STEADY), status=None)
    assert (ours.status, theirs.status) == (1, 0)
    assert essence(ours) == essence(theirs) | {"exit status": 1}
    assert "not met beforehand" in ours.call("report", str(theirs.dir / "journal.json"))
