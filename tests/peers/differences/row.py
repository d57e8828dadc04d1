"""One known difference from an original."""
from typing import NamedTuple


class Difference(NamedTuple):
    reason: str  # What ours does, what the original does, and why. The manual shows it to users.
    cases: list
    findings: list
    releases: tuple = ()  # The releases of the original that differ in this way. Empty means all.
