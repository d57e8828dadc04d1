"""The resources for servers' configuration files and other documents. They need only files, so the target is an image."""
import pytest

from harness.checked_host import AS_ANN, host  # noqa: F401

FILES = {
    "/etc/nginx/nginx.conf": """user www-data; # a comment with { and "
        http { ssl_protocols TLSv1 TLSv1.2; log_format main '$a "b;"'
          ''; include conf.d/*.conf; include sites/*; map $a $b { '' close; 10.0.0.1 1; } upstream up { ip_hash; server a:1; } }""",
    "/etc/nginx/sites/a": """server { listen 80 default_server; server_name a.test; include snippets/b;
          location ~ \\.php$ { if ($a = "}") { return 301 /${b}c#d; } location /inner { autoindex on; } }
          location /lua { content_by_lua_block { t = {1}
            print("}") } } }""",
    "/etc/nginx/snippets/b": "listen [::]:80;\n",
    "/etc/apache2/apache2.conf": 'Define D conf\nListen 80\nInclude ${D}.d\nIncludeOptional none.conf\nServerTokens "Prod"\n'
                                 '# Listen 1\n<Directory />\n Options -Indexes \\\n-ExecCGI\n</Directory>\nHeader set A "#b"\n',
    "/etc/apache2/conf.d/deep/a": "listen 443\n",
    "/etc/mysql/my.cnf": '[mysqld]\nlocal-infile = 0\n!includedir /etc/mysql/conf.d/\nport=1 # one\nskip-networking\n'
                         '[client]\n; user = a\npassword = "hunter#2"\n',
    "/etc/mysql/conf.d/a.cnf": "[mysqld]\nloose_local_infile = 1\nport = 2\n[other]\n",
    "/etc/mysql/conf.d/b.old": "[mysqld]\nuser = root\n",
    "/etc/postgresql/15/main/postgresql.conf": "data_directory = '/mnt/data'\nssl = on\ninclude_dir 'conf.d'\nPort 5433 # b\n"
                                               "include_if_exists = 'none'\nlog_line_prefix = '%m # ''a'' '\n",
    "/etc/postgresql/15/main/conf.d/a.conf": "port = 1\npgaudit.log = 'ddl'\n",
    "/etc/postgresql/15/main/pg_ident.conf": 'web "a b" app # c\ninclude more\n',
    "/etc/postgresql/15/main/more": "admin root postgres\n",
    "/mnt/data/postgresql.auto.conf": "ssl = 'off'\n",
    "/etc/postfix/main.cf": "relay = permit_mynetworks,\n# a\n\n  reject\nbanner = a # b\nrelayhost =\n",
    "/etc/aliases": "Root: ann,\n  :include:/etc/list\n",
    "/etc/list": "bob\n",
    "/etc/hosts": "127.0.0.1 localhost web.test # old\n",
    "/etc/hosts.allow": "sshd ftpd: [::1], \\\n 10. EXCEPT 10.0.0.1 : allow\n",
    "/etc/hosts.deny": "ALL:ALL\n",
    "/etc/aide.conf": "@@define TOP /srv\nALL=R+acl+sha512\nLESS = ALL-md5\n@@{TOP}/a/ f,d LESS # b\n!/tmp\n@@ifndef TOP\n/no p\n@@else\n"
                      "@@include /etc/aide.d ^a$\n@@endif\n",
    "/etc/aide.d/a": "/bin p + acl\n",
    "/etc/aide.d/a~": "/old p\n",
    "/etc/mongod.conf": "net:\n  ipv6: false\n",
    "/etc/a.toml": "[[servers]]\nport = 389\n",
    "/etc/a.csv": 'name,size\n"a,""b""\nc",1.5\n,2\n',
    "/etc/a.xml": '<app xmlns="urn:a" xmlns:x="urn:x"><port tls="a&amp;b">80</port><!-- <port/> --><port tls=""/>\n'
                  '<x:user><name><![CDATA[<ann>]]></name></x:user></app>',
}


def as_image(host):
    return {"flags": f"--target dir://{host.dir}"}


@pytest.mark.parametrize("saved", [str, lambda text: "\ufeff" + text.replace("\n", "\r\n")], ids=["plain", "bom-crlf"])
def test_files_are_read_as_their_programs_read_them(host, saved):
    for path, text in FILES.items():
        host.write(path, saved(text))
    host.holds(r"""
        nginx_conf | user | eq ['www-data']
        nginx_conf.params['http'][0]['log_format'] | eq [['main', '$a "b;"', '']]
        nginx_conf | contents.size | eq 3
        nginx_conf.http.entries[0] | ssl_protocols | eq %w[TLSv1 TLSv1.2]
        nginx_conf.servers.map(&:listen) | eq [%w[80 default_server [::]:80]]
        nginx_conf.servers[0] | add_header | not include 'a'
        nginx_conf.locations.map(&:params) | include('_' => ['/inner'], 'autoindex' => [['on']])
        nginx_conf.locations[0].params['if'][0]['return'] | eq [['301', '/${b}c#d']]
        nginx_conf('/etc/nginx/sites/a') | locations.size | eq 3
        apache | user | eq 'www-data'
        apache_conf | Listen | eq %w[80 443]
        apache_conf | servertokens | eq ['Prod']
        apache_conf.params['OPTIONS'] | eq ['-Indexes -ExecCGI']
        apache_conf | Header | eq ['set A "#b"']
        apache_conf | LoadModule | not cmp 'a'
        apache_conf | content | not match(/Listen 1/)
        mysql_conf.params('mysqld') | local-infile | eq '1'
        mysql_conf.params('none') | old_passwords | not cmp 1
        mysql_conf.params.mysqld['user'] | be_nil
        mysql_conf | mysqld.port | eq '1'
        mysql_conf | ['mysqld', 'skip_networking'] | eq ''
        mysql_conf.params('client').to_a | eq [['password', 'hunter#2']]
        mysql_conf.params('client').to_s | not match(/hunter/)
        postgres_conf | port | eq '5433'
        postgres_conf | ssl | eq 'off'
        postgres_conf | log_line_prefix | eq "%m # 'a' "
        postgres_conf | ['pgaudit.log'] | eq 'ddl'
        postgres_ident_conf | system_username | eq ['a b', 'root']
        postfix_conf | relay | eq 'permit_mynetworks, reject'
        postfix_conf | banner | eq 'a # b'
        postfix_conf | relayhost | eq ''
        mail_alias('root') | be_aliased_to 'bob'
        etc_hosts.where { ip_address == '127.0.0.1' } | all_host_names | eq [%w[localhost web.test]]
        etc_hosts_allow.where { daemon == 'ftpd' } | client_list | eq [['[::1]', '10. EXCEPT 10.0.0.1']]
        etc_hosts_allow | options | eq [['allow']] * 2
        etc_hosts_deny | client_list | eq [['ALL']]
        aide_conf | selection_lines | eq %w[/srv/a !/tmp /bin]
        aide_conf | rules | eq [%w[p i l n u g s m c acl sha512], [], %w[p acl]]
        [aide_conf.all_have_rule('acl'), aide_conf.all_have_rule('sha512')] | eq [true, false]
        mongodb_conf | ['net', 'ipv6'] | eq false
        toml('/etc/a.toml') | ['servers', 0, 'port'] | eq 389
        csv('/etc/a.csv') | name | cmp(/\Aa,"b"\r?\nc\z/)
        csv('/etc/a.csv', false) | params.last | eq [nil, 2]
        xml('/etc/a.xml') | app/port | eq ['80', nil]
        xml('/etc/a.xml') | ['//port/@tls'] | eq ['a&b', '']
        xml('/etc/a.xml') | ['//x:user/name'] | eq ['<ann>']
        xml('/etc/a.xml')['count(//port)'] | eql [2]
        xml('/etc/a.xml') | ['boolean(//none)'] | eq [false]
        REXML::Document.new('<a><b/><b c="1"><d>2</d></b></a>').root.elements[2].elements['d/text()'].to_s | eq '2'
        REXML::XPath.first(REXML::Document.new('<a><b c="1"/></a>'), '//b').attributes | eq('c' => '1')
    """, **as_image(host))


def test_a_negation_also_holds_for_what_applies_without_the_setting(host):
    for path, text in FILES.items():
        host.write(path, text)
    host.expect("nginx_conf.servers[0] | ssl_protocols | include 'TLSv1'", ["failed", "failed"])
    host.expect("""
        nginx_conf.servers[0] | server_tokens | cmp 'on'
        apache_conf | TraceEnable | cmp 'on'
        mysql_conf | mysqld.symbolic_links | cmp 1
        postgres_conf | log_connections | eq 'off'
        postfix_conf | inet_interfaces | eq 'all'
        mongodb_conf | ['net', 'port'] | eq 27017
    """, ["failed", "error"])


def test_a_broken_file_is_an_error_that_quotes_no_value(host):
    cases = [
        ("nginx_conf", "a hunter2", "lacks its ';'"), ("nginx_conf", "a {", "lacks its '}'"), ("nginx_conf", "}", "closes no block"),
        ("nginx_conf", "a 'hunter2;", "not closed"), ("nginx_conf", "a{" * 99, "too deeply"), ("nginx_conf", "include SELF;", "too deeply"),
        ("nginx_conf", "include none;", "does not exist"), ("nginx_conf", "include private/*;", "Permission denied"),
        ("apache_conf", "IncludeOptional ${A}/*", "no Define"), ("apache_conf", "IncludeOptional private", "Permission denied"),
        ("apache_conf", "L\0i\0", "not text"), ("mysql_conf", "password=hunter2", "first group"),
        ("mysql_conf", "!includedir /none", "No such file"), ("postgres_conf", "a = 'hunter2", "one value"),
        ("postfix_conf", "hunter2", "no '='"), ("etc_hosts_allow", "sshd", "no clients"), ("postgres_ident_conf", "a b", "three fields"),
        ("aide_conf", "@@x_include /bin/true", "does not run"), ("aide_conf", "@@ifhost a", "only conditions"),
        ("toml", "a = hunter2", "line 1"), ("csv", 'a\n"hunter2', "Illegal quoting"), ("xml", "<a>hunter2", "line 1"),
        ("xml", '<!DOCTYPE a [<!ENTITY b SYSTEM "/etc/hosts">]><a>&b;</a>', "entities"), ("x509_certificate", "hunter2", "not a cert"),
    ]
    host.write("/etc/private/a", "").parent.chmod(0o700)
    for i, (_, text, _) in enumerate(cases):
        host.write(f"/etc/{i}", text.replace("SELF", str(i)))
    found = host.results("\n".join(f"{case[0]}('/etc/{i}') | params | be_empty" for i, case in enumerate(cases)), prefix=AS_ANN)
    for case, (_, *results) in zip(cases, found, strict=True):
        assert all("exception" in result and case[2] in result["message"] for result in results), (case, results)
    assert "hunter2" not in str(found)
    host.cannot_know("xml(content: '<a/>') | ['a['] | be_empty", "XPath is invalid")
    host.cannot_know("csv(content: 'a') | b | be_empty", "no column")


def test_missing_files_and_other_systems_are_skipped(host):
    host.skips("""
        nginx_conf | servers | be_empty
        nginx('/none') | version | eq '1'
        apache_conf | Listen | be_nil
        aide_conf.where { selection_line == '/' } | exist
        x509_certificate('/none') | be_valid
        powershell('dir') | stdout | eq ''
    """, "Can't find")
    host.skips("""
        registry_key('HKLM') | exist
        wmi(class: 'a') | name | eq 'a'
        security_policy | LockoutDuration | eq 1
    """, "not supported on platform debian")
