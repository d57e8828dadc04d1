module Stead
  # A profile's inspec.yml.
  class Metadata
    TEXTS = %w[name version title maintainer summary license copyright copyright_email].freeze
    SOURCES = %w[url git supermarket compliance].freeze

    attr_reader :path, :supports, :inputs, :depends

    # Without a file, the profile is named after what the user gave.
    def initialize(path, label)
      @path = path
      raise ProfileError, "#{path}: ERB templates are not supported" if path && Files.text(path).match?(/^[^#]*<%/)

      @data = path ? Files.mapping(path, ProfileError) : { 'title' => "tests from #{label}" }
      @data['name'] ||= "tests from #{label.tr('/', '.')}"
      mistake(@data, 'gem_dependencies', 'gems are not supported') unless list('gem_dependencies').empty?
      @supports = list('supports').map { |entry| conditions(entry) }
      @inputs = named_entries('inputs') + named_entries('attributes')
      @depends = named_entries('depends')
    end

    def [](key)
      @data[key]&.to_s
    end

    def mistake(mapping, key, text)
      raise ProfileError, "#{Files.place(path, mapping, key)}: #{text}"
    end

    # Returns the path of a dependency. One that would have to be fetched is looked for in the directories' vendor/.
    def locate(entry, directories)
      # The tests of Test Kitchen give paths from the current directory.
      paths = entry['path'] ? [directories.first, '.'].map { |directory| Files.join(directory, entry['path'].to_s) } : []
      found = paths.find { |path| Files.file?(path) || Files.directory?(path) }
      return found if found

      vendored = directories.filter_map { |directory| vendored(entry, directory) }.first
      return Files.join(vendored, entry.fetch('relative_path', '.').to_s) if vendored

      mistake(entry, 'path', "#{paths.first} does not exist") if entry['path']
      mistake(entry, SOURCES.find { |key| entry[key] },
              "the dependency '#{entry['name']}' is not fetched: put a copy in vendor/#{entry['name']}, or name one with 'path:'")
    end

    private

    def list(key)
      value = @data[key] || []
      value = [value] if key == 'supports' && !value.is_a?(Array)
      value.is_a?(Array) ? value : mistake(@data, key, "#{key} has to be a list")
    end

    def named_entries(key)
      list(key).each do |entry|
        mistake(@data, key, "each entry of #{key} has to be a mapping") unless entry.is_a?(Hash)
        mistake(entry, 'name', "this entry of #{key} has no name") unless entry['name'] || (key == 'depends' && entry['path'])
      end
    end

    def conditions(entry)
      return { 'platform' => entry.to_s } unless entry.is_a?(Hash)

      known = entry.except('inspec')
      unknown = known.keys.find { |key| !Host::KEYS.key?(key.to_s.tr('_', '-')) }
      mistake(entry, unknown, "supports has no condition '#{unknown}'#{Stead.suggestion(unknown, Host::KEYS.keys)}") if unknown
      known.transform_values(&:to_s)
    end

    # `inspec vendor` names each copy after the commit or checksum that it writes to inspec.lock.
    def vendored(entry, directory)
      lock = Files.join(directory, 'inspec.lock')
      keys = Files.file?(lock) ? locked_keys(Files.mapping(lock, ProfileError)['depends'], entry['name']) : []
      candidates = (keys << entry['name']).product(['', '.tar.gz', '.zip']).map { |parts| Files.join(directory, "vendor/#{parts.join}") }
      candidates.find { |candidate| Files.directory?(candidate) || Files.archive?(candidate) }
    end

    def locked_keys(entries, name)
      Array(entries).grep(Hash).flat_map do |entry|
        source = entry['resolved_source']
        own = entry['name'] == name && source.is_a?(Hash) ? source.values_at('sha256', 'ref').compact : []
        own + locked_keys(entry['dependencies'], name)
      end
    end
  end
end
