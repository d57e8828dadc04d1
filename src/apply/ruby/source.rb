module Stead
  # What the parameter `source` names. Its kind is 'file', 'directory', 'symlink', or nil if it does not exist.
  # Its permissions are the IDs of its user and group, and its mode.
  module Source
    # The size limit for a source that is held in memory, such as a fragment or a key. The source of a file is streamed, and has no limit.
    READ_MAX = 64 << 20

    class << self
      attr_accessor :modulepath

      def parse(url, follow)
        return OnTarget.new(url.sub(%r{\Afile:/*}, '/'), follow) if url.start_with?('/', 'file:')
        return Download.new(url) if url.start_with?('http://', 'https://')

        name, path = url.match(%r{\Apuppet:(?://[^/]*)?/+modules/+(\w+)((?:/.*)?)\z})&.captures
        raise Failure, 'a source is puppet:///modules/MODULE/PATH, a path on the target, or an HTTP URL' unless name
        # ".." is refused, because the path often includes facts, which the target controls.
        raise Failure, "the source #{url} leaves its module" if path.split('/').include?('..')

        home = modulepath.find { |directory| File.directory?("#{directory}/#{name}") }
        InModule.new(home && "#{home}/#{name}/files#{path.chomp('/')}", follow)
      end

      # Returns the sources that exist, of which there is at least one.
      def find(urls, follow)
        found = urls.map { |url| parse(url, follow) }.select(&:kind)
        found.empty? ? raise(Failure, "the source #{urls.join(' or ')} does not exist") : found
      end

      # Checks that a source exists, but only if all are files of modules. Other sources cannot be known before the run.
      def validate(urls)
        find(urls, false) if urls.map { |url| parse(url, false) }.all? { |source| source.is_a?(InModule) }
      end

      # Returns all bytes of the first source that exists.
      def read(urls)
        content = find(urls, true).first.content
        raise Failure, "this source is larger than #{READ_MAX >> 20} MiB" if content.size > READ_MAX

        content.read
      ensure
        content&.close
      end
    end

    InModule = Struct.new(:path, :follow) do
      def kind
        return unless path
        return 'symlink' if !follow && File.symlink?(path)

        File.directory?(path) ? 'directory' : ('file' if File.file?(path))
      end

      def content
        Content.local(Stead.open_file(path))
      end

      def link
        File.readlink(path)
      end

      def permissions
        Stead.permissions_of(path, follow)
      end

      def children
        Stead.list_directory(path).to_h { |name| [name, InModule.new("#{path}/#{name}", follow)] }
      end
    end

    OnTarget = Struct.new(:path, :follow) do
      def kind
        Links.stat(path, follow)&.fetch('type')
      end

      def content
        Content.on_target(path)
      end

      def link
        Links.stat(path)['link']
      end

      def permissions
        Links.stat(path, follow).values_at('uid', 'gid', 'mode')
      end

      def children
        Target.list(path).to_h { |name| [name, OnTarget.new("#{path}/#{name}", follow)] }
      end
    end

    Download = Struct.new(:url) do
      def kind
        'file'
      end

      def content
        Content.local(Stead.download(url))
      end
    end
  end
end
