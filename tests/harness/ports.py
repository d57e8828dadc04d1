"""Free ports that stay free for who got them, on every address and for TCP and UDP, whatever runs beside."""
import collections
import errno
import random
import socket

# By default, Linux gives clients the ports from 32768 to 60999. So no client's socket, of which other tests have thousands, takes
# one of these. The last port is left out, because a test may name the one after its own.
PORTS = range(61000, 65535)
# What keeps other tests from taking a port: a socket that does not listen. Connections are refused, and a
# server may listen there all the same (with SO_REUSEADDR, as all of them). The test of the oldest has long ended.
HELD = collections.deque(maxlen=64)


def hold(port):
    """Returns False if the port is in use."""
    held = socket.socket()
    try:
        held.bind(("", port))
        with socket.socket(type=socket.SOCK_DGRAM) as datagrams:
            datagrams.bind(("", port))
    except OSError as error:
        held.close()
        if error.errno != errno.EADDRINUSE:
            raise
        return False
    held.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)  # not before: it would share one that is held
    HELD.append(held)
    return True


def free_row(count):
    """The first of so many that follow each other."""
    # Tests that run at once have the same seed, so this does not use it.
    start = random.SystemRandom().randrange(len(PORTS))
    for first in *PORTS[start:], *PORTS[:start]:
        if first + count <= PORTS.stop and all(map(hold, range(first, first + count))):
            return first
    raise OSError(errno.EADDRINUSE, f"no {count} free ports from {PORTS.start} on")


def free_port():
    return free_row(1)


def free_ports(count):
    return [free_port() for _ in range(count)]
