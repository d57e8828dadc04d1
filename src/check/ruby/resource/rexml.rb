# The part of REXML that reads documents with XPath, on libxml2.
module REXML
  ParseException = Stead::FormatError

  # An element, attribute or text. It is kept as the expression that selects it in the document.
  class Element
    attr_reader :text
    alias value text

    def initialize(source, path, text)
      @source = source
      @path = path
      @text = text
    end

    def name() = Stead.xpath(@source, "local-name(#{@path})")
    def elements() = Elements.new(self)
    def attributes() = get_elements('@*').to_h { |attribute| [attribute.name, attribute.value] }
    def attribute(name) = get_elements("@#{name}")[0]
    def inspect() = "XML at #{@path || '/'}"
    def to_s() = @path && get_elements('self::*').empty? ? text : raise(NotImplementedError, 'stead cannot write XML')

    # Returns the nodes that an expression selects, or an array with its one value.
    def get_elements(expression)
      raise NotImplementedError, 'stead evaluates a union only on a whole document' if @path && expression.include?('|')

      expression = "#{@path}/#{expression}" if @path && !expression.start_with?('/')
      expression = expression.sub(%r{(?<=[\w\]])/\z}, '') # REXML ignores a slash at the end.
      found = Stead.xpath(@source, expression)
      return [found.is_a?(Float) && found % 1 == 0 ? found.to_i : found] unless found.is_a?(Array)

      found.each_with_index.map { |text, index| Element.new(@source, "(#{expression})[#{index + 1}]", text) }
    end
  end

  class Document < Element
    def initialize(source)
      super(source.to_s, nil, nil)
      root
    end

    def root() = elements[1]
  end

  class Elements
    include Enumerable

    def initialize(parent)
      @parent = parent
    end

    def to_a(expression = '*') = @parent.get_elements(expression)
    def each(expression = '*', &block) = to_a(expression).each(&block)
    def [](key) = to_a(key.is_a?(Integer) ? "*[#{key}]" : key)[0]
    def size() = to_a.size
  end

  module XPath
    def self.match(node, expression) = node ? node.get_elements(expression) : []
    def self.first(node, expression) = match(node, expression)[0]
    def self.each(node, expression, &block) = match(node, expression).each(&block)
  end
end
