"""Order, refreshes, failures, tags, and what is refused before anything changes."""
import json
import random

import pytest

from harness.apply import catalog, resource, step
from harness.wait import until


@pytest.mark.parametrize("seed", range(5))
def test_the_first_declared_of_the_ready_resources_is_next(apply, seed):
    rng = random.Random(seed)
    ranks = rng.sample(range(20), 20)
    needs = {i: [k for k in range(20) if ranks[k] < ranks[i] and rng.random() < 0.15] for i in range(20)}
    apply(*(step(i, require=[f"Exec[{k}]" for k in needs[i]]) for i in needs))
    order = []
    while len(order) < 20:
        order.append(min(i for i in needs if i not in order and set(needs[i]) <= set(order)))
    assert apply.steps().split() == list(map(str, order))


def test_a_refresh_passes_through_classes_once(apply):
    resources = [resource("Class[App::Service]"), step("restart", refreshonly=True, notify="Exec[then]"), step("then", refreshonly=True),
                 step("idle", refreshonly=True, require="File[~/a]"), resource("Class[Conf]", notify="Class[app::service]"),
                 resource("File[~/a]", content="a"), resource("File[~/b]", content="b")]
    edges = [("Class[App::Service]", "Exec[restart]"), ("Class[Conf]", "File[~/a]"), ("Class[Conf]", "File[~/b]")]
    assert "Exec[then]/refresh: triggered (noop)" in apply(*resources, edges=edges, flags="--noop") and apply.steps() == ""
    apply(*resources, edges=edges)
    assert apply.steps() == "restart then"
    apply(*resources, edges=edges, status=0)


def test_files_come_before_what_needs_them(apply):
    apply(resource("Exec[~/d/run]"), resource("File[script]", path="~/d//run", content="#!/bin/sh\n", mode="0755"),
          resource("File[~/d/]", ensure="directory"))


def test_a_failure_skips_only_its_dependents(apply):
    output = apply(step("a", r"printf 'bad\033[2J'; exit 3"), step("b", require="Exec[a]"), step("c", subscribe="Exec[b]"), step("d"),
                   flags="--reporter json:r.json --reporter prometheus:r.prom --certname web1", status=6)
    assert apply.steps() == "a d" and "site.pp:7: Exec[a]: it returned 3" in output and r"bad\x1b[2J" in output
    report, = json.loads(apply.read("r.json"))["nodes"]
    assert [event["status"] for event in report["events"]] == ["failed", "skipped", "skipped", "changed"]
    assert 'stead_apply_skipped{name="site",node="web1"} 2' in apply.read("r.prom")


def test_tags_bring_requirements_and_refreshes(apply):
    resources = [step("other"), step("base", tags=["slow"]), step("web", tags=["web"], require="Exec[base]", notify="Exec[reload]"),
                 step("reload", refreshonly=True), step("later", require="Exec[web]"), resource("Zfs[unsupported]")]
    apply(*resources, flags="--tags Web")
    assert apply.steps() == "base web reload"
    assert "2 skipped" in apply(*resources, flags="--tags web --skip_tags slow", status=0) and apply.steps() == ""
    assert "no resource has the tag wbe" in apply(*resources, flags="--tags wbe", status=1)


def test_tags_reach_the_file_of_a_fragment_and_no_other_class(apply):
    resources = [resource("Concat_file[~/a]"), resource("Concat_fragment[a]", tags=["web"], target="~/a", content="a"), resource("Zfs[a]")]
    apply(resource("Stage[main]"), *resources, edges=[("Stage[main]", "{type}[{title}]".format(**r)) for r in resources], flags="--tags web")
    assert apply.read("a") == "a"


def test_a_lost_target_reports_no_counts(apply):
    apply(step("a", onlyif="/bin/sleep 600"), flags="--target-timeout 200ms --reporter json:r.json", status=1)
    assert json.loads(apply.read("r.json"))["nodes"][0].keys() == {"node", "target", "time_s", "error"}


@pytest.mark.parametrize("parameters, steps, status", [
    ({"creates": ["~/none", "~/site.json"]}, "", 0), ({"unless": ["/bin/false", "/bin/true"]}, "", 0), ({"noop": True}, "", 0),
    ({"onlyif": [["/bin/test", "a b", "=", "a b"]]}, "a", 2), ({"unless": "/no/such/program"}, "", 4),
    ({"then": "exit 1", "tries": "3"}, "a a a", 4), ({"then": "exit 3", "returns": [0, "3"]}, "a", 2),
    ({"unless": "/bin/sleep 60", "timeout": 0.05}, "", 4),
    ({"then": 'test "$A$HOME$PWD$(umask)" = b=c/usr0027', "environment": "A=b=c", "cwd": "/usr", "umask": "027"}, "a", 2)])
def test_exec(apply, parameters, steps, status):
    apply(step("a", **parameters), status=status)
    assert apply.steps() == steps


@pytest.mark.parametrize("ref, parameters, cause", [
    ("Zfs[a]", {}, "site.pp:7: Zfs[a]: the type zfs is not supported"),
    ("Package[rake]", {"provider": "gem"}, "provider: 'gem' is not supported"),
    ("File[~/a]", {"schedule": "daily"}, "schedule: this parameter is not supported"),
    ("File[~/a]", {"mode": 420}, "expected a string such as '0644'"),
    ("File[~/a]", {"ensure": "directroy"}, "'directroy' is not supported"),
    ("File[a]", {}, "an absolute path"),
    ("File[~/a]", {"source": "puppet:///modules/none/a"}, "does not exist"),
    ("File[~/a]", {"source": "puppet:///modules/a/../../key"}, "leaves its module"),
    ("File[~/a]", {"content": {"__ptype": "Deferred", "name": "f", "arguments": []}}, "the deferred function f"),
    ("File[~/a]", {"require": "File[/none]"}, "File[/none] is not in the catalog"),
    ("Anchor[a]", {"require": "Exec[first]", "before": "Exec[first]"}, "cycle: Exec[first] => Anchor[a] => Exec[first]"),
    ("Exec[ls]", {}, "the parameter path is missing"),
    ("Cron[a]", {"command": "a", "hour": 24}, "'24' is no hour"),
    ("File_line[a]", {"path": "~/a", "line": "a", "match": "("}, "match: missing closing parenthesis")])
def test_what_cannot_be_applied_is_named_before_any_change(apply, ref, parameters, cause):
    assert cause in apply(step("first"), resource(ref, **parameters), status=1) and apply.steps() == ""


@pytest.mark.parametrize("arguments, cause", [
    ([], "give one manifest"), (["none.pp"], "does not exist"), (["--command=true", "-t", ""], "is empty"),
    (["--command=true", "--tags="], "--tags= is empty"), (["--command=true", "--nope"], "nope"),
    (["--command=true", "--tags=a"], "does not go with"), (["--command=true", "--fleet", "-t", "local://"], "does not go with"),
    (["--command=true", "-t", "dir://a/x", "-t", "dir://b/x"], "the same node name"), (["--catalog=/dev/null"], "/dev/null: ")])
def test_usage(apply, arguments, cause):
    assert cause in apply.run(*arguments, status=1)


def test_help_gives_the_exit_codes_and_applies_nothing(apply):
    output = apply(step("a"), flags="--help", status=0)
    assert "2 after changes" in output and "--noop" in output and "--detailed-exitcodes" not in output and apply.steps() == ""


def test_a_second_run_waits_for_the_first(apply):
    apply.write("site.json", catalog(step("a", "until test -e ~/go; do sleep 0.01; done", creates="~/go")))
    first = apply.start("--catalog=site.json")
    try:
        until((apply.dir / "steps").exists)
        second = apply.start("--catalog=site.json")
        assert "waiting for another run" in second.stdout.readline()
    finally:
        apply.write("go", "")
    assert (first.wait(), second.wait(), apply.steps()) == (2, 0, "a")
