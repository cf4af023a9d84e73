// Linearizable reads without log entries (ReadIndex; thesis 6.4). A read is confirmed by a heartbeat round that started
// after the read was requested. Rounds are numbered by the leader, not by the caller (H34), and need no disk write.
#include <algorithm>

#include "keel/raft/raft.hpp"

namespace keel {

Result<void> Raft::read(ReadId id) {
  has_input_ = true;
  if (auto* leader = std::get_if<Leader>(&role_)) {
    if (leader->reads.size() >= options_.max_pending_reads) {
      return fail(ErrorCode::overloaded, "too many reads are pending; try again");
    }
    leader->reads.push_back({.id = id, .index = {}});
    return {};
  }
  auto* follower = std::get_if<Follower>(&role_);
  if (follower == nullptr || follower->leader == nobody) {
    return fail(ErrorCode::no_leader, "no leader known; try again");
  }
  if (follower->reads.size() >= options_.max_pending_reads) {
    return fail(ErrorCode::overloaded, "too many reads are pending; try again");
  }
  follower->reads.push_back({.id = id});
  return {};
}

void Raft::handle_read_index_request(const Message& message, const ReadIndexRequest& request) {
  auto* leader = std::get_if<Leader>(&role_);
  if (leader == nullptr) {
    reject(message, RejectReason::wrong_role);
    return send_now(message.from, ReadIndexReply{.context = request.context, .index = {}});
  }
  if (leader->find(message.from) == nullptr) return reject(message, RejectReason::non_member);
  if (leader->reads.size() >= options_.max_pending_reads) {
    return send_now(message.from, ReadIndexReply{.context = request.context, .index = {}});
  }
  leader->reads.push_back({.id = {}, .from = message.from, .context = request.context, .index = {}});
}

// One round confirms all reads that wait when it starts. Before an entry of this term is committed, the leader does not
// know the current commit index, so no round starts (H33).
void Raft::start_read_round(Leader& leader) {
  if (leader.reads.empty() || leader.reads.back().round != 0 || commit_ < leader.term_start) return;
  send_heartbeats(leader);
  for (std::size_t i = leader.reads.size(); i > 0 && leader.reads[i - 1].round == 0; --i) {
    leader.reads[i - 1].index = commit_;
    leader.reads[i - 1].round = leader.round;
  }
}

void Raft::complete_reads(Leader& leader) {
  if (leader.reads.empty()) return;
  const std::uint64_t confirmed = cluster().quorum_value([&](NodeId id) -> std::uint64_t {
    if (id == options_.id) return leader.round;
    const Progress* peer = leader.find(id);
    return peer == nullptr ? 0 : peer->round;
  });
  while (!leader.reads.empty() && leader.reads.front().round != 0 && leader.reads.front().round <= confirmed) {
    const LeaderRead& read = leader.reads.front();
    if (read.from == nobody) {
      out_.reads_ready.push_back({read.id, read.index});
    } else {
      leader.prompt_until = std::max(leader.prompt_until, read.index);
      send_now(read.from, ReadIndexReply{.context = read.context, .confirmed = true, .index = read.index});
    }
    leader.reads.pop_front();
  }
}

void Raft::repeat_reads() {
  auto* const follower = std::get_if<Follower>(&role_);
  if (follower != nullptr && !follower->reads.empty()) follower->ask_again = has_input_ = true;
}

// One request covers all reads since the last one. If the answer takes long, another request is sent. Answers to
// earlier requests still count, or a cluster slower than this retry interval would never answer a read.
void Raft::send_read_index_request(Follower& follower) {
  if (follower.reads.empty() || (follower.reads.back().context != 0 && !follower.ask_again)) return;
  ++read_context_;
  for (auto read = follower.reads.rbegin(); read != follower.reads.rend() && read->context == 0; ++read) {
    read->context = read_context_;
  }
  follower.ask_again = false;
  follower.last_asked = now_;
  send_now(follower.leader, ReadIndexRequest{read_context_});
}

// The leader determined the index after the request was sent, so the answer covers every read requested before.
void Raft::handle_read_index_reply(const Message& message, const ReadIndexReply& reply) {
  auto* follower = std::get_if<Follower>(&role_);
  const bool ours = follower != nullptr && message.from == follower->leader && reply.context <= read_context_;
  if (!ours) return reject(message, RejectReason::stale);
  // The index is that of an entry of the leader's term. A state that is already past it would answer the read at once.
  if (reply.confirmed && reply.index <= std::max(commit_, protected_) && log_.last().term < hard_state_.term)
    return report_committed_conflict(message, reply.index);
  std::erase_if(follower->reads, [&](const FollowerRead& read) {
    if (read.context == 0 || read.context > reply.context) return false;
    out_.reads_ready.push_back({read.id, reply.confirmed ? std::optional(reply.index) : std::nullopt});
    return true;
  });
}

// Every waiting read gets an answer, whatever the reason for giving up (H40, H57).
void Raft::fail_reads() {
  if (auto* leader = std::get_if<Leader>(&role_)) {
    for (; !leader->reads.empty(); leader->reads.pop_front()) {
      if (leader->reads.front().from == nobody) out_.reads_ready.push_back({leader->reads.front().id, std::nullopt});
    }
  } else if (auto* follower = std::get_if<Follower>(&role_)) {
    for (const FollowerRead& read : follower->reads)
      out_.reads_ready.push_back({read.id, std::nullopt});
    follower->reads.clear();
  }
}

}  // namespace keel
