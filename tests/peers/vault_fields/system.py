"""What is stored below sys/."""
from vault_fields.table import Engine, Resource

POLICY = 'path "a/*" {\n  capabilities = ["read"]\n}\n'
PASSWORDS = 'length = 8\nrule "charset" {\n  charset = "abc"\n}\n'
TUNING = {"default_lease_ttl": 7200, "max_lease_ttl": 7200 * 24 * 30, "listing_visibility": "unauth", "token_type": "batch",
          "user_lockout_config": {"lockout_threshold": "3", "lockout_duration": "2h"}}
CONFIGS = [{key: value} for key, value in {
    "default_lease_ttl": "2h", "max_lease_ttl": "system", "force_no_cache": True, "audit_non_hmac_request_keys": ["b", "A"],
    "audit_non_hmac_response_keys": "b,A", "listing_visibility": "hidden", "passthrough_request_headers": ["b"],
    "allowed_response_headers": ["b"], "token_type": "batch", "allowed_managed_keys": ["b"], "delegated_auth_accessors": [],
    "identity_token_key": "", "plugin_version": "", "trim_request_trailing_slashes": True}.items()]


def mounted(table, kind):
    def setup(client, name):
        clear(table)(client, name)
        client.must(client.write(f"sys/{table}/{name}", type=kind))
    return setup


def clear(table):
    """The original writes its whole table for each change, so the mounts of earlier cases go."""
    def setup(client, _):
        for path in client.read(f"sys/{table}").data:
            if path.startswith("case"):
                client.must(client.delete(f"sys/{table}/{path}"))
    return setup


def mount(table, kind):
    return Resource(f"{table}/{{path}}", {"type": kind}, samples={"config": CONFIGS[0], "plugin_name": kind}, also={"config": CONFIGS},
                    setup=clear(table))


def no_quotas(client, _):
    """A path has only one quota."""
    listed = client.list("sys/quotas/rate-limit")
    for name in listed.data["keys"] if listed.status == 200 else ():
        client.must(client.delete(f"sys/quotas/rate-limit/{name}"))


def reset(path, **body):
    def setup(client, _):
        client.must(client.write(f"sys/{path}", body))
    return setup


ENGINES = [
    Engine("sys", "sys", None, [
        mount("mounts", "transit"), mount("auth", "userpass"),
        Resource("mounts/{path}/tune", samples=TUNING, setup=mounted("mounts", "transit")),
        Resource("auth/{path}/tune", samples=TUNING, setup=mounted("auth", "userpass")),
        Resource("mounts/auth/{path}/tune", samples=TUNING, setup=mounted("auth", "userpass")),
        Resource("policies/acl/{name}", {"policy": POLICY}),
        Resource("policy/{name}", {"policy": POLICY}, samples={"rules": POLICY}, needs={"rules": {"policy": None}}),
        Resource("policies/password/{name}", {"policy": PASSWORDS}, samples={"entropy_source": "platform"}),
        Resource("config/auditing/request-headers/{header}"),
        Resource("config/cors", {"allowed_origins": ["http://b.example", "http://A.example"]}),
        Resource("quotas/config", setup=reset("quotas/config", rate_limit_exempt_paths=[], enable_rate_limit_audit_logging=False,
                                              enable_rate_limit_response_headers=False, absolute_rate_limit_exempt_paths=[])),
        Resource("quotas/rate-limit/{name}", {"rate": 1000, "path": "cubbyhole/"}, samples={"group_by": "ip", "type": "rate-limit"},
                 also={"rate": [1.5, "1.5"], "path": ["cubbyhole", "cubbyhole/a", "cubbyhole/a*"]}, setup=no_quotas),
        Resource("rotate/config", samples={"interval": 7200 * 24, "max_operations": 2000000},
                 setup=reset("rotate/config", enabled=True, interval=0, max_operations=3000000)),
        Resource("tools/hash", {"input": "YQ=="}, samples={"algorithm": "sha2-512", "format": "base64"}, read=None),
        Resource("tools/random", samples={"format": "hex", "drbg": "auto"}, read=None, varies=("random_bytes",)),
    ], actions=("audit*", "capabilities*", "decode-token", "generate-root*", "init", "internal/*", "leases/*", "loggers*", "mfa/*",
                "plugins/*", "raw*", "rekey*", "remount", "renew*", "revoke*", "tools/*", "unseal", "wrapping/*",
                "config/ui/*")),
]
