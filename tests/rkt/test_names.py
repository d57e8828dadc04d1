"""Pods that have names."""
import re
import subprocess

import pytest

from harness.pods import WAITS, Pods


@pytest.fixture
def pods(rkt):
    return Pods(rkt)


def prepare(rkt, pods, name, script=WAITS, **kw):
    return rkt("prepare", "--insecure-options=image", f"--pod-name={name}", *pods.app(script), **kw)


def test_commands_take_the_name(rkt, pods):
    pods.run(*pods.app("true"))
    assert "POD NAME" not in rkt("list").out
    pod = pods.start("--pod-name=My_web.1", *pods.app(WAITS))
    assert rkt("logs", "My_web.1").out == "up\n"
    assert rkt("enter", "My_web.1", "/bin/sh", "-c", "hostname").out == f"rkt-{pod.uuid}\n"
    assert "\nname=My_web.1\n" in rkt("status", pod.uuid[:8]).out
    assert rkt("status", "--format=json", "My_web.1").json["pod_name"] == "My_web.1"
    legend, *rows = rkt("list").out.splitlines()
    assert legend.endswith("POD NAME") and [row[:8] for row in rows if row.endswith("My_web.1")] == [pod.uuid[:8]]
    assert rkt("stop", "My_web.1").out == f'"{pod.uuid}"\n'
    pod.end()
    rkt("rm", "My_web.1")
    assert 'no matches found for "My_web.1"' in rkt("logs", "My_web.1", status=254).err


def test_a_name_means_the_running_pod_or_else_the_last(rkt, pods):
    for word in ("first", "second"):
        pods.run("--pod-name=web", *pods.app(f"echo {word}"))
        assert rkt("logs", "web").out == f"{word}\n"
    pod = pods.start("--pod-name=web", *pods.app(WAITS))
    assert "is running under the name" in pods.run("--pod-name=web", *pods.app("true"), status=254).err
    later = prepare(rkt, pods, "web", "echo later").out.strip()
    assert rkt("logs", "web").out == "up\n"
    assert pod.uuid in rkt("run-prepared", "--net=none", later, status=254).err
    rkt("stop", "web")
    pod.end()
    assert "later" in rkt("run-prepared", "--net=none", "web").out


def test_of_pods_that_start_at_once_one_gets_the_name(rkt, pods):
    uuids = [prepare(rkt, pods, "web").out.strip() for _ in range(4)]
    starts = [rkt.start("run-prepared", "--net=none", uuid) for uuid in uuids]
    assert sum("up" in start.stdout.readline() for start in starts) == 1
    rkt("stop", "web")
    assert sorted(start.wait() for start in starts) == [0, 254, 254, 254]


def test_a_name_whose_pod_is_gone_means_no_other_pod(rkt, pods):
    """Of 12 UUIDs that could begin with any digit, one would almost surely begin with a letter."""
    rkt("rm", prepare(rkt, pods, "db").out.strip())
    for _ in range(12):
        prepare(rkt, pods, "other")
    for name in ("db", *"abcdef"):
        assert f'no matches found for "{name}"' in rkt("rm", name, status=254).err


@pytest.mark.parametrize("name", ["", "-a", "a b", "a/b", "42", "0976fda9", "deadbeef", "0976fda9-12", "x" * 64])
def test_names_that_cannot_be(rkt, pods, name):
    assert "--pod-name: expected" in prepare(rkt, pods, name, status=254).err


def test_many_names_cost_one_look_at_each_pod(rkt):
    names = [f"pod{i}" for i in range(100)]
    for name in names:
        (rkt.data / "pods/prepared" / rkt.pod(a=["/bin/true"]) / "name").write_text(name)
    # The shell's counters include those of the children that it has waited for.
    said = subprocess.check_output(["sh", "-ec", '"$@"; cat /proc/$$/io', "sh", *rkt.argv("rm", *names)], text=True)
    assert rkt("list", "--no-legend").out == ""
    assert int(re.search(r"syscr: (\d+)", said)[1]) < len(names) ** 2 / 4


def test_a_name_given_twice_means_two_pods_to_rm(rkt, pods):
    uuids = [prepare(rkt, pods, "web").out.strip() for _ in range(2)]
    assert sorted(rkt("rm", "web", "web").out.replace('"', "").split()) == sorted(uuids)
