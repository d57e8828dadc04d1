module Stead
  # The version of an installed package. It is a string that is ordered as its package manager orders versions.
  #
  # People mostly write the upstream version alone, as in ">= 2.20". By dpkg's rules every version with an epoch would
  # meet that, and 2.20-1 would be newer than 2.20. So the epoch and the revision count only if the other version has them.
  class PackageVersion < String
    FORM = /\A\s*(\d+:)?\d[0-9A-Za-z.+~^_:-]*\s*\z/

    # `manager` is the name that the runner reports. The order of other managers is not known, so their versions stay strings.
    def self.of(text, manager)
      return DpkgVersion.new(text) if manager == 'dpkg'

      manager == 'rpm' ? RpmVersion.new(text) : text
    end

    # The table `packages` shows versions without their epochs.
    def self.without_epoch(text, manager)
      rest = text.sub(/\A\d+:/, '')
      manager == 'dpkg' && rest != text ? DpkgVersionWithoutEpoch.new(rest) : of(rest, manager)
    end

    # Returns the epoch, the upstream version and the revision. The first and the last are nil if the text lacks them.
    def self.parts(text)
      /\A(?:(\d+):)?(.*?)(?:-([^-]*))?\z/m.__match(text.strip).captures
    end

    # Profiles call it to guard against nil, and a plain string would be ordered as text.
    def to_s() = self

    # Returns nil if the other value is no version.
    def <=>(other)
      return unless other.is_a?(String) && other.match?(FORM)

      epoch, upstream, revision = PackageVersion.parts(self)
      other_epoch, _, other_revision = theirs = PackageVersion.parts(other)
      compare([other_epoch && epoch, upstream, other_revision && revision], theirs)
    end

    # Returns whether `self operator expected` holds, or nil if the expected value is no version. If the outcome depends
    # on how an incomplete version is read, a test that passes by it is unproven.
    def holds?(operator, expected)
      text = expected.is_a?(Numeric) ? expected.to_s : expected
      order = self <=> text
      return unless order

      outcome = order.__send__(operator, 0)
      whole_outcome = compare(PackageVersion.parts(self), PackageVersion.parts(text)).__send__(operator, 0)
      if expected.is_a?(Float)
        Unproven.doubt("The number #{text} may stand for another version, since 1.10 and 1.1 are the same number",
                       'Put the version in quotes')
      elsif outcome != whole_outcome
        Unproven.doubt("The order of #{self} and #{text} depends on an epoch or a revision that #{text} lacks",
                       'Write the whole version, in the form of the installed one')
      elsif include?('really') && !text.include?('really')
        Unproven.doubt("#{self} is really an older version than its first number says",
                       'Write the whole version, in the form of the installed one')
      end
      outcome
    end

    private

    def compare(ours, theirs)
      if theirs[0] && !epoch_known?
        Target.unknown("The epoch of the version #{self} is not known here; compare with a version that has none")
      end
      orders = [compare_numbers(ours[0].to_s, theirs[0].to_s), compare_part(ours[1], theirs[1]), compare_part(ours[2].to_s, theirs[2].to_s)]
      orders.find { |order| order != 0 } || 0
    end

    # The numbers are compared as text, because they may have more digits than an integer.
    def compare_numbers(*numbers)
      left, right = numbers.map { |digits| digits.sub(/\A0+/, '') }
      [left.size, left] <=> [right.size, right]
    end
  end

  # A package's version also decides the order when it stands on the right, as in `'5.10' <= version`.
  String.alias_method :__plain_order, :<=>
  String.define_method(:<=>) do |other|
    next __plain_order(other) unless other.is_a?(PackageVersion)

    order = other <=> self
    order && -order
  end

  # A Debian package's version, ordered as deb-version(7) says.
  class DpkgVersion < PackageVersion
    private

    def epoch_known?() = true

    # A part is a series of texts without digits, each followed by a number.
    def compare_part(*parts)
      left, right = parts.map { |part| part.scan(/(\D*)(\d*)/) }
      [left.size, right.size].max.times do |i|
        left_text, left_number = left[i] || ['', '']
        right_text, right_number = right[i] || ['', '']
        order = weights(left_text) <=> weights(right_text)
        order = compare_numbers(left_number, right_number) if order == 0
        return order if order != 0
      end
      0
    end

    # A tilde sorts before the end of the text, which is the final 0. Then come letters, and then all other characters.
    def weights(text)
      all = text.chars.map do |char|
        next -1 if char == '~'

        char.match?(/[A-Za-z]/) ? char.ord : char.ord + 256
      end
      all << 0
    end
  end

  class DpkgVersionWithoutEpoch < DpkgVersion
    private

    def epoch_known?() = false
  end

  # The order is that of rpm-version(7). The runner does not ask rpm for epochs.
  class RpmVersion < PackageVersion
    # The kinds of segments in a version, in ascending order. nil stands for the end of a part.
    KINDS = [:tilde, nil, :caret, :letters, :number].freeze

    private

    def epoch_known?() = false

    # Compares two parts of versions by their segments. Characters that belong to no segment only separate the segments.
    def compare_part(*parts)
      left, right = parts.map { |part| part.scan(/\d+|[A-Za-z]+|[~^]/) }
      [left.size, right.size].max.times do |i|
        order = KINDS.index(kind(left[i])) <=> KINDS.index(kind(right[i]))
        order = kind(left[i]) == :number ? compare_numbers(left[i], right[i]) : left[i] <=> right[i] if order == 0
        return order if order != 0
      end
      0
    end

    def kind(segment)
      case segment
      when '~' then :tilde
      when '^' then :caret
      when /\d/ then :number
      when String then :letters
      end
    end
  end
end
