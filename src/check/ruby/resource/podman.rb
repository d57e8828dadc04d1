# All that Podman has, as the target's `podman` reports it.
module Inspec::Resources
  class Podman < DockerHost
    name 'podman'

    # Each table has its command, and for each column the field of podman's templates.
    TABLES = {
      containers: ['ps --all --no-trunc --size',
                   { ids: 'ID', images: 'Image', image_ids: 'ImageID', commands: 'Command', created_at: 'CreatedAt', status: 'Status',
                     running_for: 'RunningFor', pods: 'Pod', ports: 'Ports', sizes: 'Size', names: 'Names', networks: 'Networks',
                     labels: 'Labels', mounts: 'Mounts' }],
      images: ['images --all --no-trunc',
               { ids: 'ID', repositories: 'Repository', tags: 'Tag', sizes: 'Size', digests: 'Digest', created_at: 'CreatedAt',
                 created_since: 'CreatedSince', history: 'History' }],
      networks: ['network ls --no-trunc',
                 { ids: 'ID', names: 'Name', drivers: 'Driver', network_interfaces: 'NetworkInterface', created: 'Created',
                   subnets: 'Subnets', ipv6_enabled: 'IPv6Enabled', internal: 'Internal', dns_enabled: 'DNSEnabled',
                   ipam_options: 'IPAMOptions', options: 'Options', labels: 'Labels' }],
      pods: ['pod ps --no-trunc --format json',
             { ids: 'Id', cgroups: 'Cgroup', containers: 'Containers', created: 'Created', infraids: 'InfraId', names: 'Name',
               namespaces: 'Namespace', networks: 'Networks', status: 'Status', labels: 'Labels' }],
      volumes: ['volume ls --format json',
                { names: 'Name', drivers: 'Driver', mountpoints: 'Mountpoint', createdat: 'CreatedAt', labels: 'Labels', scopes: 'Scope',
                  options: 'Options', mountcount: 'MountCount', needscopyup: 'NeedsCopyUp', needschown: 'NeedsChown' }]
    }.freeze

    TABLES.each do |kind, (line, columns)|
      table = Class.new(InnerTable)
      filter = FilterTable.create.register_columns(columns.transform_values(&:downcase))
      filter.register_custom_matcher(:running?, &DockerContainers::RUNNING) if kind == :containers
      filter.install_filter_methods_on_resource(table, :rows)
      define_method(kind) { table.new("Podman #{kind.capitalize}") { listing(line, columns.values) } }
    end
    undef_method :plugins, :services

    def to_s() = 'Podman'

    private

    def product() = 'Podman'
    def ask(words) = [JSON.parse(Stead::Target.output_of(['podman', *words, '--format', 'json']))].flatten

    def listing(line, fields)
      template = "{#{fields.map { |field| %("#{field}":{{json .#{field}}}) }.join(',')}}" unless line.end_with?('json')
      text = Stead::Target.output_of(['podman', *line.split, *(['--format', template] if template)])
      JSON.parse(template ? "[#{text.strip.tr("\n", ',')}]" : text).map { |row| row.transform_keys(&:downcase) }
    end
  end

  class PodmanContainer < DockerContainer
    name 'podman_container'

    def labels() = [object['Labels']].compact
    def to_s() = "Podman Container #{@name}"

    private

    def program() = 'podman'

    def candidates
      fields = Podman::TABLES[:containers][1].values
      Podman.new.containers.rows.map { |row| fields.to_h { |field| [field, row[field.downcase]] } }
    end
  end

  # A property is the field of `podman KIND inspect` that has its name, apart from case and underscores.
  class PodmanObject < Inspec.resource(1)
    RESOURCE_NAMES = %w[podman_image podman_network podman_pod podman_volume].freeze
    PROPERTIES = [%w[id repo_tags size digest created_at version names_history repo_digests architecture os virtual_size],
                  %w[id name driver labels options ipam_options internal created ipv6_enabled dns_enabled network_interface subnets],
                  %w[id name created_at create_command state hostname create_cgroup cgroup_parent cgroup_path create_infra
                     infra_container_id infra_config shared_namespaces num_containers containers],
                  %w[name driver mountpoint created_at labels scope options mount_count needs_copy_up needs_chown]].freeze

    RESOURCE_NAMES.zip(PROPERTIES) do |word, properties|
      Class.new(self) { properties.each { |property| define_method(property) { fields[property.delete('_')] } } }.name(word)
    end

    attr_reader :resource_id

    def initialize(wanted)
      wanted = wanted.is_a?(Hash) ? Stead::Target.options(wanted, %i[id image repo tag]) : { id: wanted }
      @resource_id = wanted[:id] || [wanted[:image] || wanted[:repo], *wanted[:tag]].join(':')
    end

    def exist?() = Stead::Target.run_program(argv('exists')).exit_status != 1 && !Stead::Target.output_of(argv('exists')).nil?
    def to_s() = "#{self.class.name} #{resource_id}"

    private

    def argv(verb) = [*self.class.name.split('_'), verb, '--', resource_id]

    def fields
      return Stead.missing("There is no #{self}") || {} unless exist?

      found = [JSON.parse(Stead::Target.output_of(argv('inspect')))].flatten[0].transform_keys { |key| key.downcase.delete('_') }
      { 'createdat' => found['created'] }.merge(found)
    end
  end
end
