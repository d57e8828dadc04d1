module Stead
  # A resource that owns some lines of a file. A subclass has `path`, and a pure `edit` from the file's lines to what they should be.
  class Lines < Resource
    # Returns the lines without their line feeds, or nil if there is no such file.
    def self.read(path)
      Links.read(path)&.split("\n", -1)&.tap { |lines| lines.pop if lines.last == '' }
    end

    # Writes the lines. The file keeps its owner and its mode, and a link to it stays a link.
    def self.write(path, lines, mode = nil)
      path = Links.realpath(path)
      stat = Links.stat(path, true) || { 'mode' => 0o644 }
      request = { op: 'write', path: path, uid: stat['uid'], gid: stat['gid'], mode: mode || stat['mode'] }
      Target.replace(request, lines.map { |line| "#{line}\n" }.join)
    end

    def sync
      before = load
      after = edit(before.dup)
      change('ensure', absent? ? 'removed' : "set in #{path}") { store(after) } if after != before
    end

    private

    def load
      Lines.read(path) || []
    end

    def store(lines)
      Lines.write(path, lines)
    end

    # Puts the line in the place of the first one that the block selects, or at the end, and drops the others.
    def put(lines, line, &block)
      position = lines.index(&block) || lines.size
      lines.reject(&block).insert(position, line).compact
    end
  end

  # The type file_line of the module puppetlabs-stdlib.
  class FileLine < Lines
    type 'file_line', { 'ensure' => PRESENCE, 'path' => :path, 'line' => :string, 'match' => :regexp, 'after' => :regexp,
                        'multiple' => :boolean, 'replace' => :boolean, 'match_for_absence' => :boolean, 'append_on_no_match' => :boolean,
                        'replace_all_matches_not_matching_line' => :boolean, 'encoding' => %w[UTF-8 utf-8] }

    def validate
      require_parameters('path', absent? && self['match_for_absence'] && self['match'] ? 'match' : 'line')
      @line_text = self['line']&.delete_suffix("\n")
    end

    def autorequire
      [catalog.find('File', path)]
    end

    def path
      self['path']
    end

    def edit(lines)
      return lines - (self['match_for_absence'] && self['match'] ? single(matching(lines, 'match')) : same(lines)) if absent?

      others = matching(lines, 'match') - same(lines)
      return lines if same(lines).any? && (others.empty? || !self['replace_all_matches_not_matching_line'])
      return add(lines) if others.empty?
      return lines if self['replace'] == false

      single(others)
      lines.map { |line| self['match'].match?("#{line}\n") ? @line_text : line }
    end

    private

    def load
      Lines.read(path) || (absent? ? [] : raise(Failure, "#{path} does not exist"))
    end

    def same(lines)
      lines.select { |line| line.chomp == @line_text || line == @line_text }
    end

    def matching(lines, parameter)
      self[parameter] ? lines.select { |line| self[parameter].match?("#{line}\n") } : []
    end

    def single(found)
      found.size > 1 && !self['multiple'] ? raise(Failure, "#{found.size} lines of #{path} match, which needs multiple => true") : found
    end

    def add(lines)
      return lines if self['match'] && self['append_on_no_match'] == false

      places = matching(lines, 'after')
      return lines << @line_text if places.empty?
      return lines.insert(lines.index(places.first) + 1, @line_text) if self['match']

      single(places)
      lines.flat_map { |line| places.include?(line) ? [line, @line_text] : [line] }
    end
  end

  # A line of /etc/hosts.
  class HostEntry < Lines
    type 'host', { 'name' => :word, 'ensure' => PRESENCE, 'ip' => :word, 'host_aliases' => :strings, 'comment' => :line, 'target' => :path,
                   'provider' => %w[parsed] }

    def validate
      raise Failure, "ip: #{quote(self['ip'])} is no IP address" if self['ip'] && !self['ip'].match?(/\A(\d+(\.\d+){3}|[\h.]*:[\h:.]+)\z/)
      raise Failure, 'an alias cannot have white space' if self['host_aliases']&.any? { |other| other.match?(/\s/) }
    end

    def path
      self['target'] || '/etc/hosts'
    end

    # A name may have a line for each family of addresses, and only one of them is changed.
    def edit(lines)
      own = lines.select { |line| line.include?(name) && parse(line)[1] == name }
      return lines - own if absent?

      line = own.find { |candidate| parse(candidate)[0].include?(':') == self['ip'].to_s.include?(':') } || own.first
      old = parse(line.to_s)
      new = [self['ip'] || old[0], name, self['host_aliases']&.join(' ') || old[2], self['comment']&.strip || old[3]]
      raise Failure, 'ip is missing' unless new[0]

      new == old ? lines : put(lines, [*new.first(3), "# #{new[3]}"].grep_v(/\A(# )?\z/).join("\t")) { |other| other == line }
    end

    private

    def parse(line)
      entry, _, comment = line.partition('#')
      words = entry.split
      [words[0], words[1], words.drop(2).join(' '), comment.strip]
    end
  end
end
