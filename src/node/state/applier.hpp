#pragma once

#include <algorithm>
#include <cstddef>
#include <memory>
#include <vector>

#include "keel/port/executor.hpp"
#include "keel/port/log_store.hpp"
#include "keel/port/state_machine.hpp"
#include "keel/raft/raft.hpp"
#include "node/state/weak_self.hpp"

namespace keel {

// The applier's callbacks into the node.
class ApplySink {
 public:
  virtual ~ApplySink() = default;
  virtual Context context_of(const Entry& entry, const Envelope& envelope) = 0;
  // Whether the entry can be applied now. If not, `Applier::data_arrived` follows.
  [[nodiscard]] virtual bool is_ready(const Entry& entry) = 0;
  // Whether all these entries are commands that are ready and not skipped. Then neither is asked of each.
  [[nodiscard]] virtual bool are_plain_commands(std::span<const Entry> /*entries*/) const { return false; }
  // Called once per entry, in order. `envelope` and `reply` are null for entries that the state machine does not see.
  virtual void applied(const Entry& entry, const Envelope* envelope, Reply* reply) = 0;
  // Called instead of all other callbacks for an entry that the state machine had applied before this start, but that
  // the node's own state lacks.
  virtual void recalled(const Entry& /*entry*/) {}
  // Whether the cluster skips this command, which `is_ready` has let pass.
  [[nodiscard]] virtual bool skips(Index index) const = 0;
  virtual void skipped(const Entry& entry) = 0;  // called for a skipped command, or an entry of an unknown kind
  // The machine is idle, and has the state at this check entry.
  virtual void check_state(Index index, std::uint32_t format_level) = 0;
  // The same for a check entry with a payload.
  virtual void check_report(const Entry& /*entry*/) {}
  virtual void machine_failed(Index first, Error error) = 0;
  virtual void log_unreadable(Index first,
                              Error error) = 0;  // the sink then calls `stop`, `give_up_from` or `wait_for_data`
  virtual void wake() = 0;                       // there is work to do: run the pump soon
};

// Feeds committed entries to the state machine: in order, in bounded batches, one batch at a time, from memory or from
// the log store. Nothing else waits for the state machine, however slow it is (H54: see docs/internals/hazards.md).
class Applier {
 public:
  struct Limits {
    std::size_t bytes;
    std::size_t entries;
  };
  // The node learns from entries too: the names of consumers, the log's time, what was skipped. A machine on disk may
  // be ahead of the node's own state, so each has its own index.
  //
  //   base 0, node 70, machine 111     1 to 70 are passed over, 71 to 111 are recalled, and 112 is applied
  struct AtStart {
    Index base;
    Index node;
    Index machine;
  };
  Applier(LogStore& log, StateMachine& machine, Limits limits, AtStart start);
  // Call this before `run`.
  void connect(ApplySink& sink) { sink_ = &sink; }
  // For a machine in memory, to which a batch costs nothing. Such batches stay so small that little memory is needed
  // even if the replies suddenly become large.
  void keep_batches_small() { largest_batch_ = std::min<std::size_t>(largest_batch_, 256); }

  // Adds entries that are committed, and durable on this node. Each range starts where the previous one ended.
  void extend(IndexRange range);
  // Applies what it can apply now, within the limits, which count per turn. `alive` guards completions that come later.
  void run(const Raft& raft, const std::weak_ptr<const void>& alive);
  void end_turn() { left_this_turn_ = limits_; }
  // Whether the next turn could continue at once.
  [[nodiscard]] bool has_more() const { return !stopped_ && !held_ && !busy_ && !lacks_data_ && position_ < end(); }
  // No batch goes beyond this entry until `resume`.
  void pause_after(Index last) { pause_after_ = last; }
  void resume() { pause_after_ = unknown_end.index; }

  // The last entry that the applier has processed.
  [[nodiscard]] Index position() const { return position_; }
  // The last entry that the machine's state contains. After a start it can be higher than `position`, because a durable
  // machine may have entries that are not yet known to be committed.
  [[nodiscard]] Index applied() const { return std::max(position_, machine_start_); }
  // Whether committed entries wait to be recalled: the state machine has them, but the node's own state does not.
  [[nodiscard]] bool is_recalling() const {
    return std::max(position_, node_start_) < std::min(target_, machine_start_);
  }
  // The index that a state machine on disk reports after a restart. The machine is not told of the entries after its
  // last batch.
  [[nodiscard]] Index machine_index() const { return machine_index_; }
  // From now on the machine also gets the batches that have no commands.
  void pass_empty_batches() { passes_empty_batches_ = true; }
  // Passes over the next entry, which was to be recalled but cannot be read.
  void pass_unreadable();
  void stop() { stopped_ = true; }
  [[nodiscard]] bool is_stopped() const { return stopped_; }
  // Stops applying and tells the sink. The outstanding batch does not count, whatever the machine answers later.
  void fail_machine(Error error);
  void release_memory() {
    if (busy_) return;
    batch_.shrink_to_fit();
    commands_.clear();
    commands_.shrink_to_fit();
  }
  // The entries from `first` on, none of which is applied or being applied, will be added again by `extend`.
  void give_up_from(Index first);
  // The next entry cannot be read until `data_arrived`.
  void wait_for_data() { lacks_data_ = true; }
  // The next entry was not ready, and may be now.
  void data_arrived() { lacks_data_ = false; }

  // For restoring the machine from a snapshot. From `hold` to `restored` no batch begins. Entries that are being read
  // are not used, because the log may have been replaced.
  void hold();
  // The log was replaced by a snapshot up to `index`: the next range to apply starts after it.
  void skip_to(Index index) { target_ = index; }
  // The machine now has the state at this base.
  void restored(const LogBase& base);
  // Whether the machine is working on a batch.
  [[nodiscard]] bool is_applying() const { return applying_; }

  // The time that the state machine has spent on batches since the first call, or the first after `stop_timing`. Call
  // this between batches.
  Duration time_batches(const Executor& clock) {
    clock_ = &clock;
    return batch_time_;
  }
  void stop_timing() {
    clock_ = nullptr;
    batch_time_ = {};
  }

 private:
  void skip_applied();
  void forget_read();
  void read_entries(const Raft& raft, const std::weak_ptr<const void>& alive);
  void recall(std::span<const Entry> entries);
  void apply_batch(std::vector<Entry> entries, const std::weak_ptr<const void>& alive);
  void finish_batch(Result<Replies>&& replies);
  [[nodiscard]] std::vector<Entry> take_read();
  void size_next_batch(const Replies& replies);
  void cut_batch(std::vector<Entry>& entries);
  void follow(const Configuration& configuration);
  [[nodiscard]] Index end() const { return std::min(target_, pause_after_); }
  [[nodiscard]] std::size_t batch_entries() const { return std::min(next_batch_, largest_batch_); }
  [[nodiscard]] Index batch_end() const { return batch_.back().index; }

  LogStore& log_;
  StateMachine& machine_;
  Limits limits_;
  Limits left_this_turn_;
  // The replies of a batch are all in memory at once, and their size is known only afterwards. So batches begin small,
  // and grow while their replies stay below `limits_.bytes`.
  std::size_t largest_batch_ = limits_.entries;
  std::size_t next_batch_ = 64;  // in entries
  ApplySink* sink_ = nullptr;
  WeakSelf<Applier> self_;
  Index position_;
  Index target_;
  Index pause_after_ = unknown_end.index;
  Index machine_start_;  // the state machine's last entry when this node started
  Index node_start_;     // the last entry of the node's own state at the start; at most `machine_start_`
  Index machine_index_;
  // The machine version and format level of the configuration at the last entry that was given to the machine; 0: to be
  // looked up.
  std::uint32_t version_ = 0;
  std::uint32_t format_level_ = 0;
  bool busy_ = false;      // a batch or a read is outstanding
  bool applying_ = false;  // a batch is outstanding
  bool held_ = false;
  bool passes_empty_batches_ = false;
  bool running_ = false;  // inside `run`, which continues by itself after a completion that runs at once
  bool stopped_ = false;
  bool lacks_data_ = false;          // the next entry is not ready
  std::uint64_t last_call_ = 0;      // number of the latest call; a second completion of an earlier one is ignored
  std::vector<Entry> entries_read_;  // read from the store, to be applied next
  std::vector<Entry> batch_;         // being applied; keeps the entries' bytes alive
  std::vector<Command> commands_;    // the entries of `batch_` that the machine sees
  const Executor* clock_ = nullptr;  // null while batches are not timed
  Instant batch_began_{};
  Duration batch_time_{};
};

}  // namespace keel
