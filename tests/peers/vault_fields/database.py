"""The database engine, with a PostgreSQL that both servers use."""
import atexit
import contextlib
import functools
import json
import urllib.parse

import pytest

from harness.postgres import Postgres, binaries
from harness.vault import b64
from originals import OriginalVault
from vault_fields.table import Engine, Resource

CONNECTION = {"plugin_name": "postgresql-database-plugin", "connection_url": "$url", "username": "admin", "password": "secret"}
STATEMENTS = ["SELECT 2, 3", "SELECT 1"]
ENCODINGS = ["SELECT 1; SELECT 2", json.dumps(STATEMENTS), b64("SELECT 1"), b64(json.dumps(STATEMENTS))]
KINDS = ("creation", "renew", "revocation", "rollback")


@functools.cache
def postgres_url():
    """The server starts when it is first needed, and ends with the tests."""
    if binaries() is None:
        pytest.skip("PostgreSQL is not installed")
    stack = contextlib.ExitStack()
    atexit.register(stack.close)
    pg = stack.enter_context(Postgres())
    pg.sql("CREATE ROLE admin LOGIN SUPERUSER PASSWORD 'secret'; CREATE ROLE ours LOGIN; CREATE ROLE theirs LOGIN")
    return "postgresql://{{username}}:{{password}}@/postgres?host=" + urllib.parse.quote(str(pg.socket), "")


def connect(client):
    client.must(client.write("database/config/c", CONNECTION, connection_url=postgres_url(), allowed_roles="*"))
    return {"url": postgres_url(), "user": "theirs" if isinstance(client.server, OriginalVault) else "ours"}


def no_static_roles(client, _):
    """PostgreSQL refuses two changes of one user at a time, so no role of an earlier case may rotate meanwhile."""
    listed = client.list("database/static-roles")
    for name in listed.data["keys"] if listed.status == 200 else ():
        client.must(client.delete(f"database/static-roles/{name}"))


SCHEDULE = {"rotation_period": None, "rotation_schedule": "0 3 * * *"}

ENGINES = [
    Engine("database", "database", {"type": "database"}, setup=connect, resources=[
        Resource("config/{name}", {**CONNECTION, "verify_connection": False}, samples={"root_rotation_statements": STATEMENTS}),
        Resource("roles/{name}", {"db_name": "c", "creation_statements": STATEMENTS},
                 samples={"credential_type": "password", **{f"{kind}_statements": STATEMENTS for kind in KINDS}},
                 also={f"{kind}_statements": ENCODINGS for kind in KINDS}),
        Resource("static-roles/{name}", {"db_name": "c", "username": "$user", "rotation_period": 7200}, varies=("username",),
                 setup=no_static_roles,
                 samples={"credential_type": "password", "rotation_statements": STATEMENTS, "rotation_schedule": "0 3 * * *"},
                 needs={"rotation_schedule": SCHEDULE, "rotation_window": SCHEDULE},
                 also={"rotation_statements": ENCODINGS,
                       "rotation_schedule": ["*/15 1-5 1,15 JAN-jun sat", "0 0 ? * ?", "5/10 * * * *", "0 0 * * 7", "0 0 0 * * *", "60 * * * *",
                                             "@daily", "5-1 * * * *", "*/0 * * * *", " 0  3 * * * ", "TZ=UTC 0 3 * * *", "0 0 30 2 *"]}),
    ]),
]
