# The decisions of Open Policy Agent.
module Inspec::Resources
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
