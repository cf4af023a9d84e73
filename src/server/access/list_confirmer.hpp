#pragma once

#include <list>
#include <memory>

#include "server/group/group_core.hpp"

namespace keel {

// Whether the node knows that its access list may lack changes: it is joining, or has lost the end of its log.
[[nodiscard]] inline bool has_incomplete_list(const Node& node) { return node.raft().lacks_entries(); }

// Waits until this node's access list has every change that was complete when the call began. A linearizable read shows
// that, but needs a state machine that works. Administrators must be able to act without one, so a leader also accepts
// a later round of heartbeats. Lives on the group's executor. Its owner bounds the number of calls.
class ListConfirmer {
 public:
  ListConfirmer(Executor& executor, GroupCore& group) : executor_(executor), group_(group) {}
  ~ListConfirmer() { stop(); }
  ListConfirmer(const ListConfirmer&) = delete;
  ListConfirmer& operator=(const ListConfirmer&) = delete;

  // `done` runs later. Error: `no_leader`.
  void confirm(Duration timeout, Completion<void> done);
  // Drops all calls without an answer.
  void stop();

 private:
  struct Call {
    Instant deadline;
    Completion<void> done;
    TimerId timer = {};
    bool is_reading = false;
    std::string why_not = "the leader does not answer, or this node lags";
    Term led_term = {};
    std::uint64_t round = 0;  // the last heartbeat round that had begun in `led_term` when this call first checked
  };

  void attempt(const std::shared_ptr<Call>& call);
  [[nodiscard]] bool still_leads(Call& call) const;
  void finish(const std::shared_ptr<Call>& call, Result<void> result);

  Executor& executor_;
  GroupCore& group_;
  std::list<std::shared_ptr<Call>> calls_;
};

}  // namespace keel
