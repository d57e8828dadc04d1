"""Judges a fleet by its clients for a year. tests/fleet/year.py is the program.

`plan` draws the events, `world` founds the fleet, `client` uses it, `faults` finds what can be broken, `events` plays the year,
`judge` watches it and follows advice, and `rules` decides what is a violation. Nothing here may come from the product's probes.
`kubernetes` has what differs in the world, the client and the events of a year with Kubernetes.
`trusted` has the same for a trusted fleet, whose TPMs are in `mainboard`, and whose audits `history` judges.
"""
