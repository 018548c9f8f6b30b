# The Sidekiq producer and worker of soak.py. usage: sidekiq -r ./sidekiq_soak.rb
#
# Settings and output are those of bullmq_soak.js. Sidekiq loses a job if its connection breaks
# during BRPOP, so it uses the node that is never restarted.
require "json"
require "sidekiq"

SOAK = JSON.parse(ENV.fetch("SOAK"), symbolize_names: true)
$stdout.sync = true
Redis.silence_deprecations = true if Redis.respond_to?(:silence_deprecations=)

class SoakJob
  include Sidekiq::Worker

  def perform(number)
    $stdout.write("done #{number}\n")
  end
end

def add(number)
  SoakJob.perform_async(number)
  $stdout.write("added #{number}\n")
rescue Redis::BaseError => e
  warn e.message
end

def produce
  is_stopping = false
  trap("USR2") { is_stopping = true }
  (0..).each do |number|
    break if is_stopping

    add(number)
    sleep SOAK[:interval_s]
  end
  $stdout.write("stopped\n")
end

Sidekiq.logger = Sidekiq::Logger.new($stderr, level: Logger::WARN)
Sidekiq.configure_server do |config|
  config.redis = { url: "rediss://127.0.0.1:#{SOAK[:ports].first}", network_timeout: 60,
                   ssl_params: { ca_file: SOAK[:ca] }, **SOAK.slice(:username, :password) }
  config.on(:startup) { Thread.new { produce } }
end
