// Passes batches on to the inner machine, without the commands that the table of sessions can answer, and puts the
// table in front of the inner machine's snapshots.
#include "keel/port/session_machine.hpp"

#include <algorithm>
#include <exception>
#include <optional>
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
#include "runtime/machine/timer_format.hpp"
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

Result<Head> read_head(ByteView bytes) {
  ByteReader in(bytes);
  if (in.take<std::uint64_t>() != magic) {
    return fail(ErrorCode::corrupt,
                "the snapshot has no table of sessions: it was saved without a SessionMachine (`sessions`)");
  }
  if (bytes.size() < head_size) return fail(ErrorCode::corrupt, "the snapshot ends too early");
  const auto found = in.take<std::uint32_t>();
  if (found == 0 || found > std::to_underlying(SessionTable::Format::cached_replies)) {
    return fail(ErrorCode::wrong_version, "the snapshot's table of sessions has format " + std::to_string(found) +
                                              ", which this program cannot read");
  }
  const Head head{static_cast<SessionTable::Format>(found), in.take<std::uint64_t>(), in.take<std::uint64_t>()};
  if (head.size > max_table_size) return fail(ErrorCode::corrupt, "the snapshot's table of sessions is too large");
  return head;
}

void read_table(const std::shared_ptr<SnapshotSource>& source, Completion<SavedTable> done) {
  // A snapshot without sessions may be shorter than the head.
  read_at_most(source, head_size, [source, done = std::move(done)](Result<Bytes> bytes) mutable {
    const Result<Head> head = bytes ? read_head(*bytes) : std::unexpected(std::move(bytes).error());
    if (!head) return done(std::unexpected(head.error()));
    read_beginning(source, head->size, [head = *head, done = std::move(done)](Result<Bytes> table) mutable {
      if (!table) return done(std::unexpected(std::move(table).error()));
      if (wire::checksum_of(*table) != head.checksum)
        return done(fail(ErrorCode::corrupt, "the snapshot's table of sessions does not match its checksum"));
      done(SavedTable{head.format, std::move(*table)});
    });
  });
}

// Passes on the timers, which come first, and then looks for the table.
class WithSessions final : public SnapshotSource {
 public:
  WithSessions(std::unique_ptr<SnapshotSource> snapshot, Bytes table)
      : rest_(std::move(snapshot)), table_(std::move(table)) {}

  void read(std::size_t max_bytes, Completion<Bytes> done) override {
    if (table_.empty()) return rest_->read(max_bytes, std::move(done));
    if (timer_bytes_left_.value_or(0) == 0) return look_ahead(max_bytes, std::move(done));
    rest_->read(std::min<std::uint64_t>(max_bytes, timer_bytes_left_.value_or(0)),
                [this, done = std::move(done)](Result<Bytes> piece) mutable {
                  if (piece) timer_bytes_left_ = timer_bytes_left_.value_or(0) - piece->size();
                  done(std::move(piece));
                });
  }

 private:
  void look_ahead(std::size_t max_bytes, Completion<Bytes> done) {
    static_assert(head_size >= timers_head_size);
    read_at_most(rest_, head_size, [this, max_bytes, done = std::move(done)](Result<Bytes> head) mutable {
      const Result<void> seen = head ? take_head(std::move(*head)) : std::unexpected(std::move(head).error());
      seen ? read(max_bytes, std::move(done)) : done(std::unexpected(seen.error()));
    });
  }
  Result<void> take_head(Bytes head) {
    rest_ = put_back(head, std::move(rest_));
    if (!timer_bytes_left_) {
      KEEL_ASSIGN(timer_bytes_left_, size_of_timers(head));
      return {};
    }
    Bytes table = std::exchange(table_, {});
    if (ByteReader(head).take<std::uint64_t>() != magic) rest_ = prepend(std::move(table), std::move(rest_));
    return {};
  }

  std::shared_ptr<SnapshotSource> rest_;
  Bytes table_;                                    // empty once its place was reached
  std::optional<std::uint64_t> timer_bytes_left_;  // unknown before the first read
};

}  // namespace

std::unique_ptr<SnapshotSource> with_sessions(std::unique_ptr<SnapshotSource> snapshot, const SessionLimits& limits) {
  return std::make_unique<WithSessions>(std::move(snapshot), save_with_head(SessionTable(limits)));
}

bool begins_with_sessions(ByteView snapshot) {
  if (snapshot.size() < head_size) return false;
  const auto head = read_head(snapshot.first(head_size));
  const ByteView rest = snapshot.subspan(head_size);
  return head && head->size <= rest.size() && wire::checksum_of(rest.first(head->size)) == head->checksum;
}

Result<std::uint64_t> size_of_sessions(ByteView beginning) {
  KEEL_ASSIGN(const auto head, read_head(beginning));
  return head_size + head.size;
}

// No function of `inner` is called yet, because a machine that it wraps may be constructed later.
SessionMachine::SessionMachine(StateMachine& inner, SessionLimits limits)
    : ForwardingMachine(inner),
      durable_(dynamic_cast<DurableMachine*>(&inner)),
      table_(std::make_unique<SessionTable>(limits, durable_ != nullptr)) {}

SessionMachine::~SessionMachine() = default;

MachineTraits SessionMachine::machine_traits() {
  MachineTraits traits = ForwardingMachine::machine_traits();
  traits.parts.has_sessions_twice = std::exchange(traits.parts.has_sessions, true);
  return traits;
}

Index SessionMachine::applied() {
  StackSurvey::report({.has_sessions = true});
  MachineTraits inside = inner().machine_traits();
  const StackSurvey survey(inside);
  const Index applied = inner().applied();
  StackSurvey::report({.has_sessions_twice = inside.parts.has_sessions});
  const auto fits = check_use(describe_machine(inner(), inside), MachineUse::inside_sessions);
  if (!fits) throw std::logic_error(fits.error().message);
  if (applied == Index(0)) return applied;
  if (durable_ == nullptr) {
    throw std::logic_error(
        "after a restart this state machine has its state, but the table of sessions is lost: a SessionMachine needs "
        "one that keeps its state in memory, or a DurableMachine");
  }
  const auto values = durable_->stored_values();
  auto loaded = values ? check_unclaimed(*values, true) : std::unexpected(values.error());
  if (loaded) loaded = table_->load(*values);
  if (!loaded) throw std::runtime_error(loaded.error().message);  // the node does not start
  table_->loaded_at(applied);
  return applied;
}

void SessionMachine::apply(std::span<Command> commands, Index up_to, Completion<Replies> done) {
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
    const bool is_stored = durable_ == nullptr || passed_ == up_to_;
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
  const auto taken = [this](Result<Replies> replies) { take(std::move(replies)); };
  try {
    if (durable_ == nullptr) return inner().apply(collected_, passed_, taken);
    durable_->apply_and_store(
        collected_, passed_,
        [this](Replies& replies) { return keep(replies) ? table_->take_changes() : DurableMachine::Values(); }, taken);
  } catch (...) {
    take(machine_threw());
  }
}

// Records the replies in the table of sessions. Returns false unless there is one reply for each command.
bool SessionMachine::keep(Replies& replies) {
  if (replies.size() != collected_.size()) return false;
  for (std::size_t i = 0; i < replies.size(); ++i)
    table_->keep(collected_[i], replies[i]);
  return true;
}

void SessionMachine::take(Result<Replies> replies) {
  if (!done_) return;  // the batch has already failed
  if (replies && (durable_ == nullptr ? !keep(*replies) : replies->size() != collected_.size())) {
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
  const bool with_cache = !std::exchange(omits_replies_, false);
  KEEL_ASSIGN(auto state, inner().snapshot());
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

std::string SessionMachine::session_terms() const { return table_->terms(); }

const PassedOver* SessionMachine::commands_passed_over() const { return &table_->passed_over(); }

void SessionMachine::restore(std::unique_ptr<SnapshotSource> source, Index index, Completion<void> done) {
  const std::shared_ptr<SnapshotSource> all = std::move(source);
  read_table(all, [this, all, index, done = std::move(done)](Result<SavedTable> table) mutable {
    auto loaded = table ? table_->load(table->bytes, table->format) : std::unexpected(std::move(table).error());
    if (!loaded) return done(std::move(loaded));
    table_->loaded_at(index);
    auto rest = remainder_of(all);
    if (durable_ == nullptr) return inner().restore(std::move(rest), index, std::move(done));
    durable_->restore_and_store(std::move(rest), index, table_->all_values(), std::move(done));
  });
}

}  // namespace keel
