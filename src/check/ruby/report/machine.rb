# The reporters for programs. A target that could not be checked appears in each of them, so that it is not taken for a pass.
module Stead
  # Writes one line for each target.
  class JsonReporter
    def render(outcomes)
      outcomes.map { |outcome| "#{outcome.error ? JSON.generate(failure(outcome)) : outcome.text}\n" }.join
    end

    private

    def failure(outcome)
      { platform: { target: outcome.target }, error: outcome.error, profiles: [], statistics: {}, version: VERSION }
    end
  end

  class JunitReporter
    ENTITIES = { '&' => '&amp;', '<' => '&lt;', '>' => '&gt;', "'" => '&apos;', '"' => '&quot;', "\n" => '&#10;',
                 "\t" => '&#9;' }.freeze

    def render(outcomes)
      suites = outcomes.flat_map do |outcome|
        next [[outcome, 'stead check', [error_case('stead check', outcome.error)]]] if outcome.error

        outcome.profiles.map { |profile| [outcome, profile['name'], cases(profile)] }
      end
      lines = suites.each_with_index.map { |(outcome, name, cases), index| suite(outcome, name, cases, index + 1) }
      ["<?xml version='1.0'?>", '<testsuites>', *lines.flatten, "</testsuites>\n"].join("\n")
    end

    private

    # Returns pairs of a class name and a result.
    def cases(profile)
      return [error_case(profile['name'], profile['status_message'])] if profile['status'] == 'failed'
      return [[profile['name'], { 'status' => 'skipped', 'code_desc' => profile['status_message'] }]] if profile['status'] == 'skipped'

      profile['controls'].flat_map do |control|
        name = "#{profile['name']}.#{control['title'] ? control['id'] : 'Anonymous'}"
        control['results'].map { |result| [name, result] }
      end
    end

    def error_case(name, message)
      [name, { 'status' => 'failed', 'code_desc' => 'The profile runs', 'message' => message, 'exception' => true }]
    end

    def suite(outcome, name, cases, id)
      results = cases.map(&:last)
      counts = results.map { |result| result['exception'] ? 'error' : result['status'] }.tally
      head = attributes(name: name, tests: results.size, id: id, errors: counts['error'].to_i, failures: counts['failed'].to_i,
                        skipped: counts['skipped'].to_i, hostname: outcome.target, timestamp: Time.now.strftime('%FT%T'),
                        package: '', time: seconds(results.sum { |result| result['run_time'].to_f }))
      ["  <testsuite #{head}>", '    <properties/>', cases.map { |class_name, result| test_case(class_name, result) },
       '    <system-out/>', '    <system-err/>', '  </testsuite>']
    end

    def test_case(class_name, result)
      head = "    <testcase #{attributes(name: result['code_desc'], classname: class_name, time: seconds(result['run_time']))}"
      return "#{head}/>" if result['status'] == 'passed'

      message = [result['message'], *result['notes']].join("\n")
      inner = result['status'] == 'skipped' ? 'skipped' : "failure #{attributes(message: message, type: result['resource_title'])}"
      ["#{head}>", "      <#{inner}/>", '    </testcase>']
    end

    def seconds(value)
      format('%.6f', value.to_f)
    end

    # XML cannot hold control characters, U+FFFE or U+FFFF, not even as references.
    def attributes(pairs)
      pairs.map do |name, value|
        text = Stead.printable(value.to_s).__replace(/[&<>'"\n\t]|\xef\xbf[\xbe\xbf]/, false) { |found| ENTITIES.fetch(found[0], '?') }
        "#{name}='#{text}'"
      end.join(' ')
    end
  end

  # Writes a file for the textfile collector of Prometheus' node exporter.
  class PrometheusReporter
    HELP = { 'up' => 'Whether the target was reached and all profiles were loaded.',
             'last_run_timestamp_seconds' => 'When the run ended.',
             'duration_seconds' => 'How long the profiles took.',
             'tests' => 'The number of tests, by status.',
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
      counts = profile['controls'].flat_map { |control| control['results'].map { |result| result['status'] } }.tally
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
