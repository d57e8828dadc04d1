#include <mruby/compile.h>

#include "check/command.h"
#include "ruby/units.h"

/* The first line of an input names a reader. The rest is what the target sends it: the content of
 * /fuzz and of the kernel's files, the output of a program, or the response of a server. */
/* clang-format off */
static const char driver[] =
    "module Fuzz\n"
    "  extend Stead::Resources\n"
    "  READERS = {\n"
    "    'aide' => -> { aide_conf('/fuzz').params },\n"
    "    'aliases' => -> { mail_alias('a').params },\n"
    "    'apache' => -> { apache_conf('/fuzz').content },\n"
    "    'auditd' => -> { auditd.params },\n"
    "    'certificate' => -> { x509_certificate('/fuzz').then { |c| [c.serial, c.subject_dn, c.extensions, c.valid?] } },\n"
    "    'crontab' => -> { crontab(path: '/fuzz').params },\n"
    "    'csv' => -> { csv('/fuzz').params },\n"
    "    'dns' => -> { Stead::DnsMessage::TYPES.keys.map { |type| Stead::DnsMessage.new($bytes).records(type) } },\n"
    "    'fstab' => -> { etc_fstab('/fuzz').params },\n"
    "    'group' => -> { etc_group('/fuzz').users },\n"
    "    'grub' => -> { grub_conf('/fuzz').setting_named('kernel') },\n"
    "    'hosts' => -> { etc_hosts('/fuzz').params + etc_hosts_allow('/fuzz').params },\n"
    "    'http' => -> { http('http://127.0.0.1/', max_redirects: 2).headers },\n"
    "    'ident' => -> { postgres_ident_conf('/fuzz').params },\n"
    "    'ini' => -> { parse_config_file('/fuzz').params },\n"
    "    'ipaddr' => -> { IPAddr.new($bytes).then { |a| [a.private?, a.mask(8), a.eql?(IPAddr.new(\"#{a}/#{a.prefix}\")) || raise('changed')] } },\n"
    "    'limits' => -> { limits_conf('/fuzz').params },\n"
    "    'mountinfo' => -> { Stead::Mounts.on('/fuzz') },\n"
    "    'mysql' => -> { mysql_conf('/fuzz').params },\n"
    "    'nginx' => -> { nginx_conf('/fuzz').locations },\n"
    "    'postfix' => -> { postfix_conf('/fuzz').params },\n"
    "    'postgres' => -> { postgres_conf('/fuzz').params },\n"
    "    'rabbitmq' => -> { rabbitmq_config('/fuzz').params },\n"
    "    'routes' => -> { default_gateway.ipaddress },\n"
    "    'shadow' => -> { shadow('/fuzz').params },\n"
    "    'sockets' => -> { Stead::Sockets.listening },\n"
    "    'sqlcmd' => -> { mssql_session.query('').rows },\n"
    "    'ssh' => -> { ssh_config('/fuzz', host: 'a').params },\n"
    "    'sshd' => -> { sshd_config('/fuzz').params },\n"
    "    'tls' => -> { ssl(host: '127.0.0.1').ciphers(/MD5/).enabled? },\n"
    "    'uri' => -> { URI.parse($bytes).then { |u| [u.scheme, u.port, u.hostname, u.password, URI.decode_www_form_component(u.query.to_s)] } },\n"
    "    'xinetd' => -> { xinetd_conf('/fuzz').services },\n"
    "    'xml' => -> { xml('/fuzz')['//node() | //@* | //namespace::*'] } }\n"
    "end\n"
    "module Stead\n"
    "  self.options = { 'no-backend-cache' => true }\n"
    "  def self.facts() = { 'live' => true, 'uid' => 0 }\n"
    "  def self.cached_response(operation, members)\n"
    "    body = operation == 'read' && !members[:path].start_with?('/fuzz', '/proc', '/etc/aliases') ? '' : $bytes.dup\n"
    "    { 'body' => body, 'stdout_size' => body.bytesize, 'status' => 0, 'path' => '/fuzz', 'home' => '/', 'names' => [], 'type' => 'file', 'mode' => 0, 'paths' => [] }\n"
    "  end\n"
    "  def Main.fuzz(input)\n"
    "    name, _, $bytes = input.partition(\"\\n\")\n"
    "    Fuzz::READERS[name]&.call\n"
    "  rescue Inspec::Exceptions::ResourceFailed, Inspec::Exceptions::ResourceSkipped, IPAddr::Error, URI::InvalidURIError\n"
    "    nil\n"
    "  end\n"
    "end\n";
/* clang-format on */

/* A reader gives a result or says why it cannot. Any other exception is a fault in it. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static mrb_state *mrb;
    struct err e = {0};
    mrb_value result;

    if (!mrb) {
        if (host_open(check_define, ruby_at_start, &mrb, &e) < 0)
            abort();
        mrb_load_string(mrb, driver);
        assert(!mrb->exc);
    }
    const int mark = mrb_gc_arena_save(mrb);
    const mrb_value input = host_string(mrb, slice_of(data, size));
    if (host_call_main(mrb, "fuzz", 1, &input, &result, &e) < 0) {
        fprintf(stderr, "%s\n", e.msg);
        abort();
    }
    mrb_gc_arena_restore(mrb, mark);
    return 0;
}
