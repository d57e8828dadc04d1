module Stead
  # The type of the module puppet-archive: a download that may be unpacked. As for `file`, it is this machine that downloads.
  class Archive < Resource
    DIGITS = { 'md5' => 32, 'sha1' => 40, 'sha256' => 64, 'sha384' => 96, 'sha512' => 128 }.freeze
    SYNONYMS = { 'url' => 'source', 'target' => 'extract_path', 'digest_string' => 'checksum', 'digest_url' => 'checksum_url',
                 'digest_type' => 'checksum_type' }.freeze
    # For each file extension: the command that unpacks it, its key in a hash of extract_flags, and its usual flags. The first match is
    # taken.
    FORMATS = { /\.tar\z/ => %w[tar tar xf], /\.(tgz|tar\.gz)\z/ => %w[tar tar xzf], /\.(tbz|tar\.bz2)\z/ => %w[tar tar xjf],
                /\.(txz|tar\.xz|tar\.Z)\z/ => %w[tar tar xf], /\.gz\z/ => %w[gunzip gunzip -d], /\.bz2\z/ => %w[bunzip2 bunzip2 -d],
                /\.(zip|war|jar)\z/ => %w[unzip zip -o] }.freeze
    KINDS = { 'path' => :path, 'ensure' => PRESENCE, 'source' => :string, 'checksum' => :string, 'checksum_url' => :string,
              'checksum_type' => DIGITS.keys + %w[none sha2], 'checksum_verify' => :boolean, 'extract' => :boolean,
              'extract_path' => :path, 'extract_command' => :string, 'extract_flags' => :any, 'creates' => :path, 'cleanup' => :boolean,
              'user' => :word, 'group' => :word, 'allow_insecure' => %w[false], 'proxy_type' => %w[none],
              'provider' => %w[curl wget ruby] }.freeze

    type 'archive', KINDS.merge(SYNONYMS.transform_values { |parameter| KINDS[parameter] }), 'path'

    def validate
      SYNONYMS.each { |old, new| parameters[new] ||= self[old] }
      parameters['checksum_verify'] = parameters.delete('checksum') == 'true' if %w[true false].include?(self['checksum'])
      parameters.delete('checksum') if self['checksum'] == ''
      return if absent?

      Source.validate([self['source']]) if self['source']
      algorithm(self['checksum']) if self['checksum']
      return unless self['extract']

      require_parameters('extract_path')
      extraction
    end

    def autorequire
      [File.dirname(name.to_s), self['extract_path'] || self['target']].map { |path| catalog.find('File', path) }
    end

    def sync
      @present = Target.stat(name, true)
      return remove if absent?

      unfinished = self['extract'] && Target.stat(marker)
      extracted = !unfinished && self['creates'] && Target.stat(self['creates'], true)
      return if extracted && !@present

      outdated = !@present || !right_checksum?
      due = self['extract'] && (outdated || unfinished || (self['creates'] && !extracted))
      Links.check(name) if outdated || due
      Links.check(self['extract_path']) if due && [nil, 'root', '0'].include?(self['user'])
      change('ensure', 'downloaded') { download } if outdated
      change('creates', "extracted in #{self['extract_path']}") { extract } if due
    end

    private

    def remove
      return unless @present

      Links.check(name)
      change('ensure', 'removed') { [name, marker].each { |path| Target.change({ op: 'remove', path: path }) } }
    end

    # The path of an empty file that exists until the extraction has succeeded. A partial extraction may already have made the path of
    # `creates`.
    def marker
      "#{Target.temporary(name)}-unfinished"
    end

    def set_marker
      Target.replace({ op: 'write', path: marker, mode: 0o600 }) unless Target.stat(marker)
    end

    # Returns the checksum's algorithm. Without a checksum_type, it is derived from the length of the checksum.
    def algorithm(hex)
      named = { 'none' => nil, 'sha2' => 'sha256' }.fetch(self['checksum_type'], self['checksum_type']) || DIGITS.key(hex.size)
      raise Failure, 'the checksum does not fit the checksum_type' unless hex.match?(/\A\h+\z/) && DIGITS[named] == hex.size

      named
    end

    # Returns the expected checksum, or nil if the download is not to be verified.
    def checksum
      return if self['checksum_verify'] == false
      return self['checksum'].downcase if self['checksum']
      return @checksum ||= published_checksum if self['checksum_url']

      raise Failure, 'checksum is missing' if self['checksum_type'] && self['checksum_type'] != 'none'
    end

    def published_checksum
      (Source.read([self['checksum_url']])[/\b\h{32,128}\b/] or raise Failure, 'checksum_url gives no checksum').downcase
    end

    def right_checksum?
      return true unless checksum

      result = Target.ask("#{algorithm(checksum)}sum", name)
      raise Failure, "the checksum of #{name} cannot be computed:\n#{result.output}" unless result.status.zero?

      result.stdout[/\h+/] == checksum
    end

    def download
      require_parameters('source')
      content = Source.find([self['source']], true).first.content
      Target.make_directories(File.dirname(name))
      set_marker if self['extract']
      verify = checksum && "#{algorithm(checksum)}sum <#{Target.temporary(name).shellescape} | grep -q ^#{checksum}"
      content.write({ op: 'write', path: name, mode: 0o644, validate: verify })
    rescue TargetError => e
      raise e.errno == 'EBADMSG' ? Failure.new('the download does not have the checksum') : e
    ensure
      content&.close
    end

    # Returns the shell's command. Puppet passes the flags and a custom command to the shell too.
    def extraction
      custom, flags = parameters.values_at('extract_command', 'extract_flags')
      return custom.sub('%s') { name.shellescape } if custom&.include?('%s')
      return "#{custom} #{flags} #{name.shellescape}" if custom

      program, key, usual = FORMATS.find { |pattern, _| pattern.match?(name) }&.last
      raise Failure, 'the name does not tell the format, so it needs an extract_command' unless program

      "#{program} #{(flags.is_a?(Hash) ? flags[key] : flags) || usual} #{name.shellescape}"
    end

    def extract
      set_marker
      result = Target.run({ shell: extraction, dir: self['extract_path'], as_user: self['user'], as_group: self['group'],
                            timeout_ms: Target::TOOL_TIMEOUT_MS })
      raise Failure, "the extraction exited with #{result.status}:\n#{result.output}" unless result.status.zero?

      Target.change({ op: 'remove', path: name }) unless self['cleanup'] == false
      Target.change({ op: 'remove', path: marker })
    end
  end
end
