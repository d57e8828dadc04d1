# What a machine has to run follows from its role and from the fleet's settings, of which each machine has a copy.
state = json('/var/lib/stead-fleet/machine.json')
roster = json('/var/lib/stead-fleet/roster.json')
is_member = file('/var/lib/stead-fleet/roster.json').exist?
is_server = is_member && state['machine']['role'] == 'server'
settings = is_member ? roster['settings'] : {}
pki = '/etc/stead/pki'

# `keys` gives the group that may read each key, or nil if only root may.
services = [
  { unit: 'stead-fleet', ports: [2391], keys: { 'client' => nil } },
  { unit: 'stead-fleet', ports: [2390], keys: { 'agent' => nil }, servers_only: true },
  { unit: 'stead-etcd', ports: [2379, 2380], keys: { 'etcd' => 'stead-etcd' }, servers_only: true },
  { unit: 'stead-vault', ports: [8200], keys: { 'vault' => 'stead-vault' }, servers_only: true },
  { unit: 'stead-flanneld', option: 'flannel', keys: { 'flannel' => nil } },
  { unit: 'stead-skydns', option: 'skydns', ports: [53], keys: { 'skydns' => 'stead-skydns' } },
  { unit: 'stead-vulcand', option: 'vulcand', keys: { 'vulcand' => 'stead-vulcand' }, servers_only: true },
  { unit: 'stead-locksmithd', option: 'locksmith', keys: { 'locksmith' => nil } }
].select do |wanted|
  (is_server || !wanted[:servers_only]) && (!wanted[:option] || Array(settings['services']).include?(wanted[:option]))
end
keys = services.map { |wanted| wanted[:keys] }.reduce(:merge)

control 'membership' do
  title 'The machine is a member of a fleet'
  describe file('/var/lib/stead-fleet') do
    it { should be_owned_by 'root' }
    it { should_not be_more_permissive_than '0700' }
  end
  describe file('/var/lib/stead-fleet/machine.json') do
    its('content') { should match(/"stage": *"member"/) }
  end
end

services.map { |wanted| wanted[:unit] }.uniq.each do |unit|
  control "service-#{unit}" do
    title "#{unit} runs, and starts at boot"
    describe service(unit) do
      it { should be_enabled }
      it { should be_running }
    end
  end
end

control 'ports' do
  title 'The services listen'
  services.flat_map { |wanted| wanted[:ports] || [] }.each do |number|
    describe port(number) do
      it { should be_listening }
    end
  end
end

control 'keys' do
  title 'Only root and its service can read a key'
  keys.merge('machine' => nil).each do |name, group|
    describe file("#{pki}/#{name}.pem") do
      it { should be_owned_by 'root' }
      it { should be_grouped_into group } if group
      it { should_not be_more_permissive_than(group ? '0640' : '0600') }
    end
  end
end

control 'settings' do
  title 'Only root can change what the machine trusts'
  ['/etc/stead', '/etc/stead/client.env', pki, "#{pki}/ca.pem"].each do |path|
    describe file(path) do
      it { should be_owned_by 'root' }
      it { should_not be_more_permissive_than '0755' }
    end
  end
end

control 'data' do
  title 'Others cannot read the data of etcd and vault'
  %w[stead-etcd stead-vault].each do |user|
    describe file("/var/lib/#{user}") do
      it { should be_owned_by user }
      it { should_not be_more_permissive_than '0750' }
    end
  end
end if is_server

# openssl runs on the machine, because each of these files also holds a key, which must not leave it.
control 'certificates' do
  title 'The certificates are renewed in time, and the authority has 90 days left'
  only_if('openssl is not installed') { command('openssl').exist? }
  keys.keys.to_h { |name| [name, settings['cert_ttl_s'].to_i / 3] }.merge('ca' => 90 * 86_400).each do |name, seconds|
    describe command("openssl x509 -noout -checkend #{seconds} -in #{pki}/#{name}.pem") do
      its('exit_status') { should eq 0 }
    end
  end
end
