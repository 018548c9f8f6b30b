# A Sidekiq queue that survives the loss of any one node.
#
#   sidekiq -r ./sidekiq.rb      runs jobs and prints the number of each
#   ruby sidekiq.rb add COUNT    adds jobs and prints the number of each acknowledged one
#
# NODES lists the nodes. With only one, the client connects to it as to any Redis server.
require "sidekiq"

nodes = ENV.fetch("NODES", "127.0.0.1:7483,127.0.0.1:7493,127.0.0.1:7503").split(",").map do |node|
  host, port = node.split(":")
  { host: host, port: port.to_i }
end
redis = nodes.one? ? nodes.first : { url: "redis://mymaster", sentinels: nodes, role: :master }
Sidekiq.configure_server { |config| config.redis = redis }
Sidekiq.configure_client { |config| config.redis = redis }
Sidekiq.logger.level = Logger::WARN
$stdout.sync = true

class ShowJob
  include Sidekiq::Worker

  def perform(number)
    $stdout.write("#{number}\n")
  end
end

if ARGV.first == "add"
  Integer(ARGV[1]).times do |number|
    ShowJob.perform_async(number)
    puts number
  rescue Redis::BaseError => e
    warn e.message
  end
end
