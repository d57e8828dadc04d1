module Stead
  # Makes the source with which a file of controls goes on after one of its top-level statements has failed. mruby cannot resume
  # a file, so the earlier statements run again for their variables. Their requests are served from the cache.
  class Recovery
    TEST = /\A(?:\S.*\.each\w* do.*\s+)?(?:describe|control|input|attribute)\b/.freeze
    ASSIGNMENT = /\A(\w+) *=(?![=~])/.freeze
    BEGINNING = /\A(?!(?:end|else|elsif|when|rescue|ensure)\b)[\w%\[{(@$'"]/.freeze

    def initialize(code)
      @code = code
      @statements = code.lines.each_with_object([]) do |line, all|
        all.empty? || (BEGINNING.match?(line) && whole?(all.last)) ? all << line.dup : all.last << line
      end
    end

    # Takes out the statement that has raised the error, and returns its text and the new source. It returns nil unless the
    # statement is a test, an input or a variable's only assignment. Without any other, later controls could silently differ.
    def drop(error)
      line = error.backtrace.to_a.filter_map { |frame| Code.locate(frame) }.reverse.assoc(@code.path)&.last or return
      index = @statements.index { |statement| (line -= statement.count("\n")) <= 0 }
      return unless index && index > (@last || -1) && separable?(text = @statements[index])

      @statements[@last = index] = "\n" * text.count("\n")
      [text, @statements.dup.insert(index, '@__file.replaying = false').join]
    end

    private

    def whole?(text)
      !text.end_with?("\\\n") && @code.compile(text)
    rescue ProfileError
      false
    end

    def separable?(text)
      return false if text.match?(/\bonly_if\b/) && !TEST.match?(text)

      name = text[ASSIGNMENT, 1] or return TEST.match?(text)
      code = text.gsub(/'[^'\n]*'|"[^"\n]*"|#.*/, '')
      @code.text.scan(/(?:^|;|\{|then) *#{name} *[-+|&]*=(?![=~>])/).size == 1 && !code.match?(/;|<<|\breturn\b|\w!|=.* [-+|]*= /m)
    end
  end
end
