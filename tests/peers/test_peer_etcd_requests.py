"""Every gRPC call of etcd with every field of its request, sent twice to our server and to that of 3.7. Responses are compared, and
so is what the server holds afterwards. etcd_requests.py makes the requests, and differences/etcd.py lists what differs."""
import contextlib
import queue
import re

import grpc
import pytest

from compare import Comparison
from etcd_releases import upstream
from etcd_requests import CALLS, LEASE, PERMISSION, cases, descriptor_of, encode
from harness.api import METHODS, Stream, message, op_del, op_put
from harness.server import Server, etcd_binary
from originals import START_TIMEOUT_S, release

pytestmark = pytest.mark.slow

TIMEOUT_S = 60
WAITS_S = 1  # For calls that are expected to wait for ever.
EVERYTHING = dict(key=b"\0", range_end=b"\0")
PEER_URL = "http://127.0.0.1:2"  # Both advertise the same. A member never connects to itself.
LAST_WATCH = 4242
CATCH_UP_S = 0.3  # Upstream serves watches of past revisions every 0.1 s.
# These depend on the server's files, its log, its release or chance. Only their presence is compared.
OWN_VALUES = {"cluster_id", "member_id", "raft_term", "raftTerm", "raftIndex", "raftAppliedIndex", "dbSize", "dbSizeInUse", "leader",
              "token", "clientURLs", "memberID"}


def plain(value, name=""):
    """Replaces what rightly differs between two servers."""
    if isinstance(value, dict):
        return {key: plain(item, key) for key, item in value.items()}
    if name in OWN_VALUES:
        return "its own"
    if isinstance(value, list):
        items = [plain(item, name) for item in value]
        return sorted(items, key=str) if name in ("leases", "members", "keys", "alarms") else items
    if name in ("key", "value", "name", "keys", "range_end") and isinstance(value, bytes):
        return re.sub(r"/[0-9a-f]{12,16}$", "/a new lease", value.decode("latin-1"))
    if name in ("ID", "lease") and 2**32 < int(value) < 2**63 - 1 or name == "ID" and int(value) >= 2**63:
        return "chosen by the server"
    if name == "TTL" and value > 0:
        return "what is left"
    return value


def waits(method, request, again):
    """Nobody leads another election than "vote", and a second lock without a lease gets another lease than the first."""
    if method == "Observe":
        return b"vote" not in encode(message(METHODS[method][1]).DESCRIPTOR, request, 0, 0)
    return again and method in ("Lock", "Campaign") and not request.get("lease")


def as_dict(m):
    return {field.name: [as_dict(item) if field.message_type else item for item in value] if field.label == field.LABEL_REPEATED
            else as_dict(value) if field.message_type else value for field, value in m.ListFields()}


class Side(Server):
    """A server that can be brought into the same state before each case."""

    def __init__(self, binary):
        super().__init__(binary, ["--bcrypt-cost=4", "--heartbeat-interval=10", "--election-timeout=100", "--unsafe-no-fsync",
                                  f"--initial-advertise-peer-urls={PEER_URL}", f"--initial-cluster=default={PEER_URL}"])
        self.start(START_TIMEOUT_S)
        self.own_id = self.api.Status().header.member_id

    def reset(self, accounts):
        api = self.api
        for alarm in api.Alarm().alarms:
            api.Alarm(action="DEACTIVATE", memberID=alarm.memberID, alarm=alarm.alarm)
        for lease in api.LeaseLeases().leases:
            with contextlib.suppress(grpc.RpcError):  # It may just have expired.
                api.LeaseRevoke(ID=lease.ID)
        api.DeleteRange(**EVERYTHING)
        api.LeaseGrant(ID=LEASE, TTL=600)
        api.txn(then=[op_put(b"d", b"1"), op_put(b"b", b"3")])
        api.txn(then=[op_put(b"a", b"2"), op_put(b"b", b"4", lease=LEASE), op_del(b"c")])
        self.base = api.Put(key=b"vote/7", value=b"first", lease=LEASE).header.revision
        if accounts:
            self.reset_accounts()

    def reset_accounts(self):
        api = self.api
        for listing, delete in ("UserList", "UserDelete"), ("RoleList", "RoleDelete"):
            for name in self.names(listing):
                api.raw(METHODS[delete][0], encode(message(METHODS[delete][1]).DESCRIPTOR, {"name" if delete == "UserDelete" else "role": name}, 0, 0))
        for name in "root", "ann":
            api.UserAdd(name=name, password="secret")
            api.RoleAdd(name=name)
            api.UserGrantRole(user=name, role=name)
        api.RoleGrantPermission(name="ann", perm=PERMISSION)

    def names(self, method):
        """As bytes, because they need not be UTF-8. A response that has only a header keeps them as unknown fields."""
        response = message("etcdserverpb.AuthEnableResponse")()
        raw = self.api.raw(METHODS[method][0], b"")
        response.ParseFromString(raw)
        return [field.data for field in response.UnknownFields() if field.field_number == 2]

    def holds(self, accounts):
        api = self.api
        state = {**as_dict(api.LeaseLeases()), **as_dict(api.Alarm()), **as_dict(api.Range(**EVERYTHING))}
        if accounts:
            state["users"], state["roles"] = ([name.decode("latin-1") for name in self.names(m)] for m in ("UserList", "RoleList"))
            for method, fields in ("UserGet", dict(name="ann")), ("RoleGet", dict(role="ann")):
                with contextlib.suppress(grpc.RpcError):
                    state[method] = as_dict(getattr(api, method)(**fields))
        return state

    def watch(self, path, body, metadata):
        """The responses to the request, and the events of one put. A second watch tells when they are due. A caller with
        metadata may be refused that, and gets only the first response."""
        request, response = (message(name) for name in METHODS["Watch"][1:])
        with Stream(self.api._channel.stream_stream(path, None, response.FromString), None, metadata) as stream:
            stream.send(body)
            if metadata is not None:
                return as_dict(stream.recv(TIMEOUT_S))
            stream.send(request(create_request=dict(key=b"b", watch_id=LAST_WATCH)).SerializeToString())
            seen = []
            for expected in "created", "event":
                while (last := stream.recv(TIMEOUT_S)).watch_id != LAST_WATCH:
                    seen.append(last)
                if expected == "created":
                    self.api.Put(key=b"b", value=b"watched")
            with contextlib.suppress(queue.Empty):
                while True:
                    seen.append(stream.recv(CATCH_UP_S))
        return {"notices": [as_dict(r) for r in seen if not r.events], "events": [as_dict(e) for r in seen for e in r.events]}

    def send(self, method, body, metadata, timeout):
        path, _, response = METHODS[method]
        if method == "Watch":
            return self.watch(path, body, metadata)
        stream = self.api._channel.unary_stream(path)(body, timeout=timeout, metadata=metadata)
        raw = next(stream, b"") if method == "Observe" else b"".join(stream)
        stream.cancel()
        if method in ("UserList", "RoleList", "Snapshot"):
            return {}
        fields = as_dict(message(response).FromString(raw))
        fields.pop("storageVersion", None)  # Upstream has none during its first seconds.
        return {**fields, **{name: "its own" for name in {"Status": ["version"], "Hash": ["hash"]}.get(method, [])}}

    def result(self, call, request, metadata=None, again=False):
        body = encode(descriptor_of(call), request, self.own_id, self.base)
        timeout = WAITS_S if waits(call.method, request, again) else TIMEOUT_S
        try:
            return {"response": plain(self.send(call.method, body, metadata, timeout))}
        except grpc.RpcError as e:
            if e.code() == grpc.StatusCode.UNAVAILABLE and not e.details().startswith("etcdserver:"):
                self.wait_exit(TIMEOUT_S)
                if self.binary != etcd_binary():
                    self.log_path.write_text("")  # The harness would take Go's panic for a sanitizer's report.
                return {"error": "the server exits"}
            if e.code() == grpc.StatusCode.DEADLINE_EXCEEDED:
                return {"error": "it waits"}
            # A member's id is made of its URLs and the current second, so either error may answer the second MemberAdd.
            return {"error": f"{e.code().name}: {e.details()}".replace("member ID already exist", "Peer URLs already exists")}

    def run(self, call, request):
        accounts = METHODS[call.method][0].startswith("/etcdserverpb.Auth/")
        self.reset(accounts)
        if call.method == "Authenticate":
            self.api.AuthEnable()
        results = {"first": self.result(call, request)}
        if self.alive() and not (call.method == "MemberAdd" and not request.get("isLearner") and "response" in results["first"]):
            results["second"] = self.result(call, request, again=True)
        # A server removes a waiter that has left in its own time.
        if self.alive() and not call.spoils and not waits(call.method, request, True):
            results["afterwards"] = plain(self.holds(accounts))
        return results


def outline(ours, theirs):
    """Where one side refuses, the other's response and what follows from it would only repeat that."""
    for step in "first", "second":
        a, b = (side.get(step, {}).get("error", "OK") for side in (ours, theirs))
        if a != b and ("OK" in (a, b) or "the server exits" in (a, b)):
            return {step: a}, {step: b}
    return ours, theirs


@contextlib.contextmanager
def pair(binary):
    with Side(etcd_binary()) as ours, Side(binary) as theirs:
        yield ours, theirs


def compare_call(comparison, binary, call):
    """Servers are replaced when they no longer hold the same."""
    left = list(cases(call))
    while left:
        with pair(binary) as sides:
            while left:
                name, request = left.pop(0)
                ours, theirs = (side.run(call, request) for side in sides)
                comparison.add(" ".join(filter(None, [call.method, call.name])) + ": " + name, *outline(ours, theirs))
                if "afterwards" not in ours or ours["afterwards"] != theirs.get("afterwards"):
                    break


def compare_callers(comparison, binary):
    """Each ordinary request with authentication on, from callers who may do nothing, or only use the keys from a to c."""
    with pair(binary) as sides:
        for side in sides:
            side.reset(True)
            side.api.UserAdd(name="nobody", password="secret")
            side.api.AuthEnable()
        for caller in "without a token", "with a wrong token", "nobody", "ann":
            tokens = [[] if caller == "without a token" else [("token", "wrong.1")] if caller == "with a wrong token"
                      else [("token", side.api.Authenticate(name=caller, password="secret").token)] for side in sides]
            for call in [call for call in CALLS if call.name != "cancel"]:  # That one gets no response.
                ours, theirs = ({"first": side.result(call, call.request, token)} for side, token in zip(sides, tokens))
                comparison.add(" ".join(filter(None, [call.method, call.name])) + ": caller " + caller, *outline(ours, theirs))


def test_every_field_of_every_call():
    binary = upstream("3.7")
    comparison = Comparison("etcd requests", release(binary, "--version"))
    for call in CALLS:
        compare_call(comparison, binary, call)
    compare_callers(comparison, binary)
    comparison.check()
