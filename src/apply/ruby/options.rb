module Stead
  # Checks the command line, and works out which machines it means.
  module Options
    COMPILING = %w[hiera_config config environment facts absent-facts save-catalog validate].freeze
    SELECTING = %w[modulepath tags skip_tags show_diff storeconfigs name forget].freeze
    # For each flag, the other flags that it cannot be combined with, because it would have no effect or would contradict them.
    EXCLUDES = { 'catalog' => COMPILING, 'command' => COMPILING + SELECTING + %w[offline],
                 'print-facts' => COMPILING - %w[facts] + SELECTING + %w[noop batch profile reporter],
                 'save-catalog' => %w[noop show_diff profile forget], 'fleet' => %w[target targets-file certname] }.freeze
    INPUTS = %w[manifest execute command catalog print-facts].freeze
    NAME = /\A[\w:][\w.:%-]{0,252}\z/.freeze
    FACT_PATTERN = /\A[^*\s][^*]*\*?\z/.freeze

    class << self
      # Returns the options with the manifest, absolute paths, and the content of --facts.
      def check(words, flags)
        options = flags.merge({ 'manifest' => words.first })
        raise Failure, 'give one manifest, and select machines with --fleet=NAME' if words.size > 1 && flags['fleet']
        if words.size > 1 || INPUTS.count { |input| options[input] } != 1
          raise Failure, "give one manifest, or one of -e, --command, --catalog and --print-facts; see 'stead apply --help'"
        end

        EXCLUDES.each do |flag, others|
          other = (others & flags['given']).first
          raise Failure, "--#{flag} does not go with --#{other}" if options[flag] && other
        end
        # A profile's URL may hold no credentials, because it stays visible in the arguments and goes into reports.
        if %r{://.*[@?]}.match?(flags['profile'])
          raise Failure, "--profile: put a URL with credentials or a query into a local profile's 'depends'"
        end

        %w[manifest hiera_config config catalog].each { |flag| options[flag] &&= existing(options[flag]) }
        options['modulepath'] &&= options['modulepath'].split(':').reject(&:empty?).map { |path| File.expand_path(path) }
        options['modulepath']&.each { |path| Log.write('warning', "--modulepath: #{path} is no directory") unless File.directory?(path) }
        options['facts'] = options['facts'].inject({}) { |all, path| all.merge(Facts.parse(Stead.read_file(path), path)) }
        options['absent-facts'] = options['absent-facts'].map { |name| checked_fact(name.strip) }
        options['reporter'] = options['reporter'].map { |text| reporter(text) }
        options.merge(named(words, flags).slice('name', 'tags', 'skip_tags'))
      end

      # Returns the options with the name and the tags under which reports are stored. It reads no file.
      def named(words, flags)
        options = flags.merge({ 'manifest' => words.first && File.expand_path(words.first) })
        %w[tags skip_tags].each { |flag| options[flag] = options[flag].map { |tag| checked_name(tag.strip.downcase, "--#{flag}") } }
        options.merge({ 'name' => name_of(options) })
      end

      # Returns the name and target of each machine.
      def machines(options, targets, roster)
        all = roster ? chosen(roster, options['fleet'].split(',')) : targets.uniq.map { |target| { 'target' => target } }
        %w[certname print-facts].each { |flag| raise Failure, "--#{flag} needs a single target" if options[flag] && all.size > 1 }
        all.each { |machine| machine['name'] ||= checked_name((options['certname'] || node_of(machine['target'])).downcase, '--certname') }
        twice = all.group_by { |machine| machine['name'] }.values.find { |same| same.size > 1 }
        raise Failure, "#{twice[0]['target']} and #{twice[1]['target']} have the same node name" if twice

        all
      end

      # Returns the name under which reports are stored. It includes the tags, so that a partial run does not replace the reports of a full
      # run.
      def label(options)
        [options['name'], *options['tags'].sort, *options['skip_tags'].sort.map { |tag| "not-#{tag}" }].join('.')
      end

      def host_name
        Stead.read_file('/proc/sys/kernel/hostname').strip
      end

      private

      def existing(path)
        File.exist?(path) ? File.expand_path(path) : raise(Failure, "#{path} does not exist")
      end

      def checked_name(name, flag)
        name.match?(NAME) ? name : raise(Failure, "'#{name}' is not a name of letters, digits and \"._-\"; see #{flag}")
      end

      def checked_fact(name)
        return name if name.match?(FACT_PATTERN)

        raise Failure, "--absent-facts: '#{name}' is not a fact's name, or the beginning of one followed by *"
      end

      # Code on the command line has no name, so it never replaces what a manifest has stored.
      def name_of(options)
        path = options['manifest'] || options['catalog']
        name = options['name'] || (path && File.basename(path).sub(/\.(pp|json)\z/, '').gsub(/\A\W|[^\w.-]/, '_'))
        raise Failure, '--storeconfigs needs --name here' if options['storeconfigs'] && !name

        name && checked_name(name, '--name')
      end

      def reporter(text)
        format, path = text.split(':', 2)
        raise Failure, '--reporter takes json:FILE or prometheus:FILE' if !Reporter::FORMATS.include?(format) || path.to_s.empty?

        [format, path]
      end

      def chosen(roster, words)
        unknown = (words - roster.flat_map { |machine| machine.values_at('name', 'role') }).first
        raise Failure, "no machine of the fleet has the name or role '#{unknown}'" if unknown

        roster.select { |machine| words.empty? || (machine.values_at('name', 'role') & words).any? }
      end

      # The name comes from the address, which ssh verifies, and never from what a remote host says of itself.
      def node_of(target)
        scheme, rest = target.split('://', 2)
        return host_name if scheme == 'local'
        return File.basename(File.expand_path(rest)) if scheme == 'dir'
        return rest.tr('/', '.') unless scheme == 'ssh'

        host = rest.split('@').last
        host[/\A\[(.*)\]/, 1] || host[%r{[^:/]+}]
      end
    end
  end
end
