# The driver for redis-rb. Its cluster client sticks to an unresponsive node, so the driver creates a new client that
# starts with another node.
require 'redis'

way, key, *ports = ARGV
nodes = ports.map { |port| { host: '127.0.0.1', port: port.to_i } }
limits = { timeout: 0.5 }
connect = {
  'default' => -> { Redis.new(**nodes[0]) },
  'plain' => -> { Redis.new(**nodes[0], timeout: 10) },
  'cluster' => -> { Redis.new(cluster: nodes.shuffle, **limits) },
  'sentinel' => -> { Redis.new(url: 'redis://mymaster', sentinels: nodes, **limits) }
}[way]

$stdout.sync = true
client = nil
(1..).each do |number|
  client ||= connect.call
  client.rpush(key, number)
  puts number
rescue Redis::BaseError, SystemCallError => e # a reset while it connects comes as it is
  puts "#{number} #{e.class} #{e.message.lines.first}"
  client = nil if e.is_a?(Redis::TimeoutError)
ensure
  sleep 0.02
end
