# As all_masters.js, for redis-rb.
require 'json'
require 'redis'

settings = JSON.parse(ARGV[0], symbolize_names: true)
options = { timeout: 20, **settings.slice(:username, :password) }
options.update(ssl: true, ssl_params: { ca_file: settings[:ca] }) if settings[:ca]
client = Redis.new(cluster: [{ host: '127.0.0.1', port: settings[:port] }], **options)
result = { size: client.dbsize, keys: client.keys, scanned: client.scan_each.to_a }
puts "RESULT #{JSON.generate('redis-rb' => result)}"
