module Stead
  # Exported resources and the summaries of reports in etcd (docs/formats/fleet.md).
  class Store
    RECORD_VERSION = 1
    NAMES_MAX = 20 # The limit on the names in a record. `stead status` reads the records of all machines, and shows only a few names.
    ERROR_MAX = 300

    # The roster is nil outside a fleet. Other hosts have keys of their own, so that their names cannot collide with a fleet's.
    def initialize(options, roster)
      root = roster ? '/stead/apply' : '/stead/apply-hosts'
      @exports = "#{root}/exports/#{options['name']}/"
      @reports = "#{root}/reports/#{Options.label(options)}/"
      @keys = roster&.to_h { |machine| machine.values_at('name', 'key') }
      @noop, @manifest = options.values_at('noop', 'manifest')
      @named = options['given'].include?('name')
    end

    # Returns what the other nodes have exported. A machine that has left the fleet no longer counts.
    def exported(type, collector)
      (@records ||= exports).to_a.flat_map do |node, record|
        raise Failure, "a newer release of stead has written those of #{node}" if record['version'] != RECORD_VERSION
        next [] if node == collector || (@keys && @keys[node] != record['key'])

        record['resources'].select { |item| item['type'] == type }.map { |item| item.merge({ 'node' => node }) }
      end
    rescue Failure => e
      raise Failure, "read the exported resources: #{e.message}"
    end

    # Stores the reports and exported resources. A run with --noop stores no exports, since it must not alter what other nodes collect.
    def save(reports)
      check_manifest unless @named
      items = reports.flat_map do |report|
        head = { version: RECORD_VERSION, key: @keys&.fetch(report['node']) }
        records = { @reports => head.merge(summary(report)) }
        exported = report['exported'] unless @noop || report['error']
        records[@exports] = head.merge(manifest: @manifest, resources: exported) if exported
        records.to_a.flat_map { |directory, record| [directory + report['node'], JSON.generate(record.compact)] }
      end
      Stead.etcd_put(items)
    end

    # Replaces the stored reports of these nodes with an error. With nil, it replaces each one that is stored under this name.
    def fail_all(message, meant)
      nodes = Stead.etcd_list(@reports).keys.select { |node| @keys.nil? || @keys.key?(node) }
      nodes &= meant if meant
      save(nodes.map { |node| { 'node' => node, 'time_s' => Time.now.to_i, 'error' => message } }) if nodes.any?
    end

    private

    def exports
      Stead.etcd_list(@exports).transform_values { |text| JSON.parse(text) }
    rescue JSON::ParserError => e
      raise Failure, "a key below #{@exports} is damaged: #{e.message}"
    end

    # Fails if another manifest has exported resources under this name. This run would replace those exports, and the collectors might then
    # purge the resources that they had made from them.
    def check_manifest
      other = @manifest && exports.values.find { |record| record['manifest'] != @manifest && record['resources'] != [] }
      raise Failure, "#{other['manifest']} has exported resources under this name: give another with --name, or the same" if other

      @named = true
    end

    def summary(report)
      return { tried_s: report['time_s'], error: Log.clean(report['error'], ERROR_MAX) } if report['error']

      names = report['events'].filter_map { |event| event['resource'] if %w[failed drifted].include?(event['status']) }
      report.slice('time_s', *Reporter::STATUSES).merge(
        { tried_s: report['time_s'], passed: [report['resources'] - report.values_at('failed', 'skipped', 'drifted').sum, 0].max,
          failing: names.uniq.first(NAMES_MAX) }
      )
    end
  end
end
