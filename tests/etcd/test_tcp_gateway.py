"""etcd gateway start: connections are passed on to members."""
import socket
import subprocess
import time

import pytest

from harness.gateway import TIMEOUT_S, b64, call
from harness.marks import needs_ours
from harness.server import Server, etcd_binary
from harness.wait import until

pytestmark = needs_ours


class Gateway(Server):
    def command(self):
        return [self.binary, "gateway", "start", "--listen-addr", self.target, *self.args]

    def wait_ready(self, timeout):
        self.wait_log("ready to proxy", timeout)


def test_members_take_turns_and_those_that_are_gone_are_passed_over(new_server):
    a, b = (new_server(name=name).start() for name in "ab")
    with Gateway(args=[f"--endpoints={a.url},localhost:{b.port}", "--retry-delay=1h"]) as g:
        def reached():
            return "".join(call(g, "/cluster/member/list")["members"][0]["name"] for _ in range(4))
        g.start()
        assert reached() == "abab"
        a.kill()
        assert reached() == "bbbb"
        a.start()
        assert reached() == "bbbb" and g.log.count("cannot be reached") == 1
        b.kill()
        assert reached() == "aaaa"
        a.kill()
        with pytest.raises(ConnectionError):
            reached()
        assert g.stop() == 0


def test_no_client_waits_for_a_member_that_stays_silent(new_server):
    a, b = (new_server(name=name).start() for name in "ab")
    with Gateway(args=[f"--endpoints={a.url},{b.url}", "--retry-delay=1ms"]) as g:
        def reached():
            return call(g, "/cluster/member/list")["members"][0]["name"]
        g.start()
        a.kill()
        assert reached() == "b"
        # A listener whose queue is full drops further SYNs.
        with socket.create_server((a.host, a.port), backlog=0), socket.create_connection((a.host, a.port), TIMEOUT_S):
            for _ in range(10):
                began = time.monotonic()
                assert reached() == "b" and time.monotonic() - began < 4.9, "it has waited for the dial's timeout of 5 s"
        a.start()
        until(lambda: reached() == "a")
        assert g.stop() == 0


def test_much_data_passes_both_ways(fresh):
    with Gateway(args=["--endpoints", fresh.target]) as g:
        with g.start().api.watch() as w:
            w.create(b"7")
            for i in range(10):
                g.api.Put(key=b"%d" % i, value=bytes([i]) * 1_000_000)
            assert w.events(1)[0].kv.value == b"\7" * 1_000_000
        kvs = call(g, "/kv/range", key=b64("0"), range_end=b64("a"))["kvs"]
        assert [kv["value"] for kv in kvs] == [b64(bytes([i]) * 1_000_000) for i in range(10)]
        with socket.create_connection((g.host, g.port), TIMEOUT_S) as s:  # each direction ends by itself
            s.sendall(b"GET /version HTTP/1.1\r\nHost: x\r\n\r\n")
            s.shutdown(socket.SHUT_WR)
            assert b"etcdserver" in s.makefile("rb").read()
        with socket.create_connection((g.host, g.port), TIMEOUT_S):
            assert g.stop() == 0


@pytest.mark.parametrize("args,words", [
    ([], "expected 'etcd gateway start"), (["start", "--endpoints=nowhere"], "expected HOST:PORT"),
    (["start", "--endpoints=127.0.0.1:1", "--listen-addr=127.0.0.1:1"], "is --listen-addr itself")])
def test_wrong_words_are_refused(args, words):
    p = subprocess.run([etcd_binary(), "gateway", *args], capture_output=True, text=True, timeout=TIMEOUT_S)
    assert p.returncode == 2 and words in p.stderr
