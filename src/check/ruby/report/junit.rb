module Stead
  # Writes a test suite for each profile and target. What could not be checked is a test case with an error.
  class JunitReporter
    ENTITIES = { '&' => '&amp;', '<' => '&lt;', '>' => '&gt;', "'" => '&apos;', '"' => '&quot;', "\n" => '&#10;',
                 "\t" => '&#9;' }.freeze

    def render(outcomes)
      id = 0
      lines = outcomes.map do |outcome|
        next suite(outcome, 'stead check', [error_case('stead check', outcome.error)], id += 1) if outcome.error

        outcome.profiles.map { |profile| suite(outcome, profile['name'], cases(profile), id += 1, profile['unproven']) }
      end
      ["<?xml version='1.0'?>", '<testsuites>', *lines.flatten, "</testsuites>\n"].join("\n")
    end

    private

    # Returns pairs of a class name and a result.
    def cases(profile)
      if profile['status'] == 'skipped' && profile['controls'].empty?
        return [[profile['name'], { 'status' => 'skipped', 'code_desc' => profile['status_message'] }]]
      end

      errors = profile['status'] == 'failed' ? [error_case(profile['name'], profile['status_message'])] : []
      errors + profile['controls'].flat_map do |control|
        name = "#{profile['name']}.#{control['title'] ? control['id'] : 'Anonymous'}"
        control['results'].map { |result| [name, result] }
      end
    end

    def error_case(name, message)
      [name, { 'status' => 'failed', 'code_desc' => 'The profile runs', 'message' => message, 'exception' => true }]
    end

    def suite(outcome, name, cases, id, unproven = nil)
      results = cases.map(&:last)
      counts = results.map { |result| result['exception'] ? 'error' : result['status'] }.tally
      head = attributes(name: name, tests: results.size, id: id, errors: counts['error'].to_i, failures: counts['failed'].to_i,
                        skipped: counts['skipped'].to_i, hostname: outcome.target, timestamp: Time.now.strftime('%FT%T'),
                        package: '', time: seconds(results.sum { |result| result['run_time'].to_f }))
      ["  <testsuite #{head}>", properties(results, unproven), cases.map { |class_name, result| test_case(class_name, result) },
       '    <system-out/>', '    <system-err/>', '  </testsuite>']
    end

    def properties(results, unproven)
      pairs = { unproven_tests: results.count { |result| result['unproven'] }.nonzero?, unproven_profile: unproven }.compact
      lines = pairs.map { |name, value| "      <property #{attributes(name: name, value: value)}/>" }
      lines.empty? ? '    <properties/>' : ['    <properties>', lines, '    </properties>']
    end

    def test_case(class_name, result)
      head = "    <testcase #{attributes(name: result['code_desc'], classname: class_name, time: seconds(result['run_time']))}"
      if result['status'] == 'passed'
        return result['unproven'] ? "#{head}><system-out>Unproven: #{escape(result['unproven'])}</system-out></testcase>" : "#{head}/>"
      end

      message = [result['message'], *result['notes']].join("\n")
      inner = result['status'] == 'skipped' ? 'skipped' : "failure #{attributes(message: message, type: result['resource_title'])}"
      ["#{head}>", "      <#{inner}/>", '    </testcase>']
    end

    def seconds(value)
      format('%.6f', value.to_f)
    end

    def attributes(pairs)
      pairs.map { |name, value| "#{name}='#{escape(value)}'" }.join(' ')
    end

    # XML cannot hold control characters, U+FFFE or U+FFFF, not even as references.
    def escape(value)
      Stead.printable(value.to_s).__replace(/[&<>'"\n\t]|\xef\xbf[\xbe\xbf]/n, false) { |found| ENTITIES.fetch(found[0], '?') }
    end
  end
end
