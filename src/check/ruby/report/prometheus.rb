module Stead
  # Writes a file for the textfile collector of Prometheus' node exporter.
  class PrometheusReporter
    HELP = { 'up' => 'Whether the target was reached and all profiles were loaded.',
             'last_run_timestamp_seconds' => 'When the run ended.',
             'duration_seconds' => 'How long the profiles took.',
             'tests' => 'The number of tests, by status.',
             'unproven' => 'The number of tests that passed on something missing, or 1 if the profile ran no test.',
             'control_failed' => 'Whether a test of the control has failed.' }.freeze

    def render(outcomes)
      @samples = HELP.transform_values { {} }
      outcomes.each { |outcome| add_target(outcome) }
      HELP.map do |name, help|
        samples = @samples[name].map { |labels, value| "stead_check_#{name}{#{labels}} #{value}\n" }
        "# HELP stead_check_#{name} #{help}\n# TYPE stead_check_#{name} gauge\n#{samples.join}"
      end.join
    end

    private

    def add_target(outcome)
      labels = { target: outcome.target }
      add('up', labels, [Outcome::ERROR, Outcome::NOT_LOADED].include?(outcome.exit_code) ? 0 : 1)
      add('last_run_timestamp_seconds', labels, Time.now.to_i)
      add('duration_seconds', labels, outcome.document['statistics']['duration']) unless outcome.error
      outcome.profiles.each { |profile| add_profile(profile, labels.merge(profile: profile['name'])) }
    end

    def add_profile(profile, labels)
      results = profile['controls'].flat_map { |control| control['results'] }
      counts = results.map { |result| result['status'] }.tally
      add('unproven', labels, (results + [profile]).count { |part| part['unproven'] })
      %w[passed failed skipped].each { |status| add('tests', labels.merge(status: status), counts[status].to_i) }
      profile['controls'].each do |control|
        next if Outcome.anonymous?(control) || control['results'].empty?

        add('control_failed', labels.merge(control: control['id']), Outcome.status(control) == 'failed' ? 1 : 0)
      end
    end

    # Prometheus refuses a file that has a series twice, as it would if a profile or a target were named twice.
    def add(name, labels, value)
      key = labels.map { |label, text| "#{label}=\"#{escape(text)}\"" }.join(',')
      @samples[name][key] = [@samples[name][key], value].compact.max
    end

    def escape(text)
      text.__replace(/[\\"\n]/, false) { |found| found[0] == "\n" ? '\n' : "\\#{found[0]}" }
    end
  end
end
