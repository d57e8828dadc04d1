# Files and processes of the machine that runs stead, beyond what mruby has.
module Process
  CLOCK_REALTIME = 0
  CLOCK_MONOTONIC = 1

  # mruby sets `$?` to an instance of this class, made from the result of wait(2).
  class Status
    attr_reader :pid, :to_i

    def initialize(pid, status)
      @pid = pid
      @to_i = status
    end

    def exitstatus() = (to_i >> 8 if to_i & 0x7f == 0)
    def success?() = to_i == 0
    def ==(other) = to_i == other
  end

  def self.pid() = File.readlink('/proc/self').to_i
  def self.uid() = Stead.read_file('/proc/self/status')[/^Uid:\s+(\d+)/, 1].to_i
  def self.euid() = uid
  def self.clock_gettime(clock) = (clock == CLOCK_MONOTONIC ? Stead.read_file('/proc/uptime') : Time.now).to_f
end

module SecureRandom
  def self.hex(size = 16) = File.open('/dev/urandom') { |file| file.sysread(size) }.unpack1('H*')
  def self.uuid() = Stead.read_file('/proc/sys/kernel/random/uuid').chomp
end

class Tempfile < File
  # A shell that removes the temporary files once its input has ended. It outlives the target's process, which may be killed at any time.
  # It prints an empty line when it is ready.
  CLEANER = "trap '' HUP INT QUIT TERM; echo; sort -z | xargs -0 rm -f --".freeze

  def self.remove_at_exit(path)
    @cleaner ||= IO.popen(CLEANER, 'r+').tap { |pipe| pipe.sysread(1) }
    @cleaner.syswrite("#{File.expand_path(path)}\0")
  end

  def self.create(name = '', directory = nil)
    file = new(name, directory, keep: !block_given?)
    block_given? ? yield(file) : file
  ensure
    file&.close! if block_given?
  end

  def initialize(name = '', directory = nil, keep: false)
    prefix, suffix = name
    path = "#{directory || Dir.tmpdir}/#{prefix}#{SecureRandom.hex(8)}#{suffix}"
    super(IO.sysopen(path, File::RDWR | File::CREAT | File::EXCL, 0o600), 'r+')
    @path = path
    Tempfile.remove_at_exit(path) unless keep
  end

  def close(remove = false)
    super() unless closed?
    unlink if remove
  end

  def unlink() = File.exist?(path) && File.unlink(path)
  alias delete unlink
  def close!() = close(true)
  def binmode() = self
end

module Open3
  class << self
    def capture3(*command, **options)
      Tempfile.create { |errors| run(command, options, "2>#{errors.path.shellescape}").insert(1, Stead.read_file(errors.path)) }
    end

    def capture2(*command, **options) = run(command, options, '')
    def capture2e(*command, **options) = run(command, options, '2>&1')

    private

    # The script is passed in a file, so that its environment variables show in no list of processes.
    def run(command, options, redirection)
      options = Stead::Target.options(options, %i[stdin_data chdir binmode])
      variables = command[0].is_a?(Hash) ? command.shift : {}
      lines = variables.map { |name, value| (value ? ['export', "#{name}=#{value}"] : ['unset', name]).shelljoin }
      lines << "cd #{options[:chdir].to_s.shellescape} || exit" if options[:chdir]
      lines << (command.size == 1 ? command[0] : "exec #{command.shelljoin}")
      files = [lines.join("\n"), options[:stdin_data]].map { |text| Tempfile.new.tap { |file| file.write(text.to_s) } }
      [`exec /bin/sh #{files.map { |file| file.path.shellescape }.join(' <')} #{redirection}`, $?]
    ensure
      files&.each(&:close!)
    end
  end
end

module FileUtils
  { mkdir_p: 'mkdir -p', rm: 'rm', rm_f: 'rm -f', rm_rf: 'rm -rf', touch: 'touch', cp: 'cp', mv: 'mv' }.each do |name, line|
    define_singleton_method(name) do |*paths|
      raise ArgumentError, "FileUtils.#{name} takes no options here" if paths.last.is_a?(Hash)

      Stead::Local.output_of([*line.split, '--', *paths.flatten]) && paths.flatten
    end
  end
end

module Stead
  # Code#prepare loads this for a file that uses File, Dir, IO, `system` or `$?`. The methods that mruby has take precedence.
  module Local
    Stat = Struct.new(:mode, :uid, :gid, :size, :atime, :mtime, :ctime) # rubocop:disable Lint/StructNewOverride

    def self.output_of(argv, input = nil)
      output, errors, status = Open3.capture3({ 'LC_ALL' => 'C' }, *argv.map(&:to_s), stdin_data: input)
      status.success? ? output : raise(errors.include?('No such file') ? Errno::ENOENT : IOError, errors.strip)
    end

    module IoMethods
      def write(path, text, mode: 'w') = File.open(path, mode) { |file| file.write(text.to_s) }
      def binread(path) = File.read(path)
      def readlines(path, chomp: false) = File.readlines(path, chomp: chomp)
      def foreach(path, chomp: false, &block) = readlines(path, chomp: chomp).each(&block)
    end

    module FileMethods
      def absolute_path(*parts) = expand_path(*parts)
      def empty?(path) = zero?(path)
      def executable?(path) = Open3.capture2('test', '-x', path)[1].success?
      def writable?(path) = Open3.capture2('test', '-w', path)[1].success?
      %i[atime mtime ctime].each { |name| define_method(name) { |path| stat(path)[name] } }

      def stat(path)
        numbers = Local.output_of(['stat', '-L', '-c', '0x%f %u %g %s %X %Y %Z', '--', path]).split.map { |word| Integer(word) }
        Stat.new(*numbers.first(4), *numbers.drop(4).map { |seconds| Time.at(seconds) })
      end

      def fnmatch?(pattern, name)
        source = Regexp.escape(pattern).gsub(/\\\[[!]|\\\[\\\^|\\./) { |part| WILDCARDS.fetch(part, part) }
        name.match?(/\A#{'(?!\.)' unless pattern.start_with?('.')}#{source}\z/m)
      end
      alias fnmatch fnmatch?
    end

    # mruby's own methods take neither a Pathname nor an encoding. Strings are bytes, so these encodings change nothing.
    module FileArguments
      UNCONVERTED = /\A(utf-8|binary|ascii-8bit)\z/i.freeze

      %i[new read join exist? file? directory? dirname basename expand_path].each do |name|
        plain = :"__without_conversion_#{name}"
        File.singleton_class.alias_method(plain, name)
        File.define_singleton_method(name) do |*arguments, **keywords|
          keywords = keywords.except(:encoding) if UNCONVERTED.match?(keywords[:encoding].to_s)
          arguments.pop if arguments.last.is_a?(Hash) && arguments.last.size == 1 && UNCONVERTED.match?(arguments.last[:encoding].to_s)
          Stead.forward(self, plain, arguments.map { |argument| argument.is_a?(Pathname) ? argument.to_s : argument }, keywords, nil)
        end
      end
    end

    module DirMethods
      def home() = ENV.fetch('HOME')
      def tmpdir() = ENV['TMPDIR'].to_s.empty? ? '/tmp' : ENV['TMPDIR']
      def entries(path) = %w[. ..] + children(path)
      def foreach(path, &block) = entries(path).each(&block)
      def empty?(path) = children(path).empty?
      def exists?(path) = exist?(path)
      def mkdir(path, mode = nil) = Local.output_of(['mkdir', *("-m#{mode.to_s(8)}" if mode), '--', path]) && 0

      def mktmpdir(prefix = 'd')
        path = Local.output_of(['mktemp', '-d', "#{tmpdir}/#{prefix}XXXXXXXX"]).chomp
        block_given? ? yield(path) : path
      ensure
        FileUtils.rm_rf(path) if path && block_given?
      end
    end

    WILDCARDS = { '\*' => '.*', '\?' => '.', '\[!' => '[^', '\[\^' => '[^', '\[' => '[', '\]' => ']', '\-' => '-' }.freeze

    IO.extend(IoMethods)
    File.extend(FileMethods)
    Dir.extend(DirMethods)
    Dir.define_singleton_method(:children) { |path| Stead.list_directory(path.to_s) } # mruby 3.3 would list "." and "..".

    # `system` is not defined in Kernel, where it would hide configuration settings that are called "system".
    Vocabulary.define_method(:system) do |*command|
      output, status = Open3.capture2e(*command)
      warn output.chomp unless output.empty?
      status.success? unless status.exitstatus == 127
    end
  end
end
