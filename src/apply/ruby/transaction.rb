module Stead
  # Applies a catalog in its order, passes refreshes on, and skips what depends on a failure.
  class Transaction
    PREFETCH_MAX = 256 # The runner holds the responses to this many resources at once.
    MESSAGE_MAX = 1000 # The log has the whole message, and a report only this much.
    STOPPED = %w[failed skipped].freeze

    attr_reader :noop, :show_diff, :events, :audit
    # The number of resources, which the entries of recursive directories add to.
    attr_accessor :size

    # Raises a Failure that names everything which cannot be applied.
    def initialize(catalog, options)
      @noop, @show_diff = options.values_at('noop', 'show_diff')
      @graph = Graph.new(catalog)
      @order = @graph.order
      @selected = @graph.select(options['tags'], options['skip_tags'])
      @size = @order.count { |vertex| @selected[vertex] == :sync && !@graph.resource(vertex).is_a?(Container) }
      @events = []
      @states = {} # A vertex that is not here is unchanged. The others are changed, drifted, failed or skipped.
      prepare(@order.select { |vertex| @selected[vertex] }.map { |vertex| @graph.resource(vertex) })
    end

    # A run that only shows changes needs no audit.
    def run(audit = nil)
      @audit = audit
      @order.each_with_index do |vertex, i|
        Log.progress&.show(i, @order.size)
        prefetch(i)
        evaluate(@vertex = vertex)
      end
      audit&.finish
    end

    def changed(resource, property, text, real = !resource.noop?)
      @drifted ||= !real
      record(resource, real ? 'changed' : 'drifted', "#{property}: #{text}")
      Log.write(resource['loglevel'] || 'notice', "#{resource.ref}/#{property}: #{text}#{' (noop)' unless real}")
    end

    private

    def prepare(resources)
      problems = resources.flat_map { |resource| [*resource.parts, resource] }.uniq(&:object_id).flat_map do |resource|
        resource.transaction = self
        resource.prepare.map { |problem| resource.explain(problem) }
      end
      raise Failure, "nothing was changed, because this cannot be applied:\n#{problems.join("\n")}" unless problems.empty?
    end

    # Each change voids what was fetched. So the window doubles while nothing changes, and then begins anew.
    def prefetch(position)
      @window = @fetched = 0 unless @changes == Target.changes
      @changes = Target.changes
      return if position < @fetched

      @window = (2 * @window).clamp(1, PREFETCH_MAX)
      @fetched = position + @window
      Target.prefetch(@order[position, @window].flat_map { |vertex| @selected[vertex] == :sync ? @graph.resource(vertex).queries : [] })
    end

    def evaluate(vertex)
      resource = @graph.resource(vertex)
      before = @graph.predecessors(vertex)
      return skip(resource) if before.keys.any? { |other| STOPPED.include?(@states[other]) }

      causes = before.keys.filter_map { |other| @states[other] if before[other] }
      cause = causes.include?('changed') ? 'changed' : causes.first
      resource.sync if @selected[vertex] == :sync
      refresh(resource, cause) if cause && @selected[vertex]
    rescue StandardError => e
      failed(resource, e)
    end

    def refresh(resource, cause)
      return @states[@vertex] = cause if resource.is_a?(Container) || resource.is_a?(Anchor)
      return unless resource.refreshable?

      real = cause == 'changed' && !resource.noop?
      audit.before_change if real
      resource.refresh if real
      changed(resource, 'refresh', 'triggered', real)
    end

    def skip(resource)
      @states[@vertex] = 'skipped'
      return if resource.is_a?(Container) || !@selected[@vertex]

      record(resource, 'skipped', 'a dependency has failed')
      Log.write('warning', "#{resource.ref}: skipped, because a dependency has failed")
    end

    # After its first line, a message has a command's output, which may quote a secret in any form.
    def failed(resource, error)
      text = error.is_a?(Failure) || error.is_a?(TargetError) || error.is_a?(FileError) ? error.message : error.full_message
      text = text.sub(/\n.*/m, ' [output redacted]') if resource.sensitive
      # The user, file or program that is missing may be what an earlier change would have made.
      return changed(resource, 'ensure', "cannot be checked before the earlier changes are made: #{text}") if noop && @drifted

      record(resource, 'failed', text)
      Log.write('err', resource.explain(text))
    end

    def record(resource, status, text)
      @states[@vertex] = status unless @states[@vertex] == 'changed' && status == 'drifted'
      text = text.partition("\n").first if Stead.secrets?
      @events << { 'resource' => Log.clean(resource.ref, MESSAGE_MAX), 'status' => status, 'message' => Log.clean(text, MESSAGE_MAX) }
    end
  end
end
