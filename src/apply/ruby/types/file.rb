module Stead
  # A file, a link, or a directory with what is in it. Each entry of a recursion is a resource of its own.
  class FileResource < Resource
    SELINUX = %w[seluser selrole seltype selrange].freeze
    COMMON = { 'path' => :path, 'owner' => :string, 'group' => :string, 'mode' => :mode, 'replace' => :boolean, 'backup' => :string,
               'show_diff' => :boolean, 'validate_cmd' => :string, 'force' => :boolean, 'selinux_ignore_defaults' => :boolean }
             .merge(SELINUX.to_h { |name| [name, :any] }).freeze
    KINDS = { 'file' => 'file', 'directory' => 'directory', 'link' => 'symlink', 'present' => 'present', 'absent' => 'absent',
              'false' => 'absent' }.freeze
    DEPTH_MAX = 64 # The limit on the depth of a recursion, since links that are followed may form a loop.
    # A failure deeper than this is taken for a loop of links and ends the recursion, whose branches would otherwise multiply.
    LOOP_DEPTH = 32
    EndOfRecursion = Class.new(Failure)

    type 'file', COMMON.merge(
      { 'ensure' => :string, 'content' => :string, 'source' => :strings, 'target' => :string, 'recurse' => %w[true false remote],
        'recurselimit' => :integer, 'purge' => :boolean, 'ignore' => :strings, 'links' => %w[manage follow], 'max_files' => %w[0 -1],
        'sourceselect' => %w[first all], 'source_permissions' => %w[ignore use use_when_creating], 'validate_replacement' => :string,
        'checksum' => :string, 'checksum_value' => :string, 'provider' => %w[posix] }
    ), 'path'

    # Turns the shell's patterns into one regular expression for a whole name. Only with `hidden` does a wildcard match a leading dot.
    def self.glob(patterns, hidden = false)
      # A code point in the expression makes it match characters instead of bytes.
      parts = patterns.map do |pattern|
        (hidden || pattern.start_with?('.') ? '' : '(?!\.)') + pattern.gsub(/\[!?[^\]]+\]|\\?./m) do |part|
          { '*' => '.*', '?' => '[^\u{10ffff}]' }[part] || (part.size > 2 ? part.sub('[!', '[^') : Regexp.escape(part[-1]))
        end
      end
      Regexp.new("\\A(?:#{parts.join('|')})\\z", Regexp::MULTILINE)
    end

    # Returns the directories above a path, the nearest first.
    def self.parents_of(path)
      parts = clean_path(path).split('/')
      (1...parts.size).map { |count| count == 1 ? '/' : parts.first(count).join('/') }.reverse
    end

    # The messages of the entries that have failed, which all entries of a recursion share.
    attr_writer :failures

    def validate
      parameters['ensure'] = 'link' if self['ensure'] == 'symlink' && self['target']
      unless self['ensure'].nil? || KINDS[self['ensure']]
        # Puppet takes any other word for the target of a link, and so a typing error would replace the file.
        raise Failure, "ensure: #{quote(self['ensure'])} is not supported; a link takes a target" unless self['ensure'].match?(%r{[/.]})

        parameters.merge!({ 'target' => self['target'] || self['ensure'], 'ensure' => 'link' })
      end
      parameters['ensure'] = 'absent' if self['ensure'] == 'false'
      raise Failure, 'content, source and target exclude each other' if parameters.slice('content', 'source', 'target').size > 1
      raise Failure, 'a recursion over the target of a link is not supported' if self['target'] && self['recurse'] == 'true'
      raise Failure, 'checksum_value has to be a SHA-256' if self['checksum_value'] && self['checksum_value'].size != 64
      raise Failure, 'SELinux labels are not supported' if (parameters.keys & SELINUX).any? && Target.selinux?

      require_parameters('target') if self['ensure'] == 'link'
      validate_source if self['source'] && !absent?
      FileResource.glob(self['ignore']) if self['ignore']
      backup_path('')
    end

    def parents
      FileResource.parents_of(name.to_s)
    end

    def autorequire
      [catalog.find('File', parents.find { |path| catalog.find('File', path) }), catalog.find('File', self['target'] || self['ensure']),
       catalog.find('User', self['owner']), catalog.find('Group', self['group']), *mounts_above]
    end

    def queries
      [Links.stat_request(name)] + ((self['content'] || self['source']) && self['replace'] != false ? [Target.digest_request(name)] : [])
    end

    def sync
      sources = self['source'] && !absent? ? Source.find(self['source'], self['links'] == 'follow') : []
      @failures = []
      sync_tree(self['sourceselect'] == 'all' ? sources : sources.first(1), 0)
      raise Failure, @failures.first if @failures.size == 1
      raise Failure, "#{@failures.size} entries have failed: #{@failures.join("\n")}" if @failures.any?
    end

    def sync_tree(sources, depth)
      @source = sources.first
      kind = @source&.kind || KINDS[self['ensure']] || (self['target'] && 'symlink') || (self['content'] && 'file')
      kind = 'symlink' if self['target'] && kind == 'present'
      @path = self['links'] == 'follow' && !%w[absent symlink].include?(kind) ? Links.realpath(name) : name
      @stat = Links.stat(@path)
      current = @stat ? @stat['type'] : 'absent'
      kind = current if kind.nil? || (@stat && (kind == 'present' || self['replace'] == false))
      kind = current if current == 'directory' && kind != current && !removable?(kind, depth)
      @permissions = source_permissions.merge(parameters.slice('owner', 'group', 'mode'))
      converge(kind, current)
      transaction.audit.manages(@path) if determined?(kind)
      recurse(sources, depth) if kind == 'directory' && %w[true remote].include?(self['recurse']) && depth != self['recurselimit']
    end

    private

    def validate_source
      Source.validate(self['source'])
      downloads = self['source'].any? { |url| Source.parse(url, false).is_a?(Source::Download) }
      raise Failure, 'source_permissions: a download has none' if downloads && self['source_permissions']&.start_with?('use')
    end

    # Returns the parameters that the source stands in for. As in Puppet, only root takes the owner and the group.
    def source_permissions
      applies = self['source_permissions'] == 'use' || (self['source_permissions'] == 'use_when_creating' && !@stat)
      return {} unless @source && applies

      uid, gid, mode = @source.permissions
      taken = { 'mode' => format('%04o', mode) }
      Target.uid.zero? ? taken.merge({ 'owner' => uid.to_s, 'group' => gid.to_s }) : taken
    end

    def mounts_above
      catalog.grouped('Mount', 'name').empty? ? [] : parents.map { |path| catalog.find('Mount', path) }
    end

    def converge(kind, current)
      kind == current ? update(kind) : create(kind == 'present' ? 'file' : kind)
    ensure
      @content&.close
      @content = nil
    end

    def determined?(kind)
      !noop? && self['replace'] != false && { 'file' => self['content'] || @source, 'symlink' => self['target'], 'absent' => absent? }[kind]
    end

    def removable?(kind, depth)
      return depth.zero? || !catalog.manages_below?(name) if force?
      raise Failure, "#{name} is a directory, which only force => true replaces" unless kind == 'absent'

      Log.write('notice', "#{ref}: this directory stays, because only force => true removes one")
      false
    end

    def force?
      self['force']
    end

    def content
      return @content if @content

      @content = @source ? @source.content : Content::Text.new(self['content'].to_s)
      expected = self['checksum_value']&.downcase if @source || self['content']
      raise Failure, 'the content does not have the checksum_value' if expected && expected != @content.sha256

      @content
    end

    def link
      @source ? @source.link : self['target']
    end

    def create(kind)
      change('ensure', kind == 'absent' ? 'removed' : "created as a #{kind}") do
        content if kind == 'file'
        wanted = attributes(kind, nil) unless kind == 'absent'
        back_up
        remove(kind, wanted) if @stat
        Target.make_directories(Facts::VARDIR, 0o751) if File.dirname(@path) == Facts::VARDIR
        make(kind, wanted) if wanted
      end
    end

    # Removes what is at the path if a rename cannot replace it: when a directory is there, or a directory or nothing is wanted.
    def remove(kind, wanted)
      return %w[absent directory].include?(kind) && Target.change({ op: 'remove', path: @path }) if @stat['type'] != 'directory'

      if kind == 'file' && self['validate_cmd']
        make(kind, wanted, Target.temporary(@path))
        Target.change({ op: 'remove', path: Target.temporary(@path) })
      end
      backup = backup_path('')
      raise Failure, 'a directory cannot go into a bucket: give backup a suffix, or false' if backup && !backup.start_with?("#{name}.")

      backup ? move_aside(backup.delete_prefix(name)) : Target.change({ op: 'remove', path: @path, recursive: true })
    end

    # This takes mv, because an overlay file system cannot rename a directory of a lower layer.
    def move_aside(suffix)
      entry = "./#{File.basename(@path)}"
      Target.tool(['mv', '-T', entry, entry + suffix], '', Links.realpath(File.dirname(@path)))
    end

    def make(kind, wanted, path = @path)
      return Target.change(wanted.merge(op: 'mkdir', path: path)) if kind == 'directory'
      return Target.replace(wanted.merge(op: 'symlink', path: path, link: link)) if kind == 'symlink'

      validation = self['validate_cmd']&.gsub(self['validate_replacement'] || '%') { Target.temporary(path).shellescape }
      content.write(wanted.merge(op: 'write', path: path, validate: validation && "exec >&2; #{validation}"))
    rescue TargetError => e
      raise Failure, "the directory #{File.dirname(path)} does not exist" if e.errno == 'ENOENT' && !Target.stat(File.dirname(path), true)
      raise e unless e.errno == 'EBADMSG'

      raise Failure, "validate_cmd has refused the new content:\n#{e.message}"
    end

    # Returns the wanted attributes. Those that the resource does not set keep their values from `stat`.
    def attributes(kind, stat)
      mode = stat ? stat['mode'] : ({ 'file' => 0o644 }[kind])
      owner, group, given_mode = @permissions.values_at('owner', 'group', 'mode')
      mode = Mode.apply(given_mode, mode || 0o755, kind == 'directory') if given_mode
      { uid: owner ? Target.id_of('user', owner) : stat&.fetch('uid'),
        gid: group ? Target.id_of('group', group) : stat&.fetch('gid'), mode: kind == 'symlink' ? nil : mode }
    end

    def update(kind)
      return if kind == 'absent'

      wanted = attributes(kind, @stat)
      if self['replace'] != false
        update_content(wanted) if kind == 'file' && (self['content'] || @source)
        correct('target', @stat['link'], link) { make(kind, wanted) } if kind == 'symlink'
      end
      { 'owner' => :uid, 'group' => :gid }.each do |property, id|
        next if wanted[id] == @stat[id.to_s]

        # A change of owner clears the set-user-ID bit, so the mode is set again, but only if the resource manages it.
        restored = @permissions['mode'] && :mode
        correct(property, @stat[property] || @stat[id.to_s], @permissions[property]) { chattr(wanted.slice(id, restored)) }
      end
      correct('mode', format('%04o', @stat['mode']), format('%04o', wanted[:mode])) { chattr(wanted.slice(:mode)) } if wanted[:mode]
    end

    def chattr(wanted)
      Target.change(wanted.merge(op: 'chattr', path: @path, link: @stat['link']))
    end

    def update_content(wanted)
      return if Target.query(Target.digest_request(@path))&.fetch('hex') == (self['checksum_value']&.downcase || content.sha256)

      if transaction.show_diff && self['show_diff'] != false && !sensitive && [@stat['size'], content.size].max <= Diff::SIZE_MAX
        Log.write('notice', "#{ref}/content:\n#{Diff.of(Links.read(@path).to_s, content.read)}")
      end
      change('content', 'changed') do
        back_up
        make('file', wanted)
      end
    end

    # Returns where the old content is kept, or nil. A bucket is a directory in which each file is named by its SHA-256.
    def backup_path(sha256)
      backup = { 'true' => '.puppet-bak', 'false' => nil }.fetch(self['backup'], self['backup'])
      return backup && (name + backup) if backup.nil? || backup.start_with?('.')

      bucket = catalog.find('Filebucket', backup)
      raise Failure, "backup: there is no filebucket #{backup}" unless bucket || backup == 'puppet'
      return if sensitive || Stead.secrets? || Target.offline

      directory = (bucket && bucket['path']) || ("#{Facts::VARDIR}/clientbucket" if Target.uid.zero?)
      directory && "#{directory}/#{sha256}"
    end

    def back_up
      return unless @stat && @stat['type'] == 'file' && backup_path('')

      old = Content.on_target(@path)
      path = backup_path(old.sha256)
      Target.make_directories(File.dirname(path), 0o751)
      old.write({ op: 'write', path: path, mode: 0o600 })
    end

    def recurse(sources, depth)
      raise Failure, "#{name} is nested more than #{DEPTH_MAX} deep" if depth > DEPTH_MAX

      offered = sources.select { |source| source.kind == 'directory' }.map(&:children)
      present = self['recurse'] == 'true' && @stat && @stat['type'] == 'directory' ? Target.list(@path) : []
      entries = (present + offered.flat_map(&:keys)).uniq.grep_v(FileResource.glob(self['ignore'] || [])).sort
      entries.each_slice(Transaction::PREFETCH_MAX) do |some|
        Target.prefetch(some.map { |entry| Links.stat_request(File.join(name, entry)) })
        some.each { |entry| sync_entry(File.join(name, entry), offered.filter_map { |children| children[entry] }, depth + 1) }
      end
    end

    # Syncs one entry of a recursion, unless the path has a resource of its own, even one that this run does not apply. One entry's failure
    # does not keep the others from being synced.
    def sync_entry(path, sources, depth)
      mounted = self['purge'] && Links.stat(path)&.key?('mount')
      return if catalog.find('File', path) || (mounted && sources.empty?)

      own = { 'path' => path, 'ensure' => sources.empty? && self['purge'] ? 'absent' : nil }
      inherited = parameters.except('source', 'content', 'checksum_value', mounted && 'purge')
      entry = FileResource.new({ 'type' => 'File', 'title' => path, 'parameters' => inherited.merge(own) }, catalog)
      entry.transaction = transaction
      transaction.size += 1
      entry.sensitive = sensitive
      entry.failures = @failures
      entry.sync_tree(sources, depth)
    rescue Failure, FileError, TargetError => e
      raise EndOfRecursion, e.message if depth > LOOP_DEPTH || e.is_a?(EndOfRecursion)

      @failures << "#{path}: #{e.message}"
    end
  end
end
