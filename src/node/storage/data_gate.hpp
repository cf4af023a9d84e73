#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <utility>

#include "keel/base/time.hpp"
#include "keel/raft/cluster.hpp"
#include "keel/raft/message.hpp"
#include "keel/wire/peer_message.hpp"
#include "node/identity/messenger.hpp"
#include "node/state/applier.hpp"
#include "node/state/runtime.hpp"
#include "node/state/small_map.hpp"

namespace keel {

// Which members have an AppendGate. A leader without one cannot tell whether anybody has the data of a command. If
// nobody has, the members with a gate would wait at that entry forever, so such a leader accepts no commands.
//
// A node with a gate announces it with a DataPart that answers no request. Releases that do not know this ignore it.
class GatedPeers {
 public:
  [[nodiscard]] static DataPart announcement() { return {.tag = 0, .size = 0, .gone = true, .bytes = {}}; }

  // Call this for every message of a peer. An announcement holds until the peer restarts.
  void observe(const PeerMessage& message) {
    const auto* part = std::get_if<DataPart>(&message.body);
    if (part != nullptr && *part == announcement()) {
      gated_[message.from] = message.sender.run;
    } else if (const auto known = gated_.find(message.from); known != gated_.end()) {
      if (known->second != message.sender.run) gated_.erase(message.from);
    }
  }
  [[nodiscard]] bool has_gate(NodeId peer) const { return gated_.contains(peer); }
  // A voter with a gate that can lead, or `nobody`.
  [[nodiscard]] NodeId gated_voter(const Cluster& cluster) const {
    for (const auto& [peer, run] : gated_) {
      if (cluster.can_lead(peer)) return peer;
    }
    return nobody;
  }

  // Whether this node's own announcement is due. If so, the next one is due after `interval`.
  [[nodiscard]] bool take_announcement(Instant now, Duration interval) {
    if (now < next_announcement_) return false;
    next_announcement_ = now + interval;
    return true;
  }
  [[nodiscard]] Instant next_announcement() const { return next_announcement_; }
  void announce_soon() { next_announcement_ = {}; }

 private:
  SmallMap<NodeId, Run> gated_;  // the start in which each peer has announced its gate
  Instant next_announcement_{};
};

// The append requests, or their remainders, whose first entry has no data here or follows such an entry. A request
// beyond the limits is dropped, and the leader sends it again.
class HeldAppends {
 public:
  struct Held {
    Message message;
    std::size_t bytes = 0;
    [[nodiscard]] const Entries& entries() const { return std::get<AppendRequest>(message.body).entries; }
  };

  // Holds a request. A repeated request replaces the earlier one only if it is larger.
  void hold(Message message);
  // Drops the requests whose sender does not lead any more.
  void drop_before(Term term);
  void clear() { *this = {}; }
  [[nodiscard]] bool holds(LogPosition position) const;
  [[nodiscard]] bool empty() const { return held_.empty(); }
  // The held requests, by the index before their first entry.
  [[nodiscard]] const std::map<Index, Held>& all() const { return held_; }

  // The next three functions require that a request is held.
  [[nodiscard]] Index first_previous() const { return held_.begin()->first; }
  [[nodiscard]] const Entry& first_entry() const { return held_.begin()->second.entries().front(); }
  [[nodiscard]] Message take_first() { return take(held_.begin()); }

  // The limits match how much a leader sends without an acknowledgement.
  static constexpr std::size_t max_held = 64;
  static constexpr std::size_t max_held_bytes = 32u << 20;

 private:
  Message take(std::map<Index, Held>::iterator at);

  std::map<Index, Held> held_;
  std::size_t held_bytes_ = 0;
};

// Whether a node with or without a gate may be a member of this cluster. Error: `invalid`.
[[nodiscard]] Result<void> check_own_gate(const Configuration& configuration, bool has_gate);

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
//
// Entries wait before they reach Raft, so that acknowledgements stay true. An entry whose files are lost stays in the
// log, because an unmounted volume looks the same.
class DataGate : private DataGateNeeds {
 public:
  // Takes an append request that was held back, as if it arrived now.
  using Release = std::function<void(Message request)>;
  DataGate(const DataGateNeeds& needs, Release release) : DataGateNeeds(needs), release_(std::move(release)) {}

  // Call this before the first turn, with the index of the newest snapshot.
  [[nodiscard]] Result<void> start(GateHost& host, Index snapshot);
  void run();
  [[nodiscard]] bool is_steady() const { return user_gate == nullptr; }
  [[nodiscard]] std::optional<Instant> next_deadline() const;
  void end_all(const Error& why);

  // Call this for every message of a peer.
  void observe(const PeerMessage& message) { gated_peers_.observe(message); }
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

  [[nodiscard]] Result<void> check_program() const {
    return check_own_gate(*raft.configurations().current(), user_gate != nullptr);
  }
  // Whether this leader should record that the cluster has a gate. `is_founding`: it has run since it founded the cluster.
  [[nodiscard]] bool should_be_recorded(bool is_founding) const;
  [[nodiscard]] NodeId gated_voter() const;
  [[nodiscard]] bool lacks_data(Index after) const;
  [[nodiscard]] bool blocks_followers() const;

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
  GatedPeers gated_peers_;
  HeldAppends held_;
  std::map<LogPosition, Missing> missing_;
  std::map<std::uint64_t, Proposal> proposals_;
  std::uint64_t last_number_ = 0;  // the number of the latest proposal
  Index next_to_check_;            // the next entry to check for data, in the log that this node started with
  bool checking_ = false;
  Index log_start_;  // as last told to the gate
};

}  // namespace keel
