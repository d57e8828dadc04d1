"""Networks of pods leave nothing behind, however they end: all at once, halfway, killed at any step."""
import pathlib
import signal
import subprocess

import pytest

from harness.net import OURS, TRY, lan


@pytest.mark.slow
def test_fifty_pods_at_once_have_addresses_of_their_own(host):
    lan(host)
    pods = [host.begin("default,lan") for _ in range(50)]
    assert [pod.error for pod in pods if not host.finish(pod)] == []
    for i in (0, 1):
        assert len({pod.info[i]["ip"] for pod in pods}) == 50
    downs = [subprocess.Popen(host.argv(TRY, "down", pod.folder, pod.id, OURS)) for pod in pods]
    assert [d.wait(60) for d in downs] == [0] * 50
    assert host.settles() == []


def test_what_fails_halfway_is_taken_away(host):
    ipam = {"type": "host-local", "subnet": "10.8.0.0/24"}
    host.conf("10.conflist", cniVersion="1.0.0", name="half", plugins=[
        {"type": "ptp", "ipMasq": True, "ipam": ipam}, {"type": "ptp", "ipam": ipam}])
    assert "duplicate allocation is not allowed" in host.fails("default,half", "tcp:8080:80")
    assert host.settles() == []


PTP = {"type": "ptp", "ipam": {"type": "host-local", "subnet": "10.8.0.0/24"}}


@pytest.mark.parametrize("plugins", [[PTP, {"type": "missing"}], [{"type": "ptp", "ipam": {"type": "missing"}}, {"type": "missing"}]])
def test_a_network_that_could_never_be_made_can_be_taken_away(host, plugins):
    host.conf("10.conflist", cniVersion="1.0.0", name="never", plugins=plugins)
    assert "missing" in host.fails("never")
    assert host.settles() == [] and not list(host.dir.glob("*/netns"))


def test_a_plugin_that_has_made_something_has_to_take_it_away(host, tmp_path):
    (plugin := tmp_path / "once").write_text("""#!/bin/sh\n[ $CNI_COMMAND = ADD ] || [ -e $0.mended ] && echo '{"cniVersion": "1.0.0"}'""")
    plugin.chmod(0o755)
    host.conf("10.conflist", cniVersion="1.0.0", name="half", plugins=[{"type": "once"}, {"type": "missing"}])
    assert "missing" in host.fails("half", plugins=tmp_path)
    marker, = host.dir.glob("*/netns")
    plugin.with_suffix(".mended").touch()
    host.run(TRY, "down", marker.parent, marker.parent.name, OURS)
    assert not marker.exists()


def test_the_bridge_of_an_earlier_network_can_be_removed_as_the_message_says(host):
    lan(host)
    host.shell("ip link add cni0 type bridge; ip address add 10.88.0.1/16 dev cni0")
    host.shell(host.fails("lan").split("`")[1])
    assert host.up("lan").ip.startswith("10.7.0.")


# System calls that change something outside the process.
CHANGES = ["openat", "renameat", "rename", "unlink", "unlinkat", "mkdirat", "mkdir", "mount", "umount2", "unshare",
           "setns", "sendto", "write", "pwrite64", "vfork", "clone", "clone3"]
STEPS_MAX = 100
has_strace = subprocess.run(["which", "strace"], capture_output=True, check=False).returncode == 0


def each_step(attempt):
    """Calls attempt with a command that kills what follows it at the first, second... call of each kind, until
    that is survived. How often it was killed."""
    killed = 0
    for call in CHANGES:
        for step in range(1, STEPS_MAX):
            if attempt(["-e", f"trace={call}", "-e", f"inject={call}:signal=KILL:when={step}"], f"{call} {step}"):
                break
            killed += 1
        assert step < STEPS_MAX - 1
    return killed


@pytest.mark.slow
@pytest.mark.skipif(not has_strace, reason="strace is not installed")
@pytest.mark.parametrize("whom", ["engine", "plugins"])
def test_killed_at_any_step_nothing_stays(host, whom):
    """Who makes the networks, or whichever of all processes comes to the step first, dies there."""
    follow = ["-f"] if whom == "plugins" else []

    def attempt(kill, step):
        pod = host.begin("default", "tcp:8080:80", wrapper=["strace", *follow, "-o", "/dev/null", *kill])
        made = host.finish(pod)
        pod.down()
        host.pods.remove(pod)
        assert host.settles() == [], f"killed at {step}"
        return made
    assert each_step(attempt) > 30


@pytest.mark.slow
@pytest.mark.skipif(not has_strace, reason="strace is not installed")
def test_removal_killed_at_any_step_can_be_repeated(host):
    def attempt(kill, step):
        pod = host.up("default", "tcp:8080:80")
        pod.end()
        done = host.run("strace", "-o", "/dev/null", *kill, TRY, "down", pod.folder, pod.id, OURS, check=False)
        pod.down()
        host.pods.remove(pod)
        assert host.settles() == [], f"killed at {step}"
        return done.returncode == 0
    assert each_step(attempt) > 10


def test_a_pod_that_ends_gives_all_back_at_once(host):
    """The kernel removes the interfaces with the namespace, and gc finds nothing more to do."""
    lan(host)
    pod = host.up("lan,default", "tcp:8080:80")
    pod.end()
    host.run(TRY, "leave", pod.folder, pod.id, OURS)
    assert host.settles() == []
    host.up("lan,default", "tcp:8080:80")


def test_down_is_good_for_what_never_was(host):
    pod = host.up()
    pod.down()
    pod.down()
    folder = host.folder()
    host.run(TRY, "down", folder, folder.name, OURS)


def test_a_namespace_that_is_gone_gives_its_address_back(host):
    """As after a restart of the machine, when /var/lib is still there."""
    pod = host.up()
    pod.end(signal.SIGKILL)
    host.shell(f"umount {pod.netns}; rm {pod.netns}")
    pod.down()
    assert host.settles() == []


@pytest.mark.parametrize("emptied", ["net-info.json", "net/*.conf", "**/*"])
def test_a_power_cut_that_empties_files_costs_no_address(host, emptied):
    lan(host, ipMasq=False, ipam={"type": "host-local", "subnet": "10.7.0.0/30"})
    pod = host.up("lan")
    pod.end(signal.SIGKILL)
    host.shell(f"umount {pod.netns}; rm {pod.netns}; truncate -s 0 /var/lib/cni/networks/lan/10.7.0.2")
    for path in filter(pathlib.Path.is_file, pod.folder.glob(emptied)):
        path.write_text("")
    pod.down()
    assert not (pod.folder / "netns").exists()
    assert host.up("lan").ip == "10.7.0.2"


def test_a_damaged_file_does_not_hide_a_network_that_is_still_there(host):
    pod = host.up()
    pod.end(signal.SIGKILL)
    info = pod.folder / "net-info.json"
    text = info.read_text()
    info.write_text("")
    with pytest.raises(AssertionError, match="net-info.json"):
        pod.down()
    info.write_text(text)
    pod.down()
    assert host.settles() == []


def test_a_pod_whose_engine_was_killed_can_be_started_anew_at_once(rkt, host):
    """As Restart=always does: with its address, and the host's port leads to the new one."""
    serve = ("while :; do echo $0 | nc -l -p 80; done & "
             "until netstat -ltn | grep -q ':80 '; do sleep 0.01; done; echo up; wait")

    def begin(name):
        web = {"exec": ["/bin/busybox", "sh", "-c", serve, name], "ports": [{"name": "web", "protocol": "tcp", "port": 80}]}
        uuid = rkt.pod(manifest={"ports": [{"name": "web", "hostPort": 8080}]}, web=web)
        process = subprocess.Popen(host.argv(*rkt.argv("run-prepared", "--net=default:IP=172.16.28.50", uuid)), text=True,
                                   stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        rkt.started.append(process)
        line = process.stdout.readline()
        assert line.endswith(": up\n"), line
        return process

    killed = begin("first")
    killed.kill()
    killed.wait()
    second = begin("second")
    assert host.ask("127.0.0.1", 8080) == "second"
    second.terminate()
    assert second.wait(20) == 0
    host.run(*rkt.argv("gc", "--grace-period=0s"))
