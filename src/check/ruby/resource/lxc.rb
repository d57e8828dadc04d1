# LXD's instances.
module Inspec::Resources
  class Lxc < Inspec.resource(1)
    name 'lxc'

    def initialize(name) = @name = name.to_s

    { name: 'Name', status: 'Status', type: 'Type', architecture: 'Architecture', pid: 'PID', created_at: 'Created',
      last_used_at: 'Last Used', resources: 'Resources' }.each do |property, key|
      define_method(property) do
        exist? ? YAML.safe_load(info[/^#{key}:.*(?:\n .*)*/].to_s)&.fetch(key) : Stead.missing("There is no #{self}")
      end
    end

    def info() = Stead::Target.output_unless(/Instance not found/, ['lxc', 'info', '--', @name])
    def exist?() = !info.nil?
    alias exists? exist?
    def running?() = status.to_s.casecmp?('running')
    def to_s() = "lxc #{@name}"
  end
end
