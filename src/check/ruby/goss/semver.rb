# The ranges of `semver-constraint`, such as ">1.0.0 <2.0.0 || 3.x".
module Stead
  module Goss
    class SemverRange
      # For each operator, the outcomes of <=> that satisfy it.
      OPERATORS = { '' => [0], '=' => [0], '==' => [0], '!' => [-1, 1], '!=' => [-1, 1], '>' => [1], '>=' => [0, 1],
                    '<' => [-1], '<=' => [-1, 0] }.freeze

      # Returns an array that sorts as semver.org says: a pre-release comes before its release, and numbers before words.
      def self.key(text)
        match = /\A(0|[1-9]\d*)\.(0|[1-9]\d*)\.(0|[1-9]\d*)(?:-([\dA-Za-z.-]+))?(?:\+[\dA-Za-z.-]+)?\z/.match(text.to_s)
        raise ArgumentError, "#{text.inspect} is not a semantic version" unless match

        parts = match[4].to_s.split('.').map { |part| part.match?(/\A\d+\z/) ? [0, part.to_i] : [1, part] }
        [match[1].to_i, match[2].to_i, match[3].to_i, match[4] ? 0 : 1, parts]
      end

      def initialize(text)
        @alternatives = text.split('||', -1).map do |alternative|
          alternative.gsub(/([<>=!])\s+/, '\1').split(' ').map { |word| condition(word) }
        end
        raise ArgumentError, "'#{text}' is not a range of versions" if @alternatives.empty? || @alternatives.any?(&:empty?)
      end

      def cover?(version)
        key = SemverRange.key(version)
        @alternatives.any? { |all| all.all? { |outcomes, bound| outcomes.include?(key.first(bound.size) <=> bound) } }
      end

      private

      # A version with a wildcard is compared by the numbers before it.
      def condition(word)
        operator = word[/\A[<>=!]*/]
        version = word.delete_prefix(operator)
        wildcard = version[/\A(\d+(?:\.\d+)?)(?:\.x)+\z/, 1]
        [OPERATORS[operator] || raise(ArgumentError, "'#{operator}' is not an operator"),
         wildcard ? wildcard.split('.').map(&:to_i) : SemverRange.key(version)]
      end
    end
  end
end
