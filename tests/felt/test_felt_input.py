"""What felt accepts and refuses before it needs a browser."""
import json

import pytest

from harness.felt import action, felt, recorded

OPEN = action("open_url", value="http://a.test/")


@pytest.mark.parametrize("step, cause", [
    (action("clik", "a"), "nearest is click"), (action("click"), "needs 'selector'"), ("click", "needs an 'action'"),
    (action("open_url", value="file:///etc/passwd"), "http:// or https://"), (action("open_url", value=[]), "list is empty"),
    (action("set_value", "a", value="$[who]"), "'who' is not defined"), (action("sleep", value="2s"), "milliseconds"),
    (action("sleep", value={"min": 2, "max": 1}), "above"), (recorded("customStep"), "not supported"),
    (recorded("click", "a", frame=[0]), "frames"), (recorded("click", "a", target="http://a.test/"), "other tabs"),
    (recorded("click", []), "must list texts"), (recorded("click", "a", button="left"), "'primary'"),
    (recorded("setViewport", width="800", height=600), "'width' must be a number"), (recorded("close"), "last step")])
def test_a_mistake_gets_its_line_and_cause(tmp_path, step, cause):
    _, said = felt(tmp_path, [OPEN, step, OPEN], "--chromium=false", status=2)
    assert "s.json: line 3: " in said and cause in said


@pytest.mark.parametrize("flag, cause", [
    ("--threshold=step2:max<1", "step1 to step1"), ("--var=sight=x", "does not use $[sight]"), ("--slimerjs", "Chromium"),
    ("--allow-host=a.test:80", "port"), ("--html=none/r.html", "none"), ("--ramp=1m --max-time=60", "longer than --ramp")])
def test_a_wrong_option_is_refused(tmp_path, flag, cause):
    assert cause in felt(tmp_path, [OPEN], "--chromium=false", *flag.split(), status=2)[1]


def test_lists_cannot_multiply_without_end(tmp_path):
    scenario = {"variables": [{"name": "n", "type": "constant", "value": list(range(10))}],
                "steps": [action("open_url", value="http://a.test/" + "$[n]" * 30)]}
    assert "alternatives" in felt(tmp_path, json.dumps(scenario).encode(), "--chromium=false", status=2)[1]


@pytest.mark.parametrize("mark, line_end", [("", "\n"), ("\ufeff", "\r\n"), ("", "\r")])
def test_the_browser_gets_the_hosts_of_a_file_as_people_save_it_and_no_secret(tmp_path, mark, line_end):
    (tmp_path / "browser").write_text('#!/bin/sh\necho "$1; secret=$FELT_VAR_site."\n')
    (tmp_path / "browser").chmod(0o755)
    text = """# A "comment
        {"variables": [{"name": "site", "type": "constant", "value": "production.test"}], // http://comment.test
         "steps": [{"action": "open_url", "value": ["http://A.test/#\\"//", "https://$[site]:8443"]},
                   {"action": "sleep", "value": "10", "assertedEvents": [{"type": "navigation", "url": "http://[::1]/"}]}]}"""
    _, said = felt(tmp_path, (mark + text.replace("\n", line_end)).encode(), "--chromium=./browser", status=1, FELT_VAR_site="b.test")
    assert "MAP * ~NOTFOUND, EXCLUDE a.test, EXCLUDE b.test, EXCLUDE ::1; secret=." in said and "Chromium does not start" in said


def test_a_signal_ends_a_start_that_hangs(tmp_path):
    (tmp_path / "browser").write_text("#!/bin/sh\nkill -INT $PPID\nexec sleep 10\n")
    (tmp_path / "browser").chmod(0o755)
    assert "the start was interrupted" in felt(tmp_path, [OPEN], "--chromium=./browser", status=1, TMPDIR=str(tmp_path))[1]
    assert not list(tmp_path.glob("felt-*"))


def test_a_failed_start_replaces_the_results_of_an_earlier_run(tmp_path):
    (tmp_path / "m").write_text("felt_passed 1")
    results, _ = felt(tmp_path, [OPEN], "--chromium=false", "--metrics=m", "--html=r.html", status=1)
    assert "does not start" in results["incomplete"] and 'felt_passed{scenario="s.json"} 0' in (tmp_path / "m").read_text()
