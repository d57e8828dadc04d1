# The settings of Oracle, Cassandra, RabbitMQ and Elasticsearch, and the decisions of Open Policy Agent.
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

  # The file is an Erlang term. Atoms and binaries become strings, and a list of pairs becomes a hash.
  class RabbitmqConfig < JsonConfig
    name 'rabbitmq_config'

    TOKEN = /%.*|"(?:[^"\\]++|\\.)*+"|'[^']*'|-?\d+(?:\.\d+(?:e[-+]?\d+)?)?|[a-z][\w@]*|<<|>>|\S/.freeze
    CLOSING = { '[' => ']', '{' => '}', '<<' => '>>' }.freeze
    DEPTH_MAX = 32 # Real files nest a few levels, and the stack is finite.

    class Tuple < Array; end

    def initialize(path = nil) = super(path || '/etc/rabbitmq/rabbitmq.config')
    def params(*keys) = Stead::Settings.dig(super(), keys)
    def format_name() = 'rabbitmq_config'

    private

    def parse(text)
      tokens = text.scan(TOKEN).grep_v(/\A%/)
      tokens.empty? ? {} : term(tokens, 0).tap { raise 'the term does not end with a period' unless tokens == ['.'] }
    end

    def term(tokens, depth)
      raise 'terms are nested too deeply' if depth > DEPTH_MAX

      case (token = tokens.shift)
      when '{' then Tuple.new.concat(items(tokens, token, depth))
      when '<<' then items(tokens, token, depth).map { |item| item.is_a?(Integer) ? item.chr : item }.join
      when '[' then items(tokens, token, depth).then { |all| all.all? { |item| item.is_a?(Tuple) && item.size == 2 } ? all.to_h : all }
      when /\A["']./m then token[1..-2].gsub(/\\(["\\])/, '\1')
      when /\A-?\d/, 'true', 'false' then JSON.parse(token)
      when /\A[a-z]/ then token
      else raise 'a term is missing'
      end
    end

    def items(tokens, opening, depth)
      found = []
      until tokens.first == CLOSING[opening]
        raise 'a comma is missing' unless found.empty? || tokens.shift == ','

        found << term(tokens, depth + 1)
      end
      found.tap { tokens.shift }
    end
  end

  class RabbitmqConf < RabbitmqConfig
    name 'rabbitmq_conf'
  end

  class Elasticsearch < Inspec.resource(1)
    name 'elasticsearch'

    FIELDS = %w[cluster_name transport_address host ip version build_hash total_indexing_buffer roles settings os process jvm transport
                http plugins plugin_list modules module_list node_id node_name ingest].freeze

    FilterTable.create.register_columns(FIELDS.zip(FIELDS))
               .register_custom_property(:node_count) { |table, _| table.count }.install_filter_methods_on_resource(self, :nodes)

    def initialize(options = nil)
      self.__arguments = [] # Reports show these.
      given = Stead::Target.options(options, %i[url username password ssl_verify])
      @http = Http.new("#{(given[:url] || 'http://localhost:9200').chomp('/')}/_nodes",
                       { auth: { user: given[:username], pass: given[:password] }, ssl_verify: given[:ssl_verify] })
    end

    def url() = @http.resource_id.delete_suffix('/_nodes')
    def to_s() = "Elasticsearch Cluster #{url}"

    def nodes
      Stead::Target.unknown("Elasticsearch responded with status #{@http.status}") unless @http.status == 200
      cluster = Hashie::Mash.new(JSON.parse(@http.body))
      Stead::Target.unknown('Not all nodes of Elasticsearch have responded') unless cluster.dig('_nodes', 'failed').to_i == 0
      cluster.fetch('nodes').map do |id, node|
        node.merge({ node_id: id, node_name: node.name, cluster_name: cluster.cluster_name, plugin_list: node.plugins.to_a.map(&:name),
                     module_list: node.modules.to_a.map(&:name) })
      end
    end
  end

  class OpaCli < JsonConfig
    name 'opa_cli'

    def initialize(options)
      given = Stead::Target.options(options, %i[policy data query opa_executable_path])
      super({ content: Stead::Target.output_of([given[:opa_executable_path] || 'opa', 'eval', '-i', given.fetch(:data),
                                                '-d', given.fetch(:policy), given.fetch(:query)]) })
    end

    def allow() = value(['result', 0, 'expressions', 0, 'value'])
    def to_s() = 'OPA'
  end

  class OpaApi < JsonConfig
    name 'opa_api'

    def initialize(options)
      self.__arguments = [] # The URL may hold a password.
      url, path = Stead::Target.options(options, %i[url data]).fetch_values(:url, :data)
      http = Http.new(url, { method: 'POST', data: Stead::Target.request('read', path: path)['body'] })
      super({ content: http.status == 200 ? http.body : Stead::Target.unknown("OPA responded with status #{http.status}") })
    end

    def allow() = value('result')
    def to_s() = 'OPA'
  end
end
