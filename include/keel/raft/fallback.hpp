#pragma once

#include <optional>

#include "keel/raft/options.hpp"

namespace keel {

// The way back from ClusterSettings whose timeouts are so short that no leader lasts long enough to change them. A node
// whose timeouts expire again and again, although its peers or its disk do answer, uses its own options where those are
// longer. It does so until the settings change, or for 600 of its own election timeouts; then it tries the settings
// again.
class Fallback {
 public:
  // The options in force for a node with the options `own`. Other settings than before end the fallback.
  [[nodiscard]] RaftOptions options(const RaftOptions& own, const ClusterSettings& settings);

  // A message has arrived, or a write has completed.
  void on_answer() { is_unanswered_ = false; }
  // An election timeout or the write stall timeout has expired. True if the fallback begins: call `options` again.
  [[nodiscard]] bool on_timeout(const RaftOptions& own, Instant now);
  // True if the fallback ends now: call `options` again.
  [[nodiscard]] bool ends(Instant now);

  [[nodiscard]] bool is_on() const { return until_.has_value(); }
  bool operator==(const Fallback&) const = default;

 private:
  ClusterSettings settings_;
  bool is_unanswered_ = false;  // nothing has arrived since the last timeout
  int timeouts_ = 0;            // that followed an answer, without a long pause between them
  Instant last_timeout_{};
  std::optional<Instant> until_;
};

}  // namespace keel
