"""announce keeps a service's keys for as long as the service is there. tests/rkt/test_announce_pod.py runs it with pods."""
import json
import os
import signal
import socket
import subprocess

import pytest

from harness.pki import Pki
from harness.ports import free_port
from harness.ring import program
from harness.v2 import V2
from harness.wait import PATIENCE_S, until


@pytest.fixture
def server(new_server):
    return new_server(args=("--enable-v2", "--heartbeat-interval=10", "--election-timeout=100")).start()


@pytest.fixture
def announce(server, tmp_path):
    started = []

    def start(*words, **env):
        with open(tmp_path / "log", "ab") as log:
            started.append(subprocess.Popen(
                [program("announce"), f"--endpoints={server.target}", "--address=127.0.0.1", *map(str, words)],
                stdin=subprocess.PIPE, stderr=log, cwd=tmp_path, env={**os.environ, **env}))
        return started[-1]
    start.log = (tmp_path / "log").read_text
    yield start
    for process in started:
        process.kill()
        process.communicate()
    assert "Sanitizer" not in start.log()


def keys(server):
    return {kv.key.decode(): kv for kv in server.api.Range(key=b"\0", range_end=b"\0").kvs}


def test_the_keys_stand_while_the_port_accepts_and_the_command_runs(server, announce):
    port = free_port()
    process = announce("--name=web.skydns.local", "--backend=web", f"--port={port}", "--ttl=2s", "sh", "-c", "read x; exit 7")
    until(lambda: "Connection refused" in announce.log())
    assert not keys(server)
    with socket.create_server(("127.0.0.1", port)):
        found = until(lambda: len(now := keys(server)) == 2 and now)
    instance = min(found).rpartition("/")[2]
    assert instance.startswith(f"127-0-0-1-{port}-")
    assert {key: json.loads(kv.value) for key, kv in found.items() if kv.lease} == {
        f"/skydns/local/skydns/web/{instance}": {"host": "127.0.0.1", "port": port, "ttl": 2},
        f"vulcand/backends/web/servers/{instance}": {"Id": instance, "URL": f"http://127.0.0.1:{port}"}}
    until(lambda: not keys(server))
    with socket.create_server(("127.0.0.1", port)):
        until(lambda: len(keys(server)) == 2)
        process.communicate(b"\n", timeout=PATIENCE_S)
    assert process.returncode == 7
    until(lambda: not keys(server))


def test_the_command_gets_a_signal_only_after_the_keys_are_gone(server, announce, tmp_path):
    script = "trap 'touch hup' HUP; trap 'exit 5' TERM; echo ${ANNOUNCE_PASSWORD:-none} >up; while :; do sleep 0.05; done"
    process = announce("--name=a.b", "--check=none", "--ttl=1h", "--drain=1h", "--", "sh", "-c", script, ANNOUNCE_PASSWORD="secret")
    until(lambda: keys(server) and (tmp_path / "up").exists())
    process.terminate()
    until(lambda: not keys(server))
    process.send_signal(signal.SIGHUP)
    until((tmp_path / "hup").exists)
    process.terminate()
    assert (process.wait(PATIENCE_S), (tmp_path / "up").read_text()) == (5, "none\n")


def test_a_second_announcer_of_a_service_leaves_the_keys_of_the_first(server, announce):
    words = "--name=a.b", "--backend=web", "--port=1", "--check=none", "--ttl=1h"
    announce(*words)
    first = until(lambda: len(now := keys(server)) == 2 and now)
    second = announce(*words)
    until(lambda: announce.log().count("announced key") == 4)
    second.terminate()
    assert (second.wait(PATIENCE_S), keys(server)) == (0, first)


@pytest.mark.parametrize("has_v2_keys,flags,warns", [(True, [], True), (False, [], False), (True, ["--skydns-api=v3"], False)])
def test_v2_keys_of_skydns_cause_a_warning(server, announce, has_v2_keys, flags, warns):
    if has_v2_keys:
        V2(server).set("/skydns/config", "{}")
    process = announce("--name=a.b", "--check=none", *flags)
    until(lambda: "announced key" in announce.log() and (not warns or "--skydns-api=v2" in announce.log()))
    process.terminate()
    assert (process.wait(PATIENCE_S), "--skydns-api=v2" in announce.log()) == (0, warns)


def test_keys_are_deleted_although_etcd_has_restarted_since_the_last_renewal(server, announce):
    process = announce("--name=a.b", "--check=none", "--ttl=1h")
    until(lambda: "announced" in announce.log())
    server.kill()
    assert keys(server.start())
    process.terminate()
    assert (process.wait(PATIENCE_S), keys(server)) == (0, {})


@pytest.mark.parametrize("api", ["v3", "v2"])
def test_a_replaced_certificate_is_used(new_server, tmp_path, api):
    (tmp_path / "other").mkdir()
    pki, log = Pki(tmp_path), tmp_path / "log"
    cert, key = pki.issue("server", "server")
    own = Pki(tmp_path / "other").issue("client", "client")
    server = new_server(scheme="https", args=["--enable-v2", f"--cert-file={cert}", f"--key-file={key}", "--client-cert-auth",
                                              f"--trusted-ca-file={pki.ca}"]).spawn()
    with log.open("wb") as stderr, subprocess.Popen(
            [program("announce"), f"--endpoints={server.url}", "--address=127.0.0.1", "--name=a.b", "--check=none", f"--skydns-api={api}",
             f"--cacert={pki.ca}", f"--cert={own[0]}", f"--key={own[1]}"], stderr=stderr) as process:
        try:
            until(lambda: "trying again" in log.read_text())
            for new, old in zip(pki.issue("client", "client"), own):
                new.replace(old)
            until(lambda: "announced key=/skydns/b/a/127-0-0-1" in log.read_text())
        finally:
            process.kill()


def test_a_password_in_an_endpoint_is_refused_and_not_repeated(announce):
    process = announce("--name=a.b", "--check=none", "--endpoints=http://me:hunter2@127.0.0.1:1")
    assert process.wait(PATIENCE_S) != 0 and "cannot hold a user" in announce.log() and "hunter2" not in announce.log()


def test_the_command_does_not_outlive_a_killed_announcer(announce, tmp_path):
    process = announce("--name=a.b", "--check=none", "--", "sh", "-c", "trap 'touch ended; exit' TERM; touch up; read line")
    until((tmp_path / "up").exists)
    process.kill()
    until((tmp_path / "ended").exists)


@pytest.mark.slow
def test_keys_come_back_after_an_outage_and_expire_without_their_announcer(server, announce):
    process = announce("--name=a.b", "--check=none", "--ttl=2s")
    lease = until(lambda: keys(server)).popitem()[1].lease
    server.api.LeaseRevoke(ID=lease)
    until(lambda: keys(server))
    server.kill()
    until(lambda: "trying again" in announce.log())
    server.start().api.DeleteRange(key=b"\0", range_end=b"\0")
    until(lambda: keys(server))
    process.kill()
    until(lambda: not keys(server))


def test_v2_keys_are_renewed_and_removed(server, announce):
    process = announce("--name=a.b", "--check=none", "--ttl=2s", "--skydns-api=v2")
    v2 = V2(server)

    def index():
        return v2.key("GET", "/skydns/b/a").json.get("node", {}).get("nodes", [{}])[0].get("modifiedIndex", 0)
    first = until(index)
    until(lambda: index() > first)
    process.terminate()
    assert process.wait(PATIENCE_S) == 0
    until(lambda: not index())
    assert not keys(server)


def test_a_command_that_does_not_exist_announces_nothing(server, announce):
    assert announce("--name=a.b", "--check=none", "no-such-program").wait(PATIENCE_S) == 1
    assert "no-such-program" in announce.log() and not keys(server)


def test_an_empty_tmpdir_means_tmp(server, tmp_path):
    (tmp_path / "rkt").write_text('#!/bin/sh\necho "$@"\n')
    (tmp_path / "rkt").chmod(0o755)
    done = subprocess.run([program("announce"), f"--endpoints={server.target}", "--name=a.b", "--check=none", tmp_path / "rkt", "run"],
                          env={**os.environ, "TMPDIR": ""}, capture_output=True, text=True, timeout=PATIENCE_S)
    assert done.stdout.startswith("run --uuid-file-save=/tmp/announce-"), done.stderr


@pytest.mark.slow
def test_keys_outlast_a_stall_of_etcd_that_is_longer_than_their_ttl(server, announce):
    """The TTLs spread the renewals over time, and the stall lasts until the delay between retries is at its longest."""
    started = [announce("--name=a.b", "--check=none", f"--ttl={ttl}s") for ttl in range(4, 14)]
    before = until(lambda: len(now := keys(server)) == len(started) and now)
    try:
        server.process.send_signal(signal.SIGSTOP)
        with pytest.raises(subprocess.TimeoutExpired):
            started[0].wait(20)
    finally:
        server.process.send_signal(signal.SIGCONT)
    until(lambda: len(now := keys(server)) == len(started) and all(server.api.LeaseTimeToLive(ID=kv.lease).TTL > 1 for kv in now.values()))
    assert keys(server) == before
