"""scripts/lint-padding finds the initializers that gcc 12 corrupts, and no others."""
import json
import pathlib
import shutil
import subprocess

import pytest

pytestmark = pytest.mark.skipif(not shutil.which("gcc-12"), reason="gcc-12 is not installed")
SCRIPT = pathlib.Path(__file__).resolve().parents[2] / "scripts" / "lint-padding"
SOURCE = """struct padded { long a; char b; long c; };
struct outer { %s };
void use(struct outer *o);
void f(struct padded p)
{
    struct outer o = {%s};
    use(&o);
}
"""


def lint(directory, source):
    (directory / "a.c").write_text(source)
    entry = {"directory": str(directory), "file": "a.c", "command": "gcc -ftrivial-auto-var-init=zero -MD -o a.o -c a.c"}
    (directory / "compile_commands.json").write_text(json.dumps([entry]))
    return subprocess.run([SCRIPT, directory], capture_output=True, text=True, check=False)


@pytest.mark.parametrize("members, values, corrupted", [
    ("struct padded array[3]; int n; char last;", "{p, p, p}, 1, 2", True),
    ("struct padded array[3]; struct padded second[3];", "{p, p, p}, {p, p, p}", True),
    ("struct padded array[3]; unsigned bit : 1;", "{p, p, p}, 1", True),
    ("struct padded array[3]; int n; char last;", ".n = 1", False),  # gcc clears all of it beforehand.
    ("int n; struct padded array[3];", "1, {p, p, p}", False),
    ("struct padded array[3]; long n;", "{p, p, p}, 1", False),
    ("struct padded array[2]; int n; char last;", "{p, p}, 1, 2", False),
])
def test_padding_behind_a_large_array_of_padded_structs_is_found(tmp_path, members, values, corrupted):
    done = lint(tmp_path, SOURCE % (members, values))
    assert (done.returncode, "a.c:6:" in done.stdout) == (corrupted, corrupted), done


@pytest.mark.parametrize("literal, corrupted", [
    ("(struct padded[]){p, p, p} + 1", False),
    ("&(struct { struct padded array[3], second[3]; }){{p, p, p}, {p, p, p}}", True),
])
def test_a_compound_literal_in_a_macro_is_judged_by_its_padding_alone(tmp_path, literal, corrupted):
    done = lint(tmp_path, f"""struct padded {{ long a; char b; long c; }};
void use(void *);
#define USE(p) use({literal})
void f(struct padded p) {{ USE(p); }}
""")
    assert (done.returncode, "a.c:4:" in done.stdout) == (corrupted, corrupted), done


def test_a_source_that_does_not_compile_has_not_passed(tmp_path):
    done = lint(tmp_path, "no C")
    assert done.returncode == 1 and "gcc cannot compile it" in done.stdout
