"""A connection to the runner on a target, through its real client (tests/runner/call.c)."""
import json
import subprocess

from harness.ring import program

WAIT_S = 120


class Runner:
    """For `with`. Calling it sends one request, and returns the response. The words are those of runner-call."""

    def __init__(self, *words, wrapper=(), **kw):
        self.process = subprocess.Popen([*wrapper, program("runner-call"), *map(str, words)], stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, **kw)
        self.facts = self.read()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.communicate(timeout=WAIT_S)

    def read(self):
        line = self.process.stdout.readline()
        if not line:
            raise ConnectionError(self.process.communicate(timeout=WAIT_S)[1].strip())
        return json.loads(line)

    def send(self, op, **members):
        print(json.dumps({"op": op, **members}, default=str), file=self.process.stdin, flush=True)

    def __call__(self, op, **members):
        self.send(op, **members)
        return self.read()


def refusal(*words, **kw):
    """The message of a connection that has to fail."""
    try:
        with Runner(*words, **kw):
            raise AssertionError("the runner has greeted")
    except ConnectionError as error:
        return str(error)


def script(path, text):
    """Writes an executable shell script."""
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"#!/bin/sh\n{text}\n")
    path.chmod(0o755)
