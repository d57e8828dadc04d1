"""OpenLDAP's server on free loopback ports, with and without TLS, and with a few people and groups."""
import os
import pathlib
import socket
import subprocess

import pytest

from harness.pki import Pki
from harness.ports import free_ports
from harness.process import Process, scratch_dir
from harness.wait import until

SLAPD = pathlib.Path(os.environ.get("PEER_SLAPD", "/usr/sbin/slapd"))
ENVIRONMENT = {"LD_LIBRARY_PATH": f"{SLAPD.parents[1]}/lib/{os.uname().machine}-linux-gnu"}  # Its package has a library of its own.
BASE = "dc=example,dc=com"
PEOPLE, GROUPS, SERVICE = f"ou=people,{BASE}", f"ou=groups,{BASE}", f"cn=vault,{BASE}"
MANY = 30  # The user many is in so many groups. A search without pages returns 20 entries.


def password_of(name):
    return f"{name}'s Pässword"


def entry(dn, *classes, **attributes):
    pairs = [("dn", dn), *(("objectClass", name) for name in classes), dn.replace("\\,", "\0").split(",")[0].replace("\0", ",").split("=")]
    pairs += [(name, value) for name, values in attributes.items() for value in ([values] if isinstance(values, str) else values)]
    return "".join(f"{name}: {value}\n" for name, value in pairs) + "\n"


def person(name, dn=None, **attributes):
    return entry(dn or f"uid={name},{PEOPLE}", "inetOrgPerson", sn=name, userPassword=password_of(name),
                 **({"uid": name} if dn else {"cn": name.title()}), **attributes)


ENTRIES = "".join([
    entry(BASE, "domain"), entry(PEOPLE, "organizationalUnit"), entry(GROUPS, "organizationalUnit"),
    *(entry(dn, "person", sn="vault", userPassword="service-secret") for dn in (SERVICE, f"cn=rotated,{BASE}")),
    person("ann", employeeType="staff", mail="ann@example.com", seeAlso=[f"cn=Listed,{GROUPS}", GROUPS]), person("Bo"), person("many"),
    person("jürgen"), person("lee", f"cn=Lee\\, Di (ops),{PEOPLE}"), *(person("twin", f"cn={n},{PEOPLE}") for n in "12"),
    entry(f"cn=Dev,{GROUPS}", "groupOfNames", member=[f"uid=ann,{PEOPLE}", f"cn=Lee\\, Di (ops),{PEOPLE}"]),
    entry(f"cn=ops/eu,{GROUPS}", "posixGroup", gidNumber="1", memberUid=["ann", "Bo"]),
    entry(f"cn=Ärzte,{GROUPS}", "groupOfNames", member=f"uid=jürgen,{PEOPLE}"),
    *(entry(f"cn=g{n},{GROUPS}", "groupOfUniqueNames", uniqueMember=f"uid=many,{PEOPLE}") for n in range(MANY)),
])

WRITABLE = f"access to * by dn.exact={SERVICE} write by * break"
USER = "dn: uid={{.Username}}," + PEOPLE
MEMBER = f"dn: cn=ops/eu,{GROUPS}\nchangetype: modify\n%s: memberUid\nmemberUid: {{{{.Username}}}}\n-\n"
DYNAMIC_ROLE = dict(creation_ldif=USER + "\nobjectClass: inetOrgPerson\ncn: {{.DisplayName}}\nsn: {{.ExpirationTime}}\n"
                    "description: {{.RoleName | utf16le | base64}}\nuserPassword: {{.Password}}\n\n" + MEMBER % "add",
                    deletion_ldif=USER + "\nchangetype: delete\n\n" + MEMBER % "delete", default_ttl="1h", max_ttl="2h")


class Slapd(Process):
    def __init__(self, settings="", access=""):
        if not os.access(SLAPD, os.X_OK):
            pytest.skip("slapd is not installed, and PEER_SLAPD names none")
        self.dir = scratch_dir("slapd")
        self.log_path = self.dir / "log"
        self.port, self.tls_port = free_ports(2)
        self.url, self.tls_url = f"ldap://127.0.0.1:{self.port}", f"ldaps://127.0.0.1:{self.tls_port}"
        self.pki = Pki(self.dir)
        cert, key = self.pki.issue("server", "server", san="IP:127.0.0.1")
        root = SLAPD.parents[2]
        (self.dir / "conf").write_text("\n".join([
            *(f"include {root}/etc/ldap/schema/{name}.schema" for name in ("core", "cosine", "nis", "inetorgperson")),
            f"modulepath {root}/usr/lib/ldap", "moduleload back_mdb", "allow bind_anon_dn", "sizelimit size=20 size.prtotal=unlimited",
            f"TLSCertificateFile {cert}", f"TLSCertificateKeyFile {key}", f"TLSCACertificateFile {self.pki.ca}", settings,
            "database mdb", f"suffix {BASE}", f"directory {self.dir}", "dbnosync", access,
            "access to attrs=userPassword by self write by * auth", "access to * by * read", ""]))
        self.tool("add", ENTRIES)

    def tool(self, name, ldif=""):
        return subprocess.run([SLAPD, "-T", name, "-f", self.dir / "conf"], input=ldif, env=ENVIRONMENT, check=True,
                              stdout=subprocess.PIPE, text=True).stdout

    def change(self, dn, lines):
        self.stop()
        self.tool("modify", f"dn: {dn}\nchangetype: modify\n{lines}\n")
        self.start()

    def accepts(self, dn, password):
        """Whether a simple bind succeeds."""
        def ber(tag, content):
            return bytes([tag, 0x82]) + len(content).to_bytes(2, "big") + content
        assert password
        with socket.create_connection(("127.0.0.1", self.port)) as s:
            s.sendall(ber(0x30, b"\2\1\1" + ber(0x60, b"\2\1\3" + ber(4, dn.encode()) + ber(0x80, password.encode()))))
            return s.recv(4096)[9] == 0

    def spawn(self):
        with open(self.log_path, "ab") as log:
            self.process = subprocess.Popen([SLAPD, "-f", self.dir / "conf", "-d", "stats", "-h", f"{self.url} {self.tls_url}"],
                                            env=ENVIRONMENT, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def wait_ready(self, timeout):
        def listens():
            assert self.alive(), self.log
            with socket.socket() as s:
                return s.connect_ex(("127.0.0.1", self.tls_port)) == 0
        until(listens, timeout)

    def close_clients(self):
        pass

    def config(self, **fields):
        """The settings of a mount that searches with an account."""
        return dict(url=self.url, binddn=SERVICE, bindpass="service-secret", userdn=PEOPLE, userattr="uid", groupdn=GROUPS) | fields
