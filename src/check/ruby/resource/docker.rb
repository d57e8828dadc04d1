# Containers and images, as the target's `docker` reports them.
module Inspec::Resources
  # A subclass gives the `listing` command and says which of its lines is `wanted?`.
  class DockerObject < Inspec.resource(1)
    def exist?() = !listed.empty?
    def id() = object['ID']
    def inspection() = id && JSON.parse(Stead::Target.output_of([program, 'inspect', id]), symbolize_names: true)[0]
    def resource_id() = @name.to_s

    private

    def object
      Stead.missing("There is no #{self}") if listed.empty?
      listed
    end

    def program() = 'docker'
    def listed() = @listed ||= candidates.find { |found| wanted?(found) } || {}

    def candidates
      Stead::Target.output_of([program, *listing, '--no-trunc', '--format', '{{json .}}']).split("\n").map { |line| JSON.parse(line) }
    end

    # Returns the repository and the tag. A colon before the last slash belongs to a registry's port.
    def split_image(image)
      match = %r{\A(.*):([^:/]*)\z}.match(image.to_s)
      match ? [match[1], match[2]] : [image, nil]
    end
  end

  class DockerContainer < DockerObject
    name 'docker_container'

    def initialize(wanted)
      @wanted = wanted.is_a?(Hash) ? Stead::Target.options(wanted, %i[name id]) : { name: wanted, id: wanted[/\A\h{12,}\z/] }
      @name = @wanted[:name] || @wanted[:id]
    end

    def running?() = status.to_s.start_with?('Up')
    def status() = object['Status']
    def image() = object['Image']
    def repo() = split_image(image)[0]
    def tag() = split_image(image)[1]
    def ports() = object['Ports']
    def labels() = object['Labels']&.split(',')
    def command() = object['Command']&.delete_prefix('"')&.delete_suffix('"')
    def has_volume?(path, source) = inspection.to_h[:Mounts].to_a.any? { |one| one.values_at(:Destination, :Source) == [path, source] }
    def to_s() = "Docker Container #{@name}"

    private

    def listing() = %w[ps --all]

    def wanted?(found)
      found['Names'].to_s.split(',').include?(@wanted[:name]) || (@wanted[:id] && found['ID'].start_with?(@wanted[:id]))
    end
  end

  class DockerImage < DockerObject
    name 'docker_image'

    def initialize(wanted)
      wanted = wanted.is_a?(Hash) ? Stead::Target.options(wanted, %i[image repo tag id]) : { image: wanted }
      @id = wanted[:id] || wanted[:image].to_s[/\A(sha256:)?\h{12,64}\z/]
      repository, tag = split_image(wanted[:image] || wanted[:repo])
      @name = @id || "#{repository}:#{wanted[:tag] || tag || 'latest'}"
    end

    def repo() = object['Repository']
    def tag() = object['Tag']
    def image() = exist? ? "#{repo}:#{tag}" : nil
    def [](path) = inspection&.dig(*path.split('.').map(&:to_sym))
    def to_s() = "Docker Image #{@name}"

    private

    def listing() = %w[images]

    def wanted?(found)
      return "#{found['Repository']}:#{found['Tag']}" == @name unless @id

      found['ID'].delete_prefix('sha256:').start_with?(@id.delete_prefix('sha256:'))
    end
  end
end
