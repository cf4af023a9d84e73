#pragma once

#include <cstddef>
#include <memory>
#include <vector>

#include "keel/base/ids.hpp"
#include "keel/base/latency.hpp"
#include "keel/raft/ring.hpp"
#include "node/commands/reader.hpp"
#include "node/commands/submitter.hpp"
#include "node/identity/eligibility.hpp"
#include "node/identity/founding.hpp"
#include "node/identity/messenger.hpp"
#include "node/identity/metadata_store.hpp"
#include "node/io/held_notices.hpp"
#include "node/io/machine_feed.hpp"
#include "node/members/change_forwarder.hpp"
#include "node/members/clock_watch.hpp"
#include "node/members/hand_over.hpp"
#include "node/members/health.hpp"
#include "node/members/membership.hpp"
#include "node/state/applier.hpp"
#include "node/state/log_clock.hpp"
#include "node/state/outbox.hpp"
#include "node/state/output_buffer.hpp"
#include "node/state/runtime.hpp"
#include "node/state/shared_parts.hpp"
#include "node/state/weak_self.hpp"
#include "node/storage/data_gate.hpp"
#include "node/storage/log_repair.hpp"
#include "node/storage/restorer.hpp"

namespace keel {

// Measures how long a leader's entries take from its log to their commit, with one mark for all entries of a turn.
class CommitTimes {
 public:
  // This leader adds the entries `first` to `last` to its log.
  void appended(Index first, Index last, Instant now) {
    if (marks_.empty()) counted_ = first.previous();
    if (marks_.size() == max_marks) {  // the newest mark covers these entries too, so they seem a little older
      marks_.back().last = last;
    } else {
      marks_.push_back({last, now});
    }
  }
  void committed(Index commit, Instant now) {
    while (!marks_.empty() && counted_ < commit) {
      const Mark& oldest = marks_.front();
      const Index reached = std::min(oldest.last, commit);
      times_.add(now - oldest.at, reached - counted_);
      counted_ = reached;
      if (reached < oldest.last) return;
      marks_.pop_front();
    }
  }
  // Drops the marks when this node stops leading: another leader decides whether those entries commit.
  void forget() { marks_.clear(); }

  [[nodiscard]] const LatencyHistogram& times() const { return times_; }

 private:
  struct Mark {
    Index last;
    Instant at;
  };
  static constexpr std::size_t max_marks = 256;

  Ring<Mark> marks_;  // oldest first
  Index counted_;     // the last entry that has been counted, or that came before the first mark
  LatencyHistogram times_;
};

// The events that the node itself handles.
inline constexpr EventMask handled_events = bit_of<RoleChanged>() | bit_of<LeaderChanged>() |
                                            bit_of<EntriesTruncated>() | bit_of<TransferEnded>() |
                                            bit_of<EntriesLost>() | bit_of<JoinedLog>() | bit_of<FetchFailed>() |
                                            bit_of<StorageStalled>() | bit_of<ProtocolViolation>();

struct RaftOutputNeeds {
  Runtime& node;
  LogStore& log;
  Outbox& outbox;
  MetadataStore& metadata;
  Messenger& messenger;
  LogClock& clock;
  Applier& applier;
  Founding& founding;
  Eligibility& eligibility;
  DataGate& gate;
  LogRepair& repair;
  Restorer& restorer;
  Health& health;
  Membership& membership;
  ChangeForwarder& change_forwarder;
  HandOver& hand_over;
  ClockWatch& clock_watch;
  Submitter& submitter;
  Reader& reader;
  MachineFeed& machine_feed;
  Raft& raft = node.raft();
};

// Carries out Raft's output: its events, messages, writes and reads of the log, and the entries to apply.
class RaftOutput : private RaftOutputNeeds {
 public:
  explicit RaftOutput(const RaftOutputNeeds& needs) : RaftOutputNeeds(needs) {}

  // `shared` is the same object as the log store.
  void use(SharedLogStore& shared) { shared_log_ = &shared; }
  // While this is set, commit notices may wait for the next append.
  void hold_notices(bool holds);
  void use(OutputBuffer& shared) {
    release_memory();
    buffer_ = &shared;
  }
  // Takes the output that Raft has, if any.
  void carry_out();
  // Gives Raft a message whose replies go through this route, and carries out the output at once.
  void receive_through(const Route& route, Message message);
  // Passes the cluster's shared settings on, which replace this node's options.
  void follow_settings();
  void release_memory() { own_buffer_.release_memory(); }
  void run() { commit_times_.committed(raft.commit(), node.now()); }
  [[nodiscard]] const LatencyHistogram& commit_times() const { return commit_times_.times(); }

 private:
  void handle(Output& out, const Route* route);
  [[nodiscard]] bool has_uncommitted_join(NodeId peer) const;
  [[nodiscard]] bool is_held(const Message& message);
  void handle_event(const RaftEvent& event);
  void add_own_report(Message& message);
  void prepare_entries(std::vector<Entry>& entries);
  void frame_entries(std::vector<Entry>& entries);
  void start_write(Write& write);
  void write_finished(WriteId id, const Result<void>& result);
  void start_fetch(const Fetch& wanted);

  SharedLogStore* shared_log_ = nullptr;
  std::unique_ptr<HeldNotices> notices_;  // null unless `hold_notices` is set
  WeakSelf<RaftOutput> self_;
  OutputBuffer own_buffer_{OutputBuffer::Users::one};
  OutputBuffer* buffer_ = &own_buffer_;
  CommitTimes commit_times_;
};

}  // namespace keel
