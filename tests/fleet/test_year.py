"""The plan and the rules of `./dev year`: a seed repeats, and each rule can fail."""
import copy

import pytest

from harness.year import history, plan, rules

ONE, TWO = ("page", "s1"), ("page", "s2")


def test_a_seed_gives_one_year_with_every_kind_of_event():
    events = plan.year(7, 12, upgrade=True)
    assert events == plan.year(7, 12, upgrade=True) != plan.year(8, 12, upgrade=True)
    assert {event.kind for event in events} == set(plan.KINDS)
    assert sum(event.kind in ("reboots", *plan.TRAPS) for event in events) == 12
    short = plan.year(7, 3, upgrade=True)
    assert short == events[:len(short)] and events[len(short)].kind == "month"


@pytest.mark.parametrize("servers", [1, 3])
def test_a_year_with_kubernetes_has_one_event_a_month_and_every_kind(servers):
    events = plan.kubernetes_year(7, 12, servers)
    assert events == plan.kubernetes_year(7, 13, servers)[:24] != plan.kubernetes_year(8, 12, servers)
    assert [event.kind == "month" for event in events] == [True, False] * 12
    assert {event.kind for event in events} == set(plan.kubernetes_kinds(servers))


@pytest.mark.parametrize("seed", range(20))
def test_a_trusted_year_has_every_event_and_replaces_the_servers_after_a_release_is_retired(seed):
    events = plan.trusted_year(seed, 12)
    assert events == plan.trusted_year(seed, 13)[:36] != plan.trusted_year(seed + 1, 12)
    texts = [f"{event.kind} {event.target}".strip() for event in events]
    assert texts[::3] == ["month"] * 12 and sorted(texts[1::3]) == sorted(plan.OF_TRUST)
    assert sorted("" if text in plan.TRAPS else text for text in texts[2::3]) == sorted(plan.OF_ANY_FLEET)
    assert texts.index("release") < texts.index("retire") < texts.index("replace-all")


def audited():
    """A removed worker, and its successor whose TPM was cleared. Returns the judge's list and a true audit."""
    lives = [history.Life("w", [history.Boot(1, 1, "1.1", {"a"})], is_member=False),
             history.Life("w", [history.Boot(1, 1, "1.1", {"b"}), history.Boot(1, 2, "1.2", {"c"}), history.Boot(2, 1, "1.2", {"d"})])]
    machines = [{"name": "w", "id": f"w.{i}", "member": life.is_member, "problems": [],
                 "boots": [{"epoch": boot.epoch, "boot": boot.number, "release": boot.release} for boot in life.boots],
                 "events": [{"kind": "configuration", "path": "/etc/motd"},
                            *({"kind": "start", "pod": pod, "epoch": boot.epoch, "boot": boot.number} for pod, boot in life.pods().items())]}
                for i, life in enumerate(lives)]
    return lives, {"machines": machines, "problems": []}


def broken_rules(lives, report):
    return {rule for rule, _ in history.compare(lives, report)}


@pytest.mark.parametrize("change, broken", [
    (lambda machines: machines.reverse(), set()),
    (lambda machines: machines.pop(0), {"missing history"}),
    (lambda machines: machines[1]["boots"].pop(), {"missing history"}),
    (lambda machines: machines[1]["events"].pop(), {"missing history"}),
    (lambda machines: machines.append(machines[0]), {"false history"}),
    (lambda machines: machines[0].update(member=True), {"false history"}),
    (lambda machines: machines[1].update(member=False), {"false history"}),
    (lambda machines: machines[1]["boots"][1].update(release="1.1"), {"false history"}),
    (lambda machines: machines[0]["boots"].append({"epoch": 1, "boot": 2, "release": "1.2"}), {"false history"}),
    (lambda machines: machines[1]["events"][3].update(epoch=1), {"false history"}),
    (lambda machines: machines[0]["events"].append(machines[0]["events"][1]), {"false history"}),
    (lambda machines: machines[0]["problems"].append("no policy allows it"), {"accusation"})])
def test_an_audit_must_show_the_judges_list(change, broken):
    lives, report = audited()
    change(report["machines"])
    assert broken_rules(lives, report) == broken


@pytest.mark.parametrize("acknowledged, problems, broken", [
    (False, ["refused"], set()), (False, [], {"blind audit"}), (False, ["refused", "another"], {"accusation"}),
    (True, [], set()), (True, ["refused"], {"accusation"})])
def test_a_refused_boot_is_a_problem_until_it_is_acknowledged(acknowledged, problems, broken):
    lives, report = audited()
    lives[1].boots.append(history.Boot(2, 2, "", acknowledged=acknowledged))
    report["machines"][1]["boots"].append({"epoch": 2, "boot": 2, "release": ""})
    report["machines"][1]["problems"] = problems
    assert broken_rules(lives, report) == broken


def test_a_later_audit_may_only_add_events():
    _, earlier = audited()
    later = copy.deepcopy(earlier)
    later["machines"][1]["events"][1]["proven"] = True
    later["machines"][1]["events"].append({"kind": "configuration", "path": "/etc/hosts"})
    assert history.lost_since(earlier, later) == []
    del later["machines"][1]["events"][0], later["machines"][0]
    assert history.lost_since(earlier, later) == ["w.0", "w.1"]


def test_a_target_is_drawn_in_any_order_or_named():
    targets = [("", f"w1 tcp/{port}") for port in (80, 8080, 53)]
    assert len({plan.choose(plan.Event("drop", draw), targets) for draw in range(50)}) == 3
    for seed in range(20):
        assert plan.choose(plan.Event("drop", seed), targets) == plan.choose(plan.Event("drop", seed), targets[::-1])
        assert plan.choose(plan.single("drop w1 tcp/80", seed), targets) == "w1 tcp/80"
    with pytest.raises(LookupError):
        plan.choose(plan.single("drop udp", 1), targets)


def watched(fails, healthy, **member_since):
    timeline = rules.Timeline([ONE, TWO])
    timeline.member_since.update(member_since)
    for now in range(100, 300, 2):
        for path in ONE, TWO:
            timeline.result(now, path, "refused" if fails(now, path) else "")
        timeline.status(now, "s1", healthy(now))
    return timeline


@pytest.mark.parametrize("fails, healthy, lies", [
    (lambda now, path: path == ONE, lambda now: True, {ONE}),
    (lambda now, path: path == ONE and now % 6 == 0, lambda now: True, {ONE}),
    (lambda now, path: now < 150, lambda now: True, set()),
    (lambda now, path: now % 100 < 40, lambda now: True, set()),
    (lambda now, path: True, lambda now: now < 150, set()),
    (lambda now, path: True, lambda now: now > 200, {ONE, TWO})])
def test_health_is_false_after_a_minute_of_failing_work(fails, healthy, lies):
    assert set(watched(fails, healthy).lies) == lies


@pytest.mark.parametrize("joined, lies", [(200, {ONE, TWO}), (250, {ONE}), (float("inf"), {ONE})])
def test_status_answers_only_for_the_time_in_which_a_machine_is_in_the_fleet(joined, lies):
    assert set(watched(lambda now, path: True, lambda now: True, s2=joined).lies) == lies


def test_an_outage_is_a_job_that_no_machine_serves():
    assert watched(lambda now, path: path == ONE, bool).outages == {}
    timeline = watched(lambda now, path: 120 <= now <= 160, bool)
    assert timeline.outages == {"page": 40} and timeline.works(since=200) and not timeline.works(since=400)


@pytest.mark.parametrize("fails, outage", [
    (lambda now: now < 60, None),
    (lambda now: now <= 100, 40),
    (lambda now: now < 10 or 20 <= now <= 55, 35)])
def test_an_excuse_ends_at_its_time_or_with_the_first_success(fails, outage):
    timeline = rules.Timeline([ONE])
    timeline.excused["page"] = 60
    for now in range(1, 200):
        timeline.result(now, ONE, "refused" if fails(now) else "")
    assert timeline.outages.get("page") == outage


@pytest.mark.parametrize("found, lost", [("2", False), ("3", False), ("1", True), (None, True)])
def test_only_the_last_acknowledged_value_or_an_unanswered_one_may_be_read(found, lost):
    ledger = rules.Ledger()
    for value in "12":
        ledger.writing("key", value)
        ledger.written("key", value)
    ledger.writing("key", "3")
    ledger.read("key", found)
    assert bool(ledger.lost) == lost


@pytest.mark.parametrize("advice, commands", [
    ("Unless that is on purpose, type 'systemctl start stead-skydns'.", ["systemctl start stead-skydns"]),
    ("If the servers are healthy, check the firewall, and 'stead doctor' there.", ["stead doctor"]),
    ("Type 'stead unseal' with vault's keys. If it is dead, type 'stead remove c'.", ["stead unseal"]),
    ("Type 'stead remove NAME'.", []),
    ("It is probably rebooting.", [])])
def test_advice_is_typed_unless_it_needs_a_judgement(advice, commands):
    assert rules.commands_in(advice) == commands


@pytest.mark.parametrize("row, values, grows", [
    (("descriptors", "s1 stead-etcd"), [30, 40, 60, 80, 100, 120], True),
    (("descriptors", "s1 stead-etcd"), [30, 40, 30, 40, 200, 30], False),
    (("disk in MiB", "s1 /var/log/stead-vault"), [1, 50, 100, 200, 300, 400], False),
    (("disk in MiB", "s1 /var/log/stead-vault"), [1, 50, 300, 500, 700, 900], True)])
def test_lasting_growth_is_found(row, values, grows):
    assert bool(rules.growth([{row: value} for value in values])) == grows


@pytest.mark.parametrize("values, grows", [([8, 10, 12, 14, 17, 20], True), ([193, 221, 229, 220, 226, 230], False)])
def test_steady_load_allows_less_growth_than_a_year(values, grows):
    samples = [{("own memory in MiB", "s1 stead-etcd"): value} for value in values]
    assert bool(rules.growth(samples, is_steady=True)) == grows and not rules.growth(samples)


def test_each_failed_request_is_counted_although_the_next_one_succeeds():
    assert rules.failed_requests(watched(lambda now, path: False, bool).counts) == ""
    counts = watched(lambda now, path: path == TWO and now in (120, 200), bool).counts
    assert rules.failed_requests(counts) == "2 of page@s2 (refused)" and counts.total() == 200


def test_only_a_restart_between_the_samples_is_found():
    before = {("restarts", "s1"): 2, ("restarts", "s2"): 0, ("descriptors", "s1 stead-etcd"): 30}
    assert rules.restarted(before, before | {("restarts", "s2"): 1, ("descriptors", "s1 stead-etcd"): 40}) == ["s2"]
