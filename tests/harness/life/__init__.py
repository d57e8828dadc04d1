"""Plays the lives of the fleet's simulation on booted machines. tests/fleet/lives.py is the program.

`script` reads a life, `site` has the machines and their faults, `clients` uses the fleet, `player` is the operator and checks the
invariants, and `load` watches one fleet for hours.
"""
