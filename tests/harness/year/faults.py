"""Blind faults: each function looks at the running fleet, and returns all that it could break there."""
import base64
import dataclasses
import json
import re
import shlex
from typing import Iterator

from harness.life.site import Host
from harness.year.world import OWN, STORE_PASSWORD, World

DIRECTORIES = "find /etc /var /run -maxdepth 3 -type d \\( -path /run/systemd -prune -o -regex '.*/\\(stead\\|rkt\\|flannel\\).*' -print \\)"
SOCKETS = "for pid in $(lsns -t net -n -o PID); do nsenter -t $pid -n ss -Hltun || :; done"
# These are the values for each kind that `stead config list --keys` names. A choice gets any of its words.
ABSURD = {"a whole number": ["0", "1", "64", "2000000000"], "a duration": ["0s", "1ms", "876000h"], "": ["1", "nonsense", "/nonexistent"]}
CLIENT_NEEDS = "etcd.enable-grpc-gateway"  # The client speaks JSON to etcd, and whoever turns that off wants it gone.
VAULT_STORAGE = "/stead/vault/"  # These keys hold the client's secrets too. vault's objects are deleted through vault instead.
USERS_MOUNT = "secret/"


@dataclasses.dataclass(frozen=True)
class Fault:
    group: str
    name: str
    plant: str
    undo: str  # It is empty if nothing but the fleet itself can bring back what was lost.
    look: str = ""  # This runs before the fault, and the undoing reads its output.


def units(host: Host, at_boot: bool = False) -> Iterator[Fault]:
    for unit in re.findall(r"^\S+", host.sh("systemctl list-units --plain --no-legend --state=active 'stead*' 'rkt*'"), re.M):
        if at_boot:
            yield Fault("", unit, f"systemctl mask --runtime {unit}; systemctl stop --no-block {unit}",
                        f"systemctl unmask --runtime {unit}; systemctl start --no-block {unit}")
        else:
            yield Fault("", unit, f"systemctl stop {unit}", f"systemctl start --no-block {unit}")


def ports(host: Host) -> Iterator[Fault]:
    """The pods' ports count too. The kernel chooses the high ones anew for each socket, so a fault could not be repeated there."""
    for protocol, port in set(re.findall(r"^(tcp|udp)(?: +\S+){3} +\S+:(\d+) ", host.sh(SOCKETS), re.M)):
        for direction, hook in (("in", "prerouting"), ("out", "postrouting")) if int(port) < 32768 else ():
            yield Fault("", f"{protocol}/{port} {direction}",
                        f"nft 'add table inet year; add chain inet year lose {{ type filter hook {hook} priority -300; }}; "
                        f"add rule inet year lose {protocol} dport {port} drop'", "nft 'add table inet year; delete table inet year'")


def directories(host: Host) -> list[str]:
    return [path for path in host.sh(DIRECTORIES).split() if not path.startswith("/etc/systemd/")]


def read_only(host: Host) -> Iterator[Fault]:
    """A new mount reaches the services' own namespaces with its flags, but a later change of the flags would not."""
    for path in directories(host):
        yield Fault("", path, f"mkdir -p {path}; mount --bind -o ro {path} /mnt; mount --make-private /mnt; mount --bind /mnt {path}; umount /mnt",
                    f"! findmnt -O ro {path} || umount --lazy {path}")


def full(host: Host) -> Iterator[Fault]:
    """The directory needs a disk of its own first. One in /run would lose that at the next boot."""
    for path in directories(host):
        if not path.startswith("/run/"):
            yield Fault("", path, f"cd {path}; mount -o remount,size=$(($(df --output=used . | tail -n 1) + 8192))k $PWD\n"
                        "! head -c 256M /dev/zero >.filler", f"rm {path}/.filler; mount -o remount,size=3g {path}")


def add_disk(host: Host, path: str) -> None:
    """Moves the directory of a machine that is off to a file system in memory, which lasts as long as the machine."""
    host.outside("sh", "-ec", 'mount -t tmpfs -o size=3g disk /mnt; cp -a "$0/." /mnt; mount --bind /mnt "$0"; umount /mnt', f"{host.root}{path}")


def etcd_objects(world: World) -> Iterator[Fault]:
    ctl = "stead etcdctl"
    for pair in json.loads(world.admin(f"{ctl} get --prefix '' -w json"))["kvs"]:
        key, lease = base64.b64decode(pair["key"]).decode(), int(pair.get("lease", 0))
        # A key with a lease is kept by one of the fleet's programs, even if it is about the application.
        if not key.startswith(VAULT_STORAGE) and (lease or OWN not in key):
            quoted = shlex.quote(key)
            put = f"echo {pair.get('value', '')} | base64 -d | {ctl} put --lease={lease:x} {quoted}{' || :' if lease else ''}"
            yield Fault("key", f"key {key}", f"{ctl} del {quoted}", f"{ctl} get --keys-only {quoted} | grep . || {put}")
    users = {user: json.loads(world.admin(f"{ctl} user get {user} -w json")).get("roles", []) for user in world.admin(f"{ctl} user list").split()}
    for user in set(users) - {OWN}:
        grants = "".join(f"; {ctl} user grant-role {user} {role}" for role in users[user])
        yield Fault("user", f"user {user}", f"{ctl} user delete {user}", f"{ctl} user get {user} || {ctl} user add --no-password {user}{grants}")
    for role in set(world.admin(f"{ctl} role list").split()) - {OWN}:
        undo = [f"{ctl} role get {role} || {ctl} role add {role}"]
        for right in json.loads(world.admin(f"{ctl} role get {role} -w json")).get("perm", []):
            key, end = (base64.b64decode(right.get(field, "")).decode() for field in ("key", "range_end"))
            span = ["--from-key", key.strip("\0")] if end == "\0" else [key, end] if end else [key]
            undo.append(f"{ctl} role grant-permission {role} {('read', 'write', 'readwrite')[right.get('permType', 0)]} {shlex.join(span)}")
        undo += [f"{ctl} user grant-role {user} {role}" for user in users if role in users[user]]
        yield Fault("role", f"role {role}", f"{ctl} role delete {role}", "\n".join(undo))


def vault_objects(world: World) -> Iterator[Fault]:
    def listed(words: str) -> list[str]:
        return list(json.loads(world.admin(f"stead vault {words} || echo []").removesuffix("{}\n[]") or "[]"))

    lists = ["sys/policies/acl"]
    for noun, prefix in ("secrets", ""), ("auth", "auth/"):
        for path in listed(f"{noun} list -format=json"):
            undo = f"stead vault secrets list | grep ^{path} || stead vault secrets enable -path={path} kv-v2; {STORE_PASSWORD}"
            yield Fault("mount", f"mount {prefix}{path}", f"stead vault {noun} disable {path}", undo if path == USERS_MOUNT else "")
            lists += [f"{prefix}{path}{kind}" for kind in (("certs",) if prefix else ("roles",))]
    for path in lists:
        for item in (f"{path}/{name}" for name in listed(f"list -format=json {path}") if name != OWN):
            yield Fault(path, f"vault {item}", f"stead vault delete {item}", f"stead vault read {item} || stead vault write {item} -",
                        f"stead vault read -format=json -field=data {item}")


def objects(world: World) -> Iterator[Fault]:
    """The parts of a name that differ from fleet to fleet are left out, so that a seed chooses alike."""
    for fault in (*etcd_objects(world), *vault_objects(world)):
        yield dataclasses.replace(fault, name=re.sub(r"[0-9a-f]{8,}|10[.-]2\d\d[.-][\d.-]+", "*", fault.name))


def settings(world: World) -> Iterator[Fault]:
    for key, kind in re.findall(r"^(\S+) +(.*)$", world.admin("stead config list --keys"), re.M):
        values = kind.split("|") if "|" in kind else next(values for start, values in ABSURD.items() if kind.startswith(start))
        undo = f'old=$(cat); if [ -n "$old" ]; then stead config set {key} "$old"; else stead config unset {key}; fi'
        for value in values if key != CLIENT_NEEDS else []:
            # A machine that suffers is given less time than by default, or one such setting would take a tenth of the hour.
            yield Fault(key.rpartition(".")[0], f"{key} {value}", f"stead config set --timeout 45s {key} {value}", undo,
                        f"stead config get {key} || :")
