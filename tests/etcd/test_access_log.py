"""--access-log, and the warning of slow calls."""
import json
import os
import re

import pytest

from harness.api import cmp, op_get, op_put, op_txn, refused
from harness.cluster import eventually
from harness.gateway import b64, post
from harness.marks import needs_ours
from test_auth import BAD_PASSWORD, BAD_TOKEN, CHEAP, DENIED, As, guard, login, password_of
from test_gateway import metric

pytestmark = needs_ours


def lines(path):
    return [json.loads(line) for line in path.read_text("ascii").splitlines()]


def bare(line):
    """Without what differs from run to run."""
    assert re.fullmatch(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}Z", line.pop("ts"))
    assert re.fullmatch(r"127\.0\.0\.1:\d+", line.pop("from"))
    assert 0 <= line.pop("took_us") < 60e6
    return line


@pytest.mark.slow
def test_each_call_has_its_line_and_no_secret(new_server, tmp_path):
    s = new_server(args=[*CHEAP, f"--access-log={tmp_path}/access"]).start()
    root, ann = guard(s), login(s, "ann")
    ann.Put(key=b"in/first", value=b"word-of-value")
    ann.Range(key=b'in/\xff\n"%', range_end=b"in0")
    ann.Range(key=b"in/" + b"x" * 100_000)
    ann.Txn(compare=[cmp(b"in/a", "VALUE", "EQUAL", b"word-of-value")], success=[op_put(b"in/a", b"word-of-value")],
            failure=[op_txn(then=[op_get(b"in/%d" % i) for i in range(40)])])
    ann.LeaseGrant(ID=255, TTL=600)
    with refused(*DENIED):
        ann.DeleteRange(key=b"out")
    with refused(*BAD_TOKEN):
        As(s.api, "word-of-token.1").Range(key=b"k")
    for name in "ann", password_of("ann"):
        with refused(*BAD_PASSWORD):
            s.api.Authenticate(name=name, password="word-of-wrong")
    assert post(s, "/v3/kv/range", {"key": b64("in/json")}, headers={"Authorization": ann.token})[0] == 200
    root.UserGrantRole(user="root", role="ann")
    root.UserChangePassword(name="root", password="word-of-new")
    with s.api.watch(ann.metadata) as w:
        assert not w.create(b"in/w").canceled and w.create(b"out").canceled
    eventually(lambda: (tmp_path / "access").read_text().count("Watch/Watch") == 3)
    assert s.stop() == 0

    text = (tmp_path / "access").read_text()
    assert not any(secret in text for secret in ("word-of-", ann.token[:16], root.token[:16]))
    assert (tmp_path / "access").stat().st_mode & 0o777 == 0o600
    got = [bare(line) for line in lines(tmp_path / "access")]
    denied = dict(code="PermissionDenied", error=DENIED[1])
    wrong = dict(call="Auth/Authenticate", code="InvalidArgument", error=BAD_PASSWORD[1])
    expected = [
        dict(user="ann", call="Auth/Authenticate"),
        dict(user="ann", call="KV/Put", key="in/first"),
        dict(user="ann", call="KV/Range", key='in/%FF%0A"%25', end="in0"),
        dict(user="ann", call="KV/Range", key="in/" + "x" * 253 + "%..."),
        dict(user="ann", call="KV/Txn", key="in/a", more=[dict(key=f"in/{i}") for i in range(31)], left_out=9),
        dict(user="ann", call="Lease/LeaseGrant", id="ff"),
        dict(user="ann", call="KV/DeleteRange", key="out", **denied),
        dict(call="KV/Range", key="k", code="Unauthenticated", error=BAD_TOKEN[1]),
        dict(user="ann", **wrong),
        wrong,
        dict(user="ann", call="KV/Range", key="in/json", via="json"),
        dict(user="root", call="Auth/UserGrantRole", name="root", role="ann"),
        dict(user="root", call="Auth/UserChangePassword", name="root"),
        dict(user="ann", call="Watch/Watch", key="in/w"),
        dict(user="ann", call="Watch/Watch", key="out", **denied),
        dict(user="ann", call="Watch/Watch", code="Canceled")]
    got[-1]["code"] = "Canceled"  # or Unavailable, by how the client leaves
    assert got[-len(expected):] == [{"via": "grpc", "code": "OK", **line} for line in expected]
    assert got[0] == dict(via="grpc", call="Auth/UserAdd", name="root", code="OK")


def test_a_file_that_was_moved_is_made_anew(new_server, tmp_path):
    log, old = tmp_path / "access", tmp_path / "access.1"
    s = new_server(args=[f"--access-log={log}"]).start()
    s.api.Range(key=b"before")
    eventually(lambda: log.read_text())
    log.rename(old)
    s.api.Range(key=b"after")
    eventually(lambda: "after" in old.read_text() or log.exists() and log.read_text())
    assert [[line["key"] for line in lines(path)] for path in (old, log)] == [["before"], ["after"]]


@pytest.mark.parametrize("reads_later", [True, False])
def test_a_file_that_takes_nothing_holds_up_nobody(new_server, tmp_path, reads_later):
    os.mkfifo(tmp_path / "pipe")
    with open(os.open(tmp_path / "pipe", os.O_RDONLY | os.O_NONBLOCK), "rb") as pipe:
        s = new_server(args=[f"--access-log={tmp_path}/pipe"]).start()
        wide = [op_get(b"%d" % i + bytes(256), range_end=b"\xff" * 256) for i in range(32)]  # 50 kB a line
        for _ in range(200):
            s.api.txn(then=wide)
        lost = metric(s, "stead_access_log_lost_total")
        assert 0 < lost < 200
        if reads_later:
            os.set_blocking(pipe.fileno(), True)
            assert all(json.loads(pipe.readline())["call"] == "KV/Txn" for _ in range(200 - int(lost)))
        assert s.stop() == 0
        assert "lines of the access log were lost" in s.log
        assert not reads_later or pipe.read() == b""


def test_a_file_that_cannot_be_made_stops_the_start(new_server, tmp_path):
    s = new_server(args=[f"--access-log={tmp_path}/none/access"]).spawn()
    assert s.wait_exit() == 3 and "--access-log" in s.log


def test_slow_calls_are_told_without_their_keys(new_server):
    s = new_server(args=["--warning-unary-request-duration=1ns"]).start()
    s.api.Put(key=b"unspoken")
    assert metric(s, "stead_slow_calls_total") == 1
    assert '"call":"KV/Put"' in s.log and "unspoken" not in s.log
