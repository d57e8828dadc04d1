"""HashiCorp's Vault and ours use the same MariaDB, and ours has imported that Vault's connections, roles and leases."""
import re
import time
import types

import pytest

from harness.mariadb import CERTIFIED_NAME, CREATE, Mariadb
from harness.vault import VaultServer
from originals import OriginalVault
from test_peer_vault_import_access import import_into

pytestmark = pytest.mark.slow

PLUGINS = [f"mysql{kind}-database-plugin" for kind in ("", "-aurora", "-rds", "-legacy")]
ROLE = "a-role-with-a-long-name"


@pytest.fixture(scope="module")
def world():
    with Mariadb() as maria, OriginalVault() as theirs, VaultServer() as ours:
        maria.start()
        c = theirs.start().init_and_unseal().client
        config = maria.admin("admin")
        maria.sql("GRANT UPDATE ON mysql.* TO admin", "CREATE USER own")
        secure = maria.admin("secure", more="REQUIRE X509") | dict(
            tls_ca=maria.pki.ca.read_text(), tls_certificate_key=maria.cert.read_text() + maria.key.read_text(),
            tls_server_name=CERTIFIED_NAME, tls_skip_verify="false", username_template="t-{{random 8}}")
        mounts = {plugin: config | dict(plugin_name=plugin) for plugin in PLUGINS} | {"secure": secure}
        for mount, settings in mounts.items():
            c.must(c.write(f"sys/mounts/{mount}", type="database"))
            c.must(c.write(f"{mount}/config/c", settings))
            c.must(c.write(f"{mount}/roles/{ROLE}", db_name="c", creation_statements=CREATE, default_ttl="1h"))
        c.must(c.write("secure/rotate-root/c"))
        c.must(c.write("secure/static-roles/s", db_name="c", username="own", rotation_period="100h"))
        c.must(c.write("secure/roles/local", db_name="c", creation_statements=CREATE.replace("%", "localhost")))
        leases = [c.must(c.read(f"secure/creds/{role}")).json for role in (ROLE, "local")]
        import_into(ours, theirs)
        theirs.start().unseal()
        yield types.SimpleNamespace(clients=(ours.client, theirs.client), maria=maria, leases=leases, config=config)


def life_of_a_user(c, maria, mount):
    creds = c.must(c.read(f"{mount}/creds/{ROLE}")).json
    user, password = creds["data"]["username"], creds["data"]["password"]
    return [re.sub(r"-\w{8,}$", lambda random: "?" * len(random[0]), user), creds["lease_duration"], creds["renewable"], maria.works(user, password),
            c.write("sys/leases/renew", lease_id=creds["lease_id"]).status, c.write("sys/leases/revoke", lease_id=creds["lease_id"]).status,
            user in maria.users()]


@pytest.mark.parametrize("mount", [*PLUGINS, "secure"])
def test_connections_and_users_are_alike(world, mount):
    ours, theirs = (c.must(c.read(f"{mount}/config/c")).data for c in world.clients)
    theirs["connection_details"].pop("tls_certificate_key", None)  # We do not show the key.
    assert ours == theirs
    ours, theirs = (life_of_a_user(c, world.maria, mount) for c in world.clients)
    assert ours == theirs and ours[3:] == [True, 200, 204, False]


def test_imported_leases_and_static_roles_go_on(world):
    ours, theirs = world.clients
    for lease in world.leases:
        assert world.maria.works(lease["data"]["username"], lease["data"]["password"])
        ours.must(ours.write("sys/leases/renew", lease_id=lease["lease_id"]))
        ours.must(ours.write("sys/leases/revoke", lease_id=lease["lease_id"]))
        assert lease["data"]["username"] not in world.maria.users()
    old = theirs.read("secure/static-creds/s").data["password"]
    assert ours.read("secure/static-creds/s").data["password"] == old and world.maria.works("own", old)
    ours.must(ours.write("secure/rotate-role/s"))
    assert world.maria.works("own", ours.read("secure/static-creds/s").data["password"]) and not world.maria.works("own", old)


def test_the_same_connections_work(world):
    maria, ca = world.maria, world.maria.pki.ca.read_text()
    rests = ["", "app", "%61pp?", "mysqlx", "?tls=true", "?tls=false", "?tls=SKIP-VERIFY", "?tls=preferred", "?tls=custom", "?timeout=5", "?lone",
             "?timeout=5s&readTimeout=1m&parseTime=true&loc=UTC&charset=utf8mb4", "?sql_mode=%27ANSI%27", "?unknown=1", "?loc=Etc/UTC",
             "?allowNativePasswords=false", "?multiStatements=true&interpolateParams=1&maxAllowedPacket=0"]
    addresses = [f"unix({maria.socket})/", f"(127.0.0.1:{maria.port})/", f"tcp(127.0.0.1:{maria.port})", f"127.0.0.1:{maria.port}/"]
    cases = [*(dict(connection_url=maria.dsn(rest)) for rest in rests), *(dict(connection_url="{{username}}:{{password}}@" + a) for a in addresses),
             dict(tls_ca=ca), dict(tls_ca="x"), dict(tls_ca=ca, tls_server_name="other"), dict(tls_ca=ca, tls_server_name="other", tls_skip_verify=True),
             dict(tls_ca=ca, tls_certificate_key=ca), dict(tls_server_name="other"), dict(password="wrong"),
             dict(rotation_schedule="0 3 * * *"), dict(rotation_period="1h")]
    ours, theirs = ([(case, c.write(f"secure/config/n{n}", world.config | case).status < 300) for n, case in enumerate(cases)] for c in world.clients)
    assert ours == theirs and {works for _, works in ours} == {True, False}


def test_schedules_have_the_same_next_time(world):
    """Both accept a time zone and ignore it."""
    world.maria.sql("CREATE USER scheduled")
    month = (time.gmtime().tm_mon + 4) % 12 + 1
    for zone in ("TZ=UTC", "CRON_TZ=Europe/Paris", "TZ=Australia/Lord_Howe"):
        due = []
        for c in world.clients:
            c.must(c.write("secure/static-roles/z", db_name="c", username="scheduled", rotation_schedule=f"{zone} 15 12 9 {month} *"))
            c.must(c.write("secure/rotate-role/z"))
            due.append(c.must(c.read("secure/static-creds/z")).data["ttl"] + time.time())
            c.must(c.delete("secure/static-roles/z"))
        assert abs(due[0] - due[1]) < 600 and time.gmtime(due[0]).tm_hour == 12, zone
