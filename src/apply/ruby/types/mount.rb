module Stead
  # A line of fstab, and whether its file system is mounted. In an image, only the line is managed.
  class Mount < Resource
    FIELDS = %w[device name fstype options dump pass].freeze
    FSTAB = '/etc/fstab'.freeze

    type 'mount', { 'name' => :line, 'ensure' => %w[present defined mounted unmounted absent], 'device' => :line, 'fstype' => :word,
                    'options' => :word, 'dump' => %w[0 1], 'pass' => :integer, 'atboot' => :boolean, 'remounts' => :boolean,
                    'target' => :path, 'provider' => %w[parsed] }

    # fstab and the kernel's table write white space and backslashes as octal numbers.
    def self.unescape(field)
      field.gsub(/\\[0-3][0-7]{2}/) { |code| code[1..].to_i(8).chr }
    end

    def self.escape(text)
      text.gsub(/[\s\\]/) { |character| format('\\%03o', character.ord) }
    end

    # The mount point, without slashes at its end.
    def name
      Resource.clean_path(Mount.unescape(super.to_s))
    end

    def validate
      %w[device options].each { |field| parameters[field] &&= Mount.unescape(self[field]) }
      raise Failure, 'a mount point cannot be empty or begin with - or #' unless name.match?(/\A[^-#]/)
      raise Failure, 'a device cannot be empty or begin with #' if self['device'] && !self['device'].match?(/\A[^#]/)
      return if self['atboot'].nil? || absent?

      automatic = !self['options'].to_s.split(',').include?('noauto')
      raise Failure, 'on Linux, only the option noauto decides what is mounted at boot, and atboot contradicts it' if
        self['atboot'] != automatic
    end

    def autorequire
      FileResource.parents_of(name).map { |parent| catalog.find('Mount', parent) }
    end

    def sync
      @is_fresh = false
      check_mount_point unless absent?
      was_mounted = mounted?
      must_unmount = was_mounted && %w[absent unmounted].include?(self['ensure'])
      change('ensure', 'unmounted') { unmount } if must_unmount
      @remounts_after_edit = was_mounted && !must_unmount && !swap?
      edited = absent? ? remove_lines : set_line
      if edited && @remounts_after_edit
        change('options', 'remounted') { remount_after_edit }
      elsif self['ensure'] == 'mounted' && !was_mounted && !Target.offline
        change('ensure', 'mounted') { mount }
      end
    end

    def refresh
      remount if mounted? && !swap? && !@is_fresh
    end

    private

    def table
      self['target'] || FSTAB
    end

    def swap?
      self['fstype'] == 'swap'
    end

    # mount, umount and systemd all follow a link at the mount point.
    def check_mount_point
      Links.check(name) if name.start_with?('/')
    end

    def mounted?
      return false if Target.offline || !name.start_with?('/')

      mounts = Lines.read('/proc/self/mounts') or raise Failure, 'what is mounted is unknown, because the target has no /proc'
      mounts.any? { |line| Mount.unescape(line.split[1]) == name } || mounted_through_link?
    end

    # What a link leads to may be another mount point, which is not this resource's to unmount or remount.
    def mounted_through_link?
      real = Target.realpath(name)
      return false unless real != name && Target.stat(name, true).key?('mount')

      lines = Lines.read(table) || []
      lines.any? { |line| parse(line) } && lines.none? { |line| parse(line, real) }
    end

    def mount(*options)
      Target.tool(['mount', (['--fstab', table] if table != FSTAB), options, name])
      @is_fresh = true
    end

    def unmount
      check_mount_point
      Target.tool(['umount', name])
    end

    def remount
      return mount('-o', 'remount') unless self['remounts'] == false

      unmount
      mount
    end

    # Returns the fields of a line that is about this mount point, or nil.
    def parse(line, point = name)
      words = line.split
      return if words.size < 2 || words.first.start_with?('#')

      entry = FIELDS.zip(words.map { |word| Mount.unescape(word) }).to_h
      entry['name'] = Resource.clean_path(entry['name'])
      entry if entry['name'] == point
    end

    # Several swap areas share the mount point "none", so there the device says which line is meant.
    def remove_lines
      lines = Lines.read(table) || []
      kept = lines.reject do |line|
        entry = parse(line)
        entry && (name.start_with?('/') || [nil, entry['device']].include?(self['device']))
      end
      change('ensure', "removed from #{table}") { Lines.write(table, kept) } if kept != lines
      kept != lines
    end

    # Returns whether the line had to change.
    def set_line
      lines = Lines.read(table) || []
      own = lines.each_index.select { |i| parse(lines[i]) }
      position = own.find { |i| parse(lines[i])['device'] == self['device'] } || own.last
      return false unless position || self['ensure']

      old = position ? parse(lines[position]) : {}
      new = wanted(old)
      return false if new == old

      position ||= lines.size
      lines[position] = FIELDS.map { |field| Mount.escape(new[field]) }.join("\t") + lines[position].to_s[/\s+#.*/].to_s
      change('ensure', "set in #{table}") { store(lines) }
      true
    end

    # Writes fstab. A needed remount goes into the journal first, since a later run could not otherwise tell that the mount has its old
    # options.
    def store(lines)
      journal.expect([self]) if @remounts_after_edit
      Lines.write(table, lines)
    end

    def remount_after_edit
      remount
      journal.refreshed(self)
    end

    # As in Puppet, dump and pass become 0 unless they are given. The other fields stay as they are.
    def wanted(old)
      given = parameters.slice(*FIELDS).transform_values(&:to_s)
      entry = [{ 'options' => 'defaults' }, old.compact, { 'dump' => '0', 'pass' => '0' }, given, { 'name' => name }].inject(:merge)
      FIELDS.each { |field| raise Failure, "#{field} is missing" unless entry[field] }
      entry
    end
  end
end
