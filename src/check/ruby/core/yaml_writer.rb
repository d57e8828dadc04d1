module Stead
  # Writes YAML in the layout of Ruby's, but it folds no long line, and quotes every string that might need it.
  module YamlWriter
    class << self
      def document(value) = "---#{nested?(value) ? "\n" : ' '}#{lines(value).join("\n")}\n"

      private

      def nested?(value) = (value.is_a?(Hash) || value.is_a?(Array)) && !value.empty?

      def lines(value)
        return [scalar(value)] unless nested?(value)
        return value.flat_map { |key, item| member(scalar(key), item) } if value.is_a?(Hash)

        value.flat_map { |item| lines(item).each_with_index.map { |line, index| "#{index.zero? ? '-' : ' '} #{line}".rstrip } }
      end

      def member(key, value)
        return ["#{key}: #{scalar(value)}".rstrip] unless nested?(value)

        ["#{key}:"] + lines(value).map { |line| value.is_a?(Hash) ? "  #{line}" : line }
      end

      def scalar(value)
        case value
        when String then string(value)
        when Symbol then value.inspect
        when Hash, Array then JSON.generate(value)
        when nil, true, false, Numeric, Time, Date then value.to_s
        else raise TypeError, "a #{value.class} cannot be written as YAML"
        end
      end

      def string(text)
        return JSON.generate(text) if text.match?(/\A\W|[\x00-\x1f]/)

        text.match?(/: | #|[: ]\z/) || YAML.__scalar(text) != text ? "'#{text.gsub("'", "''")}'" : text
      end
    end
  end
end
