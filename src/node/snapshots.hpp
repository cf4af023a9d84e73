#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "keel/port/snapshot_store.hpp"
#include "keel/raft/output.hpp"
#include "keel/wire/peer_message.hpp"
#include "node/completion_queue.hpp"
#include "node/snapshot_requests.hpp"
#include "node/snapshot_space.hpp"
#include "node/snapshot_window.hpp"

namespace keel {

using Bytes = std::vector<std::byte>;

// A source whose reads are calls of one function.
class FunctionSource final : public SnapshotSource {
 public:
  using Read = std::move_only_function<void(std::size_t max_bytes, Completion<Bytes> done)>;
  explicit FunctionSource(Read read) : read_(std::move(read)) {}
  void read(std::size_t max_bytes, Completion<Bytes> done) override { read_(max_bytes, std::move(done)); }

 private:
  Read read_;
};

// A snapshot that another member sends. The store saves it like any other source, whose reads are served from the window.
// So it arrives no faster than it can be stored, and needs memory for one window.
struct SnapshotTransfer {
  SnapshotOffer offer;
  NodeId from;
  SnapshotWindow window;
  std::uint64_t offset = 0;             // of the next byte for the store
  std::size_t wanted_bytes = 0;         // the most that the store takes
  Completion<Bytes> waiting = nullptr;  // empty while the store works on the piece before
  std::optional<Error> given_up = {};   // the store's next read gets this error
  bool overtaken = false;               // the log has come further meanwhile
};

// One attempt to restore the state machine.
struct SnapshotRestore {
  SnapshotInfo info;
  bool is_damaged = false;  // the store has said so; an error of the state machine proves nothing about the bytes
};

// A caller of take_snapshot, who waits for a snapshot that includes this entry.
struct SnapshotCaller {
  Index wanted;
  Completion<Index> done;
};

// What a node knows about its snapshots.
struct Snapshots {
  std::vector<SnapshotInfo> stored;   // oldest first
  std::map<Index, Instant> served;    // when each of them was last read, by a peer or a caller
  std::set<Index> unreadable;         // those of them for which a read or a restore has failed
  std::set<Index> unloadable;         // those of them for which a restore has failed
  std::set<Index> obsolete;           // given up, and kept in the store until the state machine has their state
  std::map<Index, Instant> dropping;  // being removed from the store: when to try again to remove each
  SnapshotRequests requests;
  SnapshotSpace space;
  std::uint64_t log_bytes = 0;   // applied since the newest was taken
  bool unsupported = false;      // the state machine has none
  std::shared_ptr<bool> saving;  // the state machine's snapshot is being saved; set it to abandon that
  std::vector<SnapshotCaller> callers;
  std::map<std::uint64_t, Completion<Bytes>> readers;  // of read_snapshot, by number
  std::uint64_t last_reader = 0;
  Instant next_try{};      // to save one, after a failure
  Instant next_receipt{};  // to receive one, after a failure
  Instant next_space_report{};
  Instant next_offer{};
  std::shared_ptr<SnapshotTransfer> arriving;
  std::optional<SnapshotInfo> installing;      // the state machine will be restored from it
  std::optional<WriteId> reset;                // the write that replaces the log, which comes first
  std::shared_ptr<SnapshotRestore> restoring;  // the state machine is reading it
  bool lost_state = false;                     // none is intact, so the leader's is needed to restore the state machine
  Index wanted;                                // a peer has lost its state, and its log starts after this entry

  // Whether the state machine has a state that commands can be applied to.
  [[nodiscard]] bool has_state() const { return !installing && !lost_state; }
  [[nodiscard]] const SnapshotInfo* find(LogPosition position) const {
    const auto found =
        std::ranges::find_if(stored, [&](const SnapshotInfo& each) { return each.base.position == position; });
    return found == stored.end() ? nullptr : &*found;
  }
  void add(const SnapshotInfo& info) {
    const auto index_of = [](const SnapshotInfo& each) { return each.base.position.index; };
    stored.insert(std::ranges::upper_bound(stored, index_of(info), {}, index_of), info);
  }
  [[nodiscard]] bool has_readable() const { return stored.size() > unreadable.size(); }
  // The newest readable one. Without one, the newest is worth another try. Requires one at `first_useful` or later.
  [[nodiscard]] const SnapshotInfo& best_to_send(Index first_useful = {}) const {
    for (auto each = stored.rbegin(); each != stored.rend() && each->base.position.index >= first_useful; ++each) {
      if (!unreadable.contains(each->base.position.index)) return *each;
    }
    return stored.back();
  }
  [[nodiscard]] bool has(Index index) const {
    return std::ranges::any_of(stored, [index](const SnapshotInfo& each) { return each.base.position.index == index; });
  }
  void end_callers(const Error& why, CompletionQueue& completions) {
    for (SnapshotCaller& caller : std::exchange(callers, {}))
      completions.add<Index>(std::move(caller.done), std::unexpected(why));
  }
  void end_all(const Error& why, CompletionQueue& completions) {
    end_callers(why, completions);
    for (auto& [number, done] : std::exchange(readers, {}))
      completions.add<Bytes>(std::move(done), std::unexpected(why));
  }
  [[nodiscard]] Index newest() const { return stored.empty() ? Index() : stored.back().base.position.index; }
};

}  // namespace keel
