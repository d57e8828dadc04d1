"""Addresses in the server's settings that are templates of go-sockaddr."""
import pytest

LOOPBACK = '{{ GetAllInterfaces | include `network` `127.0.0.0/8` | attr `address` }}'
NOTHING = "{{ GetInterfaceIP `^no such name$` }}"


def test_templates_give_the_addresses(new_vault):
    v = new_vault(settings='api_addr = "https://%s:1"\nlistener "tcp" {\naddress = "%s:0"\ntls_disable = true\n}' % (LOOPBACK, LOOPBACK),
                  env={"VAULT_CLUSTER_ADDR": f"https://{LOOPBACK}:2"})
    state = v.start().init_and_unseal().client.read("sys/config/state/sanitized").data
    assert (state["api_addr"], state["cluster_addr"]) == ("https://127.0.0.1:1", "https://127.0.0.1:2")
    assert state["listeners"][1]["config"]["address"].startswith("127.0.0.1:")


@pytest.mark.parametrize("settings, said", [
    ('listener "tcp" {\naddress = "%s:0"\ntls_disable = true\n}' % NOTHING, "this machine has no address for"),
    ('api_addr = "https://%s:1"' % NOTHING, "api_addr: this machine has no address for"),
    ('api_addr = "https://%s %s:1"' % (LOOPBACK, LOOPBACK), "gives several addresses"),
    ('cluster_addr = "{{ GetPrivateIp }}"', 'function "GetPrivateIp" not defined')], ids=["listener", "none", "several", "misspelt"])
def test_a_template_must_give_one_address(new_vault, settings, said):
    v = new_vault(settings=settings).spawn()
    assert v.process.wait(60) == 1 and said in v.log
