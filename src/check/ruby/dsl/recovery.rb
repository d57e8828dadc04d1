module Stead
  # Makes the source with which a file of controls goes on after one of its top-level statements has failed. mruby cannot resume
  # a file, so the earlier statements run again for their variables. Their requests are served from the cache.
  class Recovery
    TEST = /\A(?:\S.*\.each\w* do.*\s+)?(?:describe|control|input|attribute)\b/.freeze
    ASSIGNMENT = /\A(\w+) *=(?![=~])/.freeze
    MUTATION = /<< |\+=|\] = |\.(?:push|concat)\b|\w!/.freeze
    UNCACHED = /\b(?:Open3|FileUtils|Net::HTTP|IO\.popen|File\.(?:write|open|new)|system[( ]['"])|%x|(?:^|= *)`/.freeze
    BEGINNING = /\A\s*[^\s.&#=]/.freeze

    def initialize(code)
      @code = code
      @statements = code.lines.each_with_object([]) do |line, all|
        all.empty? || begins?(line, all.last) ? all << line.dup : all.last << line
      end
    end

    # Takes out the statement that has raised the error, and returns its text and the new source. It returns nil unless the
    # statement is a test, an input or a variable's only assignment. Without any other, later controls could silently differ.
    def drop(error)
      line = error.backtrace.to_a.filter_map { |frame| Code.locate(frame) }.reverse.assoc(@code.path)&.last or return
      index = @statements.index { |statement| (line -= statement.count("\n")) <= 0 }
      return unless index && index > (@last || -1) && separable?(text = @statements[index])
      return if @statements.first(index).grep_v(/\Acontrol\b/).any? { |earlier| UNCACHED.match?(earlier) }

      @statements[@last = index] = "\n" * text.count("\n")
      [text, @statements.dup.insert(index, '@__file.replaying = false').join]
    end

    private

    # Compiling is slow, so it is tried only at a line that is not indented, or after one.
    def begins?(line, before)
      return false unless BEGINNING.match?(line) && (line.match?(/\A\S/) || before.match?(/^\S.*\s*\z/))

      !before.end_with?("\\\n") && @code.compile(before)
    rescue ProfileError
      false
    end

    def separable?(text)
      code = text.gsub(/'[^'\n]*'|"[^"\n]*"|#.*/, '')
      return false if MUTATION.match?(code) || code.match?(/^ {0,2}only_if\b/)

      name = text[ASSIGNMENT, 1] or return TEST.match?(text)
      @code.text.scan(/(?:^|;|\{|then) *#{name} *[-+|&]*=(?![=~>])/).size == 1 && !code.match?(/;|\breturn\b|=.* [-+|]*= /m)
    end
  end
end
