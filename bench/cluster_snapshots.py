"""The part `snapshot` of bench-cluster: whole snapshots beside increments, for a member that is far behind and as backups."""
import concurrent.futures
import pathlib
import shutil
import subprocess
import time

from common import cpu_seconds, memory, number, payload, say
from harness.api import message, op_put
from harness.behind import SHORT_LOG, leader_and_learner, outrun_log, snapshots_sent

KEYS, VALUE = 1_000_000, b"y" * 256
LINE_BYTES_PER_S = 125_000_000  # 1 Gbit/s
PUTS_PER_S = 500
PATIENCE_S = 300

ROWS = [
    ("bytes", "bytes sent to the member", "MB"),
    ("time", "from the member's start until it has applied the snapshot", "s"),
    ("cpu", "CPU time of the leader meanwhile, with the puts", "s"),
    ("median", "a put at the leader meanwhile, median", "ms"),
    ("p99", "the same, 99th percentile", "ms"),
    ("worst", "the same, the longest", "ms"),
    ("leader_memory", "anonymous memory of the leader, at most", "MiB"),
    ("member_memory", "anonymous memory of the member, at most", "MiB"),
    ("backup_bytes", "bytes of a backup", "MB"),
    ("save", "`etcdctl snapshot save`; the increment with `--since FILE`", "s"),
    ("save_number", "the same with `--since REVISION`", "s"),
    ("restore", "`etcdutl snapshot restore`; for the increment, with the full snapshot", "s"),
]


def seconds_of(*command):
    began = time.monotonic()
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)
    return time.monotonic() - began


def puts_during(leader, work):
    """The figures of work(), and those of puts meanwhile, one at a time."""
    body = payload(leader.dir, "put", message("etcdserverpb.PutRequest")(key=b"beside", value=b"x"))
    log = leader.dir / "latencies"
    log.unlink(missing_ok=True)
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        working = pool.submit(work)
        while not working.done():
            seconds_of("h2load", "-c1", "-m1", "-n250", f"--rps={PUTS_PER_S}", f"--log-file={log}", "-d", body,
                       "-H", "content-type: application/grpc", "-H", "te: trailers", f"{leader.url}/etcdserverpb.KV/Put")
    ms = sorted(int(line.split()[2]) / 1000 for line in log.read_text().splitlines())
    return {**(working.result() or {}), "median": ms[len(ms) // 2], "p99": ms[len(ms) * 99 // 100], "worst": ms[-1]}


def catch_up(c, leader, far):
    def work():
        began, cpu, seen = time.monotonic(), cpu_seconds(leader.pid), []
        far.spawn()
        while "applied snapshot" not in far.fresh_log():
            if not far.alive() or time.monotonic() - began > PATIENCE_S:
                raise SystemExit(f"the member got no snapshot:\n{far.fresh_log()}")
            seen.append([memory(m.pid, "Anonymous") / 2**20 for m in (leader, far)])
            time.sleep(0.1)
        return {"time": time.monotonic() - began, "cpu": cpu_seconds(leader.pid) - cpu,
                "leader_memory": max(s[0] for s in seen), "member_memory": max(s[1] for s in seen)}

    outrun_log(leader)
    before = len(snapshots_sent(leader))
    figures = puts_during(leader, work)
    c.wait_equal(PATIENCE_S)
    return {**figures, "bytes": sum(size for size, _ in snapshots_sent(leader)[before:]) / 1e6}


def change_one_in_a_hundred(leader):
    for first in range(0, KEYS, 10_000):
        leader.api.txn(then=[op_put(b"bench/%012d" % i, VALUE) for i in range(first, first + 10_000, 100)])


def measure(binary, build):
    tools = pathlib.Path(binary).parent
    with leader_and_learner(binary, SHORT_LOG) as (c, leader, far):
        def save(path, *flags):
            return seconds_of(tools / "etcdctl", f"--endpoints={leader.url}", "snapshot", "save", path, *flags)

        def restore(*files):
            took = seconds_of(tools / "etcdutl", "snapshot", "restore", *files, "--data-dir", leader.dir / "restored")
            shutil.rmtree(leader.dir / "restored")
            return {"restore": took, "backup_bytes": files[-1].stat().st_size / 1e6}

        full, changes = leader.dir / "full", leader.dir / "changes"
        far.line.bytes_per_s = LINE_BYTES_PER_S
        seconds_of(build / "bench/bench_fill", "--target", leader.target, "--keys", str(KEYS))
        whole = catch_up(c, leader, far)
        calm = puts_during(leader, lambda: time.sleep(3))
        revision = c.wait_equal(PATIENCE_S)
        far.stop()
        whole["save"] = save(full)
        change_one_in_a_hundred(leader)
        increment = {"save": save(changes, f"--since={full}"), "save_number": save(leader.dir / "again", f"--since={revision}")}
        increment |= catch_up(c, leader, far)
        return whole | restore(full), increment | restore(full, changes), calm


def table(binary, build):
    """Measures once; Markdown."""
    say("snapshots")
    columns = measure(binary, build)
    lines = ["", f"Snapshots of {KEYS:,} keys of {len(VALUE)} bytes, of which 1 % changed; stead only, one run:", "",
             "| | full | increment | no snapshot |", "|---|--:|--:|--:|"]
    for key, text, unit in ROWS:
        lines.append(f"| {text} | " + " | ".join(number(c[key], unit) if key in c else "" for c in columns) + " |")
    return "\n".join(lines) + "\n"
