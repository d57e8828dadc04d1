# OpenSSH's configuration files, read as sshd and ssh read them.
module Stead
  # Reads a file and those that it includes into a list of lines, each with the blocks that it stands in.
  class SshConfigReader
    INCLUDE_DEPTH_MAX = 16 # OpenSSH has the same limit.

    # `blocks` has the Host or Match line that governs this one in each file on the way to it.
    Line = Struct.new(:keyword, :words, :place, :blocks)

    attr_reader :lines

    # A profile makes the resource anew for each control, and the files are parsed once for all of them.
    def self.lines_by_keyword(path, directory)
      @parsed = {} if @parsed.nil? || Stead.options['no-backend-cache']
      @parsed[[path, directory]] ||= new(path, directory).lines.group_by(&:keyword)
    end

    # `directory` is where Include looks for a relative path.
    def initialize(path, directory)
      @directory = directory
      @lines = []
      read(path, [], 0)
    end

    private

    def read(path, outer, depth)
      Target.unknown("#{path}: Include is nested more than #{INCLUDE_DEPTH_MAX} times") if depth > INCLUDE_DEPTH_MAX
      blocks = outer
      Target.read(path).to_s.split("\n").each_with_index do |text, index|
        line = parse(text.strip, "#{path}:#{index + 1}") or next
        opens_block = %w[host match].include?(line.keyword)
        line.blocks = opens_block ? [] : blocks
        blocks = outer + [line] if opens_block
        @lines << line
        included_by(line).each { |inner| read(inner, blocks, depth + 1) } if line.keyword == 'include'
      end
    end

    def parse(text, place)
      return nil if text.empty? || text.start_with?('#')

      match = /\A"?(\w+)"?(?:\s*=\s*|\s+)(.+)\z/.match(text) or Target.unknown("#{place}: this is no keyword with a value")
      keyword = SshKeywords.canonical(match[1])
      Line.new(keyword, SshKeywords::VERBATIM.include?(keyword) ? [match[2]] : split_words(match[2], place), place)
    end

    # Splits at blanks outside quotes. A # that begins a word begins a comment.
    def split_words(text, place)
      words = []
      text.scan(/(?:"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|\\.?|[^\s"'\\])+|["']/).each do |word|
        break if word.start_with?('#')

        Target.unknown("#{place}: a quote is not closed") if ['"', "'"].include?(word)
        words << unquoted(word)
      end
      words
    end

    def unquoted(word)
      word.gsub(/"((?:\\.|[^"\\])*)"|'((?:\\.|[^'\\])*)'|\\([\\"' ])/) do |part|
        part.start_with?('\\') ? part[1] : part[1..-2].gsub(/\\([\\"'])/, '\1')
      end
    end

    def included_by(line)
      line.words.flat_map do |pattern|
        pattern = Target.request('user', uid: Stead.facts['uid'])['home'] + pattern[1..-1] if pattern.start_with?('~/')
        Target.glob(pattern.start_with?('/') ? pattern : "#{@directory}/#{pattern}")
      end
    end
  end
end

module Inspec::Resources
  # A subclass says which lines count, with `in_effect`, and gives its `known_keywords` and `list_keywords`.
  class OpenSshConfig < Inspec.resource(1)
    include FileReader
    include Stead::Settings

    def initialize(path)
      @path = path.to_s
      content
    end

    def content() = @content ||= read_file_content(@path)
    def resource_id() = @path

    # Returns an array of values for each keyword, in lower case.
    def params(*keys)
      all = lines_by_keyword.keys.to_h { |keyword| [keyword, counted(keyword).map { |line| line.words.join(' ') }] }
      Stead::Settings.dig(all.reject { |_, values| values.empty? }, keys.map { |key| Stead::SshKeywords.canonical(key.to_s) })
    end

    def setting_named(name)
      keyword = Stead::SshKeywords.canonical(name)
      unless lines_by_keyword.key?(keyword) || Stead::SshKeywords.words_of(known_keywords).key?(keyword)
        suggestion = Stead.suggestion(keyword, Stead::SshKeywords.words_of(known_keywords).keys)
        raise Stead::ProfileError, "OpenSSH has no keyword '#{name}' for #{@path}#{suggestion}"
      end

      lines = counted(keyword)
      explain(name, keyword, lines) if lines_by_keyword.key?(keyword)
      values = lines.map { |line| line.words.join(' ') }
      values.size > 1 ? values : values[0]
    end

    private

    def lines_by_keyword
      @lines_by_keyword ||= Stead::SshConfigReader.lines_by_keyword(@path, include_directory)
    end

    def include_directory() = '/etc/ssh'

    def counted(keyword)
      lines = in_effect(lines_by_keyword[keyword] || [])
      list_keywords.include?(keyword) ? lines : lines.first(1)
    end

    # A verdict holds for connections that no special block matches, so the blocks that say otherwise are named.
    def explain(name, keyword, lines)
      Stead.note("#{name} is set in #{lines.map(&:place).join(', ')}", on_failure: true) unless lines.empty?
      lines_by_keyword[keyword].each do |line|
        block = line.blocks.find { |opening| !applies?(opening) } or next
        next if lines.any? { |counting| counting.words == line.words }

        Stead.note("#{line.place} sets #{name} to #{line.words.join(' ')} for #{block.keyword.capitalize} #{block.words.join(' ')}")
      end
    end

    # Whether a name fits a list of patterns. A name of nil fits only *, and so stands for any unnamed host or user.
    def fits?(name, patterns)
      negated, plain = patterns.partition { |pattern| pattern.start_with?('!') }
      fit = lambda do |pattern|
        next pattern.delete('*').empty? if name.nil?

        Regexp.new("\\A#{Regexp.escape(pattern).gsub('\\*', '.*').gsub('\\?', '.')}\\z").match?(name)
      end
      plain.any?(&fit) && negated.none? { |pattern| fit.call(pattern[1..-1]) }
    end

    # Returns the criteria of a Match line as pairs of a name and its patterns, which are nil for those without any.
    def criteria_of(line)
      words = line.words.flat_map { |word| word.split('=', 2) }
      criteria = []
      until words.empty?
        name = words.shift.downcase
        criteria << [name, %w[all canonical final invalid-user].include?(name.delete_prefix('!')) ? nil : words.shift.to_s.split(',')]
      end
      criteria
    end
  end

  class SshdConfig < OpenSshConfig
    name 'sshd_config'

    def initialize(path = nil)
      super(path || '/etc/ssh/sshd_config')
    end

    def to_s() = 'SSHD Configuration'

    private

    def known_keywords() = Stead::SshKeywords::SERVER
    def list_keywords() = Stead::SshKeywords::SERVER_LISTS

    # `Match all` applies to every connection, and so does `Match User *`, unless it has exceptions.
    def applies?(line)
      criteria_of(line).all? { |name, patterns| name == 'all' || (name != 'rdomain' && patterns == %w[*]) }
    end

    # What a Match block sets replaces the global setting, even one that comes before it.
    def in_effect(lines)
      global, matched = lines.select { |line| line.blocks.all? { |block| applies?(block) } }.partition { |line| line.blocks.empty? }
      return global + matched if matched.empty? || %w[include port listenaddress hostkey subsystem].include?(matched[0].keyword)

      matched
    end
  end

  # The file that the running sshd was started with.
  class SshdActiveConfig < SshdConfig
    name 'sshd_active_config'

    def initialize
      commands = Stead::Target.live? ? Processes.new(%r{\A(sshd: )?(\S*/)?sshd( -|\z)}).commands : []
      paths = commands.map { |command| command[/ -[a-zA-Z]*f ?(\S+)/, 1] || '/etc/ssh/sshd_config' }.uniq
      Stead::Target.unknown("Several sshd run, with #{paths.join(' and ')}; name one with sshd_config") if paths.size > 1
      super(paths[0])
    end

    def active_path() = @path
    def to_s() = "SSHD Active Configuration (active path: #{@path})"
  end

  class SshConfig < OpenSshConfig
    name 'ssh_config'

    # Without the option `host`, the settings are those for a host that no block names.
    def initialize(path = nil, options = {})
      @host = Stead::Target.options(options, %i[host])[:host]
      super(path || '/etc/ssh/ssh_config')
    end

    def to_s() = 'SSH Configuration'

    private

    def known_keywords() = Stead::SshKeywords::CLIENT
    def list_keywords() = Stead::SshKeywords::CLIENT_LISTS
    def include_directory() = @path.to_s[%r{\A.*/\.ssh(?=/)}] || super

    def applies?(line)
      return fits?(@host, line.words) if line.keyword == 'host'

      criteria_of(line).all? do |name, patterns|
        plain = name.delete_prefix('!')
        next name == plain if %w[all final].include?(plain)

        %w[host originalhost].include?(plain) && fits?(@host, patterns) == (name == plain)
      end
    end

    # `Match final` applies in a second pass, so all other lines come first.
    def in_effect(lines)
      applied = lines.select { |line| line.blocks.all? { |block| applies?(block) } }
      applied.partition { |line| line.blocks.none? { |block| block.keyword == 'match' && block.words.include?('final') } }.inject(:+)
    end
  end
end
