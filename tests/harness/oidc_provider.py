"""Sets up a vault, ours or HashiCorp's, as an OpenID Connect provider, and makes the requests of a login there."""
import base64
import json
import urllib.parse

from harness.vault import b64

OIDC = "identity/oidc"
REDIRECT = "https://app.example/callback"
VERIFIER = "dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk"  # RFC 7636 appendix B
PKCE = {"code_challenge": "E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM", "code_challenge_method": "S256"}
TEMPLATE = '{"email": {{identity.entity.metadata.email}}, "groups": {{identity.entity.groups.names}} }'


def part_of(token, index=1):
    """The claims of a JWT, or with 0 its header. Nothing is verified."""
    return json.loads(base64.urlsafe_b64decode(token.split(".")[index] + "=="))


def given(fields):
    return {name: value for name, value in fields.items() if value is not None}


class Provider:
    """A provider, and a key, role, scope, assignment, client, group and entity, all of one name. The entity is in the group through
    a subgroup. In each request, a field that is None is left out."""

    def __init__(self, server, name, algorithm="ES256", **client):
        self.server, self.name, self.path = server, name, f"{OIDC}/provider/{name}"
        self.issuer = f"{server.url}/v1/{self.path}"
        self.entity = self.put("identity/entity", name=name, metadata={"email": "ann@example.com"}).data["id"]
        self.team = self.put("identity/group", name=f"{name}-team", member_entity_ids=[self.entity]).data["id"]
        self.group = self.put("identity/group", name=name, member_group_ids=[self.team]).data["id"]
        server.policy(name, f'path "{OIDC}/token/*" {{ capabilities = ["read"] }}')
        self.put(f"auth/token/roles/{name}", allowed_entity_aliases=name, allowed_policies=name, orphan=True)
        self.accessor = server.client.read("sys/auth").data["token/"]["accessor"]
        self.put("identity/entity-alias", name=name, canonical_id=self.entity, mount_accessor=self.accessor)
        self.token = self.put(f"auth/token/create/{name}", entity_alias=name).auth["client_token"]

        self.put(f"{OIDC}/key/{name}", algorithm=algorithm, allowed_client_ids="*")
        self.put(f"{OIDC}/role/{name}", key=name, template=TEMPLATE, client_id=name)
        self.put(f"{OIDC}/scope/{name}", template=TEMPLATE)
        self.put(f"{OIDC}/assignment/{name}", group_ids=self.group)
        self.put(f"{OIDC}/client/{name}", {"key": name, "assignments": name, "redirect_uris": [REDIRECT, "http://127.0.0.1/cb"], **client})
        registered = server.client.read(f"{OIDC}/client/{name}").data
        self.client_id, self.secret = registered["client_id"], registered.get("client_secret")
        self.put(self.path, issuer=server.url, allowed_client_ids=self.client_id, scopes_supported=name)

    def put(self, path, body=None, /, **fields):
        return self.server.client.must(self.server.client.write(path, body, **fields))

    def identity_token(self):
        return self.server.client.must(self.server.client.read(f"{OIDC}/token/{self.name}", by=self.token)).data["token"]

    def introspect(self, token, **fields):
        return self.server.client.write(f"{OIDC}/introspect", token=token, **fields).json

    def authorize(self, method="GET", path=None, by=None, **fields):
        fields = given({"client_id": self.client_id, "redirect_uri": REDIRECT, "response_type": "code", "scope": f"openid {self.name}",
                        "state": "s", "nonce": "n", **fields})
        return self.server.client.call(method, f"{path or self.path}/authorize", by=self.token if by is None else by,
                                       **{"query" if method == "GET" else "body": fields})

    def code(self, **fields):
        return self.server.client.must(self.authorize(**fields)).json["code"]

    def exchange(self, code, via=None, path=None, basic=None, **fields):
        """basic is the client's id and secret for the header. By default they are its own, in the body."""
        own = {} if basic else {"client_id": self.client_id, "client_secret": self.secret}
        form = urllib.parse.urlencode(given({"grant_type": "authorization_code", "code": code, "redirect_uri": REDIRECT, **own, **fields}))
        headers = given({"Content-Type": "application/x-www-form-urlencoded", "Authorization": basic and "Basic " + b64(":".join(basic))})
        return (via or self.server.client).raw("POST", f"/v1/{path or self.path}/token", form, headers, by="")

    def tokens(self, **fields):
        return self.server.client.must(self.exchange(self.code(**fields))).json

    def userinfo(self, token, method="GET", path=None):
        return self.server.client.call(method, f"{path or self.path}/userinfo", headers={"Authorization": f"Bearer {token}"}, by="")
