# The processes that /proc shows.
module Stead
  module ProcessTable
    TICKS_PER_SECOND = 100 # USER_HZ is the same on every architecture that stead runs on.

    class << self
      # Returns the content of one file of each process, by the process's id.
      def each_file(name)
        Target.need_proc
        if !Target.root? && Mounts.on('/proc').last&.super_options&.any? { |option| option.start_with?('hidepid=') }
          Target.unknown("/proc hides other users' processes (hidepid), so this needs root")
        end
        Target.read_all("/proc/[0-9]*/#{name}").to_h { |path, content| [path.split('/')[2].to_i, content] }
      end

      def names
        each_file('comm').transform_values(&:chomp)
      end

      # Returns the fields of /proc/PID/stat from the state on. The name before them may hold any character.
      def stat(pid)
        text = Target.read("/proc/#{pid}/stat") || Target.unknown("Process #{pid} has ended")
        text[text.rindex(')') + 2..-1].split(' ')
      end

      # Returns the numbers on a line of /proc/PID/status.
      def status(pid, key)
        text = Target.read("/proc/#{pid}/status") || Target.unknown("Process #{pid} has ended")
        text[/^#{key}:(.*)$/, 1].to_s.split(' ').map(&:to_i)
      end
    end
  end
end

module Inspec::Resources
  class Processes < Inspec.resource(1)
    name 'processes'

    # A string is a pattern for the start of the command line, where a directory may come first.
    def initialize(pattern = /.*/)
      @pattern = pattern
    end

    table = FilterTable.create.register_columns(pids: 'pid', commands: 'command', process_name: 'process_name')
    { users: 'user', states: 'stat', vsz: 'vsz', rss: 'rss', cpus: 'cpu', mem: 'mem', time: 'time', tty: 'tty',
      labels: 'label' }.each do |column, field|
      table.register_column(column, field: field, lazy_instance: ->(row, _, owner) { row[field] = owner.__send__("#{field}_of", row['pid']) })
    end
    table.register_custom_matcher(:exists?) { |rows| rows.exist? }
         .register_custom_matcher(:running?) { |rows| rows.states.any? { |state| 'RSDI'.include?(state[0]) } }
         .install_filter_methods_on_resource(self, :list)

    def list
      @list ||= begin
        pattern = @pattern.is_a?(String) ? Regexp.new("\\A(?:/.*)?#{@pattern}(?:\\s|\\z)") : @pattern
        commands = Stead::ProcessTable.each_file('cmdline')
        Stead::ProcessTable.names.filter_map do |pid, name|
          next unless commands[pid]

          command = commands[pid].tr("\0\n", '  ').strip
          command = "[#{name}]" if command.empty?
          { 'pid' => pid, 'command' => command, 'process_name' => name } if pattern.match?(command) || pattern.match?(name)
        end.sort_by { |row| row['pid'] }
      end
    end

    def to_s() = "Processes #{@pattern.is_a?(String) ? @pattern : @pattern.inspect}"
    def resource_id() = @pattern.to_s

    private

    def vsz_of(pid) = Stead::ProcessTable.status(pid, 'VmSize')[0] || 0
    def rss_of(pid) = Stead::ProcessTable.status(pid, 'VmRSS')[0] || 0
    def mem_of(pid) = format('%.1f', 100.0 * rss_of(pid) / Stead::Target.read('/proc/meminfo')[/\d+/].to_i)

    def user_of(pid)
      uid = Stead::ProcessTable.status(pid, 'Uid')[1]
      Stead::Target.find('user', uid: uid)&.fetch('name') || uid.to_s
    end

    # The state with the letters that ps adds: priority, session leader, threads and foreground.
    def stat_of(pid)
      stat = Stead::ProcessTable.stat(pid)
      nice = stat[16].to_i
      [stat[0], nice < 0 && '<', nice > 0 && 'N', stat[3].to_i == pid && 's', stat[17].to_i > 1 && 'l', stat[2] == stat[5] && '+'].select(&:itself).join
    end

    def cpu_seconds_of(pid)
      Stead::ProcessTable.stat(pid)[11, 2].map(&:to_f).inject(:+) / Stead::ProcessTable::TICKS_PER_SECOND
    end

    def time_of(pid)
      seconds = cpu_seconds_of(pid).to_i
      format('%02d:%02d:%02d', seconds / 3600, seconds / 60 % 60, seconds % 60)
    end

    def cpu_of(pid)
      age = Stead::Target.read('/proc/uptime').to_f - Stead::ProcessTable.stat(pid)[19].to_f / Stead::ProcessTable::TICKS_PER_SECOND
      format('%.1f', age > 0 ? 100 * cpu_seconds_of(pid) / age : 0)
    end

    def tty_of(pid)
      device = Stead::ProcessTable.stat(pid)[4].to_i
      minor = (device & 0xff) | ((device >> 12) & 0xfff00)
      { 136 => "pts/#{minor}", 4 => minor < 64 ? "tty#{minor}" : "ttyS#{minor - 64}" }[(device >> 8) & 0xfff] || '?'
    end

    # The kernel refuses the read where no security module gives labels.
    def label_of(pid)
      Stead::Target.request('read', { path: "/proc/#{pid}/attr/current" }, %w[EINVAL ENOENT])&.fetch('body')&.strip || '-'
    end
  end
end
