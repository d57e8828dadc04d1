module Stead
  # Removes old or large files. A directory goes only once it is empty.
  class Tidy < Resource
    UNITS = { 'age' => { 's' => 1, 'm' => 60, 'h' => 3600, 'd' => 86_400, '' => 86_400, 'w' => 604_800 },
              'size' => { 'b' => 1, 'k' => 1 << 10, '' => 1 << 10, 'm' => 1 << 20, 'g' => 1 << 30, 't' => 1 << 40 } }.freeze
    DEPTHS = { nil => 0, 'false' => 0, 'true' => FileResource::DEPTH_MAX, 'inf' => FileResource::DEPTH_MAX }.freeze

    type 'tidy', { 'path' => :path, 'recurse' => :string, 'matches' => :strings, 'age' => :string, 'size' => :string,
                   'type' => %w[atime mtime ctime], 'rmdirs' => :boolean, 'backup' => %w[false], 'max_files' => %w[0] }, 'path'

    def validate
      @age, @size = %w[age size].map { |parameter| self[parameter] && quantity(parameter) }
      @depth = DEPTHS[self['recurse']] || self['recurse'][/\A\d+\z/]&.to_i or raise Failure, 'recurse takes true, false or a number'
      raise Failure, 'matches needs recurse' if self['matches'] && @depth.zero?

      @pattern = FileResource.glob(self['matches'] || ['*'], true)
    end

    # Times of files are compared with the target's own clock.
    def sync
      @now = Target.tool(['date', '+%s']).stdout.to_i if @age
      visit(name, @depth)
    end

    private

    def quantity(parameter)
      number, unit = self[parameter].downcase.match(/\A(\d+)([a-z]?)[a-z]*\z/)&.captures
      number.to_i * (UNITS[parameter][unit] or raise Failure, "#{parameter}: '#{self[parameter]}' has no known unit")
    end

    # Returns whether the path is gone.
    def visit(path, depth)
      stat = Links.stat(path) or return true
      return false if stat['mount'] && path != name

      if stat['type'] == 'directory'
        emptied = Target.list(path).map { |entry| depth.positive? && visit(File.join(path, entry), depth - 1) }.all?
        return false unless emptied && self['rmdirs']
      end
      return false if catalog.find('File', path) || !@pattern.match?(File.basename(path)) || !due?(stat)

      change('ensure', "removed #{path}") { Target.change({ op: 'remove', path: path }) }
      true
    end

    def due?(stat)
      (!@age && !@size) || (@age && @now - stat[self['type'] || 'atime'] >= @age) || (@size && stat['size'] >= @size)
    end
  end
end
