module Stead
  # The refreshes that are due on a target, and the commands that have begun there (docs/formats/apply-journal.md).
  #
  # Before each change, the target's copy is brought up to date. Between changes it may still have a refresh that has turned out to
  # need no command, which is harmless to repeat.
  class Journal
    HEADER = "stead-apply-journal 1\n".freeze
    FILE_NAME = /\A\.stead-apply-journal-\d/.freeze
    ID_SIZE = 12 # The length of an entry's ID in hexadecimal digits: short enough to type, and long enough for the largest catalog.
    LABEL_MAX = 200 # Longer labels are cut off, since a label only helps a person to find the resource.
    DUE = /\Adue (\h+) (.*)\z/.freeze
    COMMAND = /\A(begun|refreshing|repeating) (\h+) ([\d,]*) (.*)\z/.freeze
    ENDED = /\Aended (\d+|timeout|unstarted)\z/.freeze

    Refresh = Struct.new(:id, :label) do
      def lines
        "due #{id} #{label}\n"
      end

      def to_s
        'a refresh is due'
      end
    end

    # `good` has the statuses that mean success, with commas between them. `outcome` is nil while it is unknown.
    Command = Struct.new(:kind, :id, :good, :label, :outcome) do
      def lines
        "#{kind} #{id} #{good} #{label}\n#{"ended #{outcome}\n" if outcome}"
      end

      # Whether the command was ended from outside, instead of exiting by itself.
      def interrupted?
        killed? || outcome == 'timeout'
      end

      def killed?
        outcome.nil? || Target::BY_SIGNAL.cover?(outcome.to_i)
      end

      def for_refresh?
        kind != 'begun'
      end

      def to_s
        how = { nil => 'was interrupted', 'timeout' => 'exceeded its time limit' }.fetch(outcome, "ended with status #{outcome}")
        "its command #{how} in an earlier run"
      end
    end

    # A Hash from the names of other users to the entries of their journals, which only their own runs can complete.
    attr_reader :others

    # The journal stays only in memory unless `open` is called.
    def initialize(text = '')
      @ids = {}
      @added = []
      @others = {}
      parse(text)
    end

    # Reads the journal on the target, and the journals of these other users. If no journal exists, that takes one round trip.
    def open(writable, users)
      @writable = writable
      own, *paths = Target.journal_paths([nil, *users])
      load if own
      users.zip(paths).each { |user, path| load_other(user) if path && path != own }
    end

    # Returns the ID of a resource. Secrets in its title are left out, since their digest would let a reader test guesses. Titles that
    # differ only in secrets are numbered.
    def id(resource)
      @ids[resource.ref] ||= begin
        name = Stead.mask(resource.ref)
        alike = name == resource.ref ? [] : resource.catalog.resources.map(&:ref).select { |ref| Stead.mask(ref) == name }
        Stead.sha256("#{name}#{alike.index(resource.ref)}")[0, ID_SIZE]
      end
    end

    def entries
      @refreshes.values + @commands.values
    end

    def due?(resource)
      !@refreshes.empty? && @refreshes.key?(id(resource))
    end

    # Returns the resource's last command if that is not known to have succeeded.
    def unfinished(resource)
      @commands[id(resource)] unless @commands.empty?
    end

    # Stores that these resources are due for a refresh.
    def expect(resources)
      @added = resources.reject { |resource| due?(resource) }.map { |resource| Refresh.new(id(resource), label(resource)) }
      @added.each { |entry| @refreshes[entry.id] = entry }
      save
    end

    # Keeps the resource due for a refresh during a change of several steps, so that a later run completes them after an interruption.
    def in_steps(resource)
      earlier = @added
      expect([resource])
      @added += earlier
      yield
      refreshed(resource)
    end

    # Removes the refreshes that the last call of `expect` added, because the change that would cause them has not happened.
    def withdraw
      @added.each { |entry| @refreshes.delete(entry.id) }
    end

    def refreshed(resource)
      @refreshes.delete(id(resource))
      dismiss(resource) if unfinished(resource)&.for_refresh?
    end

    def dismiss(resource)
      @commands.delete(id(resource))
    end

    # Drops the entries that --forget names. A command that the user accepts as finished also completes the refresh that it ran for.
    def forget(ids)
      ids.each do |id|
        command = @commands.delete(id)
        refresh = @refreshes.delete(id) unless command&.kind == 'begun'
        Log.write('warning', "--forget: the journal has no entry #{id}") unless command || refresh
      end
    end

    # Has the runner record the beginning and the end of the block's command. The kind is 'refreshing' if its success completes the
    # resource's refresh, 'repeating' if such a command was killed before, and otherwise 'begun'.
    def record(resource, kind, good = ['0'], &block)
      return yield unless @writable

      dismiss(resource)
      entry = Command.new(kind, id(resource), good.grep(/\A\d+\z/).join(','), label(resource))
      begin
        Target.with_journal(text(entries << entry), &block)
      ensure
        load
      end
    end

    def save
      return unless @writable

      wanted = text(entries)
      Target.journal(wanted) if wanted != @stored
      @stored = wanted
    end

    private

    def label(resource)
      Log.clean(resource.label, LABEL_MAX).tr("\n", ' ')
    end

    def text(entries)
      entries.empty? ? '' : HEADER + entries.map(&:lines).join
    end

    def load
      response = Target.journal
      # A journal without entries is removed, so an empty file is a damaged one.
      raise Failure, 'is empty, so it is damaged. Restart by hand what the last run has changed, and then remove it' if emptied?(response)

      parse(response['body'])
    rescue Failure => e
      raise Failure, "the target's journal #{response['path']} #{e.message}"
    end

    def emptied?(response)
      response['path'] && response['body'].empty?
    end

    # Reads another user's journal. A failure is only a warning, so that no user can stop root's run with a bad file.
    def load_other(user)
      @others[user] = Journal.new(Target.call({ op: 'journal', as_user: user })['body']).entries
    rescue Failure, TargetError
      Log.write('warning', "the journal of the user #{user} cannot be read")
    end

    def parse(text)
      @stored = text
      @refreshes = {}
      @commands = {}
      raise Failure, 'is of a later release of stead, or damaged' unless text.empty? || text.start_with?(HEADER)

      last = nil
      text.split("\n").drop(1).each_with_index { |line, i| last = parse_line(line, last, i + 2) }
    end

    # Parses a line of the journal. If the line begins a command, returns that command, since the next line may record its end.
    def parse_line(line, last, number)
      if (match = DUE.match(line))
        @refreshes[match[1]] = Refresh.new(*match.captures)
      elsif (match = COMMAND.match(line))
        return @commands[match[2]] = Command.new(*match.captures)
      elsif last && (match = ENDED.match(line))
        finish(last, match[1])
      else
        raise Failure, "is damaged in line #{number}. Do by hand what its lines name, and then remove it"
      end
      nil
    end

    def finish(command, outcome)
      succeeded = command.good.split(',').include?(outcome)
      command.outcome = outcome
      @commands.delete(command.id) if succeeded || outcome == 'unstarted'
      @refreshes.delete(command.id) if succeeded && command.for_refresh?
    end
  end
end
