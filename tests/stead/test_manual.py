"""The manual: its pages say what the programs say, its man pages are clean, its links hold, and help fits a terminal."""
import os
import re
import runpy
import shutil
import subprocess

import pytest

from harness.api import ROOT
from harness.typed import programs_under_test

manual = runpy.run_path(str(ROOT / "scripts/manual"))
PAGES = sorted([*ROOT.glob("*.md"), *ROOT.glob("docs/**/*.md")])
SETTINGS = sorted(ROOT.glob("docs/settings/*.md"))

plain_build = pytest.mark.no_sanitizer(reason="hundreds of starts: the plain build says the same")


@pytest.mark.slow
@plain_build
def test_the_pages_of_settings_are_up_to_date():
    done = subprocess.run([ROOT / "scripts/manual", "--check", programs_under_test()], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr


def test_the_page_of_differences_is_up_to_date():
    done = subprocess.run([ROOT / "scripts/differences", "--check"], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr


@plain_build
@pytest.mark.parametrize("program", [*manual["PROGRAMS"], "rkt-stage1", "rkt-stage1-kvm"])
def test_help_fits_a_terminal(program):
    """Of each command that has a heading on the program's page, which the test above holds to the program."""
    page = ROOT / f"docs/settings/{program}.md"
    commands = [" ".join(manual["PROGRAMS"].get(program, [program])), *(re.findall(r"^### (.*)", page.read_text(), re.M) if page.exists() else [])]
    helps = [manual["help_of"](programs_under_test(), command.split(), reader="") for command in commands]
    assert all(helps)
    wide = {line for text in helps for line in text.splitlines() if len(line.expandtabs()) > 80}
    assert not wide, "print these with help_printf:\n" + "\n".join(sorted(wide))


def test_each_page_of_settings_becomes_a_man_page():
    built = re.findall(r"'([\w.-]+)'", " ".join(re.findall(r"'\d': \[([^]]*)\]", (ROOT / "bin/man/meson.build").read_text())))
    assert sorted(built) == sorted(page.stem for page in SETTINGS) == sorted([*manual["PROGRAMS"], *manual["FILES"]])


@pytest.mark.skipif(not shutil.which("groff"), reason="groff is not installed")
@pytest.mark.parametrize("page", SETTINGS, ids=lambda page: page.stem)
def test_man_pages_are_clean_and_lose_nothing(page):
    roff = subprocess.check_output([ROOT / "scripts/man-page", page, "1.0", "/usr/share/doc/stead/docs"], text=True)
    shown = subprocess.run(["groff", "-man", "-ww", "-Tutf8", "-P-cbou"], input=roff, capture_output=True, encoding="utf-8", check=True)
    assert shown.stderr == ""
    text = "".join(shown.stdout.split())
    terms = re.findall(r"^\| `([^`]+)`", page.read_text(), re.M)
    assert terms and [term for term in terms if "".join(term.replace("\\|", "|").split()) not in text] == []


def prose_of(page):
    return re.sub(r"^```.*?^```$", "", page.read_text(), flags=re.M | re.S)


def links_of(page):
    """(file, anchor), without those to other sites."""
    for link in re.findall(r"\]\(([^)\s]+)\)", re.sub(r"`[^`\n]*`", "", prose_of(page))):
        path, _, anchor = link.partition("#")
        if "://" not in link:
            yield (page.parent / path).resolve() if path else page, anchor


def anchors_of(page):
    return [re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in re.findall(r"^#+ (.*)", prose_of(page), re.M)]


def test_links_lead_somewhere():
    broken = [f"{page.relative_to(ROOT)}: {os.path.relpath(file, ROOT)}#{anchor}" for page in PAGES for file, anchor in links_of(page)
              if not file.exists() or anchor and anchor not in anchors_of(file)]
    assert not broken, "\n".join(broken)


def test_the_index_names_every_page():
    index = ROOT / "docs/README.md"
    named = {index, *(file for file, _ in links_of(index))}
    assert [page for page in ROOT.glob("docs/**/*.md") if page not in named and not page.name.startswith("plan-")] == []
