#include "sim/groups/host_farm.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "core/base/try.hpp"
#include "server/group/invitation.hpp"

namespace keel::sim {

HostFarm::Process::Process(Computer& computer, const HostOptions& options)
    : platform(computer), host(platform, options, make_loops(computer, options.threads)) {}

// Shuts down like a real host: the loops release their replicas, and destroying a task may post further tasks.
HostFarm::Process::~Process() {
  host.stop();
  host.release();
  for (LaggingLoop& loop : loops) {
    loop.run_round();
    loop.run_round();
  }
  for (int round = 0; round < 3; ++round) {
    platform.executor().drop();
    std::ranges::for_each(loops, &LaggingLoop::drop);
  }
}

std::vector<Executor*> HostFarm::Process::make_loops(Computer& computer, std::size_t threads) {
  std::vector<Executor*> executors;
  while (threads > 1 && loops.size() < std::min(threads, multi::MultiHost::max_threads))
    executors.push_back(&loops.emplace_back(computer));
  return executors;
}

void HostFarm::Process::on_each_thread(void (SimExecutor::*call)()) {
  (platform.executor().*call)();
  for (LaggingLoop& loop : loops)
    (loop.timers().*call)();
}

std::string HostFarm::address_of(std::uint64_t id) { return fmt::format("10.0.0.{}", id); }

Result<void> HostFarm::try_found(std::uint64_t size, const Tune& change) {
  for (std::uint64_t id = 1; id <= size; ++id) {
    HostOptions& options = add_server().options;
    for (std::uint64_t each = 1; each <= size; ++each)
      options.hosts[each] = address_of(each) + ":7101";
    if (change) change(options);
    KEEL_TRY(try_start(id));
  }
  const Duration timeout = server(1).options.election_timeout;
  run_for(listening_time_of(timeout) + std::chrono::milliseconds(500) + (2 * timeout));
  return {};
}

HostFarm::Server& HostFarm::add_server() {
  const std::uint64_t id = servers_.size() + 1;
  Server& server = servers_.emplace_back(Computer(environment_, address_of(id), Random(seed_ * 100 + id)),
                                         SimRanges(seed_ * 100 + id));
  server.options = {.cluster = "shop", .id = id, .hosts = {{id, address_of(id) + ":7101"}}, .directory = "data"};
  server.options.admin = {.listen = address_of(id) + ":9101", .token_file = "token"};
  server.options.log_bytes = 0;  // so that short runs have snapshots, and clean the log
  server.options.segment_bytes = 64u << 10;
  tune_(server.options);
  return server;
}

void HostFarm::lose_disk(std::uint64_t id) {
  kill(id);
  for (const std::string& name : server(id).computer.media.files())
    server(id).computer.media.erase(name);
  server(id).ranges.erase();
  server(id).options.join_through.clear();
  for (std::uint64_t other = 1; other <= size(); ++other) {
    if (other != id) server(id).options.join_through.push_back(server(other).options.admin.listen);
  }
}

Result<void> HostFarm::start_process(Server& each, std::size_t crowd) {
  each.process.reset();
  if (each.options.ranges)
    each.options.ranges->database = each.ranges.opener(each.ranges_take_space ? &each.computer.media : nullptr);
  auto process = std::make_unique<Process>(each.computer, each.options);
  process->host.set_crowd(crowd);
  auto opened = wait<void>([&](Completion<void> done) { process->host.open(std::move(done)); });
  if (opened) each.process = std::move(process);
  return opened;
}

void HostFarm::kill_all() {
  for (Server& each : servers_)
    each.process.reset();
}

void HostFarm::cut_power(std::uint64_t id) {
  server(id).process->platform.cut_power();
  kill(id);
}

void HostFarm::set_cut(std::uint64_t from, std::uint64_t to, bool is_cut) {
  const std::string& sender = server(from).computer.host;
  const std::string& receiver = server(to).computer.host;
  is_cut ? fabric_.cut(sender, receiver) : fabric_.heal(sender, receiver);
}

void HostFarm::set_isolated(std::uint64_t id, bool is_cut) {
  for (std::uint64_t other = 1; other <= size(); ++other) {
    if (other == id) continue;
    set_cut(id, other, is_cut);
    set_cut(other, id, is_cut);
  }
}

bool HostFarm::poll_until(const std::function<bool()>& ended, Duration longest) {
  for (const SimTime end = now() + longest; !ended(); run_for(std::chrono::milliseconds(20))) {
    if (now() >= end) return false;
  }
  return true;
}

GroupList HostFarm::list(std::uint64_t id, const GroupQuery& query) {
  multi::HostParts& parts = host(id).parts();
  return wait<GroupList>([&](Completion<GroupList> done) {
           parts.loops.survey(query.limit > 0, [&, done = std::move(done)]() mutable { done(parts.list(query)); });
         })
      .value();
}

std::string HostFarm::ask(std::uint64_t id, std::string_view target, std::optional<std::string_view> body) {
  Computer computer(environment_, address_of(199), Random(seed_));
  SimPlatform platform(computer);
  const AdminTarget port{{server(id).computer.host, "9101", std::string(simulated_token)}};
  const auto reply = call_admin(platform, port, target, body, std::chrono::minutes(2));
  return reply ? fmt::format("{} {}", reply->status, reply->body) : reply.error().message;
}

void HostFarm::begin_check(std::uint64_t id, std::uint64_t group, Duration timeout, Completion<StateCheck> done) {
  const auto verify = [timeout](multi::HostedGroup& here, Completion<StateCheck> checked) {
    here.node()->verify(timeout, std::move(checked));
  };
  host(id).parts().loops.ask<StateCheck>(GroupId(group), verify, std::move(done));
}

std::shared_ptr<multi::HostedGroup> HostFarm::replica(std::uint64_t id, std::uint64_t group) {
  return is_up(id) ? host(id).group(GroupId(group)).value_or(nullptr) : nullptr;
}

std::uint64_t HostFarm::leader_of(std::uint64_t group) {
  std::pair<Term, std::uint64_t> best;
  for (std::uint64_t id = 1; id <= size(); ++id) {
    if (const auto each = replica(id, group); each && each->leads()) best = std::max(best, {each->raft()->term(), id});
  }
  return best.second;
}

Result<std::string> HostFarm::whole_log_of(std::uint64_t id, std::uint64_t group) {
  GroupBackup backup(*this, id, group, {.whole_log = true});
  KEEL_ASSIGN(const BackupInfo saved, backup.begin());
  while (backup.state().size() < saved.snapshot.bytes)
    KEEL_TRY(backup.read(saved.snapshot.base.position.index, backup.state().size()));
  return backup.state();
}

Result<BackupInfo> GroupBackup::begin() {
  state_.clear();
  return farm_.wait<BackupInfo>([&](auto done) { parts_.save_for_backup(group_, options_, std::move(done)); });
}

Result<std::vector<std::byte>> GroupBackup::read(Index index, std::uint64_t offset) {
  auto piece = farm_.wait<std::vector<std::byte>>(
      [&](auto done) { parts_.read_backup(group_, index, offset, std::move(done)); });
  if (piece) state_.append(reinterpret_cast<const char*>(piece->data()), piece->size());
  return piece;
}

}  // namespace keel::sim
