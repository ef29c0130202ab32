# SPDX-License-Identifier: Apache-2.0
# A Sidekiq job for sentinel_clients.py. Run as a program, it produces such jobs.
require_relative "../sidekiq_job"

sentinels = ENV["SENTINELS"].split.map { |port| {host: "127.0.0.1", port: port.to_i} }
options = {url: "redis://mymaster", sentinels: sentinels, role: :master, network_timeout: 1}
options[:name] = "mymaster" if Sidekiq::VERSION >= "7"
Redis.sadd_returns_boolean = false if defined?(Redis)
Sidekiq.configure_client { |config| config.redis = options }
Sidekiq.configure_server { |config| config.redis = options }

while $PROGRAM_NAME == __FILE__
  number = (Time.now.to_r * 1_000_000).to_i
  begin
    Note.perform_async(number)
    File.write(ENV["ACKNOWLEDGED"], "#{number}\n", mode: "a")
  rescue => error
    warn error
  end
  sleep 0.03
end
