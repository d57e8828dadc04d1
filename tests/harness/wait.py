"""Waiting for what a test expects, on a machine that may stand still for seconds."""
import time

PATIENCE_S = 60


def until(what, patience=PATIENCE_S, pause=0.01):
    """Waits until what() is true, and returns it."""
    end = time.monotonic() + patience
    while not (found := what()):
        assert time.monotonic() < end, "in vain"
        time.sleep(pause)
    return found


def lasts(holds, seconds, since):
    """What was made after `since`, a time.time(), holds for that long and then ends. A test that looks late finds it ended."""
    until(lambda: not holds(), pause=0.05)
    assert time.time() - since >= seconds, "it ended early"
