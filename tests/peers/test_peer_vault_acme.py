"""One ACME client talks to HashiCorp's Vault and to ours, and goes on with ours after it has imported that Vault's storage."""
import re

import pytest
from cryptography import x509

from harness.acme import Account, Hosts, csr, enable, names_of, new_key, problem
from harness.vault import VaultServer
from originals import OriginalVault
from test_peer_vault_import_access import import_into

pytestmark = pytest.mark.slow
ROLE = "roles/web/acme"


@pytest.fixture(scope="module")
def hosts():
    with Hosts("127.85.55.3") as made:
        yield made


def described(certificate):
    fixed = [(e.critical, e.value) for e in certificate.extensions if not isinstance(e.value, (x509.SubjectKeyIdentifier, x509.AuthorityKeyIdentifier))]
    return certificate.subject, sorted(fixed, key=str), round((certificate.not_valid_after - certificate.not_valid_before).total_seconds() / 3600)


def plain(data):
    """The data without ids, times and serial numbers."""
    return re.sub(r"[0-9a-f-]{36}|20\d\d-[0-9T:+Z-]+|[0-9a-f:]{59}", "...", str(sorted((k, str(v) if not isinstance(v, dict) else plain(v)) for k, v in data.items())))


def observe(server, hosts):
    c = server.start().init_and_unseal().client
    enable(server, "pki", hosts)
    eab = c.write(f"pki/{ROLE}/new-eab").data
    seen = {"eab": sorted(eab), "eab list": plain(c.list("pki/eab").data["key_info"][eab["id"]])}
    account, anybody = Account(server, "pki", ROLE).register(eab, contact=["mailto:a@example.test"]), Account(server, "pki").register()
    for by in ("http-01", "dns-01", "tls-alpn-01"):
        seen[by] = described(account.finalize(account.ready(hosts, "a.example.test", by=by), csr(["a.example.test"])))
    seen["wildcard"] = described(account.certificate(hosts, "b.example.test", "*.c.example.test"))
    seen["verbatim"] = described(certificate := anybody.certificate(hosts, "any.test"))
    ready, pending = account.ready(hosts, "a.example.test"), account.order("a.example.test")
    refused = {
        "name": lambda: account.ask("other.test"), "bad name": lambda: account.ask("a b.example.test"), "type": lambda: account.ask("a", kind="email"),
        "address": lambda: account.ask(hosts.address, kind="ip"), "nonce": lambda: account.post("orders", nonce="AAAA"),
        "url": lambda: account.post("orders", url=account.url), "account": lambda: account.post("orders", kid=f"{account.base}/account/x"),
        "directory": lambda: account.post(f"{anybody.base}/orders"), "order": lambda: anybody.post(pending["url"].replace(ROLE, "acme")),
        "early": lambda: account.post(pending["finalize"], {"csr": csr(["a.example.test"])}),
        "more names": lambda: account.post(ready["finalize"], {"csr": csr(["a.example.test", "b.example.test"])}),
        "own key": lambda: account.post(ready["finalize"], {"csr": csr(["a.example.test"], account.key)}),
        "ca": lambda: account.post(ready["finalize"], {"csr": csr(["a.example.test"], extensions=[x509.BasicConstraints(True, None)])}),
        "uri": lambda: account.post(ready["finalize"], {"csr": csr(["a.example.test", x509.UniformResourceIdentifier("spiffe://a")])}),
    }
    seen.update({case: problem(send()) for case, send in refused.items()})
    seen["revoked"] = anybody.revoke(certificate, reason=1).status, anybody.revoke(certificate).status, problem(anybody.revoke(certificate))
    managed = c.read(f"pki/acme/mgmt/account/keyid/{account.id}").data
    seen["managed"] = sorted(managed.pop("orders")[0]), plain(managed)
    c.must(c.write("pki/config/acme", challenge_permitted_ip_ranges="", eab_policy="new-account-required"))
    challenge = anybody.challenge(anybody.order("near.test")["authorizations"][0], "http-01")
    hosts.meet(challenge)
    seen["loopback"] = anybody.attempt(challenge) == "valid"
    seen["unbound"] = problem(Account(server, "pki").post("new-account", {}))
    return seen


def test_certificates_and_problems_are_alike(hosts):
    with OriginalVault() as theirs, VaultServer() as ours:
        expected, found = observe(theirs, hosts), observe(ours, hosts)
    assert [f"{case}: {found[case]} != {expected[case]}" for case in expected if found[case] != expected[case]] == []


def test_accounts_and_keys_go_on_after_an_import(hosts):
    with OriginalVault() as theirs, VaultServer() as ours:
        c = theirs.start().init_and_unseal().client
        enable(theirs, "pki", hosts, allowed_roles="web", allowed_issuers="root", default_directory_policy="role:web", max_ttl="30h",
               allow_role_ext_key_usage=True, challenge_excluded_ip_ranges="127.85.56.0/24")
        unbound, gone = Account(theirs, "pki").register(), Account(theirs, "pki").register()
        gone.must(gone.url, {"status": "deactivated"})
        c.must(c.write("pki/config/acme", eab_policy="new-account-required"))
        used, unused = (c.write(f"pki/{ROLE}/new-eab").data for _ in range(2))
        account = Account(theirs, "pki", ROLE).register(used, contact=["mailto:a@example.test"])
        certificate = account.certificate(hosts, "a.example.test")
        unbound.order("unfinished.example.test")
        reads = [("GET", "config/acme"), ("LIST", "eab"), *(("GET", f"acme/mgmt/account/keyid/{a.id}") for a in (account, gone))]
        before = [c.call(method, f"pki/{path}").data for method, path in reads]
        assert import_into(ours, theirs, "-accept-omissions").count("the order is not finished") == 1
        assert [ours.client.call(method, f"pki/{path}").data for method, path in reads] == before
        late = Account(theirs, "pki", ROLE, new_key())
        for a in (account, unbound, gone, late):
            a.client, a.nonce = ours.client, None
        assert names_of(account.certificate(hosts, "b.example.test")) == ["b.example.test"] and account.revoke(certificate).status == 200
        assert unbound.post("orders").status == 200 and problem(gone.post("orders")) == (401, "unauthorized")
        late.register(unused)
