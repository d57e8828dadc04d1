# The resources of other operating systems. Profiles for several platforms name them, and their tests are skipped.
module Inspec::Resources
  class ForeignResource < Inspec.resource(1)
    def initialize(*) = method_missing(:new)

    def method_missing(name, *)
      return super if Stead::Settings::CONVERSIONS.include?(name)

      raise Inspec::Exceptions::ResourceSkipped, "Resource `#{self.class.name}` is not supported on platform #{Stead.platform}."
    end

    def to_s() = [self.class.name, *__arguments.grep(String).first(1)].join(' ')

    RESOURCE_NAMES = %w[audit_policy bsd_service chocolatey_package iis_app iis_app_pool iis_site iis_website ipfilter ipnat
                        launchd_service oneget registry_key script security_identifier security_policy vbscript windows_feature
                        windows_firewall windows_firewall_rule windows_hotfix windows_registry_key windows_task wmi].freeze
    RESOURCE_NAMES.each { |word| Class.new(self).name(word) }
  end

  class Powershell < Cmd
    name 'powershell'

    def strip() = stdout.strip
    def to_s() = 'Powershell'

    private

    def invocation
      path = Stead::Target.which('pwsh') or raise Inspec::Exceptions::ResourceSkipped, "Can't find the program pwsh"
      { argv: [path, '-NoProfile', '-NonInteractive', '-Command', @command] }
    end
  end
end
