"""The templates and settings of consul-template and vault agent."""
from differences.row import Difference

OURS_FAILS = 'result: "(fails)" instead of *'
THEIRS_FAILS = 'result: * instead of "(fails)"'
ONLY_OURS_STARTS = 'result: "succeeds" instead of "status *"'
ONLY_THEIRS_STARTS = 'result: "status *" instead of "succeeds"'

DIFFERENCES = {
    "sockaddr": [
        Difference("In `sockaddr`, `exclude` with several words drops what matches any of them, and the flag `down` selects interfaces that are down. "
                   "Upstream keeps what fails to match one of the words, and takes every interface for `down`.",
                   ['. | exclude "*" "*|*" *', '. | *clude "flag" "down" *'], ["result: *"]),
        Difference("In `sockaddr`, `sort \"private\"` keeps the order among private addresses, which upstream changes. A `size` above 32 selects "
                   "addresses of IPv6, where upstream fails.", ['. | sort "*private" *', '. | *clude "size" "64" *'], ["result: *"]),
        Difference("`sockaddr` lacks the attribute `uint128`, and selects only by the RFCs 1122, 1918, 2544, 3849, 3927, 4193, 4291, 5737, 6598 and 6890.",
                   ['* "uint128"', '* "rfc" "3330" *'], [OURS_FAILS]),
    ],
    "template functions": [
        Difference("A function of Sprig that cannot do its work fails the template. Upstream's returns the text of the error as its result, or false, "
                   "and that would end up in the file.",
                   ["sprig_b32dec *", "sprig_b64dec *", 'sprig_derivePassword 2 "other"*', 'sprig_genPrivateKey "other"*', 'sprig_htpasswd "a:b"*',
                    'sprig_regexMatch "(" *', "sprig_chunk -1 *", "sprig_mustChunk -1 *"], [OURS_FAILS]),
        Difference("`spew_dump` and `spew_sdump` show no capacities and no addresses, and `spew_printf` and `spew_sprintf` format as `printf` does. "
                   "Upstream's show these details of Go's memory.", ["spew_sdump (sprig_list 1)", 'spew_sprintf "%#v" 1'], ["result: *"]),
        Difference("Some calls that fail in upstream have their obvious result: nil counts as empty, a negative indentation as none, "
                   "`sprig_values` takes any number of maps, and `executeTemplate` ignores further arguments.",
                   ["contains*nil*", "in *nil", "sprig_*eepCopy nil", "sprig_set nil *", "sprig_*indent -1 *", "sprig_values*", "*executeTemplate*"], [THEIRS_FAILS]),
        Difference("`sprig_env` is an extension, and does what `env` does.", ["sprig_env *"], [THEIRS_FAILS]),
        Difference("`loop` gives a list, which can also be printed or used twice. Upstream's gives a channel.", ["loop *"], [THEIRS_FAILS]),
        Difference("An empty list is always `[]` in JSON. Some of upstream's functions give a nil list, which is written as `null`.",
                   ["* | toJSON"], ['result: "[]" instead of "null"']),
        Difference("`sprig_initials` and `sprig_nospace` keep characters beyond ASCII whole, where upstream's garble them.",
                   ['sprig_initials "é*'], ["result: *"]),
        Difference("`splitToMap` with an empty second separator and `sprig_sortAlpha` of nil give an empty result. Upstream's give one meaningless item.",
                   ['splitToMap "a" "" "a"', "sprig_sortAlpha nil"], ["result: *"]),
        Difference("Printing `scratch` itself shows none of its contents. Upstream prints its Go struct.", ["scratch"], ["result: *"]),
    ],
    "consul-template settings": [
        Difference("More spellings are taken than upstream takes: numbers and truth values with or without quotes, a signal without `SIG`, "
                   "the log levels `error` and `warning`, and an empty value for the default.",
                   ['* = "true"', '* = "false"', "* = 1", "* = 0", "* = 5", '* = "3"', '* = "0.5"', "template.u* = *65534*", "*USR1*", "log_level = *", "-log-level=*", '* = ""', "-*="],
                   [ONLY_OURS_STARTS]),
        Difference("Values that have no effect are not checked: the signals and times in the `exec` of a template, `vault.ssl.enabled`, and `wait` with `-once`.",
                   ["template.exec.*", "vault.ssl.enabled *", "wait*", "-wait=*"], [ONLY_OURS_STARTS]),
        Difference("A negative duration, size or number of attempts is refused, and so is a `lease_renewal_threshold` outside 0 to 1. Upstream starts with them.",
                   ['*"-1s"', "*=-1s", "* = -1", "*=-1", "vault.lease_renewal_threshold = *"], [ONLY_THEIRS_STARTS]),
        Difference("The flags for Consul, `-consul-*` and `-dedup`, are refused, because keys are read from etcd.", ["-*consul-*", "-*dedup*"], [ONLY_THEIRS_STARTS]),
        Difference("An `-exec` program that does not exist gives the shell's exit status 127, where upstream exits with 14.",
                   ["*no-such-program*"], ['result: "status 127" instead of "status 14"']),
        Difference("An unknown user or signal and a `-template` without a destination are refused when the settings are read, with the status 13 or 15. "
                   "Upstream notices them at another moment, and exits with another of its codes.",
                   ["*no-such-user*", "-*signal=10", "-template=in.tpl"], ['result: "status 1*" instead of "status 1*"']),
        Difference("The set-user-id, set-group-id and sticky bits of `perms` are applied. Upstream drops them.", ['template.perms = "04755"'], ["files.out: *"]),
        Difference("`-parse-only` never writes a file. Upstream's writes them when `-once` is given too.", ["*-parse-only*"], ["files.out: *"]),
        Difference("Commas separate the patterns of `-exec-env-allowlist` and `-exec-env-denylist`. For upstream a comma is part of the pattern.",
                   ["-exec-env-*list=A*,B*"], ["stdout: *"]),
    ],
    "vault proxy": [
        Difference("The cache of agent and proxy never answers a renewal or an unwrap. Upstream's does, so that a token is not renewed, "
                   "and a wrapping token works twice.", ["renew-self", "unwrap"], ['result.1: * instead of "200 HIT Age"']),
        Difference("`socket_mode`, `socket_user` and `socket_group` of a listener each have their effect. Upstream ignores `socket_mode` without the other two.",
                   ["mode of the socket"], ["result: true instead of false"]),
        Difference("The metric `vault_agent_cache_entries` is an extension.", ["names of metrics"], ["result.vault_agent_cache_entries: extra"]),
        Difference("`cache-clear` refuses a missing value with 400, and a GET with 405. Upstream responds with 500, and with 200 without clearing anything.",
                   ["cache-clear *"], ["result: 400 instead of 500", "result: 405 instead of 200"]),
    ],
    "vault agent settings": [
        Difference("More spellings are taken than upstream takes: numbers and truth values with or without quotes, days in every duration, "
                   "and a block of JSON without a list around it.",
                   ["in JSON", '* = "true"', "* = 1", '* = "0.5"', '* = "1d"', '* = "0600"', "* = *65534*"], [ONLY_OURS_STARTS]),
        Difference("Settings that have no effect are not checked, and `exec` works without an `env_template`. Upstream refuses to start.",
                   ["disable_idle_connections *", "api_proxy.*", "cache.*", "exec.command *"], [ONLY_OURS_STARTS]),
        Difference("A negative `log_rotate_bytes` and a sink with an empty path are refused. Upstream starts with them.",
                   ["log_rotate_bytes = -1", 'auto_auth.sink.config.path = ""'], [ONLY_THEIRS_STARTS]),
        Difference("With `-exit-after-auth`, a command of a template that fails makes the agent exit with 1, so that a script notices. Upstream exits with 0.",
                   ['template.command = "false"'], [ONLY_THEIRS_STARTS]),
        Difference("The flags `-agent-address` and `-disable-redirects` are missing, and `-log-rotate-duration` needs a unit.",
                   ["-agent-address=*", "-disable-redirects", "-log-rotate-duration=10"], [ONLY_THEIRS_STARTS]),
    ],
}
