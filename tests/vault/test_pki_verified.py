"""Every certificate, chain and CRL that pki makes is accepted by `openssl verify`, or was refused or warned of."""
import base64
import json
import subprocess

import pytest

from harness.vault import vault_binary
from harness.wait import until

EC = {"key_type": "ec"}
NEW_KEY = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes")


class Refused(Exception):
    pass


class Mount:
    """A pki mount with the role r, which allows every name. It collects the warnings of all its responses."""

    def __init__(self, vault, client, directory):
        self.client, self.dir, self.warnings = client, directory, []
        self.path = vault.mount(f"pki-{len(client.read('sys/mounts').data)}", "pki", config={"max_lease_ttl": "100000h"})
        self.role()

    def write(self, route, **fields):
        response = self.client.write(f"{self.path}/{route}", fields)
        if response.status == 400:
            raise Refused(response.errors[0])
        self.warnings += self.client.must(response, 200, 202, 204).warnings
        return response.json and response.data

    def read(self, route):
        return self.client.must(self.client.read(f"{self.path}/{route}"))

    def delete(self, route):
        self.client.must(self.client.delete(f"{self.path}/{route}"))

    def openssl(self, *words, stdin=None, check=True):
        done = subprocess.run(["openssl", *words], input=stdin, cwd=self.dir, capture_output=True, text=True)
        assert not check or done.returncode == 0, done.stderr
        return done.stdout if check else done.stdout + done.stderr

    def shown(self, pem, kind="x509"):
        return " ".join(self.openssl(kind, "-noout", "-text", stdin=pem).split())

    def role(self, **fields):
        return self.write("roles/r", **{**EC, "allow_any_name": True, "ttl": "1h", **fields})

    def root(self, name="root", **fields):
        made = self.write("root/generate/exported", **{**EC, "common_name": name, "issuer_name": name, "key_name": name, "ttl": "100h", **fields})
        return made["certificate"]

    def sub(self, name="sub", by="root", **fields):
        csr = self.write("intermediate/generate/internal", **EC, common_name=name)["csr"]
        signed = self.write(f"issuer/{by}/sign-intermediate", **{"csr": csr, "ttl": "50h", "exclude_cn_from_sans": True, **fields})
        self.name(self.write("intermediate/set-signed", certificate=signed["certificate"]), name)

    def name(self, imported, name):
        self.write(f"issuer/{imported['imported_issuers'][0]}", issuer_name=name)

    def outside(self, *words):
        """A request, or with -x509 a root, that OpenSSL makes. Its key is in the file key."""
        return self.openssl("req", "-new", *NEW_KEY, "-keyout", "key", "-subj", "/CN=outside", *words)

    def imported(self, *extensions):
        root = self.outside("-x509", "-days", "9", *(word for extension in extensions for word in ("-addext", extension)))
        self.name(self.write("config/ca", pem_bundle=(self.dir / "key").read_text() + root), "root")
        return root

    def leaf(self, by="root", **fields):
        return self.write(f"issuer/{by}/issue/r", **{"common_name": "a.example.com", **fields})

    def crls(self, form="crl"):
        return "".join(self.read(f"issuer/{i}/{form}/pem").text for i in self.client.list(f"{self.path}/issuers").data["keys"])

    def verdict(self, trusted, leaf, *options, crls=None):
        """What OpenSSL says with nothing but the trusted root, the response's chain and the mount's CRLs."""
        for name, text in {"trusted": trusted, "chain": "\n".join(leaf["ca_chain"]), "crls": self.crls() if crls is None else crls}.items():
            (self.dir / name).write_text(text)
        checks = ("-crl_check", "-CRLfile", "crls") if (self.dir / "crls").read_text() else ()
        said = self.openssl("verify", "-no-CApath", "-no-CAstore", "-CAfile", "trusted", "-untrusted", "chain", *checks, *options,
                            stdin=leaf["certificate"], check=False)
        return "OK" if said == "stdin: OK\n" else said


@pytest.fixture
def m(vault, root, tmp_path):
    return Mount(vault, root, tmp_path)


def cross_sign(m, name, by):
    csr = m.write("intermediate/cross-sign", common_name=name, key_ref=name)["csr"]
    m.write("intermediate/set-signed", certificate=m.write(f"issuer/{by}/sign-intermediate", csr=csr, ttl="60h")["certificate"])


def rotated(m, trust):
    roots = {"old": m.root("old"), "new": m.root("new")}
    cross_sign(m, "new", by="old")
    cross_sign(m, "old", by="new")
    m.sub(by="new")
    return roots[trust], m.leaf("sub")


def self_issued(m):
    old, new = m.root("old"), m.root("new")
    m.write("issuers/import/cert", pem_bundle=m.write("issuer/old/sign-self-issued", certificate=new)["certificate"])
    return old, m.leaf("new")


def reissued(m):
    first = m.root()
    m.write("root/generate/existing", key_ref="root", common_name="root", issuer_name="second", ttl="200h")
    return first, m.leaf("second")


def expired_root(m, behavior):
    root = m.root(ttl="1s")
    m.write("issuer/root", issuer_name="root", leaf_not_after_behavior=behavior)
    until(lambda: "has expired" in m.verdict(root, {"certificate": root, "ca_chain": [root]}, crls=""), pause=0.2)
    return root, m.leaf()


def below(m, root, *subs, **leaf):
    """A root, intermediates in a row, and a leaf of the last."""
    trusted, by = m.root(**root), "root"
    for number, fields in enumerate(subs):
        m.sub(f"sub{number}", by, **fields)
        by = f"sub{number}"
    return trusted, m.leaf(by, **leaf)


def revoked_parent(m):
    root, _ = below(m, {}, {}, {"ttl": "40h"})
    m.write("issuer/sub0/revoke")
    return root, m.leaf("sub1")


def verbatim(m, *words):
    return m.root(), m.write("sign-verbatim", csr=m.outside(*words), ttl="1h")


def with_role(m, root=None, **fields):
    m.role(**fields)
    return m.root(**(root or {})), m.leaf()


def signed_ca(m, *words):
    return m.root(), m.write("root/sign-intermediate", csr=m.outside(*words), ttl="1h", use_csr_values=True)


def templated(m):
    m.write("config/cluster", path="http://a.example/v1/pki")
    m.write("config/urls", enable_templating=True, issuing_certificates="{{cluster_path}}/issuer/{{issuer_id}}/der")
    return below(m, {})


LIMITED = {"permitted_dns_domains": "example.com", "excluded_ip_ranges": "10.0.0.0/8", "permitted_email_addresses": "example.com"}
# What is made, and the outcome: OK, or OK with a warning, or a warning and OpenSSL's objection, or a refusal.
CASES = {
    "EC root": (lambda m: below(m, {"key_bits": 521}), "OK"),
    "Ed25519 root": (lambda m: below(m, {"key_type": "ed25519"}, {}), "OK"),
    "RSA root with PSS": (lambda m: with_role(m, {"key_type": "rsa", "use_pss": True}, use_pss=True, signature_bits=512), "OK"),
    "root without a common name": (lambda m: below(m, {"common_name": "", "organization": "Example"}), "OK"),
    "root without a subject": (lambda m: below(m, {"common_name": ""}), "refused: common_name field is required"),
    "root that ended": (lambda m: below(m, {"ttl": 0, "not_after": "2001-01-01T00:00:00Z"}), "refused: is in the past"),
    "root that begins later": (lambda m: below(m, {"not_before_duration": -600}), "refused: negative"),
    "root with a template for its id": (templated, "OK: names no URLs"),
    "two intermediates": (lambda m: below(m, {"max_path_length": 2}, {}, {"ttl": "40h"}), "OK"),
    "intermediate longer than its root": (lambda m: below(m, {}, {"ttl": "200h"}), "OK: truncated"),
    "intermediate with its own key id": (lambda m: below(m, {}, {"skid": "0a:0b"}), "OK"),
    "one intermediate too many": (lambda m: below(m, {"max_path_length": 1}, {}, {}), "refused: max path length of zero"),
    "longer path than the root's": (lambda m: below(m, {"max_path_length": 1}, {"max_path_length": 1}), "refused: max_path_length 1"),
    "intermediate that may not sign": (lambda m: signed_ca(m, "-addext", "keyUsage=digitalSignature"), "OK: key usage does not include"),
    "revoked intermediate above": (revoked_parent, "OK: is revoked"),
    "rotation, old root trusted": (lambda m: rotated(m, "old"), "OK"),
    "rotation, new root trusted": (lambda m: rotated(m, "new"), "OK"),
    "rotation by sign-self-issued": (self_issued, "OK"),
    "reissued root": (reissued, "OK"),
    "expired root": (lambda m: expired_root(m, "err"), "refused: beyond the expiration"),
    "expired root that truncates": (lambda m: expired_root(m, "truncate"), "refused: expiration of the CA certificate is in the past"),
    "expired root that permits": (lambda m: expired_root(m, "permit"), "rejected: certificate has expired"),
    "imported root": (lambda m: (m.imported(), m.leaf()), "OK"),
    "imported root without cRLSign": (lambda m: (m.imported("keyUsage=keyCertSign"), m.leaf()), "OK: will have no CRL"),
    "imported root without keyCertSign": (lambda m: (m.imported("keyUsage=cRLSign"), m.leaf()), "refused: non-CA"),
    "imported root with an unknown critical extension":
        (lambda m: (m.imported("1.2.3.4=critical,ASN1:NULL"), m.leaf()), "rejected: unhandled critical extension"),
    "name within the constraints": (lambda m: below(m, LIMITED, {}), "OK"),
    "name outside the root's constraints": (lambda m: below(m, LIMITED, {}, common_name="a.example.org"), "refused: do not permit"),
    "excluded address": (lambda m: below(m, {}, LIMITED, ip_sans="10.1.2.3"), "refused: exclude it"),
    "email outside the constraints": (lambda m: below(m, LIMITED, alt_names="a@example.org"), "refused: do not permit"),
    "only the common name outside the constraints":
        (lambda m: below(m, LIMITED, common_name="a.example.org", exclude_cn_from_sans=True), "rejected: permitted subtree violation"),
    "leaf that ended": (lambda m: below(m, {}, not_after="2001-01-01T00:00:00Z"), "refused: is in the past"),
    "leaf that begins later": (lambda m: with_role(m, not_before_duration=-600), "refused: negative"),
    "leaf named as its issuer": (lambda m: below(m, {}, common_name="root"), "OK"),
    "policy with qualifiers": (lambda m: with_role(m, policy_identifiers='[{"oid":"1.2.3","cps":"http://a/b,c","notice":"ü"}]'), "OK"),
    "verbatim": (lambda m: verbatim(m, "-addext", "subjectAltName=DNS:a"), "OK"),
    "verbatim with an unknown critical extension":
        (lambda m: verbatim(m, "-addext", "1.2.3.4=critical,ASN1:NULL"), "rejected: unhandled critical extension"),
}


@pytest.mark.parametrize("case", [pytest.param(case, marks=[pytest.mark.slow] if "expired" in case else []) for case in CASES])
def test_what_is_made_verifies_or_was_refused_or_warned_of(m, case):
    make, expected = CASES[case]
    kind, _, text = expected.partition(": ")
    if kind == "refused":
        with pytest.raises(Refused, match=text):
            make(m)
        return
    verdict = m.verdict(*make(m))
    assert verdict == "OK" if kind == "OK" else text in verdict, verdict
    warnings = [warning for warning in m.warnings if not warning.startswith("Max path length")]
    assert any(text in warning for warning in warnings) if text else not warnings, warnings


def revoked_leaf(m, by="root"):
    leaf = m.leaf(by)
    m.write("revoke", serial_number=leaf["serial_number"])
    return leaf


def test_revocations_outlast_their_issuer(m):
    root = m.root()
    before, after = revoked_leaf(m), m.leaf()
    m.delete("issuer/root")
    assert m.write("revoke", serial_number=after["serial_number"])["state"] == "revoked"
    assert "issuer was deleted" in m.warnings[-1]
    m.write("issuers/import/cert", pem_bundle=root)
    assert all("certificate revoked" in m.verdict(root, leaf) for leaf in (before, after))


def test_a_reissued_root_keeps_the_revocations_of_the_deleted_one(m):
    root, _ = reissued(m)
    leaves = [revoked_leaf(m, by) for by in ("root", "second")]
    first = m.read(f"cert/{leaves[0]['serial_number']}").data["issuer_id"]
    m.delete(f"issuer/{first}")
    assert all("certificate revoked" in m.verdict(root, leaf) for leaf in leaves)


def test_a_strangers_certificate_is_not_revoked(m):
    m.root()
    with pytest.raises(Refused, match="none of this mount's issuers"):
        m.write("revoke", certificate=m.outside("-x509"))


def test_an_issuer_gets_its_crl_with_its_key(m):
    root = m.outside("-x509")
    m.write("issuers/import/cert", pem_bundle=root)
    assert m.crls() == ""
    m.write("keys/import", pem_bundle=(m.dir / "key").read_text())
    assert "X509 CRL" in m.crls() and m.verdict(root, m.leaf("default")) == "OK"


def test_a_delta_crl_has_what_was_revoked_since_the_complete_one(m):
    with pytest.raises(Refused, match="auto_rebuild"):
        m.write("config/crl", enable_delta=True)
    m.write("config/urls", delta_crl_distribution_points="http://a.example/delta")
    m.write("config/crl", enable_delta=True, auto_rebuild=True)
    root, good, leaf = m.root(), m.leaf(), revoked_leaf(m)
    m.read("crl/rotate-delta")
    assert m.verdict(root, leaf) == "OK"
    both = m.crls() + m.crls("crl/delta")
    assert "certificate revoked" in m.verdict(root, leaf, "-use_deltas", crls=both)
    assert m.verdict(root, good, "-use_deltas", crls=both) == "OK"
    assert m.read("crl/delta/pem").text + "\n" == m.read("cert/delta-crl").data["certificate"] + "\n" == m.crls("crl/delta")
    m.read("crl/rotate")
    assert "certificate revoked" in m.verdict(root, leaf)
    assert "No Revoked Certificates" in m.shown(m.crls("crl/delta"), "crl")


def test_an_issuer_that_may_sign_crls_again_lists_what_was_revoked_meanwhile(m):
    root = m.root()
    m.write("issuer/root", issuer_name="root", usage="issuing-certificates")
    leaf = revoked_leaf(m)
    m.write("issuer/root", issuer_name="root", usage="issuing-certificates,crl-signing")
    assert "certificate revoked" in m.verdict(root, leaf)


def test_a_crl_over_its_limit_is_not_served_and_holds_up_nothing_else(m, vault):
    root = m.root()
    m.write("config/crl", max_crl_entries=1)
    leaves = [revoked_leaf(m) for _ in range(2)]
    for route in ("crl/pem", "crl/rotate"):
        assert "max_crl_entries" in m.client.read(f"{m.path}/{route}").errors[0]
    m.root("other")
    assert "max_crl_entries" in m.warnings[-1]
    until(lambda: "max_crl_entries" in vault.log)
    m.write("config/crl", max_crl_entries=2)
    assert all("certificate revoked" in m.verdict(root, leaf) for leaf in leaves)


def test_crls_of_the_callers_entries_and_their_combination(m):
    root, leaves = m.root(), [m.leaf() for _ in range(3)]
    reason = {"id": "2.5.29.21", "value": base64.b64encode(b"\x0a\x01\x01").decode()}
    entries = [{"serial_number": leaves[0]["serial_number"], "revocation_time": "2020-01-02T03:04:05Z", "extensions": [reason]},
               {"serial_number": leaves[1]["serial_number"].replace(":", ""), "revocation_time": 1600000000}]
    crls = [m.write("issuer/root/sign-revocation-list", crl_number=5, revoked_certs=[entry])["crl"] for entry in entries]
    assert "Jan 2 03:04:05 2020 GMT CRL entry extensions: X509v3 CRL Reason Code: Key Compromise" in m.shown(crls[0], "crl")
    combined = m.write("issuer/root/resign-crls", crl_number=6, crls=crls + crls)["crl"]
    assert m.shown(combined, "crl").count("Serial Number") == 2
    for crl, revoked in (crls[0], {0}), (crls[1], {1}), (combined, {0, 1}):
        assert [m.verdict(root, leaf, crls=crl) != "OK" for leaf in leaves] == [i in revoked for i in range(3)]
    m.root("other")
    for route, fields, text in [
            ("other/resign-crls", {"crls": crls}, "not signed by requested issuer"), ("root/resign-crls", {"crls": ["x"]}, "decoding"),
            ("root/sign-revocation-list", {"revoked_certs": [{"serial_number": "0a"}]}, "revocation_time"),
            ("root/sign-revocation-list", {"revoked_certs": [1]}, "serial_number"),
            ("root/sign-revocation-list", {"extensions": [{"id": "2.5.29.20", "value": ""}]}, "reserved")]:
        with pytest.raises(Refused, match=text):
            m.write(f"issuer/{route}", **fields)


@pytest.mark.parametrize("fields,shown,not_shown", [
    ({"common_name": "f*.example.com"}, "DNS:f*.example.com", "Policy"),
    ({"common_name": "example.com."}, "DNS:example.com.", "Policy"),
    ({"role": {"ou": ["a", "", "a"]}}, "Subject: OU = a, CN", "+"),
    ({"role": {"policy_identifiers": '[{"oid":"1.2.3","cps":"http://a/b,c","notice":"n"}]'}},
     "Policy: 1.2.3 CPS: http://a/b,c User Notice: Explicit Text: n", "1.2.4")])
def test_what_a_leaf_holds(m, fields, shown, not_shown):
    m.root()
    m.role(**fields.get("role", {}))
    text = m.shown(m.leaf(common_name=fields.get("common_name", "a"))["certificate"]).replace(" = ", "=")
    assert shown.replace(" = ", "=") in text and not_shown not in text


def test_what_is_taken_from_a_request(m):
    m.root()
    plain, named = m.outside("-subj", "/CN=a/serialNumber=7"), m.outside("-addext", "subjectAltName=DNS:b")
    assert "Alternative Name" not in m.shown(m.write("sign-verbatim/r", csr=plain)["certificate"])
    assert "DNS:b, othername: 1.2.3:" in m.shown(m.write("sign-verbatim/r", csr=named, other_sans="1.2.3;UTF8:x")["certificate"])
    with pytest.raises(Refused, match="serial_number 7 not allowed"):
        m.write("sign/r", csr=plain)
    m.role(serial_number_source="json")
    assert "serialNumber" not in m.shown(m.write("sign/r", csr=plain)["certificate"])
    with pytest.raises(Refused, match="valid oid"):
        m.write("sign-verbatim", csr=plain, ext_key_usage_oids="x")


def test_settings_read_back_as_the_original_gives_them(m):
    root = m.root()
    issuer = m.read("issuer/root").data
    assert (issuer["usage"], issuer["revocation_signature_algorithm"]) == (
        "crl-signing,issuing-certificates,ocsp-signing,read-only", "ECDSAWithSHA256")
    assert {issuer["certificate"], *issuer["ca_chain"], m.read("issuer/root/pem").text, m.read("ca/pem").text + "\n"} == {root + "\n"}
    role = m.role(cn_validations=[], policy_identifiers=json.dumps([{"cps": "", "notice": "n", "oid": "1.2.3"}]))
    assert (role["signature_bits"], role["cn_validations"], role["policy_identifiers"]) == (
        0, ["email", "hostname"], ['{"oid":"1.2.3","notice":"n"}'])
    assert m.write("config/auto-tidy", pause_duration="90s")["pause_duration"] == "1m30s"
    assert m.read("config/acme").data["enabled"] is False
    leaf = m.leaf()
    key_id = m.read("key/root").data["subject_key_id"]
    assert leaf["authority_key_id"] == m.read(f"cert/{leaf['serial_number']}").data["authority_key_id"] == key_id


def test_an_issuers_algorithm_and_its_rule_for_intermediates(m):
    m.root()
    settings = {"issuer_name": "root", "leaf_not_after_behavior": "always_enforce_err"}
    assert m.write("issuer/root", **settings, revocation_signature_algorithm="ecdsawithsha512")["revocation_signature_algorithm"] == "ECDSAWithSHA512"
    m.read("crl/rotate")
    assert "ecdsa-with-SHA512" in m.shown(m.crls(), "crl")
    with pytest.raises(Refused, match="another type"):
        m.write("issuer/root", revocation_signature_algorithm="SHA256WithRSA")
    with pytest.raises(Refused, match="beyond the expiration"):
        m.sub(ttl="200h")


def test_a_certificate_for_a_key_of_transit(m, vault, root):
    key = f"{vault.mount(m.path + '-transit', 'transit')}/keys/k"
    root.must(root.write(key, type="ecdsa-p256"))
    csr = root.must(root.write(f"{key}/csr", csr=m.outside("-addext", "subjectAltName=DNS:b"))).data["csr"]
    trusted, leaf = m.root(), m.write("sign-verbatim", csr=csr, ttl="1h")
    assert m.verdict(trusted, leaf, "-verify_hostname", "b") == "OK"
    chain = f"{leaf['certificate']}\n{trusted}"
    assert "not one of this key" in root.write(f"{key}/set-certificate", certificate_chain=trusted).errors[0]
    root.must(root.write(f"{key}/set-certificate", certificate_chain=chain))
    versions = root.must(root.write(f"{key}/rotate")).data["keys"]
    assert [version["certificate_chain"] for version in versions.values()] == [chain, ""]
    assert root.read(key.replace("/keys/", "/export/certificate-chain/") + "/1").data["keys"] == {"1": chain}
    assert root.write(f"{key}/set-certificate", certificate_chain=chain).status == 400


def test_a_crl_looks_at_each_issuer_once_and_not_for_each_revocation(m, root):
    def lookups():
        return sum(c["Sum"] for c in root.read("sys/metrics").json["Counters"] if c["Name"].startswith("vault.cache."))

    def cost_of_rotation():
        before = lookups()
        m.read("crl/rotate")
        return lookups() - before

    for i in range(10):
        m.root(f"ca{i}", common_name="same")
    without = cost_of_rotation()
    for i in range(30):
        m.write("revoke", serial_number=m.leaf(f"ca{i % 10}")["serial_number"])
    assert without > 0 and cost_of_rotation() < without + 30 * 9 / 2
    assert [m.shown(m.read(f"issuer/ca{i}/crl/pem").text, "crl").count("Serial Number") for i in (0, 9)] == [3, 3]


def test_a_bundle_over_the_limit_is_refused_as_too_large(m):
    root = m.outside("-x509", "-days", "9")
    key = (m.dir / "key").read_text()
    assert len(m.write("issuers/import/bundle", pem_bundle=root * 100 + key)["imported_issuers"]) == 1
    with pytest.raises(Refused, match="may have 100 certificates"):
        m.write("issuers/import/bundle", pem_bundle=root * 101)


@pytest.mark.parametrize("subject, copied", [("/O=Example, Inc./CN=old", True), ("/DC=test/DC=example/CN=old", False)])
def test_reissue_copies_the_subject_or_warns(vault, root, tmp_path, subject, copied):
    m = Mount(vault, root, tmp_path)
    m.root()
    old = m.outside("-x509", "-days", "1", "-subj", subject)
    m.name(m.write("config/ca", pem_bundle=(m.dir / "key").read_text() + old), "old")
    done = subprocess.run([vault_binary(), "pki", "reissue", "-type=existing", "-format=json", f"{m.path}/issuer/root", f"{m.path}/issuer/old", m.path],
                          env={"VAULT_ADDR": vault.url, "VAULT_TOKEN": vault.root_token}, capture_output=True, text=True, check=True)
    before, after = (m.openssl("x509", "-noout", "-subject", stdin=pem) for pem in (old, json.loads(done.stdout)["data"]["certificate"]))
    assert (before == after) == copied == ("subject" not in done.stderr)
