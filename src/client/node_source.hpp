#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "client/log_source.hpp"
#include "keel/node/node.hpp"

namespace keel::client {

// The log and the snapshots of a node on this executor. May be destroyed while calls are pending.
class NodeSource final : public LogSource {
 public:
  struct Split {
    GroupId child;
    std::string key;   // its first one
    Index birth = {};  // its log begins after this entry. For a merge, that may be an entry of the other parent
  };
  using Verdict = Completion<std::optional<Split>>;
  // For a range: says whether an applied entry of the kind `split` has given keys away.
  using JudgeSplit = std::function<void(ByteView entry, Verdict done)>;

  // `host_bytes`: what a keel::Host puts before the sessions in a snapshot. `announced` is called for
  // LogSource::announce.
  explicit NodeSource(Node& node, std::size_t host_bytes = 0, JudgeSplit judge = {},
                      std::function<void()> announced = {});

  void read(Index from, std::size_t max_bytes, Duration wait, Duration timeout, Completion<LogPart> done) override;
  // Likewise, but leaves out the splits.
  void read_commands(Index from, std::size_t max_bytes, Duration wait, Completion<LogPart> done);
  void hold(const std::string& name, Index from, Duration timeout, Completion<void> done) override;
  void read_snapshot(SnapshotPlace place, Index needed, std::size_t max_bytes, Duration timeout,
                     Completion<SnapshotBytes> done) override;
  [[nodiscard]] HistoryRecord history() const override;
  void announce() override {
    if (announced_) announced_();
  }

 private:
  // Where the state machine's own bytes begin in the snapshot that was read last.
  struct OwnBytes {
    Index snapshot;
    std::uint64_t checksum = 0;
    std::uint64_t begin = 0;
  };
  class SnapshotRead;

  Node& node_;
  const std::size_t host_bytes_;
  const JudgeSplit judge_;
  const std::function<void()> announced_;
  const std::shared_ptr<OwnBytes> own_bytes_ = std::make_shared<OwnBytes>();
};

}  // namespace keel::client
