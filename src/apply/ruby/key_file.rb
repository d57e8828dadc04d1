module Stead
  # A user's file of authorized keys. The user may control its path, so with root's rights a link could lead anywhere.
  #
  # The file is read with the user's rights, unless only root controls the path. It is written with the user's rights too. Where these do
  # not suffice, root replaces the file, but follows no link that the user controls.
  class KeyFile
    DENIED = %w[EACCES EPERM].freeze
    LINKS_MAX = 40 # The kernel follows at most this many symbolic links in a path.
    STICKY = 0o1000

    def initialize(path, account)
      @path = path
      @account = account
    end

    def read
      as_user { Lines.read(@path) } || []
    rescue TargetError => e
      raise e unless denied?(e) && resolve.last

      Lines.read(@path) || []
    end

    # Writes the keys. The mode applies only to a file that the user owns, because sshd has to read any other file as that user.
    def write(lines, mode = nil)
      as_user do
        directory = File.dirname(@path)
        Target.change({ op: 'mkdir', path: directory, mode: 0o700 }) unless Target.stat(directory, true)
        Lines.write(@path, lines, mode_for(Target.stat(@path, true), mode))
      end
    rescue TargetError => e
      raise e unless denied?(e)

      text = lines.map { |line| "#{line}\n" }.join
      replace_as_root(text, mode) || replace_without_group(text, mode) || raise(e)
    end

    private

    def as_user(&block)
      Target.as_user(@account['name'], &block)
    end

    def denied?(error)
      DENIED.include?(error.errno)
    end

    def mode_for(stat, mode)
      mode && (stat.nil? || stat['uid'] == @account['uid']) ? mode : stat['mode'] & 0o666
    end

    # Replaces the file as root, without following any link in its directory or name. Returns nil if there is no such regular file.
    def replace_as_root(text, mode)
      return unless Target.uid.zero?

      path = resolve.first
      place = { within: File.dirname(path), path: File.basename(path) }
      stat = Target.query(place.merge(op: 'stat', follow: false))
      return unless stat && stat['type'] == 'file'

      Target.replace(place.merge(op: 'write', uid: stat['uid'], gid: stat['gid'], mode: mode_for(stat, mode)), text)
    rescue TargetError => e
      raise e unless e.errno == 'ELOOP' || denied?(e)
    end

    # Replaces the file as the user, and lets its group change. Removing a key matters more than keeping a group that the user cannot set.
    def replace_without_group(text, mode)
      as_user do
        stat = Target.stat(@path, true)
        Target.replace({ op: 'write', path: Links.realpath(@path), mode: mode_for(stat, mode) }, text) if stat
      end
    end

    # Follows the links that only root controls. Returns the resulting path, and whether only root controls all of it.
    def resolve
      done = '/'
      rest = @path.split('/')
      links = 0
      while (name = rest.shift)
        path = Resource.clean_path("#{done}/#{name}")
        stat = Target.stat(path)
        return [Resource.clean_path([path, *rest].join('/')), false] unless stat && links < LINKS_MAX && root_controls?(done, stat, rest)
        next done = path unless stat['type'] == 'symlink'

        links += 1
        done = '/' if stat['link'].start_with?('/')
        rest = stat['link'].split('/') + rest
      end
      [done, true]
    end

    # In a directory such as /var/tmp, others can add entries, but cannot replace a directory of root's.
    def root_controls?(directory, entry, rest)
      parent = Target.stat(directory)
      return false unless parent['uid'].zero?

      parent['mode'].nobits?(0o022) || (parent['mode'].anybits?(STICKY) && entry['uid'].zero? && entry['type'] == 'directory' && rest.any?)
    end
  end
end
