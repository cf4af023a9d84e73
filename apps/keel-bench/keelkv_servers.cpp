#include "keel-bench/keelkv_servers.hpp"

#include <thread>

#include "keel-bench/certificates.hpp"
#include "keel-bench/interrupt.hpp"
#include "keel/replica/admin_client.hpp"

namespace bench {

using namespace std::chrono_literals;
using keel::ErrorCode;
using keel::Result;

namespace {

constexpr auto election_timeout = 1000ms;  // keelkv's default, and etcd's

class KeelkvWriter final : public Writer {
 public:
  explicit KeelkvWriter(int port) : port_(port) {}
  bool put(const std::string& key, const std::string& value, std::chrono::milliseconds patience) override {
    if (!client_.connected() && !client_.connect(demo::localhost, port_, patience)) return false;
    const auto answer = client_.call({"SET", key, value}, patience);
    return answer && answer->kind == keelkv::RespAnswer::Kind::text;
  }

 private:
  int port_;
  keelkv::RespClient client_;
};

}  // namespace

Result<void> KeelkvServers::start() {
  auto ports = ports_.take(2 * count);
  if (!ports) return std::unexpected(ports.error());
  std::vector<std::string> program;
  if (counted_) {
    // If the preload library was not built, allocations are not counted.
    if (auto allocations = AllocationFile::make(folder_ / "allocations")) {
      program = allocations->prefix();
      allocations_.emplace(std::move(*allocations));
    }
  }
  program.push_back(program_);
  program.insert(program.end(), flags_.begin(), flags_.end());
  if (leases_) program.insert(program.end(), {"--admin", "127.0.0.1:0"});
  if (has_tls_) {
    auto made = make_certificates(folder_ / "certs", "demo");
    if (!made) return std::unexpected(made.error());
    tls_ = std::move(*made);
    program.insert(program.end(), {"--tls-dir", folder_ / "certs"});
  }
  nodes_.emplace(program, folder_.string(), *ports, election_timeout);
  for (std::size_t node = 0; node < count; ++node) {
    if (auto started = nodes_->start(node); !started) return started;
  }
  if (const auto leader = find_leader(); !leader) return std::unexpected(leader.error());
  return leases_ ? switch_leases_on() : Result<void>();
}

Result<void> KeelkvServers::switch_leases_on() {
  const std::string& admin = nodes_->admin(leader_);
  const std::size_t colon = admin.rfind(':');
  const auto reply = keel::ask_admin({.host = admin.substr(0, colon), .port = admin.substr(colon + 1)}, "/members",
                                     R"({"settings": "lease=1s"})", 10s);
  if (!reply) return std::unexpected(reply.error());
  return reply->status == 200 ? Result<void>() : keel::fail(ErrorCode::failed, "cannot set a lease: " + reply->body);
}

std::vector<pid_t> KeelkvServers::processes() const {
  std::vector<pid_t> all;
  all.reserve(count);
  for (std::size_t node = 0; node < count; ++node)
    all.push_back(nodes_->pid(node));
  return all;
}

Result<std::size_t> KeelkvServers::find_leader() {
  for (const auto deadline = std::chrono::steady_clock::now() + 30s; std::chrono::steady_clock::now() < deadline;) {
    if (auto on = check_interrupt(); !on) return std::unexpected(on.error());
    if (const auto leader = has_tls_ ? leader_through_tls() : demo::Nodes::leader_of(nodes_->look()))
      return leader_ = *leader;
    std::this_thread::sleep_for(20ms);
  }
  return keel::fail(ErrorCode::timed_out, "no leader within 30 s");
}

std::optional<std::size_t> KeelkvServers::leader_through_tls() const {
  for (std::size_t node = 0; node < count; ++node) {
    keelkv::RespClient client;
    if (!client.connect(demo::localhost, port(node), 5s, tls_.get())) continue;
    const auto info = client.call({"INFO", "raft"}, 5s);
    if (info && info->text.contains("raft_role:leader")) return node;
  }
  return std::nullopt;
}

std::unique_ptr<Writer> KeelkvServers::writer_to(std::size_t node) {
  return std::make_unique<KeelkvWriter>(port(node));
}

Contender keelkv_with_leases() {
  return {"keelkv", [](const std::filesystem::path& folder, bool counted) {
            return std::make_unique<KeelkvServers>(folder, counted, std::vector<std::string>(), true);
          }};
}

Contender keelkv_with_tls() {
  return {"keelkv with TLS", [](const std::filesystem::path& folder, bool counted) {
            auto servers = std::make_unique<KeelkvServers>(folder, counted);
            servers->use_tls();
            return servers;
          }};
}

Contender keelkv_contender(std::string name, std::string program) {
  return {std::move(name), [program = std::move(program)](const std::filesystem::path& folder, bool counted) {
            auto servers = std::make_unique<KeelkvServers>(folder, counted);
            servers->use_program(program);
            return servers;
          }};
}

std::unique_ptr<Replicas> keelkv_replicas(const std::filesystem::path& folder) {
  return std::make_unique<KeelkvServers>(folder);
}

}  // namespace bench
