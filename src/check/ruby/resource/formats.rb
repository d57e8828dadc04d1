# TOML, XML and CSV documents.
module Inspec::Resources
  class TomlConfig < JsonConfig
    name 'toml'

    def format_name() = 'TOML'
    def parse(text) = Stead.parse_toml(text)
  end

  class XmlConfig < JsonConfig
    name 'xml'

    def value(keys) = REXML::XPath.match(params, Array(keys)[0].to_s).map { |found| found.respond_to?(:text) ? found.text : found }
    def format_name() = 'XML'
    def parse(text) = REXML::Document.new(text)
  end

  class CsvConfig < JsonConfig
    name 'csv'

    def initialize(source, headers = true)
      @headers = headers
      super(source)
    end

    def value(keys)
      return params unless @headers

      column = Array(keys)[0].to_s
      Stead::Target.unknown("#{self} has no column '#{column}'") unless params && @names.include?(column)
      params.filter_map { |row| row[column] }
    end

    def format_name() = 'CSV'

    def parse(text)
      rows = CSV.parse(text, skip_blanks: true).map { |row| row.map { |field| field unless field == '' } }
      @names = Array(rows.shift) if @headers
      rows = rows.map { |row| row.map { |field| field&.match?(/\A-?(0|[1-9]\d{0,17})(\.\d+)?\z/) ? JSON.parse(field) : field } }
      @headers ? rows.map { |row| @names.zip(row).to_h } : rows
    end
  end

  class Mongodb < Inspec.resource(1)
    name 'mongodb'

    def conf_path() = '/etc/mongod.conf'
    def to_s() = 'MongoDB'
  end

  class MongodbConf < YamlConfig
    name 'mongodb_conf'

    def initialize(path = nil) = super(path || Mongodb.new.conf_path)
    def value(keys) = super.then { |found| found.nil? ? Stead::Variants.unset(to_s, Array(keys).join('.')) : found }
    def format_name() = 'MongoDB Configuration'
  end
end
