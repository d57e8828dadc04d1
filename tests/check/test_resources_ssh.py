"""sshd_config and ssh_config beside OpenSSH's own reading of the same files: `sshd -T` and `ssh -G`."""
import os

import pytest

from harness.checked_host import host, outcome  # noqa: F401
from harness.sshd import PROGRAM_PATHS, SSHD, keygen, needs_ssh

pytestmark = needs_ssh

SERVER = {
    "/etc/ssh/sshd_config": """Include /etc/ssh/sshd_config.d/*.conf relative.conf none/*.conf
PermitRootLogin no
x11forwarding=yes\r
X11Forwarding no
  MaxAuthTries = 3 # Three are enough.
Banner "/etc/my banner"
ChallengeResponseAuthentication no
KbdInteractiveAuthentication yes
Port 22
Port 2222
AllowUsers ann
AllowUsers bob
MaxSessions 5
ClientAliveInterval 10
ForceCommand echo "a" # b
Match User ann
    PasswordAuthentication yes
    Include conditional.conf
Match User *,!root
    X11Forwarding no
Match all
    MaxSessions 7
""",
    "/etc/ssh/sshd_config.d/10-a.conf": "PermitRootLogin yes\nPasswordAuthentication no\nMatch Address 10.0.0.0/8\n  MaxAuthTries 9\n",
    "/etc/ssh/sshd_config.d/20-b.conf": "PermitRootLogin forced-commands-only\nLogLevel VERBOSE\n",
    "/etc/ssh/relative.conf": "LoginGraceTime 30\n",
    "/etc/ssh/conditional.conf": "PermitTTY no\nMatch all\nClientAliveInterval 99\n",
}
SERVER_KEYWORDS = ["PermitRootLogin", "X11Forwarding", "MaxAuthTries", "Banner", "KbdInteractiveAuthentication", "Port", "AllowUsers",
                   "MaxSessions", "ClientAliveInterval", "ForceCommand", "PasswordAuthentication", "LogLevel", "LoginGraceTime"]
CLIENT = {
    "/etc/ssh/ssh_config": """Include /etc/ssh/ssh_config.d/*.conf
Host db* !db9
    User=postgres
    Port 2200
Match host web,mail
    User www
Host *
    User "every one"
    Port 22
    ForwardAgent yes
    IdentityFile /a
    IdentityFile /b
""",
    "/etc/ssh/ssh_config.d/a.conf": "ForwardAgent no\nMatch final all\n  Port 1\n  ConnectTimeout 7\n",
}


def settings(printed):
    found = {}
    for line in printed.splitlines():
        keyword, _, value = line.partition(" ")
        found.setdefault(keyword, []).append(value)
    return found


def claims(subject, judged, keywords):
    values = {keyword: judged[keyword.lower()] for keyword in keywords}
    return "\n".join(f"{subject} | {keyword} | eq {found if len(found) > 1 else found[0]!r}" for keyword, found in values.items())


@pytest.fixture
def judged(host):
    if not os.access(SSHD, os.X_OK):
        pytest.skip("sshd is not installed, and PEER_OPENSSH_SERVER names none")
    for path, text in SERVER.items():
        host.write(path, text)
    host.path("/run/sshd").mkdir()
    keygen(host.path("/etc/ssh/key"))
    return settings(host.output(f"{SSHD} -T -h /etc/ssh/key"))


def test_sshd_config_agrees_with_sshd(host, judged):
    assert judged["permitrootlogin"] == ["yes"] and judged["maxsessions"] == ["7"] and judged["permittty"] == ["yes"]
    host.holds(claims("sshd_config(match: false)", judged, SERVER_KEYWORDS) + """
        sshd_config | ChallengeResponseAuthentication | eq 'no'
        sshd_config(match: false) | PermitTTY.nil? | eq true
        sshd_config.params('port') | eq %w[22 2222]
        sshd_active_config | PermitRootLogin | eq 'yes'""")


def test_every_keyword_of_openssh_is_known(host, judged):
    host.write("/etc/ssh/empty", "# nothing\n")
    client = settings(host.output("ssh -G -F none somewhere"))
    host.holds("\n".join([*(f"sshd_config('/etc/ssh/empty') | {keyword} | be_nil" for keyword in judged),
                          *(f"ssh_config('/etc/ssh/empty') | {keyword} | be_nil" for keyword in client)]))


def test_a_test_holds_for_each_match_block(host, judged):
    for connection, keyword, value in [("user=ann", "passwordauthentication", "yes"), ("addr=10.0.0.1", "maxauthtries", "9")]:
        assert settings(host.output(f"{SSHD} -T -h /etc/ssh/key -C {connection}"))[keyword] == [value] != judged[keyword]
    host.expect("""
        sshd_config | PasswordAuthentication | eq 'no'
        sshd_config | MaxAuthTries | cmp <= 4
        sshd_config | PermitTTY | eq 'no'
    """, ["failed", "failed"])
    host.holds("sshd_config | MaxAuthTries | cmp <= 9\nsshd_config.params('maxauthtries') | eq %w[3 9]")
    host.write("/mnt/a.rb", "control('a') { describe(sshd_config.PasswordAuthentication) { it { should eq 'no' } } }")
    assert "more than one value: /etc/ssh/sshd_config:17" in host.controls("a.rb")[0]["results"][0]["message"]


def test_a_negation_also_holds_for_the_default(host, judged):
    host.write("/etc/ssh/sshd_config", "X11Forwarding Yes\n")
    defaults = settings(host.output(f"{SSHD} -T -h /etc/ssh/key"))
    plain = [keyword for keyword, values in defaults.items() if values[0] in ("yes", "no")]
    host.expect(claims("sshd_config", defaults, [*plain, "Port", "MaxAuthTries", "Banner", "LoginGraceTime"]), ["failed", "failed"])
    host.expect("sshd_config | MACs | match(/sha1/)", ["failed", "error"])
    host.holds("sshd_config | PermitRootLogin | not eq 'yes'")


@pytest.mark.parametrize("resource, command", [("sshd_config", f"{SSHD} -T -h /etc/ssh/key"), ("ssh_config", "ssh -G -F none somewhere")],
                         ids=["sshd", "ssh"])
def test_no_default_of_openssh_can_be_denied(host, judged, resource, command):
    host.write(f"/etc/ssh/{resource}", "# nothing\n")
    # The three that are left out are printed as no file would have them.
    defaults = {keyword.lower(): [{"true": "yes", "false": "no"}.get(value, value) for value in values]
                for keyword, values in settings(host.output(command)).items() if keyword not in ("host", "listenaddress", "logverbose")}
    assert len(defaults) > 60
    assert [claim for claim, _, denied in host.results(claims(resource, defaults, defaults)) if denied["status"] != "failed"] == []


@pytest.mark.parametrize("resource, text, claim, negated", [
    ("sshd_config", "", "RefuseConnection | eq 'no'", "failed"),
    ("sshd_config", "", "RefuseConnection | eq 'yes'", "passed"),
    ("sshd_config", "", "Protocol | cmp 1", "passed"),
    ("sshd_config", "", "DenyUsers | match(/ann/)", "passed"),
    ("sshd_config", "", "PerSourcePenalties | eq 'no'", "error"),
    ("sshd_config", "FutureKeyword no", "FutureKeyword | eq 'yes'", "passed"),
    ("sshd_config", "Match User ann\nFutureKeyword no", "FutureKeyword | eq 'yes'", "error"),
    ("sshd_config", "MACs -hmac-md5", "MACs | match(/sha1/)", "error"),
    ("sshd_config", "MACs hmac-sha2-512", "MACs | match(/sha1/)", "passed"),
    ("sshd_config", "Match User ann\nX11Forwarding Yes", "X11Forwarding | eq 'yes'", "failed"),
    ("sshd_config", "AllowTcpForwarding all", "AllowTcpForwarding | eq 'yes'", "failed"),
    ("ssh_config", "", "PasswordAuthentication | eq 'yes'", "failed"),
    ("ssh_config", "", "ForwardAgent | eq 'yes'", "passed"),
    ("ssh_config", "", "ProxyCommand | match(/nc/)", "passed"),
    ("ssh_config", "", "ForwardX11Trusted | eq 'yes'", "error"),
    ("ssh_config", "Ciphers ^aes256-ctr", "Ciphers | match(/chacha/)", "error"),
    ("ssh_config", "ForwardAgent True", "ForwardAgent | eq 'yes'", "failed"),
    ("ssh_config", "StrictHostKeyChecking off", "StrictHostKeyChecking | eq 'no'", "failed"),
])
def test_a_negation_passes_only_on_a_known_value(host, resource, text, claim, negated):
    host.write(f"/etc/ssh/{resource}", f"{text}\n")
    host.expect(f"{resource} | {claim}", ["failed", negated])


@pytest.mark.parametrize("body", ["should cmp != 'yes'", "should be != 'yes'", "should be !~ /yes/", "should differ_from 'yes'",
                                  "should_not eq 'yes'; should be_nil", "should be_nil; should_not eq 'yes'"])
def test_each_form_of_negation_holds_for_the_default(host, body):
    host.write("/etc/ssh/sshd_config", "Port 22\n")
    tests = "; ".join(f"its('{keyword}') {{ {body} }}" for keyword in ("UseDNS", "PermitTTY", "MACs"))
    host.write("/mnt/a.rb", f"RSpec::Matchers.define_negated_matcher :differ_from, :eq\ncontrol('a') {{ describe(sshd_config) {{ {tests} }} }}")
    assert [outcome(result) for result in host.controls("a.rb")[0]["results"]] == ["passed", "failed", "error"]


def start_sshd(host, options):
    """sshd stays in the foreground and logs to stderr, so that a failure to start ends the setup with its cause."""
    host.write("/etc/ssh/sshd_config.d/00-programs.conf", PROGRAM_PATHS)
    host.setup = f"{SSHD} -D -e -h /etc/ssh/key {options} &\nuntil [ -s /run/sshd.pid ]; do kill -0 $!; sleep 0.01; done"


def test_an_sshd_that_does_not_start_shows_why(host, judged):
    start_sshd(host, "-p 2200")
    host.path("/run/sshd").rmdir()
    with pytest.raises(AssertionError, match="Missing privilege separation directory"):
        host.run("true")


def test_the_options_of_the_running_sshd_come_first(host, judged):
    start_sshd(host, "-oLogLevel=ERROR -o 'MaxStartups 5' -p 2200")
    host.holds("""
        sshd_active_config | LogLevel | eq 'ERROR'
        sshd_active_config | MaxStartups | eq '5'
        sshd_active_config | Port | eq '2200'
        sshd_active_config | LoginGraceTime | eq '30'
    """)


def test_a_missing_file_is_no_nil(host):
    host.skips("sshd_config.PermitRootLogin | eq 'yes'", "Can't find file")


def test_a_result_names_the_line_and_the_blocks_that_differ(host, judged):
    host.write("/mnt/a.rb", "describe(sshd_config) { its('PasswordAuthentication') { should eq 'no' }; its('PermitRootLogin') { should eq 'no' } }")
    shown = host.run("stead-check exec a.rb").stdout
    assert "PermitRootLogin is set in /etc/ssh/sshd_config.d/10-a.conf:1" in shown
    assert "/etc/ssh/sshd_config:17 sets PasswordAuthentication to yes for Match User ann" in shown


@pytest.mark.parametrize("text, reason", [("Port 22\n", "no keyword 'PermitRootLogn'"), ("Include /etc/ssh/sshd_config\n", "nested"),
                                          ('Port 22\nBanner "a\n', "sshd_config:2: a quote")])
def test_mistakes_are_errors(host, text, reason):
    host.write("/etc/ssh/sshd_config", text)
    host.cannot_know("sshd_config | PermitRootLogn | be_nil", reason)


def test_ssh_config_agrees_with_ssh(host):
    for path, text in CLIENT.items():
        host.write(path, text)
    subjects = {"elsewhere": "ssh_config", **{name: f"ssh_config(nil, host: '{name}')" for name in ("db1", "db9", "mail")}}
    host.holds("\n".join(claims(subject, settings(host.output(f"ssh -G -F /etc/ssh/ssh_config {name}")),
                                ["User", "Port", "ForwardAgent", "IdentityFile", "ConnectTimeout"]) for name, subject in subjects.items()))


def test_a_host_pattern_in_latin_1_is_only_another_name(host):
    host.write("/etc/ssh/ssh_config", "").write_bytes(b"Host m\xfcller\n  Port 1\nHost db\n  Port 2\n")
    host.holds("ssh_config(nil, host: 'db') | Port | eq '2'")


def test_ssh_config_reads_the_servers_file_as_the_server_does(check):
    path = check.write("sshd_config", "MaxAuthTries 3\nPermitRootLogin no\nMatch User root\n  PermitRootLogin yes\n")
    tests = "its('MaxAuthTries') { should eq '3' }; its('PermitRootLogin') { should eq 'no' }"
    results = check.results(f"describe(ssh_config('{path}')) {{ {tests} }}")
    assert [(result["status"], result.get("exception")) for result in results] == [("passed", None), ("failed", None)]
