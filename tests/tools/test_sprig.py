"""Sprig's functions in consul-template."""
import subprocess

import pytest

from harness.ring import needs, program, tool  # noqa: F401
from harness.template_examples import EXAMPLES
from harness.template_functions import render

pytestmark = needs("consul-template")


def test_examples():
    expected = {"{{ %s }}" % action: result for action, result in EXAMPLES}
    assert render(program("consul-template"), expected, TZ="UTC") == expected


def test_certificates_verify(tool):
    key = '(sprig_genPrivateKey "ecdsa")'
    tool.once(*tool.template("leaf", '{{ $ca := sprig_genCAWithKey "ca" 2 %s }}{{ writeToFile "%s" "" "" "0600" $ca.Cert }}' % (key, tool.path("ca")) +
                             '{{ (sprig_genSignedCertWithKey "a" (sprig_list "10.0.0.1") (sprig_list "a.example") 1 $ca %s).Cert }}' % key))
    subprocess.run("openssl verify -CAfile ca -purpose sslserver -verify_hostname a.example -verify_ip 10.0.0.1 leaf".split(), cwd=tool.dir, check=True)


CYCLE = '{{ $a := sprig_dict }}{{ $b := sprig_dict }}{{ $_ := sprig_set $a "x" $a }}{{ $_ = sprig_set $b "x" $b }}'
DOUBLED = '{{ $a := sprig_dict "l" (sprig_until 1000) }}{{ range loop 45 }}{{ $a = sprig_dict "a" $a "b" $a }}{{ end }}'
LIMITS = {
    "{{ sprig_repeat 1000000000 `a` }}": "longer than", "{{ sprig_indent 1000000000 `a` }}": "longer than",
    "{{ sprig_until 1000000000 }}": "more than", "{{ sprig_seq -9223372036854775808 9223372036854775807 }}": "more than",
    "{{ sprig_untilStep 0 1000000000 2 }}": "more than", "{{ sprig_mulf %s }}" % ("1e300 " * 20): "too many digits",
    "{{ (sprig_toDate `` ``).AddDate 9000000000 0 0 }}": "out of range",
    **{CYCLE + "{{ %s }}" % call: "holds itself" for call in (
        "sprig_deepEqual $a $b", "sprig_deepCopy $a", "sprig_merge $a $b", "mergeMap $a $b", "sprig_uniq (sprig_list $a $b)", "sprig_has $a (sprig_list $b)",
        "sprig_toString $a")},
    **{DOUBLED + "{{ %s }}" % call: "too large" for call in ("$a", "print $a", "toJSON $a", "toYAML $a", "toTOML $a", "spew_sdump $a", "sprig_quote $a")},
}


@pytest.mark.parametrize("text", LIMITS)
def test_limits(tool, text):
    assert LIMITS[text] in tool.once(*tool.template("out", text), status=14).stderr


def test_nothing_is_repeated_at_no_cost(tool):
    tool.once(*tool.template("out", "{{ sprig_repeat 9223372036854775807 `` }}{{ sprig_until 100000 | sprig_uniq | len }}"))
    assert tool.read("out") == "100000"


def test_many_matches_cost_no_more_than_their_text(tool):
    """If each search read the rest of the text, this would take many minutes."""
    tool.once(*tool.template("out", '{{ sprig_repeat 500000 "aééé" | regexReplaceAll "a" "" | len }}'))
    assert tool.read("out") == "3000000"


@pytest.mark.slow
def test_a_map_that_doubles_its_keys_meets_a_limit(tool):
    text = '{{ $m := sprig_dict "a" 1 }}{{ range $i := loop 45 }}{{ range $k, $_ := $m }}{{ $_ = sprig_set $m (print $k $i "-") 1 }}{{ end }}{{ end }}'
    assert "more than 1000000 keys" in tool.once(*tool.template("out", text), status=14).stderr


def test_appending_in_a_loop_does_not_copy_the_list(tool):
    """Copies would pass the limit on memory."""
    tool.once(*tool.template("out", "{{ $a := sprig_list }}{{ $b := $a }}{{ range loop 20000 }}{{ $a = sprig_append $a . }}"
                                    "{{ $b = sprig_concat $b (sprig_list .) }}{{ end }}{{ len $a }} {{ sprig_last $a }} {{ sprig_deepEqual $a $b }}"))
    assert tool.read("out") == "20000 19999 true"


def test_appending_changes_no_other_list(tool):
    tool.once(*tool.template("out", "{{ $a := sprig_append (sprig_list 1 2 3 4) 5 }}{{ $b := sprig_append $a 6 }}{{ $c := sprig_append $a 7 }}"
                                    "{{ $d := sprig_concat $b }}{{ $a }}{{ sprig_append $b 8 }}{{ sprig_append $d 9 }}{{ $b }}{{ $c }}{{ sprig_concat $c $c }}"))
    assert tool.read("out").replace(" ", "") == "[12345][1234568][1234569][123456][123457][123457123457]"
