"""`stead backup` and `stead restore`. backup-v1.tar.gz is a backup of a throw-away fleet, in the first version of the format."""
import concurrent.futures
import gzip
import hashlib
import io
import json
import pathlib
import re
import subprocess
import tarfile

import pytest

from harness.fleet import RAISE_ALARM, found, refusal, voters, wait_ready
from harness.machines import Machines
from harness.ring import program

SAMPLE = gzip.decompress((pathlib.Path(__file__).parent / "backup-v1.tar.gz").read_bytes())
TROUBLESHOOTING = pathlib.Path(__file__).parents[2] / "docs/guides/troubleshooting.md"
RECORD = "/var/lib/stead-fleet/backup.json"
AS_ADA = "setpriv --reuid=1234 --regid=1234 --clear-groups env -C /home/ada HOME=/home/ada"


def flipped(data, at):
    return data[:at] + bytes([data[at] ^ 1]) + data[at + 1:]


def repacked(name, change, more=()):
    """The sample with one file changed and more added, and with checksums that match."""
    with tarfile.open(fileobj=io.BytesIO(SAMPLE)) as tar:
        files = {m.name: tar.extractfile(m).read() for m in tar if m.name != "SHA256SUMS"}
    files[name] = change(files[name])
    files.update(more)
    files["SHA256SUMS"] = "".join(f"{hashlib.sha256(data).hexdigest()}  {n}\n" for n, data in files.items()).encode()
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w", format=tarfile.USTAR_FORMAT) as tar:
        for n, data in files.items():
            info = tarfile.TarInfo(n)
            info.size = len(data)
            tar.addfile(info, io.BytesIO(data))
    return out.getvalue()


def with_vault(snapshot):
    return repacked("backup.json", lambda text: text.replace(b'"etcd"', b'"raft"'), {"vault.snap": snapshot})


FILES = {
    "sample": (SAMPLE, 0, "is complete: the fleet 4ceaba2b4d36 at revision 33, saved by a on 2026-12-27 13:52:26 UTC"),
    "repacked": (repacked("etcd.db", bytes), 0, "is complete"),
    "empty": (b"", 1, "no file of 'stead backup'"),
    "compressed": (gzip.compress(SAMPLE), 1, "no file of 'stead backup'"),
    "cut in the manifest": (SAMPLE[:600], 1, "cut short"),
    "cut in the snapshot": (SAMPLE[:70000], 1, "cut short"),
    "last byte missing": (SAMPLE[:-1], 1, "cut short"),
    "changed manifest": (flipped(SAMPLE, SAMPLE.index(b"4ceaba2b4d36")), 1, "checksum does not match"),
    "changed header": (flipped(SAMPLE, SAMPLE.index(b"etcd.db") + 130), 1, "where etcd.db should begin"),
    "changed snapshot": (flipped(SAMPLE, 70000), 1, "checksum does not match"),
    "snapshot damaged before it was packed": (repacked("etcd.db", lambda db: flipped(db, 70000)), 1, "etcdutl"),
    "snapshot without its checksum": (repacked("etcd.db", lambda db: db[:-32]), 1, "etcdutl"),
    "other revision": (repacked("backup.json", lambda text: text.replace(b'"revision":33', b'"revision":34')), 1, "another revision"),
    "no snapshot of vault": (repacked("backup.json", lambda text: text.replace(b'"etcd"', b'"raft"')), 1, "vault.snap should begin"),
    "vault's snapshot": (with_vault(gzip.compress(SAMPLE)), 0, "is complete"),
    "vault's snapshot is cut": (with_vault(gzip.compress(SAMPLE)[:-1]), 1, "vault's snapshot is damaged"),
    "vault's snapshot is changed": (with_vault(flipped(gzip.compress(SAMPLE), 9000)), 1, "vault's snapshot is damaged"),
    "vault's snapshot is empty": (with_vault(b""), 1, "vault's snapshot is damaged"),
    "vault's snapshot is a text": (with_vault(b"denied"), 1, "vault's snapshot is damaged"),
    "newer format": (repacked("backup.json", lambda text: text.replace(b'"version":1', b'"version":3')), 1, "newer release"),
    "huge manifest": (repacked("backup.json", lambda text: text + b" " * 300000), 1, "too large"),
}


@pytest.mark.parametrize("case", FILES)
def test_verify(tmp_path, case):
    data, status, words = FILES[case]
    (tmp_path / "file").write_bytes(data)
    done = subprocess.run([program("stead"), "backup", "--verify", "file"], cwd=tmp_path, env={"TMPDIR": str(tmp_path)},
                          capture_output=True, text=True, timeout=60)
    assert (done.returncode, words in done.stdout + done.stderr) == (status, True), done
    assert [path.name for path in tmp_path.iterdir()] == ["file"]


def revision(machine):
    return json.loads(machine.sh("stead etcdctl get /shared/k -w json"))["header"]["revision"]


def check_retention(a):
    assert a.sh("systemctl is-enabled stead-backup.timer; systemctl is-active stead-backup.timer").split() == ["enabled", "active"]
    first = a.sh("stead backup --dir /srv/b")
    stem = first[:-len("20270131T060000Z.tar")]
    older = [f"{stem}2020010{day}T000000Z.tar" for day in (1, 2, 3)]
    others = [f"{stem}29990101T000000Z.tar", f"{older[0]}.keep", f"{stem}b-20200101T000000Z.tar", "/srv/b/stead-0123-a-20200101T000000Z.tar"]
    a.sh(f"touch {' '.join(older + others)}")
    second = a.sh("stead backup --dir /srv/b --keep 3")
    assert sorted(a.sh("find /srv/b -mindepth 1").split()) == sorted([older[2], first, second, *others])
    assert a.sh(f"stat -c %a {second}") == "600"

    a.sh(f"mkdir /srv/full; mount -t tmpfs -o size=1m none /srv/full; cp {first} /srv/full")
    assert "make room" in refusal(a, "stead backup --dir /srv/full --keep 1")
    assert a.sh("ls -A /srv/full") == first.split("/")[-1]
    record = json.loads(a.sh(f"cat {RECORD}"))
    assert (record["file"], record["size"]) == (second, int(a.sh(f"stat -c %s {second}")))
    assert record["failed_s"] >= record["time_s"] and "make room" in record["error"]


def check_upgrade(fleet, a):
    """A lone server's vault is restarted only with keys that will unseal it."""
    before = a.sh("systemctl show -p MainPID stead-vault; systemctl show -p MainPID stead-fleet")
    for keys in [*fleet.keys[:2], "A" * 43 + "B"], fleet.keys[:1] * 3:
        assert "nothing was restarted" in refusal(a, "stead upgrade", stdin="\n".join(keys))
    assert a.sh("systemctl show -p MainPID stead-vault; systemctl show -p MainPID stead-fleet") == before
    tokens = fleet.vault(a, "list auth/token/accessors")
    assert "are healthy" in a.sh("stead upgrade --skip w", stdin="\n".join(fleet.keys))
    assert fleet.vault(a, "list auth/token/accessors") == tokens


def check_a_worker_that_has_not_followed(a, w):
    """The unit hold keeps the worker from saving the new roster."""
    a.sh("systemd-run -u rotate -p StandardError=file:/root/rotate stead rotate-ca")
    a.until("grep 'w does not know this server yet' /root/rotate")
    assert a.sh("systemctl stop rotate; grep -c BEGIN /etc/stead/pki/ca.pem") == "1"
    said = w.sh("cd /etc/stead/pki; cp ca.pem /root; openssl x509 -in machine.pem >ca.pem; stead doctor || true; cp /root/ca.pem .")
    assert "'stead remove w' on a server, and join again" in said
    w.sh("systemctl stop hold")


@pytest.mark.slow
def test_a_lost_fleet_is_restored_and_its_worker_comes_back():
    with Machines() as machines:
        fleet, a, w = found(machines, "a", "w", ["--services=skydns"])
        a.sh("stead etcdctl put /shared/k saved")
        fleet.vault(a, "kv put secret/shared/db password=saved")
        check_retention(a)
        check_upgrade(fleet, a)
        token = fleet.vault(a, "token create -field=token -display-name=ada -policy=stead-administrator")
        w.sh("install -d -o 1234 /home/ada")
        w.sh(f"{AS_ADA} {a.sh('stead login')} -", stdin=token)
        w.sh(f"{AS_ADA} stead etcdctl get /shared/k")
        assert "NOSPACE" in a.sh(RAISE_ALARM)
        a.sh("systemctl start stead-backup; stead etcdctl alarm disarm")
        record = json.loads(a.sh(f"cat {RECORD}"))
        assert sorted(record) == ["checked_file", "file", "size", "time_s"]
        backup, ca = (a.root / record["file"][1:]).read_bytes(), a.sh("cat /etc/stead/pki/ca.pem")
        assert b"PRIVATE KEY" not in backup
        a.sh("stead etcdctl put /shared/k lost")
        a.sh(f"VAULT_TOKEN={fleet.root_token} stead logout --person token-ada")
        seen, tokens = revision(w), fleet.vault(a, "list auth/token/accessors")
        assert "type this on a server" in refusal(w, "stead backup")
        assert "needs one that is in none" in refusal(a, f"stead restore {record['file']}")

        n = machines.boot("n")
        (n.root / "root/b").write_bytes(backup)
        assert "still responds at 10.0.0.1" in refusal(n, "stead restore --force /root/b")
        a.sh("systemctl stop stead-fleet")
        assert "an etcd still listens at 10.0.0.1" in refusal(n, "stead restore /root/b")
        n.sh("stead etcdctl put own data")
        assert "etcd has data" in refusal(n, "stead restore /root/b")

        a.destroy()
        a = machines.boot("a", a.address)
        (a.root / "root/b").write_bytes(backup)
        (a.root / "root/cut").write_bytes(backup[:-2000])
        (a.root / "root/other").write_bytes(SAMPLE)
        assert "cut short" in refusal(a, "stead restore /root/cut")
        assert "remove the old servers (a)" in a.sh("stead restore --dry-run /root/b")
        a.sh("test ! -e /etc/stead/pki; test ! -e /var/lib/stead-fleet")
        a.sh("echo quota-backend-bytes: 100000 >>/etc/stead/etcd.yaml")
        assert "fills its quota" in refusal(a, "stead restore /root/b")
        a.sh("sed -i s/bytes:.100000/\\&000/ /etc/stead/etcd.yaml")
        w.sh("systemd-run -u hold -p Type=notify -p NotifyAccess=all flock /run/stead-fleet/roster.lock sh -c 'systemd-notify --ready; sleep inf'")
        wrong = "\n".join([*fleet.keys[:2], "A" * 43 + "B"])
        assert "valid when the backup was made" in refusal(a, "stead restore /root/b", stdin=wrong)
        assert re.search("another backup|clock is behind", refusal(a, "stead restore /root/other"))
        assert "'stead restore' has not finished" in refusal(a, "stead init")
        assert "stead1-server-" in a.sh("stead restore /root/b 2>/root/progress || ! cat /root/progress", stdin="\n".join(fleet.keys[2:]))
        assert "audit log" not in a.sh("cat /root/progress")

        assert a.sh("test ! -e /var/lib/stead-fleet/ca-key.pem; cat /etc/stead/pki/ca.pem") == ca
        fleet.vault(a, re.search(r"logged token-ada out .* 'stead vault (.*)'", a.sh("cat /root/progress"))[1])
        assert fleet.vault(a, "list auth/token/accessors") == tokens
        assert len(re.findall(r"^client\.a\.", a.sh("stead etcdctl user list"), re.M)) == 1
        assert len(re.findall(r"^stead-machine-a\b", fleet.vault(a, "policy list"), re.M)) == 1
        assert "person:" not in a.sh("stead etcdctl user list")
        assert "was revoked" in refusal(w, f"{AS_ADA} stead token")
        assert "token has expired" in refusal(n, fleet.join_line["worker"])
        check_a_worker_that_has_not_followed(a, w)
        assert w.until("stead etcdctl get /shared/k --print-value-only") == "saved"
        assert revision(w) > seen
        assert "compacted" in refusal(w, f"stead etcdctl get /shared/k --rev {seen}")
        w.until("stead vault login -method=cert -path=stead name=w")
        assert w.sh("stead vault kv get -field=password secret/shared/db") == "saved"


@pytest.mark.slow
def test_a_fleet_with_a_full_etcd_revokes_and_is_mended_and_restored_as_the_messages_advise():
    with Machines() as machines:
        fleet, a = found(machines, "a", "", ["--services=none"])
        token = fleet.vault(a, "token create -field=token -policy=default")
        use_token, lacks = f"VAULT_TOKEN={token} stead vault token lookup", "lacks the latest revocations"
        a.sh("""stead config set etcd.quota-backend-bytes 17000000
            for i in $(seq 40); do head -c 500000 /dev/urandom | stead etcdctl put /stead/filler || break; done""")
        fleet.vault(a, f"token revoke {token}")
        assert "permission denied" in refusal(a, use_token)
        assert "vault-journal-" in a.sh("ls /var/lib/stead-vault")
        for command in "status", "doctor":
            assert "When etcd is full" in a.until(f"stead {command} | grep -A1 'PROBLEM.*vault reports: revocations wait'")
        made = a.run("stead", "backup")
        path = made.stdout.strip()
        assert lacks in made.stderr
        assert lacks in a.run("stead", "backup", "--verify", path).stderr
        assert lacks in a.run("stead", "backup", "--without-quorum").stderr
        backup = (a.root / path[1:]).read_bytes()

        a.sh(re.search(r"## When etcd is full.*?```sh(.*?)```", TROUBLESHOOTING.read_text(), re.S)[1])
        a.until("stead status")
        assert "permission denied" in refusal(a, use_token)
        assert "warning" not in a.sh('exec 2>&1; stead backup --verify "$(stead backup)"')

        a.destroy()
        n = machines.boot("n")
        (n.root / "root/b").write_bytes(backup)
        assert lacks in n.run("stead", "restore", "--dry-run", "/root/b").stderr
        store_quota = re.search("fills its quota.*'(stead config set .*) BYTES'", refusal(n, "stead restore /root/b"))[1]
        n.sh("sed -i '1i quota-backend-bytes: 50000000' /etc/stead/etcd.yaml")
        # This run gives up the journal, so the next finds no trace of it in etcd.
        assert re.search("revoke that again.*needs 3 unseal keys", refusal(n, "stead restore /root/b"), re.S)
        assert "Revoke them again" in n.sh("stead restore /root/b", stdin="\n".join(fleet.keys)).splitlines()[-1]
        n.sh(use_token)
        fleet.vault(n, f"token revoke {token}")
        assert "permission denied" in refusal(n, use_token)
        fleet.vault(n, "kv put secret/shared/db password=new")
        n.sh(f"{store_quota} 50000000")
        n.until("stead status")


@pytest.mark.slow
def test_the_survivor_of_three_servers_saves_and_restores_the_fleet():
    with Machines() as machines:
        fleet, a, b, c = found(machines, "abc", "", ["--services=none", "--vault-storage=raft"])
        a.sh("stead etcdctl put /shared/k newest")
        fleet.vault(a, "kv put secret/shared/db password=newest")
        assert "is complete" in c.sh('stead backup --verify "$(stead backup)"')
        a.destroy()
        b.destroy()
        c.sh("""cd "$(sed -n 's/^ *path *= "\\(.*\\)"/\\1/p' /etc/stead/vault.hcl)"
                echo '[{"id": "c", "address": "10.0.0.3:8201"}]' >raft/peers.json
                chmod 644 raft/peers.json
                systemctl restart stead-vault""")
        c.until("stead etcdctl endpoint status --endpoints https://127.0.0.1:2379 2>&1 | grep 'no leader'")
        with concurrent.futures.ThreadPoolExecutor() as pool:  # Both wait for the lost servers.
            refused = pool.submit(refusal, c, "stead backup")
            assert "c: unsealed" in fleet.unseal(c, status=1)
            assert "--without-quorum" in refused.result()
        file = c.sh("stead backup --without-quorum")
        c.sh("stead leave --local")
        output = c.sh(f"stead restore --name d {file}", stdin="\n".join(fleet.keys))

        assert voters(c) == ["d"]
        assert c.sh("stead etcdctl get --prefix --keys-only /stead/fleet/machines/") == "/stead/fleet/machines/d"
        assert not re.search(r"\.[abc]\.", c.sh("stead etcdctl user list"))
        assert json.loads(fleet.vault(c, "list -format=json auth/stead/certs")) == ["d", "server.d"]
        a = machines.boot("a", a.address)
        a.sh(re.search(r"stead join \S+ stead1-server-\S+", output)[0])
        wait_ready(a, c)
        assert a.sh("stead etcdctl get /shared/k --print-value-only") == "newest"
        assert fleet.vault(a, "kv get -field=password secret/shared/db") == "newest"
