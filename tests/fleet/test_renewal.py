"""A renewal of a certificate that meets the start or the stop of its service."""
import pytest

from harness.fleet import found, wait_ready
from harness.machines import Machines

pytestmark = pytest.mark.slow
FILE = "/etc/stead/pki/vault.pem"


@pytest.fixture(scope="module")
def b():
    with Machines() as machines:
        _, _, second = found(machines, servers="ab", workers="", options=["--services none"])
        yield second


def test_a_vault_that_is_still_starting_gets_its_renewed_certificate(b):
    b.sh("""printf '%s\\n' [Service] 'ExecStartPost=sh -c "until test -e /run/go; do sleep 0.1; done"' |
        install -D -m 644 /dev/stdin /run/systemd/system/stead-vault.service.d/slow.conf
        systemctl daemon-reload; systemctl restart --no-block stead-vault""")
    b.until("systemctl show -p SubState stead-vault | grep start-post")
    b.sh(f"rm {FILE}")
    renewed = b.until(f"openssl x509 -noout -serial -in {FILE}")
    b.sh("touch /run/go")
    b.until(f"openssl s_client -connect 127.0.0.1:8200 </dev/null | openssl x509 -noout -serial | grep {renewed}")


def test_a_vault_that_is_being_stopped_is_not_started_again(b):
    wait_ready(b)
    b.sh("""printf '%s\\n' [Service] 'ExecStop=sh -c "until test -e /run/end; do sleep 0.1; done"' |
        install -D -m 644 /dev/stdin /run/systemd/system/stead-vault.service.d/slow.conf
        systemctl daemon-reload; systemctl stop --no-block stead-vault""")
    b.until("systemctl show -p ActiveState stead-vault | grep deactivating")
    b.sh(f"rm {FILE}")
    b.until(f"test -e {FILE}")
    # The agent holds this lock until it has dealt with the service.
    assert b.sh("flock /run/stead-fleet/certificates.lock systemctl list-jobs --no-legend stead-vault.service").split()[2:3] == ["stop"]
    b.sh("touch /run/end")
