"""A PostgreSQL of a test's own: as an unprivileged user, in a temporary directory, on a socket there
and on no port. Its superuser `owner` needs no password; everybody else does."""
import os
import pathlib
import pwd
import shutil
import subprocess

from .users import as_user
from .vault import scratch_dir

TIMEOUT_S = 60


def binaries():
    """The directory of initdb and pg_ctl, or None: PG_BIN, else the newest that is installed."""
    named = pathlib.Path(os.environ.get("PG_BIN", "/nowhere"))
    if os.access(named / "initdb", os.X_OK):
        return named
    found = sorted(pathlib.Path("/usr/lib/postgresql").glob("*/bin/initdb"),
                   key=lambda p: [int(n) for n in p.parts[-3].split(".")])
    return found[-1].parent if found else None


class Postgres:
    """stop() is a crash, start() brings it back with its data; remove() ends it for good."""

    def __init__(self):
        self.dir = scratch_dir("pg")
        self.socket = self.dir / "run"
        self.data = self.socket / "data"
        self.running = False
        self.socket.mkdir()
        if os.geteuid() == 0:  # initdb refuses to run as root
            self.dir.chmod(0o755)
            shutil.chown(self.socket, "nobody")
        self._run("initdb", "-D", self.data, "-U", "owner", "--auth=trust", "-E", "UTF8", "-N")
        hba = "local all owner trust\nlocal all all scram-sha-256\n"
        (self.data / "pg_hba.conf").write_text(hba)
        self.start()

    def _run(self, name, *words):
        as_nobody = []
        if os.geteuid() == 0:
            nobody = pwd.getpwnam("nobody")
            as_nobody = as_user(nobody.pw_uid, nobody.pw_gid, [])
        # A file, not a pipe: the server it leaves behind would hold a pipe open.
        with open(self.dir / "log", "ab") as log:
            subprocess.run([*as_nobody, binaries() / name, *words], check=True, stdout=log, stderr=log,
                           stdin=subprocess.DEVNULL, cwd="/", timeout=TIMEOUT_S)

    def start(self):
        self._run("pg_ctl", "-D", self.data, "-w", "-l", self.socket / "server.log", "-o",
                  f"-k {self.socket} -c listen_addresses='' -c fsync=off", "start")
        self.running = True

    def stop(self):
        if self.running:
            self._run("pg_ctl", "-D", self.data, "-m", "immediate", "-w", "stop")
        self.running = False

    def remove(self):
        self.stop()
        shutil.rmtree(self.dir, ignore_errors=True)

    def psql(self, statement, user="owner", password=None):
        """The finished process: rows in stdout, one a line, columns between '|'."""
        env = {**os.environ, "PGPASSWORD": password or "", "PGOPTIONS": ""}
        return subprocess.run(["psql", "-h", str(self.socket), "-U", user, "-d", "postgres",
                               "-wXAtqc", statement], capture_output=True, text=True, env=env,
                              timeout=TIMEOUT_S)

    def sql(self, statement, user="owner", password=None):
        r = self.psql(statement, user, password)
        assert r.returncode == 0, r.stderr
        return r.stdout.strip()

    def works(self, user, password):
        """Whether a login with these succeeds."""
        return self.psql("SELECT 1", user, password).returncode == 0

    def has(self, user):
        name = user.replace("'", "''")
        return self.sql(f"SELECT count(*) FROM pg_roles WHERE rolname = '{name}'") == "1"

    def valid_until(self, user):
        """Seconds since 1970."""
        return float(self.sql("SELECT extract(epoch FROM rolvaliduntil) FROM pg_roles "
                              f"WHERE rolname = '{user}'"))

    def __enter__(self):
        return self

    def __exit__(self, *exc):
        self.remove()
