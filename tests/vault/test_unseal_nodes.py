"""`vault operator unseal -nodes` gives each share to several servers."""
import http.server
import json
import os
import pty
import shutil
import subprocess
import threading

import pytest

from harness.ports import free_port
from harness.vault import vault_binary
from harness.wait import until


@pytest.fixture
def nodes(new_vault):
    """Three sealed servers with the same three shares, of which two are needed."""
    first = new_vault().start().init(3, 2)
    first.stop()
    copies = [new_vault(), new_vault()]
    for v in copies:
        shutil.copytree(first.storage, v.storage)
    return [v.start() for v in (first, *copies)]


def command(urls, *words):
    return [vault_binary(), "operator", "unseal", "-nodes=" + ",".join(urls), *words]


def unseal(urls, *words, given=""):
    return subprocess.run(command(urls, *words), input=given, env={}, capture_output=True, text=True, check=False)


def states(done):
    return [" ".join(line.split()[1:]) for line in done.stdout.splitlines()[2:]]


def test_one_share_at_a_time_and_reset(nodes):
    urls, keys = [v.url for v in nodes], nodes[0].keys
    assert states(unseal(urls, keys[0])) == ["sealed 1/2"] * 3
    assert states(unseal(urls[1:], "-reset")) == ["sealed 0/2"] * 2
    assert states(unseal(urls, keys[1])) == ["unsealed n/a", "sealed 1/2", "sealed 1/2"]
    done = unseal(urls, "-format=json", keys[2])
    assert done.returncode == 0 and [(n["address"], n["sealed"]) for n in json.loads(done.stdout)] == [(url, False) for url in urls]


def test_nodes_that_fail_do_not_hold_up_the_others(nodes, new_vault):
    away, empty, foreign = f"http://127.0.0.1:{free_port()}", new_vault().start().url, new_vault().start().init(3, 2).url
    done = unseal([away, empty, foreign, *(v.url for v in nodes)], "-", given="\n".join(nodes[0].keys) + "\n")
    assert done.returncode == 2 and states(done) == ["failed n/a"] * 3 + ["unsealed n/a"] * 3
    assert f"{empty}: Vault is not initialized" in done.stderr and "invalid key" in done.stderr and away in done.stderr
    assert not any(key in done.stdout + done.stderr for key in nodes[0].keys)


def test_a_node_that_has_yet_to_hear_of_the_initialization_gets_its_share():
    asked = set()

    class Lagging(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.rfile.read(int(self.headers.get("Content-Length", 0)))
            asked.add(self.path)
            body = json.dumps({"initialized": "/v1/sys/init" in asked, "sealed": "/v1/sys/unseal" not in asked}).encode()
            self.send_response(200)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        do_PUT = do_GET

    with http.server.HTTPServer(("127.0.0.1", 0), Lagging) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        done = unseal([f"http://127.0.0.1:{server.server_port}"], "share")
        server.shutdown()
    assert states(done) == ["unsealed n/a"]


@pytest.mark.parametrize("typed, state", [((0, 1), "unsealed"), ((0, None), "1/2")], ids=["all", "empty line"])
def test_the_terminal_is_asked_once_for_each_share(nodes, tmp_path, typed, state):
    ours, theirs = pty.openpty()
    out = tmp_path / "out"
    with out.open("w") as f, subprocess.Popen(command([v.url for v in nodes]), stdin=theirs, stdout=f, env={}) as process:
        try:
            for asked, index in enumerate(typed, 1):
                until(lambda: out.read_text().count("Unseal Key") == asked)
                os.write(ours, b"\n" if index is None else nodes[0].keys[index].encode() + b"\n")
            assert process.wait(60) == 0
        finally:
            process.kill()
            os.close(ours)
            os.close(theirs)
    assert out.read_text().count("Unseal Key") == 2 and out.read_text().count(state) == 3


@pytest.mark.parametrize("urls, flag", [([""], "-migrate"), (["http://127.0.0.1:1"], "-address=http://127.0.0.1:1"),
                                        (["http://127.0.0.1:1"], "-output-curl-string")])
def test_wrong_use_sends_nothing(urls, flag):
    done = unseal(urls, flag, "key")
    assert done.returncode == 1 and done.stderr.startswith("-nodes")
