"""Every flag and setting of consul-template and of vault agent, in its ordinary spellings, for ours and for HashiCorp's.

Each case runs once in an empty directory, with a Vault of ours as its only server. The result is whether the program succeeded, what
it printed, and the files that it left. Nothing here switches on syslog, de-duplication or a cloud's login, which reach further.
For upstream, naming a facility or a name for syslog is enough to switch it on, so those flags are left out too."""
import json
import os
import pathlib
import shutil
import subprocess
import tempfile

import pytest

from compare import Comparison
from harness.ring import program
from harness.vault import VaultServer, vault_binary
from originals import VAULT_ENVIRONMENT, original, release

pytestmark = pytest.mark.slow

TIMEOUT_S = 60  # A program that succeeds needs a fraction of a second.
SINK_TRIES = 3  # Now and then upstream's agent exits after its template, before it has written the sink.

# The spellings of each type. The first is the ordinary one.
BOOL = [True, False, "true", "false", 1, 0, "", "yes"]
DURATION = ["10s", "1m30s", "0s", "0", 0, 5000000000, "5", "", "1d", "-1s"]
NUMBER = [3, 0, "3", -1, ""]
SIGNAL = ["SIGUSR1", "sigusr1", "USR1", "", "SIGNULL", 10]
TEXTS = [["A*"], [], "A*", "A*,B*"]
COMMAND = ["echo ran", ["echo", "ran"], ["echo ran"], "true", "", [], "false", "no-such-program"]
MODE = ["0600", "600", 0o600, 0, "", "04755", "u+r"]
WAIT = ["1ms:2ms", "1ms", "0s", "", "2ms:1ms"]
LEVEL = ["debug", "trace", "info", "warn", "err", "error", "WARN", "warning", "", "loud"]


def text(ordinary):
    return [ordinary, "", 5]


def below(prefix, table):
    return {prefix + key: values for key, values in table.items()}


ENV = {"pristine": BOOL, "custom": [["A=b"], [], "A=b", ["A=b,c"]], "allowlist": TEXTS, "denylist": TEXTS, "whitelist": TEXTS[:1], "blacklist": TEXTS[:1]}
EXEC = {"command": COMMAND, "enabled": BOOL[:2], "kill_signal": SIGNAL, "kill_timeout": DURATION, "reload_signal": SIGNAL, "splay": ["1ms", "0s", ""],
        "timeout": DURATION, **below("env.", ENV)}
RETRY = {"enabled": BOOL, "attempts": NUMBER, "backoff": DURATION, "max_backoff": DURATION}
SSL = {"enabled": BOOL, "verify": BOOL, "ca_cert": ["cert.pem", ""], "ca_path": ["certs", ""], "cert": [""], "key": [""], "server_name": text("a")}
TRANSPORT = {"dial_keep_alive": DURATION[:1], "dial_timeout": DURATION[:1], "disable_keep_alives": BOOL[:2], "max_idle_conns_per_host": NUMBER[:1],
             "max_conns_per_host": NUMBER[:1], "tls_handshake_timeout": DURATION[:1]}
TEMPLATE = {
    "backup": BOOL, "command": COMMAND, "command_timeout": DURATION, "contents": ["x", "", 5], "source": ["in.tpl", ""], "create_dest_dirs": BOOL,
    "destination": ["a/b", ""], "error_on_missing_key": BOOL, "error_fatal": BOOL, "perms": MODE, "user": ["nobody", "65534", 65534, "", "no-such-user"],
    "group": ["nogroup", "65534", ""], "uid": [65534, "65534", 0], "gid": [65534, 0], "wait": WAIT, "wait.min": ["1ms"], "left_delimiter": text("<<"),
    "right_delimiter": [">>", ""], "function_denylist": [["toUpper"], ["to*"], [], "toUpper"], "function_blacklist": [["toUpper"]], "sandbox_path": [".", ""],
    "unknown": [1], **below("exec.", EXEC),
}
SETTINGS = {
    "kill_signal": SIGNAL, "reload_signal": SIGNAL, "log_level": LEVEL, "max_stale": DURATION[:2], "block_query_wait": DURATION[:2], "pid_file": text("pid"),
    "template_error_fatal": BOOL, "err_on_failed_lookup": BOOL, "wait": WAIT, "wait.min": ["1ms", ""], "wait.max": ["1ms"], "wait.enabled": BOOL[:2],
    "default_delimiters.left": text("<<"), "default_delimiters.right": [">>"], "syslog.enabled": [False], "log_file.path": ["log", ""],
    "log_file.log_rotate_bytes": NUMBER, "log_file.log_rotate_duration": DURATION, "log_file.log_rotate_max_files": NUMBER, "unknown": [1],
    "consul.token": ["a"], "consul.retry.attempts": [1], "nomad.enabled": [False], "deduplicate.enabled": [False],
    **below("exec.", EXEC), **below("template.", TEMPLATE),
    **below("vault.", {"address": ["URL", "URL/"], "enabled": BOOL[:2], "namespace": [""], "token": ["TOKEN", ""], "renew_token": BOOL, "unwrap_token": [False],
                       "vault_agent_token_file": ["token", ""], "client_user_agent": text("a"), "default_lease_duration": DURATION, "grace": ["15s"],
                       "lease_renewal_threshold": [0.5, 1, 0, "0.5", 2], "k8s_auth_role_name": [""], "k8s_service_account_token_path": ["token"],
                       "k8s_service_account_token": ["a"], "k8s_service_mount_path": ["a"], "ssl.ca_cert_bytes": [""], **below("retry.", RETRY), **below("ssl.", SSL),
                       **below("transport.", {**TRANSPORT, "idle_conn_timeout": DURATION[:1], "max_idle_conns": NUMBER[:1]})}),
}
SWITCH = [None, True, False, 1, "T", ""]  # None is the flag without a value.
FLAGS = {
    "config": ["empty.hcl", "missing.hcl", "empty"], "template": ["in.tpl:made", "in.tpl:made:echo ran", "in.tpl:made:echo a:b", "in.tpl", "", "missing:made"],
    "dry": SWITCH, "parse-only": SWITCH, "once": [None, True], "template-error-fatal": SWITCH, "syslog": [False], "dedup": [False], "wait": WAIT,
    "default-left-delimiter": ["<<", ""], "default-right-delimiter": [">>", ""], "exec": ["echo ran", "true", "false", "no-such-program", "", "kill -9 $$"],
    "exec-kill-signal": SIGNAL, "exec-reload-signal": SIGNAL, "exec-kill-timeout": DURATION, "exec-splay": ["1ms", ""], "exec-env-pristine": SWITCH,
    "exec-env-custom": ["A=b", "A=b,c", ""], "exec-env-allowlist": ["A*", "A*,B*", ""], "exec-env-denylist": ["A*", "A*,B*"], "kill-signal": SIGNAL,
    "reload-signal": SIGNAL, "log-level": LEVEL, "log-file": ["log", ""], "log-rotate-bytes": NUMBER, "log-rotate-duration": DURATION,
    "log-rotate-max-files": NUMBER, "max-stale": ["1s"], "retry": ["1s"], "pid-file": ["pid", ""],
    "consul-token": ["a"], "consul-retry": [None], "consul-retry-attempts": [1], "consul-ssl-verify": [False], "unknown": [None],
    **below("vault-", {"addr": ["URL"], "token": ["TOKEN", ""], "renew-token": SWITCH, "unwrap-token": [False], "agent-token-file": ["token", ""],
                       "client-user-agent": ["a", ""], "default-lease-duration": DURATION, "retry": SWITCH, "retry-attempts": NUMBER, "retry-backoff": DURATION,
                       "retry-max-backoff": DURATION, "ssl": SWITCH[:3], "ssl-verify": SWITCH, "ssl-ca-cert": ["cert.pem", ""], "ssl-ca-path": ["certs"],
                       "ssl-cert": [""], "ssl-key": [""], "ssl-server-name": ["a"], "transport-disable-keep-alives": SWITCH[:3],
                       **{"transport-" + key.replace("_", "-"): values for key, values in TRANSPORT.items() if key != "disable_keep_alives"}}),
}

FEW_BOOLS, SECONDS = [True, False, "true", 1], ["10s", 10, "10", "1d", 0, ""]
AGENT_SETTINGS = {
    "pid_file": ["pid", ""], "exit_after_auth": FEW_BOOLS, "log_level": ["debug", "trace", "error", "WARN", "warning", "", "loud"], "log_format": ["standard", "json"],
    "log_file": ["log", ""], "log_rotate_bytes": NUMBER[:4], "log_rotate_duration": SECONDS[:3], "log_rotate_max_files": NUMBER[:4], "unknown": [1], "disable_mlock": [True],
    "disable_idle_connections": [["templating"], "templating"], "disable_keep_alives": [["auto-auth"]], "api_proxy.use_auto_auth_token": [True],
    "cache.use_auto_auth_token": [True], "telemetry.disable_hostname": [True], "exec.command": [["true"]],
    **below("vault.", {"address": ["URL", "URL/"], "namespace": [""], "ca_cert": ["cert.pem", ""], "ca_path": ["certs"], "client_cert": [""], "client_key": [""],
                       "tls_server_name": ["a"], "tls_skip_verify": [*FEW_BOOLS, ""], "retry.num_retries": NUMBER, "tls_disable": [True]}),
    **below("template_config.", {"exit_on_retry_failure": FEW_BOOLS, "static_secret_render_interval": SECONDS, "max_connections_per_host": NUMBER[:3],
                                 "lease_renewal_threshold": [0.5, 1, "0.5"], "unknown": [1]}),
    **below("template.", {key: TEMPLATE[key][:3] for key in ("backup", "command_timeout", "source", "create_dest_dirs", "error_on_missing_key", "perms",
                                                             "user", "left_delimiter", "wait", "wait.min", "exec.command", "exec.timeout", "unknown")}),
    "template.command": [*COMMAND[:3], "false"], "auto_auth.enable_reauth_on_new_credentials": FEW_BOOLS[:3], "auto_auth.unknown": [1],
    **below("auto_auth.method.", {"type": ["approle", "other"], "mount_path": ["auth/approle", "auth/approle/", ""], "namespace": [""], "min_backoff": SECONDS,
                                  "max_backoff": SECONDS, "exit_on_err": FEW_BOOLS, "wrap_ttl": [0, ""], "unknown": [1], "config.unknown": [1],
                                  "config.remove_secret_id_file_after_reading": [*FEW_BOOLS, "false"], "config.role_id_file_path": [""]}),
    **below("auto_auth.sink.", {"type": ["file", "other"], "wrap_ttl": SECONDS, "dh_type": [""], "aad": [""], "unknown": [1], "config.path": ["missing/sink", ""],
                                "config.mode": [0o600, 0o644, "0600", 0], "config.owner": [65534, "65534", 0], "config.group": [65534]}),
}
AGENT_FLAGS = {"config": ["empty.hcl", "missing.hcl"], "exit-after-auth": [None, True], "address": ["URL"], "agent-address": ["URL"], "namespace": [""], "ns": [""],
               "ca-cert": ["cert.pem"], "ca-path": ["certs"], "tls-server-name": ["a"], "tls-skip-verify": SWITCH[:3], "log-level": ["debug", "loud"],
               "log-format": ["standard"], "log-file": ["log"], "log-rotate-bytes": [3], "log-rotate-duration": ["10s", 10], "log-rotate-max-files": [3],
               "non-interactive": [None], "disable-redirects": [None], "unknown": [None]}


def with_value(base, key, value):
    first, _, rest = key.partition(".")
    return {**base, first: with_value(base.get(first, {}), rest, value) if rest else value}


def hcl(tree):
    return "".join(f"{key} {{\n{hcl(value)}}}\n" if isinstance(value, dict) else f"{key} = {json.dumps(value)}\n" for key, value in tree.items())


def file_cases(base, table, every_form):
    """The name, the text of the configuration, and no flags."""
    for key, values in table.items():
        # The environment of a command shows only if there is one.
        start = with_value(base, key.split("env.")[0] + "command", ["sh", "-c", "echo $A $AB $BC"]) if ".env." in key else base
        start = with_value(start, "template", {"destination": "out"}) if key == "template.source" else start
        for value in values:
            yield f"{key} = {json.dumps(value)}", hcl(with_value(start, key, value)), []
        if every_form:
            block, _, name = key.rpartition(".")
            ordinary, line = with_value(start, key, values[0]), f"{name} = {json.dumps(values[0])}\n"
            yield f"{key} in JSON", json.dumps(ordinary), []
            if not block or name in ("perms", "attempts", "command"):
                yield f"{key} twice", hcl(ordinary).replace(line, 2 * line), []
                yield f"{key} in capitals", hcl(ordinary).replace(line, name.upper() + line[len(name):]), []


def flag_cases(base, table, every_form):
    for name, values in table.items():
        more = ["-exec", "echo $A $AB $BC"] if name.startswith("exec-env") else []
        spelled = [f"-{name}" if value is None else f"-{name}={value if isinstance(value, str) else json.dumps(value)}" for value in values]
        forms = [[flag] for flag in spelled]
        if every_form:
            forms += [["-" + spelled[0]], 2 * spelled[:1]] + ([spelled[0].split("=", 1)] if isinstance(values[0], str) else [])
        yield from ((" ".join(flags), hcl(base), [*flags, *more]) for flags in forms)


@pytest.fixture(scope="module")
def inputs(tmp_path_factory):
    """A directory with the files that the cases name, and the values of URL and TOKEN."""
    folder = tmp_path_factory.mktemp("inputs")
    with VaultServer() as vault:
        vault.start().init_and_unseal()
        root = vault.client
        root.must(root.write("sys/auth/approle", type="approle"))
        root.must(root.write("auth/approle/role/r", token_ttl="1h"))
        for name in "certs", "empty":
            (folder / name).mkdir()
        subprocess.run("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key.pem -subj /CN=a -out cert.pem".split(),
                       cwd=folder, check=True, capture_output=True)
        shutil.copy(folder / "cert.pem", folder / "certs")
        for name, content in {"in.tpl": "{{ 1 }}", "empty.hcl": "", "out": "old", "token": root.token, "role": root.read("auth/approle/role/r/role-id").data["role_id"],
                              "id": root.must(root.write("auth/approle/role/r/secret-id")).data["secret_id"]}.items():
            (folder / name).write_text(content)
        yield folder, {"URL": vault.url, "TOKEN": root.token}


def describe(path):
    content = path.read_text()
    if path.name == "sink":
        content = "a wrapped token" if content.startswith("{") else "a token"
    stat = path.stat()
    return f"{stat.st_mode & 0o7777:o} {stat.st_uid}:{stat.st_gid} {content}"


def run(command, config, flags, inputs):
    folder, words = inputs

    def filled(text):
        return text.replace("URL", words["URL"]).replace("TOKEN\"", words["TOKEN"] + '"').replace("=TOKEN", "=" + words["TOKEN"])
    with tempfile.TemporaryDirectory(dir="/dev/shm") as name:
        here = pathlib.Path(shutil.copytree(folder, name + "/run"))
        (here / "conf").write_text(filled(config))
        env = {**VAULT_ENVIRONMENT, "PATH": "/usr/bin:/bin", "HOME": name, "VAULT_ADDR": words["URL"], "AB": "ab", "BC": "bc"}
        try:
            done = subprocess.run([*command, "-config=conf", *(words.get(flag, filled(flag)) for flag in flags)], cwd=here, env=env, stdin=subprocess.DEVNULL,
                                  capture_output=True, text=True, timeout=TIMEOUT_S)
        except subprocess.TimeoutExpired:
            return {"result": "does not end"}
        files = {path: describe(here / path) for path in ("out", "out.bak", "made", "a/b", "sink") if (here / path).exists()}
        files |= {path: "is there" for path in ("id", "pid") if (here / path).exists()} | {"log": "is there" for _ in here.glob("log*")}
    # Upstream's agent prints its settings too, each indented or behind an arrow.
    printed = [line for line in done.stdout.splitlines() if line and not line.startswith(("==>", "   "))]
    return {"result": f"status {done.returncode}" if done.returncode else "succeeds", "files": files, "stdout": printed}


def compare(comparison, commands, cases, inputs):
    cases = list(cases)
    for case, config, flags in cases:
        ours, theirs = (run(command, config, flags, inputs) for command in commands)
        for _ in range(SINK_TRIES):
            if "sink" in ours.get("files", {}) and theirs["result"] == "succeeds" and "sink" not in theirs["files"]:
                theirs = run(commands[1], config, flags, inputs)
        both = ours["result"] == theirs["result"] == "succeeds"
        comparison.add(case, *(result if both else {"result": result["result"]} for result in (ours, theirs)))
    print(len(cases), "cases")
    comparison.check()


BASE = {"template": {"contents": '{{ toUpper "a" }}<< 1 }}{{/* >> */}}', "destination": "out"}}
needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="giving files away needs root")


@needs_root
def test_consul_template(inputs):
    theirs = original("PEER_CONSUL_TEMPLATE")
    compare(Comparison("consul-template settings", release("sh", "-c", '"$0" -v 2>&1', theirs)), [[binary, "-once"] for binary in (program("consul-template"), theirs)],
            [*file_cases(BASE, SETTINGS, True), *flag_cases(BASE, FLAGS, True)], inputs)


@needs_root
def test_vault_agent(inputs):
    theirs = original("PEER_VAULT")
    base = {**BASE, "auto_auth": {"method": {"type": "approle", "config": {"role_id_file_path": "role", "secret_id_file_path": "id"}},
                                  "sink": {"type": "file", "config": {"path": "sink"}}}}
    compare(Comparison("vault agent settings", release(theirs, "version")), [[binary, "agent", "-exit-after-auth"] for binary in (vault_binary(), theirs)],
            [("in JSON", json.dumps(base), []), *file_cases(base, AGENT_SETTINGS, False), *flag_cases(base, AGENT_FLAGS, False)], inputs)
