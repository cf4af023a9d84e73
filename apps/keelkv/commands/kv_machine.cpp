#include "keelkv/commands/kv_machine.hpp"

#include <algorithm>
#include <new>
#include <tuple>
#include <utility>

#include <fmt/format.h>

#include "keelkv/commands/command_table.hpp"
#include "keelkv/commands/cost.hpp"
#include "keelkv/commands/databases.hpp"
#include "keelkv/data/kv_store.hpp"
#include "keelkv/data/undo_log.hpp"
#include "keelkv/resp/command_bytes.hpp"
#include "keelkv/resp/resp_writer.hpp"

namespace keelkv {

namespace {

// Limit for one EXEC, without its last command: about a third of a second. It must never change, because all nodes must
// refuse the same transactions.
constexpr std::uint64_t max_transaction_steps = 1u << 24;
constexpr std::string_view too_much_work = "ERR not executed: the transaction takes too much work; split it";
constexpr std::string_view transaction_too_much_work =
    "EXECABORT Transaction discarded because of: its commands would take too much work together; split it";
constexpr std::string_view transaction_out_of_memory =
    "EXECABORT Transaction discarded because of: OOM command not allowed when used memory > 'maxmemory'.";

constexpr std::size_t kept_specs = 1u << 12;  // a larger buffer is freed when the next entry arrives

// Null unless replicas may apply this command of the entry.
const CommandSpec* applicable(const DecodedEntry& entry, std::size_t i) {
  using Kind = DecodedEntry::Kind;
  const Args args = entry.command(i);
  const CommandSpec* spec = CommandTable::get().find_in(args);
  if (spec == nullptr && entry.kind() == Kind::command && args[0] == announcement_command().name)
    spec = &announcement_command();
  if (spec == nullptr || !spec->takes(args.size())) return nullptr;
  if (entry.kind() == Kind::pipeline && spec->is_script()) return nullptr;
  return (entry.kind() == Kind::transaction ? spec->fits_transaction() : spec->is_write()) ? spec : nullptr;
}

// Whether the entry runs on the stack of ScriptBreaks. A payload of a few megabytes can take a second to unpack.
bool takes_breaks(const DecodedEntry& entry) {
  if (entry.script_terms()) return true;
  if (entry.kind() == DecodedEntry::Kind::pipeline) return false;
  for (std::size_t i = 0; i < entry.size(); ++i) {
    if (equal_ignoring_case(entry.command(i)[0].substr(0, 7), "restore")) return true;
  }
  return false;
}

}  // namespace

void KvMachine::apply(std::span<Command> commands, Index up_to, Completion<Replies> done) {
  batch_ = {.commands = commands, .up_to = up_to, .done = std::move(done), .replies = Replies(commands.size())};
  if (!commands.empty()) known_version_ = std::max(known_version_, commands.back().version);
  apply_batch();
}

void KvMachine::apply_batch() {
  if (executor_ != nullptr)
    batch_.break_at = executor_->now() + (is_inside_script() ? turn_of_long_script : longest_turn);
  batch_.resumes_entry = is_inside_entry();
  is_inside_script() ? breaks_.resume(batch_.break_at) : apply_entries();
  if (!batch_.result) return end_batch();
  if (is_inside_script() && on_script_break_) on_script_break_();
  if (is_inside_entry()) return take_break();
  if (batch_.resumes_entry) {
    for (Task& task : std::exchange(after_entry_, {}))
      task();
  }
  if (batch_.resumes_entry || batch_.next < batch_.commands.size()) return take_break();
  applied_ = std::max(applied_, batch_.up_to);
  end_batch();
}

// Returns at an error, when a break is due, and after an entry that has had one, because others have waited for its
// end. Changing stacks takes as long as a short script, so it happens once, at the first script.
void KvMachine::apply_entries() {
  const auto commands = batch_.commands;
  for (std::size_t& i = batch_.next; i < commands.size();) {
    if (i == batch_.decoded) {
      batch_.decoded = std::min(i + decoded_ahead, commands.size());
      decode(commands.subspan(i, batch_.decoded - i));
    }
    const Decoded& decoded = decoded_[i % decoded_ahead];
    if (executor_ != nullptr && decoded.result && takes_breaks(decoded.entry)) {
      if (!breaks_.is_running()) return breaks_.run(*executor_, batch_.break_at, [this] { apply_entries(); });
      before_entry_ = totals();
    }
    if (executor_ != nullptr && executor_->now() >= batch_.break_at) return;
    applied_ = std::max(applied_, commands[i].index.previous());
    if (auto applied = apply_one(commands[i], decoded, batch_.replies[i]); !applied) {
      batch_.result = std::move(applied);
      return;
    }
    if (is_inside_entry()) return;
    applied_ = std::max(applied_, commands[i++].index);
    ++commands_applied_;
    if (batch_.resumes_entry) return;
  }
}

void KvMachine::take_break() {
  executor_->post([this] { apply_batch(); });
}

// The completion may call `apply` with the next batch immediately.
void KvMachine::end_batch() {
  free_cleared_keys();
  pipeline_ = {};
  Batch ended = std::exchange(batch_, {});
  if (!ended.result) return ended.done(std::unexpected(std::move(ended.result).error()));
  ended.done(std::move(ended.replies));
}

bool KvMachine::frees_space(ByteView command) const {
  DecodedEntry entry;
  if (!entry.decode(command) || entry.size() == 0) return false;
  for (std::size_t i = 0; i < entry.size(); ++i) {
    const CommandSpec* const spec = CommandTable::get().find_in(entry.command(i));
    if (spec == nullptr || !spec->frees_space()) return false;
  }
  return true;
}

std::uint32_t KvMachine::machine_version() const {
  if (!can_run_scripts()) return first_version_with_scripts - 1;
  return std::max(first_version_with_long_scripts,
                  (*std::ranges::max_element(CommandTable::get().all(), {}, &CommandSpec::since))->since);
}

std::uint32_t KvMachine::version_needed_for(ByteView command) const {
  if (!submitted_.decode(command)) return machine_version() + 1;
  const auto& terms = submitted_.script_terms();
  const bool has_large_heap = terms && terms->max_heap_bytes > ScriptTerms().max_heap_bytes;
  std::uint32_t needed = has_large_heap ? first_version_with_long_scripts : 1;
  if (submitted_.names_database()) needed = std::max(needed, first_version_with_databases);
  for (std::size_t i = 0; i < submitted_.size(); ++i) {
    const CommandSpec* const spec = applicable(submitted_, i);
    needed = std::max(needed, spec == nullptr ? machine_version() + 1 : version_for(*spec, submitted_.command(i)));
  }
  return needed;
}

// Frees the keys that FLUSHALL or a restore has cleared, in steps if there is an executor.
void KvMachine::free_cleared_keys() {
  for (auto& cleared : store_.take_cleared_keys()) {
    if (executor_ != nullptr) free_in_steps(std::move(cleared), *executor_);
  }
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
    const std::size_t likely_key = entry.script_terms() ? 3 : 1;
    if (args.size() <= likely_key) continue;
    hashes[hashed++] = table_hash(args[likely_key]);
    if (entry.script_terms()) store_.prefetch_removal(args[likely_key]);
  }
  const KvStore::Selection likely(store_, decoded_.front().entry.database());
  store_.prefetch(std::span(hashes).first(hashed));
}

// Runs one request, and appends its reply if a client waits for it and it fits.
template <class Run>
Result<void> KvMachine::run_for_client(const Command& command, Reply& reply, Run run_it) {
  auto* const target = static_cast<ReplyTarget*>(command.context.get());
  const std::size_t before = reply.size();
  RespWriter writer(reply, target == nullptr ? RespVersion::resp3 : target->version(),
                    target == nullptr ? 0 : before + target->free_bytes());
  try {
    run_it(writer);
  } catch (const std::bad_alloc&) {
    return out_of_memory(command.index, "no more can be allocated");
  }
  if (store_.memory() > available_memory_) {
    return out_of_memory(command.index,
                         fmt::format("this node stops at {}, before the kernel kills it", available_memory_));
  }
  if (target != nullptr) {
    if (writer.overflowed()) writer.start_over();
    target->made(reply.size() - before);
  }
  if (store_.outbox().is_used()) empty_outbox(target);
  return {};
}

Result<void> KvMachine::apply_one(const Command& command, const Decoded& decoded, Reply& reply) {
  if (!decoded.result) {
    const Error& error = decoded.result.error();
    return fail(error.code, fmt::format("entry {}: {}; this node applies no further entries", command.index.value(),
                                        error.message));
  }
  const DecodedEntry& entry = decoded.entry;
  if (auto resolved = resolve(command.index, entry); !resolved) return resolved;
  store_.use_rules_of_0_1(has_rules_of_0_1(command.envelope));
  store_.use_version(command.version);
  const KvStore::Selection selection(store_, entry.database());
  if (entry.kind() == DecodedEntry::Kind::pipeline) return apply_pipeline(command, entry, reply);
  store_.begin(command.index, command.time().time_since_epoch().count());
  return run_for_client(command, reply, [&](RespWriter& writer) { run(command, entry, writer); });
}

// Returns early if the pipeline has taken a whole turn by itself, and continues at the next call. Its writes are cheap
// unless they free large values, so the clock is seldom read otherwise.
Result<void> KvMachine::apply_pipeline(const Command& command, const DecodedEntry& entry, Reply& reply) {
  for (std::size_t& i = pipeline_.next;;) {
    if (i % decoded_ahead == 0) prefetch_keys(entry, i);
    const std::uint64_t memory_before = store_.memory();
    if (i == 0) {
      before_entry_ = totals();
      store_.begin(command.index, command.time().time_since_epoch().count());
    } else {
      store_.begin_next_write();
      ++further_writes_;
    }
    const std::size_t before = reply.size();
    const auto run_write = [&](RespWriter& writer) { write(*specs_[i], entry.command(i), entry.max_memory(), writer); };
    if (auto ran = run_for_client(command, reply, run_write); !ran) return ran;
    if (reply.size() == before) {
      pipeline_.has_overflowed = true;
    } else if (reply[before] == '-') {
      ++pipeline_.errors;
    }
    if (++i == entry.size()) break;
    const bool may_be_late = i % decoded_ahead == 0 || store_.memory() < memory_before;
    if (may_be_late && executor_ != nullptr && executor_->now() >= batch_.break_at + longest_turn) return {};
  }
  end_pipeline(static_cast<ReplyTarget*>(command.context.get()), reply);
  return {};
}

void KvMachine::prefetch_keys(const DecodedEntry& pipeline, std::size_t first) const {
  std::array<std::uint64_t, decoded_ahead> hashes;
  std::size_t hashed = 0;
  for (std::size_t i = first; i < std::min(pipeline.size(), first + decoded_ahead); ++i) {
    if (const Args args = pipeline.command(i); args.size() > 1) hashes[hashed++] = table_hash(args[1]);
  }
  store_.prefetch(std::span(hashes).first(hashed));
}

void KvMachine::end_pipeline(ReplyTarget* target, Reply& reply) {
  const Pipeline ended = std::exchange(pipeline_, {});
  if (target == nullptr) return;
  if (ended.has_overflowed) target->taken(std::exchange(reply, {}).size());
  reply.push_back(static_cast<char>(ended.errors));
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
  KvView view(store_, store_.now(), ~applied_.value());
  const ScriptTerms terms = entry.script_terms().value_or(ScriptTerms());
  ScriptContext context{.store = store_,
                        .view = view,
                        .terms = terms,
                        .breaks = breaks_,
                        .max_memory = entry.max_memory(),
                        .version = command.version,
                        .log = command.context != nullptr && script_log_ ? &script_log_ : nullptr,
                        .is_transaction = is_transaction};
  if (is_transaction && !begin_transaction(entry, reply)) return;
  std::ranges::any_of(specs_, &CommandSpec::is_script) ? run_scripts(entry, context, reply)
                                                       : run_transaction(entry, context, reply);
}

// A limit undoes a whole transaction, because libraries that send many scripts in one ignore their single errors.
void KvMachine::run_scripts(const DecodedEntry& entry, ScriptContext& context, RespWriter& reply) {
  UndoLog changes(store_, [this] { breaks_.offer_inside_change(); });
  context.changes = &changes;
  context.is_transaction ? run_transaction_with_scripts(entry, context, reply)
                         : std::get<ScriptHandler>(specs_[0]->handler)(context, entry.command(0), reply);
  context.changes = nullptr;
  count_script_work(context.steps);
  if (context.limit_error.empty()) return changes.keep();
  changes.undo();
  reply.start_over();
  if (!context.is_transaction || context.limit_error == transaction_lacks_script)
    return reply.error(context.limit_error);
  const std::string_view why = context.limit_error;
  reply.error(
      fmt::format("EXECABORT Transaction discarded because of: {}", why.substr(why.starts_with("ERR ") ? 4 : 0)));
}

// Regular snapshots go by the size of the log, which accounts for light scripts only. Saving a byte takes less than a
// step, so these snapshots cost less than the scripts do.
void KvMachine::count_script_work(std::uint64_t steps) {
  constexpr std::uint64_t of_light_entry = 1u << 12;
  script_steps_ += steps - std::min(steps, of_light_entry);
  if (script_steps_ < std::max(steps_between_snapshots_, store_.memory()) || !on_long_replay_) return;
  script_steps_ = 0;
  on_long_replay_();
}

// False if the transaction is not executed, and has its reply.
bool KvMachine::begin_transaction(const DecodedEntry& entry, RespWriter& reply) {
  for (const WatchedKey& watched : entry.watched()) {
    const KvStore::Selection selection(store_, watched.database);
    if (store_.changed_since(watched.key, watched.unchanged_since)) return reply.null_array(), false;
  }
  const auto wrong = store_.uses_rules_of_0_1() ? "" : transaction_limit_error(entry);
  wrong.empty() ? reply.array(specs_.size()) : reply.error(wrong);
  return wrong.empty();
}

void KvMachine::run_transaction(const DecodedEntry& entry, ScriptContext& context, RespWriter& reply) {
  KvView view(store_, store_.now(), applied_.value(), GlobSteps::for_transaction());
  for (std::size_t i = 0; i < specs_.size(); ++i) {
    // The transaction can still exceed the limit here, if its earlier commands have enlarged the values that later ones
    // read.
    if (!store_.uses_rules_of_0_1() && context.steps > max_transaction_steps) {
      reply.error(too_much_work);
      continue;
    }
    context.steps += steps_of(*specs_[i], entry.command(i), store_);
    run_in_transaction(*specs_[i], entry.command(i), context, view, reply);
  }
}

void KvMachine::run_transaction_with_scripts(const DecodedEntry& entry, ScriptContext& context, RespWriter& reply) {
  KvView view(store_, store_.now(), applied_.value(), GlobSteps::for_transaction());
  for (std::size_t i = 0; i < specs_.size() && context.limit_error.empty(); ++i) {
    breaks_.offer();
    const CommandSpec& spec = *specs_[i];
    const bool is_plain_write = spec.is_write() && !spec.is_script();
    context.steps += steps_of(spec, entry.command(i), store_) +
                     (is_plain_write ? steps_to_record(spec, entry.command(i), store_) : 0);
    context.written_bytes += is_plain_write ? bytes_to_record(spec, entry.command(i), store_) : 0;
    if (context.steps > context.max_entry_steps()) {
      context.limit_error = entry_steps_error(context);
    } else if (context.written_bytes > context.max_written_bytes()) {
      context.limit_error = entry_writes_error(context);
    } else if (is_plain_write && !make_room(spec, entry.command(i), context.max_memory)) {
      context.limit_error = errors::out_of_memory;
    } else {
      run_in_transaction(spec, entry.command(i), context, view, reply);
      std::ignore = context.changes->take_steps();  // `steps_of` has counted the most that a plain write can take
      if (const auto why = store_.outbox().refusal(); !why.empty()) context.limit_error = fmt::format("ERR {}", why);
    }
  }
}

// The error if the transaction would exceed a limit, as far as that is known before it begins. Then none of it is
// executed.
std::string_view KvMachine::transaction_limit_error(const DecodedEntry& entry) {
  std::uint64_t steps = 0;
  std::uint64_t growth = 0;
  TransactionSteps predicted(specs_);
  const KvStore::Selection selection(store_, entry.database());
  for (std::size_t i = 0; i < specs_.size(); ++i) {
    if (steps > max_transaction_steps) return transaction_too_much_work;
    steps += predicted.of_next(*specs_[i], entry.command(i), store_);
    if (specs_[i]->is_write()) growth += growth_of(*specs_[i], entry.command(i), store_);
    if (specs_[i]->is_select())
      store_.select(parse_database(entry.command(i)[1], store_.databases()).value_or(store_.selected()));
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
  if (spec.is_select()) return (void)select_database(store_, args, reply);
  if (reply.overflowed()) return;
  if (spec.is_unwatch()) return reply.ok();
  if (spec.is_time()) return reply_time(store_.now(), store_.entries_at_this_time(), reply);
  if (const auto* plain = std::get_if<PlainHandler>(&spec.handler)) return (*plain)(args, reply);
  std::get<ReadHandler>(spec.handler)(view, args, reply);
}

// Expired keys are removed first to free memory. The command's own keys may be among them, so the check is repeated.
bool KvMachine::make_room(const CommandSpec& spec, Args args, std::uint64_t max_memory) {
  while (!fits_memory(growth_of(spec, args, store_), store_, max_memory)) {
    if (!store_.remove_more_expired()) return false;
  }
  return true;
}

void KvMachine::write(const CommandSpec& spec, Args args, std::uint64_t max_memory, RespWriter& reply) {
  if (!make_room(spec, args, max_memory)) return reply.error(errors::out_of_memory);
  std::get<WriteHandler>(spec.handler)(store_, args, reply);
}

}  // namespace keelkv
