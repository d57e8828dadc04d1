"""A renewal of a certificate that meets the start of its service."""
import pytest

from harness.fleet import found
from harness.machines import Machines

FILE = "/etc/stead/pki/vault.pem"


@pytest.mark.slow
def test_a_vault_that_is_still_starting_gets_its_renewed_certificate():
    with Machines() as machines:
        _, _, b = found(machines, servers="ab", workers="", options=["--services none"])
        b.sh("""printf '%s\\n' [Service] 'ExecStartPost=sh -c "until test -e /run/go; do sleep 0.1; done"' |
            install -D -m 644 /dev/stdin /run/systemd/system/stead-vault.service.d/slow.conf
            systemctl daemon-reload; systemctl restart --no-block stead-vault""")
        b.until("systemctl show -p SubState stead-vault | grep start-post")
        b.sh(f"rm {FILE}")
        renewed = b.until(f"openssl x509 -noout -serial -in {FILE}")
        b.sh("touch /run/go")
        b.until(f"openssl s_client -connect 127.0.0.1:8200 </dev/null | openssl x509 -noout -serial | grep {renewed}")
