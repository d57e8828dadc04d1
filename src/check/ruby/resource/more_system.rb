# ZFS, control groups, LXD's instances, the audit system and OpenSSH's keys.
module Inspec::Resources
  class ZfsPool < Inspec.resource(1)
    name 'zfs_pool'
    include Stead::Settings

    def initialize(name)
      @name = name.to_s
      skip_resource('zfs is not installed') unless Stead::Target.which(program)
    end

    def exist?() = !params.empty?
    alias exists? exist?
    def has_property?(wanted) = wanted.all? { |key, value| setting_named(key.to_s) == value.to_s }
    def setting_named(key) = params[key] || Stead.missing("#{self} has no property #{key}")
    def to_s() = "#{self.class.name} #{@name}"

    def params
      text = Stead::Target.output_unless(/no such pool|dataset does not exist/, [program, 'get', '-Hp', 'all', @name])
      text.to_s.scan(/^[^\t]*\t([^\t]*)\t([^\t]*)\t/).to_h
    end

    private

    def program() = 'zpool'
  end

  class Zfs < ZfsPool
    name 'zfs'
  end

  class ZfsDataset < ZfsPool
    name 'zfs_dataset'

    def mounted?() = setting_named('mounted') == 'yes'
    def program() = 'zfs'
  end

  # A property is the name of one of the group's files. `its` splits that at its dots, so `words` has the parts so far.
  class Cgroup < Inspec.resource(1)
    name 'cgroup'
    include Stead::Settings

    def initialize(name, words = [])
      @name = name
      @words = words
    end

    def setting_named(key)
      words = @words + key.split('.')
      paths = ["/#{words[0]}", ''].map { |controller| "/sys/fs/cgroup#{controller}/#{@name}/#{words.join('.')}" }
      text = paths.filter_map { |path| Stead::Target.read(path) }.first&.strip if words.size > 1
      return text.match?(/\A\d{1,18}\z|\A92233\d{14}\z/) ? text.to_i : text if text # Version 1 writes nearly 2**63 for no limit.
      return Cgroup.new(@name, words) if paths.any? { |path| Stead::Target.glob("#{path}.*").any? }

      Stead::Target.unknown("#{self} has no #{words.join('.')}")
    end

    def to_s() = "cgroup #{@name}"
  end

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

  class LinuxAuditSystem < AuditDaemon
    name 'linux_audit_system'

    def enabled?() = status('enabled') != '0' # With 2 it is enabled and locked.
    def running?() = status('pid') != '0'
    def rules() = lines
    def to_s() = 'linux_audit_system'
  end

  # The key stays on the target. OpenSSH's own format shows its type and length without the passphrase.
  class SshKey < FileResource
    name 'ssh_key'

    def initialize(path, _passphrase = nil)
      self.__arguments = [path] # Reports show these.
      super(path.include?('/') ? path.sub(/\A~(?=\W)/) { OsEnv.new('HOME').content } : "#{OsEnv.new('HOME').content}/.ssh/#{path}")
      skip_resource("Can't find file: #{path}") unless exist?
    end

    def private?() = Stead::Target.output_of(['head', '-c', 36, '--', path]).match?(/\A-+BEGIN .*PRIVATE/)
    def public?() = key_length > 0 && !private?
    def key_length() = summary.to_i
    def type() = { 'ecdsa' => "ecdsa-sha2-nistp#{key_length}", 'dsa' => 'ssh-dss' }.fetch(algorithm, "ssh-#{algorithm}")
    def to_s() = "ssh_key #{path}"

    private

    def algorithm() = summary[/\((\S+)\)$/, 1].downcase
    def summary() = Stead::Target.output_of(['ssh-keygen', '-l', '-f', path])
  end

  class Ksh < Bash
    name 'ksh'

    def initialize(command, options = {}) = super(command, { path: 'ksh' }.merge(options))
    def to_s() = "KornShell command #{redacted}"
  end
end
