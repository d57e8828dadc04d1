# /etc/passwd, /etc/shadow and /etc/group as tables.
module Stead
  # A password's hash. A failure's message shows its method, such as $y$, and not the rest.
  class PasswordHash < String
    def inspect
      (size <= 3 ? String.new(self) : "#{self[/\A[!*]*(\$\w{1,8}\$)?/]}...").inspect
    end
  end
end

module Inspec::Resources
  # A file whose lines have the subclass's `field_names`, between colons.
  class AccountFile < Inspec.resource(1)
    include FileReader

    PARSED = {}

    def initialize(path = nil)
      @path = (path || default_path).to_s
      content
    end

    def content() = read_file_content(@path, true)
    def lines() = content.split("\n").reject { |line| line.strip.empty? || line.start_with?('#') }
    def to_s() = @path
    def resource_id() = @path

    # Profiles name these resources in loops over all users, so each text is parsed only once.
    def params
      @params ||= Stead.__copy_response(PARSED[[self.class, content]] ||= lines.map { |line| parse_line(line) }).each { |row| conceal(row) }
    end

    # Returns the first row with that name, without the cost of parsing the others.
    def row_of(name)
      line = content[/^#{Regexp.escape(name)}:.*/]
      line && conceal(parse_line(line))
    end

    private

    # Empty fields at the end of a line are nil. The C library skips blanks at its start.
    def parse_line(line) = field_names.zip(line.lstrip.split(':')).to_h

    def conceal(row)
      row['password'] = Stead::PasswordHash.new(row['password'].to_s)
      row
    end
  end

  class Passwd < AccountFile
    name 'passwd'

    def default_path() = '/etc/passwd'
    def field_names() = %w[user password uid gid desc home shell]

    FilterTable.create
               .register_columns(users: 'user', passwords: 'password', uids: 'uid', gids: 'gid', descs: 'desc',
                                 homes: 'home', shells: 'shell')
               .install_filter_methods_on_resource(self, :params)
  end

  class Shadow < AccountFile
    name 'shadow'

    def default_path() = '/etc/shadow'
    def field_names() = %w[user password last_change min_days max_days warn_days inactive_days expiry_date reserved]

    FilterTable.create
               .register_columns(users: 'user', passwords: 'password', last_changes: 'last_change', min_days: 'min_days',
                                 max_days: 'max_days', warn_days: 'warn_days', inactive_days: 'inactive_days',
                                 expiry_dates: 'expiry_date', reserved: 'reserved')
               .register_columns(user: 'user', password: 'password', last_change: 'last_change', expiry_date: 'expiry_date')
               .install_filter_methods_on_resource(self, :params)
    alias filter where
  end

  class EtcGroup < AccountFile
    name 'etc_group'

    def default_path() = '/etc/group'
    def field_names() = %w[name password gid members]

    FilterTable.create
               .register_columns(groups: 'name', gids: 'gid', passwords: 'password', members: 'members', group_names: 'group_name',
                                 group_ids: 'group_id')
               .register_custom_property(:users) { |table| table.members.flat_map { |names| names.to_s.split(',') } }
               .install_filter_methods_on_resource(self, :rows)

    def rows
      @rows ||= params.map do |row|
        gid = row['gid'].to_s.match?(/\A\d+\z/) ? row['gid'].to_i : row['gid']
        row.merge('gid' => gid, 'group_id' => gid, 'group_name' => row['name'], 'users' => row['members'])
      end
    end

    # Profiles give a group's number as a string too, its name as a symbol, and '' for no members.
    alias where_exactly where
    def where(conditions = {}, &block)
      conditions = conditions.transform_values { |wanted| wanted.is_a?(Symbol) ? wanted.to_s : wanted }
      conditions = conditions.transform_values { |wanted| wanted == '' ? /\A\z/ : wanted }
      numbers = conditions.select { |field, wanted| %w[gid group_id].include?(field.to_s) && wanted.to_s.match?(/\A\d+\z/) }
      where_exactly(conditions.merge(numbers.transform_values(&:to_i)), &block)
    end
  end
end
