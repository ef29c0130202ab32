# SPDX-License-Identifier: Apache-2.0
# A Sidekiq job. Run as a program, it enqueues one for each line of its input (queues.py).
require "sidekiq"

class Note
  include Sidekiq::Worker

  def perform(number)
    File.write(ENV["FINISHED"], "#{number}\n", mode: "a")
  end
end

if $PROGRAM_NAME == __FILE__
  Redis.sadd_returns_boolean = false if defined?(Redis) # Sidekiq 7 has another client
  Sidekiq.configure_client { |config| config.redis = {size: 16} }
  Thread.abort_on_exception = true
  lines = Queue.new
  16.times do
    Thread.new do
      while (line = lines.pop)
        Note.perform_async(line.to_i)
        File.write(ENV["ACKNOWLEDGED"], line, mode: "a")
      end
    end
  end
  puts "ready"
  $stdout.flush
  $stdin.each_line { |line| lines << line }
end
