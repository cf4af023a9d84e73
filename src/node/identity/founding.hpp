#pragma once

#include <cstdint>

#include "node/identity/notebook.hpp"
#include "node/identity/peer_formats.hpp"
#include "node/machine/applier.hpp"
#include "node/runtime.hpp"

namespace keel {

struct FoundingNeeds {
  Runtime& node;
  LogStore& log;
  Notebook& notebook;
  const PeerFormats& formats;
  const Applier& applier;
  const Raft& raft = node.raft();
  const NodeOptions& options = node.options();
};

// Draws and learns the cluster's founding, and knows the format level that it asks for.
class Founding : private FoundingNeeds {
 public:
  explicit Founding(const FoundingNeeds& needs) : FoundingNeeds(needs) {}

  // For the entry at `founding_index`.
  [[nodiscard]] std::uint64_t draw() const;
  // 0 is ignored, and so is everything after the first.
  void learn(std::uint64_t founding);
  // Call this at the start, with the index of the newest snapshot.
  void recall(Index snapshot);
  // The level that the cluster was founded with, if the configuration does not have it yet; otherwise 0.
  [[nodiscard]] std::uint32_t level_to_record() const;
  [[nodiscard]] bool is_in_progress() const;
  // Whether the state that the machine has now is from before the cluster had that level.
  [[nodiscard]] bool is_ahead_of_machine() const;
};

}  // namespace keel
