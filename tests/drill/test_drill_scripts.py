"""The functions of faults.sh, without a controller."""
import os
import pathlib
import re
import subprocess

import pytest

SOURCES = pathlib.Path(__file__).resolve().parents[2] / "src/drill"


def test_every_script_of_a_fault_is_defined():
    """The C code names them in strings, which no compiler checks."""
    code = (SOURCES / "experiment/fault_types.c").read_text() + (SOURCES / "provider_fault.c").read_text()
    named = set(re.findall(r'(?:\.(?:check|cause|observe|observe_last|undo|find_leader) =|LEADER\("\w+",|remote_run\(runner, a,) "(\w+)"', code))
    defined = set(re.findall(r"^(\w+)\(\) \{", (SOURCES / "faults.sh").read_text(), re.MULTILINE))
    assert {"disk_free", "etcd_is_leader", "units_after"} <= named <= defined


@pytest.mark.parametrize("run, state, status", [("new", "running", 0), ("old", "failed", 0), ("old", "running", 1), ("", "", 1)])
def test_a_kill_is_seen_only_if_systemd_tells_of_it(run, state, status):
    stand_in = f'show() {{ case $1 in SubState) echo {state} ;; *) echo {run} ;; esac | grep .; }}\n'
    assert subprocess.run(["sh", "-euc", (SOURCES / "faults.sh").read_text() + stand_in + "service_is_killed db old"]).returncode == status


@pytest.mark.parametrize("machine, status", [("c", 0), ("10.0.0.3", 0), ("ssh://root@10.0.0.3", 0), ("b", 9)])
def test_the_node_of_a_server_that_is_cut_off_is_found_by_name_or_address(machine, status):
    script = re.search(r"notices it.*?- \|\n(.*?)- sh\n", (SOURCES / "drills/server-cut-off.yaml.in").read_text(), re.DOTALL)[1]
    stand_ins = """systemctl() { :; }; sleep() { exit 9; }
        stead() { printf '%s <none> 1d v1.34.3 %s <none> Debian\\n' 'b Ready' 10.0.0.2 'c NotReady' 10.0.0.3; }\n"""
    assert subprocess.run(["sh", "-c", stand_ins + script, "sh", machine]).returncode == status


# The clock is the file `boot`. No program that could set the real one is called, and the right to do so is dropped.
STAND_INS = """
clock_owner=owner
clock_boot_time() { cat boot; }
date() { case $3 in *ago) sign=- ;; *) sign=+ ;; esac; echo $(($(cat boot) $sign (${3%% *}))) >boot; }
systemctl() { case $1 in stop | restart) echo "$1 $3" ;; esac; }
touch() { :; }
echo 1000 >boot
"""


@pytest.mark.parametrize("offset", ["+600", "-5"])
@pytest.mark.parametrize("between, left", [
    ('clock_is_off "$@" >&2', 1000),
    ('(clock_restore "$@" >&2); ln -s "$0" owner', 1000),
    ('echo 1001 >boot; if (clock_is_off "$@"); then exit 1; fi', 1001),
    ("echo 9000 >boot", 9000)], ids=["held", "undo repeated", "corrected", "set otherwise"])
def test_the_clock_is_set_back_once_and_only_if_it_is_still_off(tmp_path, offset, between, left):
    drop = ["setpriv", "--bounding-set=-sys_time", "--inh-caps=-sys_time"] if os.geteuid() == 0 else []
    script = (SOURCES / "faults.sh").read_text().replace("systemd-run", ":") + STAND_INS + f'clock_shift "$@"; {between}; (clock_restore "$@"); (clock_restore "$@"); cat boot; ls'
    said = subprocess.check_output([*drop, "sh", "-euc", script, "id", offset, "1000", "ntp.service"], cwd=tmp_path, text=True)
    assert said == f"stop ntp.service\nrestart ntp.service\n{left}\nboot\n"
