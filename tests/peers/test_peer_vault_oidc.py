"""HashiCorp's Vault is the OpenID Connect provider. Both commands log in to both servers, of which ours has imported its mount, and to its export."""
import pytest

from harness.oidc_login import CALLBACK, login, return_to
from harness.vault import VaultServer
from harness.vault_source import run_export, start_imported
from originals import OriginalVault
from test_peer_vault_import_access import import_into

pytestmark = pytest.mark.slow

PROVIDER = "identity/oidc/provider/default"


def test_each_command_logs_in_to_each_server():
    with OriginalVault() as provider, OriginalVault() as theirs, VaultServer() as ours:
        p, c = (server.start().init_and_unseal().client for server in (provider, theirs))
        p.must(p.write("sys/auth/userpass", type="userpass"))
        p.must(p.write("auth/userpass/users/ann", password="x"))
        ann = p.write("auth/userpass/login/ann", password="x").auth
        p.must(p.write("identity/group", name="staff", member_entity_ids=ann["entity_id"]))
        p.must(p.write("identity/oidc/scope/groups", template='{"groups": {{identity.entity.groups.names}}, "id": {{identity.entity.id}} }'))
        p.must(p.write(PROVIDER, issuer=provider.url, scopes_supported="groups"))
        p.must(p.write("identity/oidc/client/vault", redirect_uris=CALLBACK, assignments="allow_all"))
        client = p.read("identity/oidc/client/vault").data

        c.must(c.write("sys/auth/oidc", type="oidc"))
        c.must(c.write("auth/oidc/config", oidc_discovery_url=f"{provider.url}/v1/{PROVIDER}", oidc_client_id=client["client_id"],
                       oidc_client_secret=client["client_secret"], default_role="staff"))
        c.must(c.write("auth/oidc/role/staff", allowed_redirect_uris=CALLBACK, oidc_scopes="groups", user_claim="sub", groups_claim="groups",
                       bound_claims={"groups": "staff"}, claim_mappings={"id": "who"}, max_age=3600, token_ttl=600))
        group = c.write("identity/group", type="external", policies="staff").data["id"]
        c.must(c.write("identity/group-alias", name="staff", canonical_id=group, mount_accessor=c.read("sys/auth/oidc").data["accessor"]))

        def browser(query):
            return_to(query["redirect_uri"], p.must(p.read(f"{PROVIDER}/authorize", by=ann["client_token"], **query)).json)

        def outcome(command, server):
            auth = login(command.binary, server, "oidc", browser)
            assert isinstance(auth, dict), auth
            return {key: auth[key] for key in ("entity_id", "policies", "metadata", "lease_duration", "renewable")}

        expected = outcome(theirs, theirs)
        assert expected["policies"] == ["default", "staff"] and outcome(ours, theirs) == expected
        import_into(ours, theirs)
        assert outcome(ours, ours) == outcome(theirs, ours) == expected
        ours.stop()
        with OriginalVault() as back:
            assert "auth/oidc" not in run_export(ours, back.storage, ours.keys, "-accept-omissions").stdout
            start_imported(back, ours.keys, ours.root_token)
            assert outcome(theirs, back) == expected
