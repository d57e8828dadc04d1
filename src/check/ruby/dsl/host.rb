module Stead
  # The target's operating system, in the words of `supports`.
  class Host
    NAMES = { 'rhel' => 'redhat', 'amzn' => 'amazon', 'ol' => 'oracle', 'sles' => 'suse',
              'opensuse-leap' => 'opensuse' }.freeze
    FAMILIES = { 'debian' => 'debian', 'ubuntu' => 'debian', 'fedora' => 'fedora', 'rhel' => 'redhat',
                 'centos' => 'redhat', 'amzn' => 'redhat', 'ol' => 'redhat', 'suse' => 'suse', 'sles' => 'suse',
                 'opensuse' => 'suse', 'arch' => 'arch' }.freeze
    KEYS = { 'platform-name' => :name, 'os-name' => :name, 'platform-family' => :family, 'os-family' => :family,
             'platform' => :either, 'os' => :either, 'release' => :release }.freeze

    attr_reader :name, :release, :families, :arch

    def initialize(facts)
      os = facts['os_release'].is_a?(Hash) ? facts['os_release'] : {}
      id = os.fetch('ID', 'linux').to_s
      @name = NAMES.fetch(id, id)
      @release = ((id == 'debian' && facts['debian_version']) || os['VERSION_ID'] || 'unknown').to_s.strip
      @families = [id, *os['ID_LIKE'].to_s.split].filter_map { |like| FAMILIES[like] }.first(1) + %w[linux unix os]
      @arch = facts['arch']
    end

    def family
      families.first
    end

    # Takes a list of alternatives, each a Hash of conditions. An empty list supports everything.
    def supports?(alternatives)
      alternatives.empty? || alternatives.any? { |conditions| conditions.all? { |key, value| meets?(key, value.to_s) } }
    end

    def to_s
      "#{name}/#{release}"
    end

    private

    def meets?(key, value)
      case KEYS[key.to_s.tr('_', '-')]
      when :name then wildcard?(value, name)
      when :family then families.include?(value.downcase)
      when :either then wildcard?(value, name) || families.include?(value.downcase)
      when :release then wildcard?(value, release) || release.start_with?("#{value}.")
      else raise ProfileError, "'supports' has no condition '#{key}'"
      end
    end

    def wildcard?(pattern, text)
      text.match?(/\A#{Regexp.escape(pattern).gsub('\*', '.*')}\z/i)
    end
  end
end
