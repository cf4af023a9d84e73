#include "keelkv/commands/kv_machine.hpp"

#include <algorithm>
#include <new>
#include <utility>

#include <fmt/format.h>

#include "keelkv/commands/command_table.hpp"
#include "keelkv/commands/cost.hpp"
#include "keelkv/data/fields.hpp"
#include "keelkv/data/kv_store.hpp"
#include "keelkv/data/row_reader.hpp"
#include "keelkv/data/snapshot_format.hpp"
#include "keelkv/data/snapshot_loader.hpp"
#include "keelkv/resp/command_bytes.hpp"
#include "keelkv/resp/resp_writer.hpp"
#include "runtime/machine/stack.hpp"

namespace keelkv {

namespace {

// Limit for one EXEC, without its last command: about a third of a second. It must never change, because all nodes must
// refuse the same transactions.
constexpr std::uint64_t max_transaction_steps = 1u << 24;
constexpr std::string_view too_much_work = "ERR not executed: the transaction takes too much work; split it";
constexpr std::string_view script_was_stopped = "ERR not executed: a script before it in the transaction was stopped";
constexpr std::string_view transaction_too_much_work =
    "EXECABORT Transaction discarded because of: its commands would take too much work together; split it";
constexpr std::string_view transaction_out_of_memory =
    "EXECABORT Transaction discarded because of: OOM command not allowed when used memory > 'maxmemory'.";

constexpr std::size_t kept_specs = 1u << 12;  // a larger buffer is freed when the next entry arrives

// Null unless replicas may apply this command of the entry.
const CommandSpec* applicable(const DecodedEntry& entry, std::size_t i) {
  const auto resolved = CommandTable::get().resolve(entry.command(i));
  const auto* const spec = std::get_if<const CommandSpec*>(&resolved);
  const bool in_transaction = entry.kind() == DecodedEntry::Kind::transaction;
  if (spec == nullptr && !in_transaction) {
    const CommandSpec& announcement = announcement_command();
    return entry.command(i)[0] == announcement.name && announcement.takes(entry.command(i).size()) ? &announcement
                                                                                                   : nullptr;
  }
  return spec != nullptr && (in_transaction ? (*spec)->fits_transaction() : (*spec)->is_write()) ? *spec : nullptr;
}

}  // namespace

void KvMachine::apply(std::span<Command> commands, Index up_to, Completion<Replies> done) {
  batch_ = {.commands = commands, .up_to = up_to, .done = std::move(done), .replies = Replies(commands.size())};
  apply_batch();
}

Index KvMachine::applied() {
  StackSurvey::report_late_version();
  StackSurvey::report_need_for_order();
  return applied_;
}

void KvMachine::apply_batch() {
  const Instant break_at = executor_ == nullptr ? Instant::max() : executor_->now() + longest_turn;
  const auto commands = batch_.commands;
  for (std::size_t& i = batch_.next; i < commands.size(); ++i) {
    if (executor_ != nullptr && executor_->now() >= break_at) return executor_->post([this] { apply_batch(); });
    if (i % decoded_ahead == 0) decode(commands.subspan(i, std::min(decoded_ahead, commands.size() - i)));
    applied_ = std::max(applied_, commands[i].index.previous());
    if (auto applied = apply_one(commands[i], decoded_[i % decoded_ahead], batch_.replies[i]); !applied)
      return end_batch(std::move(applied));
    applied_ = std::max(applied_, commands[i].index);
  }
  applied_ = std::max(applied_, batch_.up_to);
  end_batch({});
}

// The completion may call `apply` with the next batch immediately.
void KvMachine::end_batch(Result<void> result) {
  free_cleared_keys();
  Batch ended = std::exchange(batch_, {});
  if (!result) return ended.done(std::unexpected(std::move(result).error()));
  ended.done(std::move(ended.replies));
}

bool KvMachine::frees_space(ByteView command) const {
  DecodedEntry entry;
  if (!entry.decode(command) || entry.size() == 0) return false;
  for (std::size_t i = 0; i < entry.size(); ++i) {
    const CommandSpec* const spec = CommandTable::get().find_in(entry.command(i));
    if (spec == nullptr || (spec->cost != Cost::frees && spec->cost != Cost::searches_and_frees)) return false;
  }
  return true;
}

std::uint32_t KvMachine::machine_version() const {
  if (!can_run_scripts()) return first_version_with_scripts - 1;
  return (*std::ranges::max_element(CommandTable::get().all(), {}, &CommandSpec::since))->since;
}

std::uint32_t KvMachine::version_needed_for(ByteView command) const {
  if (!submitted_.decode(command)) return machine_version() + 1;
  std::uint32_t needed = 1;
  for (std::size_t i = 0; i < submitted_.size(); ++i) {
    const CommandSpec* const spec = applicable(submitted_, i);
    needed = std::max(needed, spec == nullptr ? machine_version() + 1 : spec->since);
  }
  return needed;
}

// Frees the keys that FLUSHALL or a restore has cleared, in steps if there is an executor.
void KvMachine::free_cleared_keys() {
  auto cleared = store_.take_cleared_keys();
  if (cleared != nullptr && executor_ != nullptr) free_in_steps(std::move(cleared), *executor_);
}

// Decodes a few commands at a time, so that the keys they need are prefetched before they are looked up.
void KvMachine::decode(std::span<const Command> commands) {
  std::array<std::uint64_t, decoded_ahead> hashes;
  std::size_t hashed = 0;
  for (std::size_t i = 0; i < commands.size(); ++i) {
    DecodedEntry& entry = decoded_[i].entry;
    decoded_[i].result = entry.decode(commands[i].bytes);
    if (!decoded_[i].result || entry.kind() != DecodedEntry::Kind::command) continue;
    const Args args = entry.command(0);
    if (args.size() > 1) hashes[hashed++] = table_hash(args[1]);  // nearly always the key
  }
  store_.prefetch(std::span(hashes).first(hashed));
}

Result<void> KvMachine::apply_one(const Command& command, const Decoded& decoded, Reply& reply) {
  if (!decoded.result) {
    const Error& error = decoded.result.error();
    return fail(error.code, fmt::format("entry {}: {}; this node applies no further entries", command.index.value(),
                                        error.message));
  }
  const DecodedEntry& entry = decoded.entry;
  if (auto resolved = resolve(command.index, entry); !resolved) return resolved;
  store_.begin(command.index, command.time().time_since_epoch().count());
  store_.use_rules_of_0_1(has_rules_of_0_1(command.envelope));
  auto* const target = static_cast<ReplyTarget*>(command.context.get());
  RespWriter writer(reply, target == nullptr ? RespVersion::resp3 : target->version(),
                    target == nullptr ? 0 : target->free_bytes());
  try {
    run(command, entry, writer);
  } catch (const std::bad_alloc&) {
    return out_of_memory(command.index, "no more can be allocated");
  }
  if (store_.memory() > available_memory_) {
    return out_of_memory(command.index,
                         fmt::format("this node stops at {}, before the kernel kills it", available_memory_));
  }
  if (writer.overflowed()) reply = Reply();
  if (target != nullptr) target->made(reply.size());
  if (store_.outbox().is_used()) empty_outbox(target);
  return {};
}

void KvMachine::empty_outbox(const void* context) {
  const Outbox outbox = std::exchange(store_.outbox(), {});
  if (observer_ != nullptr) observer_->entry_applied(outbox, context);
}

// The log is not at fault: with more memory the node can continue.
std::unexpected<Error> KvMachine::out_of_memory(Index index, std::string_view why) const {
  return fail(ErrorCode::failed, fmt::format("out of memory at entry {}: the data takes {} bytes, and {}; give this "
                                             "node more memory, and choose a smaller --maxmemory",
                                             index.value(), store_.memory(), why));
}

// Looks up all commands of the entry before the first one runs.
Result<void> KvMachine::resolve(Index index, const DecodedEntry& entry) {
  if (specs_.capacity() > kept_specs) specs_ = std::vector<const CommandSpec*>();
  specs_.clear();
  for (std::size_t i = 0; i < entry.size(); ++i) {
    const CommandSpec* const spec = applicable(entry, i);
    if (spec == nullptr) {
      return fail(
          ErrorCode::wrong_version,
          fmt::format("entry {} contains a command that this version does not support ('{}'); run a version that does",
                      index.value(), entry.command(i)[0].substr(0, 64)));
    }
    specs_.push_back(spec);
  }
  return {};
}

void KvMachine::run(const Command& command, const DecodedEntry& entry, RespWriter& reply) {
  if (entry.kind() == DecodedEntry::Kind::time) return reply.ok();
  const bool is_transaction = entry.kind() == DecodedEntry::Kind::transaction;
  if (!is_transaction && !specs_[0]->is_script()) return write(*specs_[0], entry.command(0), entry.max_memory(), reply);
  KvView view(store_, store_.now(), ~applied_.value(), GlobSteps::for_transaction());
  const ScriptTerms terms = entry.script_terms().value_or(ScriptTerms());
  ScriptContext context{.store = store_,
                        .view = view,
                        .terms = terms,
                        .max_memory = entry.max_memory(),
                        .version = command.version,
                        .log = command.context != nullptr && script_log_ ? &script_log_ : nullptr};
  if (is_transaction) return run_transaction(entry, context, reply);
  std::get<ScriptHandler>(specs_[0]->handler)(context, entry.command(0), reply);
}

void KvMachine::run_transaction(const DecodedEntry& entry, ScriptContext& context, RespWriter& reply) {
  for (const WatchedKey& watched : entry.watched()) {
    if (store_.changed_since(watched.key, watched.unchanged_since)) return reply.null_array();
  }
  const bool is_limited = !store_.uses_rules_of_0_1();
  if (const auto wrong = is_limited ? transaction_limit_error(entry) : ""; !wrong.empty()) return reply.error(wrong);
  reply.array(specs_.size());
  KvView view(store_, store_.now(), applied_.value(), GlobSteps::for_transaction());
  for (std::size_t i = 0; i < specs_.size(); ++i) {
    // The transaction can still exceed the limit here, if its earlier commands have enlarged the values that later ones
    // read.
    if (context.has_reached_limit || (is_limited && context.steps > max_transaction_steps)) {
      reply.error(context.has_reached_limit ? script_was_stopped : too_much_work);
      continue;
    }
    context.steps += steps_of(*specs_[i], entry.command(i), store_);
    run_in_transaction(*specs_[i], entry.command(i), context, view, reply);
  }
}

// The error if the transaction would exceed a limit, as far as that is known before it begins. Then none of it is
// executed.
std::string_view KvMachine::transaction_limit_error(const DecodedEntry& entry) {
  std::uint64_t steps = 0;
  std::uint64_t growth = 0;
  for (std::size_t i = 0; i < specs_.size(); ++i) {
    if (steps > max_transaction_steps) return transaction_too_much_work;
    steps += steps_of(*specs_[i], entry.command(i), store_);
    if (specs_[i]->is_write()) growth += growth_of(*specs_[i], entry.command(i), store_);
  }
  while (!fits_memory(growth, store_, entry.max_memory())) {
    if (!store_.remove_more_expired()) return transaction_out_of_memory;
  }
  return "";
}

// A read changes nothing, so without a client that waits for the reply it is skipped.
void KvMachine::run_in_transaction(const CommandSpec& spec, Args args, ScriptContext& context, KvView& view,
                                   RespWriter& reply) {
  if (const auto* script = std::get_if<ScriptHandler>(&spec.handler)) return (*script)(context, args, reply);
  if (spec.is_write()) return write(spec, args, context.max_memory, reply);
  if (reply.overflowed()) return;
  if (spec.is_unwatch()) return reply.ok();
  if (const auto* plain = std::get_if<PlainHandler>(&spec.handler)) return (*plain)(args, reply);
  std::get<ReadHandler>(spec.handler)(view, args, reply);
}

// Expired keys are removed first to free memory. The command's own keys may be among them, so the check is repeated.
void KvMachine::write(const CommandSpec& spec, Args args, std::uint64_t max_memory, RespWriter& reply) {
  while (!fits_memory(growth_of(spec, args, store_), store_, max_memory)) {
    if (!store_.remove_more_expired()) return reply.error(errors::out_of_memory);
  }
  std::get<WriteHandler>(spec.handler)(store_, args, reply);
}

// Snapshots of KvMachine.

namespace {

constexpr std::size_t piece_bytes = 1u << 18;   // read at once
constexpr std::size_t loaded_bytes = 1u << 14;  // loaded between two checks of the clock

class KvSnapshot final : public SnapshotSource {
 public:
  KvSnapshot(const KvStore& store, std::string begin, Executor* executor)
      : executor_(executor),
        keys_(read_keys(store.keys(), cleared_->keys)),
        count_(store.keys().size()),
        ready_(std::move(begin)) {}
  ~KvSnapshot() override {
    keys_.reset();
    if (executor_ != nullptr && !cleared_->keys.empty()) free_in_steps(std::move(cleared_), *executor_);
  }

  void read(std::size_t max_bytes, Completion<std::vector<std::byte>> done) override {
    while (keys_ != nullptr && ready_.size() - given_ < max_bytes)
      write_more();
    const auto bytes =
        std::as_bytes(std::span(ready_)).subspan(given_).first(std::min(max_bytes, ready_.size() - given_));
    std::vector<std::byte> piece(bytes.begin(), bytes.end());
    given_ += piece.size();
    if (2 * given_ > ready_.size()) {
      ready_.erase(0, given_);
      given_ = 0;
    }
    done(std::move(piece));
  }

 private:
  void write_more() {
    if (keys_->next(ready_)) return;
    keys_.reset();
    const snapshot_format::Record record(ready_);
    append_number(ready_, static_cast<std::uint64_t>(snapshot_format::Kind::end));
    append_number(ready_, count_);
  }

  Executor* executor_;  // may be null
  std::unique_ptr<ClearedKeys> cleared_ =
      std::make_unique<ClearedKeys>();  // the store's keys, if it was cleared meanwhile
  std::unique_ptr<RowReader> keys_;     // null after the last key
  std::uint64_t count_;
  std::string ready_;
  std::size_t given_ = 0;  // bytes at the front of `ready_` that were returned
};

}  // namespace

Result<std::unique_ptr<SnapshotSource>> KvMachine::snapshot() {
  std::string begin;
  {
    const snapshot_format::Record record(begin);
    begin += snapshot_format::head;
    append_number(begin, snapshot_format::version);
  }
  {
    const snapshot_format::Record record(begin);
    store_.append_history(begin);
  }
  store_.subscribers().append_records(begin);
  store_.scripts().append_records(begin);
  return std::make_unique<KvSnapshot>(store_, std::move(begin), executor_);
}

struct KvMachine::Restore {
  std::unique_ptr<SnapshotSource> source;
  Index index;
  Completion<void> done;
  SnapshotLoader loader;
  Result<std::vector<std::byte>> piece;
  std::size_t used = 0;       // bytes of `piece` that are loaded
  bool is_asking = false;     // the source's `read` has not returned
  bool was_answered = false;  // the source completed before its `read` returned
};

KvMachine::KvMachine() = default;
KvMachine::~KvMachine() = default;

void KvMachine::restore(std::unique_ptr<SnapshotSource> source, Index index, Completion<void> done) {
  is_whole_ = false;
  store_.clear();
  store_.scripts().clear();
  store_.subscribers().clear();
  free_cleared_keys();
  applied_ = Index();
  restore_ = std::make_unique<Restore>(Restore{.source = std::move(source),
                                               .index = index,
                                               .done = std::move(done),
                                               .loader = SnapshotLoader(store_),
                                               .piece = {}});
  read_pieces();
}

void KvMachine::continue_restore() {
  if (load_piece()) read_pieces();
}

// Many sources answer before `read` returns. Then the next piece is read here and not in the completion, which would
// need more stack for each piece.
void KvMachine::read_pieces() {
  do {
    restore_->is_asking = true;
    restore_->was_answered = false;
    restore_->source->read(piece_bytes, [this](Result<std::vector<std::byte>> piece) {
      restore_->piece = std::move(piece);
      restore_->used = 0;
      if (executor_ != nullptr) return executor_->post([this] { continue_restore(); });
      restore_->was_answered = restore_->is_asking;
      if (!restore_->is_asking) continue_restore();
    });
    restore_->is_asking = false;
  } while (restore_->was_answered && load_piece());
}

// True if the next piece is needed. False at the end, or if the rest of the piece is loaded in another task.
bool KvMachine::load_piece() {
  Restore& restore = *restore_;
  if (!restore.piece || restore.piece->empty()) {
    end_restore(restore.piece ? finish_restore() : std::unexpected(std::move(restore.piece).error()));
    return false;
  }
  const Instant break_at = executor_ == nullptr ? Instant::max() : executor_->now() + longest_turn;
  while (restore.used < restore.piece->size()) {
    if (executor_ != nullptr && executor_->now() >= break_at) {
      executor_->post([this] { continue_restore(); });
      return false;
    }
    const std::size_t size = std::min(loaded_bytes, restore.piece->size() - restore.used);
    if (auto loaded = restore.loader.take(std::span(*restore.piece).subspan(restore.used, size)); !loaded) {
      end_restore(std::move(loaded));
      return false;
    }
    restore.used += size;
  }
  return true;
}

Result<void> KvMachine::finish_restore() {
  if (auto complete = restore_->loader.end(); !complete) return complete;
  if (store_.index() > restore_->index) {
    return fail(ErrorCode::corrupt, fmt::format("the snapshot contains the state at entry {}, not at {}",
                                                store_.index().value(), restore_->index.value()));
  }
  applied_ = restore_->index;
  is_whole_ = true;
  if (observer_ != nullptr) observer_->state_replaced();
  return {};
}

// The completion may call `apply` or `restore` immediately.
void KvMachine::end_restore(Result<void> result) {
  const std::unique_ptr<Restore> ended = std::exchange(restore_, nullptr);
  ended->source.reset();
  ended->done(std::move(result));
}

}  // namespace keelkv
