# For tests/bench/proxy: pushes and processes jobs with Sidekiq at the same time, and prints the jobs per second.
require_relative 'sidekiq_jobs'

PRODUCERS = 5
done = -> { Sidekiq.redis { |redis| redis.hlen('done') } }
now = -> { Process.clock_gettime(Process::CLOCK_MONOTONIC) }

Sidekiq.redis { |redis| redis.del('done', 'runs') }
worker = Process.spawn('sidekiq', '-r', File.join(__dir__, 'sidekiq_jobs.rb'), '-c', '20', out: File::NULL, in: :close)
at_exit do
  Process.kill(:TERM, worker)
  Process.wait(worker)
end
Double.perform_async(-1)
sleep 0.01 until done.call == 1

start = now.call
producers = Array.new(PRODUCERS) do |first|
  Thread.new { first.step(JOBS - 1, PRODUCERS) { |number| Double.perform_async(number) } }
end
producers.each(&:join)
sleep 0.01 until done.call > JOBS
puts JOBS / (now.call - start)
