module Stead
  # What became of one target: the json reporter's document as text, or an error. Every report is made from these.
  class Outcome
    PASSED = 0
    ERROR = 1
    FAILED = 100
    SKIPPED = 101
    NOT_LOADED = 102
    SEVERITY = [PASSED, SKIPPED, FAILED, NOT_LOADED, ERROR].freeze

    class << self
      # Only one document is kept in parsed form, since those of a thousand targets would fill the memory.
      def parse(text)
        @parsed = [text, JSON.parse(text)] unless @parsed&.first.equal?(text)
        @parsed.last
      end

      # Returns a control's status, or nil if it has no results.
      def status(control)
        statuses = control['results'].map { |result| result['status'] }
        %w[failed skipped passed].find { |status| statuses.include?(status) }
      end

      def enhanced(control)
        results = control['results']
        return 'error' if results.any? { |result| result['exception'] }
        return 'not_applicable' if control['impact'].zero?
        return 'not_reviewed' if results.all? { |result| result['status'] == 'skipped' }

        status(control) == 'failed' ? 'failed' : 'passed'
      end

      def anonymous?(control)
        control['id'].start_with?(Control::ANONYMOUS)
      end

      def worst(codes)
        codes.max_by { |code| SEVERITY.index(code) }
      end
    end

    attr_reader :target, :text, :error

    def initialize(target, text, error)
      @target = target
      @text = text
      @error = error && Stead.mask(error)
    end

    def document
      error ? { 'profiles' => [] } : Outcome.parse(text)
    end

    def profiles
      document['profiles']
    end

    def controls
      profiles.flat_map { |profile| profile['controls'] }
    end

    def results
      controls.flat_map { |control| control['results'] }
    end

    # Returns the numbers of unproven tests and profiles.
    def unproven
      @unproven ||= [results, profiles].map { |parts| parts.count { |part| part['unproven'] } }
    end

    def exit_code
      @exit_code ||= judge
    end

    private

    # A run in which nothing was tested has not passed. A dependency for another platform does not count as a skip.
    def judge
      return ERROR if error
      return NOT_LOADED if profiles.any? { |profile| profile['status'] == 'failed' }

      statuses = profiles.reject { |profile| profile['parent_profile'] }.map { |profile| profile['status'] }
      statuses += results.map { |result| result['status'] }
      return FAILED if statuses.include?('failed')

      statuses.include?('skipped') || results.empty? ? SKIPPED : PASSED
    end
  end
end
