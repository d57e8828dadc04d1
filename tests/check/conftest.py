"""The fixture `check` runs stead-check on profiles that a test writes."""
import json
import os
import subprocess
import textwrap

import pytest

from harness.ring import program


class Check:
    def __init__(self, directory):
        self.directory = directory
        self.program = program("stead-check")

    def write(self, name, text):
        """Writes a file below the test's directory, and returns its path."""
        path = self.directory / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(text if isinstance(text, bytes) else textwrap.dedent(text).lstrip("\n").encode())
        return path

    def run(self, *arguments, env=None):
        """Runs the program in the test's directory."""
        return subprocess.run([self.program, *map(str, arguments)], cwd=self.directory, env={**os.environ, **(env or {})},
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=300, check=False)

    def report(self, *arguments, env=None, loads=True):
        """The json reporter's document for `exec ARGUMENTS`, whose profiles have to load, or else must not."""
        done = self.run("exec", *arguments, "--reporter", "json", env=env)
        assert done.returncode in ((0, 100, 101) if loads else (102,)), done.stderr
        return json.loads(done.stdout)

    def controls(self, *arguments, **options):
        return {control["id"]: control for profile in self.report(*arguments, **options)["profiles"] for control in profile["controls"]}

    def results(self, source, *arguments, env=None):
        """The results of a file of controls with this source, which is written to test.rb."""
        self.write("test.rb", source)
        return [result for control in self.controls("test.rb", *arguments, env=env).values() for result in control["results"]]

    def statuses(self, source, *arguments, env=None):
        return [result["status"] for result in self.results(source, *arguments, env=env)]


@pytest.fixture
def check(tmp_path):
    if not os.access(program("stead-check"), os.X_OK):
        pytest.skip(f"no {program('stead-check')}")
    return Check(tmp_path)
