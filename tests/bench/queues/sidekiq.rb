# Sidekiq jobs per second.
# usage: BENCH="PORT WARM_UP_SECONDS SECONDS JOBS" sidekiq -c CONCURRENCY -r ./sidekiq.rb
#
# JOBS jobs circulate: each one adds its successor, so no backlog grows and the queue ends empty.
# Prints one line of JSON. TAG in the environment names the queue, which -q must name too.
require "json"
require "sidekiq"

PORT, WARM_UP, SECONDS, JOBS = ENV.fetch("BENCH").split.map(&:to_f)

def now
  Process.clock_gettime(Process::CLOCK_MONOTONIC)
end

class BenchJob
  include Sidekiq::Worker
  sidekiq_options queue: ENV["TAG"] unless ENV["TAG"].to_s.empty?

  LOCK = Mutex.new
  COUNTS = Hash.new(0)

  def perform(number, from)
    is_over = now >= from + SECONDS
    BenchJob.perform_async(number + 1, from) unless is_over
    LOCK.synchronize do
      COUNTS[:all_operations] += 1
      COUNTS[:operations] += now >= from && !is_over ? 1 : 0
      finish if is_over && (COUNTS[:ended] += 1) == JOBS
    end
  end

  def finish
    puts JSON.generate(COUNTS.slice(:operations, :all_operations))
    $stdout.flush
    exit!(0)
  end
end

Sidekiq.logger.level = Logger::WARN
Sidekiq.configure_server do |config|
  config.redis = { host: "127.0.0.1", port: PORT.to_i, username: ENV["QUORATE_USER"],
                   password: ENV["QUORATE_PASSWORD"] }.compact
  config.error_handlers << lambda do |error, *|
    warn error.message
    exit!(1)
  end
  config.on(:startup) do
    from = now + WARM_UP
    JOBS.to_i.times { BenchJob.perform_async(0, from) }
  end
end
