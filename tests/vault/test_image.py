"""The image of ./dev image, in pods that have no network. tests/peers/test_peer_vault_helm.py runs it in Kubernetes."""
import json
import os
import subprocess

import pytest

from harness.own_images import build_images
from harness.rkt import Rkt, rkt_binary, why_no_pods

pytestmark = [pytest.mark.slow, pytest.mark.no_sanitizer(reason="images are made of a build without sanitizers")]
SERVE = """export VAULT_ADDR=http://127.0.0.1:8200
docker-entrypoint.sh server $FLAGS >/tmp/log 2>&1 &
until grep -q "$READY" /tmp/log; do kill -0 $! || { cat /tmp/log; exit 1; }; sleep 0.1; done
"""


@pytest.fixture(scope="module")
def archive(tmp_path_factory):
    return build_images(tmp_path_factory.mktemp("images"), "vault") / "vault.tar"


@pytest.fixture(scope="module")
def run(archive):
    if reason := why_no_pods() or (not os.path.exists(rkt_binary()) and "rkt is not built"):
        pytest.skip(reason)
    with Rkt() as rkt:
        image = rkt("fetch", "--insecure-options=image", f"oci:{archive}").out.strip()

        def run(*words, flags=(), **env):
            return rkt("run", "--net=none", *(f"--set-env={name}={value}" for name, value in env.items()), image, *flags, "--", *words).out
        yield run


def test_the_same_build_gives_the_same_bytes(archive, tmp_path):
    build_images(tmp_path, "vault", umask=0o077, cwd="/", env=dict(os.environ, TZ="Asia/Tokyo"))
    assert subprocess.run(["cmp", archive, tmp_path / "vault.tar"]).returncode == 0


@pytest.mark.parametrize("kind", ["oci-archive", "docker-archive"])
def test_skopeo_reads_both_formats(archive, tmp_path, kind):
    subprocess.run(["skopeo", "--insecure-policy", "copy", f"{kind}:{archive}", f"dir:{tmp_path}"], check=True)


@pytest.mark.parametrize("words, said", [
    ("version", "Vault v"), ("-version", "Vault v"), ("vault version", "Vault v"), ("id vault", "uid=100(vault) gid=1000(vault)"),
    ("agent -help", "Usage: vault agent"), ("patch -output-curl-string a b=c", "PATCH"), ("pkill --version", "procps"),
    ("ls /usr/share/doc/libc6", "copyright"), ("tail -n1 /usr/lib/ssl/cert.pem", "END CERTIFICATE"),
    ("gpg --version", "GnuPG"), ("env TZ=Asia/Tokyo date +%Z", "JST"), ("nohup pgrep --version", "procps"),
])
def test_the_entry_point_runs_a_command_of_vault_or_a_program(run, words, said):
    assert said in run(*words.split())


def test_the_entry_point_finds_the_agent_without_root(run):
    assert "Usage: vault agent" in run("agent", "-help", flags=["--user=100", "--group=1000"])


def test_the_dev_server_listens_everywhere_with_the_given_token(run):
    said = run("sh", "-ec", SERVE + "VAULT_TOKEN=given vault kv put secret/a b=c; cat /tmp/log",
               FLAGS="-dev", READY="Root Token", VAULT_DEV_ROOT_TOKEN_ID="given")
    assert '"0.0.0.0:8200"' in said and "could not store" not in said


@pytest.mark.parametrize("more, skip, kept", [(",CAP_IPC_LOCK", "", "4000"), (",CAP_IPC_LOCK", "1", "0000"), ("", "", "0000")])
def test_the_server_is_configured_by_variables_and_keeps_only_ipc_lock(run, more, skip, kept):
    config = dict(storage=dict(raft=dict(path="/vault/file")), listener=dict(tcp=dict(tls_disable=True)))
    said = run("sh", "-ec", f"chown 0:0 /vault/file; {SERVE} vault operator init; cat /tmp/log /proc/$(pidof vault)/status",
               flags=[f"--caps-retain=CAP_CHOWN,CAP_SETUID,CAP_SETGID,CAP_DAC_OVERRIDE,CAP_KILL{more}"], READY="server started", SKIP_SETCAP=skip,
               VAULT_LOCAL_CONFIG=json.dumps(config), VAULT_REDIRECT_INTERFACE="lo", VAULT_CLUSTER_INTERFACE="lo")
    for text in "Api Address: http://127.0.0.1:8200", "Cluster Address: https://127.0.0.1:8201", "Uid:\t100\t100", f"CapEff:\t{kept:0>16}":
        assert text in said
