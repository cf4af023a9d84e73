# Debian's ruby-sidekiq runs every job that it has acknowledged, and none twice. The worker loads this file too.
require 'sidekiq'
require 'tmpdir'

class Mark
  include Sidekiq::Worker

  def perform(path)
    File.write(path, 'x', mode: 'a')
  end
end

MOST_WAITING = 20
FAILOVER = /TIMEOUT|TRYAGAIN|CLUSTERDOWN|LOADING/.freeze

def url(port) = "redis://127.0.0.1:#{port}"

def waiting(paths) = paths.reject { |path| File.exist?(path) }

# False if a failover has refused the job, or has left its outcome unknown.
def enqueue(client, path)
  client.push('class' => Mark, 'args' => [path])
rescue Redis::BaseError => e
  raise unless e.is_a?(Redis::BaseConnectionError) || FAILOVER.match?(e.message)

  false
end

def produce(ports, folder)
  stopping = false
  trap('TERM') { stopping = true }
  clients = ports.map { |port| Sidekiq::Client.new(ConnectionPool.new { Redis.new(url: url(port), reconnect_attempts: 0) }) }
  acknowledged = []
  clients.cycle.with_index do |client, number|
    return acknowledged if stopping

    path = File.join(folder, number.to_s)
    next sleep(0.02) unless waiting(acknowledged).size < MOST_WAITING && enqueue(client, path)

    $stdout.syswrite("progress\n") if (acknowledged.push(path).size % 25).zero?
  end
end

Redis.silence_deprecations = true
if Sidekiq.server?
  Sidekiq.logger.level = Logger::WARN
else
  Dir.mktmpdir do |folder|
    worker = spawn({ 'REDIS_URL' => url(ARGV[0]) }, 'setpriv', '--pdeathsig', 'KILL', '/usr/bin/sidekiq',
                   '--concurrency', '3', '--require', File.expand_path(__FILE__), out: :err)
    acknowledged = produce(ARGV, folder)
    1500.times { waiting(acknowledged).empty? ? break : sleep(0.02) }
    Process.kill('KILL', worker)
    Process.wait(worker)
    abort "lost jobs: #{waiting(acknowledged)}" if acknowledged.empty? || waiting(acknowledged).any?
    abort 'a job has run twice' if acknowledged.any? { |path| File.size(path) > 1 }
  end
  puts 'ok'
end
