"""A machine whose etcd and vault have data, in a fleet that is unsealed by hand."""
import re

import pytest

from harness.fleet import Fleet, add_tls_host, refusal, wait_ready, wait_tls_host
from harness.machines import Machines

pytestmark = pytest.mark.slow


def test_a_single_node_becomes_the_first_server_with_its_data():
    with Machines() as machines:
        a, b = machines.boot_all("a", "b")
        for machine in a, b:
            machine.until("systemctl is-active stead-vault && stead etcdctl put k mine")
        key, token = a.until("""set -o pipefail; export VAULT_ADDR=http://127.0.0.1:8200
            stead vault operator init -key-shares=1 -key-threshold=1 | sed -n 's/^Unseal Key 1: //p; s/^Initial Root Token: //p'""").split()
        a.sh(f"""export VAULT_ADDR=http://127.0.0.1:8200 VAULT_TOKEN={token}
            stead vault operator unseal {key}; stead vault secrets enable -path=secret kv
            for name in s shared/s machines/a/s machines/b/s; do stead vault write secret/$name text=mine; done
            stead etcdctl user add root:secret; stead etcdctl auth enable; echo 'quota-backend-bytes: 123456789' >>/etc/stead/etcd.yaml""")
        assert "ETCDCTL_USER" in refusal(a, "stead init")
        assert "VAULT_TOKEN" in refusal(a, "ETCDCTL_USER=root:secret stead init")
        init = f"ETCDCTL_USER=root:secret VAULT_TOKEN={token} stead init"
        assert "has its unseal keys already" in refusal(a, f"{init} --key-shares 5")
        a.sh("""stead etcdctl --user root:secret put /coreos.com/network/config '{"network": "10.50.0.0/16"}'""")
        assert "has the network 10.50.0.0/16" in refusal(a, f"{init} --pod-network 10.60.0.0/16")
        assert "the network 10.50.0.0/16" in a.sh(f"{init} --dry-run")
        a.sh("test ! -e /var/lib/stead-fleet")

        fleet = Fleet(a, "--services vulcand --manual-unseal", env=f"ETCDCTL_USER=root:secret VAULT_TOKEN={token}", stdin=key)
        fleet.keys, fleet.root_token = [key], token
        add_tls_host(a)
        assert "without a scheme or a port" in refusal(b, fleet.join_line["server"].replace(a.address, f"{a.address}:2390"))
        assert "--set-data-aside" in refusal(b, fleet.join_line["server"])
        assert "sealed until" in b.sh(fleet.join_line["server"] + " --set-data-aside")
        wait_tls_host(b)
        # The command waits for a vault that is slow, as one is after a boot.
        b.sh("systemctl kill -s STOP stead-vault; systemd-run sh -c 'sleep 6; systemctl kill -s CONT stead-vault'")
        assert "b: unsealed" in fleet.unseal(a)
        wait_ready(b)
        assert b.sh("stead etcdctl get --print-value-only k") == fleet.vault(b, "read -field=text secret/s") == "mine"
        b.until("stead vault login -method=cert -path=stead name=b")
        for name in "shared/s", "machines/b/s":
            assert b.sh(f"stead vault kv get -field=text secret/{name}") == "mine"
        for name in "s", "machines/a/s":
            assert "permission denied" in refusal(b, f"stead vault kv get secret/{name}")
        assert '"dbSizeQuota":123456789' in a.sh("stead etcdctl endpoint status -w json")
        assert '"dbSizeQuota":123456789' in b.sh("stead etcdctl --endpoints https://127.0.0.1:2379 endpoint status -w json")
        assert "No value" in refusal(a, f"VAULT_TOKEN={token} stead vault read stead/unseal")

        # b has begun to leave, and a's agent is not there to complete that.
        a.sh("""systemctl stop stead-fleet; key=/stead/fleet/machines/b
            stead etcdctl get --print-value-only $key | sed 's/"removing":false/"removing":true/' | stead etcdctl put $key""")
        assert "b is being removed itself" in refusal(b, "stead remove --force a")


def test_keys_are_checked_when_the_command_is_typed_again_and_vault_is_unsealed():
    with Machines() as machines:
        a = machines.boot("a")
        key, token = a.until("""set -o pipefail; export VAULT_ADDR=http://127.0.0.1:8200
            stead vault operator init -key-shares=1 -key-threshold=1 | sed -n 's/^Unseal Key 1: //p; s/^Initial Root Token: //p'""").split()
        vault = f"VAULT_ADDR=http://127.0.0.1:8200 VAULT_TOKEN={token} stead vault"
        # The mount is in the way of the fleet's own, so the command fails after it has unsealed vault.
        a.sh(f"{vault} operator unseal {key}; {vault} secrets enable -path=stead-pki/mine kv")
        init = f"VAULT_TOKEN={token} stead init --services=none"
        assert "existing mount" in refusal(a, f"echo {key} | {init}")
        a.sh(f"VAULT_TOKEN={token} stead vault secrets disable stead-pki/mine")
        assert "vault has refused the keys" in refusal(a, f"openssl rand -base64 32 | {init}")
        a.sh(init, stdin=key)
        wait_ready(a)


@pytest.mark.parametrize("storage", ["etcd", "raft"])
def test_the_advice_for_keys_that_were_never_shown_leads_to_a_fleet(storage):
    with Machines() as machines:
        a, init = machines.boot("a"), f"stead init --services=none --vault-storage={storage}"
        # Without the file, this is the state in which a SIGKILL just after vault's initialization leaves the machine.
        assert "print vault's keys" in refusal(a, f"{init} >/dev/full")
        a.sh("rm /run/stead-fleet/init.json")
        command, directory = re.search(r"type '(systemctl .*)'(?: and move the contents of (.*) aside)?\. Then", refusal(a, init)).groups()
        a.sh(command)
        if storage == "raft":
            a.sh(f"mkdir /root/aside; mv {directory}/* /root/aside")
        assert "Unseal Key 5" in a.sh(init)
        wait_ready(a)
