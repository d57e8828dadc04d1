# Users and groups.
module Stead
  # A group's members. InSpec has them as one string with commas, so they also compare as that.
  class Members < Array
    def to_s() = join(',')
    def ==(other) = other.is_a?(String) ? to_s == other : super
  end
end

module Inspec::Resources
  class User < Inspec.resource(1)
    name 'user'

    def initialize(username)
      @name = (Passwd.new.uids(username).users.first if username.is_a?(Integer)) || username.to_s
    end

    def exists?() = !account.nil?
    alias exist? exists?

    { username: 'name', uid: 'uid', gid: 'gid', group: 'group', groupname: 'group', groups: 'groups', home: 'home',
      shell: 'shell' }.each do |property, field|
      define_method(property) do
        Stead.missing("There is no user #{@name}") unless account
        account && account[field]
      end
    end

    { mindays: 'min_days', maxdays: 'max_days', warndays: 'warn_days' }.each do |property, field|
      define_method(property) do
        days = shadow_entry[field].to_s
        days.empty? ? -1 : days.to_i if uid
      end
    end
    alias minimum_days_between_password_change mindays
    alias maximum_days_between_password_change maxdays

    def encrypted_password() = shadow_entry['password']
    def passwordage() = shadow_entry['last_change'].to_s[/\A[1-9]\d*/]&.then { |day| Time.now.to_i.div(86_400) - day.to_i }
    def badpasswordattempts() = uid && Stead::Target.output_of(%w[lastb -w]).lines.count { |line| line.split[0] == @name }
    %i[maxbadpasswords lastlogin domain userflags].each { |name| define_method(name) { Stead.missing("Only Windows has #{name}") } }
    def has_uid?(wanted) = uid == wanted
    def has_home_directory?(wanted) = home == wanted
    def has_login_shell?(wanted) = shell == wanted
    def belongs_to_primary_group?(wanted) = group == wanted
    def belongs_to_group?(wanted) = (groups || []).include?(wanted)
    def to_s() = "User #{@name}"
    def resource_id() = @name

    # The key is authorized whatever comment follows it, and whatever options come before it.
    def has_authorized_key?(key)
      wanted = " #{key[/\A.*? AAAA\S+/] || key.strip} "
      exists? && %w[authorized_keys authorized_keys2].any? do |name|
        lines = Stead::Target.read("#{home}/.ssh/#{name}").to_s.split("\n").map { |line| " #{line.split(' ').join(' ')} " }
        lines.any? { |line| !line.start_with?(' #') && line.include?(wanted) }
      end
    end

    private

    def account() = Stead::Target.find('user', name: @name)

    def shadow_entry
      return {} unless exists?

      Shadow.new.row_of(@name) || Stead::Target.unknown("#{@name} is not in /etc/shadow")
    end
  end

  class Users < Inspec.resource(1)
    name 'users'

    table = FilterTable.create.register_columns(usernames: :username, uids: :uid, gids: :gid, homes: :home, shells: :shell)
    { groupnames: :groupname, groups: :groups, mindays: :mindays, maxdays: :maxdays, warndays: :warndays }.each do |column, field|
      table.register_column(column, field: field, lazy: ->(row, _, _) { row[field] = User.new(row[:username]).__send__(field) })
    end
    table.register_custom_matcher(:exists?) { |rows| rows.exist? }.install_filter_methods_on_resource(self, :rows)

    def to_s() = 'Users'

    private

    def rows
      @rows ||= Passwd.new.params.map do |row|
        { username: row['user'], uid: row['uid'].to_i, gid: row['gid'].to_i, home: row['home'], shell: row['shell'] }
      end
    end
  end

  class Group < Inspec.resource(1)
    name 'group'

    def initialize(group_name)
      @name = group_name.to_s
    end

    def exists?() = !Stead::Target.find('group', name: @name).nil?
    alias exist? exists?
    def gid() = entry['gid']
    def local?() = EtcGroup.new.rows.any? { |row| row['name'] == @name }
    alias local local?
    def has_gid?(wanted) = gid == wanted
    def to_s() = "Group #{@name}"
    def resource_id() = @name

    # The users whose primary group this is are members too, although /etc/group does not list them. A group can have
    # several lines there, and a login counts them all.
    def members_array
      return [] unless gid

      listed = Stead::Target.read('/etc/group').to_s.scan(/^#{Regexp.escape(@name)}:[^:\n]*:\d+:(.*)/).join(',').scan(/[^,\s]+/)
      entry['members'] | listed | Passwd.new.content.scan(/^([^#:\n]+):[^:\n]*:\d+:#{gid}:/).flatten
    end

    def members() = Stead::Members.new.concat(members_array)

    private

    def entry
      Stead.missing("There is no group #{@name}") unless exists?
      Stead::Target.find('group', name: @name) || {}
    end
  end

  class Groups < Inspec.resource(1)
    name 'groups'

    FilterTable.create
               .register_columns(names: 'name', gids: 'gid')
               .register_columns({ members: 'members', members_array: 'members_array' }, { style: :simple, lazy_instance: :find_members })
               .register_custom_matcher(:exists?) { |table| table.exist? }
               .install_filter_methods_on_resource(self, :rows)

    def to_s() = 'Groups'

    private

    def find_members(row, *)
      row['members_array'] = Group.new(row['name']).members_array
      row['members'] = Stead::Members.new.concat(row['members_array'])
    end

    def rows
      @rows ||= EtcGroup.new.rows.map { |row| { 'name' => row['name'], 'gid' => row['gid'] } }
    end
  end
end
