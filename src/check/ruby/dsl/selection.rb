module Stead
  # Which controls run, by --controls, --tags and the waivers.
  class Selection
    class << self
      attr_accessor :current
    end

    attr_reader :waivers

    def initialize(options)
      @ids, @tags = %w[controls tags].map { |flag| options[flag].to_h { |word| [word, pattern(flag, word)] } }
      @waivers = options['waiver-file'].empty? ? {} : Waiver.read(options['waiver-file'])
      @filter_waived = options['filter-waived-controls']
      raise UsageError, '--filter-waived-controls needs --waiver-file' if @filter_waived && options['waiver-file'].empty?

      @matched = {}
    end

    # A control that is left out by its id is not even evaluated.
    def id?(id)
      (@ids.empty? || matches?('controls', @ids, [id])) && !(@filter_waived && waivers[id]&.skips?)
    end

    def tags?(control)
      @tags.empty? || matches?('tags', @tags, control.tags.to_a.flatten.compact.map(&:to_s))
    end

    def ensure_all_matched
      { 'controls' => @ids, 'tags' => @tags }.each do |flag, patterns|
        unmatched = patterns.keys.find { |word| !@matched[[flag, word]] }
        raise UsageError, "--#{flag} #{unmatched} matches no control" if unmatched
      end
    end

    private

    def pattern(flag, word)
      word.match?(%r{\A/.+/\z}) ? Regexp.new(word[1..-2]) : word
    rescue RegexpError => e
      raise UsageError, "--#{flag}: #{e.message}"
    end

    def matches?(flag, patterns, texts)
      found = patterns.keys.select { |word| texts.any? { |text| patterns[word] === text } }
      found.each { |word| @matched[[flag, word]] = true }
      !found.empty?
    end
  end
end
