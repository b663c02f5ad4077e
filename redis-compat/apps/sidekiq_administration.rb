# The calls of Sidekiq's API, which its web interface uses too. They run at one address that has no other data.
require 'sidekiq'
require 'sidekiq/api'

Redis.silence_deprecations = true
Sidekiq.redis = { url: "redis://127.0.0.1:#{ENV.fetch('REDRAFT_PORTS')}" }
COUNT = 30

def check(what, found, expected)
  abort "#{what}: #{found.inspect}, not #{expected.inspect}" unless found == expected
end

def push(queue, options = {})
  Sidekiq::Client.push_bulk({ 'class' => 'Job', 'queue' => queue, 'args' => (1..COUNT).map { |n| [n] } }.merge(options))
end

names = %w[first second third fourth]
ids = names.map { |name| push(name) }
push('later', 'at' => Time.now.to_f + 3600)
stats = Sidekiq::Stats.new
check('statistics', [stats.enqueued, stats.scheduled_size, stats.queues.keys.sort], [4 * COUNT, COUNT, names.sort])
check('queues', Sidekiq::Queue.all.map(&:size), [COUNT] * 4)
Sidekiq::Queue.new('first').find_job(ids[0][3]).delete
Sidekiq::Queue.new('second').clear
check('cleared', Sidekiq::Queue.all.to_h { |queue| [queue.name, queue.size] },
      { 'first' => COUNT - 1, 'fourth' => COUNT, 'third' => COUNT })

scheduled = Sidekiq::ScheduledSet.new
scheduled.first.add_to_queue
scheduled.first.reschedule(Time.now + 60)
check('scanned', scheduled.scan('later').count, COUNT - 1)
Sidekiq.redis { |redis| redis.rename('schedule', 'retry') }
retries = Sidekiq::RetrySet.new
retries.kill_all
check('dead', [retries.size, Sidekiq::DeadSet.new.size], [0, COUNT - 1])
Sidekiq::DeadSet.new.retry_all
check('retried', Sidekiq::Queue.new('later').size, COUNT)
[scheduled, retries, Sidekiq::DeadSet.new].each(&:clear)

Sidekiq.redis do |redis|
  names.each do |name|
    redis.sadd('processes', name)
    redis.hset(name, 'info', Sidekiq.dump_json('identity' => name), 'busy', 1, 'beat', Time.now.to_f)
  end
  redis.sadd('processes', 'ended')
end
check('processes', Sidekiq::ProcessSet.new.map(&:identity).sort, names.sort)
Sidekiq::ProcessSet.new.each(&:quiet!)
check('busy', Sidekiq::Workers.new.size, 4)
stats.reset
check('history', Sidekiq::Stats::History.new(30).processed.values, [0] * 30)
check('dashboard', %w[redis_version uptime_in_days connected_clients used_memory_human used_memory_peak_human] -
                   Sidekiq.redis_info.keys, [])
