"""The resources that read files, on a host whose files the test has written. stat, getent and dpkg-query are the judges."""
import hashlib
import os

import pytest

from harness.checked_host import AS_ANN, host  # noqa: F401


def test_file_agrees_with_stat(host):
    os.chown(host.write("/etc/app.conf", "a = 1\n", 0o640), 1000, 4)
    host.write("/etc/tool", "", 0o4755)
    host.path("/etc/link").symlink_to("app.conf")
    host.path("/etc/dangling").symlink_to("nowhere")
    os.mkfifo(host.path("/etc/pipe"))
    host.cannot_know("file('/etc/dangling') | be_linked_to 'nowhere'", "which does not exist")
    mode, owner, group, uid, gid, size, mtime = host.output("stat -c '%a %U %G %u %g %s %Y' /etc/app.conf").split()
    host.holds(f"""
        file('/etc/app.conf') | be_file
        file('/etc/app.conf') | not be_directory
        file('/etc/app.conf') | mode | cmp '0{mode}'
        file('/etc/app.conf') | be_owned_by '{owner}'
        file('/etc/app.conf') | be_grouped_into '{group}'
        file('/etc/app.conf') | uid | eq {uid}
        file('/etc/app.conf') | gid | eq {gid}
        file('/etc/app.conf') | size | eq {size}
        file('/etc/app.conf') | mtime | eq {mtime}
        file('/etc/app.conf') | content | match(/^a = 1$/)
        file('/etc/app.conf') | sha256sum | eq '{hashlib.sha256(b"a = 1" + bytes([10])).hexdigest()}'
        file('/etc/app.conf') | be_readable.by('group')
        file('/etc/app.conf') | not be_readable.by('others')
        file('/etc/app.conf') | not be_executable
        file('/etc/app.conf') | be_readable.by_user('bob')
        file('/etc/app.conf') | not be_writable.by_user('bob')
        file('/etc/app.conf') | be_more_permissive_than('0600')
        file('/etc/app.conf') | not be_more_permissive_than('0644')
        file('/etc/tool') | suid | eq true
        file('/etc/tool') | not be_sticky
        file('/etc/link') | be_symlink
        file('/etc/link') | be_file
        file('/etc/link') | link_path | eq '/etc/app.conf'
        file('/etc/dangling') | not exist
        file('/etc/dangling') | be_symlink
        file('/etc/pipe') | type | eq :pipe
        file('/etc/none') | content | be_nil
        directory('/etc') | exist
        directory('/etc/tool') | not exist
    """)


def test_a_pass_on_a_missing_file_says_so(host):
    host.write("/mnt/a.rb", "describe(file('/etc/none')) { it { should_not be_writable }; its('content') { should_not match(/x/) } }")
    assert host.output("stead-check exec a.rb").count("/etc/none does not exist") == 2


def test_what_cannot_be_read_is_no_pass(host):
    host.write("/etc/shadow", "root:*:1::::::\n", 0o600)
    host.write("/etc/private/a.conf", "a = 1\n").parent.chmod(0o700)
    host.write("/etc/ssh/sshd_config", "Include /etc/private/*.conf\nPermitRootLogin no\n")
    host.cannot_know("""
        file('/etc/shadow') | content | match(/x/)
        file('/etc/private/a.conf') | exist
        file('/etc/private/a.conf') | be_writable.by('other')
        shadow | passwords | include ''
        shadow.where(user: 'root') | exist
        user('root') | maxdays | eq 1
        parse_config_file('/etc/private/a.conf') | a | be_nil
        json('/etc/shadow') | a | be_nil
        sshd_config | PermitRootLogin | eq 'no'
        command('/etc/private/tool') | exist
        command('grep x /etc/shadow|sort') | stdout | be_empty
    """, "denied", prefix=AS_ANN)


def test_mistakes_in_a_profile_are_errors(host):
    host.write("/etc/login.defs", "UMASK 027\n")
    host.cannot_know("""
        file('/etc/passwd') | misspelt | be_nil
        file('/etc/passwd') | be_misspelt
        file('/etc/passwd') | be_readable.by('misspelt')
        login_defs | be_misspelt
        mount('/') | misspelt | be_nil
        os[:misspelt] | be_nil
        passwd.where(misspelt: 1) | exist
        passwd.where(user: 'none').where(misspelt: 1) | exist
        passwd.where(user: 'none').where { misspelt == 1 } | exist
        passwd.users('root') | misspelt | be_nil
        iptables(misspelt: 1) | have_rule('x')
        parse_config('a', misspelt: 1) | a | be_nil
    """, "misspelt")


def test_a_number_selects_rows_or_is_an_error(host):
    host.holds("users.where(uid: '0') | exist\npasswd.where { uid == '0' } | exist\npasswd.where { uid.to_i == 0 } | exist")
    host.write("/etc/shadow", "root:*:1:0:::::\n")
    host.cannot_know("passwd.where { uid == 0 } | exist\nusers.where { gid == '0' } | exist\nshadow.where { min_days == 0 } | exist", "never true")


def test_what_cannot_be_read_as_it_is_written_is_no_pass(host):
    host.path("/etc/wide").write_text("a = 1\n", encoding="utf-16")
    host.cannot_know("parse_config_file('/etc/wide') | a | be_nil", "UTF-16")
    host.path("/etc/caf\udce9").touch()
    host.cannot_know("file(command('echo /etc/caf*').stdout.chomp) | exist", "UTF-8")


def test_an_authorized_key_is_found_with_any_comment(host):
    host.write("/mnt/ann/.ssh/authorized_keys", "# ssh-rsa AAAAold\nno-pty ssh-ed25519 AAAAone ann@a\r\n")
    host.holds("""
        user('ann') | have_authorized_key('ssh-ed25519 AAAAone laptop')
        user('ann') | not have_authorized_key('restrict ssh-ed25519 AAAAone')
        user('ann') | not have_authorized_key('ssh-rsa AAAAold')
    """)


def test_missing_files_skip(host):
    host.skips("""
        parse_config_file('/etc/none') | a | be_nil
        json('/etc/none') | a | be_nil
        sshd_config | Port | be_nil
        ntp_conf | server | be_nil
        etc_fstab.where { mount_point == '/' } | be_configured
        xinetd_conf.services('echo') | be_disabled
        postgres_hba_conf('/etc/none').where { type == 'local' } | auth_method | include 'trust'
        shadow.users('root') | passwords | include ''
    """, "Can't find file")


def test_accounts_agree_with_getent(host):
    host.write("/etc/shadow", "root:*:19000:0:99999:7:::\nann:$y$j9T$salt$digest:19000:1:90:14:30::\nbob::19000::::::\n", 0o640)
    _, _, uid, gid, _, home, shell = host.output("getent passwd ann").strip().split(":")
    host.holds(f"""
        user('ann') | exist
        user('eve') | not exist
        user('ann') | uid | eq {uid}
        user('ann') | gid | eq {gid}
        user('ann') | home | eq '{home}'
        user('ann') | shell | eq '{shell}'
        user('ann') | groups | match_array {host.output("id -Gn ann").split()}
        user('ann') | maxdays | eq 90
        user('bob') | maxdays | eq(-1)
        users.where {{ uid >= 1000 }} | usernames | eq %w[ann bob]
        users.where {{ groups.include?('staff') && shell =~ /nologin/ }} | usernames | eq %w[bob]
        group('staff') | gid | eq {host.output("getent group staff").split(":")[2]}
        group('staff') | members | eq %w[ann bob]
        group('none') | not exist
        groups.where {{ members.include?('bob') }} | names | eq %w[adm staff]
        passwd | users | eq %w[root sshd ann bob]
        passwd.uids(0) | users | cmp 'root'
        passwd.where {{ uid.to_i >= 1000 }} | count | eq 2
        passwd.shells(/nologin/).entries[0] | home | eq '/run/sshd'
        shadow | passwords | include ''
        shadow.users('ann') | inactive_days | cmp 30
        shadow.where(user: 'root') | passwords | cmp(/^[*!]/)
        etc_group | gids | include 50
        etc_group.where(name: 'adm') | users | eq %w[ann bob]
        etc_group.where(gid: '50') | groups | eq %w[staff]
        etc_group.where(name: :adm) | users | eq %w[ann bob]
        etc_group.where(members: '') | groups | eq %w[root ann nogroup]
        user(1000) | username | eq 'ann'
        user(4242) | not exist
        group('adm') | members | eq 'ann,bob'
        groups.where(members: 'ann,bob') | names | eq %w[adm staff]
        groups.where {{ members == 'root' }} | names | eq %w[root]
    """)
    host.write("/mnt/a.rb", """describe(shadow) { its('passwords') { should_not include '' } }
        describe(shadow.users('ann')) { its('passwords') { should cmp '*' } }""")
    shown = host.run("stead-check exec a.rb").stdout
    assert shown.count("$y$") == 2 and "digest" not in shown


def test_a_group_has_the_members_of_all_its_lines(host):
    host.write("/etc/group", "adm:x:4:ann\nadm:x:4:bob\n")
    assert "4" in host.output("id -G bob").split()
    host.holds("group('adm') | members | eq %w[ann bob]\ngroups.where(name: 'adm') | members | include 'bob'")


def test_a_table_names_its_conditions(host):
    (_, result, _), = host.results("passwd.where(user: 'ann').where { uid.to_i >= 5 && shell !~ /x/ } | exist")
    assert result["code_desc"] == '/etc/passwd with user == "ann" uid to_i >= 5 shell !~ /x/ is expected to exist'


def test_packages_agree_with_dpkg(host):
    version = host.output("dpkg-query -W -f '${Version}' web")
    assert host.output("dpkg-query -W -f '${db:Status-Status}' old") == "config-files"
    host.holds(f"""
        package('web') | be_installed
        package('web') | version | eq '{version}'
        package('web') | not be_held
        package('web-doc') | be_held
        package('old') | not be_installed
        package('none') | version | be_nil
        packages(/^web/) | names | eq %w[web web-doc]
        packages(/^x/) | names | be_empty
        packages(/^web$/) | versions | eq %w[2.4-1]
        package('w*-doc') | be_installed
        package('Web') | be_installed
        package('web ') | be_installed
    """)
    host.cannot_know("package('web old') | be_installed", "one name")
    host.write("/var/lib/dpkg/status", "Package: web\nStatus: install ok unpacked\nVersion: 1\n")
    host.cannot_know("package('web') | be_installed\npackages(/web/) | be_installed", "only in part")
    host.path("/var/lib/dpkg/status").unlink()
    host.cannot_know("package('web') | be_installed\npackages(/x/) | names | be_empty", "no database")


def test_repositories(host):
    host.skips("apt('http://a.test') | exist\nyum.repo('base') | exist", "does not use")
    host.write("/etc/apt/sources.list", "deb [arch=amd64] http://a.test/debian/ stable main\n# deb http://b.test stable main\n")
    host.write("/etc/apt/sources.list.d/c.sources", "Types: deb\nURIs: http://c.test\n\nTypes: deb\nURIs:\n http://d.test\nEnabled: no\n")
    host.write("/etc/yum.repos.d/a.repo", "[base]\nbaseurl=http://a.test/\n[extra]\nenabled=0\n")
    host.holds("""
        apt('http://a.test/debian') | be_enabled
        apt('http://b.test') | exist
        apt('http://b.test') | not be_enabled
        apt('http://c.test') | be_enabled
        apt('http://d.test') | exist
        apt('http://d.test') | not be_enabled
        apt('ppa:some/thing') | not exist
        yum | repos | eq %w[base extra]
        yum.repo('base') | be_enabled
        yum.repo('base') | baseurl | eq 'http://a.test/'
        yum.repo('extra') | not be_enabled
        yum.repo('none') | not exist
    """)
    host.expect("yum.repo('none') | baseurl | match(/^http:/)", ["failed", "failed"], flags="--strict")


@pytest.mark.parametrize("system, release, expanded", [("rocky", "9.4", "9"), ("centos", "7", "7"), ("rhel", "7.9", "$releasever")])
def test_urls_of_yum_have_their_variables_expanded(host, system, release, expanded):
    host.write("/etc/os-release", f"ID={system}\nVERSION_ID={release}\n")
    host.write("/etc/dnf/vars/site", "north\n")
    host.write("/etc/yum.repos.d/a.repo", "[a]\nbaseurl=http://${site}.test/$other\n[b]\nmirrorlist=http://b.test/$releasever\n")
    host.holds(f"""
        yum.repo('a') | baseurl | eq 'http://north.test/$other'
        yum.repo('a') | mirrors | be_nil
        yum.repo('b') | mirrors | eq 'http://b.test/{expanded}'
        yum.repo('b') | filename | eq '/etc/yum.repos.d/a.repo'
    """)


def test_configuration_files(host):
    host.write("/etc/a.conf", "\ufeffuser = www # who\r\nflag\r\nn = 1\r\nn = 2\r\n[Journal]\r\nStorage=persistent\r\n")
    host.write("/etc/login.defs", "# UMASK 000\nUMASK\t\t027\nUID_MIN 1000\n")
    host.write("/etc/audit/auditd.conf", "log_format = RAW\n")
    host.write("/etc/ntp.conf", "server a iburst\nrestrict default kod\nrestrict ::1\n")
    host.write("/etc/chrony/chrony.conf", "pool b iburst\n")
    host.write("/etc/inetd.conf", "echo stream tcp nowait root internal\n#exec stream tcp nowait root /bin/x x\n")
    host.write("/etc/security/limits.conf", "* hard core 0\n* soft nofile 1024\n")
    host.write("/etc/a.json", '{"name": "x", "list": [{"id": 1}, {"id": 2}]}')
    host.write("/etc/a.yaml", "db:\n  port: 5432\n")
    host.write("/etc/a.ini", "; port = 1\n[db]\nport = 5432\n")
    host.holds(r"""
        parse_config_file('/etc/a.conf') | user | eq 'www'
        parse_config_file('/etc/a.conf') | flag | eq ''
        parse_config_file('/etc/a.conf') | n | eq '2'
        parse_config_file('/etc/a.conf') | group | be_nil
        parse_config_file('/etc/a.conf') | Journal | include('Storage' => 'persistent')
        parse_config_file('/etc/a.conf') | Journal.Storage | eq 'persistent'
        parse_config_file('/etc/a.conf', multiple_values: true) | n | eq %w[1 2]
        parse_config("a: 1 ; x\nformat: b", assignment_regex: /^(\w+): (\S+)/, comment_char: ';') | a | cmp 1
        parse_config("format = b\nopen = c\nmethod = d") | format | eq 'b'
        parse_config("a = b") | open | be_nil
        parse_config("a = b") | syntax | be_nil
        login_defs | UMASK | eq '027'
        login_defs.UID_MIN.to_i | eq 1000
        auditd_conf | log_format | cmp 'raw'
        ntp_conf | server | eq 'a iburst'
        ntp_conf | restrict | include '::1'
        chrony_conf | pool | eq 'b iburst'
        inetd_conf | echo | include 'internal'
        inetd_conf | exec | be_nil
        limits_conf | * | include %w[hard core 0]
        json('/etc/a.json') | name | eq 'x'
        json('/etc/a.json') | ['list', 1, 'id'] | eq 2
        json('/etc/a.json') | ['none', 'id'] | be_nil
        json(command: 'cat /etc/a.json') | name | eq 'x'
        json(content: '{"a": 1}') | a | eq 1
        yaml('/etc/a.yaml') | ['db', 'port'] | eq 5432
        ini('/etc/a.ini') | db.port | eq '5432'
    """)
    host.cannot_know("json('/etc/a.yaml') | a | be_nil", "Unable to parse")


def test_a_negation_does_not_pass_on_an_unknown_default(host):
    for path in ("/etc/login.defs", "/etc/audit/auditd.conf", "/etc/ntp.conf", "/etc/chrony.conf", "/etc/inetd.conf",
                 "/etc/security/limits.conf", "/boot/grub/grub.cfg"):
        host.write(path, "# nothing\n")
    host.write("/etc/yum.repos.d/a.repo", "[base]\nname=Base\n")
    host.expect("""
        login_defs | ENCRYPT_METHOD | eq 'DES'
        auditd_conf | disk_full_action | cmp 'ignore'
        ntp_conf | tinker | match(/panic/)
        chrony_conf | user | eq 'root'
        grub_conf | GRUB_DISABLE_OS_PROBER | eq 'false'
        yum.repo('base') | gpgcheck | eq '0'
    """, ["failed", "error"])
    host.expect("login_defs | UMASK | eq '022'\ngrub_conf | GRUB_TIMEOUT | eq '5'", ["failed", "failed"])
    host.holds("""
        login_defs | ENCRYPT_METHOD | be_nil
        login_defs | UMASK | not eq '000'
        ntp_conf | server | not match(/a/)
        chrony_conf | allow | not eq 'all'
        grub_conf | GRUB_CMDLINE_LINUX | not match(/audit=0/)
        inetd_conf | telnet | not match(/tcp/)
        limits_conf | ann | not match(/core/)
        parse_config('a = 1') | b | not eq '1'
    """)


def test_tables_of_configuration_files(host):
    host.write("/etc/fstab", "# root\nUUID=1 / ext4 defaults 0 1\nnas:/a /mnt/my\\040disk nfs4 ro,nosuid\n")
    host.write("/etc/xinetd.conf", "defaults\n{\n disabled = time\n}\nincludedir /etc/xinetd.d\n")
    host.write("/etc/xinetd.d/all", "service echo\n{\n disable = yes\n socket_type = dgram\n}\nservice tftp\n{\n wait = yes\n}\nservice time\n{\n}\n")
    host.write("/etc/xinetd.d/echo.old", "service echo\n{\n disable = no\n}\n")
    host.write("/etc/postgresql/15/main/postgresql.conf", "data_directory = '/srv/pg'\n")
    host.write("/etc/postgresql/9.6/main/postgresql.conf", "")
    host.write("/etc/postgresql/15/main/pg_hba.conf", "local all all peer map=a # x\nhost all all 10.0.0.0 255.0.0.0 md5\ninclude more\n")
    host.write("/etc/postgresql/15/main/more", 'hostssl "my db" all ::1/128 trust\n')
    host.write("/etc/cron.d/backup", "MAILTO=ann\n# 1 1 * * * root old\n30 2 * * 1-5 root backup  --all\n@weekly ann report\n")
    host.write("/etc/default/grub", 'GRUB_DEFAULT=1\nGRUB_TIMEOUT=5\n')
    host.write("/boot/grub/grub.cfg", "".join(f"menuentry '{name}' --class os {{\n\tinsmod ext2\n\tlinux /{name} ro {flag}\n\tinitrd /initrd\n}}\n"
                                              for name, flag in [("first", "quiet"), ("second", "audit=1")]))
    host.holds("""
        etc_fstab.where { file_system_type == 'ext4' } | be_configured
        etc_fstab.where { file_system_type == 'vfat' } | not be_configured
        etc_fstab.nfs_file_systems | mount_point | eq ['/mnt/my disk']
        etc_fstab.nfs_file_systems | mount_options | eq [%w[ro nosuid]]
        xinetd_conf.services('echo') | be_disabled
        xinetd_conf.services('echo') | protocols | eq %w[udp]
        xinetd_conf.services('time') | be_disabled
        xinetd_conf.services('tftp') | not be_disabled
        xinetd_conf.services('none') | not be_enabled
        postgres | conf_dir | eq '/etc/postgresql/15/main'
        postgres | data_dir | eq '/srv/pg'
        postgres | version | eq '15'
        postgres_hba_conf | auth_method | eq %w[peer md5 trust]
        postgres_hba_conf.where { type == 'local' } | auth_params | eq %w[map=a]
        crontab(path: '/etc/cron.d/backup') | commands | eq ['backup  --all', 'report']
        crontab(path: '/etc/cron.d/backup').where(user: 'ann') | weekdays | cmp 0
        crontab('bob') | not exist
        grub_conf | kernel | include 'audit=1'
        grub_conf | GRUB_TIMEOUT | cmp 5
        grub_conf('/boot/grub/grub.cfg', 'first') | kernel | not include 'audit=1'
    """)


def test_an_image_has_files_but_nothing_that_runs(host):
    image = f"-t dir://{host.dir}"
    host.holds("package('web') | be_installed\nuser('ann') | uid | eq 1000\nvirtualization | system | eq 'image'", flags=image)
    host.cannot_know("""
        command('true') | exit_status | eq 0
        port(22) | be_listening
        processes('sshd') | exist
        kernel_parameter('kernel.ostype') | value | be_nil
        kernel_module('udf') | be_loaded
        mount('/') | be_mounted
        service('ssh') | be_running
        os_env('PATH') | split | include '.'
        file('/proc/cmdline') | content | match(/x/)
        file('/sys/module/udf') | exist
        os | arch | eq 'x86_64'
    """, "target", flags=image)


def test_a_library_can_use_the_helpers_of_resources(host):
    host.write("/etc/pets", "rex = dog\ntom = cat\n")
    host.write("/mnt/pets/libraries/pets.rb", """require 'inspec/utils/filter'
        class Pets < Inspec.resource(1)
          name 'pets'
          include FileReader
          FilterTable.create.register_column(:names, field: :name).register_column(:kinds, field: :kind)
            .register_column(:lengths, field: :length, lazy: ->(_, _, table) { table.raw_data.each { |row| row[:length] = row[:name].size } })
            .register_custom_matcher(:barking?) { |table| table.kinds.include?('dog') }
            .install_filter_methods_on_resource(self, :rows)
          def rows
            SimpleConfig.new(read_file_content('/etc/pets')).params.map { |name, kind| { name: name, kind: kind } }
          end
        end""")
    host.write("/mnt/pets/controls/a.rb", """control 'pets' do
          describe(pets.where(kind: 'dog')) { it { should be_barking }; its('lengths') { should eq [3] } }
          describe(pets.where { name =~ /tom/ }) { it { should be_barking } }
        end""")
    assert [result["status"] for result in host.controls("pets")[0]["results"]] == ["passed", "passed", "failed"]
