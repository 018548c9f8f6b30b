# redis-rb for subscribers_test.py, which describes the arguments and the output.
require 'json'
require 'openssl'
require 'redis'

settings = JSON.parse(ARGV[0], symbolize_names: true)
options = { host: '127.0.0.1', timeout: 20, **settings.slice(:port, :username, :password) }
options.update(ssl: true, ssl_params: { ca_file: settings[:ca] }) if settings[:ca]
CONNECTION_ERRORS = [Redis::BaseConnectionError, OpenSSL::SSL::SSLError, SystemCallError].freeze

def say(line)
  $stdout.syswrite("#{line}\n")
end

Thread.new do
  Redis.new(options).subscribe('news') { |on| on.message { |_, text| say "message #{text}" } }
rescue *CONNECTION_ERRORS
  sleep 0.2
  retry
rescue StandardError => e
  say "fault #{e.inspect}"
end

client = Redis.new(options)
loop do
  sleep 0.05
  values = client.pipelined { |pipeline| settings[:keys].each { |key| pipeline.getex(key) } }
  settings[:keys].zip(values) { |key, value| say "read #{key} #{value}" }
rescue Redis::CommandError, *CONNECTION_ERRORS => e
  say "error #{e.inspect}"
end
