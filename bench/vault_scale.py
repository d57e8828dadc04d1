"""The part `scale` of bench-vault: what large things cost, who waits for whom, and whether memory goes back.

Each section gets a server of its own and yields (text, figure, unit)."""
import base64
import contextlib
import json
import re
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

from common import machine, memory, number, say
from harness.vault import VaultServer

MEMBERS, VERSIONS, RULES, PEOPLE, LEASES, REVOKED = 100_000, 1000, 10_000, 200, 1600, 100_000
REPEATS = 2000
CROWD = 64
REST_S = 60
CALL_LIMIT_S = 120
INPUT = base64.b64encode(bytes(256)).decode()


@contextlib.contextmanager
def fresh():
    with VaultServer(tls=True, log_level="warn") as s:
        s.start().init_and_unseal()
        s.client.timeout = CALL_LIMIT_S
        s.client.close()
        s.mount("kv", "kv")
        put(s, "kv/a/app7/x", value="x" * 32)
        yield s


def put(s, path, **fields):
    return s.client.must(s.client.write(path, **fields), 200, 204)


def get(s, path, by=None):
    return s.client.must(s.client.read(path, by=by), 200)


def cpu_ms(s, work):
    clock = ~s.pid << 3 | 2  # what clock_getcpuclockid gives: /proc counts in steps of 10 ms
    before = time.clock_gettime(clock)
    work()
    return (time.clock_gettime(clock) - before) * 1000


def h2load(s, path, body, token, *how):
    words = ["h2load", *how, "-H", f"X-Vault-Token: {token or s.root_token}", f"{s.url}/v1/{path}"]
    if body is not None:
        file = s.dir / path.replace("/", "-")
        file.write_text(json.dumps(body))
        words += ["-d", file]
    return subprocess.Popen(words, text=True, stdout=subprocess.PIPE)


def finish(load, want="2xx"):
    out = load.communicate()[0]
    if [kind for n, kind in re.findall(r"(\d+) (\dxx)", out) if int(n)] != [want]:
        raise SystemExit(f"h2load was to see only {want}:\n{out}")


def repeat(s, n, path, body=None, token=None, streams=64):
    finish(h2load(s, path, body, token, f"-n{n}", f"-m{streams}"))


def each_ms(s, path, body=None, token=None):
    """CPU time for one request of many, after a first one."""
    repeat(s, 1, path, body, token)
    return cpu_ms(s, lambda: repeat(s, REPEATS, path, body, token, streams=16)) / REPEATS


def person(s, name, *policies):
    """The auth block of a token with an entity."""
    put(s, "auth/token/roles/people", allowed_entity_aliases="*")
    return put(s, "auth/token/create/people", entity_alias=name, policies=policies).auth


def groups(s):
    s.policy("staff", 'path "kv/*" { capabilities = ["read"] }')
    ann = person(s, "ann", "default")
    put(s, "identity/group/name/staff", policies="staff", member_entity_ids=[ann["entity_id"]])
    yield "kv read by the only member of a group", each_ms(s, "kv/a/app7/x", token=ann["client_token"]), "ms"
    repeat(s, MEMBERS - 1, "identity/entity", {})
    ids = s.client.must(s.client.list("identity/entity/id"), 200).data["keys"]
    yield f"putting {len(ids):,} members into it", cpu_ms(s, lambda: put(s, "identity/group/name/staff", member_entity_ids=ids)), "ms"
    yield "the first kv read by a member after that", cpu_ms(s, lambda: get(s, "kv/a/app7/x", ann["client_token"])), "ms"
    yield f"kv read by a member of a group of {MEMBERS:,}", each_ms(s, "kv/a/app7/x", token=ann["client_token"]), "ms"


def keys(s):
    s.mount("transit", "transit")
    for kind, verb, body in ("aes256-gcm96", "encrypt", {"plaintext": INPUT}), ("ecdsa-p256", "sign", {"input": INPUT}):
        put(s, f"transit/keys/{kind}", type=kind)
        repeat(s, VERSIONS - 1, f"transit/keys/{kind}/rotate", {}, streams=1)
        first = cpu_ms(s, lambda: put(s, f"transit/{verb}/{kind}", **body))
        yield f"transit {verb}, {kind} of {VERSIONS:,} versions", each_ms(s, f"transit/{verb}/{kind}", body), "ms"
        yield f"the first {verb} after a rotation", first, "ms"


def policies(s):
    for shape in "kv/a/appN/x", "kv/{{identity.entity.metadata.team}}/appN/*", "kv/+/appN/*":
        s.policy("large", "".join(f'path "{shape.replace("N", str(i))}" {{ capabilities = ["read"] }}\n' for i in range(RULES)))
        ann = person(s, "ann", "large")
        put(s, f"identity/entity/id/{ann['entity_id']}", metadata={"team": "a"})
        first = cpu_ms(s, lambda: get(s, "kv/a/app7/x", ann["client_token"]))
        yield f"kv read under {RULES:,} rules `{shape}`", each_ms(s, "kv/a/app7/x", token=ann["client_token"]), "ms"
    yield "the first kv read after that policy was written", first, "ms"
    tokens = [person(s, f"p{i}", "large")["client_token"] for i in range(PEOPLE)] * 10
    for who, by in (f"under it by {PEOPLE} entities in turn", tokens), ("by root", [s.root_token] * len(tokens)):
        yield f"kv read {who}, one request at a time", cpu_ms(s, lambda: [get(s, "kv/a/app7/x", t) for t in by]) / len(by), "ms"


def authority(s, **role):
    s.mount("pki", "pki")
    put(s, "pki/root/generate/internal", common_name="bench", key_type="ec")
    put(s, "pki/roles/r", allow_any_name=True, key_type="ec", ttl="1h", **role)


def revocations(s):
    def revoke_all():
        put(s, "sys/leases/revoke-prefix/pki", sync=True)
        get(s, "pki/crl")

    authority(s, generate_lease=True)
    repeat(s, LEASES, "pki/issue/r", {"common_name": "a"})
    yield f"`lease revoke -prefix` of {LEASES:,} certificates, and their CRL", cpu_ms(s, revoke_all), "ms"
    for _ in range(10):
        repeat(s, (REVOKED - LEASES) // 10, "pki/issue/r", {"common_name": "a"})
        revoke_all()
    serials = [put(s, "pki/issue/r", common_name="a").data["serial_number"] for _ in range(100)]
    yield (f"a revocation with {REVOKED:,} revoked",
           cpu_ms(s, lambda: [put(s, "pki/revoke", serial_number=n) for n in serials]) / len(serials), "ms")
    yield "the first CRL after revocations, which builds it", cpu_ms(s, lambda: get(s, "pki/crl")), "ms"
    size = len(get(s, "pki/crl").body) / 1e6
    yield f"that CRL again ({size:.1f} MB)", cpu_ms(s, lambda: [get(s, "pki/crl") for _ in range(20)]) / 20, "ms"


def beside(what, clients, requests, path, body, want="2xx"):
    def section(s):
        put(s, "sys/audit/file", type="file", options={"file_path": "discard"})
        put(s, "sys/auth/userpass", type="userpass")
        put(s, "auth/userpass/users/ann", password="x")
        s.mount("transit", "transit")
        put(s, "transit/keys/rsa", type="rsa-2048")
        load, times = h2load(s, path, body(), None, f"-c{clients}", f"-n{requests}"), []
        time.sleep(0.3)  # until all have shaken hands
        while not times or load.poll() is None:
            began = time.monotonic()
            get(s, "kv/a/app7/x")
            times.append((time.monotonic() - began) * 1000)
            time.sleep(0.002)
        finish(load, want)
        yield f"kv read latency (p99) while {clients} clients {what}", sorted(times)[len(times) * 99 // 100], "ms"
    return section


CROWDS = [beside("log in by password", CROWD, 128, "auth/userpass/login/ann", lambda: {"password": "x"}),
          beside("sign with RSA-2048", CROWD, 10_000, "transit/sign/rsa", lambda: {"input": INPUT}),
          beside("send logins of 1 MB in short strings", 2, 200, "auth/userpass/login/ann", lambda: {"a": ["a"] * 200_000}, "4xx"),
          beside("send logins of 16 MB in short strings", 2, 16, "auth/userpass/login/ann", lambda: {"a": ["a"] * 3_200_000}, "4xx")]


def own_mb(s):
    return memory(s.pid, "Anonymous") / 1e6


def short_lived(s, n):
    """Tokens of two seconds, each used once."""
    with s.new_client() as c:
        for _ in range(n):
            token = c.must(c.write("auth/token/create", ttl="2s", policies=["default"]), 200).auth["client_token"]
            c.must(c.read("auth/token/lookup-self", by=token), 200, 403)


def steady(s, seconds):
    """The most memory it took."""
    s.mount("transit", "transit")
    authority(s)
    loads = [h2load(s, path, body, None, "-c4", "-m4", f"--rps={rate / 4}", f"-D{seconds}") for rate, path, body in (
        (1000, "kv/a/app7/x", None), (600, "transit/encrypt/k", {"plaintext": INPUT}),
        (8, "kv/large", {"value": "x" * 60_000}), (8, "pki/issue/r", {"common_name": "a"}))]
    most = 0
    while loads[0].poll() is None:
        short_lived(s, 13)
        most = max(most, own_mb(s))
        time.sleep(0.25 - time.monotonic() % 0.25)
    for load in loads:
        finish(load)
    return most


def burst(s):
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(short_lived, [s] * 8, [3000] * 8))
    return own_mb(s)


def and_after(work, *args):
    with fresh() as s:
        most = work(s, *args)
        time.sleep(REST_S)
        return most, own_mb(s)


def run(sections):
    for section in sections:
        with fresh() as s:
            yield from section(s)


def rows(soak_s):
    yield from run(CROWDS)  # these alone are wall times, so nothing runs beside them
    with ThreadPoolExecutor() as pool:
        soaked, burst_over = pool.submit(and_after, steady, soak_s), pool.submit(and_after, burst)
        yield from run([revocations, groups, keys, policies])
        yield f"memory under {soak_s} s of steady load, at most", soaked.result()[0], "MB"
        yield "a minute after that load", soaked.result()[1], "MB"
        yield "memory after a burst of 24,000 tokens", burst_over.result()[0], "MB"
        yield "a minute after that burst", burst_over.result()[1], "MB"


def table(soak_s):
    lines = [f"Machine: {machine()}; over TLS.", "",
             "| | stead |", "|---|--:|"]
    for text, value, unit in rows(soak_s):
        say(f"{text}: {number(value, unit)}")
        lines.append(f"| {text} | {number(value, unit)} |")
    return "\n".join(lines) + "\n"
