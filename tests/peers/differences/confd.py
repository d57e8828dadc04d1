"""The templates and settings of confd."""
from differences.row import Difference

ONLY_OURS_RUNS = ['result: "succeeds" instead of "fails"', "out: extra"]

DIFFERENCES = {
    "confd functions": [
        Difference("`regexMatch` and `regexReplaceAll` are extensions.", ["regexMatch *", "regexReplaceAll *"], ['result: * instead of "(fails)"']),
    ],
    "confd settings": [
        Difference("The set-user-id, set-group-id and sticky bits of `mode` are applied. Upstream drops them.",
                   ['template.mode = "600"', 'template.mode = "04755"'], ["out: *"]),
        Difference("`owner` and `group` are applied if the machine has that name. Upstream ignores them, although its guide shows `owner`. So such "
                   "a file changes its owner at the first run, and confd needs the right to give it away.",
                   ['template.owner = "nobody"', 'template.group = "daemon"'], ["out: *"]),
        Difference("`confd.toml` may have quotes around a number or a truth value, and one string in place of a list. Upstream refuses these.",
                   ['noop = "true"', 'interval = "5"', 'file = "more.yaml"'], [*ONLY_OURS_RUNS, "ran: extra"]),
        Difference("A word on the command line that is no flag is refused. Upstream ignores it and all flags after it.",
                   ["word"], ['result: "fails" instead of "succeeds"', "out: missing", "ran: missing"]),
        Difference("In a YAML file, `.inf`, `.nan`, a `!!binary` value and an integer beyond 63 bits stay as they are written. Upstream converts the "
                   "first three and drops the last.", ["YAML *.inf*", "YAML *.nan*", "YAML *!!binary*", "YAML *12345678901234567890*"], ["out: *"]),
        Difference("A key in a YAML file may be a number. Upstream crashes on it.", ['YAML "1: a*'], ONLY_OURS_RUNS),
    ],
}
