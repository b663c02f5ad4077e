# Sidekiq: its worker process requires this file, and running the file produces jobs. Both read REDIS_URL.
require 'sidekiq'

class Record
  include Sidekiq::Worker

  def perform(number)
    Sidekiq.redis { |redis| redis.hincrby('runs:sidekiq', number, 1) }
  end
end

if $PROGRAM_NAME == __FILE__
  jobs = 0
  until IO.select([$stdin], nil, nil, 0.02)
    Record.perform_async(jobs)
    jobs += 1
  end
  puts "produced #{jobs}"
  $stdout.flush
  sleep
end
