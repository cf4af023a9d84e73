#include "node/state/runtime.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

namespace keel {

Runtime::Runtime(NodeOptions options, Executor& executor, Raft raft)
    : executor_(executor),
      events_(executor),
      raft_(std::move(raft)),
      cluster_(raft_.genesis()->cluster_id()),
      term_at_start_(raft_.term()),
      last_index_at_start_(raft_.log().last().index),
      options_(std::move(options)) {}

void Runtime::reject(NodeId from, std::string_view type, RejectReason reason) {
  events_.record(RaftEvent(MessageRejected{from, type, reason}));
  wake();
}

Error Runtime::not_leader_error() const {
  const NodeId leader = raft_.leader();
  if (!raft_.is_member() && leader == nobody) {
    return with_cause({ErrorCode::no_leader,
                       fmt::format("node {} was removed from the cluster, or has not been added yet; use another node",
                                   options_.raft.id.value())});
  }
  if (leader == nobody || leader == options_.raft.id) {
    return with_cause(
        {ErrorCode::no_leader,
         fmt::format("node {} knows no leader; an election may be in progress, try again", options_.raft.id.value())});
  }
  const Member* member = raft_.configurations().current()->find(leader);
  // In a group of a host, the address is the id.
  const bool has_address =
      member != nullptr && !member->address.empty() && member->address != std::to_string(leader.value());
  const std::string address = has_address ? " at " + member->address : "";
  return {ErrorCode::not_leader, fmt::format("node {} leads{}; send the request there", leader.value(), address),
          leader.value()};
}

Error Runtime::with_cause(Error error) const {
  const std::string causes = error.code == ErrorCode::no_leader ? why_no_leader() : "";
  if (!causes.empty()) error.message.append("; ").append(causes);
  return error;
}

std::string Runtime::why_no_leader() const {
  std::string causes;
  if (raft_.leader() != nobody) return causes;
  const auto add = [&causes](std::string_view cause) {
    if (!cause.empty()) causes.append(causes.empty() ? "" : "; ").append(cause);
  };
  add(refusal_.second);
  if (options_.internal.why_unreachable) add(options_.internal.why_unreachable());
  if (raft_.lacks_entries()) {
    add(raft_.log().last().index <= Index(1)
            ? "this node has no data, and waits for a leader to send it"
            : "this node lacks entries that it may have acknowledged, and cannot lead");
  }
  add(why_election_waits());
  return causes;
}

std::string Runtime::why_election_waits() const {
  const auto* const candidate = std::get_if<Candidate>(&raft_.role_state());
  if (candidate == nullptr) return {};
  const auto has_answered = [&](NodeId id) { return std::ranges::count(candidate->ballots, id, &Ballot::voter) > 0; };
  const auto doubtful = std::ranges::find_if(candidate->ballots, [this](const Ballot& ballot) {
    return (ballot.voter == options_.raft.id ? raft_.doubt().end : ballot.voters_log) != LogEnd::certain;
  });
  if (doubtful == candidate->ballots.end() || !raft_.cluster().is_quorum(has_answered)) return {};
  std::string absent;
  for (const NodeId id : raft_.cluster().members()) {
    if (raft_.cluster().is_voter(id) && !has_answered(id))
      absent += fmt::format("{}node {}", absent.empty() ? "" : " or ", id.value());
  }
  if (absent.empty()) return {};
  return fmt::format(
      "the election waits for {}, because the log of node {} may have lost its last entries in a crash: start all "
      "voters. Unless that log is known to be damaged, the wait ends after absent_member_wait",
      absent, doubtful->voter.value());
}

Error Runtime::failed_error() const {
  return {ErrorCode::failed, "this node has failed: " + (failure_ ? failure_->message : "")};
}

void Runtime::fail_node(const Error& why, ErrorCode waiting) {
  if (!runs()) return;
  state_ = NodeState::failed;
  failure_ = std::make_unique<const Error>(why);
  record(NodeFailed{why});
  end_work(why, waiting);
}

void Runtime::fail_storage(const Error& why) {
  guard([this] { hand_over_at_once(); });
  fail_node(why, ErrorCode::storage_failed);
  wake();
}

void Runtime::store_failed(const Error& error) {
  fail_storage({ErrorCode::storage_failed, "the log store failed: " + error.message});
}

}  // namespace keel
