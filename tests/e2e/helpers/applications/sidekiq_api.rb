# Sidekiq's scheduler, retry set and statistics through its API: ruby sidekiq_api.rb PORT
require "sidekiq"
require "sidekiq/api"
require "sidekiq/scheduled"

Sidekiq.redis = { port: Integer(ARGV[0]), db: 4 }

class LaterJob
  include Sidekiq::Worker
end

def expect(got, wanted)
  abort "got #{got.inspect}, wanted #{wanted.inspect}" unless got == wanted
end

LaterJob.perform_in(3600, "later")
Sidekiq.redis do |redis|
  redis.zadd("retry", 1, Sidekiq.dump_json("class" => "LaterJob", "args" => ["again"],
                                           "queue" => "default", "jid" => "1"))
end
expect Sidekiq::Stats.new.retry_size, 1
Sidekiq::Scheduled::Enq.new.enqueue_jobs
expect Sidekiq::Queue.new.map(&:args), [["again"]]
Sidekiq::ScheduledSet.new.first.add_to_queue
expect [Sidekiq::Queue.new.size, Sidekiq::ScheduledSet.new.size], [2, 0]
Sidekiq::Queue.new.clear
expect Sidekiq::Stats.new.enqueued, 0
