"""The function sockaddr of our consul-template and HashiCorp's: every source, selector, order and attribute on the same interfaces."""
import os
import shlex

import pytest

from compare import Comparison
from harness.ring import program
from harness.template_functions import render
from originals import original, release

pytestmark = [pytest.mark.slow, pytest.mark.skipif(os.geteuid() != 0, reason="making interfaces needs root")]

# A network namespace of its own, in which nothing leads outside. Go sorts more than twelve addresses in another way.
NETWORK = """link set lo up
link add a0 type veth peer name b0
link add c0 type veth peer name d0
link set a0 addrgenmode none up
link set b0 addrgenmode none up
address add 172.17.0.1/16 dev b0
address add 11.0.0.9/32 dev b0
address add 2a00:1::9/48 dev b0 nodad
address add 192.168.1.5/24 dev a0
address add 100.64.3.1/31 dev a0
address add fd00::5/64 dev a0 nodad
address add fe80::5/64 dev a0 nodad
address add 10.0.0.1/8 dev c0
address add 12.0.0.1/8 dev c0
route add default via 192.168.1.1 dev a0
"""
SELECTORS = {
    "address": ["^1[01]", "/24$", "", "("], "name": ["^a", "a0|c0", "none"], "port": ["0", "80"], "size": ["8", "32", "64", "a"],
    "type": ["ipv4", "IPv6", "ip", "unix", "ipv6|ipv4", "a"], "network": ["10.0.0.0/8", "10.0.0.0/9", "11.0.0.9", "fd00::/8", "192.168.0.0/16|10.0.0.0/7", "a"],
    "rfc": [*"1122 1918 2544 3849 3927 4193 4291 5737 6598 6890 1918|4193 3330 1".split()], "other": ["a"],
    "flag": [*"up down broadcast loopback multicast point-to-point forwardable unspecified up|broadcast up|forwardable a".split(), "global unicast",
             "link-local unicast", "link-local multicast", "interface-local multicast"],
}
ORDERS = "address default name port private size type".split()
ATTRIBUTES = "address ADDRESS binary first_usable flags hex host last_usable mask_bits name netmask network octets port size string type other".split()
STEPS = [
    *(f'{verb} "{name}" "{value}"' for verb in ("include", "exclude") for name, values in SELECTORS.items() for value in values),
    *(f'sort "{sign}{order}"' for sign in ("", "+", "-") for order in ORDERS), 'sort "type, -size,address"', 'sort "other"',
    *(f"{verb} {n}" for verb in ("limit", "offset") for n in (0, 2, -2, 99)), 'unique "name"', 'unique "address"', 'unique "other"',
    *(f'math "{verb}" "{n}"' for verb in ("address", "network", "mask") for n in ("+1", "-1", "+300", "-300", "16", "200")),
]
ACTIONS = [
    *(f"Get{kind}IP{plural}" for kind in ("Private", "Public") for plural in ("", "s")),
    *(f'GetInterfaceIP{plural} "{name}"' for plural in ("", "s") for name in ("a0", "0", "lo", "none", "(")),
    *(f'Get{kind}Interfaces | join "string" " "' for kind in ("All", "Default", "Private", "Public")),
    *(f'. | {step} | join "string" " "' for step in STEPS), *(f'. | join "{name}" ","' for name in ATTRIBUTES),
    *(f'. | include "type" "{kind}" | attr "{name}"' for kind, name in (("ipv4", "broadcast"), ("ipv4", "uint32"), ("ipv6", "uint128"), ("unix", "name"))),
    'range . }}{{ .Name }}={{ attr "address" . }} {{ end', "Other",
]


def test_sockaddr(tmp_path):
    theirs = original("PEER_CONSUL_TEMPLATE")
    comparison = Comparison("sockaddr", release("sh", "-c", '"$0" -v 2>&1', theirs))
    (tmp_path / "network").write_text(NETWORK)
    templates = {action: "{{ sockaddr `%s` }}" % action for action in ACTIONS}
    results = []
    for binary in program("consul-template"), theirs:
        wrapper = tmp_path / "wrapper"
        inside = shlex.join(["sh", "-c", 'ip -batch "$0" && exec "$@"', str(tmp_path / "network"), str(binary)])
        wrapper.write_text(f'#!/bin/sh\nexec unshare --net {inside} "$@"\n')
        wrapper.chmod(0o755)
        results.append(render(wrapper, templates.values(), PATH="/usr/sbin:/usr/bin:/sbin:/bin"))
    for action, text in templates.items():
        comparison.add(action, *({"result": result[text]} for result in results))
    assert results[1][templates["GetPrivateIP"]] == "192.168.1.5"
    comparison.check()
