# The configuration of Apache, MySQL, PostgreSQL and Postfix.
module Inspec::Resources
  # A subclass gives its `default_path`, and `read_settings(path)`, which adds a file to @settings.
  class ServerConfig < Inspec.resource(1)
    include Stead::Settings

    attr_reader :conf_path
    alias resource_id conf_path

    def initialize(path = nil)
      @conf_path = (path || default_path).to_s
      all_settings
    end

    def params(*keys) = Stead::Settings.dig(all_settings, keys)
    def content() = all_settings && @tree.contents.values.join("\n")
    def setting_named(key) = all_settings.setting_named(key)
    def [](key, *keys) = keys.inject(setting_named(key.to_s)) { |group, inner| group&.setting_named(inner.to_s) }

    private

    def usual_spelling(key) = key.downcase

    def all_settings
      @all_settings ||= begin
        @tree = Stead::ConfigTree.new
        @settings = Stead::SettingGroup.new(to_s) { |key| usual_spelling(key) }
        read_settings(@conf_path)
        @settings
      end
    end

    def unquoted(text) = text[/\A(["'])((?:\\.|(?!\1).)*+)\1\z/, 2] || text
  end

  class Apache < Inspec.resource(1)
    name 'apache'

    { service: %w[apache2 httpd], user: %w[www-data apache], conf_dir: %w[/etc/apache2/ /etc/httpd/],
      conf_path: %w[/etc/apache2/apache2.conf /etc/httpd/conf/httpd.conf] }.each do |property, (debian, other)|
      define_method(property) { Stead.platform.family == 'debian' ? debian : other }
    end

    def to_s() = 'Apache Environment'
  end

  # Each directive has an array with all its values, whatever section they are in.
  class ApacheConf < ServerConfig
    name 'apache_conf'

    WITHOUT_DEFAULT = /\A(Action|Add(Handler|Type)|Alias|CustomLog|Header|Include|Listen|LoadModule|ProxyPass|Redirect|Script)/i.freeze

    def content() = super().gsub(/^[ \t]*#.*\n?/, '')
    def conf_dir() = params('ServerRoot')
    def setting_named(key) = WITHOUT_DEFAULT.match?(key) ? params(key) : super
    def to_s() = "Apache Config #{@conf_path}"

    private

    def default_path() = Apache.new.conf_path

    def read_settings(path)
      @tree.read(path) do |text|
        # A backslash continues a comment too.
        Stead::ConfigTree.lines(text.gsub("\\\n", '')).each do |line|
          key, value = line.split(/\s+/, 2)
          (@settings[key] || @settings.set(key, [])).concat(value ? [unquoted(value)] : [])
          read_included(unquoted(value.to_s), key.size > 7) if key.match?(/\AInclude(Optional)?\z/i)
        end
      end
    end

    def read_included(pattern, optional)
      paths = @tree.matching(Stead::Files.join(expanded(server_root), expanded(pattern)))
      while (path = paths.shift)
        next paths.unshift(*@tree.children(path)) if @tree.directory?(path)

        read_settings(path) if !optional || Stead::Target.exist?(path)
      end
    end

    def server_root
      @settings['ServerRoot']&.last || @conf_path[%r{\A/etc/(apache2|httpd)(?=/)}] ||
        Stead::ConfigTree.directory(@conf_path).delete_suffix('/conf')
    end

    def expanded(path)
      path.gsub(/\$\{\w+\}/) do |variable|
        definition = Array(@settings['Define']).map { |line| line.split(/\s+/, 2) }.reverse.assoc(variable[2..-2])
        unquoted(definition&.at(1) || @tree.refuse("an include needs #{variable}, which no Define sets"))
      end
    end
  end

  class Mysql < Inspec.resource(1)
    name 'mysql'

    { service: %w[mysql mysqld], conf_dir: %w[/etc/mysql/ /etc/], conf_path: %w[/etc/mysql/my.cnf /etc/my.cnf], log_group: %w[adm mysql],
      log_path: %w[/var/log/mysql.log /var/log/mysqld.log], package: %w[mysql-server], data_dir: %w[/var/lib/mysql/],
      log_dir: %w[/var/log/], log_dir_group: %w[root] }.each do |property, values|
      define_method(property) { Stead.platform.family == 'debian' ? values.first : values.last }
    end

    def to_s() = 'MySQL'
  end

  class MysqlConf < ServerConfig
    name 'mysql_conf'

    DEFAULTS = { 'allow-suspicious-udfs' => '0', 'old-passwords' => '0', 'password' => :nothing, 'port' => '3306',
                 'skip-grant-tables' => '0' }.freeze
    OPTION = /\A([^=#]*?)\s*(?:=\s*((?:"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|[^#])*+))?(?:#.*)?\z/.freeze

    def params(*keys) = super || (new_group(keys[0]) if keys.size == 1)
    def to_s() = 'MySQL Configuration'

    private

    def default_path() = Mysql.new.conf_path
    def usual_spelling(key) = key.downcase.tr('_', '-').delete_prefix('loose-')
    def new_group(name) = Stead::SettingGroup.new("MySQL Config entry [#{name}]", DEFAULTS) { |key| usual_spelling(key) }

    def read_settings(path)
      @tree.read(path) do |text|
        group = nil
        Stead::ConfigTree.lines(text).each do |line|
          if (name = line[/\A\[(.*?)\s*\]/, 1])
            group = @settings[name] || @settings.set(name, new_group(name))
          elsif line.start_with?('!')
            included_by(*line.split(/\s+/, 2)).each { |inner| read_settings(inner) }
          elsif !line.start_with?(';')
            key, value = OPTION.match(line).captures
            (group || @tree.refuse('an option comes before the first group')).set(key, unquoted(value.to_s.strip))
          end
        end
      end
    end

    def included_by(directive, path = nil)
      @tree.refuse("a line with '!' is not an include") unless path && %w[!include !includedir].include?(directive)
      directive == '!include' ? [@tree.beside(path)] : @tree.children(@tree.beside(path), /\.cnf\z/)
    end
  end

  class PostgresConf < ServerConfig
    name 'postgres_conf'

    SETTING = /\A([\w.]++)\s*+=?+\s*(?:'((?:\\.|''|[^'\\])*+)'|([^\s'#]+))\s*(?:#.*)?\z/.freeze
    ESCAPES = { 'b' => "\b", 'f' => "\f", 'n' => "\n", 'r' => "\r", 't' => "\t" }.freeze

    # Returns the paths that a directive includes, or nil if it is not an include.
    def self.included_by(tree, directive, path)
      case directive
      when 'include' then [tree.beside(path)]
      when 'include_if_exists' then [tree.beside(path)].select { |found| Stead::Target.exist?(found) }
      when 'include_dir' then tree.children(tree.beside(path), /\A[^.].*\.conf\z/)
      end
    end

    def value(keys) = self[*keys]
    def to_s() = 'PostgreSQL Configuration'

    private

    def default_path() = Postgres.new.conf_path || '/etc/postgresql/postgresql.conf'

    def read_settings(path)
      @tree.read(path) do |text|
        Stead::ConfigTree.lines(text).each do |line|
          key, quoted, bare = (SETTING.match(line) || @tree.refuse('a line is not a name and one value')).captures
          value = @settings.set(key, bare || quoted.gsub(/''|\\./) { |pair| ESCAPES[pair[1]] || pair[1] })
          PostgresConf.included_by(@tree, key.downcase, value)&.each { |inner| read_settings(inner) }
        end
        next unless path == @conf_path && path.end_with?('/postgresql.conf')

        # ALTER SYSTEM writes this file, which overrides all others.
        altered = @tree.beside("#{@settings['data_directory'] || '.'}/postgresql.auto.conf")
        read_settings(altered) if Stead::Target.exist?(altered)
      end
    end
  end

  class PostfixConf < ServerConfig
    name 'postfix_conf'

    def value(keys) = self[*keys]
    def to_s() = 'Postfix Mail Transfer Agent'

    private

    def default_path() = '/etc/postfix/main.cf'
    def usual_spelling(key) = key

    def read_settings(path)
      @tree.read(path) do |text|
        Stead::ConfigTree.lines(text, /[ \t]*\n[ \t]+/, ' ').each do |line|
          key, equals, value = line.partition('=')
          equals.empty? ? @tree.refuse("a line has no '='") : @settings.set(key.strip, value.strip)
        end
      end
    end
  end
end
