"""Templates to compare with Go's own engine: (text, data, since), by what they show. since: the first Go that knows
the feature."""
DATA = {
    "name": "web", "n": 3, "big": 1000000, "tiny": 0.00001, "frac": 1.5, "neg": -2.25, "long": 12345678, "yes": True,
    "no": False, "nothing": None, "empty": "", "text": "a <b> & \"c\" 'd' é \u2028", "list": [1, "two", None, [3, 4.5]],
    "names": ["x", "y", "z"], "none": [], "map": {"b": 2, "a": {"deep": "down"}, "c": None}, "void": {},
    "servers": [{"host": "h1", "port": 80}, {"host": "h2", "port": 8080, "backup": True}],
}

OUTPUT = [
    "", "plain", "{{.name}}", "{{ .name }} {{.n}} {{.big}} {{.tiny}} {{.frac}} {{.neg}} {{.long}}",
    "{{.yes}}{{.no}}{{.nothing}}{{.missing}}", "{{.list}} {{.map}} {{.void}} {{.none}}", "{{.}}", "{{$}}", "{{$.name}}",
    "{{1}} {{-1}} {{+3}} {{0x1F}} {{0X1f}} {{0b101}} {{0o17}} {{017}} {{1_000}} {{'a'}} {{'\\n'}} {{'é'}}",
    "{{1.0}} {{1.5e3}} {{1e6}} {{1e-5}} {{.5}} {{0x1p4}} {{1e100}} {{123456.789}} {{0.1}} {{100000.0}} {{1e5}}",
    "{{\"a\\tb\\x41\\u00e9\"}} {{`raw\\n`}} {{true}} {{false}}", "{{print nil}}", "{{9223372036854775807}}",
]
TRIM = [
    "a  {{- \"b\" -}}  c", "a\n\n {{- 3 }} \n c", "a {{3 -}} \n\t c", "{{- 3 -}}", "a {{- /* note */ -}} b", "a {{/* x */}} b",
    "{{/* a\nb */}}x", "  {{- if true -}}  y  {{- end -}}  z", "{{ 3 - }}", "{{-3}}", "{{- -3}}", "{{\n.name\n}}", "{{ .name\n| len }}",
    "a {{- \"\"}} \t {{\"\" -}} b", "x{{- }}", "{{ -}}",
]
BLOCKS = [
    "{{if .yes}}a{{end}}", "{{if .no}}a{{else}}b{{end}}", "{{if .no}}a{{else if .yes}}b{{else}}c{{end}}",
    "{{if .missing}}a{{else}}b{{end}}", "{{if .none}}a{{else}}b{{end}}", "{{if .n}}a{{end}}{{if 0}}b{{end}}{{if 0.0}}c{{end}}{{if \"\"}}d{{end}}",
    "{{with .name}}{{.}}{{end}}", "{{with .missing}}x{{else}}{{.name}}{{end}}", "{{with $x := .name}}{{$x}}{{end}}", "{{with .map}}{{.b}}{{$.name}}{{end}}",
    "{{range .names}}{{.}},{{end}}", "{{range .none}}x{{else}}none{{end}}", "{{range $i, $e := .names}}{{$i}}={{$e}} {{end}}",
    "{{range $k, $v := .map}}{{$k}}={{$v}} {{end}}", "{{range $e := .list}}[{{$e}}]{{end}}", "{{range .map}}[{{.}}]{{end}}", "{{range .missing}}x{{else}}y{{end}}",
    "{{range .servers}}{{.host}}:{{.port}}{{if .backup}} backup{{end}};{{end}}", "{{range $s := .servers}}{{$s.host}}{{$.name}}{{end}}",
    "{{$x := 1}}{{range .names}}{{$x = add $x 1}}{{end}}{{$x}}", "{{$x := 1}}{{if true}}{{$x := 2}}{{$x}}{{end}}{{$x}}",
    "{{$x := 1}}{{if true}}{{$x = 2}}{{end}}{{$x}}", "{{$i := 0}}{{$e := 0}}{{range $i, $e = .names}}{{end}}{{$i}}{{$e}}",
    "{{range .names}}{{if eq . \"y\"}}{{continue}}{{end}}{{.}}{{end}}", "{{range .names}}{{if eq . \"y\"}}{{break}}{{end}}{{.}}{{end}}",
    "{{range $i, $_ := .names}}{{if $i}}, {{end}}{{.}}{{end}}", "{{range .names}}{{range $.names}}{{break}}{{end}}{{.}}{{end}}",
    "{{range split \"a,b\" \",\"}}<{{.}}>{{end}}", "{{range pairs}}{{.Key}}={{.Value}} {{end}}", "{{pairs}}", "{{range $i, $p := pairs}}{{$i}}{{$p}}{{end}}",
    "{{range .name}}{{end}}", "{{range .frac}}{{end}}", "{{range .yes}}{{end}}", "{{break}}", "{{range .names}}{{template \"x\"}}{{end}}{{define \"x\"}}{{break}}{{end}}",
    "{{$y}}", "{{range $x := .names}}{{end}}{{$x}}", "{{if true}}{{$x := 1}}{{end}}{{$x}}", "{{$x := 1}}{{$x.y}}", "{{$x, $y := .names}}", "{{range $a, $b, $c := .names}}{{end}}",
]
NEWER = [
    ("{{range 3}}{{.}}{{end}}", (1, 22)), ("{{range $i := 3}}{{$i}}{{end}}", (1, 22)), ("{{range 0}}x{{else}}y{{end}}", (1, 22)), ("{{range $i, $j := 3}}x{{end}}", (1, 24)),
    ("{{with .no}}a{{else with .name}}{{.}}{{end}}", (1, 23)), ("{{with .no}}a{{else with .no}}b{{else}}c{{end}}", (1, 23)),
]
TEMPLATES = [
    "{{define \"x\"}}[{{.}}]{{end}}{{template \"x\" .name}}{{template \"x\"}}", "{{template \"x\" .n}}{{define \"x\"}}{{$}}{{end}}",
    "{{block \"b\" .name}}<{{.}}>{{end}}", "{{define \"x\"}}{{template \"y\" .}}{{end}}{{define \"y\"}}y{{.}}{{end}}{{template \"x\" 1}}", "{{template \"none\"}}",
    "{{$a := 1}}{{define \"x\"}}{{$a}}{{end}}", "{{define \"x\"}}a{{end}}{{define \"x\"}}b{{end}}", "{{define \"x\"}} {{end}}{{define \"x\"}}b{{end}}{{template \"x\"}}",
    "{{define \"x\"}}a{{else}}b{{end}}", "{{define x}}{{end}}", "{{template x}}", "{{if true}}{{define \"x\"}}{{end}}{{end}}", "a{{define `x`}}b{{end}}c{{template `x`}}",
    "{{define \"r\"}}{{if .}}{{index . 0}}{{template \"r\" (slice . 1)}}{{end}}{{end}}{{template \"r\" .names}}", "{{define \"x\"}}{{.a.b}}{{end}}\n {{template \"x\" 3}}",
]
FIELDS = [
    "{{.map.a.deep}}", "{{.map.x.y}}", "{{.map.c.y}}", "{{.name.x}}", "{{.n.x}}", "{{(index .servers 0).host}}", "{{$m := .map}}{{$m.a.deep}}{{$m.a}}", "{{(.map).b}}", "{{(.name).x}}",
    "{{.map.b 1}}", "{{1 | .map.b}}", "{{.name | len}}", "{{(.nothing).x}}", "{{.nothing.x}}", "{{with .servers}}{{(index . 1).port}}{{end}}", "{{range .list}}{{.x}}{{end}}", "{{range pairs}}{{.Nope}}{{end}}",
    "{{range pairs}}{{.Key 1}}{{end}}", "{{.list.x}}", "{{(pairs).x}}", "{{(index pairs 0).Key}}", "{{.map.a.deep.more}}", "{{nil}}", "{{nil.x}}", "{{1.x}}", "{{\"a\".x}}", "{{.x 1}}", "{{. 1}}", "{{$ 1}}", "{{1 2}}",
    "{{(1) 2}}", "{{true.x}}", "{{..}}", "{{.}} {{ . }}", "{{.a..b}}", "{{.nothing}}{{.map.c}}", "{{print .map.c .missing}}",
]
FUNCTIONS = [
    "{{and 1 0}}{{and 1 2}}{{and 0 2}}{{or 0 3}}{{or 0 \"\"}}{{or 1 (fail \"no\")}}{{and 0 (fail \"no\")}}", "{{not 1}}{{not .missing}}{{not .none}}", "{{and .name .yes | printf \"%v\"}}", "{{1 | and 2}}{{0 | or 0}}{{and}}", "{{or}}",
    "{{len .name}}{{len .names}}{{len .map}}{{len \"é\"}}", "{{len 3}}", "{{len .servers | printf \"%03d\"}}", "{{index .names 1}}{{index .map \"b\"}}{{index .map \"a\" \"deep\"}}{{index .name 0}}{{index .list 3 1}}",
    "{{index .names 9}}", "{{index .names -1}}", "{{index .names \"a\"}}", "{{index .map 1}}", "{{index .map \"zz\"}}", "{{index .n 1}}", "{{index .missing 1}}", "{{index .names}}", "{{index .names nil}}", "{{index .map nil}}",
    "{{slice .names 1}}{{slice .names 1 2}}{{slice .name 1 2}}{{slice \"abc\"}}{{slice .names 0 1 2}}", "{{slice .names 2 1}}", "{{slice .names 1 9}}", "{{slice .name 0 1 2}}", "{{slice .n 1}}", "{{slice .missing}}",
    "{{html .text}}{{.text | html}}{{html 1 2 \"<\"}}{{html .missing}}", "{{js .text}}{{js \"=\\n\\x7f\"}}", "{{urlquery .text}}{{urlquery \"a b&c/~\"}}", "{{html .list}}",
    "{{print \"a\" 1 2 \"b\" 3}}{{print 1 2}}{{print}}{{print .list .map}}", "{{println \"a\" 1}}{{println}}", "{{print .big 1.0 .frac}}",
    "{{split \"a,b\" \",\"}}{{index (split \"a,b\" \",\") 1}}", "{{add 1 2}}{{add 1 2 | add 3}}", "{{add 1}}", "{{add 1 2 3}}", "{{add 1 \"2\"}}", "{{add 1 .n}}", "{{add 1 1.5}}", "{{add 1 2.0}}", "{{add 1 (int64 2)}}", "{{add 'a' 1}}", "{{add 1 nil}}", "{{add 1 .missing}}", "{{add 1 .nothing}}",
    "{{count}}", "{{count \"a\"}}{{count \"a\" 1 2}}{{1 | count \"a\" 2}}", "{{\"a\" | count}}", "{{count \"a\" \"b\"}}", "{{count 1}}", "{{split .name .n}}", "{{split .name true}}", "{{split (add 1 2) \"a\"}}", "{{fail \"broken\"}}", "{{\"x\" | fail}}", "{{.name | fail | len}}",
    "{{nope}}", "{{nope 1}}", "{{.name | nope}}", "{{.name | 3}}", "{{3 | .}}", "{{echo .map.c}}{{echo 1}}{{(echo .map).b}}", "{{echo nil}}", "{{.name | print \"a\" | len}}", "{{(add 1 2) | add (add 3 4)}}", "{{int64 5}}{{int64 5 | printf \"%T\"}}",
    "{{printf \"%d-%s\" (add 1 2) .name}}", "{{with add 1 2}}{{.}}{{end}}", "{{if and (eq .n 3.0) (ne .name \"x\")}}y{{end}}", "{{add}}",
]
COMPARE = ["{{%s %s %s}}" % (f, a, b) for f in ("eq", "ne", "lt", "le", "gt", "ge") for a, b in (
    ("1", "1"), ("1", "2"), ("2", "1"), (".n", "3"), (".n", "3.0"), (".name", "\"web\""), (".name", ".n"), ("(int64 1)", "1"), ("(index .name 0)", "119"), ("(index .name 0)", "-1"), (".yes", "true"),
    (".missing", "\"x\""), (".nothing", "nil"), (".missing", "nil"), (".nothing", ".missing"), ("1", "nil"), ("1.5", ".frac"), ("\"a\"", "\"b\""), (".yes", "1"), (".map", "nil"))] + [
    "{{eq 1 2 3 1}}{{eq 1 2 3}}", "{{eq 1}}", "{{eq \"a\" .n \"a\"}}", "{{eq}}", "{{lt 1}}", "{{lt 1 2 3}}", "{{1 | eq 1}}"]
FRACTIONS = ("1.5", "1e9", "1234567.0", ".list", ".map")  # whose digits # changes: left out in ours
PRINTF = ["{{printf \"%s\" %s}}" % (f, a) for f in ("%v", "%+v", "%#v", "%s", "%q", "%#q", "%d", "%5d|%-5d|%05d|%+d|% d", "%x", "%X", "%#x", "% x", "%o", "%#o", "%O", "%c", "%U", "%#U", "%t", "%T", "%f", "%.2f", "%8.3f|%-8.1f|%08.2f|%+.1f", "%e", "%E", "%g", "%G", "%.3g", "%6.2v", "%5s|%-5s", "%.1s", "%z", "%5t", "%10v|", "%é")
          for a in ("3", "-42", "0", "1.5", "1e9", "1234567.0", "\"hi é\"", "\"\"", "true", ".nothing", ".list", ".map", ".names", "(split \"a b\" \" \")", "(index .name 0)", "(index pairs 0)", "(int64 7)", "pairs")
          if "%#" not in f or f == "%#v" or a not in FRACTIONS] + [
    "{{printf \"\"}}{{printf \"a%%b\"}}{{printf \"%\"}}{{printf \"%d\"}}{{printf \"x\" 1 \"a\" nil}}{{printf \"%d %d\" 1}}", "{{printf \"%*d|%-*d|%.*f\" 5 1 5 2 1 2.55}}", "{{printf \"%*d\" \"a\" 1}}{{printf \"%.*f\" -1 2.0}}{{printf \"%*d\" -4 1}}|",
    "{{printf \"%[2]d %[1]d\" 1 2}}{{printf \"%[3]d\" 1}}{{printf \"%[1]d %d\" 1 2}}{{printf \"%[x]d\" 1}}{{printf \"%[1\" 1}}{{printf \"%[2]*[1]d\" 1 4}}", "{{printf \"%.f %.0f %5.f|\" 2.5 3.5 1.0}}", "{{printf \"%.3d|%8.3d|%.0d|\" 5 5 0}}",
    "{{printf \"%.3x|%10.2x|%-10x|\" \"hello\" \"hello\" \"hi\"}}", "{{printf 1}}", "{{printf}}", "{{printf \"%6.3v|%-6v|\" \"abcdef\" \"é\"}}", "{{printf \"%v %v\" 1 nil}}", "{{printf \"%3c|%-3c|%q\" 'x' 'y' '\\''}}", "{{printf \"%q\" '\"'}}"]
BROKEN = [
    "{{", "{{.name", "{{.name}", "{{if}}{{end}}", "{{if true}}", "{{end}}", "{{else}}", "{{if true}}{{else}}{{else}}{{end}}", "{{if true}}{{else if}}{{end}}", "{{\"a}}", "{{`a}}", "{{'a}}", "{{'ab'}}", "{{\"\\q\"}}", "{{\"a\nb\"}}", "{{/* a }}", "{{/* a */ b}}",
    "{{(1}}", "{{1)}}", "{{()}}", "{{}}", "{{ }}", "{{|}}", "{{1|}}", "{{1 | | 2}}", "{{|len}}", "{{.name,}}", "{{#}}", "{{a:b}}", "{{$x : 1}}", "{{1a}}", "{{0x}}", "{{08}}", "{{99999999999999999999}}", "{{1_}}", "{{1__0}}", "{{0_1}}", "{{1.2.3}}", "{{+}}", "{{.name}}\n\n{{if}}",
    "{{range}}{{end}}", "{{with}}{{end}}", "{{template}}", "{{template \"a\" }}{{define \"a\"}}x{{end}}", "{{block \"a\"}}{{end}}", "{{block \"a\" .}}", "{{define \"a\"}}", "{{define}}", "{{if true}}\n{{range .x}}\n{{end}}", "\n\n  {{nope}}", "{{if .a\n.b\n", "{{`a\nb", "{{end if}}", "{{else x}}", "{{if x}}{{end}}",
    "{{18446744073709551615}}", "{{$x = 1}}", "{{$x := }}", "{{$x := 1 2}}", "{{:= 1}}", "{{- }}x", "{{continue}}", "{{break 1}}", "{{range .x}}{{break 1}}{{end}}", "{{if true}}{{.a}}{{else}}{{.b}}", "{{\"a\"\"b\"}}", "{{print\"a\"}}", "{{.a\"b\"}}", "{{a.b}}", "{{len.name}}", "{{len .name.x}}", "{{1 .x}}", "{{range break}}{{end}}",
]
REAL = [
    """upstream {{.name}} {
{{- range .servers}}
    server {{.host}}:{{.port}}{{if .backup}} backup{{end}};
{{- end}}
}
""",
    """{{$first := true}}{{range $k, $v := .map}}{{if not $first}}, {{end}}{{$first = false}}"{{$k}}": {{printf "%q" (print $v)}}{{end}}
""",
    """{{- /* every section has a define */ -}}
{{define "listen"}}listen {{.}};{{end -}}
server {
    {{template "listen" 80}}
    {{with .missing}}ssl {{.}}{{else}}# no ssl{{end}}
    {{range $i, $s := split "a,b,c" ","}}{{if $i}} {{end}}{{$s}}{{end}}
    workers {{len .servers | printf "%02d"}};
}
""",
]
TIMES = ["{{(at %d).Format \"%s\"}}" % (t, f) for t in (1700000000, 0, 1709164799, -1)
         for f in ("2006-01-02 15:04:05 MST", "Mon Jan _2 15:04:05 2006", "Monday, 02-Jan-06 3:4:5PM -0700", "2006-01-02T15:04:05.999999999Z07:00", "15:04:05.000 03pm __2 002",
                   "Janet Monk _2006 January 1 Z07 -07:00:00 .00x ,99", "20060102150405.0000")] + [
    "{{at 1700000000}}|{{(at 5).Unix}}|{{(at 5).UTC}}|{{(at 5).Year}}{{(at 5).Month}}{{(at 5).Weekday}}{{(at 5).YearDay}}{{(at 5).Hour}}", "{{(at 5).UnixNano}}{{printf \"%s\" (at 5)}}{{(at 5).Nope}}", "{{(at 5).Format}}"]
MISSING = ["{{.x}}", "{{.x.y}}", "{{.map.x}}", "{{print .x}}", "{{if .x}}a{{else}}b{{end}}", "{{(index .servers 0).x}}", "{{range .x}}{{end}}", "{{.nothing.x}}", "{{.nothing}}"]

# Both refuse these, each in its own words.
REFUSED = ["{{call .name}}", "{{index .names 3}}", "{{eq .list .list}}", "{{''}}", "{{€}}", "{{len .missing}}", "{{lt .none .none}}"]
