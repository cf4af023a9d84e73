#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <utility>

#include "node/identity/messenger.hpp"
#include "node/state/applier.hpp"
#include "node/state/runtime.hpp"
#include "node/storage/gate_census.hpp"
#include "node/storage/held_appends.hpp"

namespace keel {

struct DataGateNeeds {
  Runtime& node;
  LogStore& log;
  AppendGate* user_gate;
  Messenger& messenger;
  Applier& applier;
  const Raft& raft = node.raft();
  const NodeOptions& options = node.options();
};

// Makes entries wait for their data outside the log (AppendGate): on their way into the log or the state machine, and
// before a leader appends them. On a node without a gate, everything passes.
class DataGate : private DataGateNeeds {
 public:
  // Takes an append request that was held back, as if it arrived now.
  using Release = std::function<void(Message request)>;
  DataGate(const DataGateNeeds& needs, Release release) : DataGateNeeds(needs), release_(std::move(release)) {}

  // Call this before the first turn, with the index of the newest snapshot.
  [[nodiscard]] Result<void> start(GateHost& host, Index snapshot);
  void run();
  [[nodiscard]] std::optional<Instant> next_deadline() const;
  void end_all(const Error& why);

  // Call this for every message of a peer.
  void observe(const PeerMessage& message) { census_.observe(message); }
  bool pass(Message& message);
  void leader_changed() { held_.drop_before(raft.term()); }
  // Whether the entry's data is here. If not, the data is fetched, and `Applier::data_arrived` follows.
  bool may_apply(const Entry& entry);
  // This entry was damaged, and can be read again.
  void entry_replaced(Index index) { next_to_check_ = std::min(next_to_check_, index); }

  [[nodiscard]] std::optional<Error> check_command(EntryKind kind) const;
  [[nodiscard]] bool must_fetch_for(EntryKind kind, ByteView command) const;
  [[nodiscard]] Entry next_entry(EntryKind kind, ByteView command) const;
  void await_data(const Entry& entry, NodeId from, Instant deadline, Completion<void> resume);
  // The commands that wait for their data.
  [[nodiscard]] std::size_t waiting() const { return proposals_.size(); }

  [[nodiscard]] NodeId gated_voter() const;
  [[nodiscard]] bool lacks_data(Index after) const;
  [[nodiscard]] bool blocks_the_others() const;

 private:
  // An entry without its data, in the log or held back.
  struct Missing {
    Entry entry;
    NodeId from;         // a node that probably has the data
    bool asked = false;  // the gate is fetching the data
    int failures = 0;
    Instant next_try{};
  };
  struct Proposal {
    Instant deadline;
    Completion<void> resume;
  };

  [[nodiscard]] bool has_data(const Entry& entry) const;
  [[nodiscard]] bool may_enter(const Entry& entry) const;
  [[nodiscard]] Result<void> confirm(const Entry& entry, Result<void> fetched) const;
  void want_data(const Entry& entry, NodeId from);
  void want_held_data();
  void release_held();
  void announce_gate();
  void end_late_calls(Instant now);
  void fetch_data(LogPosition position);
  void data_fetched(LogPosition position, Result<void> fetched);
  void check_log_for_data();
  void end_proposal(std::uint64_t number, Result<void> fetched);

  Release release_;
  GateCensus census_;
  HeldAppends held_;
  std::map<LogPosition, Missing> missing_;
  std::map<std::uint64_t, Proposal> proposals_;
  std::uint64_t last_number_ = 0;  // the number of the latest proposal
  Index next_to_check_;            // the next entry to check for data, in the log that this node started with
  bool checking_ = false;
  Index log_start_;  // as last told to the gate
};

}  // namespace keel
