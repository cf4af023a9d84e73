#pragma once

#include <cstdint>
#include <utility>
#include <vector>

#include "node/identity/metadata_store.hpp"
#include "node/identity/peer_formats.hpp"
#include "node/state/applier.hpp"
#include "node/state/runtime.hpp"

namespace keel {

struct FoundingNeeds {
  Runtime& node;
  LogStore& log;
  MetadataStore& metadata;
  const PeerFormats& formats;
  const Applier& applier;
  const Raft& raft = node.raft();
  const NodeOptions& options = node.options();
};

// Draws and learns the cluster's founding: the random number that identifies its history. Also knows the format level
// that the cluster must have before it takes commands.
//
// The first leader draws it, because members are bootstrapped separately and cannot agree on a random genesis. Until a
// node has learned the number it accepts any, since refusing its own cluster would be worse. After a restore the first
// leader completes the number, so two restores of one backup differ.
class Founding : private FoundingNeeds {
 public:
  explicit Founding(const FoundingNeeds& needs) : FoundingNeeds(needs) {}

  // The Envelope::origin_tag of an entry that Raft has made at this index: a founding if the entry is to carry one,
  // otherwise 0.
  [[nodiscard]] std::uint64_t tag_of_entry(Index index) const;
  // Call this with all entries that enter the log, and `confirm` after each output of Raft.
  void observe(const std::vector<Entry>& entries);
  void confirm();
  // Records a founding that is known to be committed. Ignores 0, and every founding after the first complete one.
  void learn(std::uint64_t founding);
  // A node that begins with a snapshot never applies the entry that has the founding.
  void learn_from_leader(const PeerMessage& message);
  // Call this at the start, with the index of the newest snapshot.
  void recall(Index snapshot);
  // The founding, or 0 while `is_new`.
  [[nodiscard]] std::uint64_t number() const;
  // The format level that a leader should record now; otherwise 0.
  [[nodiscard]] std::uint32_t level_to_record() const;
  // Whether the cluster still lacks the position or the format level that it is founded with.
  [[nodiscard]] bool is_new() const;
  // Whether commands must wait: the cluster is new, or this node leads it and has yet to raise its level.
  [[nodiscard]] bool is_in_progress() const { return is_new() || owes_required_level(); }
  // Names a format level that all members are known to read. A leader records it before it takes a command. Returns
  // whether that is news.
  bool require_level(std::uint32_t level) { return std::exchange(required_level_, level) != level; }
  [[nodiscard]] std::uint32_t required_level() const;
  // Whether this node knows the founding, and no entry or message can change it.
  [[nodiscard]] bool is_final() const;
  // Whether the state that the machine has now is from before the cluster had the format level that it was founded
  // with.
  [[nodiscard]] bool is_ahead_of_machine() const;

  // See Node::history.
  [[nodiscard]] HistoryRecord history() const;
  // The history, if the configuration should name it at this format level and does not; otherwise its number is 0.
  [[nodiscard]] HistoryId history_to_record(std::uint32_t level) const;

 private:
  [[nodiscard]] std::uint64_t draw() const;
  [[nodiscard]] std::uint32_t founded_level() const;
  [[nodiscard]] std::uint16_t automatic_level() const;
  [[nodiscard]] bool owes_required_level() const;
  [[nodiscard]] bool awaits_founding() const;
  void recall_proposal();
  [[nodiscard]] bool has_committed_in_this_term() const { return raft.log().has({raft.term(), raft.commit()}); }

  std::uint64_t leaders_founding_ = 0;  // the founding that the leader sent last
  std::uint32_t required_level_ = 0;
  bool is_recalling_ = false;  // the entry with the founding is being read
  // The first leader did not complete the founding, because it or another member ran version 0.3.
  bool stays_provisional_ = false;
};

}  // namespace keel
