module Stead
  BYTE_ORDER_MARK = "\xef\xbb\xbf".freeze # Some editors begin a file of UTF-8 with it.

  # The bytes of a file, wherever they lie. Each kind has size, sha256, read, close, and `write`, which takes a request for the runner's
  # operation of that name. Only `read` needs memory for all of the bytes.
  module Content
    PART_SIZE = 4 << 20 # Large files are sent in parts of this size. Each part takes a round trip, and this much memory on each side.

    class << self
      def local(descriptor)
        Local.new(IO.new(descriptor))
      end

      # Returns the content of a file on the target. A small file is read in one go, so files that keep changing, as in /proc, work too.
      def on_target(path)
        size = Links.stat(path, true)&.fetch('size') || 0
        size > PART_SIZE ? OnTarget.new(path, size) : Text.new(Target.call(Links.read_request(path))['body'])
      end

      # Sends the parts that the block gives for each offset. The runner replaces the file only if the whole has the checksum.
      def send_parts(content, request)
        return Target.replace(request, yield(0)) if content.size <= PART_SIZE

        request = request.merge(sha256: content.sha256, timeout_ms: Target::TOOL_TIMEOUT_MS)
        0.step(content.size - 1, PART_SIZE) do |offset|
          Target.call({ op: 'stage', temporary: Target.temporary(request[:path]), offset: offset }, yield(offset))
        end
        Target.replace(request.merge(staged: true))
      end
    end

    # Content that is held in a string.
    Text = Struct.new(:read) do
      def size
        read.size
      end

      def sha256
        Stead.sha256(read)
      end

      def write(request)
        Content.send_parts(self, request) { |offset| read[offset, PART_SIZE] }
      end

      def close; end
    end

    # Content that is in an open file on this machine.
    class Local
      def initialize(io)
        @io = io
      end

      def size
        @size ||= Stead.size_of(@io.fileno)
      end

      def sha256
        @sha256 ||= size > PART_SIZE ? Stead.sha256_of(@io.fileno) : Stead.sha256(read)
      end

      def read
        Stead.read_part(@io.fileno, 0, size, +'')
      end

      # All parts share one string, because the garbage collector counts objects and not their bytes.
      def write(request)
        part = +''
        Content.send_parts(self, request) { |offset| Stead.read_part(@io.fileno, offset, [size - offset, PART_SIZE].min, part) }
      ensure
        part.clear
      end

      def close
        @io.close
      end
    end

    # Content that is in a large file on the target. It is copied on the target itself.
    class OnTarget
      attr_reader :size

      def initialize(path, size)
        @path = path
        @size = size
      end

      def sha256
        @sha256 ||= Target.call(Target.digest_request(@path))['hex']
      end

      def read
        Target.call(Links.read_request(@path))['body']
      end

      def write(request)
        Target.replace(request.merge(op: 'copy', from: @path, sha256: sha256, timeout_ms: Target::TOOL_TIMEOUT_MS))
      end

      def close; end
    end
  end
end
