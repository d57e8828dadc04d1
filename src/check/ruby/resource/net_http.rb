# Ruby's HTTP client. Its requests must come from the machine that runs stead, so it needs a local target.
module OpenSSL
  module SSL
    VERIFY_NONE = 0
    VERIFY_PEER = 1

    class SSLError < StandardError; end
  end
end

module Net
  class OpenTimeout < Timeout::Error; end
  class ReadTimeout < Timeout::Error; end

  class HTTPResponse
    def initialize(response) = @response = response
    def code() = @response.status.to_s
    def body() = @response.body
    def to_hash() = @response.headers.group_by { |name, _| name.downcase }.transform_values { |pairs| pairs.map(&:last) }
    def [](name) = to_hash[name.to_s.downcase]&.join(', ')
  end

  # The class of a response is found by its status, or else by the first digit.
  RESPONSES = { 2 => 'Success', 3 => 'Redirection', 4 => 'ClientError', 5 => 'ServerError', 200 => 'OK', 401 => 'Unauthorized',
                403 => 'Forbidden', 404 => 'NotFound' }.each_with_object(Hash.new(HTTPResponse)) do |(status, name), all|
    all[status] = const_set("HTTP#{name}", Class.new(all[status.div(100)]))
  end

  class HTTPRequest
    attr_reader :path, :headers
    attr_accessor :body

    def initialize(path, headers = nil)
      @path = path.is_a?(String) ? path : path.request_uri
      @headers = headers.to_h.transform_keys { |name| name.to_s.downcase }
    end

    define_method(:[]=) { |name, value| headers[name.to_s.downcase] = value }
    define_method(:content_type=) { |type| self['content-type'] = type }
    def basic_auth(user, password) = self['authorization'] = "Basic #{Base64.strict_encode64("#{user}:#{password}")}"
    def inspect() = "#<#{self.class}>"
  end

  class HTTP
    %w[Get Head Post Put Patch Delete Options].each { |verb| const_set(verb, Class.new(HTTPRequest)).const_set(:METHOD, verb.upcase) }

    attr_accessor :use_ssl, :verify_mode, :ca_file, :open_timeout, :read_timeout

    def self.get(*arguments) = get_response(*arguments).body
    def self.post(uri, body, headers = nil) = __for(uri).post(uri, body, headers)
    def self.get_response(uri, more = nil, port = nil) = uri.is_a?(String) ? new(uri, port).get(more) : __for(uri).get(uri, more)
    def self.__for(uri) = start(uri.host, uri.port, { use_ssl: uri.scheme == 'https' })

    def self.start(host, port = nil, options = {}, &block)
      new(host, port).tap { |http| options.each { |name, value| http.__send__("#{name}=", value) } }.start(&block)
    end

    def initialize(host, port = nil) = @authority = [host.match?(/\A\h*:/) ? "[#{host}]" : host, *port].join(':')
    def start() = block_given? ? yield(self) : self
    def get(path, headers = nil) = request(Get.new(path, headers))
    def head(path, headers = nil) = request(Head.new(path, headers))
    def post(path, body, headers = nil) = request(Post.new(path, headers), body)

    def request(request, body = request.body)
      raise NotImplementedError, 'Net::HTTP needs a local target; use the http resource' unless Stead.target&.start_with?('local')

      seconds = [open_timeout, read_timeout].sum { |limit| limit || Inspec::Resources::Http::TIMEOUT_SECONDS }
      client = Stead::HttpClient.new(method: request.class::METHOD, headers: request.headers, body: body, max_redirects: 0,
                                     timeout_ms: (seconds * 1000).to_i, insecure: verify_mode == OpenSSL::SSL::VERIFY_NONE,
                                     ca_file: ca_file)
      response = Stead::Target.afresh { client.fetch("http#{'s' if use_ssl}://#{@authority}#{request.path}") }
      RESPONSES.fetch(response.status) { RESPONSES[response.status.div(100)] }.new(response)
    rescue Inspec::Exceptions::ResourceFailed => e
      raise e.message.include?('Connection refused') ? Errno::ECONNREFUSED.new(e.message) : e
    end
  end
end
