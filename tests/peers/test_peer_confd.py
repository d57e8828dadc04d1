"""The same templates, resources, settings and YAML files for our confd and the original, which read only files and the environment.

The functions and their types come from the tables in our sources."""
import itertools
import json
import os
import pathlib
import subprocess
import tempfile

import pytest

from compare import Comparison
from harness.ring import program
from harness.template_functions import FAILS, functions
from originals import original, release

pytestmark = pytest.mark.slow

TIMEOUT_S = 120  # A run needs a few seconds at most.
DATA = 'app: {a: "1", b: {c: two, d: {e: ""}}, list: [x, z]}\napple: 3\nother: {a: 4}\n'
ENVIRONMENT = {"PATH": "/usr/bin:/bin", "a": "value", "APP_A": "from the environment", "APP_B_C": "", "APPLE": "3", "OTHER_A": "4"}

# The first value of each type is the ordinary one.
VALUES = {
    "string": ['"a"', '""', '"/"', '"-12"', '"+07"', '"T"', '" Web é\\n"', '"a/b/../c/"', '"YQ=="', '"[1,null,{}]"', '`{"a":1e21,"b":[1.5]}`', '"null"',
               '"/app"', '"/app/"', '"app"', '"/app/a"', '"/app/a/"', '"/app/*"', '"/*/[a-b]"', '"/app/["', '"/app/b/d/e"'],
    "int": ["2", "0", "-7"],
    "any": ['"a"', "3", "nil", '(split "b,a" ",")', '(gets "/app/list/*")', '(jsonArray "[1,2]")', "(seq 1 2)"],
    "[]string": ['(split "bb,a,,cc" ",")', '(ls "/none")', "nil"],
    "pairs": ['(gets "/*/a")', '(gets "/none")', "nil"],
}
WRONG = ['"a"', "1", "nil", "1.5"]
NOT_CALLED = ("lookup", "datetime")  # These ask a name server or the clock.

# A resource's settings, as they are written in TOML.
RESOURCE = {"src": '"in"', "dest": '"out"', "keys": '["/"]'}
COMMANDS = ['"touch ran"', '"false"', '""', '"no-such-program"', '"grep -q app {{.src}} && touch ran"', '"echo {{ .other }} >/dev/null"', '"echo {{"', "1"]
RESOURCE_SETTINGS = {
    "src": ['""', '"none"', '"./in"', '"/in"', None], "dest": ['""', '"none/out"', '"templates"', None],
    "keys": ['["/app"]', '["app"]', '["/app/"]', '["/app/b", "/other"]', '["/app", "/app"]', '["/none"]', '[""]', "[]", '"/app"', None],
    "prefix": ['"/app"', '"app"', '"/app/"', '"/"', '""', '"/ap"', '"//app"'],
    "mode": ['"0600"', '"600"', '"0o600"', '"0x180"', '"0"', '""', '"04755"', '"rw"', "384"],
    "uid": ["65534", "0", "-1", '"65534"'], "gid": ["65534", "0", "-1", '"65534"'],
    "owner": ['"root"', '"nobody"', '"no-such-user"'], "group": ['"root"', '"daemon"', '"no-such-group"'],
    "check_cmd": COMMANDS, "reload_cmd": COMMANDS, "Mode": ['"0600"'], "unknown": ["1"],
}
SETTINGS = {"noop": ["true", "false", '"true"'], "sync-only": ["true", "false"], "sync_only": ["true"], "prefix": ['"/app"', '"app/"', '""'],
            "interval": ["5", "0", '"5"'], "log-level": ['"debug"', '"WARN"', '"warning"', '""', '"loud"'], "backend": ['"env"', '"file"', '"none"'],
            "file": ['["more.yaml"]', '"more.yaml"'], "filter": ['"*.yaml"', '"*.json"'], "watch": ["true"], "unknown": ["1"]}
FLAGS = ["-noop", "--noop=false", "-noop=1", "-sync-only", "-keep-stage-file", "-prefix=/app", "-prefix=app/", "-prefix=", "-prefix=/ -prefix=/app", "-interval=0",
         "-interval=5s", "-log-level=DEBUG", "-log-level=fatal", "-log-level=", "-log-level=loud", "-backend=env", "-backend=env -prefix=/app", "-backend=none",
         "-file=more.yaml", "-file=none.yaml", "-filter=*.json", "-watch", "-config-file=none", "-confdir=none", "-table=a", "-separator=:", "-unknown", "word"]
SCALARS = ["yes", "Off", "y", "True", "~", "", "010", "0o10", "0x1f", "0b11", "1_000", "+1", "1.50", "1e3", "1.0", ".5", ".inf", ".nan", "12345678901234567890",
           "1:30", "2024-01-02", "2024-01-02T03:04:05Z", "'010'", "!!str 1", "!!binary YQ==", "|\n  a\n  b", ">-\n  a\n  b", "[]", "{}", "[[1], {b: 2}]", '"\\u00e9"']
FILES = [*(f"a: {scalar}\n" for scalar in SCALARS), "", "a: 1\r\nb: 2\r\n", "\ufeffa: 1\n", '{"a": {"b": 1}}', "a: 1\na: 2\n", "a: 1\n---\nb: 2\n", "- a\n", "1: a\n",
         "/a/b/: 1\n", "a: &x {b: 1}\nc: {<<: *x, d: 2}\n", "a: [\n"]
ALL_KEYS = "".join('{{ range gets "%s" }}{{ . }}{{ end }}' % ("/*" * depth) for depth in range(1, 5))


def toml(settings):
    return "".join(f"{key} = {value}\n" for key, value in settings.items() if value is not None)


def run(binary, files, flags=()):
    """Runs once in a new directory. Returns whether it succeeded, and the files that it made."""
    files = {"data.yaml": DATA, "more.yaml": "app: {a: more}\n", "confd.toml": "", **files}
    with tempfile.TemporaryDirectory(dir="/dev/shm") as name:
        here = pathlib.Path(name)
        for path, text in files.items():
            (here / path).parent.mkdir(exist_ok=True)
            (here / path).write_bytes(text.encode())
        done = subprocess.run([binary, "-onetime", "-confdir=.", "-config-file=confd.toml", "-backend=file", "-file=data.yaml", *flags], cwd=here,
                              env=ENVIRONMENT, stdin=subprocess.DEVNULL, capture_output=True, timeout=TIMEOUT_S)
        made = {path.name: (path.stat(), path.read_text(errors="backslashreplace")) for path in here.glob("[!.]*") if path.is_file() and path.name not in files}
    return done.returncode == 0, made


@pytest.fixture
def binaries():
    return program("confd"), original("PEER_CONFD")


def calls():
    for name, takes in functions("confd"):
        if name[0].isupper() or name.startswith(NOT_CALLED):
            continue
        given = takes.split(",") if takes else []
        for types in [given[:-1] + [given[-1][3:]] * n for n in (0, 1, 2)] if "..." in takes else [given]:
            ordinary = [VALUES[t][0] for t in types]
            lists = [ordinary[1:], [*ordinary, "1"], *([*ordinary[:i], v, *ordinary[i + 1:]] for i, t in enumerate(types) for v in VALUES[t] + WRONG)]
            if "string" not in types and len(types) <= 2:
                lists += itertools.product(*(VALUES[t] for t in types))
            yield from (" ".join([name, *arguments]) for arguments in lists)


def test_functions(binaries):
    comparison = Comparison("confd functions", release(binaries[1], "-version"))
    cases = sorted(set(calls()))
    files = {}
    for i, call in enumerate(cases):
        files[f"templates/{i}"] = '{{ $v := %s }}{{ printf "%%T" $v }} {{ $v }}' % call
        files[f"conf.d/{i}.toml"] = "[template]\n" + toml({**RESOURCE, "src": f'"{i}"', "dest": f'"{i}"'})
    results = [run(binary, files)[1] for binary in binaries]
    for i, call in enumerate(cases):
        comparison.add(call, *({"result": made.get(str(i), (None, FAILS))[1]} for made in results))
    print(len(cases), "cases")
    assert all(len(made) > 500 for made in results)
    comparison.check()


def setting_cases():
    """The name, the resource's settings, further files and the flags of each case."""
    reloads = {"reload_cmd": COMMANDS[0]}
    for key, values in RESOURCE_SETTINGS.items():
        yield from ((f"template.{key} = {value}", {key: value}, {}, []) for value in values)
    for key in "keys", "prefix":
        yield from ((f"-backend=env template.{key} = {value}", {"keys": '["/app"]', key: value}, {}, ["-backend=env"]) for value in RESOURCE_SETTINGS[key])
    for key, values in SETTINGS.items():
        yield from ((f"{key} = {value}", reloads, {"confd.toml": toml({key: value})}, []) for value in values)
    yield from ((flags, reloads, {}, flags.split()) for flags in FLAGS)
    yield from ((f"YAML {json.dumps(text)}", {}, {"data.yaml": text}, []) for text in FILES)


@pytest.mark.skipif(os.geteuid() != 0, reason="giving files away needs root")
def test_settings(binaries):
    comparison = Comparison("confd settings", release(binaries[1], "-version"))
    cases = list(setting_cases())
    for case, resource, files, flags in cases:
        files = {"templates/in": ALL_KEYS, "conf.d/a.toml": "[template]\n" + toml({**RESOURCE, **resource}), **files}
        results = [run(binary, files, flags) for binary in binaries]
        comparison.add(case, *({"result": "succeeds" if good else "fails", **{name: f"{stat.st_mode & 0o7777:o} {stat.st_uid}:{stat.st_gid} {text}"
                                                                              for name, (stat, text) in made.items()}} for good, made in results))
    print(len(cases), "cases")
    comparison.check()
