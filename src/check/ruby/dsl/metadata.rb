module Stead
  # A profile's inspec.yml.
  class Metadata
    TEXTS = %w[name version title maintainer summary license copyright copyright_email].freeze
    SOURCES = %w[path url git supermarket compliance].freeze

    singleton_class.attr_accessor :runs_erb

    attr_reader :path, :supports, :inputs, :depends

    # Without a file, the profile is named after what the user gave.
    def initialize(path, label)
      @path = path
      @data = path ? Files.mapping(path, ProfileError, rendered) : { 'title' => "tests from #{label}" }
      @data['name'] ||= "tests from #{label.tr('/', '.')}"
      @supports = list('supports').compact.map { |entry| conditions(entry) }
      @inputs = named_entries('inputs') + named_entries('attributes')
      @depends = named_entries('depends')
    end

    def [](key)
      @data[key]&.to_s
    end

    def mistake(mapping, key, text)
      raise ProfileError, "#{Files.place(path, mapping, key)}: #{text}"
    end

    # Returns whether the profile's version meets the constraints of an entry of depends, such as "~> 2.1".
    def satisfies?(constraints)
      constraints.empty? || Gem::Requirement.new(constraints).satisfied_by?(Gem::Version.new(self['version']&.sub(/\+.*/, '') || 'none'))
    rescue ArgumentError
      false
    end

    private

    # A fetched dependency is an archive, and must not run code before the user could read it.
    def rendered
      text = Files.text(path)
      return text unless text.match?(/^[^#\n]*<%/)
      raise ProfileError, "#{path}: ERB is not supported in an archive or a fetched profile" unless Files.on_disk?(path)
      raise ProfileError, "#{path}: ERB is code, which only 'stead check exec' runs" unless Metadata.runs_erb

      begin
        ERB.new(text, trim_mode: '-').tap { |template| template.filename = path }.result
      rescue StandardError => e
        raise ProfileError, "#{path}: #{e.message}"
      end
    end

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
  end
end
