"""The engines that store what they are given."""
from harness.wait import until
from vault_fields.table import Engine, Resource


def two_versions(client, name):
    for value in ("1", "2"):
        client.must(client.write(f"kv2/data/{name}", data={"x": value}))


def wait_for_upgrade(client):
    until(lambda: client.read("kv2/config").status == 200)


VERSIONS = {"body": {"versions": [1]}, "samples": {"versions": ["2", "1"]}, "also": {"versions": [[1, 2], 1, [9], [0]]},
            "read": "metadata/$name", "setup": two_versions}

ENGINES = [
    Engine("kv 1", "kv1", {"type": "kv"}, []),
    Engine("cubbyhole", "cubbyhole", None, []),
    Engine("kv 2", "kv2", {"type": "kv", "options": {"version": "2"}}, setup=wait_for_upgrade, resources=[
        Resource("config"),
        Resource("data/{path}", {"data": {"x": "1"}}, samples={"options": {"cas": 0}},
                 also={"options": [{"cas": "0"}, {"cas": 1}, {"cas": None}, {"cas": ""}, {"other": 1}]}),
        Resource("metadata/{path}", {"max_versions": 5},
                 also={"custom_metadata": [{"a": 1}, {"a": True}, {"a": ""}, {"a": None}, {"": "x"}, {"a": ["x"]}]}),
        *(Resource(f"{verb}/{{path}}", **VERSIONS) for verb in ("delete", "undelete", "destroy")),
    ]),
]
