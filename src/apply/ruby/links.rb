module Stead
  # Looks at files by the rule under which the runner changes them (src/runner/walk.h): a user's symbolic link does not lead root to a
  # place that this user could not change. What a change is based on has to be read in this way too, or the user could have root copy the
  # content or the mode of any file.
  module Links
    class << self
      def stat_request(path, follow = false)
        Target.stat_request(path, follow).merge(check_links: true)
      end

      def stat(path, follow = false)
        Target.query(stat_request(path, follow))
      end

      def read_request(path)
        { op: 'read', path: path, check_links: true }
      end

      def read(path)
        Target.query(read_request(path))&.fetch('body')
      end

      def realpath(path)
        Target.query({ op: 'realpath', path: path, check_links: true })&.fetch('path') || path
      end

      # Fails if the way to the path has a link that is refused. This is for a path that goes to another program, which resolves it anew.
      def check(path)
        stat(path, true)
      end
    end
  end
end
