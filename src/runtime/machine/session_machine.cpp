// Passes batches on to the inner machine, without the commands that the table of sessions can answer, and puts the
// table in front of the inner machine's snapshots.
#include "runtime/machine/session_machine.hpp"

#include <algorithm>
#include <exception>
#include <optional>
#include <ranges>
#include <stdexcept>
#include <string>
#include <utility>

#include "core/base/try.hpp"
#include "core/raft/bytes.hpp"
#include "core/wire/checksum.hpp"
#include "runtime/machine/catching.hpp"
#include "runtime/machine/session_snapshot.hpp"
#include "runtime/machine/session_table.hpp"
#include "runtime/machine/stack.hpp"
#include "runtime/machine/stack_survey.hpp"
#include "runtime/port/snapshot_beginning.hpp"

namespace keel {
namespace {

using Bytes = std::vector<std::byte>;

// A snapshot begins with this head: u64 magic, u32 format, u64 size of the table, u64 checksum (XXH3-64) of the table.
// The table follows, and then the inner machine's snapshot.
constexpr std::uint64_t magic = 0x31534553'4c45454bULL;  // "KEELSES1"
constexpr std::uint64_t head_size = sessions_head_size;
constexpr std::uint64_t max_table_size = 4ull << 30;

// A durable machine commits what it gets as a whole, with the table. If a command rolls that transaction back, as
// SQLite's can, those before it run again. Without a limit, many such commands would take quadratic time.
constexpr std::size_t max_in_transaction = 256;

struct Head {
  SessionTable::Format format;
  std::uint64_t size;
  std::uint64_t checksum;
};

struct SavedTable {
  SessionTable::Format format;
  Bytes bytes;
};

struct SavedState {
  std::optional<SavedTable> table;
  std::unique_ptr<SnapshotSource> rest;
};

// The head is written last, so that the table is not copied.
Bytes save_with_head(const SessionTable& table, bool with_cache = true) {
  Bytes bytes(head_size);
  ByteWriter body(bytes);
  table.save(body, with_cache);
  Bytes head;
  ByteWriter out(head);
  out.put(magic);
  out.put(std::uint32_t{std::to_underlying(table.format())});
  out.put(std::uint64_t{bytes.size() - head_size});
  out.put(wire::checksum_of(ByteView(bytes).subspan(head_size)));
  std::ranges::copy(head, bytes.begin());
  return bytes;
}

std::optional<Head> read_head(ByteView bytes) {
  ByteReader in(bytes);
  if (bytes.size() < head_size || in.take<std::uint64_t>() != magic) return std::nullopt;
  const auto format = in.take<std::uint32_t>();
  const Head head{static_cast<SessionTable::Format>(format), in.take<std::uint64_t>(), in.take<std::uint64_t>()};
  const bool is_known = format != 0 && format <= std::to_underlying(SessionTable::Format::cached_replies);
  return is_known && head.size <= max_table_size ? std::optional(head) : std::nullopt;
}

// Bytes that only begin like a table are the state machine's own. Damage is found by the snapshot's own checksums.
void read_table(const std::shared_ptr<SnapshotSource>& source, Completion<SavedState> done) {
  read_at_most(source, head_size, [source, done = std::move(done)](Result<Bytes> first) mutable {
    if (!first) return done(std::unexpected(std::move(first).error()));
    const std::optional<Head> head = read_head(*first);
    if (!head) return done(SavedState{std::nullopt, put_back(std::move(*first), source)});
    read_at_most(
        source, head->size,
        [source, head = *head, first = std::move(*first), done = std::move(done)](Result<Bytes> table) mutable {
          if (!table) return done(std::unexpected(std::move(table).error()));
          if (table->size() == head.size && wire::checksum_of(*table) == head.checksum)
            return done(SavedState{SavedTable{head.format, std::move(*table)}, remainder_of(source)});
          first.append_range(*table);
          done(SavedState{std::nullopt, put_back(std::move(first), source)});
        });
  });
}

}  // namespace

Bytes empty_sessions(const SessionLimits& limits) { return save_with_head(SessionTable(limits)); }

bool begins_with_sessions(ByteView snapshot) {
  const auto head = read_head(snapshot);
  if (!head) return false;
  const ByteView rest = snapshot.subspan(head_size);
  return head->size <= rest.size() && wire::checksum_of(rest.first(head->size)) == head->checksum;
}

Result<std::uint64_t> size_of_sessions(ByteView beginning) {
  const auto head = read_head(beginning);
  return head ? head_size + head->size : 0;
}

SessionMachine::SessionMachine(StateMachine& inner, const std::optional<SessionLimits>& limits)
    : ForwardingMachine(inner), table_(std::make_shared<SessionTable>(limits.value_or(SessionLimits()))) {
  if (!limits) table_->stop_assuming_use();
}

MachineTraits SessionMachine::machine_traits() {
  MachineTraits traits = ForwardingMachine::machine_traits();
  traits.parts.sessions = table_.get();
  return traits;
}

// A wrapper calls the DurableMachine itself, which then asks the table for its values.
void SessionMachine::find_store() {
  if (storing_ != Storing::unknown) return;
  const MachineTraits inside = inner().machine_traits();
  durable_ = describe_machine(inner(), inside).stores_values ? as_durable(inner(), inside) : nullptr;
  storing_ = Storing::directly;
  if (durable_ == nullptr) {
    durable_ = inner().durable_part();
    storing_ = durable_ == nullptr ? Storing::never : Storing::through_wrapper;
  }
  if (storing_ != Storing::never) table_->note_changes();
  if (storing_ == Storing::through_wrapper) durable_->session_table_ = table_;
}

Index SessionMachine::applied() {
  find_store();
  MachineTraits inside = inner().machine_traits();
  const StackSurvey survey(inside);
  passed_ = inner().applied();
  const auto fits = check_use(describe_machine(inner(), inside), MachineUse::inside_sessions);
  if (!fits) throw std::logic_error(fits.error().message);
  if (passed_ == Index(0)) return passed_;
  if (durable_ == nullptr && table_->is_in_use()) throw std::logic_error(lost_sessions_error().message);
  if (durable_ == nullptr) return passed_;
  const auto values = durable_->stored_values();
  auto loaded = values ? check_unclaimed(*values, true) : std::unexpected(values.error());
  if (loaded) loaded = table_->load(*values);
  if (!loaded) throw std::runtime_error(loaded.error().message);  // the node does not start
  table_->loaded_at(passed_);
  return passed_;
}

void SessionMachine::apply(std::span<Command> commands, Index up_to, Completion<Replies> done) {
  find_store();
  const auto is_of_session = [](const Command& each) {
    return each.kind == EntryKind::session || each.envelope.session != 0;
  };
  if (!table_->is_in_use() && std::ranges::none_of(commands, is_of_session)) {
    table_->pass_by(commands);
    return inner().apply(commands, up_to, std::move(done));
  }
  commands_ = commands;
  up_to_ = up_to;
  done_ = std::move(done);
  replies_.assign(commands.size(), {});
  next_ = 0;
  passed_ = Index(0);
  resume();
}

// Many machines answer before `apply` returns. Then the next commands follow here and not in the completion, which
// would need more stack for each part of the batch.
void SessionMachine::resume() {
  do {
    collect();
    // A durable machine must also store what the table has answered by itself.
    const bool is_stored = passed_ == up_to_ || (durable_ == nullptr && !commands_.empty());
    if (collected_.empty() && is_stored) return std::exchange(done_, nullptr)(std::move(replies_));
    was_answered_ = false;
    is_asking_ = true;
    apply_collected();
    is_asking_ = false;
  } while (was_answered_);
}

// Takes the next commands, up to one that depends on a reply to those before it.
void SessionMachine::collect() {
  places_.clear();
  for (; next_ < commands_.size() && !table_->must_wait(commands_[next_]); ++next_) {
    if (durable_ != nullptr && places_.size() == max_in_transaction) break;
    if (auto reply = table_->answer(commands_[next_])) {
      replies_[next_] = std::move(*reply);
    } else {
      places_.push_back(next_);
    }
  }
  copies_.clear();
  collected_ = commands_.subspan(places_.empty() ? 0 : places_.front(), places_.size());
  if (places_.empty() || places_.back() - places_.front() < places_.size()) return;
  for (const std::size_t place : places_)
    copies_.push_back(commands_[place]);
  collected_ = copies_;
}

void SessionMachine::apply_collected() {
  passed_ = next_ == commands_.size() ? up_to_ : commands_[next_ - 1].index;
  const auto taken = [this, self = weak_from_this().lock()](Result<Replies> replies) { take(std::move(replies)); };
  has_kept_ = false;
  try {
    if (storing_ != Storing::directly) return inner().apply(collected_, passed_, taken);
    const auto finish = [this, self = weak_from_this().lock()](Replies& replies) {
      return keep(replies) ? table_->take_changes(passed_) : DurableMachine::Values();
    };
    durable_->apply_and_store(collected_, passed_, finish, taken);
  } catch (...) {
    take(machine_threw());
  }
}

// Records the replies in the table of sessions. Returns false unless there is one reply for each command.
bool SessionMachine::keep(Replies& replies) {
  if (replies.size() != collected_.size()) return false;
  for (std::size_t i = 0; i < replies.size(); ++i)
    table_->keep(collected_[i], replies[i]);
  return has_kept_ = true;
}

void SessionMachine::take(Result<Replies> replies) {
  if (!done_) return;  // the batch has already failed
  if (is_stopped_) replies = fail(ErrorCode::stopping, "the node has stopped");
  if (replies && storing_ == Storing::through_wrapper) {
    const auto differs = [this](const auto& each) { return table_->differs_from_store(get<0>(each), get<1>(each)); };
    if (std::ranges::any_of(std::views::zip(collected_, *replies), differs))
      replies = std::unexpected(wrapped_store_error());
  }
  if (replies && (has_kept_ ? replies->size() != collected_.size() : !keep(*replies))) {
    replies = fail(ErrorCode::failed, "the state machine returned " + std::to_string(replies->size()) + " replies to " +
                                          std::to_string(collected_.size()) + " commands");
  }
  if (!replies) return std::exchange(done_, nullptr)(std::move(replies));
  for (std::size_t i = 0; i < places_.size(); ++i)
    replies_[places_[i]] = std::move((*replies)[i]);
  was_answered_ = is_asking_;
  if (!is_asking_) resume();
}

Result<std::unique_ptr<SnapshotSource>> SessionMachine::snapshot() {
  const bool with_cache = table_->begin_save();
  if (table_->is_ahead_of(passed_))
    return fail(ErrorCode::overloaded, "the state machine has yet to apply the commands that a crash has interrupted");
  KEEL_ASSIGN(auto state, inner().snapshot());
  if (!table_->is_in_use()) return state;
  return prepend(save_with_head(*table_, with_cache), std::move(state));
}

std::optional<StateDigest> SessionMachine::quick_digest() const {
  std::optional<StateDigest> digest = inner().quick_digest();
  if (digest) digest->value += table_->digest();
  return digest;
}

void SessionMachine::compute_digest(Completion<StateDigest> done) {
  inner().compute_digest([table = table_->digest(), done = std::move(done)](Result<StateDigest> digest) mutable {
    if (digest) digest->value += table;
    done(std::move(digest));
  });
}

void SessionMachine::use_format_level(std::uint32_t level) {
  table_->use_format_level(level);
  inner().use_format_level(level);
}

void SessionMachine::use_node_executor(Executor* executor) {
  is_stopped_ = executor == nullptr;
  inner().use_node_executor(executor);
}

void SessionMachine::restore(std::unique_ptr<SnapshotSource> source, Index index, Completion<void> done) {
  find_store();
  read_table(std::move(source), [this, self = weak_from_this().lock(), index,
                                 done = std::move(done)](Result<SavedState> saved) mutable {
    if (is_stopped_) return;
    if (!saved) return done(std::unexpected(std::move(saved).error()));
    table_->load_none();
    if (auto loaded = saved->table ? table_->load(saved->table->bytes, saved->table->format) : Result<void>(); !loaded)
      return done(std::move(loaded));
    table_->loaded_at(index);
    if (storing_ != Storing::directly) return inner().restore(std::move(saved->rest), index, std::move(done));
    durable_->restore_and_store(std::move(saved->rest), index, table_->all_values(), std::move(done));
  });
}

}  // namespace keel
