"""`vault pki` of HashiCorp's command line and of ours come to the same results, on either server."""
import json
import subprocess

import pytest

from harness.vault import Tls, VaultServer, vault_binary
from originals import VAULT_ENVIRONMENT, OriginalVault
from x509_values import described

pytestmark = pytest.mark.slow
SUB = ["common_name=Sub", "key_type=ec", "key_bits=384", "ttl=1000h", "ou=a,b", "country=DE", "alt_names=a.example.com,a@example.com",
       "ip_sans=10.0.0.1", "uri_sans=spiffe://example.com/a", "max_path_length=2", "permitted_dns_domains=example.com,leaf"]


class World:
    def __init__(self, server, original):
        self.server, self.programs = server, {"ours": vault_binary(), "theirs": original}
        self.client = c = server.start().init_and_unseal().client
        for mount in ("root", "ours", "theirs", "empty"):
            server.mount(mount, "pki", config={"max_lease_ttl": "87600h"})
        server.mount("kv", "kv")
        for name in ("top", "other"):
            c.must(c.write("root/root/generate/internal", common_name=name, key_type="ec", ttl="87600h", issuer_name=name))

    def run(self, who, command, *words, token=None):
        """The exit status and the JSON. $own is the program's own mount."""
        environment = {**VAULT_ENVIRONMENT, "HOME": str(self.server.dir), "VAULT_ADDR": self.server.url, "VAULT_CACERT": str(self.server.tls.ca),
                       "VAULT_TOKEN": token or self.server.root_token}
        done = subprocess.run([self.programs[who], "pki", command, "-format=json", *(w.replace("$own", who) for w in words)],
                              capture_output=True, text=True, env=environment)
        print(who, command, words, done.stderr)  # pytest shows it after a failure.
        return done.returncode, json.loads(done.stdout) if done.stdout.startswith("{") else None

    def same(self, *words, shown=lambda result: result, **options):
        ours, theirs = ((status, result and shown(result)) for status, result in (self.run(who, *words, **options) for who in self.programs))
        assert ours == theirs, words
        return ours


@pytest.fixture(scope="module", params=[VaultServer, OriginalVault])
def world(request):
    with request.param() as server, OriginalVault() as original:
        server.tls = Tls(server.dir / "tls")
        made = World(server, original.binary)
        assert made.same("issue", "-issuer_name=sub", "root/issuer/top", "$own", *SUB, shown=issuer)[0] == 0
        yield made


def issuer(response):
    return described({key: response["data"][key] for key in ("issuer_name", "certificate", "ca_chain")})


def findings(results):
    return {check: sorted((f["status_code"], f["status"], f["endpoint"]) for f in found) for check, found in results.items()}


@pytest.mark.parametrize("words, status", [
    (["issue", "-issuer_name=low", "$own/issuer/sub", "$own", "common_name=leaf", "key_type=ec", "ttl=100h"], 0),
    (["issue", "root", "$own", "common_name=x"], 1), (["issue", "root/issuer/top", "none", "common_name=x"], 1),
    (["reissue", "root/issuer/top", "$own/issuer/sub", "$own"], 0),
    (["reissue", "-type=existing", "root/issuer/other", "$own/issuer/sub", "$own", "not_after=2030-01-01T00:00:00Z"], 0),
    (["reissue", "root/issuer/top", "$own/issuer/sub", "$own", "key_type=ed25519", "ou=c"], 0),
    (["reissue", "-type=existing", "root/issuer/other", "$own/issuer/top", "$own"], 1)])
def test_issuers_are_made_alike(world, words, status):
    assert world.same(*words, shown=lambda response: issuer({"data": {**response["data"], "ca_chain": []}}))[0] == status
    names = [sorted(info["issuer_name"] for info in world.client.list(f"{who}/issuers").data["key_info"].values()) for who in world.programs]
    assert names[0] == names[1]


def test_who_has_signed_whom(world):
    assert all(world.same("verify-sign", "root/issuer/top", "ours/issuer/sub")[1].values())
    for pair in (["root/issuer/other", "ours/issuer/sub"], ["root/issuer/top", "root/issuer/top"], ["root/issuer/top", "ours/issuer/low"],
                 ["/ours/issuer/sub/json", "ours/issuer/low"], ["ours/issuer/sub", "ours/issuer/sub"], ["root/issuer/none", "root/issuer/top"]):
        world.same("verify-sign", *pair)
    assert world.same("list-intermediates", "-use_names", "root/issuer/top")[1]["theirs/issuer/sub"]
    world.same("list-intermediates", "root/issuer/other", "ours", "empty", "theirs/issuer/sub")
    world.same("list-intermediates", "-path_match", *(f"-{flag}=false" for flag in ("subject_match", "key_id_match", "direct_sign", "indirect_sign")),
               "root/issuer/top", "ours")


def test_health_checks_find_the_same(world, tmp_path):
    def check(*words, **options):
        return world.same("health-check", *words, shown=findings, **options)
    c, settings = world.client, tmp_path / "settings.json"
    world.same("health-check", "-list", "root")
    assert check("ours")[0] == 4 and check("kv")[0] == check("empty")[0] == check("none")[0] == 1
    c.must(c.write("root/roles/r", allowed_domains="*.example.com", allow_glob_domains=True, key_type="ec", ttl="1h"))
    c.must(c.write("root/issue/r", common_name="a.example.com"))
    assert check("-return-indicator=permission", "root")[0] == 0
    weak = world.server.token("default")["client_token"]
    assert world.same("health-check", "root", token=weak, shown=lambda r: {check: {f["status"] for f in r[check]} for check in r})[0] == 6
    c.must(c.write("root/roles/r", allowed_domains="example.com", allow_localhost=False))
    c.must(c.write("root/config/crl", auto_rebuild=True, enable_delta=True))
    c.must(c.write("root/config/auto-tidy", enabled=True, tidy_cert_store=True, interval_duration="72h", pause_duration="1s"))
    c.must(c.write("root/tidy", tidy_cert_store=True), 202)
    c.must(c.write("root/config/cluster", path=f"{world.server.url}/v1/root"))
    c.must(c.write("root/config/acme", enabled=True))
    c.must(c.write("sys/mounts/root/tune", audit_non_hmac_request_keys="csr,private_key", passthrough_request_headers="If-Modified-Since",
                   allowed_response_headers="Last-Modified,Link,Location,Replay-Nonce"))
    assert check("root")[1]["enable_acme_issuance"][0][1] == "ok"
    settings.write_text(json.dumps({"hardware_backed_root": {"enabled": True}, "too_many_certs": {"enabled": "true", "count_warning": 2},
                                    "ca_validity_period": {"enabled": True, "root_expiry_informational": "4000d"}}))
    assert check("-default-disabled", f"-health-config={settings}", "root")[0] == 3
    settings.write_text('{"too_many_certs": {"count": 2}}')
    assert check(f"-health-config={settings}", "root")[0] == 1
