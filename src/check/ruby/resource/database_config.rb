# The settings of Oracle and Cassandra.
module Inspec::Resources
  class OracledbConf < OracledbSession
    name 'oracledb_conf'
    include Stead::Settings

    def to_s() = 'Oracle DB Configuration'

    def setting_named(key)
      sql = "SELECT UPPER(value) AS value FROM v$system_parameter WHERE UPPER(name) = '#{key.upcase.gsub("'", "''")}'"
      query(sql).row(0).column('value').value
    end
  end

  class Oracle < Inspec.resource(1)
    name 'oracle'

    def conf_path() = OsEnv.new('ORACLE_HOME').content&.+('/network/admin/listener.ora')
  end

  class Cassandra < Inspec.resource(1)
    name 'cassandra'

    def conf_path() = OsEnv.new('CASSANDRA_HOME').content&.+('/cassandra.yaml')
  end

  class OracledbListenerConf < JsonConfig
    name 'oracledb_listener_conf'

    def initialize(path = nil) = super(path || Oracle.new.conf_path || '$ORACLE_HOME/network/admin/listener.ora')
    def content() = raw_content
    def params(*keys) = Stead::Settings.dig(super(), keys)
    def setting_named(key) = super || Stead::Variants.unset(to_s, key)
    def format_name() = 'Oracle Listener Configuration'
    def parse(text) = SimpleConfig.new(text, assignment_regex: /^\s*([^=]*?)\s*=\s*'?(.*?)'?\s*$/).params
  end

  class CassandradbConf < MongodbConf
    name 'cassandradb_conf'

    def initialize(path = nil) = super(path || Cassandra.new.conf_path || '$CASSANDRA_HOME/cassandra.yaml')
    def format_name() = 'Cassandra Configuration'
  end
end
