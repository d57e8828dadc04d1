"""Facts that a compilation misses, modules' external facts, the names of nodes, and the isolation of compilations."""
import json
import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from harness.apply import Apply, needs_puppet
from harness.ring import program

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="a chroot needs root")
MODULES = "--modulepath modules"
MARK = "file { '/mark': content => '' }"
ROLES = "node %s { file { '/role': content => 'own' } }\nnode default { file { '/role': content => 'default' } }\n"
BY_CERTNAME = "version: 5\nhierarchy: [{name: node, path: 'nodes/%{trusted.certname}.yaml'}, {name: all, path: common.yaml}]"


def make_root(apply: Apply, name: str = "web1") -> Path:
    apply.write(f"{name}/etc/passwd", "root:x:0:0::/:/bin/sh\n")
    apply.write(f"{name}/etc/group", "root:x:0:\n")
    top: Path = apply.write(f"{name}/etc/os-release", "ID=debian\nVERSION_ID=12\n").parent.parent
    for directory in "bin", "dev", "proc", "tmp":
        (top / directory).mkdir()
    for tool in "sh", "mktemp", "cat", "chmod", "rm":
        (top / "bin" / tool).symlink_to("busybox")
    shutil.copy("/bin/busybox", top / "bin")
    return top


@pytest.fixture
def root(apply: Apply) -> Path:
    return make_root(apply)


def define_facts(apply: Apply, *names: str) -> None:
    apply.write("modules/own/lib/facter/own.rb", "".join(f"Facter.add(:{name}) {{ setcode {{ 1 }} }}\n" for name in names))


def refused(output: str) -> set[str]:
    """The facts that a refusal tells the user to give or to accept."""
    return set(re.findall(r"absence with --absent-facts (\S+)", output)[0].split(","))


def on_web1(apply: Apply, *arguments: str, status: int) -> str:
    """Runs stead-apply on a machine whose full name is Web1.Example.com."""
    apply.write("hosts", "127.0.1.1 Web1.Example.com Web1\n")
    script = 'mount --bind hosts /etc/hosts && hostname Web1 && exec "$@"'
    result = subprocess.run(["unshare", "--mount", "--uts", "sh", "-c", script, "sh", program("stead-apply"), *arguments], cwd=apply.dir,
                            env=apply.env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=300)
    assert result.returncode == status, result.stdout
    return result.stdout


def test_this_machine_has_its_full_name(apply: Apply) -> None:
    assert json.loads(on_web1(apply, "--print-facts", status=0))["clientcert"] == "web1.example.com"


def test_hardware_and_addresses_are_gathered(apply: Apply) -> None:
    script = 'ip link set lo up && ip address add 2001:db8:0:1234::5/56 dev lo && exec "$0" --print-facts'
    facts = json.loads(subprocess.check_output(["unshare", "--net", "sh", "-c", script, program("stead-apply")], env=apply.env))
    assert {"address": "2001:db8:0:1234::5", "netmask": "ffff:ffff:ffff:ff00::", "network": "2001:db8:0:1200::",
            "scope6": "global"} in facts["networking"]["interfaces"]["lo"]["bindings6"]
    assert facts["netmask_lo"] == "255.0.0.0"
    space = os.statvfs("/")
    assert facts["mountpoints"]["/"]["size_bytes"] == space.f_blocks * space.f_frsize
    disks = {path.parent.name: int((path.parent / "size").read_text()) * 512 for path in Path("/sys/block").glob("*/device")}
    assert {name: disk["size_bytes"] for name, disk in facts.get("disks", {}).items()} == disks


def test_the_legacy_list_of_interfaces_is_sorted(apply: Apply) -> None:
    script = 'ip link add b0 type veth peer name a0 && exec "$0" --print-facts'
    facts = json.loads(subprocess.check_output(["unshare", "--net", "sh", "-c", script, program("stead-apply")], env=apply.env))
    assert [name for name in facts["interfaces"].split(",") if name in ("a0", "b0", "lo")] == ["a0", "b0", "lo"]


def test_easyrsa_is_known_from_its_package(apply: Apply, root: Path) -> None:
    (root / "bin/apt-get").symlink_to("busybox")
    for package, expected in ("other", None), ("easy-rsa", "3.0"):
        apply.write("web1/var/lib/dpkg/status", f"Package: {package}\nStatus: install ok installed\nVersion: 3.1.0-1\n")
        assert json.loads(apply.run("--print-facts", "-t", "dir://web1", status=0)).get("easyrsa") == expected


@pytest.mark.parametrize("name, text, expected", [
    ("a.txt", "rack=r1\n", "r1"), ("a.yaml", "---\nrack: r1\n", "r1"), ("a.json", '{"rack": "r1"}\n', "r1"),
    ("a.yaml", "# Nothing yet.\n", None), ("a.json", "", None)])
def test_external_facts_with_a_byte_order_mark_and_crlf(apply: Apply, root: Path, name: str, text: str, expected: str | None) -> None:
    saved = apply.write(f"web1/etc/facter/facts.d/{name}", "\ufeff" + text.replace("\n", "\r\n"))
    assert json.loads(apply.run("--print-facts", "-t", "dir://web1", status=0)).get("rack") == expected
    saved.rename(root / "printed")
    apply.write("web1/etc/facter/facts.d/a.sh", "#!/bin/sh\ncat /printed\n").chmod(0o755)
    assert json.loads(apply.run("--print-facts", "-t", "dir://web1", status=0)).get("rack") == expected


@needs_puppet
@pytest.mark.slow
def test_a_function_requires_the_library_of_another_module(apply: Apply, root: Path) -> None:
    apply.write("modules/helpers/lib/puppet_x/helpers/word.rb", "module Word; TEXT = 'shared'; end")
    apply.write("modules/own/lib/puppet/functions/own/word.rb",
                "require 'puppet_x/helpers/word'\nPuppet::Functions.create_function(:'own::word') { def word = Word::TEXT }")
    apply.manifest("file { '/a': content => own::word() }", f"-t dir://web1 {MODULES}")
    assert apply.read("web1/a") == "shared"


@pytest.mark.parametrize("value", ["a*b", "*", "a,*x"])
def test_a_star_only_ends_a_name(apply: Apply, value: str) -> None:
    assert "--absent-facts" in apply.run("-e", "notice(1)", f"--absent-facts={value}", status=1)


@needs_puppet
@pytest.mark.slow
class TestMissedFacts:
    LOOKUPS = {
        "index": "$facts['index']", "several": "$facts['kernel', 'several']", "dug": "$facts.dig('dug', 'x')", "got": "$facts.get('got.x')",
        "by_getvar": "getvar('facts.by_getvar')", "top": "$::top", "bare": "$bare", "tested": "defined('$tested')",
        "tested_top": "defined('$::tested_top')", "inside": "'inside' in $facts", "old_api": "old_has_key($facts, 'old_api')",
        "ivar": "inline_template('<%= @ivar %>')", "scoped": "inline_template('<%= scope[\"scoped\"] %>')",
        "in_erb": "inline_template('<%= @facts.dig(\"in_erb\", \"x\") %>')", "in_epp": "inline_epp('<%= $facts[in_epp] %>')",
        "built": "inline_template('<%= instance_variable_get(\"@bu\" + \"ilt\") %>')", "asked": "own::ask()",
        "level": "lookup('word')", "in_data": "lookup('word')", "ssh.rsa.fingerprints": "$facts['ssh']['rsa']['fingerprints']",
        "networking.dhcp": "inline_template('<%= @networking[\"dhcp\"] %>')"}

    def test_each_way_to_look_up_a_fact_is_seen(self, apply: Apply, root: Path) -> None:
        define_facts(apply, "unused", *(name for name in self.LOOKUPS if "." not in name))
        apply.write("web1/etc/ssh/ssh_host_rsa_key.pub", "ssh-rsa AAAA\n")
        apply.write("modules/own/lib/puppet/functions/own/ask.rb",
                    "Puppet::Functions.create_function(:'own::ask') { def ask = Facter.value(:asked) }")
        apply.write("modules/own/lib/puppet/parser/functions/old_has_key.rb",
                    "Puppet::Parser::Functions.newfunction(:old_has_key, type: :rvalue) { |args| args[0].key?(args[1]) }")
        apply.write("hiera.yaml", "version: 5\nhierarchy: [{name: a, path: '%{facts.level}.yaml'}, {name: b, path: common.yaml}]")
        apply.write("data/common.yaml", "word: 'hunter2 %{::in_data}'")
        apply.write("puppet.conf", "strict = warning\nstrict_variables = false\n")
        text = "".join(f"$v{i} = {code}\n" for i, code in enumerate(self.LOOKUPS.values())) + MARK
        flags = f"-t dir://web1 {MODULES} --hiera_config hiera.yaml --config puppet.conf"
        output = apply.manifest(text, flags, status=1)
        assert refused(output) == set(self.LOOKUPS) and not (root / "mark").exists() and "hunter2" not in output
        assert f"index, from the module own, used in {apply.dir}/site.pp:1\n" in output
        assert "level, from the module own, used in Hiera's %{facts.level}\n" in output and "networking.dhcp, from Facter" in output
        apply.manifest(text, f"{flags} --absent-facts {','.join(refused(output))}")
        assert (root / "mark").exists()

    def test_a_value_or_an_accepted_family_lets_the_run_go_on(self, apply: Apply, root: Path) -> None:
        define_facts(apply, "site", "lvm_a", "lvm_b")
        apply.write("facts.yaml", "site: {name: north}")
        text = "file { '/a': content => \"${facts['site']['name']}${facts['site']['rack']}${facts['lvm_a']}${facts['lvm_b']}\" }"
        output = apply.manifest(text, f"-t dir://web1 {MODULES}", status=1)
        assert refused(output) == {"site"} and "Without them, compiling fails" in output
        apply.manifest(text, f"-t dir://web1 {MODULES} --facts facts.yaml --absent-facts lvm_*")
        assert apply.read("web1/a") == "north"

    def test_what_is_certainly_absent_refuses_nothing(self, apply: Apply, root: Path) -> None:
        define_facts(apply, "nginx_version", "parameter")
        apply.write("modules/own/lib/facter/other.rb", """
            Facter.add(:windir) do
              confine :osfamily => :windows
              setcode { 1 }
            end
            Facter.add('bsd') { confine(kernel: %w[FreeBSD OpenBSD]); setcode { 1 } }""")
        names = "nginx_version windir bsd nobodys ipaddress6 swapsize".split()
        apply.manifest(f"""{names}.each |$name| {{ notice($facts[$name]) }}
            class a($parameter = undef) {{ notice(inline_template('<%= @parameter %> <%# @windir %> root@parameter')) }}
            include a notice($facts['networking']['ip6']) {MARK}""", f"-t dir://web1 {MODULES}")

    def test_what_may_exist_is_refused(self, apply: Apply, root: Path) -> None:
        apply.write("web1/bin/nginx", "").chmod(0o755)
        define_facts(apply, "nginx_version", "domain")
        apply.write("modules/own/lib/facter/other.rb", """
            Facter.add(:linux) { confine kernel: :linux; setcode { 1 } }
            Facter.add(:either) { confine kernel: ['SunOS', 'Linux']; setcode { 1 } }
            Facter.add(:sometimes) { confine kernel: :windows if ENV['A']; setcode { 1 } }
            Facter.add(:variable) { confine kernel: kernels; setcode { 1 } }
            Facter.add(:pattern) { confine kernel: /nux/; setcode { 1 } }
            ::Facter.add 'Upper' do setcode { 1 } end
            groups.each { |group| Facter.add("vg_#{group}_size".to_sym) { setcode { 1 } } }""")
        names = "nginx_version domain linux either sometimes variable pattern upper vg_a_size".split()
        output = apply.manifest(f"{names + ['vg_a']}.each |$name| {{ notice($facts[$name]) }}", f"-t dir://web1 {MODULES}", status=1)
        assert refused(output) == set(names)

    def test_a_fact_that_a_module_overrides_is_unknown(self, apply: Apply, root: Path) -> None:
        apply.write("modules/own/lib/facter/own.rb", """
            Facter.add(:hostname) { has_weight 100; setcode { 1 } }
            Facter.add(:architecture, weight: 1) { setcode { 1 } }
            Facter.add(:kernelrelease) { setcode { 1 } }""")
        text, flags = "notice($facts['hostname'], $::architecture, $facts['kernelrelease'], '!')", f"-t dir://web1 {MODULES}"
        apply.write("puppet.conf", "strict = warning\nstrict_variables = false\n")
        assert refused(apply.manifest(text, f"{flags} --config puppet.conf", status=1)) == {"hostname", "architecture"}
        apply.write("facts.yaml", "{hostname: mine, architecture: z80}")
        assert "mine z80" in apply.manifest(text, f"{flags} --facts facts.yaml", status=0)

    def test_an_extension_of_the_certificate_gets_a_warning(self, apply: Apply, root: Path) -> None:
        apply.write("hiera.yaml", "version: 5\nhierarchy: [{name: role, path: '%{trusted.extensions.pp_role}.yaml'}]")
        text, flags = "notice(lookup('a', undef, undef, 1), $trusted['extensions']['pp_zone'])", "-t dir://web1 --hiera_config hiera.yaml"
        assert "undefined: trusted.extensions.pp_role, trusted.extensions.pp_zone." in apply.manifest(text, flags, status=0)
        assert "pp_role" not in apply.manifest(text, f"{flags} --absent-facts trusted.extensions", status=0)

    def test_a_computed_name_may_be_any_fact(self, apply: Apply, root: Path) -> None:
        apply.write("modules/own/lib/facter/own.rb", "settings.each { |name, value| Facter.add(name) { setcode { value } } }")
        output = apply.manifest("notice($facts['rack'], $facts['os']['none'], defined('$row'))", f"-t dir://web1 {MODULES}", status=1)
        assert refused(output) == {"rack"} and "These variables are undefined: row." in output

    def test_external_facts_of_modules(self, apply: Apply, root: Path) -> None:
        apply.write("modules/own/facts.d/a.yaml", "one: yaml\r\ntwo: yaml\r\nthree: yaml\r\n")
        apply.write("modules/own/facts.d/b.sh", "#!/bin/sh -e\n. /etc/os-release; cat; echo two=$ID$VERSION_ID\n").chmod(0o755)
        apply.write("modules/own/facts.d/c.sh", "#!/bin/sh\necho one=not-executable\n")
        apply.write("more/own/facts.d/d.txt", "one=shadowed")
        apply.write("web1/etc/facter/facts.d/a.txt", "three=target")
        text, flags = "file { '/a': content => \"$one $two $three${facts['four']}\" }", f"-t dir://web1 {MODULES}:more"
        apply.manifest(text, flags)
        assert apply.read("web1/a") == "yaml debian12 target" and not os.listdir(root / "tmp")
        apply.write("modules/own/facts.d/e.rb", "#!/usr/bin/ruby\nputs 'four=4'\n").chmod(0o755)
        output = apply.manifest(text, flags, status=1)
        assert refused(output) == {"four"} and "e.rb, which has failed" in output


@needs_puppet
@pytest.mark.slow
class TestNames:
    @pytest.mark.parametrize("definitions, settings, certname, matched", [
        (["'web1.example.com'", "'web1'"], "", "web1.example.com", "'web1.example.com'"),
        (["'web1'", "/example/"], "", "web1", "'web1'"),
        ([r"/^web\d$/"], "", "web1", r"/^web\d$/"),
        (["'web1.example.com'", "'shop'"], "certname = shop", "shop", "'shop'"),
        (["'db'"], "", "web1.example.com", "default")])
    def test_this_machine(self, apply: Apply, definitions: list[str], settings: str, certname: str, matched: str) -> None:
        apply.write("puppet.conf", f"[main]\n{settings}\n")
        apply.write("site.pp", "".join(f"node {name} {{ notice(\"I am ${{trusted['certname']}}.\") }}\n" for name in [*definitions, "default"]))
        output = on_web1(apply, "site.pp", "--config=puppet.conf", "--reporter=json:r.json", status=0)
        assert f"I am {certname}.\n" in output and f"{certname} matches node {matched} (" in output
        assert ("Puppet would name it web1.example.com" in output) == (certname == "web1")
        report = json.loads(apply.read("r.json"))["nodes"][0]
        assert (report["node"], report["certname"]) == ("web1", certname) and report["node_definition"].startswith(f"node {matched} (")

    def test_hiera_may_know_this_machine_by_either_name(self, apply: Apply) -> None:
        apply.write("hiera.yaml", BY_CERTNAME)
        for name in "web1", "web1.example.com":
            apply.write(f"data/nodes/{name}.yaml", f"word: for {name}!")
            assert f"for {name}!" in on_web1(apply, "-e", "notice(lookup('word'))", "--hiera_config=hiera.yaml", status=0)

    def test_a_short_name_does_not_fall_to_the_default(self, apply: Apply, root: Path) -> None:
        assert "node 'web1.example.com'" in apply.manifest(ROLES % "'web1.example.com'", "-t dir://web1", status=1)
        assert not (root / "role").exists()
        apply.manifest(ROLES % "'web1.example.com', 'web1'", "-t dir://web1")
        assert apply.read("web1/role") == "own"
        apply.manifest(ROLES % "'web1.example.com'", "-t dir://web1 --certname web1")
        assert apply.read("web1/role") == "default"

    def test_what_a_target_calls_itself_selects_nothing(self, apply: Apply, root: Path) -> None:
        apply.write("web1/etc/facter/facts.d/a.yaml", "networking: {fqdn: db.example.com}")
        assert "its name here is web1" in apply.manifest(ROLES % r"/^db\./", "-t dir://web1", status=1) and not (root / "role").exists()

    @pytest.mark.parametrize("level, file", [("%{trusted.domain}", "example.com"),
                                             ("%{trusted.domain}/%{trusted.hostname}", "example.com/web1")])
    def test_a_short_name_does_not_miss_the_level_of_its_domain(self, apply: Apply, root: Path, level: str, file: str) -> None:
        apply.write("hiera.yaml", f"version: 5\nhierarchy: [{{name: a, path: 'at/{level}.yaml'}}]")
        apply.write(f"data/at/{file}.yaml", "word: own")
        apply.write("web1/etc/facter/facts.d/a.yaml", "networking: {fqdn: web1.example.com}")
        text, flags = "notice(lookup('word', undef, undef, 'common'))", "-t dir://web1 --hiera_config hiera.yaml"
        assert f"at/{file}.yaml seems" in apply.manifest(text, flags, status=1)

    def test_a_short_name_does_not_miss_hieras_file(self, apply: Apply, root: Path) -> None:
        apply.write("hiera.yaml", BY_CERTNAME)
        apply.write("data/common.yaml", "word: common")
        apply.write("data/nodes/web1.example.com.yaml", "word: own")
        text, flags = "file { '/a': content => lookup('word') }", "-t dir://web1 --hiera_config hiera.yaml"
        assert "nodes/web1.example.com.yaml seems" in apply.manifest(text, flags, status=1) and not (root / "a").exists()
        assert "Hiera does not read" in apply.manifest(f"node web1 {{ {text} }}", flags)


@needs_puppet
@pytest.mark.slow
class TestIsolation:
    @pytest.mark.parametrize("code, package", [("mailalias { 'a': }", "mailalias"), ("Mailalias <| |>", "mailalias"), ("mount::nfs { 'a': }", None)])
    def test_a_missing_core_module_is_named(self, apply: Apply, root: Path, code: str, package: str | None) -> None:
        """Debian 13's Puppet contains the other core modules."""
        output = apply.manifest(code, f"-t dir://web1 {MODULES}", status=1)
        assert re.findall(r"install puppet-module-puppetlabs-(\w+)-core", output) == ([package] if package else []), output

    def test_a_function_keeps_nothing_for_the_next_node(self, apply: Apply) -> None:
        apply.write("modules/own/lib/puppet/functions/own/first.rb",
                    "Puppet::Functions.create_function(:'own::first') { def first(name) = [@name ||= name, $name ||= name].join }")
        apply.write("modules/own/manifests/init.pp", "class own { file { '/a': content => own::first($trusted['certname']) } }")
        targets = " ".join(f"-t dir://{make_root(apply, name)}" for name in "abc")
        apply.manifest("include own", f"{targets} {MODULES} --batch 1")
        assert [apply.read(f"{name}/a") for name in "abc"] == ["aa", "bb", "cc"]

    def test_nodes_that_wait_or_crash_hold_up_no_other(self, apply: Apply) -> None:
        """Each compilation waits until all have begun, and there are more of them than work at a time."""
        count = min(len(os.sched_getaffinity(0)), 8) + 1
        apply.write("modules/own/lib/puppet/functions/own/meet.rb", f"""Puppet::Functions.create_function(:'own::meet') do
              def meet(name)
                File.write("~/#{{name}}.begun", '')
                sleep(0.05) until Dir['~/*.begun'].size == {count}
                Process.kill('KILL', Process.pid) if name == 'n0'
              end
            end""")
        roots = [make_root(apply, f"n{i}") for i in range(count)]
        targets = " ".join(f"-t dir://{top}" for top in roots)
        output = apply.manifest(f"own::meet($trusted['certname']) {MARK}", f"{targets} {MODULES} --parallel {count}", status=1)
        assert "n0: Error: Puppet's compiler has ended" in output
        assert [(top / "mark").exists() for top in roots] == [False] + [True] * (count - 1)
