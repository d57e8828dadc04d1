module Stead
  # A setting of the running kernel, in /proc/sys.
  class KernelSetting
    # If a dot comes first in the name, then dots separate its parts, and a slash stands for a dot, as in eth0/100.
    def initialize(name)
      relative = name.match?(%r{\A[^/]*\.}) ? name.tr('./', '/.') : name
      valid = name.match?(%r{\A\w[\w.:/@+-]*\z}) && !relative.split('/').include?('..')
      raise Failure, "#{name} is not the name of a kernel setting" unless valid

      @path = "/proc/sys/#{relative}"
    end

    # The kernel separates several numbers by tabs, and people by spaces.
    def self.normalize(value)
      value&.split&.join(' ')
    end

    # Returns nil if the kernel has no such setting.
    def value
      KernelSetting.normalize(Target.read(@path))
    end

    def set(value)
      Target.tool(['tee', @path], "#{value}\n")
    end
  end

  # The type of the module augeasproviders_sysctl: a kernel setting, now and after a boot. In an image, only the file is managed.
  class Sysctl < Resource
    type 'sysctl', { 'name' => :word, 'ensure' => PRESENCE, 'value' => :line, 'val' => :line, 'comment' => :line, 'target' => :path,
                     'apply' => :boolean, 'persist' => :boolean, 'silent' => :boolean, 'provider' => %w[augeas] }

    def validate
      @setting = KernelSetting.new(name)
      @value = (self['value'] || self['val'])&.strip
      @entry = /\A(\s*#{Regexp.escape(name)}\s*=[ \t]*)([^#;]*?)(\s*(?:[#;].*)?)\z/
    end

    def autorequire
      [catalog.find('File', self['target'])]
    end

    def sync
      lines = Lines.read(path) || []
      return store(lines, without_entry(lines)) if absent?

      unless Target.offline || runtime_apart?
        current = @setting.value
        raise Failure, "the kernel has no setting #{name}" unless current || self['silent']
        return if current.nil? && lines.none? { |line| @entry.match?(line) }

        apply(current) if current && self['apply'] != false
      end
      store(lines, with_comment(with_value(lines))) unless self['persist'] == false
    end

    private

    # The module duritong-sysctl has a type of the same name, which only edits the file, and declares a sysctl_runtime beside it.
    def runtime_apart?
      !catalog.find('Sysctl_runtime', name).nil?
    end

    # Returns the file for the setting. Since Debian 13 the default is in /etc/sysctl.d, because /etc/sysctl.conf is no longer read.
    def path
      @path ||= self['target'] || (Target.read('/etc/debian_version').to_i >= 13 ? '/etc/sysctl.d/99-puppet.conf' : '/etc/sysctl.conf')
    end

    # The running kernel is changed before the file, so that a value which the kernel refuses is not stored.
    def apply(current)
      correct('value', current, KernelSetting.normalize(@value)) { @setting.set(@value) }
    rescue Failure => e
      raise e unless self['silent']
    end

    def store(before, after)
      return if after == before

      change('ensure', absent? ? "removed from #{path}" : "set in #{path}") { Lines.write(path, after) }
    end

    def own_comment?(line)
      line.match?(/\A\s*[#;]\s*#{Regexp.escape(name)}:/)
    end

    def without_entry(lines)
      lines.reject.with_index { |line, i| @entry.match?(line) || (own_comment?(line) && @entry.match?(lines[i + 1].to_s)) }
    end

    def with_value(lines)
      return with_new_entry(lines) if lines.none? { |line| @entry.match?(line) }

      lines.map do |line|
        before, old, after = @entry.match(line)&.captures
        differs = old && @value && KernelSetting.normalize(old) != KernelSetting.normalize(@value)
        differs ? "#{before}#{@value}#{after}" : line
      end
    end

    # A new entry follows its commented example.
    def with_new_entry(lines)
      raise Failure, 'value is missing' unless @value

      example = lines.index { |line| line.match?(/\A\s*[#;]\s*#{Regexp.escape(name)}([^a-z.]|\z)/) }
      lines.dup.insert(example ? example + 1 : lines.size, "#{name}#{runtime_apart? ? '=' : ' = '}#{@value}")
    end

    # The comment stands on the line above the entry, and begins with the setting's name.
    def with_comment(lines)
      text = self['comment']&.strip or return lines
      position = lines.index { |line| @entry.match?(line) }
      old = lines[position - 1] if position.positive? && own_comment?(lines[position - 1])
      return lines if old.to_s.partition("#{name}:").last.strip == text

      above = lines.first(old ? position - 1 : position)
      above << "# #{name}: #{text}" unless text.empty?
      above + lines.drop(position)
    end
  end

  # The type of the module duritong-sysctl for the running kernel alone.
  class SysctlRuntime < Resource
    type 'sysctl_runtime', { 'name' => :word, 'val' => :line }

    def validate
      @setting = KernelSetting.new(name)
    end

    def sync
      return if Target.offline

      current = @setting.value or raise Failure, "the kernel has no setting #{name}"
      correct('val', current, KernelSetting.normalize(self['val'])) { @setting.set(self['val']) }
    end
  end
end
