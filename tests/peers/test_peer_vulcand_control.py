"""vulcand's API and vctl beside the original's, and both mixed."""
import base64
import shlex

import pytest

from compare import Comparison, Text
from harness.pki import Pki
from harness.ring import program
from harness.server import Server
from harness.vulcand import SEAL_KEY, Vulcand
from originals import original

BACKEND, FRONTEND = {"Id": "b1", "Type": "http"}, {"Id": "f1", "Type": "http", "BackendId": "b1", "Route": 'Path("/<a>") && Host("x")'}
LISTENER = {"Id": "l1", "Protocol": "HTTP", "Address": {"Network": "TCP", "Address": "127.0.0.1:0"}}
RESPONSE = {"Type": "response", "Action": {"StatusCode": 400, "Body": "later"}}
RATE = {"PeriodSeconds": 1, "Requests": 1, "Burst": 3, "Variable": "client.ip"}
# For each collection: an object, and changes to it that are sent one at a time.
UPSERTS = {
    "backends": (BACKEND, [{"Id": ""}, {"Type": "tcp"}, {"Settings": None}, {"Other": 1}, {"Settings": {"timeouts": {"READ": "5s"}}},
                           {"Settings": {"Timeouts": {"Read": "5"}}}, {"Settings": {"TLS": {}}}, {"Settings": {"TLS": {"MinVersion": "1"}}},
                           {"Settings": {"TLS": {"CipherSuites": ["x"]}}}, {"Settings": {"TLS": {"SessionCache": {"Type": "x"}}}}]),
    "backends/b1/servers": ({"Id": "s1", "URL": "http://127.0.0.1:1"}, [{"Id": ""}, {"URL": ""}, {"URL": "HTTP://u@[::1]:1/a?b"}]),
    "frontends": (FRONTEND, [{"Id": ""}, {"Type": ""}, {"BackendId": "none"}, {"Route": "x"}, {"Settings": {"FailoverPredicate": "x"}},
                             {"Settings": {"Stream": True, "Limits": {"MaxBodyBytes": 5}}}]),
    "frontends/f1/middlewares": ({"Id": "m1", "Type": "ratelimit", "Middleware": RATE}, [
        {"Id": ""}, {"Type": "x"}, *({"Middleware": {**RATE, field: value}} for field, value in
                                     [("Requests", 0), ("Burst", -1), ("PeriodSeconds", 0), ("Variable", "x"), ("RateVar", "x")]),
        {"Type": "connlimit", "Middleware": {"Connections": 2, "Variable": "request.host"}},
        {"Type": "rewrite", "Middleware": {"Regexp": "a", "Redirect": True}},
        {"Type": "cbreaker", "Middleware": {"Condition": "NetworkErrorRatio() > 0.5", "Fallback": RESPONSE}},
        {"Type": "trace", "Middleware": {"Addr": "syslog://127.0.0.1:1?sev=INFO", "ReqHeaders": ["A"]}}]),
    "listeners": (LISTENER, [{"Id": ""}, {"Protocol": "x"}, {"Address": {}}, {"Scope": "x"}, {"ProxyProtocol": "proxy_v1"}]),
    "hosts": ({"Name": "h1"}, [{"Name": ""}, {"Settings": {"Default": True, "OCSP": {"Period": "1m", "Responders": []}}}]),
}
COMMANDS = """backend upsert -id b1 -readTimeout 90s --dialTimeout=1s -keepAlivePeriod 30s -maxIdleConns 3 -tlsSkipVerify -tlsSessionCache LRU
backend upsert -id b2 -tlsMinV VersionTLS11 -tlsCS TLS_RSA_WITH_AES_128_CBC_SHA -tlsPreferServerCS -tlsSessionTicketsOff
server upsert --b=b1 -id s1 -url http://127.0.0.1:1 -ttl 1h
frontend upsert -id f1 -b b1 -route 'Path("/")' -maxMemBodyKB 2 -maxBodyKB 3 -forwardHost x -trustForwardHeader -passHostHeader
ratelimit upsert -f f1 -id m1 -period 60 -var request.host -priority 5
connlimit upsert -f f1 -id m2 -conns 4 -priority 4
rewrite upsert -frontend f1 -id m3 -regexp a -replacement b -redirect -priority 3
cbreaker upsert -f f1 -id m4 -condition 'NetworkErrorRatio() > 0.5' -fallback '{"Type":"redirect","Action":{"URL":"/x"}}' -priority 2
trace upsert -f f1 -id m5 -addr syslog://127.0.0.1:1 -reqHeader A -reqHeader B
listener upsert -id l1 -proto http -addr 127.0.0.1:0 -proxy-header PROXY_V1 -scope 'Host("x")'
host upsert -name h1 -ocspPeriod 5m -ocspResponder http://127.0.0.1:1
backend ls
backend show -id b1
backend show -id none
server ls -b b1
server ls -b b2
server show -b b1 -id s1
frontend ls
frontend show -id f1
listener ls
listener show -id l1
host ls
host show -name h1
log set_severity -s INFO
log get_severity
trace rm -f f1 -id m5
frontend rm -id f1
server rm -b b1 -id s1
backend rm -id b1
listener rm -id l1
host rm -name h1""".splitlines()
SLIPS = """backend upsert -id b1 -readTimeout 0
backend upsert -id b2 -readTimeout 5
backend upsert -id b2 -keepAlivePeriod -1s
server upsert -b b1 -id s1 -url 127.0.0.1:1
server upsert -b b1 -id s1 -url http://:1
server upsert -b b1 -id s1 -url http://127.0.0.1:
frontend upsert -id f1 -b b1 -route 'Path("/")' -passHostHeader=False
frontend upsert -id f1 -b b1 -route 'Path("/")' -passHostHeader false""".splitlines()


@pytest.fixture(params=["our etcd", "upstream's etcd"])
def etcd(request):
    with Server(None if request.param == "our etcd" else original("PEER_ETCD"), args=["--enable-v2"]) as server:
        yield server.start()


def test_api(etcd):
    comparison = Comparison("vulcand API", "0.9")
    with Vulcand(etcd=etcd, prefix="a") as ours, Vulcand(etcd=etcd, prefix="b", binary=original("PEER_VULCAND")) as theirs:
        def both(method, path, body=None):
            comparison.add(f"{method} {path} {body}", *(dict(zip(("status", "body"), v.api(method, path, body))) for v in (ours, theirs)))
        ours.start(), theirs.start()
        for path, (base, changes) in UPSERTS.items():
            member = path.split("/")[-1][:-1].title()
            both("GET", path)
            both("POST", path, {})
            for change in [{}, *changes]:
                both("POST", path, {member: {**base, **change}})
            for suffix in "", "/none", "/" + (base.get("Id") or base["Name"]):
                both("GET", path + suffix)
            both("DELETE", path + "/none")
        both("DELETE", "backends/b1")
        both("PUT", "hosts")
        for path, (base, _) in reversed(UPSERTS.items()):
            both("DELETE", f"{path}/{base.get('Id') or base['Name']}")
    comparison.check()


def test_slips_in_scripts():
    comparison = Comparison("vulcand slips", "0.9")
    with Vulcand() as ours, Vulcand(binary=original("PEER_VULCAND")) as theirs:
        pairs = (ours.start(), program("vctl")), (theirs.start(), original("PEER_VCTL"))
        for line in SLIPS:
            comparison.add(line, *({"accepted": v.vctl(*shlex.split(line), status=None, binary=vctl).startswith("OK")} for v, vctl in pairs))
    comparison.check()


def test_each_vctl_with_the_other_vulcand(etcd):
    comparison = Comparison("vctl", "0.9")
    with Vulcand(etcd=etcd, prefix="a") as ours, Vulcand(etcd=etcd, prefix="b", binary=original("PEER_VULCAND")) as theirs:
        pairs = (theirs.start(), program("vctl")), (ours.start(), original("PEER_VCTL"))
        for line in COMMANDS:
            comparison.add(line, *({"out": Text(v.vctl(*shlex.split(line), status=None, binary=vctl)),
                                    "stored": [list(v.api("GET", path)[1].values())[0] or [] for path in UPSERTS]} for v, vctl in pairs))
    comparison.check()


@pytest.mark.parametrize("v2", [False, True])
def test_both_share_keys_and_key_pairs(etcd, v2, tmp_path):
    cert, key = Pki(tmp_path).issue("web", "web")
    with Vulcand(etcd=etcd, v2=v2) as ours, Vulcand(etcd=etcd, v2=v2, binary=original("PEER_VULCAND")) as theirs:
        for name, writer, reader in ("a", ours.start(), theirs.start()), ("b", theirs, ours):
            writer.route(name, f'Path("/{name}")', "http://127.0.0.1:1")
            writer.vctl("host", "upsert", "-name", name, "-cert", cert, "-privateKey", key)
            assert base64.b64decode(reader.api("GET", f"hosts/{name}")[1]["Settings"]["KeyPair"]["Key"]) == key.read_bytes()
            for path in "hosts", "frontends", "backends", f"backends/{name}/servers":
                assert reader.api("GET", path) == writer.api("GET", path)
        assert "secretbox.v1" in ours.vctl("secret", "seal_keypair", "-sealKey", SEAL_KEY, "-cert", cert, "-privateKey", key)
