#!/usr/bin/ruby
$LOAD_PATH.unshift(__dir__)
require 'kubeclient'

clients = ARGV.map do |path|
  context = Kubeclient::Config.read(path).context
  client = Kubeclient::Client.new(context.api_endpoint, 'v1', ssl_options: context.ssl_options, auth_options: context.auth_options)
  puts "nodes #{client.get_nodes.map { |it| it.metadata.name }.join(' ')}"
  client
end

client = clients.first
version = client.get_config_maps(namespace: 'default').resourceVersion
events = client.watch_config_maps(namespace: 'default', resource_version: version).to_enum
%w[1 2].each do |value|
  note = { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'note', namespace: 'default' }, data: { value: value } }
  client.apply_config_map(note, field_manager: 'client')
  event = events.next
  puts "#{event.type} #{event.object.data.value}"
end
