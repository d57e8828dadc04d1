"""What throw-away fleets have stored still opens. Each had the server `a` at 10.0.0.1, and the key /shared/k.

server-v1.tar.xz has the files of a server of release 0.3, with a backup. backup-v2.tar.xz is a backup of a trusted fleet whose vault is on
Raft. Its worker `w` ran a pod, booted a kernel that the policy lacked, and left. Its last policy acknowledges that boot.

kubernetes-server-v1.tar.xz and worker-v1.tar.xz have the files of `a`, with a backup, and of the worker `w` at 10.0.0.2. Their fleet ran
Kubernetes 1.34, with the Secret `kept` and a pod that was logged in to vault. Here Kubernetes' programs only fail.
"""
import base64
import hashlib
import json
import lzma
import pathlib
import shutil
import subprocess
import tarfile
import time

import grpc
import pytest
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.kdf.hkdf import HKDF, HKDFExpand
from google.protobuf import empty_pb2, unknown_fields, wrappers_pb2

from harness.calendar import Calendar
from harness.fleet import machines_with_tpms, refusal, wait_ready
from harness.machines import Machines
from harness.ring import program
from test_enable_kubernetes import FAILING_KUBERNETES

HERE = pathlib.Path(__file__).parent
SAVED_S = 1799216100  # The fleets without Kubernetes were saved a few minutes before this time.
CHUNK = 65536

KEYS_0_3 = "LUqmt1tleC3rmmLf1mUyOD7LOQtQY3XOAIVvqsR+FpM+\nLAyU0C7qMvl6EywTi6Bm3Ee0L5j8bCpZezkrhqzXlOki\nbIrVBIQWuU0+XIOYhHrbNNTUug5b27a6Q22VAdcqU6eE"
TOKEN_0_3 = "hvs.ei3iMmXPKKaUrDM9gjLOGIAM"
BACKUP_0_3 = "var/backups/stead/stead-e1a54f23acc9-a-20270106T061151Z.tar"

TRUSTED_KEYS = "bbw68PFAZTSsu5KwfDzUSza4Jn8digoUp81RBW9AQ8zK\nJomTPvdJH4pe2Kk3K0UaPS0axGE2G09EL4NLGmwebSex\nifwxS85h7YJ/mUsw9Gg9dsTqG/bgi1SzKCkLfSeG5OxQ"
TRUSTED_TOKEN = "hvs.HIr2RLo5InH4IqXdZoRh1KeG"
BACKUP_KEY = "5e" * 32

KUBERNETES_SAVED_S = 1799418300
KUBERNETES_KEYS = "2FaWoNv6N0Ocs/T5k2mEeJmICEPwO2JgyMemgM7obRP7\nU8ldxMR+5WTwV6pYkUVCbaAyjRrG+TnTx0n1XI+EH2Qc\nwVZPgEqcQ8uQ3TtpXqHYdc3miJZzKIv3a7Bnx3jUg74S"
KUBERNETES_BACKUP = "var/backups/stead/stead-08db80b5fa48-a-20270108T142003Z.tar"
POD_TOKEN = "hvs.Vg90YFYBu8sb5i6GAMCrTOitNmjdgkS"


def stead(directory, *words):
    done = subprocess.run([program("stead"), *words], cwd=directory, env={"TMPDIR": str(directory)}, capture_output=True, text=True, timeout=60)
    assert done.returncode == 0, done
    return done.stdout


def store_encrypted_backup(directory):
    """An encrypted file cannot be compressed, so the sample is its plaintext. The digest is that of the file which `stead backup` wrote."""
    plain = lzma.decompress((HERE / "backup-v2.tar.xz").read_bytes())
    salt = bytes.fromhex("e8c4e271e54eb66bc8624e7b5d15e680bbe5c4082275136acc82c74803b5a463")
    derived = HKDF(hashes.SHA256(), 48, salt, b"stead-backup-enc").derive(bytes.fromhex(BACKUP_KEY))
    file = b"stead-backup-enc\1" + salt + derived[32:]
    for number, at in enumerate(range(0, len(plain), CHUNK)):
        file += AESGCM(derived[:32]).encrypt(number.to_bytes(12, "big"), plain[at:at + CHUNK], None)
    assert hashlib.sha256(file).hexdigest() == "d7bf8341ab48e7f14638d26c3fd396688d8edc49a996348501e73610faccf379"
    (directory / "backup.tar.enc").write_bytes(file)
    (directory / "backup.key").write_text(BACKUP_KEY)


def go_back_in_time(machine, saved_s=SAVED_S):
    """The samples' certificates are valid at that date."""
    calendar = Calendar()
    calendar.ahead_s = saved_s - int(time.time())
    calendar.add_with_backups(machine)


def check_fleet_of_0_3(a):
    wait_ready(a)
    assert a.sh("stead etcdctl get --print-value-only /shared/k") == "saved"
    assert a.sh(f"VAULT_TOKEN={TOKEN_0_3} stead vault kv get -field=password secret/shared/db") == "saved"
    assert "the fleet e1a54f23acc9 " in a.sh("stead backup --verify $(stead backup)")


def check_history(report):
    machines = {machine["id"]: machine for machine in report["machines"]}
    a, w = machines["a.9573783ea156"], machines["w.faef00410289"]
    assert (a["problems"], a["vault_last"], w["problems"], w["ended"]) == ([], 96, [], "2027-01-06T06:14:41Z")
    assert [boot["release"] for boot in w["boots"]] == ["one", "", "one"] and "(boot 3, anchor 3)" in w["acknowledged"][0]
    assert [(event["name"], event["proven"]) for event in w["events"] if event["kind"] == "start"] == [("example.com/app:1.0", True)]


def read_secret(server, key):
    """Decrypts a Secret as the API server does with version 2 of the KMS API. The server's agent decrypts the seed."""
    stored = base64.b64decode(json.loads(server.sh(f"stead etcdctl get -w json {key}"))["kvs"][0]["value"])
    message = empty_pb2.Empty.FromString(stored.removeprefix(b"k8s:enc:kms:v2:vault:"))
    fields = {field.field_number: field.data for field in unknown_fields.UnknownFieldSet(message)}
    data, encrypted_seed = fields[1], fields[3]
    with grpc.insecure_channel(f"unix:{server.network().removesuffix('ns/net')}root/run/stead-kms/kms.sock") as channel:
        decrypt = channel.unary_unary("/v2.KeyManagementService/Decrypt", response_deserializer=wrappers_pb2.BytesValue.FromString)
        seed = decrypt(wrappers_pb2.BytesValue(value=encrypted_seed).SerializeToString(), timeout=60).value
    return AESGCM(HKDFExpand(hashes.SHA256(), 32, data[:32]).derive(seed)).decrypt(data[32:44], data[44:], key.encode())


def check_fleet_with_kubernetes(a):
    assert a.until("stead etcdctl get --print-value-only /shared/k") == "saved"
    assert a.until(f"VAULT_TOKEN={POD_TOKEN} stead vault kv get -field=word secret/kubernetes/default/keys") == "saved"
    assert b"saved-in-a-secret" in read_secret(a, "/stead/kubernetes/secrets/default/kept")


def check_renewal(machine):
    """The agent gets a certificate from each of the two CAs."""
    for identity, ca in ("client", "ca"), ("kubelet", "kube-ca"):
        machine.sh(f"rm /etc/stead/pki/{identity}.pem")
        machine.until(f"test -e /etc/stead/pki/{identity}.pem")
        machine.sh(f"cd /etc/stead/pki; openssl verify -no_check_time -CAfile {ca}.pem {identity}.pem")


def test_a_release_that_0_3_has_described_is_verified(tmp_path):
    """Its images are a few words of text."""
    subprocess.run(["tar", "-xf", HERE / "release-v1.tar.xz", "-C", tmp_path], check=True)
    assert stead(tmp_path, "update", "verify", ".", "--key", "key.pem").startswith("The release '2027.1' has the manifest 2d112a85372d")


def test_an_encrypted_backup_of_format_2_is_complete(tmp_path):
    store_encrypted_backup(tmp_path)
    said = stead(tmp_path, "backup", "--verify", "backup.tar.enc", "--key-file", "backup.key")
    assert "is complete: the fleet 8d01a4074d7b at revision 34, saved by a on 2027-01-06 06:14:43 UTC" in said


def test_a_ledger_of_format_1_passes_the_audit(tmp_path):
    """The audit verifies the last policy's signature, which also covers its images, release keys and planned boots."""
    store_encrypted_backup(tmp_path)
    stead(tmp_path, "backup", "--verify", "backup.tar.enc", "--key-file", "backup.key", "--extract", "out")
    subprocess.run(["tar", "-xf", "out/logs.tar.gz"], cwd=tmp_path, check=True)
    report = json.loads(stead(tmp_path, "trust", "audit", "--json", "--max-age=876000h", "."))
    assert report["passed"] and report["ledger"] == 8
    check_history(report)


@pytest.mark.slow
def test_a_server_of_release_0_3_goes_on_with_its_files():
    with Machines() as machines:
        a = machines.boot("a", servers=False)
        go_back_in_time(a)
        shutil.copy(HERE / "server-v1.tar.xz", a.root / "root")
        a.sh("tar -xf /root/server-v1.tar.xz -C /")
        a.reboot()
        a.until("stead status | grep sealed")
        a.sh("stead unseal", stdin=KEYS_0_3)
        assert "on a, 157 kB" in a.until("stead status | grep 'last backup'")
        check_fleet_of_0_3(a)


@pytest.mark.slow
def test_a_backup_of_release_0_3_is_restored():
    with Machines() as machines, tarfile.open(HERE / "server-v1.tar.xz") as sample:
        a = machines.boot("a")
        go_back_in_time(a)
        (a.root / "root/backup.tar").write_bytes(sample.extractfile(BACKUP_0_3).read())
        a.sh("stead restore /root/backup.tar", stdin=KEYS_0_3)
        assert (a.root / "etc/stead/pki/ca.pem").read_bytes() == sample.extractfile("etc/stead/pki/ca.pem").read()
        check_fleet_of_0_3(a)


@pytest.mark.slow
def test_an_encrypted_backup_of_format_2_is_restored_with_its_history():
    with machines_with_tpms("a", certified=False) as (a,):
        a.tpm.path.chmod(0o666)
        go_back_in_time(a)
        store_encrypted_backup(a.root / "root")
        assert "trust policy, with the serial 3" in a.sh("stead restore /root/backup.tar.enc --key-file /root/backup.key", stdin=TRUSTED_KEYS)
        assert a.sh("stead etcdctl get --print-value-only /shared/k") == "saved"
        assert a.sh(f"VAULT_TOKEN={TRUSTED_TOKEN} stead vault kv get -field=value stead/config/backup-key") == BACKUP_KEY
        # The audit fails, because the policy does not list this machine's TPM.
        check_history(json.loads(a.sh("stead trust audit --refresh --json", status=1)))


@pytest.fixture(scope="module")
def fleet_with_kubernetes():
    with Machines() as machines:
        a, w = machines.boot_all("a", "w", servers=False)
        for machine, name in (a, "kubernetes-server-v1"), (w, "worker-v1"):
            go_back_in_time(machine, KUBERNETES_SAVED_S)
            shutil.copy(HERE / f"{name}.tar.xz", machine.root / "root")
            machine.sh(f"{FAILING_KUBERNETES} tar -xf /root/{name}.tar.xz -C /")
            machine.reboot()
        a.until("stead status | grep sealed")
        a.sh("stead unseal", stdin=KUBERNETES_KEYS)
        yield a, w


@pytest.mark.slow
def test_a_server_with_kubernetes_goes_on_with_its_files(fleet_with_kubernetes):
    a, _ = fleet_with_kubernetes
    check_fleet_with_kubernetes(a)
    assert a.sh("stead config get --role worker locksmith.REBOOT_STRATEGY") == "off"
    assert "on a, 891 kB" in a.until("stead status | grep 'last backup'")
    check_renewal(a)
    assert "the fleet 08db80b5fa48 " in a.sh("stead backup --verify $(stead backup)")


@pytest.mark.slow
def test_a_worker_goes_on_with_its_files(fleet_with_kubernetes):
    _, w = fleet_with_kubernetes
    assert w.until("stead etcdctl get --print-value-only /shared/k") == "saved"
    w.until("stead vault login -method=cert -path=stead name=w")
    assert w.sh("stead vault kv get -field=password secret/shared/db") == "saved"
    assert w.until("grep FLANNEL_SUBNET /run/flannel/subnet.env") == "FLANNEL_SUBNET=10.244.1.1/24"
    w.until("for unit in stead-skydns stead-locksmithd stead-csi rkt-cri; do systemctl is-active $unit; done")
    check_renewal(w)


@pytest.mark.slow
def test_the_timers_backup_is_complete_although_it_may_not_replace_a_damaged_signing_key(fleet_with_kubernetes):
    """The agent is kept off, because it would replace the file."""
    a, _ = fleet_with_kubernetes
    key = "/etc/stead/pki/kube-accounts.pem"
    a.sh(f"""systemctl stop stead-fleet stead-backup.timer stead-backup; cp {key} /root/key; : >{key}
        systemctl start stead-backup; test ! -s {key}""")
    record = json.loads(a.sh("cat /var/lib/stead-fleet/backup.json"))
    a.sh(f"cp /root/key {key}; systemctl start stead-fleet")
    assert record["checked_file"] == record["file"]


@pytest.mark.slow
def test_a_backup_with_kubernetes_is_restored_up_to_the_api_server():
    with Machines() as machines, tarfile.open(HERE / "kubernetes-server-v1.tar.xz") as sample:
        a = machines.boot("a")
        go_back_in_time(a, KUBERNETES_SAVED_S)
        a.sh(FAILING_KUBERNETES)
        (a.root / "root/backup.tar").write_bytes(sample.extractfile(KUBERNETES_BACKUP).read())
        assert "stead restore: start stead-kube-apiserver" in refusal(a, "stead restore /root/backup.tar", stdin=KUBERNETES_KEYS)
        for name in "ca", "kube-ca", "kube-accounts", "kube-signer":
            path = f"etc/stead/pki/{name}.pem"
            assert (a.root / path).read_bytes() == sample.extractfile(path).read()
        check_fleet_with_kubernetes(a)
