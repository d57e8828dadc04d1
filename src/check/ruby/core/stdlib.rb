# The small parts of Ruby's standard library that profiles use.
module Base64
  def self.encode64(bytes) = [bytes].pack('m')
  def self.strict_encode64(bytes) = [bytes].pack('m0')
  def self.decode64(text) = "#{text.delete('^A-Za-z0-9+/=')}==".unpack1('m')
  def self.strict_decode64(text) = decode64(text).tap { |bytes| raise ArgumentError, 'invalid base64' if strict_encode64(bytes) != text }
end

module Digest
  module SHA256
    def self.hexdigest(bytes) = Stead.sha256(bytes)
  end
end

module Forwardable
  def def_delegator(accessor, method, name = method)
    define_method(name) do |*arguments, **keywords, &block|
      receiver = accessor.to_s.start_with?('@') ? instance_variable_get(accessor) : __send__(accessor)
      Stead.forward(receiver, method, arguments, keywords, block)
    end
  end

  def def_delegators(accessor, *methods) = methods.each { |method| def_delegator(accessor, method) }
end

module Singleton
  def self.included(base) = base.define_singleton_method(:instance) { @instance ||= new }
end

# It only computes with names, since a profile's paths are those of the target.
class Pathname
  include Comparable

  def initialize(path)
    raise TypeError, "no implicit conversion of #{path.class} into String" unless path.is_a?(String) || path.is_a?(Pathname)

    @path = path.to_s
  end

  def to_s() = @path.dup
  def inspect() = "#<Pathname:#{@path}>"
  def <=>(other) = other.is_a?(Pathname) ? @path <=> other.to_s : nil
  def eql?(other) = self == other
  def hash() = @path.hash
  def absolute?() = @path.start_with?('/')
  def relative?() = !absolute?
  def root?() = @path.match?(%r{\A/+\z})
  def dirname() = Pathname.new(File.dirname(@path))
  def basename(suffix = '') = Pathname.new(File.basename(@path).delete_suffix(suffix == '.*' ? extname : suffix))
  def extname() = File.extname(@path)
  def parent() = self + '..'
  def join(*parts) = parts.inject(self, :+)
  def +(other) = Pathname.new(other).absolute? ? Pathname.new(other) : Pathname.new("#{@path}/#{other}").cleanpath
  alias / +

  def cleanpath
    names = (@path.split('/') - ['', '.']).each_with_object([]) do |name, kept|
      name == '..' && (absolute? || ![nil, '..'].include?(kept.last)) ? kept.pop : kept << name
    end
    Pathname.new(names.empty? && relative? ? '.' : "#{'/' if absolute?}#{names.join('/')}")
  end
end

module URI
  class InvalidURIError < StandardError; end

  # The parts of a URI (RFC 3986, section 3).
  class Generic
    PARTS = %r{\A(?:([a-z][a-z\d+.-]*):)?+(?://(?:([^/?#@]*)@)?(\[[\h:.]+\]|[^/?#:]*)(?::(\d{0,9}))?(?![^/?#])|(?!//))
               ([^?#]*)(?:\?([^#]*))?(?:\#(.*))?\z}ix.freeze
    PORTS = { 'ftp' => 21, 'http' => 80, 'https' => 443, 'ldap' => 389, 'ldaps' => 636 }.freeze

    attr_reader :userinfo, :host, :path, :query, :fragment, :to_s

    def initialize(text)
      found = text.is_a?(String) && !text.match?(/[\s<>"]/) && PARTS.__match(text)
      raise InvalidURIError, 'bad URI' unless found

      @to_s, @scheme, @userinfo, @host, @port, @path, @query, @fragment = found.to_a
    end

    def scheme() = @scheme&.downcase
    def port() = @port.to_s.empty? ? PORTS[scheme] : @port.to_i
    def hostname() = host&.delete('[]')
    def user() = userinfo.to_s.split(':', 2)[0]
    def password() = userinfo.to_s.split(':', 2)[1]
    def ==(other) = other.is_a?(Generic) && to_s == other.to_s
  end

  def self.parse(text) = Generic.new(text)
  def self.encode_www_form_component(text) = text.to_s.gsub(/[^\w*. -]/) { |byte| format('%%%02X', byte.getbyte(0)) }.tr(' ', '+')
  def self.decode_www_form_component(text) = text.tr('+', ' ').gsub(/%\h\h/) { |code| code[1, 2].to_i(16).chr }
end

# Libraries name these in `rescue`. mruby 3.1 neither has nor raises them.
module Errno
  %i[EACCES ECONNREFUSED ENOENT].each { |name| const_set(name, Class.new(StandardError)) unless const_defined?(name) }
end
