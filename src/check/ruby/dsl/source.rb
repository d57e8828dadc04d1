module Stead
  # Where an entry of `depends` is fetched from. `fetch(pin)` returns the bytes of an archive and their pin, which is the
  # resolved_source of inspec.lock. The pin that it is given may be empty. Failures raise FileError.
  class ProfileSource
    # Raised when the fetched content differs from what was pinned.
    class Changed < FileError; end

    USERINFO = %r{(?<=://)([^/]*)@}.freeze
    # Matches a URL whose @ comes after a slash, and so may end a password that has a slash. A URL that begins with a plain domain name
    # does not match.
    AMBIGUOUS = %r{(?<=://)(?![\w-]+\.[\w.-]+/)[^/]+/.*@.*}.freeze
    # git sets these variables for a hook. They describe the caller's repository and are dropped, whereas GIT_SSH_COMMAND and its like must
    # apply.
    REPOSITORY_VARIABLES = %w[GIT_ALTERNATE_OBJECT_DIRECTORIES GIT_COMMON_DIR GIT_DIR GIT_GRAFT_FILE GIT_INDEX_FILE GIT_NAMESPACE
                              GIT_OBJECT_DIRECTORY GIT_QUARANTINE_PATH GIT_SHALLOW_FILE GIT_WORK_TREE].freeze
    # The query parameters that are safe to show. Any other parameter may be a token.
    PUBLIC_PARAMETER = /\A(?:at|format|path|ref|ref_type|sha|version)=/.freeze
    DIGEST = /\A(?:\h{40}|\h{64})\z/.freeze
    REVISIONS = %w[ref commit branch tag].freeze # The keys that name a git revision. The first of them that an entry has is used.

    class << self
      def of(entry)
        entry['git'] ? GitSource.new(entry, entry['git'].to_s.strip) : entry['url'] && UrlSource.new(entry, entry['url'].to_s.strip)
      end

      # Returns a URL without its credentials.
      def shown(url)
        url = url.sub(AMBIGUOUS, '...')
        base, _, query = url.sub(USERINFO) { |user| url.start_with?('ssh:', 'git+ssh:') ? "#{user[/[^:@]*/]}@" : '' }.partition('?')
        [base, query.split('&').grep(PUBLIC_PARAMETER).join('&')].reject(&:empty?).join('?')
      end
    end

    def initialize(entry, url)
      raise FileError, 'the URL is ambiguous: write / in a password as %2F, and @ after the host as %40' if url.match?(AMBIGUOUS)

      @entry = entry
      userinfo = url.match?(/\Ahttps?:/i) && url[USERINFO, 1]
      @url = userinfo ? url.sub(USERINFO, '') : url
      user, password = (userinfo || '').split(':', 2).map { |part| part.gsub(/%\h\h/) { |code| [code[1, 2]].pack('H2') } }
      @user = entry['username'] || user
      @password = entry['password'] || password
    end

    # Returns what inspec.yml asks for.
    def to_s
      [shown, *@entry.slice(*REVISIONS, 'relative_path').map { |key, value| "#{key} #{value}" }].join(', ')
    end

    private

    def shown
      ProfileSource.shown(@url)
    end

    def cache_path(name)
      cache, home = %w[XDG_CACHE_HOME HOME].map { |variable| ENV[variable] unless ENV[variable].to_s.empty? }
      base = cache || (home && "#{home}/.cache")
      base ? "#{base}/stead/profiles/#{name}" : raise(FileError, 'HOME is not set')
    end

    # Returns the block's value for a file of the cache. One that is missing or damaged gives nil, and is fetched again.
    def cached(name)
      yield Stead.read_file(cache_path(name))
    rescue FileError
      nil
    end

    # The profile may be private, so only this user can read the copy.
    def store(name, bytes)
      mask = File.umask(0o077)
      Stead.write_file(cache_path(name), bytes)
    rescue FileError => e
      Main.complain("warning: #{shown} is not cached: #{e.message}")
    ensure
      File.umask(mask)
    end

    def announce
      Main.complain("fetching #{self}") if $stderr.tty?
    end

    def capture(argv, input, variables = {})
      environment = ENV.to_h.merge(variables).filter_map { |name, value| "#{name}=#{value}" unless REPOSITORY_VARIABLES.include?(name) }
      Stead.capture(argv, environment, input)
    end

    # The credentials are in no argument, and go only to the server that the URL names.
    def git(*arguments, input: '')
      helper = "credential.#{@url[%r{\A\w+://[^/]*}]}.helper=!f() { printenv STEAD_GIT_LOGIN; }; f"
      options = @user ? ['-c', 'credential.helper=', '-c', helper] : []
      options << "--git-dir=#{@repository}" if @repository
      capture(['git', *options, *arguments], input,
              { 'GIT_TERMINAL_PROMPT' => '0', 'STEAD_GIT_LOGIN' => "username=#{@user}\npassword=#{@password}" })
    rescue FileError => e
      raise FileError, e.message.split.map { |word| ProfileSource.shown(word) }.join(' ')
    end
  end

  # An archive, which is pinned by its SHA-256.
  class UrlSource < ProfileSource
    PAGE = %r{\Ahttps?://(?:www\.)?((?:github\.com|bitbucket\.org)/[\w-]+/[\w.-]+?)(?:\.git|/(?:tree|branch|commits)/([\w.-]+))?/?\z}.freeze

    # As in InSpec, a repository's page stands for its archive. The block gives the repository's newest commit.
    def self.archive_url(url)
      page = PAGE.match(url) or return url

      "https://#{page[1]}/#{page[1].start_with?('github') ? 'archive' : 'get'}/#{page[2] || yield("https://#{page[1]}.git")}.tar.gz"
    end

    def matches?(pin)
      wanted = UrlSource.archive_url(shown) { pinned_head(pin) }
      ProfileSource.shown(pin['url'].to_s) == wanted && [nil, pin['sha256']].include?(digest({}))
    end

    def fetch(pin)
      raise FileError, 'a url begins with https:// or http://, and has no spaces' unless @url.match?(%r{\Ahttps?://\S+\z}i)

      url = UrlSource.archive_url(@url) { |repository| pinned_head(pin) || git('ls-remote', repository, 'HEAD')[/\h+/] }
      bytes = (digest(pin)&.match?(DIGEST) && cached(digest(pin)) { |found| verify(found, pin) }) || download(url, pin)
      [bytes, { 'url' => ProfileSource.shown(url), 'sha256' => Stead.sha256(bytes) }]
    end

    def verify(bytes, pin)
      found = Stead.sha256(bytes)
      return bytes if [nil, found].include?(digest(pin))

      message = "the archive has the sha256 #{found} instead of #{digest(pin)}"
      @entry['sha256'] ? raise(FileError, "#{message}; if you trust it, change sha256 in inspec.yml") : raise(Changed, message)
    end

    private

    def digest(pin)
      (@entry['sha256'] || pin['sha256'])&.to_s&.downcase
    end

    def pinned_head(pin)
      pin['url'].to_s[%r{/([\w.-]+)\.tar\.gz\z}, 1]
    end

    def download(url, pin)
      announce
      program = "#{File.dirname(File.realpath('/proc/self/exe'))}/stead-check-download"
      authorization = @user && "Basic #{["#{@user}:#{@password}"].pack('m0')}"
      bytes = verify(capture([program], "#{url}\n#{authorization}\n"), pin)
      store(Stead.sha256(bytes), bytes)
      bytes
    end
  end

  # A repository, which is pinned by a commit. The cache holds that commit as a pack, in which objects have no names. git
  # hashes each when it reads the pack, so the files are those of the commit.
  class GitSource < ProfileSource
    # With these, an archive has the files as they were committed, whatever the repository and the user have set.
    ATTRIBUTES = "* -export-ignore -export-subst -text -ident -filter -working-tree-encoding\n".freeze

    # InSpec writes the absolute path of a local repository.
    def matches?(pin)
      [shown, File.expand_path(@url)].include?(ProfileSource.shown(pin['git'].to_s)) &&
        (!revision.match?(DIGEST) || revision.downcase == pin['ref'])
    end

    def fetch(pin)
      # git cannot use a query or such a password, and would show them in its arguments.
      raise FileError, 'a git URL has no query, and a password only with https:// or http://' if @url != shown

      commit = [pin['ref'].to_s, revision.downcase].grep(DIGEST).first
      bytes = commit && cached("#{commit}.pack") { |pack| in_repository { git('index-pack', '--stdin', input: pack) && archive(commit) } }
      bytes ||= in_repository { archive(commit = download(commit)) }
      [bytes, { 'git' => shown, 'ref' => commit }.merge(@entry.slice('relative_path'))]
    end

    private

    def kind
      REVISIONS.find { |key| @entry[key] }
    end

    def revision
      name = kind ? @entry[kind] : 'HEAD'
      raise FileError, "put the #{kind} in quotes, since YAML reads it as a number" if name.is_a?(Float)
      raise FileError, "this is no name of a #{kind}" unless name.to_s.match?(/\A[^-+\s:*^~][^\s:*^~]*\z/)

      name.to_s
    end

    def in_repository
      @repository = Stead.make_temporary
      git('init', '--quiet', '--bare', '--template=')
      Stead.write_file("#{@repository}/info/attributes", ATTRIBUTES)
      yield
    ensure
      Stead.remove_tree(@repository) if @repository
      @repository = nil
    end

    def archive(commit)
      git('archive', '--format=tar.gz', commit)
    end

    # Fetches a commit into the cache. A branch may have moved on since it was pinned, but a tag that has moved is an error.
    def download(pinned)
      announce
      commit = fetch_commit(kind == 'tag' ? revision : pinned || revision)
      raise Changed, "the tag has moved from #{pinned} to #{commit}" if pinned && commit != pinned

      store("#{commit}.pack", git('pack-objects', '--quiet', '--stdout', input: git('rev-list', '--objects', '-1', commit)))
      commit
    end

    def fetch_commit(name)
      git('fetch', '--quiet', '--no-auto-gc', '--depth=1', '--', @url, qualified(name))
      commit_of('FETCH_HEAD')
    rescue FileError
      # An abbreviated commit needs the whole history, and so does a server that cannot send a single commit.
      refs = name == 'HEAD' ? [name] : %w[heads tags].map { |set| "refs/#{set}/*:refs/#{set}/*" }
      git('fetch', '--quiet', '--no-auto-gc', '--', @url, *refs)
      commit_of(name == 'HEAD' ? 'FETCH_HEAD' : name)
    end

    # Returns the full name of a ref, since for a short branch name git would prefer a tag of the same name.
    def qualified(name)
      kind == 'branch' && name == revision ? "refs/heads/#{name}" : name
    end

    # As in InSpec, `branch` may name a tag if there is no such branch.
    def commit_of(name, ref = qualified(name))
      git('rev-parse', '--verify', "#{ref}^{commit}").chomp
    rescue FileError
      return commit_of(name, name) if ref != name

      raise name == revision ? FileError : Changed, "the repository has no #{name}"
    end
  end
end
