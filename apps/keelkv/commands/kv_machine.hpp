#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <limits>
#include <memory>
#include <optional>
#include <vector>

#include "keel/port/executor.hpp"
#include "keel/port/state_machine.hpp"
#include "keelkv/commands/command.hpp"
#include "keelkv/commands/script_breaks.hpp"
#include "keelkv/commands/script_context.hpp"
#include "keelkv/data/kv_store.hpp"
#include "keelkv/namespace.hpp"
#include "keelkv/resp/command_bytes.hpp"
#include "keelkv/resp/pending_replies.hpp"

namespace keelkv {

// keelkv's replicated state: applies client commands from the log to a store in memory. A command's context is its
// ReplyTarget. Without one the reply is empty; with one it is empty only if the reply did not fit the available space.
// A pipeline's reply has those of its writes, or none if one did not fit, and then a byte that counts their errors.
class KvMachine final : public StateMachine {
 public:
  KvMachine();
  ~KvMachine() override;

  // Lets `apply` split a batch that takes longer than a few milliseconds into several tasks of `executor`, also in the
  // middle of a script, so that it does not delay heartbeats. Without an executor a batch is applied in one go. The
  // machine may be destroyed during a break, if the executor runs no further task.
  void enable_yielding(Executor& executor) { executor_ = &executor; }
  // The memory limit of this process, whatever limit the entries carry: beyond it this node stops with an error, before
  // the kernel kills it.
  void set_hard_memory_limit(std::uint64_t memory) { available_memory_ = memory; }
  void set_script_log(ScriptLog log) { script_log_ = std::move(log); }
  // `told` is called inside `apply` whenever scripts have taken `steps` more steps, or more for a large state. A restart
  // would repeat that work, unless a snapshot is taken.
  void on_long_replay(std::uint64_t steps, std::function<void()> told) {
    steps_between_snapshots_ = steps;
    on_long_replay_ = std::move(told);
  }
  // `told` is called at each break in a script.
  void on_script_break(std::function<void()> told) { on_script_break_ = std::move(told); }

  // There is at most one observer of each kind. Null: none.
  void observe_entries(EntryObserver* observer) { observer_ = observer; }
  void observe_keys(KeyObserver* observer) { store_.observe_keys(observer); }

  // Errors: `corrupt` or `wrong_version` for an entry that this build cannot read; `failed` if out of memory. The entry
  // cannot be skipped, because other nodes may have applied it.
  void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override;
  Index applied() override { return applied_; }
  keel::MachineTraits machine_traits() override { return {.needs_order = true}; }
  // A slow script, or a batch of them, is not a machine that hangs.
  [[nodiscard]] std::uint64_t steps_finished() const override {
    return commands_applied_ + further_writes_ + breaks_.taken();
  }

  // The format is described in data/snapshot_format.hpp. Equal states give equal bytes.
  Result<std::unique_ptr<SnapshotSource>> snapshot() override;
  // Splits the work into several tasks if `enable_yielding` was called. Errors: the source's; `corrupt` or
  // `wrong_version` if the bytes are not a snapshot that this build can read.
  void restore(std::unique_ptr<SnapshotSource> source, Index index, Completion<void> done) override;

  // True for the commands that are also allowed above the memory limit because they remove data.
  [[nodiscard]] bool frees_space(ByteView command) const override;
  // `version_needed_for` is the highest CommandSpec::since in an entry, unless its ScriptTerms need more. An entry that
  // this build could not apply needs a version that it does not have. A build without Lua has version 2, because it
  // could not follow a cluster whose other members run scripts.
  [[nodiscard]] std::uint32_t machine_version() const override;
  [[nodiscard]] std::uint32_t version_needed_for(ByteView command) const override;
  [[nodiscard]] std::optional<StateDigest> quick_digest() const override { return StateDigest{.value = store_.hash()}; }

  [[nodiscard]] Index applied_index() const { return applied_; }
  // The cluster has at least this machine version, because a committed entry had it.
  [[nodiscard]] std::uint32_t known_version() const { return known_version_; }
  // True during a break in a slow pipeline or script. The store then shows more than `applied_index` says.
  [[nodiscard]] bool is_inside_entry() const { return pipeline_.next > 0 || is_inside_script(); }
  // Then nobody may look at the keys of `store`: they may be half changed, and the changes may yet be undone.
  [[nodiscard]] bool is_inside_script() const { return breaks_.is_paused(); }
  // Runs `task` now, or if `is_inside_entry`, between that entry and the next. Not at all if the entry fails.
  void between_entries(Task task) { is_inside_entry() ? after_entry_.push_back(std::move(task)) : task(); }
  // These three are the store's at `applied_index`.
  [[nodiscard]] std::uint64_t applied_hash() const { return applied_totals().hash; }
  [[nodiscard]] std::uint64_t applied_memory() const { return applied_totals().memory; }
  [[nodiscard]] std::size_t applied_keys() const { return applied_totals().keys; }
  // The average since the start, and at least 1. A transaction counts as one write.
  [[nodiscard]] std::uint64_t writes_per_entry() const { return 1 + further_writes_ / (commands_applied_ + 1); }
  // False while a snapshot is restored, and after a failed restore: then the store contains only part of a state.
  [[nodiscard]] bool is_whole() const { return is_whole_; }
  [[nodiscard]] const KvStore& store() const { return store_; }

 private:
  static constexpr Duration longest_turn = std::chrono::milliseconds(10);
  // A heartbeat and its answer need several turns of the event loop.
  static constexpr Duration turn_of_long_script = std::chrono::milliseconds(2);

  // Entries are decoded ahead of being applied.
  struct Decoded {
    DecodedEntry entry;
    Result<void> result;
  };
  static constexpr std::size_t decoded_ahead = 16;

  struct Batch {
    std::span<const Command> commands;
    Index up_to;
    Completion<Replies> done;
    Replies replies;
    std::size_t next = 0;
    std::size_t decoded = 0;  // commands, from the first
    Instant break_at = {};
    bool resumes_entry = false;
    Result<void> result = {};
  };
  // The progress of the pipeline that is being applied.
  struct Pipeline {
    std::size_t next = 0;
    std::uint8_t errors = 0;
    bool has_overflowed = false;
  };
  struct Totals {
    std::uint64_t hash = 0;
    std::uint64_t memory = 0;
    std::size_t keys = 0;
  };

  [[nodiscard]] Totals totals() const { return {store_.hash(), store_.memory(), store_.total_keys()}; }
  [[nodiscard]] Totals applied_totals() const { return is_inside_entry() ? before_entry_ : totals(); }
  void apply_batch();
  void apply_entries();
  void take_break();
  void end_batch();
  void decode(std::span<const Command> commands);
  Result<void> apply_one(const Command& command, const Decoded& decoded, Reply& reply);
  Result<void> apply_pipeline(const Command& command, const DecodedEntry& entry, Reply& reply);
  void prefetch_keys(const DecodedEntry& pipeline, std::size_t first) const;
  void end_pipeline(ReplyTarget* target, Reply& reply);
  template <class Run>
  Result<void> run_for_client(const Command& command, Reply& reply, Run run_it);
  [[nodiscard]] std::unexpected<Error> out_of_memory(Index index, std::string_view why) const;
  Result<void> resolve(Index index, const DecodedEntry& entry);
  void run(const Command& command, const DecodedEntry& entry, RespWriter& reply);
  void run_scripts(const DecodedEntry& entry, ScriptContext& context, RespWriter& reply);
  void count_script_work(std::uint64_t steps);
  [[nodiscard]] bool begin_transaction(const DecodedEntry& entry, RespWriter& reply);
  void run_transaction(const DecodedEntry& entry, ScriptContext& context, RespWriter& reply);
  void run_transaction_with_scripts(const DecodedEntry& entry, ScriptContext& context, RespWriter& reply);
  [[nodiscard]] std::string_view transaction_limit_error(const DecodedEntry& entry);
  void run_in_transaction(const CommandSpec& spec, Args args, ScriptContext& context, KvView& view, RespWriter& reply);
  [[nodiscard]] bool make_room(const CommandSpec& spec, Args args, std::uint64_t max_memory);
  void write(const CommandSpec& spec, Args args, std::uint64_t max_memory, RespWriter& reply);

  void empty_outbox(const void* context);
  void free_cleared_keys();

  struct Restore;  // a snapshot that is being restored
  void continue_restore();
  void read_pieces();
  bool load_piece();
  Result<void> finish_restore();
  void end_restore(Result<void> result);

  KvStore store_;
  Index applied_;
  std::uint64_t commands_applied_ = 0;
  std::uint64_t further_writes_ = 0;  // of pipelines, after the first of each
  Batch batch_;                       // the batch being applied
  Pipeline pipeline_;
  Totals before_entry_;  // set for entries that can have a break
  std::vector<Task> after_entry_;
  std::uint32_t known_version_ = 1;
  std::unique_ptr<Restore> restore_;
  bool is_whole_ = true;
  Executor* executor_ = nullptr;
  ScriptLog script_log_;
  std::function<void()> on_script_break_;
  std::function<void()> on_long_replay_;
  std::uint64_t steps_between_snapshots_ = 0;
  std::uint64_t script_steps_ = 0;  // since `on_long_replay_` was last called
  EntryObserver* observer_ = nullptr;
  std::uint64_t available_memory_ = std::numeric_limits<std::uint64_t>::max();
  mutable DecodedEntry submitted_;  // reused by `version_needed_for` to decode its entry
  std::array<Decoded, decoded_ahead> decoded_;
  std::vector<const CommandSpec*> specs_;  // for the commands of the entry being applied
  ScriptBreaks breaks_;                    // last, because ending a paused script needs the other members
};

}  // namespace keelkv
