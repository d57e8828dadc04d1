# SELinux's mode, modules and booleans.
module Inspec::Resources
  class SelinuxModules < InnerTable
    FilterTable.create.register_columns(names: 'name', status: 'status', states: 'state', priorities: 'priority')
               .register_custom_matcher(:installed?) { |table| table.exist? }
               .register_custom_matcher(:enabled?) { |table| table.states.uniq == ['enabled'] }
               .install_filter_methods_on_resource(self, :rows)
  end

  class SelinuxBooleans < InnerTable
    FilterTable.create.register_columns(names: 'name', states: 'state', defaults: 'default')
               .register_custom_matcher(:on?) { |table| table.exist? ? table.states.uniq == ['on'] : Stead::Target.unknown("No #{table}") }
               .install_filter_methods_on_resource(self, :rows)
  end

  class Selinux < Inspec.resource(1)
    name 'selinux'

    def initialize(path = '/etc/selinux/config')
      @path = path
    end

    def installed?() = Stead::Target.exist?(@path)
    def disabled?() = enforce.nil?
    def enforcing?() = enforce == '1'
    def permissive?() = enforce == '0'
    def to_s() = 'SELinux'

    def policy
      return Stead.missing('SELinux is disabled') unless enforce

      Stead::Target.request('read', path: @path)['body'].scan(/^\s*SELINUXTYPE=\s*(\S+)/).flatten.last
    end

    def modules
      SelinuxModules.new('SELinux modules') do
        Stead::Target.output_of(%w[semodule -lfull]).scan(/^(\d+) +(\S+) +\S+ *(disabled)?/).map do |priority, name, state|
          { name: name, status: 'installed', state: state || 'enabled', priority: priority }
        end
      end
    end

    def booleans
      SelinuxBooleans.new('SELinux booleans') do
        listing = Stead::Target.output_of(%w[semanage boolean -l -n], env: { 'LC_ALL' => 'C' })
        listing.scan(/^(\S+) +\((\w+) *, *(\w+)\)/).map { |fields| %i[name state default].zip(fields).to_h }
      end
    end

    private

    def enforce
      value = Stead::Target.read('/sys/fs/selinux/enforce')
      hidden = !value && Stead::Target.read_proc('/proc/filesystems').to_s.include?('selinuxfs') && Stead::Target.own_pid_namespace?
      hidden ? Stead::Target.unknown("The kernel has SELinux, but a container cannot see its mode") : value&.strip
    end
  end
end
