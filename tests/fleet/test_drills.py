"""stead drill on a fleet: the drills that come with it, and each fault with a controller that is killed."""
import json
import os
import shlex
import shutil
import types

import pytest

from harness.drill import experiment, fault, shell, step
from harness.fleet import found, refusal, wait_ready
from harness.machines import Machines
from harness.rkt import why_no_pods

pytestmark = [pytest.mark.slow, pytest.mark.skipif(not shutil.which("nft"), reason="nft is not installed")]
DIE = shell("die", "kill -9 $PPID")
TICKER = "while :; do echo >>/data/ticks; sleep 0.05; done"
POD = "--volume=data,kind=host,source=/srv/data example.com/ticker --mount=volume=data,target=/data"


@pytest.fixture(scope="module")
def world():
    with Machines() as machines:
        fleet, a, b, c = found(machines, workers="")
        for machine in a, b, c:
            machine.start_sshd()
        wait_ready(a, b, c)
        yield types.SimpleNamespace(fleet=fleet, a=a, b=b, c=c)


def run(world, *method, machines="b", status=0, flags=""):
    """Runs the method on a, and returns its messages."""
    (world.a.root / "root/x.json").write_text(json.dumps(experiment(*method, machines=machines)))
    return world.a.sh(f"cd /root; stead drill run {flags} x.json 2>&1; exit", status=status)


def journal(world):
    return json.loads((world.a.root / "root/journal.json").read_text())


def on_b(script):
    return step("process", "look", path="ssh", arguments=["10.0.0.2", script]) | {"type": "probe"}


def seen(world):
    return [record["output"]["stdout"].strip() for record in journal(world)["run"] if record["activity"]["name"] == "look"]


def is_clean(machine):
    machine.until('test -z "$(find /run/stead-runner /var/lib/stead-runner -type f 2>/dev/null; find /{run,etc}/systemd/system -name "stead-deferred*")"')
    return True


@pytest.mark.parametrize("name, variable", [("etcd-leader", "machines=a,b,c"), ("vault-seal", "machines=a,b,c"), ("server-cut-off", "machine=c")])
def test_the_drills_that_come_with_it_pass(world, name, variable):
    world.a.until("stead status")
    said = world.a.sh(f"cd /root; VAULT_TOKEN={world.fleet.root_token} stead drill run {name} --var {variable} 2>&1")
    assert "Time to notice" in said and "Time to recover" in said and "The drill has passed" in said
    assert [entry["state"] for entry in journal(world)["stead"]["faults"]] == ["undone"]
    assert world.fleet.root_token not in said + json.dumps(journal(world))


def test_a_leader_that_is_not_named_is_left_alone(world):
    for server, question in ("etcd", "stead etcdctl --endpoints=127.0.0.1:2379 endpoint status | grep ', true,'"), \
                            ("vault", "stead vault status | grep -E 'HA Mode +active'"):
        others = [m.name for m in (world.a, world.b, world.c) if m.run("sh", "-c", question, status=None).returncode]
        assert len(others) == 2
        assert "none of the 'machines' says" in run(world, fault("stop-leader", of=server), machines=others, status=1)
    run(world, fault("stop-leader", of="vault"), machines="a,b,c")
    assert [entry["state"] for entry in journal(world)["stead"]["faults"]] == ["undone"]


def test_the_last_unsealed_vault_and_one_that_is_unsealed_by_hand_are_not_stopped(world):
    said = run(world, *(fault("stop", machine=name, service="stead-vault") for name in "abc"), machines="a,b,c", status=1)
    assert "c: the fault could not be undone" in said and [entry["state"] for entry in journal(world)["stead"]["faults"]] == ["undone"] * 2
    roster = "/var/lib/stead-fleet/roster.json"
    world.b.sh(f"""systemctl kill -s STOP stead-fleet; cp {roster} /root; sed -i -E 's/("manual_unseal": ?)false/\\1true/' {roster}""")
    said = run(world, fault("kill", machine="b", service="stead-vault"), status=1)
    world.b.sh(f"cp /root/roster.json {roster}; systemctl kill -s CONT stead-fleet")
    assert "unsealed by hand" in said


def test_a_machine_whose_tools_reach_the_vault_of_another_is_not_trusted(world):
    world.b.sh("sed -i.old -E '/^VAULT_ADDR=/s/127.0.0.1/10.0.0.1/' /etc/stead/client.env")
    said = [run(world, one, status=1) for one in (fault("seal-vault", token=world.fleet.root_token), fault("stop", machine="b", service="stead-vault"))]
    world.b.sh("mv /etc/stead/client.env.old /etc/stead/client.env")
    assert all("may be the vault of another machine" in text for text in said)


def test_the_timer_of_an_undo_survives_sigterm(world):
    show = "systemctl show --value 'stead-deferred-*' -p"
    restarted = f"""[ "$({show} NRestarts) $({show} SubState)" = "1 running" ]"""
    run(world, fault("cut-link", machine="b", peers=["10.9.0.1"]), on_b(f"{show} IgnoreOnIsolate; systemctl kill 'stead-deferred-*'"),
        on_b(f"for i in $(seq 300); do {restarted} && echo restarted && break; sleep 0.1; done"), on_b("nft list tables | grep -c stead_drill"),
        status=1)
    assert journal(world)["stead"]["faults"][0]["before_undo"]["seen"] == "no packet was dropped"
    assert seen(world) == ["yes", "restarted", "1"] and is_clean(world.b)


def test_a_service_is_stopped_killed_and_frozen(world):
    world.b.sh(r"printf '[Service]\nExecStart=sleep infinity\n' >/etc/systemd/system/idle.service; systemctl start idle")
    look = on_b("systemctl is-active idle; cut -d ' ' -f 3 /proc/$(systemctl show --value -p MainPID idle)/stat")
    run(world, *(one for kind in ("stop", "kill", "freeze") for one in (fault(kind, machine="b", service="idle"), look, step("undo"))), look)
    assert [text.split() for text in seen(world)][:3] == [["inactive"], ["failed"], ["active", "T"]] and seen(world)[3] in ("active\nS", "active\nR")
    assert "idle is frozen already" in run(world, *[fault("freeze", machine="b", service="idle")] * 2, status=1)
    assert "depends on ssh.service" in run(world, fault("stop", machine="b", service="ssh"), status=1)
    world.b.sh("systemd-run --unit=user-of-idle -p Requires=idle.service sleep infinity")
    assert "user-of-idle.service would end with" in run(world, fault("stop", machine="b", service="idle"), status=1)
    world.b.sh("systemctl stop idle")
    assert "idle.service is not running" in run(world, fault("kill", machine="b", service="idle"), status=1)


def test_the_agent_can_be_stopped_although_its_probe_pod_ends_with_it(world):
    world.b.sh("systemctl start stead-probe")
    run(world, fault("stop", machine="b", service="stead-fleet"), on_b("systemctl is-active stead-probe"))
    assert seen(world) == ["inactive"]
    world.a.until("stead status")


def start_units(world, **units):
    """Each is a service that sleeps, with these further lines."""
    for name, lines in units.items():
        (world.b.root / f"etc/systemd/system/{name}.service").write_text(f"[Service]\nExecStart=sleep infinity\n[Unit]\n{lines}\n")
    world.b.sh(f"systemctl daemon-reload; for unit in {shlex.join(units)}; do systemctl restart $unit; done")


def test_a_fault_that_would_spread_or_not_last_is_refused(world):
    start_units(world, db="", middle="PartOf=db.service")
    world.b.sh("systemctl stop middle")
    for kind, line in [("stop", "Requisite=db"), ("stop", "PartOf=middle"), ("stop", "Upholds=db"), ("kill", "BindsTo=db"),
                       ("kill", "StopPropagatedFrom=db")]:
        start_units(world, app=f"{line}.service")
        assert "app.service would " in run(world, fault(kind, machine="b", service="db"), status=1), line
    start_units(world, app="", **{r"my\x2dapp": "Requires=db.service"})
    assert r"my\x2dapp.service would " in run(world, fault("stop", machine="b", service="db"), status=1)
    world.b.sh("systemctl stop app db")


def test_a_stopped_service_is_not_started_by_its_socket(world):
    (world.b.root / "etc/systemd/system/lazy.socket").write_text("[Socket]\nListenStream=127.0.0.1:7777\n")
    start_units(world, lazy="")
    world.b.sh("systemctl stop lazy; systemctl start lazy.socket lazy")
    stop, look = fault("stop", machine="b", service="lazy"), on_b("(</dev/tcp/127.0.0.1/7777); systemctl is-active lazy.socket lazy")
    said = run(world, stop, look, step("undo"), look, stop, on_b("systemctl start lazy"), step("undo"), look, status=1)
    assert said.count("not seen in effect on b: lazy.service is active") == 1
    assert seen(world) == ["inactive\ninactive", "active\nactive", "", "active\nactive"]
    world.b.sh("systemctl stop lazy.socket lazy")


def test_a_fault_that_something_else_has_ended_fails_the_drill(world):
    start_units(world, db="")
    said = run(world, fault("freeze", machine="b", service="db"), on_b("systemctl kill -s CONT db"), status=1)
    assert "of db.service runs or has ended" in said and journal(world)["stead"]["outcome"] == "no-effect"
    said = run(world, fault("stop", machine="b", service="db"), on_b("systemctl start db; systemctl kill -s KILL db"), status=1)
    assert "db.service has run in the meantime" in said
    world.a.until("stead status")
    restart = shell("restart", "for n in 1 2 3; do ssh 10.0.0.$n 'stead vault status || systemctl restart stead-vault'; done")
    assert "has been restarted" in run(world, fault("seal-vault", token=world.fleet.root_token), restart, machines="a,b,c", status=1)


def test_the_units_are_compared_after_the_undo(world):
    start_units(world, db="[Service]\nRestart=always\nRestartSec=600", app="Requires=db.service\nAfter=db.service", other="")
    run(world, fault("kill", machine="b", service="db"))
    world.b.until("systemctl is-active db; systemctl is-active app")
    fill = fault("fill-disk", machine="b", path="/run", size="64K")
    said = run(world, fill, on_b("systemctl kill other"), status=1)
    assert "are down: other.service\n" in said and "is undone" not in said and journal(world)["stead"]["outcome"] == "units-down"
    said = run(world, fill, on_b("systemctl stop app"), step("undo"), on_b("systemctl start app"))
    assert "are down: app.service" in said and journal(world)["stead"]["faults"][0]["state"] == "undone"
    assert "are down: app.service" in run(world, fill, step("undo"), on_b("systemctl stop app"), status=1)
    assert "still to start db.service" in run(world, fill, on_b("systemctl kill db"), flags="--recovery-timeout=1", status=1)
    start_units(world, other="[Service]\nWatchdogSec=5\nLimitCORE=0\nNotifyAccess=all\nExecStart=\n"
                             "ExecStart=sh -c 'while sleep 0.2; do systemd-notify WATCHDOG=1; done'")
    run(world, fault("freeze", machine="b", service="other", may_end=True), on_b("until systemctl -q is-failed other; do sleep 0.2; done"))
    start_units(world, other="[Service]\nKillMode=none")
    assert "still runs after it was stopped" in run(world, fault("stop", machine="b", service="other"), status=1)
    world.b.sh("systemctl kill other; systemctl stop app db other")


def test_units_that_end_by_themselves_are_not_down(world):
    """The first two are as systemd 257 has user-runtime-dir@ and systemd-timedated."""
    (world.b.root / "etc/systemd/system/once.timer").write_text("[Timer]\nOnActiveSec=1h\nRemainAfterElapse=no\nUnit=bus.service\n")
    start_units(world, **{"user-runtime-dir@77": "", "named": "[Service]\nType=simple\nBusName=test.named", "bus": "", r"my\x2dapp": ""})
    world.b.sh("systemctl start once.timer")
    said = run(world, fault("fill-disk", machine="b", path="/run", size="64K"),
               on_b(r"systemctl stop user-runtime-dir@77 named once.timer bus 'my\x2dapp'"), status=1)
    assert "are down: my\\x2dapp.service\n" in said


def test_a_pod_is_frozen_and_killed(world):
    if why := why_no_pods():
        pytest.skip(why)
    world.b.sh(f"""mkdir -p /opt/pod/bin /srv/data; cp {shutil.which("busybox")} /opt/pod/bin; cd /opt
        stead rkt image build --name=example.com/ticker --output=pod.aci pod /bin/busybox sh -c '{TICKER}'
        stead rkt --insecure-options=image fetch pod.aci
        printf '[Service]\\nExecStart=stead rkt run --service=ticker --net=none {POD}\\n' >/etc/systemd/system/ticker.service
        systemctl start ticker""")
    ticks = "n=$(wc -l </srv/data/ticks); sleep 0.5; [ $(wc -l </srv/data/ticks) != $n ]"
    look, wait = on_b(f"if {ticks}; then echo runs; else echo stands; fi"), on_b(f"until {ticks}; do :; done; echo runs")
    world.b.until(ticks)
    run(world, *(one for kind in ("freeze", "kill") for one in (fault(kind, machine="b", pod="ticker"), look, step("undo"), wait)))
    assert seen(world) == ["stands", "runs"] * 2
    for kind in "freeze", "kill":
        run(world, fault(kind, 2, machine="b", pod="ticker"), DIE, flags="--no-lock", status=137)
        world.b.until(ticks)
    world.b.sh(f"systemctl stop ticker; systemd-run stead rkt run --pod-name=loose --net=none {POD}")
    world.b.until(ticks)
    assert "no service would start the pod loose again" in run(world, fault("kill", machine="b", pod="loose"), status=1)
    world.b.sh("stead rkt stop --force loose")
    world.b.sh("systemd-run -E RKT_EXPERIMENT_APP=true stead rkt app sandbox --net=none --uuid-file-save=/run/uuid")
    world.b.until("stead rkt status --wait-ready --uuid-file=/run/uuid")
    uuid = world.b.sh("cat /run/uuid")
    world.b.sh(f"""export RKT_EXPERIMENT_APP=true
        stead rkt app add {uuid} example.com/ticker --name=ticker --mnt-volume=name=data,kind=host,source=/srv/data,target=/data
        stead rkt app start {uuid} --app=ticker""")
    world.b.until(ticks)
    run(world, fault("freeze", machine="b", pod=uuid), look, step("undo"), wait)
    assert seen(world) == ["stands", "runs"]
    world.b.sh(f"stead rkt stop --force {uuid}")


def test_a_cut_link_leaves_only_the_controllers_ssh_open(world):
    reach = "timeout 1 bash -c '</dev/tcp/{}' && echo open || echo cut"
    run(world, fault("cut-link", machine="b"), on_b(reach.format("10.0.0.3/22")), on_b(reach.format("10.0.0.1/22")),
        step("process", "look", path="ssh", arguments=["10.0.0.3", reach.format("10.0.0.2/22")]), shell("look", reach.format("10.0.0.2/2379")))
    assert seen(world) == ["cut"] * 4 and "stead_drill" not in world.b.sh("nft list tables; bash -c '</dev/tcp/10.0.0.3/22'")


def test_loss_on_the_port_of_ssh_spares_the_controller(world):
    reach = "timeout 1 bash -c '</dev/tcp/10.0.0.3/{}' && echo open || echo cut"
    run(world, fault("loss", machine="b", percent=100, ports=22), on_b(reach.format(22)), on_b(reach.format(2379)))
    assert seen(world) == ["cut", "open"]


def test_the_faults_of_a_killed_controller_end_at_their_deadlines(world):
    world.a.until("stead status")
    run(world, fault("seal-vault", 8, token=world.fleet.root_token), fault("freeze", 5, machine="b", service="stead-skydns"),
        fault("stop", 5, machine="b", service="stead-etcd"), fault("cut-link", 5, machine="b"), DIE, machines="a,b,c", status=137)
    assert [entry["state"] for entry in journal(world)["stead"]["faults"]] == ["pending"] * 4
    assert world.fleet.root_token not in json.dumps(journal(world))
    assert all(is_clean(machine) for machine in (world.a, world.b, world.c))
    world.a.until("stead status")
    assert world.a.sh("stead drill undo --unlock").count("no faults") == 3


def test_a_filled_disk_is_freed_after_a_reboot(world):
    if os.statvfs(world.b.root).f_bavail * os.statvfs(world.b.root).f_frsize < 1 << 30:
        pytest.skip("the machines share the host's disk, which has little room")
    run(world, fault("fill-disk", 3600, machine="b", path="/srv", size="1M"), DIE, status=137)
    assert world.b.sh("stat -c %s /srv/.stead_drill_*") == "1048576" and "b: fill-disk: is undone in" in world.a.sh("stead drill status")
    assert "another drill holds the fleet's lock" in refusal(world.a, "stead drill run etcd-leader --var machines=a,b,c")
    world.b.reboot()
    assert is_clean(world.b) and world.b.sh("find /srv -name '.stead_drill_*'") == ""
    assert "lock is removed" in world.a.sh("stead drill undo --unlock")
    assert "whose lock this drill does not hold" in world.a.sh("cd /root; STEAD_CLIENT_SETTINGS= stead drill run x.json 2>&1", status=1)
