// A bounded read reuses the last index that the leader has confirmed, which is at most as old as the request for it. A
// heartbeat would say nothing about the age of this node's state, because it may be late, or from a deposed leader.
#include "node/commands/reader.hpp"

#include <utility>

#include <fmt/format.h>

namespace keel {

void Reader::read(const ReadOptions& wanted, Completion<Index> done) {
  node.wake();
  std::optional<Error> refused;
  if (!node.runs()) {
    refused = node.failed_error();
  } else if (state.is_broken()) {
    refused = state.why_stopped();
  } else if (progress.is_hung() && (wanted.level != ReadLevel::local || progress.blocks_queries())) {
    refused = health.why_hung();
  } else if (const char* why = health.why_not_applying(); why != nullptr && wanted.level != ReadLevel::local) {
    refused = Error{ErrorCode::failed, why};
  } else if (reads_.size() >= options.max_waiting_reads) {
    refused = Error{
        ErrorCode::overloaded,
        fmt::format("{} reads are already waiting (max_waiting_reads); try again later", options.max_waiting_reads)};
  }
  if (refused) return node.refuse(std::move(done), std::move(*refused));
  progress.query_may_follow();
  const std::optional<Index> index = known_index(wanted);
  if (!index) return reads_.add(std::move(done), wanted.deadline);
  if (restorer.has_state() && !applier.is_recalling() && applier.applied() >= *index)
    return node.completions().add<Index>(std::move(done), applier.applied());
  ask_raft();
  reads_.add_confirmed(*index, std::move(done), wanted.deadline);
}

// What the state must contain for this read, if that is known without asking anybody.
std::optional<Index> Reader::known_index(const ReadOptions& wanted) const {
  switch (wanted.level) {
    case ReadLevel::linearizable: break;
    case ReadLevel::lease: return raft.lease_index(node.now());
    case ReadLevel::bounded: return reads_.known_since(node.now() - wanted.max_age);
    case ReadLevel::local: return Index(0);
  }
  return std::nullopt;
}

void Reader::ask_raft() {
  if (!reads_.has_new()) return;
  const ReadId id = reads_.start_batch(node.now());
  if (const auto asked = raft.read(id); !asked) reads_.refused(id, node.with_cause(asked.error()), node.completions());
}

void Reader::handle_ready(const ReadReady& ready) {
  if (ready.index) return reads_.confirmed(ready.id, *ready.index);
  const bool leaderless = raft.leader() == nobody;
  reads_.refused(ready.id,
                 node.with_cause({leaderless ? ErrorCode::no_leader : ErrorCode::leadership_lost,
                                  "leadership changed while the read was being confirmed; try again"}),
                 node.completions());
}

void Reader::run() {
  if (reads_.size() > 0) progress.query_may_follow();
  if (const auto hung = health.why_hung()) end_all(*hung);
  if (restorer.has_state() && !applier.is_recalling()) reads_.applied(applier.applied(), node.completions());
  reads_.expire(node.now(), node.completions());
}

}  // namespace keel
