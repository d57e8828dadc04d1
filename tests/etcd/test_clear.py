"""What clients store and ask for stays out of the log, whichever call and field brings it."""
import contextlib

import grpc

import pytest

from harness.api import METHODS, message
from harness.marks import needs_ours

MARK = "mArKeR7x"
STREAMS = {"Watch", "LeaseKeepAlive", "Snapshot", "Observe", "RangeStream"}
ENDS = {"MoveLeader"}


def marked(kind, depth=0):
    """A message with the mark in each text, as deep as it goes; of each oneof the last."""
    made = kind()
    for field in kind.DESCRIPTOR.fields:
        if field.message_type:
            if depth < 3:
                inner = marked(message(field.message_type.full_name), depth + 1)
                getattr(made, field.name).append(inner) if field.label == field.LABEL_REPEATED else \
                    getattr(made, field.name).CopyFrom(inner)
        elif field.type in (field.TYPE_BYTES, field.TYPE_STRING):
            value = MARK.encode() if field.type == field.TYPE_BYTES else MARK
            getattr(made, field.name).append(value) if field.label == field.LABEL_REPEATED else \
                setattr(made, field.name, value)
    return made


@pytest.mark.slow
@needs_ours
def test_no_key_and_no_value_is_in_the_log(new_server):
    server = new_server(args=["--log-level", "debug", "--warning-apply-duration", "1ns"]).start()
    sent = 0
    for name, (_, request, _) in METHODS.items():
        if name in ENDS:
            continue
        body = marked(message(request))
        sent += MARK.encode() in body.SerializeToString()
        if name in STREAMS:
            with server.api._stream(name) as stream:
                stream.send(body)
                stream.silent()
        else:
            with contextlib.suppress(grpc.RpcError):
                getattr(server.api, name)(body, timeout=2)
        assert server.alive(), name
        assert MARK not in server.log and MARK.encode().hex() not in server.log.lower(), name
    assert sent > 10
    server.api.Put(key=MARK.encode(), value=MARK.encode())
    assert "took too long" in server.log  # it does say what it has to
    server.restart()
    assert MARK not in server.log
