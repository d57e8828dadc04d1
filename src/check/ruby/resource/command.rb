# Commands and the environment that they get.
module Inspec::Resources
  class Cmd < Inspec.resource(1)
    name 'command'

    attr_reader :command

    def initialize(command, options = {})
      raise ArgumentError, 'command needs a command line, not nil' if command.nil?

      @command = command.to_s
      @options = Stead::Target.options(options, %i[redact_regex timeout])
      self.__arguments = [redacted] if @options[:redact_regex] # Reports show these.
    end

    def result
      @result ||= Stead::Target.run(@options[:timeout] ? invocation.merge(timeout_ms: (@options[:timeout] * 1000).to_i) : invocation)
    end

    def stdout() = result.stdout
    def stderr() = result.stderr
    def exit_status() = result.exit_status
    def exist?() = !@command.empty? && !Stead::Target.which(@command).nil?
    def to_s() = "Command: `#{redacted}`"
    def resource_id() = to_s

    private

    def invocation() = { shell: @command }

    def redacted
      @options[:redact_regex] ? @command.gsub(@options[:redact_regex], '\1REDACTED\2') : @command
    end
  end

  class Bash < Cmd
    name 'bash'

    def initialize(command, options = {})
      @shell = Stead::Target.options(options, %i[path args redact_regex timeout])
      super(command, @shell.reject { |key, _| %i[path args].include?(key) })
    end

    def to_s() = "Bash command #{redacted}"

    private

    def invocation
      path = Stead::Target.which(@shell[:path] || 'bash') || Stead::Target.unknown('bash is not installed on the target')
      { argv: [path, *(@shell[:args] || '-c').split(' '), @command] }
    end
  end

  class OsEnv < Inspec.resource(1)
    name 'os_env'

    def initialize(variable = nil)
      @variable = variable
    end

    def content
      Stead::Target.unknown('The target is an image, in which nothing runs') unless Stead::Target.live?
      Stead::Target.request('env')['env'][@variable.to_s]
    end

    def split() = content.to_s.split(':', -1)
    def to_s() = @variable ? "Environment variable #{@variable}" : 'Environment variables'
    def resource_id() = @variable.to_s
  end
end
