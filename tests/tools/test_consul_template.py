"""consul-template makes files of Vault's secrets and etcd's keys, and keeps them current.

CONSUL_TEMPLATE_BIN: another one, such as the original: what both promise holds for it too (it knows no etcd)."""
import ctypes
import http.server
import json
import os
import re
import signal
import socket
import subprocess
import threading

import pytest

from harness.ring import needs, program, silent, tool, until  # noqa: F401
from harness.server import Server
from harness.vault import VaultServer, vault_binary

pytestmark = needs("consul-template")
OURS = not os.access(program("consul-template"), os.X_OK) or b"Go buildinf:" not in open(program("consul-template"), "rb").read()
needs_ours = pytest.mark.skipif(not OURS, reason="beyond the original")

# What the original 0.42.1 makes of these.
FUNCTIONS = [
    ('{{ "a,b" | split "," | join "-" }}', 'a-b'),
    ('{{ range loop 3 }}{{.}}{{end}} {{range loop 2 5}}{{.}}{{end}} {{range loop "2"}}{{.}}{{end}}', '012 234 01'),
    ('{{ "abc" | toUpper }}{{ "ABC" | toLower }}{{ "hello big world" | toTitle }}', 'ABCabcHello Big World'),
    ('{{ 5 | subtract 2 }} {{ 5 | add 2 }} {{ 5 | multiply 2 }} {{ 5 | divide 2 }} {{ 5 | modulo 2 }} {{5 | minimum 2}} {{5|maximum 2}}',
     '3 7 10 2 1 2 5'),
    ('{{ "hello" | replaceAll "l" "L" }}', 'heLLo'),
    ('{{ "hello" | trimSuffix "lo" }} {{ "hello" | trimPrefix "he" }} {{ trim "ho" "hello" }} {{ "  x " | trimSpace }}.', 'hel llo ell x.'),
    ('{{ "a\\nb\\n\\nc" | indent 4 }}', '    a\n    b\n\n    c'),
    ('{{ "hello" | base64Encode }} {{ "aGVsbG8=" | base64Decode }} {{ "??>>" | base64URLEncode }} {{ "Pz8-Pg==" | base64URLDecode }}',
     'aGVsbG8= hello Pz8-Pg== ??>>'),
    ('{{ "x" | md5sum }} {{ "x" | sha256Hex }} {{ hmacSHA256Hex "m" "k" }}',
     '9dd4e461268c8034f5c8564e155c67a6 2d711642b726b04401627ca9fbac32f5c8530fb1903cc4db02258717921a4881 b60090e3052297aeb5a080889ce2fc4bca957e756faeb4df7d31800ca1e771ec'),
    ('{{ parseBool "true" }} {{ parseBool "" }} {{ parseInt "12" }} {{ parseUint "12" }} {{ parseFloat "1.5" }} {{ parseFloat "" }}',
     'true false 12 12 1.5 0'),
    ('{{ with parseJSON "{\\"a\\": [1, 2.5, \\"x\\", null, true], \\"b\\": {\\"c\\": 1000000}}" }}{{ .a }} {{ .b.c }} {{ .b | toJSON }} {{ . | toJSON }}{{ . | toJSONPretty }}{{ end }}',
     '[1 2.5 x <nil> true] 1e+06 {"c":1000000} {"a":[1,2.5,"x",null,true],"b":{"c":1000000}}{\n  "a": [\n    1,\n    2.5,\n    "x",\n    null,\n    true\n  ],\n  "b": {\n    "c": 1000000\n  }\n}'),
    ('{{ "<a&b>" | toJSON }} {{ "<a&b>" | toUnescapedJSON }}', '"\\u003ca\\u0026b\\u003e" "<a&b>"'),
    ('{{ if in (parseJSON "[1,2]") 1 }}yes{{else}}no{{end}} {{ in (split "," "a,b") "a" }} {{ "abc" | contains "b" }} {{ in "abc" "z" }}',
     'no true true false'),
    ('{{ containsAll (parseJSON "[\\"a\\"]") (split "," "a,b") }} {{ containsAny (parseJSON "[\\"z\\"]") (split "," "a,b") }} {{ containsNone (parseJSON "[\\"z\\"]") (split "," "a,b") }} {{ containsNotAll (parseJSON "[\\"a\\"]") (split "," "a,b") }}',
     'true false true false'),
    ('{{ splitToMap "," ":" "a:1,b:2,c" }}', 'map[a:1 b:2]'),
    ('{{ scratch.Set "a" 1 }}{{ scratch.Get "a" }}{{ scratch.Key "a" }}{{ scratch.Key "b" }}{{ scratch.SetX "a" 2 }}{{ scratch.Get "a" }}{{ scratch.MapSet "m" "k2" 1 }}{{ scratch.MapSet "m" "k1" 2 }}{{ scratch.MapValues "m" }}{{ scratch.Get "zz" }}',
     '1truefalse1[2 1]<no value>'),
    ('{{ explodeMap (parseJSON "{\\"a/b\\": 1, \\"a/c\\": 2, \\"d\\": 3}") }}', 'map[a:map[b:1 c:2] d:3]'),
    ('{{ mergeMap (parseJSON "{\\"a\\": 1, \\"x\\": {\\"y\\": 1}}") (parseJSON "{\\"a\\": 2, \\"b\\": 3, \\"x\\": {\\"z\\": 1}}") }} {{ mergeMapWithOverride (parseJSON "{\\"a\\": 1}") (parseJSON "{\\"a\\": 2, \\"b\\": 3}") }}',
     'map[a:1 b:3 x:map[y:1 z:1]] map[a:2 b:3]'),
    ('{{ env "ONE" }}.{{ env "NOPE" }}.{{ envOrDefault "NOPE" "d" }}{{ envOrDefault "ONE" "d" }}{{ mustEnv "ONE" }}', '1..d11'),
    ('{{ regexMatch "a.c" "abc" }} {{ "abc" | regexReplaceAll "b(.)" "x$1" }}', 'true axc'),
    ('{{ "x" | sprig_quote }} {{ sprig_squote "x" 1 }} {{ sprig_cat "a" 1 "b" }} {{ sprig_default "d" "" }} {{ sprig_default "d" "v" }} {{ sprig_empty 0 }} {{ sprig_coalesce "" 0 "x" }} {{ sprig_ternary "a" "b" true }}',
     '"x" \'x\' \'1\' a 1 b d v true x a'),
    ('{{ sprig_nindent 2 "a\\nb" }} {{ sprig_indent 2 "a\\nb" }}', '\n  a\n  b   a\n  b'),
    ('{{ sprig_list 1 2 "x" | sprig_join "," }} {{ sprig_first (sprig_list 1 2) }} {{ sprig_last (sprig_list 1 2) }} {{ sprig_rest (sprig_list 1 2 3) }} {{ sprig_initial (sprig_list 1 2 3) }} {{ sprig_append (sprig_list 1) 2 }} {{ sprig_has 2 (sprig_list 1 2) }}',
     '1,2,x 1 2 [2 3] [1 2] [1 2] true'),
    ('{{ $d := sprig_dict "a" 1 "b" "x" }}{{ $d }} {{ sprig_get $d "a" }}{{ sprig_get $d "zz" }} {{ sprig_hasKey $d "a" }} {{ sprig_set $d "c" 3 }} {{ sprig_toJson $d }} {{ sprig_toPrettyJson $d }}',
     'map[a:1 b:x] 1 true map[a:1 b:x c:3] {"a":1,"b":"x","c":3} {\n  "a": 1,\n  "b": "x",\n  "c": 3\n}'),
    ('{{ sprig_trunc 2 "hello" }} {{ sprig_trunc -2 "hello" }} {{ sprig_substr 1 3 "hello" }} {{ sprig_repeat 3 "ab" }} {{ sprig_upper "x" }} {{ sprig_replace "l" "L" "hello" }}',
     'he lo el ababab X heLLo'),
    ('{{ sprig_split "," "a,b" }} {{ (sprig_split "," "a,b")._1 }} {{ sprig_splitList "," "a,b" }} {{ sprig_b64enc "x" }} {{ sprig_sha256sum "x" }} {{ sprig_sha1sum "x" }}',
     'map[_0:a _1:b] b [a b] eA== 2d711642b726b04401627ca9fbac32f5c8530fb1903cc4db02258717921a4881 11f6ad8ec52a2984abaafd7c3b516503785c2072'),
    ('{{ sprig_add 1 2 3 }} {{ sprig_sub 5 "2" }} {{ sprig_mul 2 3 }} {{ sprig_div 7 2 }} {{ sprig_mod 7 2 }} {{ sprig_max 1 3 2 }} {{ sprig_min 4 2 3 }} {{ sprig_add1 1 }} {{ sprig_int "12" }} {{ sprig_int64 3.7 }} {{ sprig_until 3 }}',
     '6 3 6 3 1 3 2 2 12 3 [0 1 2]'),
    ('{{ sprig_sortAlpha (sprig_list "b" "a") }} {{ sprig_toStrings (sprig_list 1 2) }} {{ sprig_toString 12 }} {{ sprig_hasPrefix "a" "abc" }} {{ sprig_contains "b" "abc" }} {{ sprig_trimSuffix "c" "abc" }}',
     '[a b] [1 2] 12 true true ab'),
    ('{{ sprig_fromJson "{\\"a\\":1}" }} {{ sprig_regexReplaceAll "b" "abc" "X" }} {{sprig_regexMatch "b" "abc"}}', 'map[a:1] aXc true'),
    ('{{ .x }}.{{ . }}', '<no value>.<no value>'),
    ('{{ (parseJSON "{}").nope }}', '<no value>'),
    ('{{ plugin "echo" "a b" "c" }}', 'a b c'),
    ('{{ toJSON 1.5 }} {{ toJSON nil }} {{ toJSON (split "," "a,b") }} {{ toJSONPretty (split "," "a,b") }}',
     '1.5 null ["a","b"] [\n  "a",\n  "b"\n]'),
    ('{{ parseJSON `{"big":1e7,"tiny":1e-7,"a b":"x\\n\\"","n":null,"l":[1.5,"s",{"k":true},[]],"t":{"u":{"v":2},"w":[{"x":1},{"x":2}],"y":""}}` | toTOML }}',
     '"a b" = "x\\n\\""\nbig = 10000000.0\nl = [1.5, "s", {k = true}, []]\ntiny = 0.0000001\n\n[t]\n  y = ""\n  [t.u]\n    v = 2.0\n\n  [[t.w]]\n    x = 1.0\n\n  [[t.w]]\n    x = 2.0'),
    ('{{ "" | split "," | len }} {{ split "" "abc" }}', '0 [a b c]'),
    ('{{ with parseJSON "{\\"a\\": [1, 2.5, \\"x\\", null, true, {\\"k\\": [], \\"l\\": {}}], \\"b\\": {\\"c\\": \\"yes\\", \\"d\\": \\"12\\", \\"e\\": \\"\\", \\"f\\": \\"a: b\\", \\"g\\": \\"2001-01-01\\", \\"h\\": \\"12:30\\", \\"i\\": \\"- x\\", \\"j\\": \\"l1\\\\nl2\\\\n\\", \\"k\\": \\" lead\\", \\"l\\": \\"#x\\", \\"m\\": \\"it\'s\\", \\"n\\": \\"a\\\\tb\\", \\"o\\": \\"null\\", \\"p\\": \\"~\\", \\"q\\": \\"1e3\\", \\"r\\": \\"0x10\\", \\"s\\": \\"<<\\", \\"t\\": \\"é\\"}, \\"a10\\": 1, \\"a2\\": 2, \\"yes\\": 1, \\"1\\": 2}" }}{{ . | toYAML }}{{ end }}',
     '"1": 2\na:\n- 1\n- 2.5\n- x\n- null\n- true\n- k: []\n  l: {}\na2: 2\na10: 1\nb:\n  c: "yes"\n  d: "12"\n  e: ""\n  f: \'a: b\'\n  g: "2001-01-01"\n  h: "12:30"\n  i: \'- x\'\n  j: |\n    l1\n    l2\n  k: \' lead\'\n  l: \'#x\'\n  m: it\'s\n  "n": "a\\tb"\n  o: "null"\n  p: "~"\n  q: "1e3"\n  r: "0x10"\n  s: <<\n  t: é\n"yes": 1'),
    ('{{ with parseYAML "a: [1, 0x10, 017, 1.5, yes, ~, \'q\', 1_000]\\nb:\\n  c: d\\n  e: |\\n    x\\n    y\\n" }}{{ . }} {{ .b.c }} {{ index .a 1 }} {{ range .a }}{{ printf "%T " . }}{{ end }}{{ end }}',
     'map[a:[1 16 15 1.5 true <nil> q 1000] b:map[c:d e:x\ny\n]] d 16 int int int float64 bool <nil> string int '),
    ('{{ parseYAML "" }} {{ parseYAML "[1, 2]" }} {{ parseYAML "x" }}',
     'map[] [1 2] x'),
    ('{{ "x" | toYAML }} {{ 1 | toYAML }} {{ toYAML (split "," "a,b") }}',
     'x 1 - a\n- b'),
    ('{{ define "p" }}<{{ . }}>{{ end }}{{ executeTemplate "p" "v" | toUpper }} {{ executeTemplate "p" }}',
     '<V> <<no value>>'),
    ('{{ toYAML (parseJSON "{\\"long\\": \\"aaaaaaaaaaaaaaaaaaaaaaaaaa bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb ccccccccccccccccccccccccccccc ddddddddddddd eeeeeeeeeee\\"}") }}',
     'long: aaaaaaaaaaaaaaaaaaaaaaaaaa bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb ccccccccccccccccccccccccccccc\n  ddddddddddddd eeeeeeeeeee'),
]


@pytest.fixture(scope="module")
def etcd():
    with Server() as s:
        s.start()
        for key, value in {"app/db/host": "h", "app/db/port": "5432", "app/name": "web", "app/name2": "", "apple": "no", "/slash/a": "s"}.items():
            s.api.Put(key=key.encode(), value=value.encode())
        yield s


@pytest.fixture(scope="module")
def vault():
    if not os.access(vault_binary(), os.X_OK):
        pytest.skip(f"no {vault_binary()}")
    with VaultServer() as v:
        v.start().init_and_unseal()
        root = v.client
        for mount, version in ("one", "1"), ("two", "2"):
            root.must(root.write(f"sys/mounts/{mount}", type="kv", options={"version": version}))
        root.must(root.write("one/app", user="u", port=5432, big=1000000))
        root.must(root.write("two/data/app", {"data": {"user": "u2", "list": ["a", "b"]}}))
        root.must(root.write("sys/mounts/pki", type="pki"))
        root.must(root.write("pki/root/generate/internal", common_name="root", ttl="24h"))
        root.must(root.write("pki/roles/web", allow_any_name=True, key_type="ec", key_bits=256))
        yield v


def to(vault):
    return {"VAULT_ADDR": vault.url, "VAULT_TOKEN": vault.client.token}


# ---- functions ---------------------------------------------------------------------------------------


@pytest.mark.parametrize("text,output", FUNCTIONS)
def test_functions(tool, text, output):
    assert tool.once("-dry", *tool.template("x", text)).stdout == f"> {tool.path('x')}\n{output}"


@pytest.mark.parametrize("text,said", [
    ('{{ "x" | nope }}', 'function "nope" not defined'), ('a\n{{ "x" | add 2 }}', ':2:9: executing .* add: unknown type for "x"'),
    ('{{ 1 | divide 0 }}', "integer divide by zero"), ('{{ mustEnv "NOPE" }}', "required environment variable NOPE is empty"),
    ('{{ if }}', "missing value for if"), ('{{ sprig_fail "no way" }}', "no way")])
def test_mistakes_of_templates(tool, text, said):
    tool.path("x").write_text("old")
    assert re.search(said, tool.once(*tool.template("x", text), status=14).stderr)
    assert tool.read("x") == "old"


def test_writing_other_files(tool):
    write = '{{ "text" | writeToFile "FILE" "" "" "0600" }}{{ "more" | writeToFile "FILE" "" "" "0640" "append,newline" }}'.replace("FILE", str(tool.path("other")))
    tool.once(*tool.template("x", write + "done"))
    assert (tool.read("x"), tool.read("other")) == ("done", "textmore\n")
    assert tool.path("other").stat().st_mode & 0o7777 == 0o640


@needs_ours
@pytest.mark.parametrize("call", ['writeToFile PATH "" "" "0600" "new"', "file PATH"])
def test_a_nul_does_not_cut_a_path_short(tool, call):
    tool.path("other").write_text("old")
    template = "{{ %s }}" % call.replace("PATH", f'"{tool.path("other")}\\x00.conf"')
    assert "argument 1 has a NUL" in tool.once(*tool.template("x", template), status=14).stderr
    assert tool.read("other") == "old"


@needs_ours
def test_functions_of_consul_say_so(tool):
    assert "it asks Consul, which is not spoken here" in tool.once(*tool.template("x", '{{ service "web" }}'), status=14).stderr


# ---- files and configuration -------------------------------------------------------------------------


def test_settings_of_files(tool):
    (tool.dir / "conf").mkdir()
    tool.path("in").write_text("[[ env `ONE` ]]")
    tool.config('template {\n source = "DIR/in"\n destination = "DIR/sub/a"\n perms = 0600\n left_delimiter = "[["\n right_delimiter = "]]"\n'
                ' command = "echo a >> DIR/ran"\n}\n', "conf/1.hcl")
    tool.config('{"template": [{"contents": "new", "destination": "DIR/b", "backup": true, "exec": {"command": ["sh", "-c", "echo \'b c\' >> DIR/ran"]}}]}',
                "conf/2.json")
    tool.path("b").write_text("old")
    tool.path("b").chmod(0o640)
    tool.once("-config", str(tool.path("conf")))
    assert (tool.read("sub/a"), tool.read("b"), tool.read("b.bak")) == ("1", "new", "old")
    assert [tool.path(n).stat().st_mode & 0o7777 for n in ("sub/a", "b")] == [0o600, 0o640]
    assert sorted(tool.read("ran").splitlines()) == ["a", "b c"]
    tool.once("-config", str(tool.path("conf")))  # nothing new: nothing runs
    assert len(tool.read("ran").splitlines()) == 2


def test_a_command_runs_once_for_all_files(tool):
    command = f"echo x >> {tool.path('ran')}"
    tool.once(*tool.template("a", "1", command), *tool.template("b", "2", command))
    assert tool.read("ran") == "x\n"


def test_exit_codes(tool):
    assert tool.run("-nope", status=13).stderr
    assert tool.once("-template", "/nope:/tmp/never", status=14).stderr
    assert tool.once(*tool.config("template {\n nope = 1\n}"), status=15).stderr
    assert tool.once("-config", "/nope.hcl", status=15).stderr
    assert tool.once(*tool.template("x", "1", "exit 3"), status=14).stderr


@needs_ours
def test_mistakes_of_files_have_their_line(tool):
    for text, said in (("a = {", "line 1"), ("\nnope = 1", "line 2: there is no setting 'nope'"), ("template {\n source = 'x'\n}", "line 2"),
                       ('template {\n contents = "x"\n}', "destination is missing"), ('kill_signal = "SIGNOPE"', "there is no signal 'SIGNOPE'"),
                       ('template {\n contents = "x"\n destination = "x"\n perms = "rw"\n}', "line 4: perms: expected a mode")):
        assert said in tool.once(*tool.config(text), status=15).stderr
    assert "expected MIN or MIN:MAX" in tool.run("-wait", "soon", status=13).stderr


# ---- keys of etcd ------------------------------------------------------------------------------------


@needs_ours
def test_keys(tool, etcd):
    texts = {'{{ key "app/name" }} {{ keyExists "app/name" }} {{ keyExists "app/no" }} {{ keyOrDefault "app/no" "d" }} {{ keyOrDefault "app/name2" "d" }}':
             "web true false d d",
             '{{ range ls "app" }}{{ .Key }}={{ .Value }} {{ end }}': "name=web name2= ",
             '{{ range tree "app/" }}{{ .Key }}={{ .Path }} {{ end }}': "db/host=app/db/host db/port=app/db/port name=app/name name2=app/name2 ",
             '{{ range ls "/slash" }}{{ .Key }}{{ end }}{{ range ls "none" }}x{{ end }}': "a",
             '{{ with tree "app" | explode }}{{ .db.port }} {{ .name }}{{ end }}': "5432 web",
             '{{ range $k, $m := tree "app" | byKey }}{{ $k }}:{{ range $i, $p := $m }}{{ $i }}={{ $p.Value }},{{ end }}{{ end }}': "db:host=h,port=5432,",
             '{{ key (key "app/name" | printf "app/%s" | replaceAll "web" "db/host") }}': "h"}
    for text, output in texts.items():
        tool.once("-etcd-endpoints", etcd.url, *tool.template("x", text))
        assert tool.read("x") == output


@needs_ours
def test_changes_of_keys(tool, etcd):
    put = lambda key, value: etcd.api.Put(key=key, value=value)  # noqa: E731
    tool.start("-etcd-endpoints", etcd.url, *tool.template("a", '{{ key "live/a" }}', f"echo x >> {tool.path('ran')}"), *tool.template("b", '{{ range tree "live" }}{{ .Value }}{{ end }}'))
    until(lambda: tool.read("b") == "")
    assert tool.read("a") is None  # key waits
    put(b"live/a", b"1")
    until(lambda: (tool.read("a"), tool.read("b"), tool.read("ran")) == ("1", "1", "x\n"))
    put(b"live/b", b"2")
    until(lambda: tool.read("b") == "12")
    etcd.api.DeleteRange(key=b"live/a")
    until(lambda: tool.read("b") == "2")
    assert tool.read("a") == "1"  # what was there stays
    etcd.restart()
    put(b"live/a", b"3")
    until(lambda: (tool.read("a"), tool.read("ran")) == ("3", "x\nx\n"))
    assert tool.stop() == 12


@needs_ours
def test_waiting_for_quiet(tool, etcd):
    etcd.api.Put(key=b"quiet", value=b"0")
    own = "".join('template { contents = "{{ key `quiet` }}" destination = "DIR/%s" wait { min = "%s" max = "1h" } }\n' % pair
                  for pair in [("soon", "50ms"), ("late", "1h")])
    tool.start("-etcd-endpoints", etcd.url, "-wait", "1h", *tool.template("x", '{{ key "quiet" }}'), *tool.config(own))
    until(lambda: tool.read("x") == tool.read("soon") == tool.read("late") == "0")
    etcd.api.Put(key=b"quiet", value=b"1")
    until(lambda: tool.read("soon") == "1")
    assert tool.read("x") == tool.read("late") == "0"


@needs_ours
def test_waiting_ends_though_it_is_never_quiet(tool, etcd):
    tool.start("-etcd-endpoints", etcd.url, "-wait", "500ms:600ms", *tool.template("x", '{{ keyOrDefault "busy" "0" }}'))
    until(lambda: tool.read("x") == "0")
    until(lambda: etcd.api.Put(key=b"busy", value=b"1") and tool.read("x") == "1")


# ---- secrets of Vault --------------------------------------------------------------------------------


def test_secrets(tool, vault):
    texts = {'{{ with secret "one/app" }}{{ .Data.user }}:{{ .Data.port }} {{ .Data.big }} {{ .LeaseDuration }} {{ .Renewable }}{{ end }}': "u:5432 1000000 2764800 false",
             '{{ with secret "two/app" }}{{ .Data.data.user }} {{ .Data.data | toJSON }} {{ .Data.metadata.version }}{{ end }}': 'u2 {"list":["a","b"],"user":"u2"} 1',
             '{{ with secret "two/data/app?version=1" }}{{ .Data.data.user }}{{ end }}': "u2",
             '{{ range secrets "one/" }}{{ . }} {{ end }}{{ range secrets "two" }}{{ . }}{{ end }}': "app app",
             '{{ with secret "pki/issue/web" "common_name=a.example" "ttl=1h" }}{{ .Data.certificate | regexMatch "BEGIN CERTIFICATE" }}{{ end }}': "true",
             '{{ secrets "one/empty" }}': "[]"}
    for text, output in texts.items():
        tool.once(*tool.template("x", text), **to(vault))
        assert tool.read("x") == output


def test_certificates(tool, vault):
    text = '{{ with pkiCert "pki/issue/web" "common_name=a.example" "ttl=1h" }}{{ .Cert }}{{ .CA }}{{ .Key }}{{ end }}'
    tool.once(*tool.template("pem", text), **to(vault))
    made = tool.read("pem")
    assert made.count("BEGIN CERTIFICATE") == 2 and made.count("PRIVATE KEY") == 2
    tool.once(*tool.template("pem", text), **to(vault))
    assert tool.read("pem") == made  # good for a while


@needs_ours
def test_two_certificates_of_one_file_keep_their_places_after_a_restart(tool, vault):
    one = '{{ with pkiCert "pki/issue/web" "common_name=%s.example" "ttl=1h" }}{{ .Cert }}{{ .Key }}{{ end }}'
    for _ in range(2):
        tool.once(*tool.template("pem", one % "a" + one % "b"), **to(vault))
        assert b"a.example" in subprocess.check_output(["openssl", "x509", "-noout", "-subject", "-in", tool.path("pem")])


@needs_ours
def test_certificates_are_renewed(tool, vault):
    text = '{{ with pkiCert "pki/issue/web" "common_name=a.example" "ttl=2s" }}{{ .Cert }}{{ .Key }}{{ end }}'
    tool.start(*tool.template("pem", text, f"echo x >> {tool.path('ran')}"), **to(vault))
    first = until(lambda: tool.read("pem"))
    until(lambda: tool.read("pem") != first and "x\nx\n" in tool.read("ran"))


@needs_ours
@pytest.mark.parametrize("call", [r'secret "one/app\x00/public"', 'secret "one/app%00/public"', 'secrets "one/%00/public"'])
def test_a_nul_does_not_lead_to_another_secret(tool, vault, call):
    assert "argument 1 has a NUL" in tool.once(*tool.template("x", "{{ %s }}" % call), status=14, **to(vault)).stderr


@needs_ours
def test_secrets_are_read_again_and_stay_while_vault_is_away(tool, vault):
    tool.start("-vault-default-lease-duration", "100ms", "-vault-retry-max-backoff", "250ms",
               *tool.template("x", '{{ with secret "two/live" }}{{ .Data.data.v }}{{ end }}'), **to(vault))
    until(lambda: "asked again later" in tool.read("log"))
    assert tool.read("x") is None
    write = lambda v: vault.client.must(vault.client.write("two/data/live", {"data": {"v": v}}))  # noqa: E731
    write("1")
    until(lambda: tool.read("x") == "1")
    write("2")
    until(lambda: tool.read("x") == "2")
    vault.stop()
    until(lambda: "the last answer stays" in tool.read("log"))
    assert tool.read("x") == "2" and tool.process.poll() is None
    vault.start().unseal()
    write("3")
    until(lambda: tool.read("x") == "3")
    assert vault.client.token not in tool.read("log")


@needs_ours
def test_logins(tool, vault):
    root = vault.client
    root.write("sys/policies/acl/app", policy='path "one/*" { capabilities = ["read"] }')
    root.write("sys/auth/approle", type="approle")
    root.write("auth/approle/role/web", token_policies="app")
    role = root.read("auth/approle/role/web/role-id").data["role_id"]
    secret = root.write("auth/approle/role/web/secret-id").data["secret_id"]
    x = tool.template("x", '{{ with secret "one/app" }}{{ .Data.user }}{{ end }}')
    tool.once(*x, *tool.config(f'vault {{\n address = "{vault.url}"\n auth {{\n method = "approle"\n }}\n role_id = "{role}"\n secret_id = "{secret}"\n}}'))
    assert tool.read("x") == "u"
    tool.path("token").write_text(root.token + "\n")
    tool.path("x").unlink()
    tool.once(*x, "-vault-addr", vault.url, "-vault-agent-token-file", str(tool.path("token")))
    assert tool.read("x") == "u"
    wrapped = root.write("auth/token/create", {"policies": ["app"]}, headers={"X-Vault-Wrap-TTL": "60s"}).json["wrap_info"]["token"]
    tool.path("x").unlink()
    tool.once(*x, "-vault-unwrap-token", VAULT_ADDR=vault.url, VAULT_TOKEN=wrapped)
    assert tool.read("x") == "u"


@needs_ours
def test_vault_that_refuses(tool, vault):
    x = tool.template("x", '{{ with secret "one/nope" }}{{ .Data.user }}{{ end }}')
    assert "one/nope" in tool.once(*x, "-vault-retry-attempts", "2", "-vault-retry-backoff", "10ms", status=14, **to(vault)).stderr
    assert "no token for Vault" in tool.once(*x, "-vault-retry=false", status=14, VAULT_ADDR=vault.url, HOME="/nonexistent").stderr


@needs_ours
def test_a_vault_that_does_not_answer_holds_up_nothing_else(tool, vault, etcd, silent):
    """A request takes 30 s to fail, longer than anything here is waited for."""
    pem = tool.template("pem", '{{ with pkiCert "pki/issue/web" "common_name=a.example" "ttl=1h" }}{{ .Cert }}{{ .Key }}{{ end }}{{ env "ONE" }}')
    tool.once(*pem, **to(vault))
    tool.start("-etcd-endpoints", etcd.url, *tool.template("secret", '{{ secret "one/app" }}{{ secret "two/app" }}'), *pem,
               *tool.template("x", '{{ key "silent" }}', f"cat {tool.path('x')} >> {tool.path('ran')}"), VAULT_ADDR=silent.url, VAULT_TOKEN="t", ONE="2")
    silent.accept()
    for value, ran in (b"a", "a"), (b"b", "ab"):
        etcd.api.Put(key=b"silent", value=value)
        until(lambda: tool.read("ran") == ran)
    assert tool.read("pem").endswith("2"), "the certificate in its file is good still"
    tool.process.send_signal(signal.SIGHUP)
    silent.accept()
    assert tool.stop() == 12 and tool.read("secret") is None and "[WARN]" not in tool.read("log")


@needs_ours
def test_the_agent_ends_though_its_login_gets_no_answer(tool, silent):
    tool.command = [program("vault-agent")]
    tool.path("token").write_text("t")
    tool.start(*tool.config('auto_auth { method "token_file" { config { token_file_path = "DIR/token" } } sink "file" { config { path = "DIR/sink" } } }'),
               VAULT_ADDR=silent.url)
    silent.accept()
    assert tool.stop(signal.SIGTERM) == 0


@needs_ours
def test_a_secret_may_be_dropped_while_it_is_asked_for(tool, silent):
    tool.path("in").write_text("secret")
    tool.start("-vault-renew-token=false", *block(tool, '{{ if eq (file "DIR/in") "secret" }}{{ secret "one/app" }}{{ end }}plain'),
               VAULT_ADDR=silent.url, VAULT_TOKEN="t")
    asking = silent.accept()
    tool.replace("in", "none")
    until(lambda: tool.read("x") == "plain")
    asking.close()
    until(lambda: "asked again later" in tool.read("log"))
    assert tool.stop() == 12


@needs_ours
def test_one_secret_names_another(tool, vault):
    tool.once("-vault-retry=false", *tool.template("x", '{{ $n := "" }}{{ with secret "two/app" }}{{ $n = .Data.data.user | replaceAll "u2" "app" }}{{ end }}'
                                                        '{{ with secret (print "one/" $n) }}{{ .Data.port }}{{ end }}'), **to(vault))
    assert tool.read("x") == "5432"


@needs_ours
def test_a_lease_is_renewed_and_replaced_near_its_end(tool):
    """A stand-in whose first lease can be renewed twice."""
    asked = []

    class Leases(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            answer = {}
            if self.path == "/v1/db/creds":
                asked.append("read")
                n = asked.count("read")
                answer = {"lease_id": f"db/{n}", "lease_duration": 1 if n == 1 else 3600, "renewable": True, "data": {"user": n}}
            elif self.path == "/v1/sys/leases/renew":
                asked.append(json.loads(body)["lease_id"])
                answer = {"lease_id": asked[-1], "lease_duration": int(len(asked) < 4), "renewable": True}
            self.send_response(200)
            self.end_headers()
            self.wfile.write(json.dumps(answer).encode())
        do_PUT = do_GET

    with http.server.HTTPServer(("127.0.0.1", 0), Leases) as server:
        threading.Thread(target=server.serve_forever, args=[0.05], daemon=True).start()
        tool.start(*block(tool, '{{ with secret "db/creds" }}{{ .Data.user }}{{ end }}'), VAULT_ADDR=f"http://127.0.0.1:{server.server_port}", VAULT_TOKEN="t")
        until(lambda: tool.read("x") == "2")
        server.shutdown()
    assert asked == ["read", "db/1", "db/1", "db/1", "read"]


# ---- a program of its own ----------------------------------------------------------------------------

CHILD = "trap 'echo hup >> DIR/ran' HUP; trap 'echo int >> DIR/ran; exit 4' INT; trap 'echo term >> DIR/ran; exit 5' TERM; echo start $(cat DIR/x) >> DIR/ran; while :; do sleep 0.05; done"


def child(tool):
    tool.path("child").write_text(CHILD.replace("DIR", str(tool.dir)))
    return ["-exec", f"exec sh {tool.path('child')}"]


def test_the_child_ends_with_its_code(tool):
    assert tool.run(*tool.template("x", "1"), "-exec", "exit 7", status=7)


def test_the_child_gets_signals(tool):
    tool.start(*tool.template("x", "1"), *child(tool))
    until(lambda: tool.read("ran") == "start 1\n")
    assert tool.stop(signal.SIGTERM) == 5
    assert tool.read("ran") == "start 1\nterm\n"


def test_the_child_is_started_again_after_a_change(tool):
    tool.path("in").write_text("1")
    tool.start(*tool.template("x", f'{{{{ file "{tool.path("in")}" }}}}'), *child(tool))
    until(lambda: tool.read("ran") == "start 1\n")
    tool.replace("in", "22")
    until(lambda: tool.read("ran") == "start 1\nint\nstart 22\n")
    assert tool.stop() == 12


def test_the_child_is_told_of_a_change(tool):
    tool.path("in").write_text("1")
    tool.start(*tool.template("x", f'{{{{ file "{tool.path("in")}" }}}}'), *child(tool), "-exec-reload-signal", "SIGHUP")
    until(lambda: tool.read("ran") == "start 1\n")
    tool.replace("in", "22")
    until(lambda: tool.read("ran") == "start 1\nhup\n")
    tool.stop()


@pytest.mark.slow
def test_signull_leaves_the_child_alone(tool):
    tool.path("in").write_text("1")
    tool.start(*tool.template("x", f'{{{{ file "{tool.path("in")}" }}}}'), *child(tool), "-exec-reload-signal", "SIGNULL")
    until(lambda: tool.read("ran") == "start 1\n")
    for text in "22", "333":
        tool.replace("in", text)
        until(lambda: tool.read("x") == text)
    assert tool.read("ran") == "start 1\n"
    tool.stop()


def test_the_child_gets_signals_that_were_ignored_at_our_start(tool):
    """As after "&" in a script, and under nohup."""
    tool.command[:0] = ["sh", "-c", "trap '' INT HUP; exec \"$@\"", "sh"]
    tool.start(*tool.template("x", "1"), *child(tool))
    until(lambda: tool.read("ran") == "start 1\n")
    assert tool.stop() == 12 and tool.read("ran") == "start 1\nint\n"


def test_the_childs_environment(tool):
    tool.run(*tool.template("x", "1"), "-exec", f"env > {tool.path('env')}", "-exec-env-pristine", "-exec-env-custom", "A=b")
    assert "A=b" in tool.read("env") and "ONE=" not in tool.read("env")


def test_reloading(tool):
    conf = tool.config('template {\n contents = "1"\n destination = "DIR/a"\n}')
    tool.start(*conf, "-pid-file", str(tool.path("pid")))
    until(lambda: tool.read("a") == "1")
    assert int(tool.read("pid")) == tool.process.pid
    tool.config('template {\n contents = "2"\n destination = "DIR/b"\n}')
    tool.process.send_signal(signal.SIGHUP)
    until(lambda: tool.read("b") == "2")
    assert tool.stop() == 12
    assert tool.read("pid") is None


@needs_ours
def test_what_fails_is_tried_again(tool):
    tool.start(*tool.template("x", "1", f"test -e {tool.path('go')} && echo ran >> {tool.path('ran')}"))
    until(lambda: "failed to execute command" in tool.read("log"))
    tool.path("go").touch()
    until(lambda: tool.read("ran") == "ran\n")


@needs_ours
def test_a_template_that_fails_or_waits_holds_up_no_other(tool):
    tool.start(*tool.template("bad", '{{ sprig_fail "no" }}'), *tool.template("waits", f'{{{{ file "{tool.path("none")}" }}}}'),
               *tool.template("good", "1", f"echo ran >> {tool.path('ran')}"))
    until(lambda: tool.read("ran") == "ran\n")


# ---- settings ----------------------------------------------------------------------------------------


def block(tool, contents, settings=""):
    return tool.config(f'template {{\n contents = {json.dumps(contents)}\n destination = "DIR/x"\n {settings}\n}}')


@needs_ours
def test_failures_end_it_where_asked(tool, vault):
    assert "no way" in tool.run(*block(tool, '{{ sprig_fail "no way" }}', "error_fatal = true"), status=14).stderr
    assert "no way" in tool.run(*block(tool, '{{ sprig_fail "no way" }}'), "-template-error-fatal", status=14).stderr
    assert "one/nope" in tool.run(*block(tool, '{{ secret "one/nope" }}'), "-vault-retry=false", status=14, CT_LOCAL_CONFIG="err_on_failed_lookup = true",
                                  **to(vault)).stderr


@needs_ours
def test_a_child_has_its_time(tool):
    assert "timeout" in tool.run(*tool.config('exec { command = ["sleep", "1000"] timeout = "100ms" kill_signal = "SIGKILL" }'), status=14).stderr


@needs_ours
def test_denied_functions(tool):
    denied = 'function_denylist = ["env", "sprig_*"]'
    for text in '{{ env "ONE" }}', '{{ sprig_env "ONE" }}', '{{ define "p" }}{{ env "ONE" }}{{ end }}{{ executeTemplate "p" }}':
        assert "function is disabled" in tool.once(*block(tool, text, denied), status=14).stderr
    tool.once(*block(tool, '{{ mustEnv "ONE" }}', denied))
    assert tool.read("x") == "1"


@needs_ours
def test_files_are_read_in_the_sandbox_only(tool):
    tool.path("box").mkdir()
    tool.path("box/in").write_text("in")
    tool.path("box2").write_text("out")
    tool.path("box/link").symlink_to("../box2")
    for name in "box2", "box/../box2", "box/link":
        assert "outside of sandbox" in tool.once(*block(tool, '{{ file "DIR/%s" }}' % name, 'sandbox_path = "DIR/box"'), status=14).stderr
    tool.once(*block(tool, '{{ file "DIR/box/in" }}', f'sandbox_path = "DIR/box" user = {os.getuid()} group = "{os.getgid()}"'))
    assert tool.read("x") == "in"


@needs_ours
@pytest.mark.parametrize("swapped", ["dir", "dir/file"])
def test_a_link_that_appears_after_the_check_does_not_leave_the_sandbox(tool, swapped):
    """A part of the path and a link keep changing places. Each template may fail or succeed, but none may read the other file."""
    for place in "box", "private":
        tool.path(f"{place}/dir").mkdir(parents=True)
        tool.path(f"{place}/dir/file").write_text(f"text of {place}")
    tool.path("link").symlink_to(tool.path(f"private/{swapped}"))
    templates = [{"contents": '{{ file "DIR/box/dir/file" }}', "destination": f"DIR/{i}", "sandbox_path": "DIR/box"} for i in range(2000)]
    tool.start("-once", "-dry", *tool.config(json.dumps({"template": templates}), "conf.json"))
    libc, at_cwd, exchange = ctypes.CDLL(None), -100, 2
    link, other = bytes(tool.path("link")), bytes(tool.path(f"box/{swapped}"))
    while tool.process.poll() is None:
        assert libc.renameat2(at_cwd, link, at_cwd, other, exchange) == 0
    assert tool.process.returncode in (0, 14) and tool.read("log").count("text of private") == 0


@needs_ours
def test_other_files_are_replaced_whole_and_not_in_a_dry_run(tool):
    write = block(tool, '{{ env "ONE" | writeToFile "DIR/new/other" "" "" "0600" }}')
    tool.once("-dry", *write)
    assert not tool.path("new").exists()
    tool.once(*write)
    with open(tool.path("new/other")) as reader:
        tool.once(*write, ONE="2")
        assert (reader.read(), tool.read("new/other")) == ("1", "2")


@needs_ours
def test_what_has_no_effect_is_named(tool):
    said = tool.once(*tool.config('{"max_stale": "10m", "wait": "1s:2s", "pid_file": null, "vault": [{"transport": [{"dial_timeout": "1s"}]}]}')).stderr
    assert "max-stale has no effect" in said and "vault-transport-dial-timeout has no effect" in said


@needs_ours
def test_thousands_of_templates(tool):
    many = "".join(f'template {{ contents = "{i}" destination = "DIR/{i}" }}\n' for i in range(2000))
    assert tool.once("-dry", *tool.config(many)).stdout.count("> ") == 2000


@needs_ours
def test_log_files_take_turns(tool):
    tool.path("ct-notes.log").write_text("another's")
    tool.once(*tool.config('log_level = "info"\nlog_file { path = "DIR/ct.log" log_rotate_bytes = 1 log_rotate_max_files = 1 }'),
              *[word for name in "abc" for word in tool.template(name, "1")])
    assert [p.read_text()[-4:] for p in sorted(tool.dir.glob("ct-*.log"))] == ['/b"\n', '/c"\n', "er's"]


@needs_ours
def test_syslog(tool):
    """With a /dev of its own, so that nothing reaches the machine's log."""
    private = ["unshare", "-rm", "sh", "-c", 'mount --bind "$0" /dev && exec "$@"', tool.dir]
    if subprocess.run([*private, "true"], capture_output=True).returncode:
        pytest.skip("no mount namespace can be made here")
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as log:
        log.bind(str(tool.path("log")))
        tool.command[:0] = private
        tool.once("-syslog", "-syslog-facility", "LOCAL5", "-syslog-name", "ct", *block(tool, '{{ sprig_fail "no way" }}'), status=14)
        tool.path("log").unlink()
        assert re.match(rb"<171>.* ct\[\d+\]: .*no way", log.recv(4096, socket.MSG_DONTWAIT))


@needs_ours
def test_a_certificate_follows_its_name(tool, vault, etcd):
    subject = lambda: subprocess.run(["openssl", "x509", "-noout", "-subject", "-in", tool.path("pem")], capture_output=True, text=True).stdout  # noqa: E731
    tool.start("-etcd-endpoints", etcd.url, *tool.template("pem", '{{ with pkiCert "pki/issue/web" (print "common_name=" (key "cn")) "ttl=1h" }}{{ .Cert }}{{ .Key }}{{ end }}'),
               **to(vault))
    for name in "a.example", "b.example":
        etcd.api.Put(key=b"cn", value=name.encode())
        until(lambda: name in subject())
    assert "to pki/issue/web" not in tool.read("log"), "nothing was asked for before the name was known"


@needs_ours
def test_a_vault_that_was_away_at_first_is_asked_everything_again(tool):
    """A stand-in whose first answer to each question is that it is sealed."""
    answers = {"/v1/auth/token/renew-self": {"auth": {"lease_duration": 1, "renewable": True}}, "/v1/kv/data/a": {"data": {"data": {"v": "1"}}},
               "/v1/sys/internal/ui/mounts/kv/a": {"data": {"path": "kv/", "options": {"version": "2"}}}}
    asked, agents = [], set()

    class Sealed(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.rfile.read(int(self.headers.get("Content-Length", 0)))
            self.send_response(200 if self.path in asked else 503)
            asked.append(self.path)
            agents.add(self.headers["User-Agent"])
            self.end_headers()
            self.wfile.write(json.dumps(answers.get(self.path)).encode())
        do_PUT = do_GET

    with http.server.HTTPServer(("127.0.0.1", 0), Sealed) as server:
        threading.Thread(target=server.serve_forever, args=[0.05], daemon=True).start()
        tool.start("-vault-client-user-agent", "shop", *block(tool, '{{ with secret "kv/a" }}{{ .Data.data.v }}{{ end }}'),
                   VAULT_ADDR=f"http://127.0.0.1:{server.server_port}", VAULT_TOKEN="t")
        until(lambda: tool.read("x") == "1" and asked.count("/v1/auth/token/renew-self") >= 3)
        tool.stop()
        server.shutdown()
    assert set(asked) == set(answers) and agents == {"shop"}


@needs_ours
@pytest.mark.parametrize("end", ["\r\n", "\r"])
def test_settings_as_editors_save_them(tool, end):
    text = '\ufeff# a note\ntemplate {\n contents = <<E\nx\nE\n destination = "DIR/x"\n command = <<E\ntrue\nE\n}\n'
    tool.once(*tool.config(text.replace("\n", end)))
    assert tool.path("x").read_bytes() == b"x\n"
