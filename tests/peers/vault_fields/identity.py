"""Entities, groups, their aliases, the methods of MFA, and what lies below oidc/."""
from vault_fields.table import Engine, Resource


def prepare(client):
    if "users/" not in client.read("sys/auth").data:
        client.must(client.write("sys/auth/users", type="userpass"))
    client.must(client.write("identity/oidc/key/quick", algorithm="EdDSA"))
    for scope in "first", "second":
        client.must(client.write(f"identity/oidc/scope/{scope}", template="{}"))
    return {"accessor": client.read("sys/auth").data["users/"]["accessor"],
            "method": client.write("identity/mfa/method/totp", issuer="stead").data["method_id"]}


def others(client, name):
    """An entity and two groups of this case alone."""
    return {"entity": client.write("identity/entity", name=f"{name}-entity").data["id"],
            "group": client.write("identity/group", name=f"{name}-group").data["id"],
            "external": client.write("identity/group", name=f"{name}-external", type="external").data["id"]}


def no_issuer(client, _):
    client.must(client.write("identity/oidc/config", issuer=""))


def with_alias(kind, owner):
    def setup(client, name):
        words = others(client, name)
        accessor = client.read("sys/auth").data["users/"]["accessor"]
        alias = client.write(f"identity/{kind}-alias", name=f"{name}-first", canonical_id=words[owner], mount_accessor=accessor)
        return {**words, "alias": alias.data["id"]}
    return setup


NAME = {"name": "$name"}
MEMBERS = {"member_entity_ids": ["$entity"], "member_group_ids": ["$group"], "type": "external"}
ALIAS = {"name": "$name", "mount_accessor": "$accessor", "canonical_id": "$entity"}
GROUP_ALIAS = {**ALIAS, "canonical_id": "$external"}
EXTERNAL = {"external_id": "$name-id"}
TOTP = {"algorithm": "SHA256", "digits": 8, "skew": 1, "key_size": 32, "qr_size": 100, "method_name": "$name-method"}
TEMPLATE = {"template": '{"name": {{identity.entity.name}} }'}
ISSUER = {"issuer": "https://vault.example:8200"}
ISSUERS = ["http://[::1]", "https://a/", "https://a?b", "https://a#b", "https://u@a", "ftp://a", "https://"]

ENGINES = [
    Engine("identity", "identity", None, setup=prepare, resources=[
        Resource("entity", NAME, samples={"id": "$entity", **EXTERNAL}, read="entity/name/$name", setup=others),
        Resource("entity/name/{name}", samples={"id": "$entity", **EXTERNAL}, setup=others),
        Resource("entity/id/{id}", NAME, samples=EXTERNAL, write="entity/id/$entity", setup=others),
        Resource("group", NAME, samples={"id": "$group", **MEMBERS}, read="group/name/$name", setup=others),
        Resource("group/name/{name}", samples={"id": "$group", **MEMBERS}, setup=others),
        Resource("group/id/{id}", NAME, samples={**MEMBERS, "member_group_ids": ["$external"]}, write="group/id/$group", setup=others),
        Resource("entity-alias", ALIAS, samples={"entity_id": "$entity", **EXTERNAL}, read="entity-alias/id/$data_id", setup=others),
        Resource("entity-alias/id/{id}", ALIAS, samples={"entity_id": "$entity", **EXTERNAL}, write="entity-alias/id/$alias",
                 setup=with_alias("entity", "entity")),
        Resource("group-alias", GROUP_ALIAS, read="group-alias/id/$data_id", setup=others),
        Resource("group-alias/id/{id}", GROUP_ALIAS, write="group-alias/id/$alias", setup=with_alias("group", "external")),
        Resource("mfa/method/totp", {"issuer": "$name"}, samples=TOTP, read="mfa/method/totp/$data_method_id"),
        Resource("mfa/login-enforcement/{name}", {"mfa_method_ids": ["$method"], "auth_method_types": ["userpass"]}, setup=others,
                 samples={"auth_method_accessors": ["$accessor"], "identity_entity_ids": ["$entity"], "identity_group_ids": ["$group"]}),
        Resource("oidc/config", samples=ISSUER, also={"issuer": ISSUERS}, same_mount=True, setup=no_issuer),
        Resource("oidc/key/{name}", {"algorithm": "EdDSA"}, samples={"rotation_period": 172800}),
        Resource("oidc/role/{name}", {"key": "quick"}, samples=TEMPLATE, varies=("client_id",)),
        Resource("oidc/scope/{name}", samples=TEMPLATE),
        Resource("oidc/assignment/{name}"),
        Resource("oidc/client/{name}", {"key": "quick"}, samples={"assignments": ["allow_all"], "client_type": "public"},
                 varies=("client_id", "client_secret")),
        Resource("oidc/provider/{name}", samples={**ISSUER, "scopes_supported": ["first", "second"]}),
    ], actions=("oidc/introspect", "oidc/*/rotate", "oidc/provider/*/*", "lookup/*", "entity/merge", "entity/batch-delete", "mfa/method/totp/*", "alias*", "persona*")),
]
