"""A fleet that requires attestation, on machines with a software TPM each. The tests build on each other."""
import hashlib
import hmac
import json
import struct
import types

import pytest

from harness.eventlog import boot
from harness.fleet import Fleet, machines_with_tpms, refusal, wait_problem, wait_ready
from harness.monitored import issue_scraper
from harness.swtpm import Swtpm, maker

pytestmark = pytest.mark.slow

CLIENT = "/etc/stead/pki/client.pem"
ROSTER = "/var/lib/stead-fleet/roster.json"
SIGN = "cd /root; stead trust sign policy --key key"
APPLY = f"{SIGN}; stead trust apply policy"


@pytest.fixture(scope="module")
def site():
    """The server a, and b and w, which are in no fleet yet."""
    with machines_with_tpms("a", "b", "w") as (a, b, w):
        a.sh("cd /root; openssl genpkey -algorithm EC -pkeyopt group:P-256 -out key; openssl pkey -in key -pubout -out public")
        yield types.SimpleNamespace(fleet=Fleet(a, "--services=locksmith"), a=a, b=b, w=w)


def learn(site, machine, flags=""):
    """Adds the machine to the policy in a's /root."""
    kept, copy = site.a.root / "root/policy", machine.root / "root/policy"
    if kept.exists():
        copy.write_text(kept.read_text())
    machine.sh(f"stead trust learn /root/policy --tpm /etc/stead/tpm {flags}")
    kept.write_text(copy.read_text())


def post(site, machine, path, body):
    key = "$(test -e /etc/stead/pki/machine.pem && echo --cert /etc/stead/pki/machine.pem)"
    return json.loads(machine.sh(f"curl -sk {key} https://{site.a.address}:2390/v1/{path} -d @-", stdin=json.dumps(body)))


def wait_listed(site, name, release):
    site.a.until(f"stead trust machines | grep '^{name} .*Z  {release}$'")


def test_a_policy_that_would_lock_out_a_machine_is_not_applied(site):
    a = site.a
    learn(site, a, "--release one")
    assert "expected --key" in refusal(a, APPLY)
    assert "The server a does not fit: the policy does not list" in refusal(a, f"{APPLY} --key public >&2")
    learn(site, a, "--role server")
    a.sh(f"{APPLY} --key public --dry-run; cp policy older")
    assert "has no policy" in refusal(a, "stead token --tpm")
    a.sh(f"{APPLY} --key public; stead trust apply policy")
    wait_listed(site, "a", "one")


def test_a_policy_needs_the_fleets_key_and_a_higher_serial(site):
    site.a.sh("""cd /root; openssl genpkey -algorithm EC -pkeyopt group:P-256 -out key2; openssl pkey -in key2 -pubout -out public2
                 cp policy other; stead trust sign other --key key2""")
    for words, reason in ("older --force", "is not above"), ("other --force", "another key"), ("other --key public2", "--replace-key"):
        assert reason in refusal(site.a, f"cd /root; stead trust apply {words}")
    site.a.sh("cd /root; stead trust apply other --key public2 --replace-key; cp other policy; cp key2 key; cp public2 public")


def test_a_makers_ca_admits_only_workers_that_have_a_token(site):
    a, w, lines = site.a, site.w, site.fleet.join_line
    only_token = {"name": "w", "address": w.address, "role": "worker", "proof": {"type": "token", "secret": lines["worker"][-32:]}}
    assert "requires the quote" in post(site, w, "join", only_token)["message"]
    assert "does not list the TPM" in refusal(w, lines["worker"])
    (a.root / "root/maker").write_text(maker().ca_pem.read_text())
    learn(site, a, "--ek-ca /root/maker")
    a.sh(APPLY)
    assert "for a worker" in refusal(w, a.sh("stead token --tpm"))
    assert "for a server" in refusal(w, lines["server"])
    assert "is unknown" in refusal(w, lines["worker"][:-32] + "0" * 32)
    w.sh(lines["worker"])
    wait_listed(site, "w", "one")


def test_a_listed_machine_joins_without_a_token(site):
    a, b = site.a, site.b
    learn(site, b, "--role server")
    a.sh(APPLY)
    line = a.sh("stead token --tpm --role server")
    assert "certificate authority" in refusal(b, line[:-36] + "0" * 32 + "-tpm")
    boot(b.tpm, b"kernel 2")
    assert f"PCR 4 is {b.tpm.pcr(4).hex()}" in refusal(b, line)
    b.tpm.kill()
    with Swtpm(maker().chip("a")) as twin:
        twin.path = b.tpm.path
        boot(twin.start())
        assert "belongs to the machine a" in refusal(b, line)
    assert not (b.root / "var/lib/stead-fleet/machine.json").exists()
    boot(b.tpm.start())
    b.sh(line)
    for copy, original in ("policy.json", "policy"), ("policy-key.pem", "public"):
        assert b.until(f"setpriv --reuid 65534 cat /etc/stead/trust/{copy}") == a.sh(f"cat /root/{original}")
    assert "change a copy" in refusal(a, "cd /etc/stead/trust; stead trust sign policy.json --key /root/key")


def prove_with_tools(site, subject):
    """The proof of w, made with tpm2-tools as docs/components/fleet.md describes it."""
    def tool(words):
        tpm.tool(*words.split())
        tpm.tool("flushcontext", "-t")

    def read(name, skip=0):
        return (tpm.dir / name).read_bytes()[skip:].hex()

    tpm, pcrs = site.w.tpm, "sha256:0,1,2,3,4,5,6,7,8,9,11,12,13,14"
    tool("createprimary -C e -G ecc:ecdsa-sha256:null -a 0x50472 -c ak.ctx")
    for words in "readpublic -c ak.ctx -o ak", "readpublic -c 0x81010001 -o ek", f"pcrread {pcrs} -o pcrs":
        tool(words)
    claim = {"ek": read("ek", 2), "ak": read("ak", 2), "ek_cert": read("ek-rsa2048.crt"), "pcrs": read("pcrs")}
    challenge = post(site, site.w, "challenge", claim)
    (tpm.dir / "blob").write_bytes(struct.pack(">IIH68sH256s", 0xbadcc0de, 1, 68, bytes.fromhex(challenge["id_object"]),
                                               256, bytes.fromhex(challenge["seed"])))
    for words in ("startauthsession --policy-session -S session", "policysecret -S session -c e",
                  "activatecredential -c ak.ctx -C 0x81010001 -i blob -o secret -P session:session", "flushcontext session"):
        tool(words)
    key = next(m["key"] for m in json.loads(site.a.sh("stead trust machines --json")) if m["name"] == "w")
    nonce = hmac.digest(bytes.fromhex(read("secret")), hashlib.sha256(key.encode()).digest() + hashlib.sha256(subject).digest(), "sha256")
    tool(f"quote -c ak.ctx -l {pcrs} -q {nonce.hex()} -m quote -s signature -f plain -g sha256")
    return {**claim, "ticket": challenge["ticket"], "quote": read("quote"), "signature": read("signature")}


def test_a_proof_holds_only_for_its_machine_and_request(site):
    site.w.sh("systemctl stop stead-fleet")
    boot(site.w.tpm)
    proof = prove_with_tools(site, b"{}")
    assert post(site, site.w, "sign", {"csrs": {}, "proof": proof}) == {"certs": {}}
    for machine, body, reason in [(site.w, {"csrs": {"client": ""}, "proof": proof}, "TPM's quote"),
                                  (site.b, {"csrs": {}, "proof": proof}, "TPM's quote"),
                                  (site.w, {"csrs": {}, "proof": {**proof, "pcrs": proof["pcrs"][:-1] + "1"}}, "TPM's quote"),
                                  (site.w, {"csrs": {}}, "requires the quote"), (site.a, {"csrs": {}}, "requires the quote")]:
        assert reason in post(site, machine, "sign", body)["message"]
    assert post(site, site.w, "claim", {})["error"] == "denied"


def test_etcd_refuses_a_tpm_that_the_servers_copy_of_the_roster_shows_as_free(site):
    a, key = site.a, "/stead/fleet/machines/"
    record = json.loads(a.sh(f"stead etcdctl get --print-value-only {key}w"))
    other, index = {**record, "name": "x", "key": "0" * 64}, "/stead/trust/tpms/" + record.pop("tpm")["ek"]
    body = {"csrs": {}, "proof": prove_with_tools(site, b"{}")}
    a.sh("systemd-run --unit=stale flock /run/stead-fleet/roster.lock sh -c 'touch /run/stale; sleep infinity'")
    a.until("test -e /run/stale")
    for name, value in (key + "w", record), (key + "x", other), (index, {"name": "x"}):
        a.sh(f"stead etcdctl put {name}", stdin=json.dumps(value))
    assert "belongs to the machine x" in post(site, site.w, "sign", body)["message"]
    a.sh(f"stead etcdctl del {key}x")
    assert post(site, site.w, "sign", body) == {"certs": {}}
    assert a.sh(f"systemctl stop stale; stead etcdctl get --print-value-only {index}") == '{"name":"w"}'


def test_a_server_that_no_longer_fits_gets_no_secret_and_is_not_ready(site):
    def metric(machine, name):
        return int(a.sh(f"curl -s {scraper} https://{machine.address}:2390/metrics | grep '^stead_fleet_{name}'").split()[1])

    def restart(kernel):
        b.sh("systemctl stop stead-fleet")
        boot(b.tpm, kernel)
        b.sh("systemctl restart stead-vault stead-fleet")

    a, b, keys = site.a, site.b, "\n".join(site.fleet.keys)
    scraper = issue_scraper(site.fleet, a)
    refused = metric(a, "attestations_total.*refused")
    restart(b"kernel 2")
    wait_problem(b, "sealed.*PCR 4 is")
    assert metric(a, "attestations_total.*refused") > refused and metric(b, "unattested") == 1
    again = {"name": "b", "address": b.address, "role": "server", "proof": {"type": "token"}}
    for path, body in ("shares", {}), ("account-key", {}), ("join", again):
        assert "requires the quote" in post(site, b, path, body)["message"]
    assert "PCR 4 is" in refusal(b, site.fleet.join_line["server"])
    assert "b: is not attested" in refusal(a, "stead status >&2")
    a.sh("systemctl stop stead-fleet")
    b.sh("systemctl restart stead-fleet")
    b.until("stead status | grep 'b: is not attested: .*PCR 4 is'")
    a.sh("systemctl start stead-fleet")
    assert "b: it was not sent the keys" in refusal(a, "stead unseal >&2", stdin=keys)
    assert "PCR 4 is" in refusal(b, "stead unseal", stdin=keys)
    b.sh("stead vault status", status=2)
    b.sh("stead unseal --force", stdin=keys)
    assert "PCR 4 is" in refusal(b, "stead ready")
    assert "not attested" in refusal(a, "stead upgrade --timeout 1s", stdin=keys)
    passed = metric(a, "attestations_total.*passed")
    restart(b"kernel 1")
    wait_ready(b)
    assert metric(a, "attestations_total.*passed") > passed and metric(b, "unattested") == 0
    a.sh("stead token --revoke")
    assert "already" in b.sh(site.fleet.join_line["server"])


def test_a_server_that_no_longer_fits_is_not_renewed_until_a_policy_admits_it(site):
    a = site.a
    site.w.sh("systemctl start stead-fleet")
    boot(a.tpm, b"kernel 2")
    a.sh("rm /etc/stead/pki/locksmith.pem")
    wait_problem(a, "renew certificates: .*PCR 4 is")
    a.sh(f"rm {CLIENT}")
    assert "PCR 4 is" in refusal(a, "stead doctor >&2")
    assert "PCR 4 is" in refusal(a, APPLY)
    assert not (a.root / CLIENT[1:]).exists()
    learn(site, a, "--release two")
    a.sh(APPLY)
    wait_listed(site, "a", "two")
    settings = json.loads(a.sh("stead etcdctl get --print-value-only /stead/fleet/settings"))
    assert settings["trust"]["machines"] == 3


def test_a_policy_waits_for_a_worker_to_learn_of_this_server(site):
    """The worker's roster has another key for the server, as it does just after a restore."""
    record = json.loads(site.a.sh("stead etcdctl get --print-value-only /stead/fleet/machines/a"))
    site.w.sh(f"grep -q {record['key']} {ROSTER}; sed -i s/{record['key']}/{record['key'][::-1]}/ {ROSTER}")
    assert "would take this policy" in site.a.sh(f"{APPLY} --dry-run")


def test_a_silent_or_dead_tpm_stops_only_its_machines_renewals(site):
    a, b = site.a, site.b
    own = "/etc/stead/pki/locksmith.pem"
    with b.tpm.frozen():
        b.sh(f"rm {own}; systemctl restart stead-fleet; rm /etc/stead/trust/policy.json")
        b.until("test -e /etc/stead/trust/policy.json; stead etcdctl put key value")
        b.tpm.process.kill()
    wait_problem(b, "attest this machine")
    b.sh(f"test ! -e {own}")
    assert "The server b cannot be checked" in refusal(a, f"{APPLY} >&2")
    assert "has this policy now" in a.sh(f"{APPLY} --force")
    a.sh(f"""sed -i 's/"required": true/"required": false/' /root/policy; {APPLY}""")
    b.until(f"test -e {own}")
