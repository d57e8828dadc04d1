"""A service manager that is too busy to read its socket."""
import itertools
import socket


def fill_queue(path):
    """Returns how many messages the socket has taken. Each has its own sender, whose buffer would otherwise be full first."""
    for n in itertools.count():
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as sender:
            try:
                sender.sendto(b"STATUS=", socket.MSG_DONTWAIT, str(path))
            except BlockingIOError:
                return n
