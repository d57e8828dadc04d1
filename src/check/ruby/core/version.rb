# Versions as RubyGems orders them: by numbers, and with a letter as the mark of a prerelease.
module Gem
  class Version
    include Comparable

    def self.correct?(text)
      !text.nil? && text.to_s.match?(/\A\s*(?:\d+(?:\.[0-9a-zA-Z]+)*(?:-[0-9A-Za-z-]+(?:\.[0-9A-Za-z-]+)*)?)?\s*\z/)
    end

    def self.create(value)
      value.nil? || value.is_a?(Version) ? value : new(value)
    end

    attr_reader :version, :segments
    alias to_s version

    def initialize(text)
      raise ArgumentError, "Malformed version number string #{text}" unless text.nil? || Version.correct?(text)

      @version = text.to_s.strip.empty? ? '0' : text.to_s.strip.gsub('-', '.pre.')
      @segments = []
      /(\d+)|[a-z]+/i.__each_match(@version) { |part| @segments << (part[1] ? part[1].to_i : part[0]) }
    end

    def prerelease?
      segments.any?(String)
    end

    def release
      Version.new(__numbers.join('.'))
    end

    def bump
      numbers = __numbers.size > 1 ? __numbers[0..-2] : __numbers
      Version.new((numbers[0..-2] << (numbers.last + 1)).join('.'))
    end

    def canonical_segments
      [__numbers, segments.drop(__numbers.size)].flat_map { |part| part.reverse.drop_while { |n| n.eql?(0) }.reverse }
    end

    def <=>(other)
      other = Version.new(other) if other.is_a?(String) && Version.correct?(other)
      return unless other.is_a?(Version)

      ours = canonical_segments
      theirs = other.canonical_segments
      [ours.size, theirs.size].max.times do |i|
        left = ours[i] || 0
        right = theirs[i] || 0
        next if left == right
        return left <=> right if left.instance_of?(right.class)

        return left.is_a?(String) ? -1 : 1
      end
      0
    end

    def inspect
      "#<Gem::Version #{version.inspect}>"
    end

    private

    def __numbers
      segments.take_while { |segment| segment.is_a?(Integer) }
    end
  end

  class Requirement
    def initialize(*constraints)
      @constraints = constraints.flatten.map do |text|
        found = /\A\s*(~>|[<>!]=|[<>=])?\s*(\d\S*)\s*\z/.__match(text.to_s)
        raise ArgumentError, "Illformed requirement #{text.inspect}" unless found

        [found[1] || '=', Version.new(found[2])]
      end
    end

    def satisfied_by?(version)
      @constraints.all? do |operator, bound|
        next version >= bound && version.release < bound.bump if operator == '~>'

        version.__send__(operator == '=' ? '==' : operator, bound)
      end
    end
  end
end

# InSpec depends on this gem, so profiles use it too.
module Semverse
  class Version < Gem::Version
    %i[major minor patch].each_with_index { |name, index| define_method(name) { to_s[/\A[\d.]*/].split('.')[index].to_i } }
  end
end
