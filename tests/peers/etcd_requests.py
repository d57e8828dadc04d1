"""The requests of the comparison "etcd requests": each gRPC call with an ordinary request, and that request with each of its fields
changed. The fields come from the descriptors, so a new one is compared without being named here."""
from typing import NamedTuple

from google.protobuf.descriptor import FieldDescriptor as F

from harness.api import METHODS, message

LEASE = 7
OWN_ID = 1234567  # Stands for the id of the member that is asked.
LEADER_REVISION = 7654321  # Stands for the revision at which the key of LEADER was created.
OTHER_URL = "http://127.0.0.1:1"  # Nothing listens there.
RANGE = dict(key=b"a", range_end=b"e")
LEADER = dict(name=b"vote", key=b"vote/7", rev=LEADER_REVISION, lease=LEASE)
PERMISSION = dict(permType=2, key=b"a", range_end=b"c")
PUT = dict(key=b"b", value=b"new")


class Call(NamedTuple):
    method: str
    request: dict
    name: str = ""  # Tells apart several ordinary requests of one method.
    spoils: bool = False  # It changes what cannot be changed back, so each case needs new servers.


CALLS = [
    Call("Range", RANGE),
    Call("RangeStream", RANGE),
    Call("Put", PUT),
    Call("DeleteRange", dict(key=b"a", range_end=b"c")),
    Call("Txn", dict(compare=[dict(result=1, target=0, key=b"b", version=0)], success=[dict(request_put=PUT)],
                     failure=[dict(request_range=RANGE)])),
    Call("Txn", dict(success=[dict(request_range=RANGE)]), "that reads"),
    Call("Txn", dict(success=[dict(request_delete_range=RANGE)]), "that deletes"),
    Call("Compact", dict(revision=3)),
    Call("Watch", dict(create_request=RANGE), "create"),
    Call("Watch", dict(cancel_request=dict(watch_id=0)), "cancel"),
    Call("LeaseGrant", dict(TTL=600, ID=8)),
    Call("LeaseRevoke", dict(ID=LEASE)),
    Call("LeaseKeepAlive", dict(ID=LEASE)),
    Call("LeaseTimeToLive", dict(ID=LEASE, keys=True)),
    Call("LeaseLeases", {}),
    Call("MemberList", {}),
    Call("MemberAdd", dict(peerURLs=[OTHER_URL], isLearner=True), spoils=True),
    Call("MemberRemove", dict(ID=5)),
    Call("MemberUpdate", dict(ID=OWN_ID, peerURLs=[OTHER_URL])),
    Call("MemberPromote", dict(ID=OWN_ID)),
    Call("Alarm", dict(action=1, memberID=OWN_ID, alarm=1)),
    Call("Status", {}),
    Call("Defragment", {}),
    Call("Hash", {}),
    Call("HashKV", dict(revision=3)),
    Call("Snapshot", {}),
    Call("MoveLeader", dict(targetID=OWN_ID)),
    Call("Downgrade", dict(action=0, version="3.1")),
    Call("AuthEnable", {}, spoils=True),
    Call("AuthDisable", {}),
    Call("AuthStatus", {}),
    Call("Authenticate", dict(name="ann", password="secret"), spoils=True),
    Call("UserAdd", dict(name="bob", password="secret", options=dict(no_password=False))),
    Call("UserGet", dict(name="ann")),
    Call("UserList", {}),
    Call("UserDelete", dict(name="ann")),
    Call("UserChangePassword", dict(name="ann", password="other")),
    Call("UserGrantRole", dict(user="ann", role="root")),
    Call("UserRevokeRole", dict(name="ann", role="ann")),
    Call("RoleAdd", dict(name="bob")),
    Call("RoleGet", dict(role="ann")),
    Call("RoleList", {}),
    Call("RoleDelete", dict(role="ann")),
    Call("RoleGrantPermission", dict(name="ann", perm=dict(PERMISSION, key=b"b"))),
    Call("RoleRevokePermission", dict(role="ann", key=b"a", range_end=b"c")),
    Call("Lock", dict(name=b"lock", lease=LEASE)),
    Call("Unlock", dict(key=b"b")),
    Call("Campaign", dict(name=b"other", lease=LEASE, value=b"me")),
    Call("Proclaim", dict(leader=LEADER, value=b"news")),
    Call("Leader", dict(name=b"vote")),
    Call("Observe", dict(name=b"vote")),
    Call("Resign", dict(leader=LEADER)),
    Call("Check", {}),
]
assert {call.method for call in CALLS} == set(METHODS)

SIGNED = {"zero": 0, "one": 1, "three": 3, "negative": -1, "largest": 2**63 - 1, "smallest": -2**63}
TEXTS = {"empty": b"", "other": b"c", "NUL": b"\0", "not UTF-8": b"\xff", "large": b"x" * 5000}
VALUES = {F.TYPE_INT64: SIGNED, F.TYPE_UINT64: {"zero": 0, "one": 1, "largest": 2**64 - 1}, F.TYPE_BOOL: {"false": 0, "true": 1},
          F.TYPE_BYTES: TEXTS, F.TYPE_STRING: TEXTS, F.TYPE_MESSAGE: {"empty": {}}}


class Twice(NamedTuple):
    """A field that is not repeated, and is sent twice."""
    value: object


def values_of(field):
    if field.type == F.TYPE_ENUM:
        return {**{value.name: value.number for value in field.enum_type.values}, "unknown": 99, "negative": -1}
    return VALUES[field.type]


def variants(descriptor, ordinary):
    """(name, request) for each change of one field, also within the messages that the ordinary request has."""
    for field in descriptor.fields:
        repeated = field.label == F.LABEL_REPEATED
        rivals = {f.name for f in field.containing_oneof.fields} if field.containing_oneof else {field.name}
        rest = {name: value for name, value in ordinary.items() if name not in rivals}
        changes = list(values_of(field).items())
        if field.name in ordinary:
            value = ordinary[field.name]
            yield f"{field.name} absent", rest
            yield f"{field.name} twice", {**rest, field.name: value * 2 if repeated else Twice(value)}
            if field.type == F.TYPE_MESSAGE and repeated:
                yield f"{field.name} 200 times", {**rest, field.name: value * 200}
            if field.type == F.TYPE_MESSAGE:
                changes += variants(field.message_type, value[0] if repeated else value)
        for name, value in changes:
            yield f"{field.name} {name}", {**rest, field.name: [value] if repeated else value}


def descriptor_of(call):
    return message(METHODS[call.method][1]).DESCRIPTOR


def cases(call):
    """(name, request), the ordinary one first."""
    yield "ordinary", call.request
    if len(call.request) > 1:
        yield "in reverse order", dict(reversed(call.request.items()))
    yield "with an unknown field", {**call.request, None: 1}
    yield from variants(descriptor_of(call), call.request)


def varint(number):
    number &= 2**64 - 1
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def encode(descriptor, request, own_id, leader_revision):
    """Unlike protobuf's encoder, this one sends zeros, fields twice and strings that are not UTF-8. The name None is an unknown field."""
    out = b""
    for name, given in request.items():
        if name is None:
            out += varint(999 << 3) + varint(given)
            continue
        field = descriptor.fields_by_name[name]
        for value in [given.value] * 2 if isinstance(given, Twice) else given if isinstance(given, list) else [given]:
            if isinstance(value, dict):
                value = encode(field.message_type, value, own_id, leader_revision)
            if isinstance(value, int):
                value = {OWN_ID: own_id, LEADER_REVISION: leader_revision}.get(value, value)
                out += varint(field.number << 3) + varint(value)
            else:
                value = value.encode() if isinstance(value, str) else value
                out += varint(field.number << 3 | 2) + varint(len(value)) + value
    return out
