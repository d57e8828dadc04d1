"""How stead-apply starts, uses and loses its compiler. Puppet takes seconds to load, so a stand-in is installed as compile.rb."""
import json
import os
import shutil
import subprocess

import pytest

from harness.apply import catalog, resource
from harness.ring import program
from harness.wait import until

pytestmark = pytest.mark.skipif(not os.access("/usr/bin/ruby", os.X_OK), reason="ruby is not installed")
COMPILER = "share/stead/puppet/compile.rb"
SERVE = """
    require 'socket'
    queue = UNIXSocket.for_fd(3)
    serve = lambda do |response|
      socket = queue.recv_io(UNIXSocket)
      File.write('~/requests', socket.gets, mode: 'a')
      socket.puts(response)
    end
"""
STARTS = """serve.call('{"messages": [], "modulepath": [], "external_facts": []}')"""


@pytest.fixture
def installed(apply, monkeypatch):
    """Copies the programs to where the package has them, so that they look for the compiler in the test's directory."""
    directory = apply.dir / "libexec/stead/bin"
    directory.mkdir(parents=True)
    shutil.copy(program("stead-runner"), directory)
    monkeypatch.setenv("STEAD_APPLY_BIN", shutil.copy(program("stead-apply"), directory))
    return apply


def test_the_compiler_gets_the_facts_and_ends_with_the_run(installed):
    response = {"messages": [["warning", "a warning"]], "catalog": json.loads(catalog(resource("File[~/motd]", content="hello")))}
    installed.write(COMPILER, f"""{SERVE}
        File.open('~/alive', 'w').then {{ |file| ($alive = file).flock(File::LOCK_EX) }}
        {STARTS}
        serve.call('{json.dumps(response)}')
        sleep""")
    assert "a warning" in installed.manifest("", "--certname=web1") and installed.read("motd") == "hello"
    settings, node = map(json.loads, installed.read("requests").splitlines())
    assert settings["manifest"] == str(installed.dir / "site.pp") and (node["name"], node["facts"]["kernel"]) == ("web1", "Linux")
    until(lambda: subprocess.run(["flock", "-n", installed.dir / "alive", "true"]).returncode == 0)


@pytest.mark.parametrize("behaviour, message", [
    (None, "compile.rb of the package stead-apply is missing"), ("queue.recv_io(UNIXSocket).gets", "has ended without a response"),
    ("""serve.call('{"messages": [], "error": "syntax error at line 1"}')""", "syntax error at line 1"),
    ("serve.call('{')", "the catalog cannot be read"),
    ("""first = queue.recv_io(UNIXSocket); first.gets; queue.close; first.puts('{"messages": [], "modulepath": [], "external_facts": []}')""",
     "Puppet's compiler")], ids=["missing", "dies", "refuses", "garbles", "dies after its start"])
def test_a_compiler_that_fails_is_an_error(installed, behaviour, message):
    if behaviour:
        installed.write(COMPILER, SERVE + behaviour)
    assert message in installed.manifest("", status=1)


def test_a_profile_that_cannot_be_checked_stops_the_run_before_any_change(installed):
    """stead-check is not among the installed programs."""
    assert "stead-check" in installed(resource("File[~/motd]", content="hello"), flags="--profile=p", status=1)
    assert not (installed.dir / "motd").exists()
