# The commands of stead-check. Each has `prepare`, which returns an exit code, or nil if it needs its targets. In that
# case `run` is called in each target's process, and `report` in the parent with all outcomes.
module Stead
  class ExecCommand
    REPORTERS = { 'cli' => CliReporter, 'json' => JsonReporter, 'junit2' => JunitReporter, 'prometheus' => PrometheusReporter }.freeze

    def initialize(paths, options)
      @paths = paths
      @options = options
    end

    def refused_flags
      %w[format gossfile]
    end

    def prepare
      raise UsageError, "exec needs a profile; name it before flags such as --controls, which take all following words" if @paths.empty?
      raise UsageError, '--vars and --vars-inline are for Goss files' if goss_variables? && @paths.none? { |path| Profile.goss?(path) }

      @reporters = reporters
      Selection.current = Selection.new(@options)
      @settings = Inputs.from_command_line(@options)
      @profiles = @paths.map { |path| Profile.new(path, @settings) }
      @profiles.each { |profile| validate(profile) }
      nil
    end

    def run(target, alone)
      Run.new(@profiles, @settings, Progress.new('controls', alone)).document(target)
    end

    def report(outcomes)
      outcomes.each do |outcome|
        outcome.profiles.each { |profile| Main.complain(profile['status_message']) if profile['status'] == 'failed' }
      end
      written = @reporters.map { |name, path| write(name, path, outcomes) }
      exit_code(written.all? ? Outcome.worst(outcomes.map(&:exit_code)) : Outcome::ERROR)
    end

    def exit_code(code)
      return code unless @options['no-distinct-exit']

      [Outcome::PASSED, Outcome::SKIPPED].include?(code) ? 0 : 1
    end

    private

    def goss_variables?
      !@options['vars'].empty? || @options['vars-inline']
    end

    def validate(profile)
      raise ProfileError, "#{profile.path} has no controls" if profile.code_paths.empty? && !Profile.goss?(profile.path)

      profile.inputs.declared.each { |name| profile.inputs.validate(name) }
    end

    # Returns pairs of a name and a path, which is "-" for standard output.
    def reporters
      pairs = (@options['reporter'].empty? ? ['cli'] : @options['reporter']).map do |word|
        name, _, path = word.partition(':')
        raise UsageError, "there is no reporter '#{name}'; there are #{REPORTERS.keys.join(', ')}" unless REPORTERS.key?(name)

        [name, path.empty? ? '-' : path]
      end
      shared = pairs.map(&:last).tally.find { |_, count| count > 1 }&.first
      raise UsageError, "only one reporter can write to #{shared == '-' ? 'standard output' : shared}" if shared

      pairs
    end

    def write(name, path, outcomes)
      reporter = name == 'cli' ? CliReporter.new(color?(path)) : REPORTERS[name].new
      Stead.write_file(path, reporter.render(outcomes))
      true
    rescue FileError => e
      Main.complain(e.message)
      false
    end

    def color?(path)
      !@options['no-color'] && (@options['color'] || (path == '-' && $stdout.tty? && ENV['NO_COLOR'].to_s.empty?))
    end
  end

  # Goss's name for exec, with its default file and its exit codes.
  class ValidateCommand < ExecCommand
    CODES = { Outcome::PASSED => 0, Outcome::SKIPPED => 0, Outcome::NOT_LOADED => 78 }.freeze

    def refused_flags
      %w[format no-distinct-exit]
    end

    def prepare
      raise UsageError, 'validate takes its file with --gossfile' unless @paths.empty?

      @paths = [@options['gossfile'] || ENV['GOSS_FILE'] || 'goss.yaml']
      raise UsageError, "#{@paths.first}: the name of a Goss file ends in .yaml, .yml or .json" unless Profile.goss?(@paths.first)
      raise ProfileError, "#{@paths.first}: no such file" unless Files.file?(@paths.first)

      super
    end

    def exit_code(code)
      CODES.fetch(code, 1)
    end
  end

  # The base of the commands that print one record, as text or with --format json.
  class RecordCommand
    def initialize(arguments, options)
      raise UsageError, '--format takes json' unless [nil, 'json', 'cli'].include?(options['format'])

      @arguments = arguments
      @options = options
    end

    def refused_flags
      @options.keys - flags - %w[format color no-color version]
    end

    def flags
      []
    end

    def exit_code(_code)
      1
    end

    def print_record(record)
      Stead.write_file('-', "#{@options['format'] == 'json' ? JSON.generate(record) : Stead.printable(yield)}\n")
    end
  end

  class VersionCommand < RecordCommand
    def prepare
      print_record({ version: VERSION }) { VERSION }
      0
    end
  end

  class DetectCommand < RecordCommand
    def flags
      %w[target targets-file parallel target-timeout connection-timeout sudo user port key-files ssh-config-file proxy-command
         bastion-host bastion-user bastion-port]
    end

    def prepare
      raise UsageError, 'detect takes its target with -t' unless @arguments.empty?
    end

    def run(_target, _alone)
      host = Stead.platform
      { name: host.name, families: host.families, release: host.release, arch: host.arch }
    end

    def report(outcomes)
      outcomes.reject(&:error).each do |outcome|
        record = outcomes.size > 1 ? { 'target' => outcome.target }.merge(outcome.document) : outcome.document
        print_record(record) { record.map { |key, value| "#{key.capitalize}:".ljust(11) + Array(value).join(', ') }.join("\n") }
      end
      outcomes.any?(&:error) ? 1 : 0
    end
  end

  # Reads and compiles a profile, and runs none of it.
  class CheckCommand < RecordCommand
    def flags
      %w[vars vars-inline]
    end

    def prepare
      raise UsageError, 'check takes one profile' unless @arguments.size == 1

      errors, warnings = findings
      summary = { valid: errors.empty?, location: @arguments.first, profile: @profile&.name, timestamp: Time.now.iso8601 }
      print_record({ summary: summary, errors: errors.map { |text| { msg: text } }, warnings: warnings.map { |text| { msg: text } } }) do
        [*errors.map { |text| "error: #{text}" }, *warnings.map { |text| "warning: #{text}" },
         "#{@arguments.first} is #{'not ' unless errors.empty?}valid."].join("\n")
      end
      errors.empty? ? 0 : 1
    end

    private

    def findings
      @profile = Profile.new(@arguments.first, [])
      codes = @profile.family.flat_map(&:code_paths).map { |path| Code[path] }
      [codes.empty? && !Profile.goss?(@profile.path) ? ["#{@profile.path} has no controls"] : [], unknown_resources(codes)]
    rescue ProfileError, FileError => e
      [[e.message], []]
    end

    # These are warnings, because the line may be meant for another operating system and never run here.
    def unknown_resources(codes)
      own = codes.flat_map { |code| code.text.scan(/\b(?:name[ (]+['":]|def +|as: *['":])(\w+)/).flatten }
      known = Resources.classes.keys + own + (Vocabulary.instance_methods + Object.instance_methods).map(&:to_s)
      codes.flat_map do |code|
        code.lines.each_with_index.filter_map do |line, index|
          name = line[/\A\s*describe[ (]+([a-z_]\w*)\(/, 1]
          "#{code.path}:#{index + 1}: unknown resource '#{name}'#{Stead.suggestion(name, known)}" if name && !known.include?(name)
        end
      end
    end
  end
end
