"""vault's rules judge the plan file, whatever its summary says."""
import concurrent.futures
import os
import struct

import pytest

from harness.plan_file import UNKNOWN, archive, change, field, message
from harness.process import memory_kib
from harness.ring import program
from harness.tfstate import Backend, login, set_up, state_text, submit
from harness.vault import VaultServer
from harness.wait import until

CREATE = change("t.r0", "create")
GOOD = archive(message(CREATE))
FALSE = "THE SUMMARY IS FALSE: the plan file has other changes"


@pytest.fixture(scope="module")
def ann(vault):
    return login(set_up(vault), "ann", "developer")


@pytest.fixture
def judge(vault, root, ann, name):
    def judged(file, address="t.r0", **rules):
        """The summary says that one resource is created, with an owner."""
        root.must(root.write(f"terraform/rules/shop/{name}", **rules))
        claim = {"address": address, "type": "t", "action": "create", "set": ["tags.owner"]}
        plan = root.must(submit(vault, ann, f"shop/{name}", file=file, changes=[claim])).data
        assert plan["status"] == ("held" if plan["reasons"] else "passed")
        return plan
    return judged


def test_what_the_summary_leaves_out_is_judged(judge):
    for hidden, reason in [(change("t.db", "delete"), "t.db is deleted"), (change("t.db", 9), "t.db is replaced"),
                           (change('t.db["secret"]', "forget"), "t.db[(sensitive)] is removed from the state"),
                           (change("t.db", "delete", drift=True), "t.db was not found, and is removed from the state")]:
        plan = judge(archive(message(CREATE, hidden)))
        assert (plan["reasons"], plan["confirmed"]) == ([FALSE, reason], False)
    assert judge(archive(message()))["reasons"] == [FALSE]


def test_what_changes_nothing_passes(judge):
    plan = judge(archive(message(CREATE, change("t.same", 0), change("ephemeral.t.p", 9), change("data.t.d", "delete"),
                                 field(5, b"t.r0"), field(17, 2))))
    assert (plan["reasons"], plan["confirmed"], plan["options"]) == ([], True, ["-refresh-only", "-target"])


def test_a_destroy_is_held_even_if_it_lists_no_deletion(judge):
    assert judge(archive(message(CREATE, field(17, 1))))["reasons"] == ["the plan was made with -destroy"]


def test_the_type_comes_from_the_address(judge):
    for address in "iam.a", "data.iam.a[0]", 'module.t["x\\"].t.a"].module.m[1].iam.t["t.b"]':
        plan = judge(archive(message(change(address, "create"))), address, hold_types="iam")
        assert plan["reasons"] == [f"{address} has a type that is in hold_types"]


def test_required_attributes_are_looked_up_in_the_file(judge):
    for owner, status in ("ann", "passed"), ("", "held"), (UNKNOWN, "held"):
        file = archive(message(change("t.r0", "create", {"tags": {"owner": owner}})))
        assert judge(file, required_attributes="tags.owner")["status"] == status


def test_provisioners_are_found_in_the_configuration(judge):
    def reasons(text, file="a.tf"):
        return judge(archive(message(CREATE), (f"tfconfig/m-db/{file}", text)))["reasons"]
    for line in '  provisioner "file" {', 'provisioner"file"{', "\tprovisioner file {", '/* a */ provisioner/* b */"file" {':
        assert reasons("removed {\r\n" + line) == ["db/a.tf has a provisioner"]
    for line in '# provisioner "file" {', '// provisioner "file" {', 'provisioner = "ebs"', "provisioner_name = 1", 'a = "provisioner x"':
        assert not reasons("removed {\n" + line)
    assert reasons('{"removed": [{"provisione\\u0072": {"file": {}}}]}', "a.tf.json")
    assert not reasons('{"locals": {"provisioner": "ebs"}}', "a.tf.json")


def test_the_provisioners_of_the_summary_hide_no_others(vault, root, ann, name):
    root.must(root.write(f"terraform/rules/shop/{name}"))
    file = archive(message(), ("tfconfig/m-/old.tf", 'removed {\nprovisioner "file" {'))
    assert submit(vault, ann, f"shop/{name}", file=file, provisioners=["t.a"]).data["reasons"] == ["old.tf has a provisioner", "t.a has a provisioner"]


@pytest.mark.slow
def test_a_plan_that_waits_for_the_disk_is_not_kept_unpacked(tmp_path):
    def mib(kind):
        return memory_kib(server.pid, kind) >> 10
    stall, file = tmp_path / "stall", archive(message(), ("tfconfig/m-/a.tf", bytes(64 << 20)))
    env = {"LD_PRELOAD": program("stall.so"), "STALL_FILE": str(stall),
           "ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0:quarantine_size_mb=0"}
    with concurrent.futures.ThreadPoolExecutor() as pool, VaultServer(env=env) as server:
        set_up(server.start().init_and_unseal())
        limit = mib("VmHWM") + 32
        stall.touch()
        response = pool.submit(submit, server, server.root_token, "a", file=file)
        try:
            until(lambda: mib("VmHWM") > limit > mib("VmRSS"))
            assert not response.done()
        finally:
            stall.unlink()
        assert response.result().data["confirmed"]


def test_an_unreadable_file_is_held(judge):
    size_at = GOOD.index(b"PK\1\2") + 24
    for why, files in {
        "it is encrypted": [b'{"encrypted_data": ""}'],
        "it has an unknown version or mode": [archive(message(CREATE, version=4))],
        "it has an unknown action": [archive(message(change("t.r0", n))) for n in (4, 11, 2**32 + 5)],
        "it has the unknown field 30": [archive(message(CREATE, field(30, b"")))],
        "it names a backend of its own": [archive(message(CREATE, backend=b"local")), archive(message(CREATE, settings={"lock_address": "x"}))],
        "it is too large": [GOOD[:size_at] + struct.pack("<I", 2**31) + GOOD[size_at + 4:]],
        "it is malformed": [GOOD + GOOD, GOOD + b"\0", GOOD[:-1], GOOD[:size_at] + struct.pack("<I", 2) + GOOD[size_at + 4:],
                            archive(message(CREATE), ("tfplan", message())), archive(message(change("t /**/.r0", "create"))),
                            archive(message(change("t.r0", "create", more=field(9, field(1, 5))))),
                            archive(message(change("t.r0", "create", b"\x91" * 1000 + b"\1")))],
    }.items():
        for file in files:
            assert judge(file)["reasons"] == [f"vault cannot check the plan file, because {why}"]


def test_a_file_of_another_state_is_refused(vault, ann, name):
    Backend(vault, ann, f"shop/{name}").apply(state_text(5))
    for serial, lineage, status in (4, "one", 409), (5, "two", 409), (5, "one", 200):
        assert submit(vault, ann, f"shop/{name}", file=archive(message(), serial=serial, lineage=lineage)).status == status
