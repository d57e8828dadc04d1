"""The seed of the tests that choose at random. ./dev test takes it from the history, so that one commit has one result."""
import os


def seed_from(variable="TEST_SEED"):
    """The number in a test's own variable, or else that of the whole run."""
    return int(os.environ.get(variable) or os.environ.get("TEST_SEED") or 1)
