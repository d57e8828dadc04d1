# JSON and YAML. Their parsers are in host_data.c.
module JSON
  class JSONError < StandardError; end
  class ParserError < JSONError; end
  class GeneratorError < JSONError; end

  class << self
    def parse(text, options = {})
      value = __parse(text)
      return __objects(value, options[:object_class]) if options[:object_class]

      options[:symbolize_names] ? __symbolize(value) : value
    end
    alias load parse
    alias dump generate

    def load_file(path, options = {}) = parse(Stead.read_file(path), options)

    def __objects(value, kind)
      return value.map { |item| __objects(item, kind) } if value.is_a?(Array)

      value.is_a?(Hash) ? kind.new.tap { |object| value.each { |key, item| object[key] = __objects(item, kind) } } : value
    end

    def pretty_generate(value, indent = '')
      raise ArgumentError, 'JSON.pretty_generate takes no options here' unless indent.is_a?(String)
      return generate(value) unless (value.is_a?(Hash) || value.is_a?(Array)) && !value.empty?

      inner = "#{indent}  "
      return "[\n#{value.map { |item| inner + pretty_generate(item, inner) }.join(",\n")}\n#{indent}]" if value.is_a?(Array)

      members = value.map { |key, item| "#{inner}#{generate(key.to_s)}: #{pretty_generate(item, inner)}" }
      "{\n#{members.join(",\n")}\n#{indent}}"
    end

    def __symbolize(value)
      return value.map { |item| __symbolize(item) } if value.is_a?(Array)
      return value unless value.is_a?(Hash)

      value.to_h { |key, item| [key.is_a?(String) ? key.to_sym : key, __symbolize(item)] }
    end
  end
end

module YAML
  Exception = Class.new(StandardError)
  class SyntaxError < Exception; end

  WORDS = { '' => nil, '~' => nil, 'null' => nil, 'true' => true, 'yes' => true, 'on' => true,
            'false' => false, 'no' => false, 'off' => false, '.inf' => Float::INFINITY,
            '-.inf' => -Float::INFINITY, '.nan' => Float::NAN }.freeze

  class << self
    # Returns the first document. No tag makes an object, so the options that allow classes change nothing.
    def safe_load(text, *options)
      value = load_stream(text).first
      options.last.is_a?(Hash) && options.last[:symbolize_names] ? JSON.__symbolize(value) : value
    end
    alias load safe_load
    alias unsafe_load safe_load

    def load_file(path, *options)
      safe_load(Stead.read_file(path), *options)
    end
    alias safe_load_file load_file

    # Returns the line on which a key of a loaded mapping stands, or nil.
    def line_of(mapping, key)
      mapping.instance_variable_get(:@lines)&.fetch(key, nil)
    end

    # Gives a plain scalar the type that Ruby's YAML gives it.
    def __scalar(text)
      return WORDS[text.downcase] if text.size <= 5 && WORDS.key?(text.downcase)
      return text unless text.match?(/\A[-+.:\d]/)

      __number(text.delete('_')) || __other(text)
    rescue ArgumentError, RangeError
      text
    end

    private

    def __number(text)
      return Integer(text) if text.match?(/\A[-+]?(?:0[0-7]*|[1-9]\d*|0x\h+|0b[01]+)\z/)

      text.to_f if text.match?(/\A[-+]?(?:\d+\.\d*|\.\d+)(?:[eE][-+]\d+)?\z/)
    end

    def __other(text)
      return text[1..].to_sym if text.match?(/\A:\w/)
      return Date.parse(text) if text.match?(/\A\d{4}-\d\d?-\d\d?\z/)

      text.match?(/\A\d{4}-\d\d?-\d\d?[Tt ]\d\d?:\d\d:\d\d/) ? DateTime.parse(text).to_time : text
    end
  end
end
Psych = YAML
