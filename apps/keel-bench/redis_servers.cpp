// redis-server on the same disk and cores: alone, or with as many copies as a cluster of keelkv has.
#include <deque>
#include <memory>
#include <thread>

#include "keel-bench/interrupt.hpp"
#include "keel-bench/servers.hpp"
#include "keel-demo/child.hpp"
#include "keel-demo/held_ports.hpp"

namespace bench {

using namespace std::chrono_literals;
using keel::ErrorCode;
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

Result<void> await_ready(int port, const std::string& log) {
  for (const auto deadline = std::chrono::steady_clock::now() + 20s; std::chrono::steady_clock::now() < deadline;) {
    if (auto on = check_interrupt(); !on) return on;
    keelkv::RespClient client;
    if (client.connect(demo::localhost, port, 500ms)) {
      const auto info = client.call({"INFO"}, 500ms);
      if (info && is_ready(info->text)) return {};
    }
    std::this_thread::sleep_for(10ms);
  }
  return keel::fail(ErrorCode::timed_out, "redis-server is not ready; see " + log);
}

class RedisServers final : public Servers {
 public:
  RedisServers(std::string program, RedisSync sync, std::filesystem::path folder)
      : program_(std::move(program)), sync_(sync), folder_(std::move(folder)) {}

  [[nodiscard]] std::string name() const override { return name_of(sync_); }

  Result<void> start() override {
    const auto ports = held_.take(sync_ == RedisSync::on_three_copies ? 3 : 1);
    if (!ports) return std::unexpected(ports.error());
    port_ = ports->front();
    for (const int port : *ports) {
      const auto folder = folder_ / std::to_string(port);
      std::error_code error;
      std::filesystem::create_directory(folder, error);
      if (error) return keel::fail(ErrorCode::io, "cannot create " + folder.string() + ": " + error.message());
      const std::string log = (folder / "redis.log").string();
      if (auto launched = children_.emplace_back().launch(command_for(port, folder), log); !launched) return launched;
      if (auto ready = await_ready(port, log); !ready) return ready;
    }
    return {};
  }

  [[nodiscard]] std::vector<pid_t> processes() const override {
    std::vector<pid_t> all;
    all.reserve(children_.size());
    for (const demo::Child& child : children_)
      all.push_back(child.pid());
    return all;
  }

  Result<LoadResult> load(const Load& load, const Edge& begin, const Edge& end) override {
    return run_resp_load(port_, load, begin, end);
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
  std::filesystem::path folder_;
  demo::HeldPorts held_;
  std::deque<demo::Child> children_;
  int port_ = 0;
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
