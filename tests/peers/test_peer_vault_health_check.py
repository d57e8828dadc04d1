"""`vault pki health-check` of HashiCorp's command line comes to the same results on both servers."""
import json
import subprocess

import pytest

from harness.vault import VaultServer
from originals import VAULT_ENVIRONMENT, OriginalVault

pytestmark = pytest.mark.slow


def health_check(binary, server):
    """The exit status, and the statuses that each check found in a mount with a few weaknesses."""
    c = server.start().init_and_unseal().client
    server.mount("pki", "pki", config={"max_lease_ttl": "87600h"})
    c.must(c.write("pki/root/generate/internal", common_name="Root", key_type="ec", ttl="87600h"))
    c.must(c.write("pki/roles/r", allowed_domains="*.example.com", allow_glob_domains=True, key_type="ec", ttl="1h"))
    c.must(c.write("pki/issue/r", common_name="a.example.com"))
    c.must(c.write("pki/config/crl", auto_rebuild=True, enable_delta=True))
    done = subprocess.run([binary, "pki", "health-check", "-format=json", "pki"], capture_output=True, text=True,
                          env={**VAULT_ENVIRONMENT, "HOME": str(server.dir), "VAULT_ADDR": server.url, "VAULT_TOKEN": server.root_token})
    assert not done.stderr
    return done.returncode, {check: sorted(result["status"] for result in results or ()) for check, results in json.loads(done.stdout).items()}


def test_the_same_results():
    with OriginalVault() as theirs, VaultServer() as ours:
        expected = health_check(theirs.binary, theirs)
        assert "warning" in expected[1]["root_issued_leaves"]
        assert health_check(theirs.binary, ours) == expected
