"""Faults and their undo on a target without systemd, and the lock. tests/fleet/test_drills.py has the faults of a whole fleet."""
import json
import os
import shutil
import subprocess

import pytest

from harness.ctl import Ctl
from harness.drill import Drill, experiment, fault, probe, shell, step
from harness.ring import needs, program
from harness.wait import until

pytestmark = needs("stead-drill")
needs_nft = pytest.mark.skipif(not shutil.which("nft"), reason="nft is not installed")
HERE = {"machines": ["local://"]}
FILL = {"machine": "local://", "path": "/run"}
DIE = shell("die", "kill -9 $PPID")
WRITABLE = "head -c 100000 /dev/zero >/run/probe; status=$?; rm -f /run/probe; exit $status"


@pytest.fixture
def box(tmp_path):
    """stead-drill in namespaces of its own. Its /run is a small file system, which also holds the deferred commands."""
    if os.geteuid() != 0:
        pytest.skip("faults need root")
    with subprocess.Popen(["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc", "sh", "-ec",
                           "mount -t tmpfs -o size=4m none /run; mount -t tmpfs none /var/lib; ip link set lo up; echo up; exec cat"],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as keeper:
        if keeper.stdout.readline() != b"up\n":
            pytest.skip("this machine allows no namespaces")
        spaces = f"/proc/{keeper.pid}/ns"
        enter = ["nsenter", f"--mount={spaces}/mnt", f"--net={spaces}/net", f"--pid={spaces}/pid_for_children", f"--wdns={tmp_path}",
                 "setpriv", "--bounding-set=-sys_time", "--inh-caps=-sys_time"]
        drill = Drill(tmp_path, *enter, program("stead-drill"))
        drill.sh = lambda script, stdin="": subprocess.run([*enter, "sh", "-c", script], input=stdin, capture_output=True, text=True, timeout=120)
        yield drill


def ask_runner(box, **request):
    return box.sh(f"{program('runner-call')} local://", json.dumps(request) + "\n").stdout


def states(drill):
    return [entry["state"] for entry in drill.journal["stead"]["faults"]]


def test_a_full_disk_is_noticed_and_freed_whatever_the_rollback_strategy(box):
    box.sh("echo mine >/run/other")
    box.run(experiment(fault("fill-disk", **FILL), probes=[probe(WRITABLE)], **HERE), "--rollback-strategy=never", status=1)
    assert box.journal["deviated"] and states(box) == ["undone"]
    assert box.sh(WRITABLE).returncode == 0 and box.sh("find /run -type f").stdout == "/run/other\n"


def test_the_undo_fires_from_the_full_disk_after_the_controller_was_killed(box):
    # On a busy host, the short deadline may pass before the disk has been looked at.
    for duration in 2, 60:
        if not box.has("was-full"):
            box.run(experiment(fault("fill-disk", duration, **FILL), shell("look", f"({WRITABLE}) || touch was-full"), DIE, **HERE), status=None)
            until(lambda: box.sh("find /run -type f").stdout == "", patience=120, pause=0.2)
    assert box.status != 0 and box.has("was-full") and states(box) == ["pending"]
    assert box.call("status") == "local://: no faults\n"


def test_status_shows_a_fault_and_undo_ends_it(box):
    box.run(experiment(fault("fill-disk", size="1M", **FILL), DIE, **HERE), status=None)
    assert box.sh("stat -c %s /run/.stead_drill_*").stdout == "1048576\n"
    assert "local://: fill-disk: is undone in " in box.call("status")
    assert box.call("undo") == "local://: fill-disk: undone\n" and box.call("undo") == "local://: no faults\n"
    assert box.sh("find /run -type f").stdout == ""


def test_a_failed_undo_is_loud_and_stays_on_the_machine(box):
    box.sh("mkdir /var/lib/disk && mount -t tmpfs -o size=1m none /var/lib/disk")
    method = fault("fill-disk", machine="local://", path="/var/lib/disk"), shell("spoil", "mount -o remount,ro /var/lib/disk")
    said = box.run(experiment(*method, **HERE), status=4)
    assert "IS NOT UNDONE on local://" in said and "stead drill status local://" in said and "status" not in said.splitlines()[-1]
    assert states(box) == ["undo-failed"] and "Read-only file system" in box.call("status", status=4)
    box.sh("mount -o remount,rw /var/lib/disk")
    assert "undone" in box.call("undo") and box.sh("ls -A /var/lib/disk").stdout == ""


def test_a_disk_is_freed_after_its_directory_was_moved(box):
    box.sh("mkdir /run/data")
    box.run(experiment(fault("fill-disk", machine="local://", path="/run/data", size="1M"), shell("move", "mv /run/data /run/old"), **HERE))
    assert states(box) == ["undone"] and box.sh("find /run -type f").stdout == ""


def add_ssh(box):
    """Returns a PATH whose ssh runs the command in the box. It drops one login for each file in the directory `drop`."""
    box.sh("""mkdir bin drop; printf '%s\\n' '#!/bin/sh' 'for f in drop/*; do rm $f 2>/dev/null && exit 255; done' \
            'for last; do :; done; exec sh -c "$last"' >bin/ssh
        chmod +x bin/ssh; mount -t tmpfs none /var/cache""")
    return f"{box.dir}/bin:{box.env['PATH']}"


def test_an_undo_logs_in_again_when_sshd_drops_it(box):
    method = fault("fill-disk", machine="ssh://box", path="/run", size="1M"), shell("spoil", "touch drop/1 drop/2")
    box.run(experiment(*method, machines=["ssh://box"]), PATH=add_ssh(box))
    assert states(box) == ["undone"] and not box.has("drop/2")


def test_a_signal_undoes_the_faults_at_once(box):
    box.run(experiment(fault("fill-disk", **FILL), shell("stop", "kill -INT $PPID", pauses={"after": 600}), **HERE), status=1)
    assert box.journal["status"] == "interrupted" and states(box) == ["undone"]


def test_a_fault_whose_undo_cannot_be_stored_does_not_begin(box):
    box.sh("mkdir /var/lib/disk && mount -t tmpfs -o size=1m none /var/lib/disk; cat /dev/zero >/run/all")
    said = box.run(experiment(fault("fill-disk", machine="local://", path="/var/lib/disk"), shell("next", "touch next"), **HERE), status=1)
    assert "No space left" in said and states(box) == ["not-begun"] and box.journal["status"] == "aborted"
    assert not box.has("next") and box.sh("ls -A /var/lib/disk").stdout == ""


@pytest.mark.parametrize("refused, reason", [
    (fault("stop", machine="local://", service="web"), "does not run systemd"),
    (fault("fill-disk", machine="local://", path="/run/missing"), "no directory /run/missing"),
    (fault("stop-leader", of="etcd"), "none of the 'machines' says that it is the leader")])
def test_a_fault_that_fails_its_check_aborts_the_drill(box, refused, reason):
    assert reason in box.run(experiment(refused, **HERE), status=1) and states(box) == []


def test_a_dry_run_causes_no_fault(box):
    box.run(experiment(fault("fill-disk", **FILL), probes=[probe(WRITABLE)], **HERE), "--dry=actions")
    assert states(box) == []


@needs_nft
def test_a_cut_link_spares_other_peers_and_other_rules(box):
    box.sh("ip link add one up type veth peer name two; ip link set two up; ip address add 10.9.0.1/24 dev one; nft add table inet mine")

    def send(name, address):
        return shell(name, f"bash -c 'echo >/dev/udp/{address}/9'", "probe")
    box.run(experiment(fault("cut-link", machine="local://", peers=["10.9.0.2"]), send("cut", "10.9.0.2"), send("other", "10.9.0.3"),
                       step("undo"), send("restored", "10.9.0.2"), **HERE))
    assert [run["output"]["status"] for run in box.journal["run"] if run["activity"]["provider"]["type"] == "process"] == [1, 0, 0]
    assert box.sh("nft list tables").stdout == "table inet mine\n"
    assert "no packet would be selected" in box.run(experiment(fault("cut-link", machine="local://", peers=["10.9.0.1"]), **HERE), status=1)


def add_link(box):
    box.sh("ip link add one up type veth peer name two; ip link set two up; ip address add 10.9.0.1/24 dev one; ip address add fd09::1/64 dev one nodad")


@needs_nft
@pytest.mark.parametrize("one, script, reason", [
    (fault("fill-disk", **FILL), "rm /run/.stead_drill_*", "the file that filled the disk is gone"),
    (fault("fill-disk", **FILL), "mount -o remount,size=8m /run", "the disk is not full"),
    (fault("cut-link", machine="local://", peers="10.9.0.2"), "true", "no packet was dropped"),
    (fault("loss", machine="local://", percent=50), "nft flush ruleset", "its nftables table is gone"),
    (fault("cut-link", machine="local://"), "nft flush $(nft list tables)", "rules have been flushed")])
def test_a_fault_that_is_not_in_effect_before_its_undo_fails_the_drill(box, one, script, reason):
    said = box.run(experiment(one, shell("spoil", script), **HERE), "--postmortem=draft.md", "--metrics=m.prom", status=1)
    assert box.journal["stead"]["outcome"] == "no-effect" and 'passed{drill="a trial"} 0' in box.read("m.prom")
    assert all(reason in text for text in (said, box.read("draft.md"), box.read("journal.json")))
    assert box.sh("nft list tables; find /run -name '.stead_drill_*'").stdout == ""


@pytest.mark.slow
def test_a_fault_that_lasts_its_duration_is_observed_before_that_ends(box):
    box.run(experiment(fault("fill-disk", 6, **FILL), shell("wait", "while [ -e /run/.stead_drill_* ]; do sleep 0.1; done"), **HERE))
    assert box.journal["stead"]["faults"][0]["before_undo"]["in_effect"]


@needs_nft
@pytest.mark.slow
def test_a_packet_counts_until_the_undo_even_shortly_before_the_deadline(box):
    add_link(box)
    late = shell("send", "until grep -q 'in_effect.: *false' journal.json; do sleep 0.1; done; ! bash -c 'echo >/dev/udp/10.9.0.2/9'")
    assert "packets dropped: 1" in box.run(experiment(fault("cut-link", 12, machine="local://", peers="10.9.0.2"), late, **HERE))


# After the file `starting` is made, db.service is about to start for as many looks as that has lines.
SYSTEMCTL = """#!/bin/sh
case $* in
list-units*) [ -s /run/starting ] || echo db.service ;;
*Id,*) echo Id=db.service ;;
*ActiveState*) echo activating; sed -i 1d /run/starting ;;
esac
"""


@pytest.mark.parametrize("looks, timeout, outcome", [(3, 60, "passed"), (999, 0.1, "units-down"), (999, 0, "passed")])
def test_a_unit_that_systemd_restarts_has_to_be_back_in_time(box, looks, timeout, outcome):
    box.write(SYSTEMCTL, "systemctl")
    box.sh("mkdir -p /run/systemd/system; mount -t tmpfs none /usr/local/sbin && install systemctl /usr/local/sbin")
    box.run(experiment(fault("fill-disk", size="64K", **FILL), shell("crash", f"seq {looks} >/run/starting"), **HERE),
            f"--recovery-timeout={timeout}", "--hypothesis-frequency=0.1", status=None, PATH=f"/usr/local/sbin:{box.env['PATH']}")
    assert box.journal["stead"]["outcome"] == outcome


def test_a_fault_that_may_end_has_to_be_seen_only_once(box):
    box.run(experiment(fault("fill-disk", may_end=True, **FILL), shell("mend", "rm /run/.stead_drill_*"), **HERE))
    [entry] = box.journal["stead"]["faults"]
    assert (entry["after_injection"]["in_effect"], entry["before_undo"]["in_effect"]) == (True, False)


def test_the_steady_state_has_to_be_met_after_the_undo(box):
    content = experiment(fault("fill-disk", **FILL), shell("harm", "touch broken"), probes=[probe("test ! -e broken")], **HERE)
    box.run(content, "--hypothesis-strategy=before-method-only", "--recovery-timeout=0.1", status=1)
    assert box.journal["stead"]["outcome"] == "not-recovered"


@needs_nft
def test_loss_drops_its_share_of_the_selected_packets(box):
    add_link(box)
    sends = [shell("send", f"bash -c 'for i in $(seq 400); do echo >/dev/udp/{to}; done' 2>&1 | grep -c 'not permitted'", "probe")
             for to in ("10.9.0.2/9", "fd09::2/7", "10.9.0.2/10", "10.9.0.3/9")]
    said = box.run(experiment(fault("loss", machine="local://", percent=25, peers="10.9.0.2, fd09::2", ports=[7, 9]), *sends, **HERE))
    lost = [int(run["output"]["stdout"]) for run in box.journal["run"][1:]]
    assert all(45 < n < 160 for n in lost[:2]) and lost[2:] == [0, 0] and f"packets dropped: {sum(lost)}\n" in said
    assert "packets dropped: 400\n" in box.run(experiment(fault("loss", machine="local://", percent=100, ports=9), sends[0], **HERE))


@needs_nft
@pytest.mark.parametrize("peers", [{}, {"peers": "10.9.0.2"}, {"peers": "10.8.0.2"}, {"peers": ["10.8.0.2", "10.9.0.2", "fd09::2"]}])
def test_a_forwarded_packet_runs_the_risk_of_loss_once(box, peers):
    add_link(box)
    box.sh("""echo 1 >/proc/sys/net/ipv4/ip_forward; ip netns add pod; ip link add pod up type veth peer name eth netns pod
        ip address add 10.8.0.1/24 dev pod; ip -n pod link set eth up; ip -n pod address add 10.8.0.2/24 dev eth
        ip -n pod route add default via 10.8.0.1""")
    send = shell("send", "ip netns exec pod bash -c 'for i in $(seq 2000); do echo >/dev/udp/10.9.0.2/9; done'")
    box.run(experiment(fault("loss", machine="local://", percent=25, ports=9, **peers), send, **HERE))
    assert 380 < int(box.journal["stead"]["faults"][0]["before_undo"]["seen"].split()[-1]) < 620


@needs_nft
def test_the_messages_that_keep_an_ipv6_link_up_are_not_dropped(box):
    link = shell("link", """ip link add one up type veth peer name two; echo 0 >/proc/sys/net/ipv6/conf/two/accept_dad; ip link set two up
        until [ $(grep -cE '^Icmp6Out(MLDv2Reports|RouterSolicits)\\s+[1-9]' /proc/net/snmp6) = 2 ]; do sleep 0.05; done""")
    link["provider"]["timeout"] = 30
    assert "no packet was dropped" in box.run(experiment(fault("cut-link", machine="local://"), link, **HERE), status=1)
    assert box.journal["run"][1]["status"] == "succeeded"


@needs_nft
def test_a_delay_is_refused_before_any_change(box):
    def refusal(**more):
        said = box.run(experiment(fault("delay", machine="local://", delay="50ms", **more), **HERE), status=1)
        assert states(box) == []
        return said
    add_link(box)
    assert "no route to 10.8.0.1" in refusal(peers="10.8.0.1")
    if box.sh("tc qdisc add dev two root netem").returncode:
        assert "needs the kernel modules sch_prio and sch_netem" in refusal()
    box.sh("tc qdisc add dev one root handle 5: pfifo")
    assert "one has the qdisc pfifo 5," in refusal() and "one has the qdisc pfifo 5," in refusal(peers="fd09::2")


def test_the_clock_of_a_container_or_the_controller_is_not_set(box):
    box.write("#!/bin/sh\ntouch /run/called\n", "date")
    assert box.sh("chmod +x date && mount --bind date /usr/bin/date").returncode == 0
    said = box.run(experiment(fault("clock", machine="ssh://box", offset="5s"), machines="ssh://box"), status=1, PATH=add_ssh(box))
    assert "shares its host's clock" in said and states(box) == [] and box.sh("test -e /run/called").returncode
    assert "from another machine" in box.call("validate", box.write(experiment(fault("clock", machine="local://", offset=5), **HERE)), status=1)


def test_a_disk_that_was_filled_only_in_part_aborts_the_drill(box):
    box.write(experiment(fault("fill-disk", **FILL), **HERE))
    done = box.sh(f"ulimit -c 0; ulimit -f 1024; {program('stead-drill')} run x.json")
    assert done.returncode == 1 and "could not be filled" in done.stderr and states(box) == ["undone"]


def test_a_deferred_command_waits_for_the_first_and_runs_once(box):
    def note(word):
        return ["sh", "-c", f'sleep 0.2; echo "$0" >>{box.dir}/order', word]
    ask_runner(box, op="defer", id="a", delay_ms=0, argv=note("it's $second"), first=note("first"))
    until(lambda: '"commands":[]' in ask_runner(box, op="deferred").replace(" ", ""), pause=0.1)
    assert box.read("order") == "first\nit's $second\n"
    assert "ENOENT" in ask_runner(box, op="fire", id="a") and "EINVAL" in ask_runner(box, op="fire", id="../a")
    assert "ENOSYS" in ask_runner(box, op="defer", id="b", delay_ms=0, argv=["true"], persistent=True)


def test_one_drill_at_a_time_even_while_etcd_is_away(drill, fresh, tmp_path):
    (tmp_path / "second").mkdir()
    second, etcd = Drill(tmp_path / "second"), f"--endpoints={fresh.url}"
    brief = experiment(shell("act", "touch acted"), **HERE)
    with drill.started(experiment(shell("long", "touch begun; until [ -e go ]; do sleep 0.02; done"), **HERE), etcd) as process:
        until(lambda: drill.has("begun"))
        fresh.restart()
        assert f"another drill holds the fleet's lock: process {process.pid} " in second.run(brief, etcd, status=1)
        assert not second.has("acted")
        drill.write("", "go")
        assert process.wait(60) == 0
    second.run(brief, etcd)


@pytest.mark.slow
def test_etcd_that_is_down_stops_a_new_drill_but_not_a_running_one(drill, fresh):
    etcd = f"--endpoints={fresh.url}"
    with drill.started(experiment(shell("long", "touch begun", pauses={"after": 7}), **HERE), etcd) as process:
        until(lambda: drill.has("begun"))
        fresh.kill()
        assert "take the fleet's lock" in drill.call("run", etcd, "x.json", status=1)
        assert process.wait(120) == 0 and "lock stays for up to 30 s" in drill.read("log")


@pytest.mark.slow
def test_a_drill_stops_when_another_has_its_lock(drill, fresh):
    with drill.started(experiment(shell("long", "touch begun", pauses={"after": 600}), **HERE), f"--endpoints={fresh.url}") as process:
        until(lambda: drill.has("begun"))
        Ctl(fresh)("put", "/stead/drill/lock", "somebody else")
        assert process.wait(60) == 1 and drill.journal["status"] == "aborted"
    assert "somebody else" in Ctl(fresh)("get", "/stead/drill/lock")
