module Stead
  # An entry of a waiver file. It can keep a control from running, but it never turns a failure into a pass.
  class Waiver
    KEYS = %w[justification run expiration_date].freeze

    # Returns a Hash from the ids of controls to their waivers.
    def self.read(paths)
      paths.each_with_object({}) do |path, waivers|
        raise UsageError, "#{path}: waivers are read from YAML and JSON only" if path.end_with?('.csv', '.xls', '.xlsx')

        entries = Files.mapping(path, UsageError)
        entries.each do |id, entry|
          raise UsageError, "#{Files.place(path, entries, id)}: a waiver is a mapping of #{KEYS.join(', ')}" unless entry.is_a?(Hash)

          waivers[id.to_s] = new(path, entry)
        end
      end
    end

    def initialize(path, entry)
      @path = path
      @entry = entry
      (entry.keys - KEYS).each do |key|
        hint = Stead.suggestion(key, KEYS) # Other keys are people's own remarks, but a misspelt date would never expire.
        mistake(key, "unknown key '#{key}'#{hint}") unless hint.empty?
      end
      @run = entry['run'].nil? || YAML.__scalar(entry['run'].to_s)
      mistake('run', 'run is true or false') unless [true, false].include?(@run)
      @expired = expired?(entry['expiration_date'])
    end

    def skips?
      !@run && !@expired
    end

    def skip_message
      ControlContext.skip_message('waiver', @entry['justification']) if skips?
    end

    def report
      message = @expired ? "Waiver expired on #{@entry['expiration_date']}, evaluating control normally" : ''
      @entry.merge('skipped_due_to_waiver' => skips?, 'message' => message)
    end

    private

    def expired?(date)
      return false if date.nil?

      (date.is_a?(Time) ? date : Date.parse(date.to_s).to_time) <= Time.now
    rescue ArgumentError
      mistake('expiration_date', "cannot read the date '#{date}'; write it as 2030-12-31")
    end

    def mistake(key, text)
      raise UsageError, "#{Files.place(@path, @entry, key)}: #{text}"
    end
  end

  # Which controls run, by --controls, --tags and the waivers.
  class Selection
    class << self
      attr_accessor :current
    end

    attr_reader :waivers

    def initialize(options)
      @ids, @tags = %w[controls tags].map { |flag| options[flag].to_h { |word| [word, pattern(flag, word)] } }
      @waivers = Waiver.read(options['waiver-file'])
      @filter_waived = options['filter-waived-controls']
      raise UsageError, '--filter-waived-controls needs --waiver-file' if @filter_waived && options['waiver-file'].empty?

      @matched = {}
    end

    # A control that is left out by its id is not even evaluated.
    def id?(id)
      matches?('controls', @ids, [id]) && !(@filter_waived && waivers[id]&.skips?)
    end

    def tags?(control)
      matches?('tags', @tags, control.tags.to_a.flatten.compact.map(&:to_s))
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
      patterns.empty? || !found.empty?
    end
  end
end
