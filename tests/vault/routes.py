"""The routes of the server, read from the tables in its source: what a test of authorisation walks
along, so that a new route cannot be forgotten there."""
import dataclasses
import pathlib
import re

from harness.vault import ROOT

SOURCE = ROOT / "src/vault"
OPS = {"read": "GET", "list": "LIST", "write": "POST", "patch": "PATCH", "del": "DELETE"}

# Which mount a file's tables serve, by the beginning of its path; the longest counts. The tests
# mount the engines at these places.
BASES = {
    "sys/": "sys/", "seal/": "sys/", "policy/": "sys/", "audit/": "sys/", "auth/lockout": "sys/",
    "token/lease_routes": "sys/", "token/wrapping": "sys/", "token/cubbyhole": "cubbyhole/",
    "token/": "auth/token/", "identity/": "identity/",
    "engine/kv1": "kv1/", "engine/kv2": "kv2/", "engine/kv_": "kv2/", "engine/transit": "transit/",
    "engine/totp": "totp/", "engine/database": "database/", "engine/postgresql": "postgresql/",
    "engine/pki": "pki/", "engine/ssh": "ssh/", "engine/tfstate": "terraform/",
    "engine/aws": "aws/", "engine/kubernetes": "kubernetes/", "engine/ldap": "ldap/", "auth/aws": "auth/aws/",
    "auth/app_id": "auth/app-id/", "auth/approle": "auth/approle/",
    "auth/userpass": "auth/userpass/", "auth/cert": "auth/cert/", "auth/github": "auth/github/",
    "auth/jwt": "auth/jwt/", "auth/oidc": "auth/jwt/", "auth/kubernetes": "auth/kubernetes/", "auth/ldap": "auth/ldap/",
}
# Two mounts' tables in one file.
TABLES = {"tools_routes": "sys/", "tools_transit_routes": "transit/"}
MACRO = re.compile(r"^#define (\w+)(?:\((\w+)\))?((?:[^\n]*\\\n)*[^\n]*)", re.M)
TABLE = re.compile(r"const struct route (\w+)\[\] = \{(.*?)\n?\};", re.S)
ROW = re.compile(r'\{\s*"([^"]*)",((?:[^{}"]|"(?:[^"\\]|\\.)*")*)\}')


@dataclasses.dataclass(frozen=True)
class Route:
    base: str
    pattern: str
    ops: tuple
    handlers: frozenset
    anon: bool
    sealed_ok: bool
    sudo: bool
    conditional: bool  # there, or open to anyone, only with some setting


    @property
    def shown(self):
        return self.base + self.pattern

    def path(self, filling="x1"):
        """One path it serves."""
        pattern = self.pattern[:-2] if self.pattern.endswith("/?") else self.pattern
        segments = [filling if s[:1] in (":", "@", "*") else s for s in pattern.split("/")]
        return self.base + "/".join(segments)

    def calls(self, filling="x1"):
        return [(OPS[op], self.path(filling)) for op in self.ops]


def base_of(table, file):
    if table in TABLES:
        return TABLES[table]
    found = [begin for begin in BASES if file.startswith(begin)]
    assert found, f"{file}: which mount serves its table {table}? Say so in BASES"
    return BASES[max(found, key=len)]


def sources():
    return [p for p in sorted(SOURCE.rglob("*.c"))
            if not p.name.startswith(("test_", "fuzz_")) and p.parent.name not in ("cli", "sim")]


def row(base, pattern, rest):
    has = lambda flag: re.search(rf"\.{flag} = true", rest) is not None  # noqa: E731
    ops = tuple(op for op in OPS if re.search(rf"\.{op} = \w+", rest))
    handlers = frozenset(re.findall(r"\.(read|list|write|patch|del) = (\w+)", rest))
    return Route(base, pattern, ops, handlers, has("anon"), has("sealed_ok"), has("sudo"),
                 re.search(r"\.(anon_if|there) = ", rest) is not None)


def expand(text, table):
    """Macros of at most one argument, which is all that the tables use; pieces of strings joined."""
    for name, parameter, body in MACRO.findall(text):
        if not re.search(r"\.(read|write|list|del) = ", body):
            continue
        body = body.replace("\\\n", "\n")
        if not parameter:
            table = re.sub(rf"\b{name}\b", lambda m: body, table)
        else:
            table = re.sub(rf'\b{name}\(("[^"]*")\)',
                           lambda m: re.sub(rf"\b{parameter}\b", m[1], body), table)
    return re.sub(r'"\s+"', "", table)


def without_comments(text):
    """A pattern such as "mounts/*path" begins none."""
    return re.sub(r'("(?:\\.|[^"\\\n])*")|/\*.*?\*/', lambda m: m[1] or "", text, flags=re.S)


def all_routes():
    found = []
    for path in sources():
        file = str(path.relative_to(SOURCE))
        text = without_comments(path.read_text())
        for table in TABLE.finditer(text):
            rows = ROW.finditer(expand(text, table[2]))
            found += [row(base_of(table[1], file), r[1], r[2]) for r in rows]
    return found


def handlers_in_source():
    """Every function that the source names as some route's handler: all must be in all_routes."""
    return {(op, m) for p in sources() for op in OPS
            for m in re.findall(rf"\.{op} = (\w+)", p.read_text())}
