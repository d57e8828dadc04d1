"""A Goss file with every type and matcher, and the host that it describes. An entry fails if its key begins with `fail`."""
import hashlib
import os

from harness import checked_servers

VARS = "--vars /mnt/vars.yaml --vars-inline '{\"inline\": \"given\"}'"
SYSTEM = r"""
gossfile:
  parts/*.yaml: {}
  none.yaml: {skip: true}
file:
  file: {path: /etc/app.conf, exists: true, mode: "0640", owner: ann, group: adm, uid: 1000, gid: 4, filetype: file, size: {gt: 3},
         contents: [port, '!debug', '/^port = \d+$/', '!/^x/'], md5: "%(md5)s", sha256: "%(sha256)s"}
  link: {path: /etc/link, exists: true, filetype: symlink, linked-to: app.conf}
  home: {path: ~ann/note, exists: true, contents: "hello\n"}
  absent: {path: /etc/none, exists: false, owner: root}
  skipped: {path: /etc/none, exists: true, skip: true}
  replaced: {path: /etc/none, exists: true}
  fail_exists: {path: /etc/none, exists: true, mode: "0644"}
  fail_mode: {path: /etc/app.conf, exists: true, mode: "0644"}
  fail_contents: {path: /etc/app.conf, exists: true, contents: ['!port']}
  fail_directory: {path: /etc, exists: true, contents: ['!x']}
package:
  web: {installed: true, versions: ["1:2.4-1"]}
  web-doc: {installed: true, versions: {semver-constraint: ">=2.0.0"}}
  old: {installed: false}
  fail_version: {name: web, installed: true, versions: ["3"]}
service:
  web: {enabled: true, running: true}
  fail_idle: {name: idle, running: true}
port:
  tcp:8080: {listening: true, ip: [127.0.0.1]}
  udp:53: {listening: true}
  tcp6:8080: {listening: false}
  fail_port: {port: "22", listening: true}
process:
  sh: {running: true}
  fail_process: {comm: nginx, running: true}
user:
  ann: {exists: true, uid: 1000, gid: 1000, groups: [adm, ann], home: /mnt/ann, shell: /bin/sh}
  eve: {exists: false}
  fail_groups: {username: bob, exists: true, groups: {consist-of: [adm]}}
group:
  staff: {exists: true, gid: {lt: 100}}
  fail_gid: {groupname: adm, exists: true, gid: 5}
command:
  output: {exec: "echo yes; echo 12 >&2; exit 3", exit-status: 3, stdout: [yes], stderr: {ge: 12}}
  "true": {exit-status: 0, stdout: "", stderr: []}
  fail_status: {exec: "false", exit-status: 0, stdout: ""}
  fail_timeout: {exec: exec sleep 60, exit-status: {not: 0}, timeout: 50}
kernel-param:
  kernel.ostype: {value: Linux}
  net.core.somaxconn: {value: {gt: 1}}
  fail_missing: {name: kernel.none, value: {not: "1"}}
mount:
  /mnt/disk: {exists: true, opts: [rw, noexec], vfs-opts: [size=1024k], source: disk, filesystem: tmpfs, usage: 25}
  fail_mount: {mountpoint: /mnt/bin, exists: true}
interface:
  lo: {exists: true, addrs: [127.0.0.1/8], mtu: 65536}
  fail_interface: {name: eth9, exists: true}
addr:
  tcp://web.test:8080: {reachable: true, local-address: 127.0.0.2, timeout: 60000}
  tcp://127.0.0.1:9: {reachable: false}
  fail_addr: {address: "127.0.0.1:9", reachable: true}
dns:
  web.test: {resolvable: true, addrs: [127.0.0.1]}
  db: {resolvable: true, addrs: {consist-of: [127.0.0.1, "2001:db8::1:0:0:1"]}, timeout: 60000}
  none.test: {resolvable: false, timeout: 60000}
{{- range $name, $records := .Vars.records}}
  {{$name}}: {resolvable: true, server: 127.0.0.1, addrs: {{toJson $records}}, timeout: 60000}
{{- end}}
  fail_dns: {resolve: none.test, resolvable: true, server: "127.0.0.1:53", timeout: 60000}
http:
  http://web.test:8080/moved: {status: 200, headers: ["X-Served-By: test"], body: [GET /echo], timeout: 60000}
  stays: {url: "http://127.0.0.1:8080/moved", status: 302, no-follow-redirects: true, timeout: 60000}
  post: {url: "http://127.0.0.1:8080/", method: POST, request-body: data, request-headers: ["X-Tag: a"], username: ann, password: x,
         status: 200, body: [body data, tag a, Basic YW5uOng=], timeout: 60000}
  fail_status: {url: "http://127.0.0.1:8080/missing", status: 200, body: [x], timeout: 60000}
  fail_refused: {url: "http://127.0.0.1:9/", status: {not: 200}}
"""
# Each row has the content, a matcher that it satisfies, and one that it does not.
MATCHERS = [
    ("42", "'42'", "'042'"), ("'42'", "42.0", "43"), ("0644", "420", "644"), ("yes", "'yes'", "true"), ("1.5", "'1.5'", "{ge: 2}"),
    ("' 7 '", "{and: [{gt: 6}, {le: 7}]}", "{and: [{gt: 6}, {lt: 7}]}"), ("word", "{not: other}", "{not: {gt: 1}}"),
    ("word", "{or: [x, {have-prefix: wo}]}", "{or: [x, {have-suffix: wo}]}"), ("word", "{contain-substring: or}", "{have-len: 3}"),
    ('"a\\nb\\n"', "{match-regexp: '(?m)^b$'}", "{match-regexp: '^b$'}"), ('"a\\nb"', "{contain-element: b}", "[b]"),
    ('"a\\nb"', "{have-patterns: [a, '!c', '\\b']}", "{have-patterns: ['!/^b/']}"), ("[a, b]", "[b, a]", "[a, a]"),
    ("a.b-c", r"{match-regexp: '^*[\w-.]{5}'}", r"{match-regexp: '^[\d-.]'}"),
    ("[ab, ac]", "{consist-of: [{have-prefix: a}, ab]}", "{consist-of: [ab]}"), ("[a, b]", "{equal: [a, b]}", "{equal: [b, a]}"),
    ("[x, 5]", "{contain-element: {gt: 4}}", "{contain-elements: [x, 6]}"), ("{a: 1}", "{have-key: a}", "{have-key: {have-prefix: b}}"),
    ("1.2.3", "{semver-constraint: '>5.0.0 || >= 1.2.3 !=1.5.0'}", "{semver-constraint: '<1.2.3'}"),
    ("1.0.0-rc.2", "{semver-constraint: '>1.0.0-rc.1 <1.0.0-rc.10 <1.0.0'}", "{semver-constraint: '>=1.0.0'}"),
    ("[1.2.0, 1.9.9]", "{semver-constraint: 1.x}", "{semver-constraint: 1.2.x}"), ("'1.2'", "'1.2'", "{not: {semver-constraint: '>2.0.0'}}"),
    ("""'{"a": {"b.c": 1}, "l": [{"n": "x", "v": 1}, {"n": "y", "v": 5}]}'""",
     r"""{gjson: {'a.b\.c': 1, 'l.#': 2, l.1.n: "y", 'l.#.n': [x], 'l.#(v>2).n': "y", 'l.#(n=="x")#|#': 1, '@this': {have-key: a}}}""",
     "{gjson: {none: {not: x}}}"),
    ("{{.Vars.big}}", "1000000", "1"), ("{{.Vars.inline | toUpper | repeat 2}}", "GIVENGIVEN", "x"),
    ('{{getEnv "UNSET" "other"}}{{.Env.PATH | regexMatch "mnt"}}', "othertrue", "x"),
    ("{{range mkSlice 1 2}}x{{.}}{{end}}", "x1x2", "x"),
    ('{{get (readFile "/etc/app.conf" | findStringSubmatch `= (?P<n>\\d+)`) "n"}}', "80", "81"),
]
RECORDS = {"MX:db.test": ["10 mail.db.test."], "NS:db.test": ["ns.test."], "TXT:db.test": ["hello"], "CAA:db.test": ["0 issue ca.test"],
           "CNAME:www.test": ["db.test."], "SRV:_pg._tcp.test": ["1 2 5432 db.test."], "PTR:127.0.0.1": ["db.test."],
           "A:db.test": ["127.0.0.1"]}


def prepare(host):
    """Sets the host up, and writes /mnt/goss.yaml."""
    content = "port = 80\n"
    os.chown(host.write("/etc/app.conf", content, 0o640), 1000, 4)
    host.path("/etc/link").symlink_to("app.conf")
    host.write("/mnt/ann/note", "hello\n")
    host.write("/etc/resolv.conf", "nameserver 127.0.0.1\nsearch test\n")
    host.write("/etc/init.d/web", "#!/bin/sh\nexit 0\n", 0o755)
    host.write("/etc/init.d/idle", "#!/bin/sh\nexit 3\n", 0o755)
    host.write("/etc/rc2.d/S01web", "")
    host.setup = (f"{checked_servers.start()}\nmkdir -p disk; mount -t tmpfs -o noexec,size=1m disk disk\n"
                  "head -c 262144 /dev/zero >disk/quarter")
    host.write("/mnt/vars.yaml", f"big: 1000000\ninline: replaced\nrecords: {RECORDS}\n")
    host.write("/mnt/goss.yaml", SYSTEM % {name: hashlib.new(name, content.encode()).hexdigest() for name in ("md5", "sha256")})
    host.write("/mnt/parts/a.yaml", "file:\n  replaced: {path: /etc/none, exists: false}\n")
    host.write("/mnt/parts/b.yaml", "matching:\n" + "".join(
        f"  {verdict}{i}:\n    content: {content}\n    matches: {matcher}\n"
        for i, (content, *matchers) in enumerate(MATCHERS) for verdict, matcher in zip(("pass", "fail"), matchers)))


def verdicts(controls):
    """Returns the status of each result by its type, key and attribute. Goss's report has no dashes in the first and last."""
    return {(control["id"].split(":")[0].replace("-", ""), control["id"].split(":", 1)[1], result["code_desc"].split()[-1].replace("-", "")):
            result["status"]
            for control in controls for result in control["results"]}
