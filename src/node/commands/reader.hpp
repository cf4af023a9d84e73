#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "node/members/health.hpp"
#include "node/state/applier.hpp"
#include "node/state/completion_queue.hpp"
#include "node/state/deadlines.hpp"
#include "node/state/runtime.hpp"
#include "node/storage/machine_state.hpp"
#include "node/storage/progress_watch.hpp"
#include "node/storage/restorer.hpp"

namespace keel {

// Each read needs an index, and waits until the state machine has reached it. Linearizable reads get the index from
// Raft: all reads of one turn form a batch, for which Raft is asked once, after the turn's other inputs. The answer
// also serves later reads that may be a little old.
class Reads {
 public:
  void add(Completion<Index> done, std::optional<Instant> deadline);
  [[nodiscard]] std::size_t size() const { return live_; }

  // Whether there are reads for which Raft has not been asked yet.
  [[nodiscard]] bool has_new() const { return !new_.waiting.empty(); }
  // Groups the new reads into a batch. The batch's id is the number of its first read.
  [[nodiscard]] ReadId start_batch(Instant now);
  // Adds a read whose index is already known. Requires that `has_new` is false.
  void add_confirmed(Index index, Completion<Index> done, std::optional<Instant> deadline);
  // The new reads will not wait for the state machine.
  void skip_state() { new_.needs_state = false; }
  // An index that has every write that was acknowledged before `oldest`, if one is known.
  [[nodiscard]] std::optional<Index> known_since(Instant oldest) const;

  // Raft's answer for a batch.
  void confirmed(ReadId id, Index index);
  // Answers a confirmed batch if it does not wait for the state machine.
  void end_if_stateless(ReadId id, CompletionQueue& completions);
  void refused(ReadId id, const Error& why, CompletionQueue& completions);
  [[nodiscard]] bool has_due(Index applied) const {
    return !confirmed_.empty() && confirmed_.begin()->second.index <= applied;
  }
  // The state machine has applied all entries up to `index`.
  void applied(Index index, CompletionQueue& completions);

  void expire(Instant now, CompletionQueue& completions);
  [[nodiscard]] std::optional<Instant> next_deadline() const { return deadlines_.next(); }
  // `spares_stateless`: the reads that do not wait for the state machine go on.
  void end_all(const Error& why, CompletionQueue& completions, bool spares_stateless = false);

  // Batches held, confirmed or not. For tests that look for leaks.
  [[nodiscard]] std::size_t batches() const { return asked_.size() + confirmed_.size(); }

 private:
  struct Waiting {
    Completion<Index> done;  // empty once the read is answered
    bool has_deadline = false;
  };
  struct Batch {
    Index index;
    Instant asked{};  // when Raft was asked
    std::vector<Waiting> waiting;
    std::size_t live = 0;  // reads that still wait; a batch without any is removed
    bool needs_state = true;
  };
  // By the number of a batch's first read; its reads are numbered consecutively.
  using Batches = std::map<std::uint64_t, Batch>;
  struct Place {
    Batches* batches;  // null: in `new_`
    Batches::iterator at;
    Waiting* read;
  };
  std::optional<Place> find(std::uint64_t number);
  void end(Batch& batch, const Result<Index>& result, CompletionQueue& completions);
  [[nodiscard]] std::uint64_t first_new() const { return last_number_ + 1 - new_.waiting.size(); }

  Batch new_;
  Batches asked_;
  Batches confirmed_;  // Raft answers in order, so the indexes ascend too
  std::uint64_t last_number_ = 0;
  struct Known {
    Index index;
    Instant asked{};
  };
  std::optional<Known> newest_;  // the newest of Raft's answers
  Deadlines<std::uint64_t> deadlines_;
  std::size_t live_ = 0;
};

struct ReaderNeeds {
  Runtime& node;
  const Applier& applier;
  const MachineState& state;
  const Restorer& restorer;
  const Health& health;
  ProgressWatch& progress;
  Raft& raft = node.raft();
  const NodeOptions& options = node.options();
};

// Answers each read once the state machine has applied the entries that the read's ReadLevel requires.
class Reader : private ReaderNeeds {
 public:
  explicit Reader(const ReaderNeeds& needs) : ReaderNeeds(needs) {}

  void read(const ReadOptions& wanted, Completion<Index> done);
  // Like a linearizable read, but `done` gets the index at once, even if the state machine lags, hangs or has failed.
  void confirm_leadership(Instant deadline, Completion<Index> done);
  // Asks Raft for an index for the new reads. Call this after the turn's other inputs.
  void ask_raft();
  [[nodiscard]] bool has_new() const { return reads_.has_new(); }
  void handle_ready(const ReadReady& ready);
  void run();
  [[nodiscard]] std::optional<Instant> next_deadline() const {
    return node.deadline_hold().end_of(reads_.next_deadline());
  }
  void end_all(const Error& why) { reads_.end_all(why, node.completions()); }
  [[nodiscard]] std::size_t waiting() const { return reads_.size(); }
  // Whether a read waits only for the leader to confirm this node's last results: see ResultCheck.
  [[nodiscard]] bool awaits_confirmation() const {
    return reads_.has_due(applier.applied()) && can_read() && may_show_other_results();
  }

 private:
  [[nodiscard]] bool may_show_other_results() const;
  [[nodiscard]] std::optional<Error> refusal_of(ReadLevel level) const;
  [[nodiscard]] bool can_read() const;
  [[nodiscard]] std::optional<Index> known_index(const ReadOptions& wanted) const;

  Reads reads_;
};

}  // namespace keel
