#include "keelkv/server/gate.hpp"

#include <fmt/format.h>

#include "keelkv/commands/command_table.hpp"
#include "keelkv/resp/command_bytes.hpp"
#include "keelkv/server/key_slot.hpp"
#include "keelkv/server/kv_connection.hpp"
#include "keelkv/server/kv_server.hpp"

namespace keelkv {

namespace {

constexpr std::uint64_t replayed_in_time = 1u << 16;  // writes; replaying them takes a fraction of a second

}  // namespace

std::optional<std::string> KvGate::refusal(const CommandSpec& command, Args args, const KvSession& session,
                                           bool is_waiting) const {
  const bool touches_data = command.is_write() || command.is_read();
  if (touches_data && loading())
    return "LOADING this node is replaying its log; nothing was done, try again later or use another node";
  if (touches_data && !server_.machine().is_whole())
    return "LOADING this node is loading a snapshot; nothing was done, try again later or use another node";
  const bool redirects = server_.settings().on_follower == OnFollower::moved;
  if (!redirects || is_waiting || std::holds_alternative<SessionHandler>(command.handler)) return std::nullopt;
  const bool may_be_old = session.reads.level == ReadLevel::bounded || session.reads.level == ReadLevel::local;
  if (command.is_read() && (session.read_only || may_be_old)) return std::nullopt;
  // Selected before `on-follower` was changed. The client would arrive at the leader in database 0.
  if (session.database.current() != 0) return std::nullopt;
  return redirection(command, args);
}

// A command without keys is served here, and so is one for a leader whose client address is not known.
std::optional<std::string> KvGate::redirection(const CommandSpec& command, Args args) const {
  const NodeId leader = server_.replica().leader();
  if (leader == server_.settings().id) return std::nullopt;
  const auto keys = keys_of(command, args);
  if (keys.empty()) return std::nullopt;
  if (leader == nobody) return "CLUSTERDOWN no leader known; nothing was done, try again";
  const HostPort* const address = server_.roster().find(leader);
  if (address == nullptr) return std::nullopt;
  return fmt::format("MOVED {} {}:{}", slot_of(keys.front()), address->host, address->port);
}

// How much there is to replay is known only once a leader has sent its commit index. The entries that are left may
// have more writes than those so far, so the answer is final only when few are left.
bool KvGate::loading() const {
  if (loaded_) return false;
  const RaftStatus raft = server_.replica().status().raft;
  if (raft.leader == nobody || raft.commit == Index(0)) return false;
  const std::uint64_t left = raft.commit <= raft.applied ? 0 : raft.commit - raft.applied;
  loaded_ = left <= replayed_in_time / max_pipeline_writes;
  return left > replayed_in_time / server_.machine().writes_per_entry();
}

}  // namespace keelkv
