"""The application of docs/guides/three-machines.md, with images that stand in for the stock ones and are made of this host's programs.

The shop serves a page at "/". A POST to ROWS?WORD stores that word as a row, and a GET of ROWS lists the rows.
"""
import datetime
import hashlib
import io
import json
import pathlib
import re
import shutil
import subprocess
import tarfile
import tempfile
from typing import Any, Iterable

from harness import postgres, s3_store
from harness.api import ROOT
from harness.machines import Machine

NAME, PAGE, ROWS = "shop.example.com", "shop", "/cgi-bin/rows"
DUMPS = "dumps/"  # The keys of the dumps in the store begin with this.
LATEST = f"{DUMPS}latest.sql.gz"
RETURN_FROM_DUMP = "stead kubectl delete pvc,pod -l app=db"
USERS = {"etc/passwd": "root:x:0:0::/root:/bin/sh\ncurl_user:x:100:101::/:/bin/sh\npostgres:x:999:999::/var/lib/postgresql:/bin/sh\n",
         "etc/group": "root:x:0:\ncurl_group:x:101:\npostgres:x:999:\n"}
# As in the stock image, a directory with PG_VERSION counts as initialized, and scripts run while the server listens on no port.
ENTRYPOINT = """#!/bin/sh
set -eo pipefail
[ "$1" = postgres ] || exec "$@"
mkdir -p "$PGDATA"
chmod 00700 "$PGDATA"
if [ "$(id -u)" = 0 ]; then
    chown -R postgres "$PGDATA"
    exec su -p postgres -c 'exec docker-entrypoint.sh postgres'
fi
if [ ! -s "$PGDATA/PG_VERSION" ]; then
    : "${POSTGRES_PASSWORD:?}" "${POSTGRES_USER:=postgres}" "${POSTGRES_DB:=$POSTGRES_USER}"
    sql() { psql -v ON_ERROR_STOP=1 --username "$POSTGRES_USER" --no-password --no-psqlrc --dbname "$POSTGRES_DB" "$@"; }
    echo "$POSTGRES_PASSWORD" | initdb --username="$POSTGRES_USER" --pwfile=/dev/stdin --no-sync
    echo 'host all all all scram-sha-256' >>"$PGDATA/pg_hba.conf"
    printf '%s\\n' "listen_addresses = '*'" 'jit = off' >>"$PGDATA/postgresql.conf"
    pg_ctl -o "-c listen_addresses=''" -w start
    [ "$POSTGRES_DB" = postgres ] || sql --dbname postgres -c "CREATE DATABASE \\"$POSTGRES_DB\\""
    for file in /docker-entrypoint-initdb.d/*; do
        case $file in
        *.sh) if [ -x "$file" ]; then "$file"; else . "$file"; fi ;;
        *.sql) sql -f "$file" ;;
        *.sql.gz) gunzip -c "$file" | sql ;;
        esac
    done
    pg_ctl -m fast -w stop
fi
exec "$@"
"""
HANDLER = r"""#!/bin/sh
statement='SELECT word FROM words'
[ "$REQUEST_METHOD" = GET ] || statement="INSERT INTO words VALUES (:'word')"
export PGCONNECT_TIMEOUT=3 PGOPTIONS=--client-min-messages=error
status='200 OK'
out=$(echo "CREATE TABLE IF NOT EXISTS words (word text); $statement" |
    psql -XAtq -v ON_ERROR_STOP=1 -v word="$QUERY_STRING" "$DATABASE_URL" 2>&1) || status='500 Internal Server Error'
printf 'HTTP/1.0 %s\r\nContent-Length: %d\r\nConnection: close\r\n\r\n%s' "$status" ${#out} "$out"
"""


def host_lacks() -> str:
    """Returns why this host cannot build the images, or ""."""
    missing = [name for name in ("busybox", "curl", "openssl") if not shutil.which(name)] + ["PostgreSQL"] * (not postgres.binaries())
    return f"needs {', '.join(missing)}" if missing else ""


def manifest(tls_secret: str = "") -> str:
    """The page's shop.yaml with the values of s3_store. With a Secret's name, the Ingress takes its certificate from there."""
    [text] = [block for block in re.findall(r"```yaml\n(.*?)```", (ROOT / "docs/guides/three-machines.md").read_text(), re.S) if "CronJob" in block]
    values = {"S3_URL": f"{s3_store.ENDPOINT}/{s3_store.BUCKET}/{DUMPS[:-1]}", "S3_REGION": s3_store.REGION,
              "S3_KEY": f"{s3_store.KEY_ID}:{s3_store.SECRET}",
              "EMPTY_UNTIL": (datetime.date.today() + datetime.timedelta(days=2)).strftime('"%Y%m%d"')}
    for key, value in values.items():
        text = re.sub(rf"(?m)^(  {key}): .*", rf"\1: {value}", text)
    return str(text.replace(f"hosts: [{NAME}]", f"hosts: [{NAME}], secretName: {tls_secret}") if tls_secret else text)


def image_names() -> dict[str, str]:
    """The manifest's images, by their names without a tag."""
    return {name.split(":")[0]: name for name in re.findall(r"image: (\S+)", manifest())}


def add(archive: tarfile.TarFile, name: str, content: bytes = b"", **fields: Any) -> None:
    entry = tarfile.TarInfo(name)
    for field, value in {"size": len(content), "mode": 0o755, **fields}.items():
        setattr(entry, field, value)
    archive.addfile(entry, io.BytesIO(content))


def library_path(path: str) -> str:
    """An image has no ld.so.cache, so a library from a directory such as /usr/local/lib goes where the loader looks by default."""
    return path[1:] if path.startswith(("/lib", "/usr/lib")) else f"usr/lib/{pathlib.Path(path).name}"


def layer(programs: Iterable[object], data: Iterable[pathlib.Path], texts: dict[str, str]) -> bytes:
    """It has busybox, the programs and the data at their paths on the host, the programs' libraries, and the texts."""
    busybox = str(shutil.which("busybox"))
    paths = [busybox, *map(str, programs)]
    libraries = re.findall(r"(/\S+) \(0x", subprocess.run(["ldd", *paths], capture_output=True, text=True).stdout)
    files = {path[1:]: pathlib.Path(path).read_bytes() for path in {*paths, *(str(path) for path in data if path.is_file())}}
    files |= {library_path(path): pathlib.Path(path).read_bytes() for path in set(libraries)}
    files |= {name: text.encode() for name, text in (USERS | texts).items()}
    applets = {f"bin/{name}" for name in subprocess.check_output([busybox, "--list"], text=True).split()} - set(files)
    with tarfile.open(fileobj=(content := io.BytesIO()), mode="w") as archive:
        for directory in sorted({"bin", "var", "var/run", *(str(parent) for name in files for parent in pathlib.Path(name).parents)} - {"."}):
            add(archive, directory, type=tarfile.DIRTYPE)
        for directory in "tmp", "var/run/postgresql":
            add(archive, directory, type=tarfile.DIRTYPE, mode=0o1777)
        for name in sorted(files):
            add(archive, name, files[name])
        for name in sorted(applets):
            add(archive, name, type=tarfile.SYMTYPE, linkname=busybox)
    return content.getvalue()


def write_image(path: pathlib.Path, name: str, content: bytes, **config: object) -> None:
    """Writes an OCI archive. Nothing in it is compressed, which saves each machine the time to inflate it."""
    def blob(kind: str, data: bytes) -> dict[str, object]:
        digest = hashlib.sha256(data).hexdigest()
        add(archive, f"blobs/sha256/{digest}", data)
        return dict(mediaType=f"application/vnd.oci.image.{kind}", digest=f"sha256:{digest}", size=len(data))

    architecture = subprocess.check_output(["dpkg", "--print-architecture"], text=True).strip()
    with tarfile.open(path, "w") as archive:
        files = blob("layer.v1.tar", content)
        settings = dict(architecture=architecture, os="linux", config=config, rootfs=dict(type="layers", diff_ids=[files["digest"]]))
        image = dict(schemaVersion=2, config=blob("config.v1+json", json.dumps(settings).encode()), layers=[files])
        entry = blob("manifest.v1+json", json.dumps(image).encode()) | dict(annotations={"io.containerd.image.name": name})
        add(archive, "index.json", json.dumps(dict(schemaVersion=2, manifests=[entry])).encode())
        add(archive, "oci-layout", b'{"imageLayoutVersion": "1.0.0"}')


class Shop(s3_store.Store):
    """The store and the images, for `with`. Call `listen` once for a network, and `load` for each of its machines."""

    def __init__(self) -> None:
        super().__init__()
        self.images = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(prefix="stead-shop-", dir="/var/tmp")))
        names = image_names()
        tools = postgres.binaries()
        path = f"PATH=/usr/local/bin:{tools}:/usr/bin:/bin"
        programs = [*(tools / name for name in ("postgres", "initdb", "pg_ctl", "pg_dump", "pg_isready", "psql")),
                    *(tools.parent / f"lib/{name}.so" for name in ("plpgsql", "dict_snowball"))]
        data = [*pathlib.Path("/usr/share/postgresql", tools.parent.name).rglob("*"), pathlib.Path("/usr/share/zoneinfo/UTC")]
        write_image(self.images / "postgres.tar", f"docker.io/library/{names['postgres']}",
                    layer(programs, [file for file in data if "man" not in file.parts], {"usr/local/bin/docker-entrypoint.sh": ENTRYPOINT}),
                    Env=[path, "PGDATA=/var/lib/postgresql/data"], Entrypoint=["docker-entrypoint.sh"], Cmd=["postgres"], StopSignal="SIGINT")
        write_image(self.images / "curl.tar", f"docker.io/{names['curlimages/curl']}",
                    layer([shutil.which("curl")], [], {"cacert.pem": self.certificate}),
                    Env=[path, "CURL_CA_BUNDLE=/cacert.pem"], Entrypoint=["curl"], User="curl_user")
        write_image(self.images / "shop.tar", names["example.com/shop"],
                    layer([tools / "psql"], [], {"www/index.html": PAGE, f"www{ROWS}": HANDLER}),
                    Env=[path], Cmd=["sh", "-c", "trap exit TERM; httpd -f -h /www & wait"])

    def load(self, machine: Machine) -> None:
        """Gives the machine the images, and the store's certificate."""
        self.trust(machine)
        shutil.copytree(self.images, machine.root / "opt/images")
        machine.sh("for image in /opt/images/*; do stead rkt fetch --insecure-options=image oci:$image; done; rm -r /opt/images")
