"""A member that has been away for longer than the others' logs reach, and the line on which its snapshot comes."""
import contextlib
import re
import socket
import threading
import time

from harness.cluster import QUICK, Cluster, Member

SHORT_LOG = ("--snapshot-count=10", "--snapshot-catchup-entries=5")


class Line:
    """Passes connections on to a port of loopback. Each request with a snapshot meets the next of `faults` once it has
    carried FAULT_AT bytes: a function of the piece at that place, which gives what goes on, or None for a break."""

    FAULT_AT = 300_000
    BURST_S = 0.02  # It makes up for sleeps that took too long.

    def __init__(self, port):
        self.to, self.faults = port, []
        self.carried = 0  # bytes of requests with snapshots
        self.bytes_per_s = None  # of these, at most
        self._busy_until = 0
        self.tells_receiver = True  # of a break
        self._listener = socket.create_server(("127.0.0.1", 0))
        self._sockets = [self._listener]
        self.port = self._listener.getsockname()[1]
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                near = self._listener.accept()[0]
                try:
                    far = socket.create_connection(("127.0.0.1", self.to))
                except OSError:
                    near.close()
                    continue
                self._sockets += near, far
                for s in near, far:  # before a thread can close them
                    s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                for ends in (near, far), (far, near):
                    threading.Thread(target=self._carry, args=ends, daemon=True).start()

    def _carry(self, source, sink):
        count, ends = None, [source, sink]
        with contextlib.suppress(OSError):
            while piece := source.recv(1 << 16):
                if piece.startswith((b"POST /raft/snapshot ", b"POST /snapshot/chunk ")):
                    count = 0
                if count is not None:
                    if self.faults and count <= self.FAULT_AT < count + len(piece):
                        piece = self.faults.pop(0)(piece)
                    if piece is None:
                        ends = ends if self.tells_receiver else [source]
                        break
                    count += len(piece)
                    self.carried += len(piece)
                    if self.bytes_per_s:
                        self._busy_until = max(self._busy_until, time.monotonic() - self.BURST_S) + len(piece) / self.bytes_per_s
                        time.sleep(max(0, self._busy_until - time.monotonic()))
                sink.sendall(piece)
        self._end(ends)

    @staticmethod
    def _end(sockets):
        for s in sockets:
            with contextlib.suppress(OSError):
                s.shutdown(socket.SHUT_RDWR)
            s.close()

    def close(self):
        self._end(self._sockets)


class FarMember(Member):
    """The others reach it through its line."""

    def __init__(self, **kw):
        super().__init__(**kw)
        self.line = Line(self.peer_port)

    @property
    def peer_url(self):
        return f"http://{self.host}:{self.line.port}"

    def command(self):
        args = super().command()
        args[args.index("--initial-advertise-peer-urls") + 1] = self.peer_url
        return args

    def remove(self):
        self.line.close()
        super().remove()


@contextlib.contextmanager
def leader_and_learner(binary=None, args=QUICK + SHORT_LOG):
    """(cluster, leader, a FarMember that has not started yet). With one voter no election comes between, however busy
    the machine is."""
    with Cluster(binaries=[binary], args=args) as c:
        c.start()
        far = FarMember(name="far", binary=binary, args=args)
        far.state = "existing"
        c.members.append(far)
        c.change(c.ctl(), "add", far.name, f"--peer-urls={far.peer_url}", "--learner")
        c.tell()
        yield c, c[0], far


def outrun_log(leader):
    """Writes until a SHORT_LOG holds nothing of what was before: it is cut at checkpoints, and a hash waits for one."""
    for _ in range(5):
        for _ in range(12):
            leader.api.Put(key=b"again", value=b"")
        leader.api.Hash()


def snapshots_sent(leader):
    """[(bytes, the revision it is an increment to, or 0)]. A member that installs one slowly may get one more."""
    found = re.findall(r"far behind.*bytes\D+(\d+).*since-revision\D+(\d+)", leader.log)
    return [(int(size), int(since)) for size, since in found]
