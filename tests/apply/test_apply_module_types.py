"""The types of popular modules: archive, ini_subsetting, loginctl_user, sysctl_runtime and those of MariaDB."""
import hashlib
import os
import shutil
import subprocess
import tarfile
from pathlib import Path
from typing import Any

import pytest

from harness.apply import Apply, catalog, needs_puppet, resource
from harness.ring import program
from test_apply_beside_puppet import MODULES, run, tree
from test_apply_system_types import in_namespaces, needs_root, twice


@pytest.fixture
def archive(apply: Apply) -> dict[str, Any]:
    with tarfile.open(apply.dir / "source.tar.gz", "w:gz") as tar:
        tar.add(apply.write("data", "data"), "app/data")
    (apply.dir / "opt").mkdir()
    return {"source": "~/source.tar.gz", "extract": True, "extract_path": "~/opt", "creates": "~/opt/app"}


def test_an_archive_is_verified_extracted_and_removed(apply: Apply, archive: dict[str, Any]) -> None:
    ref = "Archive[~/cache/a b.tgz]"
    assert "does not have the checksum" in apply(resource(ref, checksum="0" * 40, **archive), status=4)
    assert not (apply.dir / "cache/a b.tgz").exists() and os.listdir(apply.dir / "opt") == []
    apply.write("sums", f"{hashlib.sha1((apply.dir / 'source.tar.gz').read_bytes()).hexdigest()}  source.tar.gz\n")
    apply.converge(resource(ref, checksum_url="~/sums", checksum_type="sha1", **archive))
    assert apply.read("opt/app/data") == "data" and os.listdir(apply.dir / "cache") == []
    apply.write("cache/a b.tgz", "another version")
    apply.converge(resource(ref, checksum_url="~/sums", cleanup=False, extract_flags="--strip-components=1 -xf", **archive))
    assert apply.read("opt/data") == "data"
    apply.converge(resource(ref, ensure="absent"))
    assert os.listdir(apply.dir / "cache") == []


def test_an_extraction_that_has_failed_is_tried_again(apply: Apply, archive: dict[str, Any]) -> None:
    command = "mkdir -p app && test -e ~/works && tar xf %s"
    apply(resource("Archive[~/a.tgz]", extract_command=command, **archive), status=6)
    apply.write("works", "")
    apply.converge(resource("Archive[~/a.tgz]", extract_command=command, **archive))
    assert apply.read("opt/app/data") == "data"


@needs_root
@pytest.mark.parametrize("path, extract_path", [("~/a.tgz", "~/ann/link"), ("~/ann/link/new/a.tgz", "~/opt")])
def test_no_archive_goes_through_a_link_of_a_user_into_anothers_directory(apply: Apply, archive: dict[str, Any], path: str,
                                                                          extract_path: str) -> None:
    apply.write("ann/.profile", "")
    apply.write("closed/opt/kept", "")
    (apply.dir / "ann/link").symlink_to("../closed/opt")
    os.lchown(apply.dir / "ann/link", 1000, 1000)
    wanted = resource(f"Archive[{path}]", **{**archive, "extract_path": extract_path, "creates": f"{extract_path}/app"})
    assert "ann/link belongs to a user" in apply(wanted, status=4)
    assert os.listdir(apply.dir / "closed/opt") == ["kept"]
    subprocess.run(["chown", "1000", apply.dir / "closed/opt"], check=True)
    (apply.dir / "closed/opt/new").mkdir()
    os.chown(apply.dir / "closed/opt/new", 1000, 1000)
    apply.converge(wanted)


@pytest.mark.slow
@needs_puppet
@needs_root
def test_puppet_leaves_the_same_subsettings(tmp_path: Path) -> None:
    if not (MODULES / "inifile").exists():
        pytest.skip("puppet-module-puppetlabs-inifile is not installed")
    manifest = """ini_subsetting {
      default: path => "$d/ini", setting => 'ARGS', key_val_separator => '=';
      'changed': subsetting => '-Xmx', value => '2g';
      'gone': subsetting => '-v', use_exact_match => true, ensure => absent;
      'after': subsetting => '-new', insert_type => after, insert_value => '-Xmx';
      'start': subsetting => '-first', insert_type => start;
      'pair': section => 's', subsetting => 'b', value => '3', subsetting_separator => ',', subsetting_key_val_separator => ':';
      'made': section => 's', setting => 'new', subsetting => 'x', quote_char => '"';
      'emptied': section => 's', setting => 'last', subsetting => 'x', ensure => absent, delete_if_empty => true;
    }"""
    for tool in "puppet", "stead":
        (tmp_path / tool).mkdir()
        (tmp_path / tool / "ini").write_text('ARGS="-Xmx1g -v -verbose"\n[s]\nARGS=a:1, b:2\nlast=x\n')
        run(tool, tmp_path / tool, manifest, 2)
    assert tree(tmp_path / "stead") == tree(tmp_path / "puppet")
    run("stead", tmp_path / "puppet", manifest, 0)


@needs_root
def test_a_user_lingers_in_an_image(apply: Apply) -> None:
    apply.write("root/etc/passwd", "ann:x:1000:1000::/ann:/bin/sh\n")
    apply.write("root/var/lib/systemd/linger/bob", "")
    apply.converge(resource("Loginctl_user[ann]", linger="enabled"), resource("Loginctl_user[bob]"), flags="-t dir://root")
    assert os.listdir(apply.dir / "root/var/lib/systemd/linger") == ["ann"]


@needs_root
def test_sysctl_runtime_sets_the_kernel(apply: Apply) -> None:
    name = "net.ipv4.ip_default_ttl"
    site = apply.write("site.json", catalog(resource(f"Sysctl[{name}]", val=99, target="/etc/s.conf"), resource(f"Sysctl_runtime[{name}]", val=99)))
    in_namespaces(apply.dir / "top", *twice(program("stead-apply"), f"--catalog={site}"), status=0)
    assert "\n99\n" in apply.read("top/kernel") and apply.read("top/etc/s.conf") == f"{name}=99\n"


# The server has only a socket, in a /run of its own.
WITH_MARIADB = """
mount -t tmpfs none /run
mkdir /run/mysqld
apply() { status=0; "$APPLY" --catalog="$1.json" $3 || status=$?; test $status = "$2"; }
apply datadir 2; apply datadir 0
mariadbd --no-defaults --user=root --datadir="$PWD/data" --socket=/run/mysqld/mysqld.sock --skip-networking 2>log &
trap 'kill $!; wait' EXIT
until mariadb -e 'SELECT 1' >/dev/null 2>&1; do kill -0 $!; sleep 0.1; done
for name in first second third; do
    apply $name 2 --noop; apply $name 2; apply $name 0
    mariadb --force -NBre "SHOW DATABASES LIKE 'sh%'; SHOW GRANTS FOR 'o''x'@localhost" >$name 2>&1 || true
done
apply stranger 4
"""


@pytest.mark.slow
@needs_root
@pytest.mark.skipif(not shutil.which("mariadb-install-db"), reason="mariadb-server-core is not installed")
def test_mariadb(apply: Apply) -> None:
    user, grant, hashes = "Mysql_user[o'x@localhost]", "Mysql_grant[o'x@localhost/shop-1.*]", ["*" + digit * 40 for digit in "12"]
    catalogs = {
        "datadir": [resource("Mysql_datadir[~/data]", user="root")],
        "first": [resource("Mysql_database[shop-1]"), resource(user, password_hash=hashes[0]), resource(grant, privileges="all", options="GRANT")],
        "second": [resource("Mysql_database[shop-1]", charset="utf8mb4", collate="utf8mb4_bin"),
                   resource(user, password_hash=hashes[1], max_user_connections="5", tls_options=["SSL"]),
                   resource(grant, privileges=["select", "INSERT"], options=["NONE"])],
        "third": [resource(grant, ensure="absent"), resource(user, ensure="absent"), resource("Mysql_database[shop-1]", ensure="absent")],
        "stranger": [resource(grant, privileges="ALL")]}
    for name, resources in catalogs.items():
        apply.write(f"{name}.json", catalog(*resources))
    result = subprocess.run(["unshare", "--mount", "--net", "sh", "-ec", WITH_MARIADB], cwd=apply.dir, capture_output=True, text=True,
                            env={**apply.env, "APPLY": str(program("stead-apply"))}, timeout=300)
    assert result.returncode == 0, result.stdout + result.stderr
    assert "GRANT ALL PRIVILEGES ON `shop-1`.* TO `o'x`@`localhost` WITH GRANT OPTION" in apply.read("first")
    assert f"'{hashes[1]}' REQUIRE SSL WITH MAX_USER_CONNECTIONS 5\nGRANT SELECT, INSERT ON `shop-1`.* TO `o'x`@`localhost`\n" in apply.read("second")
    assert "shop-1" not in apply.read("third") and "no such grant" in apply.read("third")
    assert not any(text in result.stdout + result.stderr for text in hashes)
