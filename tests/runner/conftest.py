"""The runner's tests. They use build/bin/runner-call, which is the client with a command line."""
import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).parents[1]))
