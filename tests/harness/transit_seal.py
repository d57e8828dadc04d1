"""A Vault that serves as the key service of another one's transit seal."""
from harness.wait import until

POLICY = """
path "transit/encrypt/*" { capabilities = ["update"] }
path "transit/decrypt/*" { capabilities = ["update"] }
"""


def serve_keys(server, *names):
    """Gives an unsealed server a transit engine with these keys, and the policy "unseal" that may use them."""
    server.mount("transit", "transit")
    for name in names:
        server.client.must(server.client.write(f"transit/keys/{name}"))
    server.policy("unseal", POLICY)
    return server


def seal_token(service, **fields):
    return service.token("unseal", **{"no_parent": True, "period": "1h", **fields})["client_token"]


def seal_block(service, key, **settings):
    """The text of a seal block with a new token. A setting of None is left out."""
    settings = {"address": service.url, "mount_path": "transit/", "key_name": key, **settings}
    if "token" not in settings:
        settings["token"] = seal_token(service)
    lines = "".join(f'  {name} = "{value}"\n' for name, value in settings.items() if value is not None)
    return f'seal "transit" {{\n{lines}}}\n'


def wait_unsealed(server):
    """Returns the server once it serves requests."""
    with server.new_client("") as c:
        until(lambda: c.read("sys/health").status == 200)
    return server
