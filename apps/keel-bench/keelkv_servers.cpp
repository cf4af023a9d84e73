#include "keel-bench/keelkv_servers.hpp"

#include <thread>

#include "keel-bench/certificates.hpp"
#include "keel-bench/interrupt.hpp"
#include "server/admin/admin_client.hpp"

namespace bench {

using namespace std::chrono_literals;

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

KeelkvServers::KeelkvServers(const std::filesystem::path& parent, const KeelkvSetup& setup, bool counted)
    : Replicas(parent) {
  std::vector<std::string> program;
  if (counted) {
    // If the preload library was not built, allocations are not counted.
    if (auto allocations = AllocationFile::make(folder() / "allocations")) {
      program = allocations->prefix();
      allocations_.emplace(std::move(*allocations));
    }
  }
  program.push_back(setup.program);
  program.insert(program.end(), setup.flags.begin(), setup.flags.end());
  if (setup.has_lease) program.insert(program.end(), {"--admin", "127.0.0.1:0"});
  if (setup.has_tls) {
    tls_ = value_or_throw(make_certificates(folder() / "certs", "demo"));
    program.insert(program.end(), {"--tls-dir", folder() / "certs"});
  }
  nodes_.emplace(program, folder().string(), ports(), election_timeout);
  for (std::size_t node = 0; node < count; ++node)
    start_again(node);
  find_leader();
  if (setup.has_lease) switch_leases_on();
}

void KeelkvServers::switch_leases_on() {
  const std::string& admin = nodes_->admin(leader_);
  const std::size_t colon = admin.rfind(':');
  const auto reply = value_or_throw(keel::ask_admin({.host = admin.substr(0, colon), .port = admin.substr(colon + 1)},
                                                    "/members", R"({"settings": "lease=1s"})", 10s));
  if (reply.status != 200) throw std::runtime_error("cannot set a lease: " + reply.body);
}

std::vector<pid_t> KeelkvServers::processes() const {
  std::vector<pid_t> all;
  all.reserve(count);
  for (std::size_t node = 0; node < count; ++node)
    all.push_back(nodes_->pid(node));
  return all;
}

std::size_t KeelkvServers::find_leader() {
  for (const auto deadline = std::chrono::steady_clock::now() + 30s; std::chrono::steady_clock::now() < deadline;) {
    value_or_throw(check_interrupt());
    if (const auto leader = tls_ ? leader_through_tls() : demo::Nodes::leader_of(nodes_->look()))
      return leader_ = *leader;
    std::this_thread::sleep_for(20ms);
  }
  throw std::runtime_error("no leader within 30 s");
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

Contender keelkv_contender(std::string name, KeelkvSetup setup) {
  return {std::move(name), [setup = std::move(setup)](const std::filesystem::path& folder, bool counted) {
            return std::make_unique<KeelkvServers>(folder, setup, counted);
          }};
}

}  // namespace bench
