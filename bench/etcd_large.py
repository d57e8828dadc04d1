"""The parts of bench-etcd about large stores: how cost grows (scale), and who waits for whom (busy, lists, compact)."""
import contextlib
import itertools
import pathlib
import re
import subprocess
import time

import grpc

from common import BUILD, cpu_seconds, expect, h2load, meanwhile, memory, number, payload, program, say
from harness.api import message, op_put
from harness.cluster import Cluster
from harness.server import Server, metric

FOLDER = dict(key=b"bench/", range_end=b"bench0")  # what bench_fill writes
RANGE, PUT = "/etcdserverpb.KV/Range", "/etcdserverpb.KV/Put"
ROOMY = ["--quota-backend-bytes=8000000000"]
PATIENCE_S = 300
PAGE, PAGES = 500, 10
IDLE_S = 2
COMPACT_EVERY_S, COMPACTIONS = 2, 6
BUSY_VALUE_BYTES = 32  # three members with five million keys each share one disk
BUSY_S = 5
BUSY_LARGER = 5  # times --keys


def key(i):
    return b"bench/%012d" % i


def fill(server, keys, value_bytes=256, lease=0):
    program("fill", "--target", server.target, "--keys", keys, "--value-bytes", value_bytes, "--lease", lease)


def put_all(api, keys):
    for at in range(0, len(keys), 100):
        api.Txn(success=[op_put(k) for k in keys[at:at + 100]], timeout=PATIENCE_S)


@contextlib.contextmanager
def small_calls(server, *calls):
    """A client for each kind of call. Afterwards the dict has its (median, p99, longest) in ms, and how many failed."""
    waits = {}
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(subprocess.Popen(
            [BUILD / "bench/bench_latency", "--target", server.target, "--call", call, "--beside", "1"],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)) for call in calls]
        for client in clients:
            expect("bench_latency", client.stdout.readline(), "ready\n")
        yield waits
        for call, client in zip(calls, clients):
            median, _, p99, longest, failed = map(float, client.communicate("")[0].split())
            waits[call] = median / 1000, p99 / 1000, longest / 1000, int(failed)


# ---- rows of the first table ---------------------------------------------------------------------


def part_lists(server, args, folder):
    request = message("etcdserverpb.RangeRequest")(**FOLDER)
    for i in range(10):
        server.api.Put(key=key(i), value=b"z" * 1_000_000)
    expect("pairs", len(server.api.Range(request).kvs), 10)
    with small_calls(server, "put") as waits:
        rate = h2load(server.target, RANGE, payload(folder, "list", request), 1, 1, args.seconds)
    return {"lists": rate, "lists_put": waits["put"][0], "lists_put_p99": waits["put"][1]}


def part_compact(server, args, folder):
    def compact(api):
        time.sleep(COMPACT_EVERY_S)
        api.Compact(revision=api.Put(key=b"now").header.revision, timeout=PATIENCE_S)
    put = payload(folder, "overwrite", message("etcdserverpb.PutRequest")(key=key(0), value=b"x" * 256))
    with meanwhile(server, compact), small_calls(server, "range") as waits:
        rate = h2load(server.target, PUT, put, 16, 16, COMPACT_EVERY_S * COMPACTIONS)
    return {"compact_rate": rate, "compact_file": server.api.Status().dbSize / 1e6, "compact_read": waits["range"][1]}


def remove_all(server, n, lease=0):
    """Until all work for it is done: upstream may tell of a timeout before, and stead responds before."""
    api = server.api
    try:
        if lease:
            api.LeaseRevoke(ID=lease, timeout=PATIENCE_S)
        else:
            expect("deleted", api.DeleteRange(key=key(0), range_end=key(n), timeout=PATIENCE_S).deleted, n)
    except grpc.RpcError as e:
        say(f"the delete of {n:,} keys: {e.details()}")
    deadline = time.monotonic() + PATIENCE_S
    while api.Range(key=key(0), serializable=True, timeout=PATIENCE_S).count or metric(server, "stead_delete_tombstones_left", 0):
        if time.monotonic() > deadline:
            raise SystemExit(f"the delete of {n:,} keys does not end")
        time.sleep(0.1)


def delete_waits(writer, server, keys, lease=0):
    """The seconds that a large delete takes in all, and the longest put or linearizable read meanwhile in ms."""
    if lease:
        writer.api.LeaseGrant(ID=lease, TTL=3600)
    fill(writer, keys, BUSY_VALUE_BYTES, lease)
    expect("keys", server.api.Range(key=key(0), range_end=key(keys), count_only=True, timeout=PATIENCE_S).count, keys)
    with small_calls(server, "range", "put") as waits:
        began = time.monotonic()
        remove_all(server, keys, lease)
        seconds = time.monotonic() - began
    return seconds, max(wait[2] for wait in waits.values())


def part_deletes(server, args, folder):
    return dict(zip(("delete", "delete_wait", "revoke", "revoke_wait"),
                    (*delete_waits(server, server, args.keys), *delete_waits(server, server, args.keys, lease=1))))


# ---- scale: each function gets a fresh server and a size, and yields (row, unit, figure) -----------


def cpu_ms(server, call, **fields):
    """The server's time for it, and its answer."""
    before = cpu_seconds(server.pid)
    answer = call(**fields)
    return (cpu_seconds(server.pid) - before) * 1000, answer


def scale_folder(server, n, args):
    api = server.api
    fill(server, n)
    time.sleep(1)  # what the fill has left to do is not the first read's
    pages = [cpu_ms(server, api.Range, **{**FOLDER, "key": key(i * PAGE % n)}, limit=PAGE)[0] for i in range(PAGES)]
    yield f"a page of {PAGE}", "ms", sum(pages) / PAGES
    ms, counted = cpu_ms(server, api.Range, **{**FOLDER, "key": key(1)}, count_only=True)
    expect("count", counted.count, n - 1)
    yield "a count", "ms", ms
    yield "a hash", "ms", cpu_ms(server, api.HashKV, timeout=PATIENCE_S)[0]
    yield "deleting all keys", "ms", cpu_ms(server, remove_all, server=server, n=n)[0]
    time.sleep(IDLE_S)
    yield f"anonymous memory {IDLE_S} s after the delete", "MiB", memory(server.pid, "Anonymous") / 2**20


def scale_herd(server, n, args):
    history = args.keys // 10
    fill(server, history)

    def come_back():
        with server.api.watch() as watch:
            for i in range(n):
                watch.send(create_request=dict(key=key(history - 1 - i), start_revision=2))
            watch.events(n, PATIENCE_S)
    yield f"watchers catch up with {history:,} writes", "ms", cpu_ms(server, come_back)[0]


def scale_compaction(server, n, args):
    fill(server, n)
    fill(server, n)
    now = server.api.Status().header.revision
    yield "a compaction", "ms", cpu_ms(server, server.api.Compact, revision=now, physical=True, timeout=PATIENCE_S)[0]


def scale_long_keys(server, n, args):
    keys = [b"%01000d" % i for i in range(n)]
    yield "puts of keys of 1,000 bytes with a common prefix", "ms", cpu_ms(server, put_all, api=server.api, keys=keys)[0]


def scale_leases(server, n, args):
    def written():
        return int(re.search(r"^write_bytes: (\d+)", pathlib.Path(f"/proc/{server.pid}/io").read_text(), re.M)[1])
    for at in range(0, n, 100):
        for call in [server.api.future("LeaseGrant", TTL=3600) for _ in range(min(100, n - at))]:
            call.result()
    time.sleep(1)  # the grants reach the store's file
    before = written()
    time.sleep(IDLE_S)
    yield f"written to disk in {IDLE_S} idle seconds", "B", written() - before


# What grows, and by what --keys is divided for the largest size.
SCALES = [(scale_folder, "keys", 1), (scale_herd, "watchers", 100), (scale_compaction, "old versions", 10),
          (scale_long_keys, "keys", 100), (scale_leases, "leases", 100)]


def scale(binaries, version, args):
    """The lines of its table, and the panels of its plot."""
    rows = {}
    for measure, what, part in SCALES:
        sizes = tuple(max(args.keys // part // d, 1) for d in (100, 10, 1))
        for n, (name, binary) in itertools.product(sizes, binaries.items()):
            say(f"{name}: {measure.__name__}, {n:,} {what}")
            with Server(binary=binary, args=ROOMY) as server:
                for text, unit, figure in measure(server.start(), n, args):
                    rows.setdefault((text, unit, what, sizes), {}).setdefault(name, []).append(figure)
    lines = ["## How cost grows", "", "Times are CPU time of the server.", "",
             f"| | n | stead: n | 10 n | 100 n | etcd {version}: n | 10 n | 100 n |", "|---|---|" + "--:|" * 6]
    lines += [f"| {text} | {sizes[0]:,} {what} | " + " | ".join(number(v, unit) for v in f["ours"] + f["peer"]) + " |"
              for (text, unit, what, sizes), f in rows.items()]
    return lines, [(f"{text}, {unit}", what, sizes, f) for (text, unit, what, sizes), f in rows.items() if unit != "B"]


# ---- busy ----------------------------------------------------------------------------------------


def others(server):
    """One client with long reads of each kind, and one that pages, counts and deletes."""
    now = server.api.Status().header.revision
    queries = [dict(sort_target="MOD", sort_order="DESCEND", limit=10), dict(min_mod_revision=now),
               dict(revision=now // 2, limit=PAGE), dict(limit=150000)]
    scratch = [b"scratch/%d" % i for i in range(1000)]

    def read_long(api):
        for query in queries:
            api.raw(RANGE, message("etcdserverpb.RangeRequest")(**FOLDER, **query).SerializeToString(), PATIENCE_S)
        api.HashKV(timeout=PATIENCE_S)
        for _ in api.snapshot():
            pass

    def tidy(api):
        api.Range(**FOLDER, limit=PAGE, timeout=PATIENCE_S)
        api.Range(**FOLDER, count_only=True, timeout=PATIENCE_S)
        put_all(api, scratch)
        expect("deleted", api.DeleteRange(key=b"scratch/", range_end=b"scratch0", timeout=PATIENCE_S).deleted, len(scratch))
        time.sleep(0.05)
    return read_long, tidy


def busy_member(binary, members, keys, args):
    """Waits beside the others."""
    with Cluster(binaries=[binary] * members, args=ROOMY) as cluster:
        leader = cluster.start().wait_leader()
        server = cluster.followers()[0] if members > 1 else leader
        fill(leader, keys, BUSY_VALUE_BYTES)
        expect("keys", server.api.Range(**FOLDER, count_only=True, timeout=PATIENCE_S).count, keys)
        with small_calls(server, "range", "put") as mixed, meanwhile(server, *others(server)):
            time.sleep(BUSY_S)
        return mixed


def longest(wait):
    return number(wait[2], "ms") + (f", {wait[3]} failed" if wait[3] else "")


def busy(binaries, version, args):
    """The lines of its table."""
    lines = ["## Small calls while others list, count and delete", "",
             "| | keys | read: median | p99 | longest | put: median | p99 | longest |", "|---|" + "--:|" * 7]
    runs = [("ours", members, keys) for members in (1, 3) for keys in (args.keys, BUSY_LARGER * args.keys)]
    for name, members, keys in [*runs, ("peer", 1, args.keys)]:
        who = ("stead" if name == "ours" else f"etcd {version}") + (", one member" if members == 1 else ", a follower of three")
        say(f"{who}: busy, {keys:,} keys")
        mixed = busy_member(binaries[name], members, keys, args)
        cells = [cell for w in mixed.values() for cell in (number(w[0], "ms"), number(w[1], "ms"), longest(w))]
        lines.append(f"| {who} | {keys:,} | {' | '.join(cells)} |")
    return lines
