"""announce finds the address of the pod that it runs."""
import subprocess

import pytest

from harness.pods import Pods
from harness.ring import program
from harness.rkt import TIMEOUT_S
from harness.wait import PATIENCE_S, until

KEY = "/skydns/b/a/"


@pytest.fixture
def announced(host):
    """Starts etcd on the host, and returns a function that gives the announced keys."""
    host.servers.append(subprocess.Popen(host.argv(program("etcd"), "--data-dir", host.dir / "etcd", "--log-level=error")))
    until(lambda: host.run(program("etcdctl"), "endpoint", "health", check=False).returncode == 0)
    yield lambda: host.run(program("etcdctl"), "get", "--prefix", KEY, "--keys-only").split()
    host.servers[0].kill()
    host.servers.pop().wait()


def start(rkt, host, *words, **env):
    argv = ["env", *(f"{k}={v}" for k, v in env.items()), program("announce"), "--name=a.b", "--port=80", "--drain=0s", *rkt.argv(*words)]
    rkt.started.append(subprocess.Popen(host.argv(*argv), text=True, stdin=subprocess.DEVNULL, stderr=subprocess.PIPE))
    return rkt.started[-1]


@pytest.mark.parametrize("way", ["run", "an old UUID file", "run-prepared"])
def test_a_pod_is_announced_until_it_is_stopped(rkt, host, announced, way):
    app = ["--insecure-options=image", *Pods(rkt).app("exec httpd -f")]
    temporary = rkt.dir / "tmp"
    temporary.mkdir()
    (rkt.dir / "uuid").write_text("5bc080ca-9e03-480d-b705-5928af396cc5")
    words = {"run": lambda: ["run", *app], "an old UUID file": lambda: ["run", "--uuid-file-save", rkt.dir / "uuid", *app],
             "run-prepared": lambda: ["run-prepared", rkt("prepare", "--quiet", *app).out.strip()]}[way]()
    process = start(rkt, host, *words, TMPDIR=temporary)
    assert [key.rpartition("-")[0] for key in until(announced, TIMEOUT_S)] == [KEY + "172-16-28-2-80"]
    assert not list(temporary.iterdir())
    process.terminate()
    process.wait(PATIENCE_S)
    assert "trying again\" error=\"rkt" not in process.stderr.read()
    until(lambda: not announced())
    host.run(*rkt.argv("gc", "--grace-period=0s"))


def test_a_pod_without_an_address_is_stopped(rkt, host):
    process = start(rkt, host, "run", "--net=none", "--insecure-options=image", *Pods(rkt).app("exec httpd -f"))
    assert process.wait(PATIENCE_S) == 1
    assert "give --address" in process.stderr.read()
