"""A certificate and its key stay a pair in the files of consul-template and vault agent."""
import json
import subprocess

import pytest

from harness.ring import needs, program, tool, until  # noqa: F401
from harness.ring_vault import vault  # noqa: F401

pytestmark = needs("consul-template")
ARGS = '"pki/issue/web" "common_name=a.example" "ttl=1h"'
PARTS = {"secret": (".Data.certificate", ".Data.private_key"), "pkiCert": (".Cert", ".Key")}


@pytest.fixture(autouse=True)
def reach_vault(tool, vault):
    tool.env |= {"VAULT_ADDR": vault.url, "VAULT_TOKEN": vault.client.token}


def part(function, field, args=ARGS):
    return "{{ with %s %s }}{{ %s }}{{ end }}" % (function, args, field)


def openssl(*args):
    return subprocess.check_output(["openssl", *args], text=True, timeout=60)


def is_pair(tool, cert="crt", key="key"):
    return openssl("x509", "-noout", "-pubkey", "-in", tool.path(cert)) == openssl("pkey", "-pubout", "-in", tool.path(key))


def both(tool, function, args=ARGS, key_args=None):
    return [*tool.template("crt", part(function, PARTS[function][0], args)), *tool.template("key", part(function, PARTS[function][1], key_args or args))]


@pytest.mark.parametrize("function", PARTS)
@pytest.mark.parametrize("args", [ARGS, '"pki/issue/web" "ttl=1h" "common_name=a.example"', '"/pki//issue/%77eb/" " common_name = a.example" "" "ttl=1h"',
                                  '"pki/issue/web" "ttl=2h" (print "common_name=a." "example") "ttl=1h"'])
def test_spellings_of_one_request(tool, function, args):
    for _ in range(2):
        tool.once(*both(tool, function, key_args=args))
        assert is_pair(tool)


def test_the_agent_pairs_them_too(tool, vault):
    tool.command = [program("vault-agent")]
    tool.path("token").write_text(vault.client.token)
    blocks = "".join('template { contents = %s destination = "DIR/%s" }\n' % (json.dumps(part("pkiCert", field)), name) for name, field in (("crt", ".Cert"), ("key", ".Key")))
    tool.run("-exit-after-auth", *tool.config('auto_auth { method "token_file" { config { token_file_path = "DIR/token" } } }\n' + blocks))
    assert is_pair(tool)


def test_a_restart_keeps_a_pair_in_several_files(tool):
    templates, names = [*both(tool, "pkiCert"), *tool.template("ca", part("pkiCert", ".CA"))], ("crt", "key", "ca")
    tool.once(*templates)
    made = list(map(tool.read, names))
    tool.once(*templates)
    assert list(map(tool.read, names)) == made and is_pair(tool)
    for name in names:
        tool.path(name).unlink()
        tool.once(*templates)
        assert is_pair(tool) and tool.read("ca") == made[2]


def test_a_restart_replaces_a_key_that_is_anothers(tool):
    """As after a crash between the two files."""
    tool.once(*both(tool, "pkiCert"))
    stale = tool.read("key")
    tool.path("key").unlink()
    tool.once(*both(tool, "pkiCert"))
    tool.path("pem").write_text(tool.read("crt") + stale)
    tool.path("key").write_text(stale)
    tool.once(*tool.template("pem", part("pkiCert", "print .Cert .Key")))
    assert is_pair(tool, "pem", "pem")
    tool.once(*both(tool, "pkiCert"))
    assert is_pair(tool)


def test_a_restart_replaces_a_certificate_of_another_name(tool):
    for name in "a.example", "b.example":
        tool.once(*tool.template("pem", part("pkiCert", "print .Cert .Key", ARGS.replace("a.example", name))))
        assert name in openssl("x509", "-noout", "-subject", "-in", tool.path("pem"))


def test_a_key_that_the_template_writes_aside(tool):
    for _ in range(2):
        tool.once(*tool.template("crt", part("pkiCert", '.Cert }}{{ .Key | writeToFile "%s" "" "" "0600"' % tool.path("key"))))
        assert is_pair(tool)


def check_command(tool):
    """It notes whether the files are a pair."""
    tool.path("check").write_text(f'cd {tool.dir}; [ "$(openssl x509 -noout -pubkey -in crt)" = "$(openssl pkey -pubout -in key)" ]; echo $? >>ran')
    return f"sh {tool.path('check')}"


@pytest.mark.slow
@pytest.mark.parametrize("function,child", [("secret", False), ("pkiCert", False), ("secret", True)])
def test_programs_see_a_pair_at_each_renewal(tool, function, child):
    """The key's file is written later than the certificate's."""
    cert, key = (json.dumps(part(function, field, ARGS.replace("1h", "2s"))) for field in PARTS[function])
    command, flags = ("", ["-exec", check_command(tool) + "; exec sleep 100"]) if child else (check_command(tool), [])
    tool.start(*flags, *tool.config(f'template {{ contents = {cert} destination = "DIR/crt" command = "{command}" }}\n'
                                    f'template {{ contents = {key} destination = "DIR/key" wait {{ min = "300ms" max = "300ms" }} }}'))
    until(lambda: len((tool.read("ran") or "").split()) >= 3)
    assert set(tool.read("ran").split()) == {"0"}


@pytest.mark.parametrize("function", PARTS)
def test_a_command_waits_for_the_key(tool, function):
    cert, key = (part(function, field) for field in PARTS[function])
    tool.start(*tool.template("key", '{{ file "%s" }}' % tool.path("later") + key), *tool.template("crt", cert, check_command(tool)))
    until(lambda: tool.read("crt"))
    tool.path("later").touch()
    assert until(lambda: tool.read("ran")) == "0\n"


def issued(vault):
    return len(vault.client.list("pki/certs").data["keys"])


@pytest.mark.slow
@pytest.mark.parametrize("function,trouble,key_first", [("pkiCert", "fails", True), ("secret", "waits", True), ("pkiCert", "fails", False)])
def test_a_pair_stays_while_the_template_of_the_key_cannot_be_made(tool, vault, function, trouble, key_first):
    """That template ends before it comes to the key. If it begins to fail at a renewal, an earlier file has its new part already."""
    cert, key = (part(function, field, ARGS.replace("1h", "2s")) for field in PARTS[function])
    tool.replace("number", "1")
    cert, key = tool.template("crt", cert, check_command(tool)), tool.template("key", '{{ divide (file "%s" | parseInt) 1 }}\n' % tool.path("number") + key)
    tool.start(*(key + cert if key_first else cert + key))
    until(lambda: tool.read("ran"))
    tool.replace("number", "x") if trouble == "fails" else tool.path("number").unlink()
    until(lambda: ("error calling" if trouble == "fails" else "key waits for") in tool.read("log").split("executing command", 1)[1])
    before, old = issued(vault), tool.read("crt")
    until(lambda: issued(vault) >= before + 2)
    assert tool.read("crt") == old and (is_pair(tool) or not key_first)
    runs = tool.read("ran")
    tool.replace("number", "1")
    until(lambda: tool.read("crt") != old and tool.read("ran") != runs)
    assert set(tool.read("ran").split()) == {"0"}


@pytest.mark.slow
def test_a_file_with_the_whole_pair_does_not_wait_for_another_such_file(tool):
    pem = part("pkiCert", "print .Cert .Key", ARGS.replace("1h", "2s"))
    tool.replace("number", "1")
    tool.start(*tool.template("a", pem, f"echo >>{tool.path('ran')}"), *tool.template("b", pem + '{{ file "%s" | parseInt }}' % tool.path("number")))
    until(lambda: tool.read("b"))
    tool.replace("number", "x")
    until(lambda: "error calling" in tool.read("log"))
    runs = len(tool.read("ran") or "")
    until(lambda: len(tool.read("ran") or "") >= runs + 2)


def test_a_private_key_without_a_certificate_holds_up_no_command(tool, vault):
    vault.client.must(vault.client.write("one/account", private_key="k"))
    text = '{{ (secret "one/account").Data.private_key }}'
    tool.start(*tool.template("a", text, f"echo >{tool.path('ran')}"), *tool.template("b", text + '{{ secret "one/missing" }}'))
    until(lambda: tool.read("ran"))
