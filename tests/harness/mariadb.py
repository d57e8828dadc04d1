"""A MariaDB of a test's own, on a socket and a free loopback port. Its user root needs no password."""
import os
import pathlib
import subprocess

import pytest

from harness.pki import Pki
from harness.ports import free_port
from harness.process import START_TIMEOUT_S, Process, scratch_dir
from harness.wait import until

pymysql = pytest.importorskip("pymysql", reason="python3-pymysql is not installed")

MARIADBD = pathlib.Path(os.environ.get("PEER_MARIADB_SERVER_CORE", "/usr/sbin/mariadbd"))
CERTIFIED_NAME = "db.example.com"  # The server's certificate has this name, and 127.0.0.1 too.
CREATE = "CREATE USER '{{name}}'@'%' IDENTIFIED BY '{{password}}'; GRANT SELECT ON app.* TO '{{name}}'@'%';"
DENIED = 1045


class Mariadb(Process):
    """Without InnoDB, help texts and the schema sys, it is set up in a fraction of a second."""

    def __init__(self):
        if not os.access(MARIADBD, os.X_OK):
            pytest.skip("MariaDB is not installed, and PEER_MARIADB_SERVER_CORE names none")
        self.dir = scratch_dir("mariadb")
        self.log_path, self.socket, self.port = self.dir / "log", self.dir / "socket", free_port()
        self.pki = Pki(self.dir)
        self.cert, self.key = self.pki.issue("server", "server", san=f"IP:127.0.0.1,DNS:{CERTIFIED_NAME}")
        # Debian 12 has share/mysql/mysql_*.sql, and Debian 13 has share/mariadb/mariadb_*.sql.
        tables = next(p for name in ("mariadb", "mysql") if (p := MARIADBD.parents[1] / f"share/{name}/{name}_system_tables.sql").exists())
        (self.dir / "data").mkdir()
        self.command = [MARIADBD, "--no-defaults", f"--datadir={self.dir}/data", f"--tmpdir={self.dir}", f"--lc-messages-dir={tables.parent}",
                        "--skip-innodb", "--default-storage-engine=Aria", "--aria-pagecache-buffer-size=2M", "--key-buffer-size=1M",
                        *(["--user=root"] if os.geteuid() == 0 else [])]
        setup = ["CREATE DATABASE mysql;", "USE mysql;", "SET @auth_root_socket = NULL;", tables.read_text(),
                 tables.with_name(f"{tables.stem}_data.sql").read_text(), "CREATE DATABASE app;", "CREATE TABLE app.orders SELECT 42 AS id;", ""]
        done = subprocess.run([*self.command, "--bootstrap"], input="\n".join(setup), text=True, capture_output=True, timeout=START_TIMEOUT_S)
        assert done.returncode == 0, done.stderr

    def spawn(self):
        with open(self.log_path, "ab") as log:
            self.process = subprocess.Popen(
                [*self.command, f"--socket={self.socket}", "--bind-address=127.0.0.1", f"--port={self.port}", "--skip-name-resolve",
                 f"--ssl-ca={self.pki.ca}", f"--ssl-cert={self.cert}", f"--ssl-key={self.key}"], stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def wait_ready(self, timeout):
        def responds():
            assert self.alive(), self.log
            try:
                return self.sql("SELECT 1")
            except pymysql.OperationalError:
                return False
        until(responds, timeout)

    def close_clients(self):
        pass

    def sql(self, *statements, user="root", password=""):
        """The first column of the last statement's rows."""
        with pymysql.connect(unix_socket=str(self.socket), user=user, password=password.encode(), autocommit=True,
                             read_timeout=START_TIMEOUT_S) as connection, connection.cursor() as cursor:
            for statement in statements:
                cursor.execute(statement)
            return [row[0] for row in cursor.fetchall()]

    def works(self, user, password):
        try:
            return self.sql("SELECT 1", user=user, password=password) == [1]
        except pymysql.OperationalError as e:
            assert e.args[0] in (DENIED, 1698), e  # MariaDB has either number for a user that does not exist.
            return False

    def users(self):
        return set(self.sql("SELECT User FROM mysql.user"))

    def admin(self, user, password="first/Pass@word:(1)", more=""):
        """Makes a user with the least that vault needs, and returns the settings of a connection as that user."""
        self.sql(f"CREATE USER '{user}'@'%' IDENTIFIED BY '{password}' {more}", f"GRANT CREATE USER ON *.* TO '{user}'@'%'",
                 f"GRANT SELECT ON app.* TO '{user}'@'%' WITH GRANT OPTION")
        return dict(plugin_name="mysql-database-plugin", allowed_roles="*", connection_url=self.dsn(), username=user, password=password)

    def dsn(self, rest=""):
        return "{{username}}:{{password}}@tcp(127.0.0.1:%d)/%s" % (self.port, rest)
