"""A member's snapshot in either format."""
import grpc

from harness.api import METHODS, message

# The encoded requests. Field 7001 is `native` of steadpb.SnapshotRequest.
REQUESTS = {"bbolt": b"", "native": b"\xc8\xb5\x03\x01"}
MAGIC = {b"\xed\xda\x0c\xed": "bbolt", b"\xde\xc0\xef\xbe": "native"}


def snapshot_parts(server, form):
    """The blobs of Maintenance.Snapshot. The server sends only a little more than has been taken."""
    path, _, response = METHODS["Snapshot"]
    with grpc.insecure_channel(server.target, [("grpc.http2.bdp_probe", 0), ("grpc.use_local_subchannel_pool", 1)]) as channel:
        for part in channel.unary_stream(path, None, message(response).FromString)(REQUESTS[form], timeout=300):
            yield part.blob


def snapshot_bytes(server, form):
    return b"".join(snapshot_parts(server, form))


def format_of(content):
    return MAGIC[content[16:20]]
