"""`stead status --web` as in "docs/guides/fleet-status.md", with a server and a worker, in Chromium. The tests build on each other."""
import json
import types

import pytest

from harness.browser import Browser, Tab, needs_chromium
from harness.fleet import found, refusal
from harness.machines import Machines
from harness.rkt import why_no_pods

pytestmark = [needs_chromium, pytest.mark.slow]

MARKUP = "<img src=x onerror=alert(1)>"
ORIGIN = "http://127.0.0.1:2394"


@pytest.fixture(scope="module")
def site():
    with Machines() as machines:
        _, a, w = found(machines, servers="a", options=["--services=locksmith"])
        a.sh("systemd-run --quiet --unit=web -p StandardOutput=file:/root/web stead status --web")
        address = a.until("grep -o 'http://.*' /root/web")
        with Browser(enter=["nsenter", f"--net={a.network()}"]) as browser, Tab(browser) as tab:
            yield types.SimpleNamespace(a=a, w=w, tab=tab, address=address)


def post(machine, url, body, *options):
    text = machine.sh(f"curl -s -w '\n%{{http_code}}' {' '.join(options)} --data-binary @- {url}", stdin=json.dumps(body))
    return int(text[-3:]), json.loads(text[:-3])


def test_only_the_printed_address_gives_access(site):
    site.tab.open(f"{ORIGIN}/").shows("Open the whole address")
    for header in "", "Bearer ", "Bearer " + "0" * 32:
        assert post(site.a, f"{ORIGIN}/api/kv/range", {"key": "AA=="}, f"-H 'Authorization: {header}'")[0] == 401
    site.w.run("curl", "-s", f"http://{site.a.address}:2394/ui/", status=7)
    assert "on a server" in refusal(site.w, "stead status --web")
    assert "--web=PORT" in refusal(site.a, "stead status --web") and "only a port" in refusal(site.a, "stead status --web=0.0.0.0:80")
    site.tab.open("about:blank").open(site.address).shows("The fleet is healthy", "Leader a", "cores")
    assert site.tab.js("location.hash") == ""


def test_a_worker_may_not_read_the_logs_of_others(site):
    options = "-k --cert /etc/stead/pki/machine.pem"
    for path in "usage", "log":
        assert post(site.w, f"https://{site.a.address}:2390/v1/{path}", {}, options)[0] == 403
    assert post(site.a, f"https://{site.w.address}:2390/v1/log", {"pod": "../run", "app": "../pod"}, options)[0] == 400


@pytest.mark.skipif(bool(why_no_pods()), reason=f"{why_no_pods()}")
def test_a_pod_is_shown_with_its_load_and_its_log(site):
    site.w.sh(f"""cd /root; mkdir image; cp /bin/busybox image/
        cat >image/script <<'END'
printf '\\033[31m{MARKUP}\\033[0m\\n'; /busybox dd if=/dev/zero bs=20M | while :; do echo tick $((n += 1)); /busybox sleep 1; done
END
        stead rkt image build --name=example.com/shop --version=1 --output=shop.aci image /busybox sh /script
        stead rkt fetch --insecure-options=image ./shop.aci
        echo 'ARGUMENTS=--net=none example.com/shop' >/etc/stead/pods/shop.env; systemctl start rkt-pod@shop""")
    tab = site.tab.shows("1 running").press("w").shows("example.com/shop").check("machine").press("shop").shows(f"  {MARKUP}\n", "tick 3")
    tab.check("pod")
    site.w.until("grep -q example.com/shop /run/stead-fleet/usage.json")
    site.w.sh("systemctl restart stead-fleet")
    _, usage = post(site.a, f"{ORIGIN}/api/usage", {"machine": "w", "pods": True}, f"-H 'Authorization: Bearer {site.address[-32:]}'")
    (pod,) = usage["pods"].values()
    assert len(usage["samples"]) > 1 and pod["cpu_ms"] > 0 and 20e6 < pod["samples"][-1][2] < 200e6
    with Tab(tab.browser, beside=tab) as other:
        other.open(f"{ORIGIN}/ui/").until("both plots", lambda: other.text.count("cores") == 2)
        other.check("fleet")
    site.w.sh("systemctl stop rkt-pod@shop")
    tab.shows("The pod does not run")
    tab.js("window.fetch = () => Promise.reject(); null")
    assert "tick 3" in tab.until("two warnings", lambda: tab.text.count("does not respond") == 2 and tab.text)
    tab.open(f"{ORIGIN}/ui/")


def test_keys_are_browsed_and_followed(site):
    site.a.sh("""(echo; for i in $(seq 100 219); do echo "put /app/many/$i/x v"; done; echo; echo) | stead etcdctl txn
        stead etcdctl put $'/app/odd \\xff?#' $'\\xff'; stead etcdctl put /app/ directory""")
    tab = site.tab.press("Keys").press("/").press("app/").shows("many/", "odd \\xff?#").press("odd \\xff?#").shows("not text", "/w==")
    tab.press("app").press("/app/").shows("directory")
    tab.open(f"{ORIGIN}/ui/keys?in=/app/many/").shows("1 to 50").press("Next").shows("51 to 100", "150/", "199/")
    tab.type("Name begins with", "21").key("Enter").shows("1 to 10")
    site.a.sh(f"stead etcdctl put '/app/many/21{MARKUP}' v; stead etcdctl del /app/many/210/x")
    tab.shows(f"\n21{MARKUP}", "created", "deleted").check("keys")
    assert "210/\n" not in tab.text


def test_a_key_is_changed_only_if_nobody_else_has(site):
    def stored():
        return json.loads(site.a.sh("stead etcdctl get /app/é -w json")).get("kvs", [{}])[0]

    tab = site.tab.open(f"{ORIGIN}/ui/keys?in=/app/").press("Create key").press("Save").shows("exists already")
    tab.type("Key", "/app/é").type("Value", MARKUP).press("Save").shows("The key is saved", MARKUP, "Revision")
    site.a.sh("stead etcdctl put /app/é second --lease=$(stead etcdctl lease grant 900 | cut -d' ' -f2)")
    tab.shows("second", "Lease").press("Edit").type("Value", "mine")
    site.a.sh("stead etcdctl put /app/é theirs --ignore-lease")
    tab.press("Save").shows("Somebody has changed")
    tab.accepts_questions = True
    tab.press("Cancel").shows("theirs").press("Edit").type("Value", "mine").press("Save").press("Show earlier versions")
    tab.shows("mine", "Version 3", "theirs", "Version 1", MARKUP).check("key")
    assert stored()["lease"]
    site.a.sh(f"stead etcdctl compact {stored()['mod_revision']}")
    tab.open(f"{ORIGIN}{tab.address}").press("Show earlier versions").shows("have been compacted").confirm("Delete").shows("The key is deleted")
    assert stored() == {}


def test_a_key_is_created_in_the_directory_on_the_screen(site):
    site.tab.open(f"{ORIGIN}/ui/keys/create?in=/%C3%BF/").js("document.querySelector('input').value += 'a'")
    site.tab.type("Value", "inside").press("Save").shows("The key is saved")
    assert site.a.sh("stead etcdctl get --print-value-only $'/\\xff/a'") == "inside"


def test_a_worker_that_lies_does_not_stop_the_table_of_machines(site):
    for samples in "Array(400000).fill([1, 1, 1])", "[[{toString: 1}, 1, 1]]":
        site.tab.open(f"{ORIGIN}/ui/keys").js("""{const send = fetch; window.fetch = async (url, options) =>
            options.body === '{"machine":"w"}' ? Response.json({samples: %s}) : send(url, options); null}""" % samples)
        site.tab.press("Fleet").shows("cores")


def test_the_place_in_one_list_is_not_carried_to_the_next(site):
    tab = site.tab.open(f"{ORIGIN}/ui/keys?in=/app/many/").press("Next").shows("51 to 100")
    tab.js("document.querySelector('form').requestSubmit(); history.pushState(null, '', '/ui/keys')")
    assert tab.shows("1 to 50").js("history.state") is None


def test_the_results_of_the_nightly_check_are_shown(site):
    a, tab = site.a, site.tab
    for machine in a, site.w:
        machine.start_sshd()
    a.until("stead status")
    a.sh("""systemctl enable --now stead-check@stead-machine.timer; systemctl list-timers | grep stead-check@stead-machine.service
        systemctl start stead-check@stead-machine || { journalctl -u stead-check@stead-machine; false; }""")
    a.sh("cd /etc/stead/check; cat >motd.rb; printf 'PROFILE=motd.rb\\nARGUMENTS=--input text=hello' >motd.env; printf hello >/run/motd",
         stdin="control('greeting') { describe(file('/run/motd')) { its('content') { should eq input('text') } } }")
    site.w.sh("cat >/run/motd", stdin=MARKUP)
    a.sh("systemctl start stead-check@motd", status=1)
    tab.open(f"{ORIGIN}/ui/").shows("2 passed", "1 failed").check("checks").press("motd").shows("greeting").check("check")
    tab.press("w").shows("File /run/motd content", MARKUP).check("check-result")

    for name, setting in ("motd", "ARGUMENTS=--no-such-flag"), ("typo", ""):
        a.sh(f"echo {setting} >/etc/stead/check/{name}.env; systemctl start stead-check@{name}", status=1)
        assert "passed" not in tab.open(f"{ORIGIN}/ui/checks/{name}").shows("2 not checked", f"journalctl -u stead-check@{name}' on a").text
    a.sh("""for key in /stead/checks/stead-machine/{a,w}; do
        stead etcdctl get --print-value-only $key | sed 's/_s":[0-9]*/_s":1000/g' | stead etcdctl put $key; done""")
    assert "passed" not in tab.open(f"{ORIGIN}/ui/").shows("2 out of date").text


def test_a_machine_that_goes_away_and_the_end_of_the_command_are_shown(site):
    tab = site.tab.press("Fleet").shows("The fleet is healthy")
    site.w.poweroff()
    tab.shows("The fleet is degraded", "w: does not respond", "unreachable").check("fleet-degraded").press("w").shows("its pods are not known")
    assert "No pod runs" not in tab.text
    site.a.sh("systemctl stop web")
    tab.shows("This page is out of date")
