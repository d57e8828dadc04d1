"""Free ports on loopback that stay free for who got them, whatever runs beside."""
import collections
import contextlib
import socket

# What keeps the kernel from giving a port to anybody else: a socket that does not listen. Connections are refused, and a
# server may listen there all the same (with SO_REUSEADDR, as all of them). The test of the oldest has long ended.
HELD = collections.deque(maxlen=64)


def free_port(wanted=0):
    """wanted: that one, or OSError."""
    held = socket.socket()
    HELD.append(held)
    held.bind(("127.0.0.1", wanted))
    held.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)  # not before: it would share one that is held
    return held.getsockname()[1]


def free_row(count):
    """The first of so many that follow each other."""
    while True:
        first = free_port()
        with contextlib.suppress(OSError, OverflowError):
            for port in range(first + 1, first + count):
                free_port(port)
            return first


def free_ports(count):
    return [free_port() for _ in range(count)]
