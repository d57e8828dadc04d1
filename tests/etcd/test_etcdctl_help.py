"""What etcdctl and etcdutl tell a newcomer: help, completion, and what to do about TLS."""
import os
import pathlib
import re
import shutil
import subprocess

import pytest

from harness.ctl import our_etcdctl
from harness.pki import Pki
from harness.server import peer_binary

BIN = pathlib.Path(our_etcdctl()).parent


def output(program, *args, api="3"):
    return subprocess.check_output([BIN / program, *args], text=True, env={**os.environ, "ETCDCTL_API": api})


def test_all_help_fits_a_terminal():
    pages = [output("etcdutl", "--help")]
    for api in "23":
        pages.append(output("etcdctl", "--help", api=api))
        listed = pages[-1].split("COMMANDS:\n")[1].split("\n\n")[0]
        names = re.findall(r"^\t([a-z-]+(?: [a-z-]+)?) ", listed, re.M)
        assert len(names) > 30
        for name in names:
            pages.append(output("etcdctl", *name.split(), "--help", api=api))
            assert f"\t{name} - " in pages[-1]
    assert [line for page in pages for line in page.expandtabs().splitlines() if len(line) > 80] == []


@pytest.mark.parametrize("api", "23")
@pytest.mark.parametrize("words", ["", "member", "member add"])
def test_the_command_help_equals_the_flag(api, words):
    assert output("etcdctl", "help", *words.split(), api=api) == output("etcdctl", *words.split(), "--help", api=api)


# How each shell is asked what it offers for LINE, once it has read SCRIPT. Only bash is on every machine.
SHELLS = {
    "bash": ["bash", "-c", '. "$SCRIPT"; COMP_WORDS=($LINE); COMP_CWORD=$((${#COMP_WORDS[@]} - 1)); _$COMP_WORDS; '
                           'echo "${COMPREPLY[@]}"'],
    "zsh": ["zsh", "-c", 'compdef() { }; compadd() { shift; print -- ${(M)@:#$words[-1]*} }; . $SCRIPT; '
                         'words=(${=LINE}); CURRENT=$#words; _$words[1]'],
    "fish": ["fish", "--no-config", "-c", 'source $SCRIPT; complete -C "$LINE"'],
    "powershell": ["pwsh", "-c", "Get-Content -Raw $env:SCRIPT | Invoke-Expression; "
                                 "(TabExpansion2 $env:LINE $env:LINE.Length).CompletionMatches.CompletionText"],
}


@pytest.mark.parametrize("shell", [name for name, command in SHELLS.items() if shutil.which(command[0])])
def test_completion(shell, tmp_path):
    for line, offered in [("etcdctl lea", "lease"), ("etcdctl --hex lease gr", "grant"), ("etcdctl get a --pref", "--prefix"),
                          ("etcdctl put --endp", "--endpoints"), ("etcdutl snapshot r", "restore")]:
        (tmp_path / "script").write_text(output(line.split()[0], "completion", shell))
        env = {**os.environ, "LINE": line, "SCRIPT": tmp_path / "script", "HOME": tmp_path,
               "PATH": f"{BIN}:{os.environ['PATH']}"}
        assert subprocess.check_output(SHELLS[shell], text=True, env=env, cwd=tmp_path).split() == [offered]


@pytest.mark.slow
@pytest.mark.parametrize("whose", ["ours", "upstream"])
def test_a_server_with_tls_gets_advice(whose, new_server, tmp_path):
    pki = Pki(tmp_path)
    cert, key = pki.issue("server", "server")
    binary = None if whose == "ours" else peer_binary() or pytest.skip("no etcd of upstream's")
    s = new_server(binary=binary, scheme="https", args=[f"--cert-file={cert}", f"--key-file={key}",
                                                        f"--trusted-ca-file={pki.ca}", "--client-cert-auth"]).start()
    plain, secure = f"--endpoints=http://{s.target}", f"--endpoints={s.url}"
    env = {k: v for k, v in os.environ.items() if not k.startswith("ETCDCTL_")}
    asked = [(advice, subprocess.Popen([BIN / "etcdctl", *words], text=True, stderr=subprocess.PIPE, env=env))
             for words, advice in [([plain, "get", "a"], "https://"), ([plain, "endpoint", "health"], "https://"),
                                   ([secure, "get", "a"], "--cacert"), ([secure, "endpoint", "health"], "--cacert"),
                                   ([secure, "snapshot", "save", tmp_path / "s.db"], "--cacert"),
                                   ([secure, "watch", "a"], "--cacert"),
                                   ([secure, f"--cacert={pki.ca}", "get", "a"], "--cert and --key"),
                                   ([plain, "ls"], "https://"), ([secure, "ls"], "--ca-file"),
                                   ([secure, f"--ca-file={pki.ca}", "ls"], "--cert-file and --key-file")]]
    said = [(advice, p.communicate()[1]) for advice, p in asked]
    assert [(advice, err) for advice, err in said if advice not in err] == []
