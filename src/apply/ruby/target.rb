module Stead
  # The requests to this process's target (docs/formats/runner.md). Responses are cached until anything may have changed.
  module Target
    ABSENT = %w[ENOENT ENOTDIR].freeze
    TOOL_TIMEOUT_MS = 3_600_000 # The time limit for a system tool. It is long, because a large package may come over a slow link.
    JOURNALS_PER_BATCH = 256 # The number of journals to request at once. The runner can hold the groups of only this many users at a time.
    TOOL_ENV = { 'LC_ALL' => 'C', 'DEBIAN_FRONTEND' => 'noninteractive', 'APT_LISTBUGS_FRONTEND' => 'none',
                 'APT_LISTCHANGES_FRONTEND' => 'none' }.freeze
    # A shell gives 126 for a program that it cannot execute, 127 for a missing one, and 128 plus the number of a signal.
    BY_SIGNAL = (129..192).freeze
    NOT_ANSWERS = [126, 127, *BY_SIGNAL].freeze
    Result = Struct.new(:status, :stdout, :output)

    @cache = {}
    @identity = {}
    @changes = 0
    @effects = 0
    @paths = {}

    class << self
      attr_reader :uid, :gid, :changes
      # The number of requests for a change that the target has carried out.
      attr_reader :effects
      # A Hash whose keys are the paths that requests have changed.
      attr_reader :paths
      # An offline target is an image, whose services are not started.
      attr_accessor :offline

      def start(user)
        @uid, @gid = call({ op: 'begin', user: user }).values_at('uid', 'gid')
      end

      def call(request, body = '')
        checked(Stead.__request(encode(request), body))
      end

      def change(request, body = '')
        @cache.clear
        @packages = nil
        @changes += 1
        response = call(request, body)
        @effects += 1
        @paths[[request[:within], request[:path]].compact.join('/')] = true if request[:path]
        response
      end

      # Returns the response, or nil if there is no such file, account or program.
      def query(request)
        text = encode(request)
        response = @cache[text] ||= Stead.__request(text, '')
        checked(response) unless ABSENT.include?(response['error'])
      end

      # Fills the cache in one round trip.
      def prefetch(requests)
        wanted = requests.to_h { |request| [encode(request), request] }.reject { |text, _| @cache.key?(text) }
        return if wanted.size < 2

        timeout_ms = wanted.values.filter_map { |request| request[:timeout_ms] }.max
        responses = call({ op: 'batch', requests: wanted.values, timeout_ms: timeout_ms })['responses']
        wanted.keys.each_with_index { |text, i| @cache[text] = responses[i] }
      end

      # The requests of the block have only this user's rights.
      def as_user(name)
        @identity = { as_user: name }
        yield
      ensure
        @identity = {}
      end

      # The runner stores this text as the journal when it begins the block's next command, and adds how that has ended.
      def with_journal(text)
        @journal = text
        yield
      ensure
        @journal = nil
      end

      # Reads the journal, or replaces it. It belongs to the session's user, also within `as_user`.
      def journal(text = nil)
        checked(Stead.__request(JSON.generate({ op: 'journal', replace: !text.nil? }), text.to_s))
      end

      # Returns the path of the journal of each of these users, or nil where there is none. The user nil is the session's.
      def journal_paths(users)
        users.each_slice(JOURNALS_PER_BATCH).flat_map do |some|
          responses = call({ op: 'batch', requests: some.map { |user| { op: 'journal', as_user: user }.compact } })['responses']
          some.zip(responses).map { |user, response| (user ? response : checked(response))['path'] }
        end
      end

      def stat_request(path, follow = false)
        { op: 'stat', path: path, follow: follow }
      end

      def digest_request(path)
        { op: 'digest', path: path, algorithm: 'sha256', timeout_ms: TOOL_TIMEOUT_MS }
      end

      def stat(path, follow = false)
        query(stat_request(path, follow))
      end

      def read(path)
        query({ op: 'read', path: path })&.fetch('body')
      end

      # Lists a directory on the target. The journal is left out, so that nothing purges it.
      def list(path)
        names = query({ op: 'list', path: path })&.fetch('names') || []
        raise Failure, "the target lists an impossible name in #{path}" if names.any? { |name| name.match?(%r{/|\A\.{0,2}\z}) }

        names.grep_v(Journal::FILE_NAME)
      end

      def realpath(path)
        query({ op: 'realpath', path: path })&.fetch('path') || path
      end

      def program?(name)
        !query({ op: 'which', name: name }).nil?
      end

      def systemd_runs?
        !offline && !stat('/run/systemd/system').nil?
      end

      def selinux?
        !stat('/sys/fs/selinux/enforce').nil?
      end

      # Looks up an account on the target. The kind is 'user' or 'group'.
      def account(kind, name)
        query({ op: kind, name: name })
      end

      def id_of(kind, name)
        return name.to_i if name.match?(/\A\d+\z/)

        (account(kind, name) or raise Failure, "there is no #{kind} #{name}")[kind == 'user' ? 'uid' : 'gid']
      end

      # Returns the package database by name, and by name:architecture.
      def packages
        @packages ||= call({ op: 'packages' })['packages'].each_with_object({}) do |package, all|
          all["#{package['name']}:#{package['arch']}"] = package
          all[package['name']] = package unless all.dig(package['name'], 'installed')
        end
      end

      # Replaces a path at once with a file or a link. The temporary name is one that no *.conf or *.d convention reads.
      def replace(request, body = '')
        change(request.merge(temporary: temporary(request[:path])), body)
      end

      def make_directories(path, mode = nil)
        return if stat(path, true)

        make_directories(File.dirname(path), mode)
        change({ op: 'mkdir', path: path, mode: mode })
      end

      def temporary(path)
        File.join(File.dirname(path), ".stead-#{Stead.sha256(path)[0, 16]}")
      end

      # Runs a command that changes something; all such commands must use this method. The command runs to its end even if the connection
      # is lost, and only its own time limit stops it.
      def run(request, input = '')
        journal = @journal
        @journal = nil
        result_of(change(request.merge(op: 'run', to_end: true, journal: journal), input))
      end

      # Runs a manifest's command that answers a question. It is killed when the connection is lost.
      def check(request)
        result_of(change(request.merge(op: 'run')))
      end

      # Runs a tool of the system that changes nothing.
      def ask(*argv)
        result_of(call({ op: 'run', argv: argv.flatten, env: TOOL_ENV }))
      end

      # Runs a tool of the system, which has to succeed. `within` is its working directory, whose path must have no link.
      def tool(argv, input = '', within = nil)
        result = run({ argv: argv.flatten.compact.map(&:to_s), env: TOOL_ENV, timeout_ms: TOOL_TIMEOUT_MS, within: within }, input)
        raise Failure, "#{argv.first} exited with #{result.status}:\n#{result.output}" unless result.status.zero?

        result
      end

      private

      def encode(request)
        JSON.generate(@identity.merge(request.compact))
      end

      def checked(response)
        raise TargetError.new(response['message'].to_s, response['error'].to_s) if response.key?('error')

        response
      end

      def result_of(response)
        raise Failure, 'the command has exceeded its time limit' if response['timed_out']

        output = response['truncated'] ? "#{response['body']}\n[the rest of the output is cut off]\n" : response['body']
        Result.new(response['status'], response['body'][0, response['stdout_size']], output)
      end
    end
  end
end
