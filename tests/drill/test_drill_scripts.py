"""The C code names the functions of faults.sh in strings, which no compiler checks."""
import pathlib
import re

SOURCES = pathlib.Path(__file__).resolve().parents[2] / "src/drill"


def test_every_script_of_a_fault_is_defined():
    code = (SOURCES / "experiment/fault_types.c").read_text() + (SOURCES / "provider_fault.c").read_text()
    named = set(re.findall(r'(?:\.(?:check|cause|undo|find_leader) =|LEADER\("\w+",|remote_run\(runner, a,) "(\w+)"', code))
    defined = set(re.findall(r"^(\w+)\(\) \{", (SOURCES / "faults.sh").read_text(), re.MULTILINE))
    assert {"disk_free", "etcd_is_leader", "units_after"} <= named <= defined
