"""The resources for certificates, networks and other programs. openssl, nft and df are real, and the others are mocks."""
import json
import re
import shutil

import pytest

from harness.checked_host import AS_ANN, host  # noqa: F401

CERTIFICATE = ("openssl req -x509 -newkey rsa:1024 -nodes -keyout a.key -out a.pem -days 10 -config /dev/null -utf8 "
               f"-subj '/O=Büro, A/CN=web.test' -set_serial {2**100} -addext subjectAltName=DNS:web.test,IP:127.0.0.1 "
               "-addext keyUsage=critical,digitalSignature")


def need(*programs):
    for name in programs:
        if not shutil.which(name, path="/usr/sbin:/usr/bin"):
            pytest.skip(f"no {name}")


def listening(port):
    return f"until ss -Hltn sport = {port} | grep -q .; do kill -0 $!; sleep 0.02; done\n"


@pytest.mark.slow
def test_certificates_and_keys_agree_with_openssl(host):
    need("openssl")
    fingerprint = host.output(f"""set -e; {CERTIFICATE}; cat a.key a.pem >both.pem; openssl x509 -in a.pem -outform DER -out a.der
        openssl pkey -in a.key -pubout -out a.pub; openssl pkey -in a.key -aes128 -passout pass:hunter2 -out locked.key
        openssl genpkey -algorithm ed25519 -out other.key; openssl genpkey -genparam -algorithm DH -pkeyopt group:ffdhe2048 -out dh.pem
        sha1sum a.der""").split()[0]
    host.holds(f"""
        x509_certificate('/mnt/a.pem') | be_valid
        x509_certificate('/mnt/a.pem') | subject.O | eq 'Büro, A'
        x509_certificate('/mnt/a.der') | issuer_dn | eq '/O=Büro, A/CN=web.test'
        x509_certificate('/mnt/both.pem') | fingerprint | eq '{fingerprint}'
        x509_certificate(content: file('/mnt/a.pem').content) | key_length | eq 1024
        x509_certificate('/mnt/a.pem') | serial | eq '{2**100}'
        x509_certificate('/mnt/a.pem') | validity_in_days | be_between(9.9, 10)
        x509_certificate('/mnt/a.pem') | signature_algorithm | eq 'sha256WithRSAEncryption'
        x509_certificate('/mnt/a.pem') | subject_alt_names | eq ['DNS:web.test', 'IP Address:127.0.0.1']
        x509_certificate('/mnt/a.pem') | extensions.keyUsage | eq ['critical', 'Digital Signature']
        x509_certificate('/mnt/a.pem') | have_purpose 'SSL server CA : No'
        key_rsa('/mnt/locked.key', 'hunter2') | key_length | eq 1024
        key_rsa('/mnt/a.key') | be_private
        key_rsa('/mnt/a.pub') | not be_private
        x509_private_key('/mnt/locked.key') | be_encrypted
        x509_private_key('/mnt/a.key') | not be_encrypted
        x509_private_key('/mnt/a.key') | be_valid
        x509_private_key('/mnt/a.key') | have_matching_certificate '/mnt/a.pem'
        x509_private_key('/mnt/other.key') | not have_matching_certificate '/mnt/a.pem'
        dh_params('/mnt/dh.pem') | be_valid
        dh_params('/mnt/dh.pem') | prime_length | eq 2048
        dh_params('/mnt/dh.pem') | generator | eq 2
    """)
    host.cannot_know("key_rsa('/mnt/locked.key', 'wrong') | be_private", "passphrase")
    host.cannot_know("x509_private_key('/mnt/a.key') | be_valid", "Permission denied", prefix=AS_ANN)
    assert "hunter2" not in str(host.results("key_rsa('/mnt/locked.key', 'hunter2') | be_private")[0][1:])


def test_ssl_finds_what_a_server_accepts(host):
    need("openssl")
    listing = host.output(f"{CERTIFICATE}; openssl ciphers -V -stdname 'ALL:eNULL:!PSK:!SRP:@SECLEVEL=0'")
    suites = [[name, int(high + low, 16)] for high, low, name in re.findall(r"0x(..),0x(..) - (\w+)", listing)]
    assert len(suites) > 50
    host.write("/mnt/suites.json", json.dumps(suites))
    for port, flags in (443, "-no_tls1_3 -servername a -cert2 a.pem -key2 a.key"), (444, "-tls1_3"):
        host.setup += (f"openssl s_server -www -accept 127.0.0.1:{port} -cert a.pem -key a.key {flags} "
                       f"-cipher ECDHE-RSA-AES128-SHA:NULL-MD5:@SECLEVEL=0 >/dev/null 2>&1 &\n{listening(port)}")
    host.holds("""
        json('/mnt/suites.json').params - ssl.raw_data.map { _1.values_at(:cipher, :number) } | be_empty
        ssl.handshake.select { _2['success'] }.keys.sort | eq %w[tls1.0 tls1.1 tls1.2]
        ssl(port: 444).handshake.select { _2['success'] }.keys | eq %w[tls1.3]
        ssl.ciphers(/NULL/) | be_enabled
        ssl.ciphers(/ECDHE/).protocols('tls1.2') | be_enabled
        ssl.ciphers(/rc4/i) | not be_enabled
        ssl(port: 1) | not be_enabled
        host('web.test', port: 443, protocol: 'tcp') | be_reachable
    """)
    host.setup += "kill -STOP $!"
    host.cannot_know("ssl(port: 444, timeout: 0.05) | be_enabled", "timed out")


def test_interfaces_routes_and_hosts(host):
    host.setup = """mount -t sysfs none /sys; ip link add br0 type bridge; ip link add name a type veth peer name b
        ip link set dev b master br0 up; ip addr add 10.1.0.2/20 dev a; ip link set dev a up; ip route add default via 10.1.0.1
        until ip link show dev a | grep -q 'state UP'; do sleep 0.02; done"""
    host.holds("""
        interface('a') | be_up
        interface('lo') | be_up
        interface('br0') | not be_up
        interface('none') | not exist
        interface('a') | speed | eq 10000
        interface('lo') | speed | be_nil
        interface('a') | ipv4_addresses_netmask | eq ['10.1.0.2/255.255.240.0']
        interfaces | ipv4_address | eq '10.1.0.2'
        bridge('br0') | have_interface 'b'
        bridge('a') | not exist
        bond('a') | not exist
        routing_table | have_entry(destination: '10.1.0.0', gateway: '0.0.0.0', interface: 'a')
        routing_table | not have_entry(destination: '10.1.0.0/24')
        default_gateway | ipaddress | eq '10.1.0.1'
        host('web.test') | ipaddress | eq ['127.0.0.1']
        host('web.test', port: 1) | not be_reachable
        host('web.test', port: 1, protocol: 'udp') | not be_reachable
    """)
    host.cannot_know("host('other.test') | be_resolvable", "127.0.0.1")
    host.cannot_know("""
        interface('lo') | exist
        bridge('br0') | exist
        host('127.0.0.1', port: 1) | be_reachable
        ssl | be_enabled
        selinux | be_disabled
        filesystem('/') | size_kb | eq 1
        sys_info | hostname | eq 'a'
        gem('a') | be_installed
    """, "", flags=f"--target dir://{host.dir}")


def test_nftables(host):
    need("nft")
    host.write("/mnt/rules", 'table inet t {\nset s { type ipv4_addr; flags interval; elements = { 10.0.0.0/8, 11.0.0.1, 12.0.0.1 }; }\n'
                             'chain c { type filter hook input priority 0; policy drop; tcp dport 22 accept comment "a"; }\n}\n')
    if host.run("nft -f rules").returncode:
        pytest.skip("the kernel has no nftables")
    host.setup = "nft -f rules"
    host.holds("""
        nftables(family: 'inet', table: 't', chain: 'c') | policy | eq 'drop'
        nftables(family: 'inet', table: 't', chain: 'c') | not have_rule 'tcp dport 22 accept'
        nftables(family: 'inet', table: 't', chain: 'c', ignore_comments: true) | have_rule 'tcp dport 22 accept'
        nftables(family: 'inet', table: 't', set: 's') | flags | eq ['interval']
        nftables(family: 'inet', table: 't', set: 's') | have_element '12.0.0.1'
    """)
    host.cannot_know("nftables(family: 'inet', table: 't', chain: 'none') | have_rule 'accept'", "exited with status")


def test_facts_of_the_system(host):
    host.setup = """mkdir -p disk; mount -t tmpfs -o size=4m none disk; head -c 1M /dev/zero >disk/a
        mount -t tmpfs none /sys/fs; mkdir /sys/fs/selinux; printf 0 >/sys/fs/selinux/enforce"""
    host.path("/etc/localtime").symlink_to("/usr/share/zoneinfo/Asia/Tokyo")
    host.write("/etc/selinux/config", "# SELINUXTYPE=mls\nSELINUXTYPE=targeted\n")
    host.write("/etc/crontabs/ann", "# 1 * * * * old\n5\t* * * * job\n")
    host.mock("semodule", "echo '100 abrt   pp'; echo '100 zebra  pp  disabled'")
    host.mock("semanage", "echo 'ftp_home  (on   ,  off)  Allow (some), or all'")
    host.mock("sysctl", "echo 'a.b = 1'; echo 'a.c = cubic'")
    host.mock("sv", "echo 'down: web: 1s, normally up; run: log: (pid 1) 9s'")
    size, free = host.output("df -k --output=size,avail disk").split()[2:]
    host.holds(f"""
        filesystem('/mnt/disk/a') | have_attributes(size_kb: {size}, free_kb: {free}, percent_free: 75, type: 'tmpfs')
        sys_info | hostname | eq '{host.output("uname -n").strip()}'
        timezone | identifier | eq 'Asia/Tokyo'
        selinux | have_attributes(permissive?: true, enforcing?: false, disabled?: false, policy: 'targeted')
        selinux.modules.where(name: 'abrt') | be_enabled
        selinux.modules.where(name: 'zebra') | not be_enabled
        selinux.booleans.where(name: 'ftp_home') | be_on
        kernel_parameters.where(parameter: /^a/) | values | eq [1, 'cubic']
        cron('ann') | have_entry '5 * * * * job'
        cron('ann') | not have_entry '1 * * * * old'
        runit_service('web') | have_attributes(installed?: true, enabled?: true, running?: false)
    """)
    host.cannot_know("selinux.booleans.where(name: 'misspelt') | be_on", "No SELinux booleans")


def test_a_program_that_fails_is_no_pass(host):
    mocks = {
        "gem": "echo 'json-x (9)'; echo 'json (2.7.0 x86_64-linux, default: 2.6.1)'",
        "pip": """echo '[{"name": "Ruamel.Yaml", "version": "0.17"}]'""",
        "npm": """echo '{"dependencies": {"@a/b": {"version": "1.0.0"}}}'""",
        "php": """echo Warning; echo '["30", "0"]'""",
        "nginx": "printf 'nginx version: nginx/1.22.1\\nconfigure arguments: --with-http_ssl_module --lock-path=/a' >&2",
        "docker": """case $1 in
            ps) echo '{"ID": "1", "Names": "b/link,a", "Status": "Up 1 hour"}'; echo '{"ID": "2", "Names": "b", "Status": "Exited"}';;
            plugin) echo '{"Name": "r:5000/ssh:2", "Enabled": true}';;
            service) echo '{"Name": "web", "Image": "r:5000/web:3"}';;
            *) echo '{"Config": {"User": "ann", "Env": ["A=hunter2"]}}';; esac""",
        "sqlplus": """grep -q '^CONNECT a/"hunter2"@localhost:1521/db$' &&
            printf 'stead-begin\\n\\n"NAME","N"\\n"a,b",1\\n"c",stead-null\\nstead-end\\n'""",
    }
    query = "oracledb_session(user: 'a', password: 'hunter2', service: 'db').query('select')"
    claims = f"""
        gem('json') | versions | eq %w[2.7.0 2.6.1]
        gem('js') | not be_installed
        pip('ruamel-yaml') | version | eq '0.17'
        npm('@a/b') | version | eq '1.0.0'
        php_config('max_execution_time') | value | eq 30
        nginx('nginx') | have_attributes(version: '1.22.1', modules: ['http_ssl'], lock_path: '/a')
        docker.containers.running? | names | eq ['a']
        docker.containers.where(names: 'b') | not be_running
        docker | info.Config.User | eq 'ann'
        docker_plugin('r:5000/ssh') | have_attributes(enabled?: true, version: '2')
        docker_service('web') | have_attributes(repo: 'r:5000/web', tag: '3')
        {query} | rows | eq [{{ 'name' => 'a,b', 'n' => '1' }}, {{ 'name' => 'c', 'n' => nil }}]
    """
    for name, script in mocks.items():
        host.mock(name, script)
    secret = f"docker.object('1') | ['Config', 'User'] | eq 'ann'\n{query}.row(0).column('NAME') | value | eq 'a,b'"
    host.holds(claims + secret)
    assert "hunter2" not in str([results for _, *results in host.results(secret)])
    for name in mocks:
        host.mock(name, "echo broken >&2; exit 1")
    host.cannot_know(claims, "broken")
    host.mock("sqlplus", "printf 'stead-begin\\nSP2-0640: hunter2\\nstead-end\\n'")
    host.cannot_know(f"{query} | be_empty", "SP2-0640: REDACTED")
