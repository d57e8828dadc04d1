"""The same templates for our consul-template and HashiCorp's: every function with ordinary, empty, zero and wrongly typed arguments.

The functions and their types come from the tables in our sources. A case is the call, and its result is the value with its type."""
import itertools

import pytest

from compare import Comparison
from harness.ring import program
from harness.template_examples import EXAMPLES
from harness.template_functions import functions, render
from originals import original, release

pytestmark = pytest.mark.slow

LIST, MAP = '(sprig_list 1 "a" 1 nil)', '(sprig_dict "a" (sprig_dict "b" 1))'
# The first value of each type is the ordinary one.
VALUES = {
    "string": ['"a"', '""', '"0"', '"-12"', '"1.5"', '" Web shop_2xOK\\n"', '"é.b/c"', '"a,b,,a"', '"("'],
    "int": ["2", "0", "1", "-1", "7"],
    "float64": ["0.5", "0"],
    "bool": ["true", "false"],
    "any": ["3", "0", "-2.5", '"7"', '"a"', '""', "true", "nil", LIST, "(sprig_list)", '(split "," "b,a")', MAP, "(sprig_dict)"],
    "map": [MAP, "(sprig_dict)", '(sprig_dict "a" "")', "nil"],
    "[]any": [LIST, "(sprig_list)", "nil"],
    "[]string": ['(split "," "b,a")', '(split "," "")', "nil"],
    "pairs": ["nil"],
    "time.Time": ['(sprig_toDate "2006-01-02" "2024-03-31")', '(sprig_toDate "2006" "")'],
}
WRONG = ['"a"', "1", "nil", "(sprig_int64 1)", "(sprig_list)"]

# These wait for a server or a file, act on the machine, or never end. Only the cases below call some of them.
NOT_CALLED = set("""key keyExists keyOrDefault ls safeLs tree safeTree file secret secrets pkiCert service services node nodes datacenters connect caLeaf
    caRoots partitions peerings exportedServices importedServices byTag byPort byMeta nomadService nomadServices nomadVar nomadVarList nomadVarListSafe
    nomadVarExists plugin writeToFile executeTemplate sockaddr spew_dump spew_printf spew_sdump spew_sprintf""".split())
SLOW = ("sprig_gen", "sprig_bcrypt", "sprig_htpasswd", "sprig_derivePassword")
RANDOM = {"sprig_shuffle", "sprig_randInt", "sprig_encryptAES", "sprig_ago", "timestamp"}  # Only the type of the result counts.

EC = '(sprig_genPrivateKey "ecdsa")'
CA = f'(sprig_genCAWithKey "ca" 1 {EC})'
VERSIONS = "0.0.0 0.0.3 0.1.0 0.1.5 1.0.0 1.2.0 1.2.3 1.2.4 1.3.0 2.0.0 1.2.3-rc.1 1.2.3-rc.10 1.3.0-a".split()
BOUNDS = "* 0 0.0 0.0.0 0.0.3 0.1 0.1.2 1 1.x 1.2 1.2.x 1.x.3 v1.2.3 1.2.3-rc.2 1.2.0-0".split()
NAMES = "a A aB ABc a1 a1b A1B 1a 1A a_1 a--b -a a.b a._b a+b A+1 aÉb 世界a ID_2FA x9y8Z".split()
URLS = ["/a", "a:b", ":a", "1:2", "a/b:c", "///a", "//", "x://", "x:///a", "x:/a", "x://u@h", "x://:@h", "x://h:", "x://[::1", "x://h h", "x://h/%zz", "x://h?",
        "x://h#", "*", "x://é/é#é", "x://a@b@c/;a=b,c", "x://h/a%2Fb", "?a#b?c"]
TIMES = [("2006-01-02", "2024-1-2"), ("2006-1-2", "2024-1-2"), ("15:04", "24:00"), ("15:04:05", "1:02:03.5"), ("3PM", "12PM"), ("06", "69"), ("January 2", "may  5"),
         ("2006 MST", "2024 CET"), ("2006 MST", "2024 EST"), ("2006 -0700", "2024 +0100"), ("2006 -07", "2024 -03"), ("2006 Z07:00", "2024 Z"),
         ("05.000", "01.12"), ("05.999", "01"), ("2006-01-02 15:04", "2024-03-31 02:30"), ("2006", "2024 ")]
MORE = [
    *(action for action, _ in EXAMPLES),
    *(f'sprig_list {" ".join(f"(sprig_semverCompare `{op}{bound}` `{v}`)" for v in VERSIONS)}'
      for op in ("", "=", "!=", ">", "<", ">= ", "=<", "~", "~>", "^") for bound in BOUNDS),
    *(f'sprig_semverCompare "{text}" "1.2.3"' for text in (">1 <2", ">1,<2", ">1,", "1 ||", "1 -2", "1.2.3 - 2", ">1<2", " 1 ", "==1.2.3", "1.2.3.4")),
    *(f'{name} "{text}"' for name in ("sprig_snakecase", "sprig_camelcase", "sprig_title", "toTitle") for text in NAMES),
    *(f'sprig_urlParse "{url}"{rest}' for url in URLS for rest in ("", " | sprig_urlJoin")),
    *(f'sprig_mustToDate "{layout}" "{text}"' for layout, text in TIMES),
    *(f'sprig_derivePassword 2 "{kind}" "password" "user" "example.com"' for kind in ("maximum", "medium", "short", "basic", "pin", "other")),
    *(f'sprig_genPrivateKey "{kind}" | sprig_regexFind ".*"' for kind in ("rsa", "dsa", "other")),
    *(f'({call}).Key | sprig_regexFind ".*"' for call in (
        'sprig_genCA "ca" 1', 'sprig_genSelfSignedCert "a" nil nil 1', f'sprig_genSignedCert "a" nil nil 1 {CA}', 'sprig_genCAWithKey "ca" 1 "a"',
        f'sprig_genSelfSignedCertWithKey "" (sprig_list "::1") (sprig_list "a") 0 {EC}', f'sprig_genSignedCertWithKey "a" (sprig_list "a") nil 1 {CA} {EC}')),
    f"with {CA} }}}}{{{{ sprig_buildCustomCert (sprig_b64enc .Cert) (sprig_b64enc .Key) | sprig_deepEqual . }}}}{{{{ end",
    'sprig_htpasswd "a:b" "c"', 'plugin ""', 'plugin "echo" " a " "" "b"', 'plugin "false"', 'spew_sdump 1', "spew_sdump (sprig_list 1)",
    'spew_sprintf "%#v" 1', 'sockaddr "print 1"',
    *('define "p" }}<{{ . }}>{{ end }}{{ executeTemplate ' + arguments for arguments in ('"p"', '"p" 1', '"p" 1 2', '"other"', "1")),
    "sprig_rest (sprig_list) | toJSON", 'sprig_regexFindAll "a" "" -1 | toJSON',
]


def argument_lists(takes):
    """Every pair of values for up to two arguments, and for more each value once beside ordinary ones."""
    types = takes.split(",") if takes else []
    for types in [types[:-1] + [types[-1][3:]] * n for n in (0, 1, 2)] if "..." in takes else [types]:
        ordinary = [VALUES[t][0] for t in types]
        if len(types) <= 2:
            yield from itertools.product(*(VALUES[t] for t in types))
        for i, t in enumerate(types):
            yield from ([*ordinary[:i], value, *ordinary[i + 1:]] for value in VALUES[t] + WRONG)
        yield from (ordinary[1:], [*ordinary, "1"])


def cases():
    made = {action: "{{ %s }}" % action for action in MORE}
    for name, takes in functions("consul-template"):
        if name[0].islower() and name not in NOT_CALLED and not name.startswith(SLOW):
            for arguments in argument_lists(takes):
                call = " ".join([name, *arguments])
                made[call] = '{{ $v := %s }}{{ printf "%%T" $v }}' % call + ("" if name in RANDOM else " {{ $v }}")
    return made


def test_functions():
    theirs = original("PEER_CONSUL_TEMPLATE")
    comparison = Comparison("template functions", release("sh", "-c", '"$0" -v 2>&1', theirs))
    templates = cases()
    results = [render(binary, templates.values(), TZ="Europe/Berlin", a="value") for binary in (program("consul-template"), theirs)]
    for case, text in templates.items():
        comparison.add(case, *({"result": result[text]} for result in results))
    print(len(templates), "cases")
    assert len(templates) > 10000
    comparison.check()
