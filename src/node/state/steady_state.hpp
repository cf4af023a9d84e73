#pragma once

#include <algorithm>
#include <cstddef>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "keel/base/time.hpp"
#include "keel/raft/configuration.hpp"
#include "keel/wire/peer_message.hpp"

namespace keel {

// Whether a node is steady, and what stays true for as long as it is.
//
// Most turns of a busy node have only routine input: a command or a read, a message of replication in the present term,
// or a finished write. A node is steady while routine input can give its other jobs no work. Its turns then skip those
// jobs, and reuse their earliest deadline and the checks of its peers' identities.
//
// Everything that is not routine ends the steady state: `wake`, `guard`, `record` and `while_running` of the Runtime all
// do. It begins again after a whole turn in which none of them was called, if every job agrees.
//
// A skipped job must have had nothing to do. So a simulation has the same trace with and without steady turns, which
// `keel-sim --twice` checks.
class SteadyState {
 public:
  // For that comparison. Nodes that this thread starts while the object exists run every job in every turn.
  class Disabled {
   public:
    Disabled() : was_disabled_(std::exchange(is_disabled(), true)) {}
    ~Disabled() { is_disabled() = was_disabled_; }
    Disabled(const Disabled&) = delete;
    Disabled& operator=(const Disabled&) = delete;

   private:
    const bool was_disabled_;
  };

  [[nodiscard]] bool holds() const { return holds_; }
  void end() {
    holds_ = false;
    was_ended_ = true;
  }
  // Call this after each turn of a node that is not steady. Returns whether only routine work has happened since the
  // last call.
  [[nodiscard]] bool may_begin() { return !std::exchange(was_ended_, false) && is_allowed_; }
  // `deadline` is the earliest one of the jobs that are skipped from now on.
  void begin(std::optional<Instant> deadline) {
    holds_ = true;
    deadline_ = deadline;
    peers_.clear();
  }
  [[nodiscard]] std::optional<Instant> deadline() const { return deadline_; }
  void release_memory() { peers_ = std::vector<Peer>(); }
  [[nodiscard]] std::span<const std::byte> memory() const { return std::as_bytes(std::span(peers_)); }

  // Whether a routine message with this identity was admitted during the present steady state.
  [[nodiscard]] bool has_admitted(NodeId from, const Sender& sender) const {
    const Peer* const peer = find(from);
    return peer != nullptr && peer->theirs == sender;
  }
  void remember_admitted(NodeId from, const Sender& sender) {
    if (Peer* const peer = find_or_add(from)) peer->theirs = sender;
  }
  // The identity that this node has put into its messages to this peer during the present steady state, or null.
  [[nodiscard]] const Sender* sender_to(NodeId to) const {
    const Peer* const peer = find(to);
    return peer != nullptr && peer->ours ? &*peer->ours : nullptr;
  }
  void remember_sender_to(NodeId to, const Sender& sender) {
    if (Peer* const peer = find_or_add(to)) peer->ours = sender;
  }

 private:
  struct Peer {
    NodeId id;
    std::optional<Sender> theirs = {};
    std::optional<Sender> ours = {};
  };

  static bool& is_disabled() {
    thread_local bool disabled = false;
    return disabled;
  }
  [[nodiscard]] const Peer* find(NodeId id) const {
    if (!holds_) return nullptr;
    for (const Peer& peer : peers_) {
      if (peer.id == id) return &peer;
    }
    return nullptr;
  }
  [[nodiscard]] Peer* find_or_add(NodeId id) {
    if (!holds_) return nullptr;
    const auto found = std::ranges::find(peers_, id, &Peer::id);
    if (found != peers_.end()) return &*found;
    return peers_.size() < max_members ? &peers_.emplace_back(id) : nullptr;
  }

  bool holds_ = false;
  bool was_ended_ = true;
  const bool is_allowed_ = !is_disabled();
  std::optional<Instant> deadline_;
  std::vector<Peer> peers_;
};

}  // namespace keel
