// redis-server on the same disk and cores: alone, or with as many copies as a cluster of keelkv has.
#include <deque>
#include <memory>
#include <thread>

#include "keel-bench/interrupt.hpp"
#include "keel-bench/or_throw.hpp"
#include "keel-bench/servers.hpp"
#include "keel-demo/child.hpp"

namespace bench {

using namespace std::chrono_literals;
using keel::Result;

namespace {

std::string name_of(RedisSync sync) {
  if (sync == RedisSync::on_three_copies) return "redis, 3 synced copies";
  return sync == RedisSync::always ? "redis, appendfsync always" : "redis, in memory";
}

// A replica syncs its writes only after it has copied the primary and rewritten its own log.
bool is_ready(const std::string& info) {
  return !info.contains("master_link_status:down") && info.contains("aof_rewrite_in_progress:0") &&
         info.contains("aof_rewrite_scheduled:0");
}

void await_ready(int port, const std::string& log) {
  for (const auto deadline = std::chrono::steady_clock::now() + 20s; std::chrono::steady_clock::now() < deadline;) {
    value_or_throw(check_interrupt());
    keelkv::RespClient client;
    if (client.connect(demo::localhost, port, 500ms)) {
      const auto info = client.call({"INFO"}, 500ms);
      if (info && is_ready(info->text)) return;
    }
    std::this_thread::sleep_for(10ms);
  }
  throw std::runtime_error("redis-server is not ready; see " + log);
}

class RedisServers final : public Servers {
 public:
  RedisServers(std::string program, RedisSync sync, const std::filesystem::path& parent)
      : Servers(parent, sync == RedisSync::on_three_copies ? 3 : 1), program_(std::move(program)), sync_(sync) {
    for (const int port : ports()) {
      const auto data = folder() / std::to_string(port);
      std::filesystem::create_directory(data);
      value_or_throw(children_.emplace_back().launch(command_for(port, data), data / "redis.log"));
      await_ready(port, data / "redis.log");
    }
  }

  [[nodiscard]] std::vector<pid_t> processes() const override {
    std::vector<pid_t> all;
    all.reserve(children_.size());
    for (const demo::Child& child : children_)
      all.push_back(child.pid());
    return all;
  }

  LoadResult load(const Load& load, const Edge& begin, const Edge& end) override {
    return value_or_throw(run_resp_load(port_, load, begin, end));
  }

 private:
  // Disables snapshots, log rewrites and the disconnection of a lagging replica, which would disturb the measurement.
  [[nodiscard]] std::vector<std::string> command_for(int port, const std::filesystem::path& folder) const {
    std::vector<std::string> command{program_, "--port", std::to_string(port), "--bind", "127.0.0.1"};
    command.insert(command.end(), {"--dir", folder.string(), "--save", "", "--auto-aof-rewrite-percentage", "0"});
    command.insert(command.end(),
                   {"--repl-diskless-sync", "no", "--client-output-buffer-limit", "replica", "0", "0", "0"});
    if (sync_ != RedisSync::none) command.insert(command.end(), {"--appendonly", "yes", "--appendfsync", "always"});
    if (port != port_) command.insert(command.end(), {"--replicaof", "127.0.0.1", std::to_string(port_)});
    return command;
  }

  std::string program_;
  RedisSync sync_;
  std::deque<demo::Child> children_;
  const int port_ = ports().front();  // of the primary
};

}  // namespace

Result<Contender> redis_contender(RedisSync sync) {
  auto program = find_program("redis-server", "redis-server");
  if (!program) return std::unexpected(program.error());
  return Contender{name_of(sync), [program = *program, sync](const std::filesystem::path& folder, bool) {
                     return std::make_unique<RedisServers>(program, sync, folder);
                   }};
}

}  // namespace bench
