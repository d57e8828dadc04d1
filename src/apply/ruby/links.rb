module Stead
  # Keeps a user's symbolic link from leading root to a place that this user could not change.
  module Links
    DEPTH_MAX = 40 # The kernel follows at most this many symbolic links in a path.

    class << self
      # Fails if the way to the path has a link of a user who owns neither the file at its end nor that file's directory.
      def check(path)
        return unless Target.uid.zero?

        links_to(path).each do |link, uid|
          next if uid.zero? || owners(path).include?(uid)

          raise Failure, "the link #{link} belongs to a user who owns neither the file that it leads to nor that file's directory"
        end
      end

      private

      # Returns the owner of each link on the way, including the links that those lead through.
      def links_to(path)
        found = {}
        paths = [path]
        while (current = paths.shift)
          steps = [current, *FileResource.parents_of(current)]
          Target.prefetch(steps.map { |step| Target.stat_request(step) })
          steps.each do |step|
            stat = Target.stat(step)
            next if stat.nil? || stat['type'] != 'symlink' || found.key?(step)
            raise Failure, "the way to #{path} has too many links" if found.size == DEPTH_MAX

            found[step] = stat['uid']
            paths << (stat['link'].start_with?('/') ? stat['link'] : File.join(Target.realpath(File.dirname(step)), stat['link']))
          end
        end
        found
      end

      # A file that does not exist yet counts as belonging to the owner of the nearest directory that does.
      def owners(path)
        real = Target.realpath(path)
        directory = FileResource.parents_of(real).find { |parent| Target.stat(parent, true) }
        [real, *directory].filter_map { |place| Target.stat(place, true)&.fetch('uid') }
      end
    end
  end
end
