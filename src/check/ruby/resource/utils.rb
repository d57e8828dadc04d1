# The modules of InSpec that profiles' libraries include, apart from those in simple_config.rb.
module ObjectTraverser
  # Follows a path of keys and indexes. On an array, a name such as 'first' or 'length' is its method.
  def extract_value(keys, value)
    keys.inject(value) do |inner, key|
      case inner
      when Hash then inner.key?(key.to_s) ? inner[key.to_s] : inner[key]
      when Array then key.is_a?(Integer) ? inner[key] : inner.__send__(key.to_sym)
      end
    end
  end
end

module CommentParser
  # Returns the first line of the text without its comment, and the offset at which that line ends.
  def parse_comment_line(text, options)
    line = text.partition("\n").first
    code = line.partition(options[:comment_char]).first
    [options[:standalone_comments] && !code.strip.empty? ? line : code, line.size]
  end
end

module FindFiles
  # Returns the paths at and below those that match the pattern. `type` is a word such as 'file', 'directory' or 'link'.
  def find_files(pattern, options = {})
    roots = Stead::Target.glob(pattern)
    tests = { '-maxdepth' => options[:depth].to_i.nonzero?, '-type' => options[:type].to_s[0] }.compact
    roots.empty? ? [] : Stead::Target.output_of(['find', *roots, *tests.flatten, '-print0']).split("\0")
  end
end

module Converter
  def convert_to_i(value) = value.is_a?(String) && value.match?(/\A\d+\z/) ? value.to_i : value
end

module EnumerableDelegation
  include Enumerable

  def each(&block) = @params.each(&block)
end

module Inspec
  module Utils
    CommentParser = ::CommentParser
  end
end
