#pragma once

#include <utility>

#include "keel/port/log_store.hpp"
#include "keel/raft/raft.hpp"
#include "node/storage/shared_space.hpp"
#include "server/multi/bridged_stores.hpp"
#include "server/multi/peer_space.hpp"

namespace keel::multi {

// A group's log as its node sees it. Its space is what the other groups leave, on this host and on a majority of the
// group. A command that no majority can store would stay in the leader's log, and hold up the deletion or the move
// after it.
class BudgetedLog final : public LogStore, public SharedSpace {
 public:
  // A leader accepts a command of any size while its uncommitted bytes are below this limit, so a large command need
  // not wait until the group is idle.
  [[nodiscard]] static std::size_t max_backlog(std::uint64_t segment_bytes) {
    return std::min<std::size_t>(8u << 20, segment_bytes / 2);
  }

  BudgetedLog(LogStore& log, LogGauge& gauge, PeerSpace& peers, std::uint64_t segment_bytes)
      : log_(log), gauge_(gauge), peers_(peers), segment_bytes_(segment_bytes) {}

  // Call when the node has started.
  void serve(const Raft& raft);
  // Makes a leader refuse commands while it is the only voter: see Label::needs_other_voters.
  void need_other_voters() { needs_other_voters_ = true; }
  [[nodiscard]] std::optional<Error> check_voters() const;

  Result<Recovered> open() override { return log_.open(); }
  void write(WriteBatch batch, Completion<void> done) override;
  void read(IndexRange range, std::size_t max_bytes, Completion<std::vector<Entry>> done) override {
    log_.read(range, max_bytes, std::move(done));
  }
  [[nodiscard]] bool can_replace() const override { return log_.can_replace(); }
  void replace(Entry entry, Completion<void> done) override { log_.replace(std::move(entry), std::move(done)); }
  [[nodiscard]] LogStats stats() const override;
  void close() override;

  [[nodiscard]] std::uint64_t free_bytes() const override;
  [[nodiscard]] std::uint64_t cost_of(std::uint64_t bytes) const override;
  [[nodiscard]] std::optional<Error> check_command(std::uint64_t bytes, bool frees_space) const override;
  void reserve(std::uint64_t bytes) override;
  void end_turn() override;

 private:
  [[nodiscard]] const Leader* leader() const;
  [[nodiscard]] std::uint64_t free_bytes_of_majority() const;
  void release(std::uint64_t bytes);

  LogStore& log_;
  LogGauge& gauge_;
  PeerSpace& peers_;
  const std::uint64_t segment_bytes_;
  const Raft* raft_ = nullptr;  // null before `serve` and after `close`
  bool needs_other_voters_ = false;
  std::uint64_t reserved_ = 0;
  Index written_until_;  // the last entry that was given to `log_`
};

}  // namespace keel::multi
