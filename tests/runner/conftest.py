"""The runner's tests. They use build/bin/runner-call, which is the client with a command line, or direct_runner.py."""
import os
import pathlib
import sys

import pytest

sys.path.insert(0, str(pathlib.Path(__file__).parents[1]))

from direct_runner import ACCOUNTS, ANN, DirectRunner, put  # noqa: E402


@pytest.fixture
def start():
    """A function that starts a DirectRunner. All end with the test."""
    started = []

    def make(*flags, **kw):
        started.append(DirectRunner(*flags, **kw))
        return started[-1]
    yield make
    for runner in started:
        runner.close()


@pytest.fixture
def root(tmp_path):
    """A small root file system with the users ann and bob, of whom only ann has a home. It has no /proc and no programs."""
    if os.geteuid() != 0:
        pytest.skip("other owners, mounts and chroot need root")
    made = put(tmp_path / "root")
    for name in "etc", "run", "run/root", "var", "var/lib":
        put(made / name)
    for name, text in ACCOUNTS.items():
        put(made / name, text)
    put(made / "run/ann", owner=ANN)
    return made


@pytest.fixture
def chrooted(start, root):
    return start("--chroot", root)


@pytest.fixture
def machine(start, root):
    """A runner that has this machine's programs, but the /etc, /var/lib and /run of `root`. The programs in /run/bin come first in its
    PATH. It has its own mounts and processes, so nothing that it starts outlives it."""
    runner = start(wrapper=["unshare", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"], cwd="/",
                   env={**os.environ, "PATH": "/run/bin:/usr/bin:/bin"})
    runner.sh("for d in etc var/lib run; do mount -n --no-canonicalize --bind $d /$d || exit; done", dir=root)
    return runner
