// The rules of the table of sessions. How the table is stored is in session_format.cpp.
#include "runtime/machine/session_table.hpp"

#include <algorithm>
#include <ranges>
#include <utility>

#include "core/base/assert.hpp"
#include "keel/raft/random.hpp"
#include "runtime/machine/stack.hpp"

namespace keel {
namespace {

// The last byte of each reply to a command with a session.
enum class Verdict : char { applied = 1, expired, answered, invalid, reply_lost };

// A snapshot with a larger table might not load.
constexpr std::uint64_t most_cached_bytes = 1u << 30;

Reply reply_of(Verdict verdict, Reply reply = {}) {
  reply.push_back(static_cast<char>(verdict));
  return reply;
}

std::uint64_t block_of(Index index) { return index.value() / entries_per_session_block; }

// Sessions that are opened at the same time differ by their index. The time keeps apart those of clusters with the same
// indexes. Level 1 has only 20 bits of the index, because 0.2 must come to the same id.
std::uint64_t new_id(const Command& command) {
  const auto time = static_cast<std::uint64_t>(command.time().time_since_epoch().count());
  if (command.format_level < format_with_directories) return time << 20 | (command.index.value() & 0xfffff);
  return Random(time).next() + command.index.value();
}

}  // namespace

Result<Reply> session_reply(Reply reply) {
  const Verdict verdict = reply.empty() ? Verdict() : static_cast<Verdict>(reply.back());
  switch (verdict) {
    case Verdict::applied: reply.pop_back(); return reply;
    case Verdict::expired:
      return fail(ErrorCode::session_expired,
                  "the session is not open: it was closed, or not used for too long; open another one");
    case Verdict::answered:
      return fail(ErrorCode::exists,
                  "this command was applied earlier or given up, and is not applied now; its reply is not kept");
    case Verdict::invalid:
      return fail(ErrorCode::invalid, "invalid sequence of a session's command: make it with session_sequence");
    case Verdict::reply_lost:
      return fail(ErrorCode::reply_lost,
                  "the command was applied, but its first answer was lost, and its reply is no longer kept "
                  "(after a crash, or above `SessionLimits::reply_bytes`): do not submit it again");
  }
  return std::unexpected(no_sessions_error());
}

// Most commands belong to the session that was used last.
SessionTable::Sessions::iterator SessionTable::find(std::uint64_t id) {
  if (!sessions_.empty() && sessions_.back().id == id) return std::prev(sessions_.end());
  const auto found = by_id_.find(id);
  return found == by_id_.end() ? sessions_.end() : found->second;
}

bool SessionTable::begins_block(const Command& command) const {
  return command.format_level < format_with_cached_replies && !caches_replies() && block_of(command.index) != block_;
}

bool SessionTable::must_wait(const Command& command) {
  if (outstanding_ == 0) return false;
  if (begins_block(command)) return true;
  const auto session = find(command.envelope.session);
  const std::uint64_t number = SessionSequence(command.envelope.sequence).number();
  return session != sessions_.end() && session->numbers.is_in_window(number) && session->numbers.contains(number) &&
         session->replies.find(number) == nullptr;
}

void SessionTable::stop_assuming_use() {
  Use assumed = Use::assumed;
  use_.compare_exchange_strong(assumed, Use::unused);
}

// From level 5 on, replicas may differ in their options, so only the contents say whether a table is in use.
void SessionTable::use_format_level(std::uint32_t level) {
  if (level < format_with_default_sessions || caches_replies() || !is_in_use()) return;
  if (sessions_.empty() && !replicated_.contains_any()) use_ = Use::unused;
}

// What an unused table has noted depends on the replica's restarts and options, so it begins anew.
void SessionTable::take_into_use(std::uint32_t format_level) {
  const bool was_unused = use_.exchange(Use::used) == Use::unused;
  is_head_changed_ = true;
  if (format_level < format_with_cached_replies) return;
  format_ = Format::cached_replies;
  block_ = 0;
  if (!was_unused) return;
  limits_ = own_limits_;
  replicated_.clear();
  replicated_.forget(Index(1));
}

void SessionTable::begin_replicating_at(const Command& command) {
  if (is_replicating_ || command.format_level < format_with_directories || command.index <= Index(1)) return;
  is_replicating_ = true;
  replicated_.forget(command.index.previous());
}

// A replica that replays the log without the option `sessions` must come to the same table as those that had it.
void SessionTable::pass_by(std::span<const Command> commands) {
  for (auto each = commands.begin(); each != commands.end() && !is_replicating_; ++each)
    begin_replicating_at(*each);
}

// The table has this command already.
std::optional<Reply> SessionTable::answer_again(const Command& command) {
  if (command.kind == EntryKind::session || passed_over_.contains(command.index)) return Reply();
  foreign_until_ = command.index;  // no caller waits for the reply
  return std::nullopt;
}

std::optional<Reply> SessionTable::answer(const Command& command) {
  if (command.index <= loaded_until_) return answer_again(command);
  answered_until_ = command.index;
  use_format_level(command.format_level);
  begin_replicating_at(command);
  std::optional<Reply> reply = find_answer(command);
  if (!reply || command.kind == EntryKind::session) return reply;
  passed_over_.add(command.index);
  if (is_replicating_) replicated_.add(command.index);
  return reply;
}

void SessionTable::loaded_at(Index index) {
  passed_over_.assign(replicated_);
  if (!is_replicating_ && is_in_use()) passed_over_.forget(index);
}

// Only the entries of sessions change the format, because a timer that does not fire reaches only some replicas' tables.
std::optional<Reply> SessionTable::find_answer(const Command& command) {
  if (begins_block(command)) begin_block(block_of(command.index));
  const std::uint64_t id = command.envelope.session;
  if (id == 0 && command.kind != EntryKind::session) return std::nullopt;
  const bool is_level_five = command.format_level >= format_with_cached_replies;
  if (!is_level_five && !is_in_use() && command.kind != EntryKind::session) {  // a program's own kind of session
    foreign_until_ = command.index;
    return std::nullopt;
  }
  if (use_ != Use::used || (is_level_five && !caches_replies())) take_into_use(command.format_level);
  if (id == 0 && command.format_level >= format_with_directories) adopt(command.bytes);
  drop_idle(command.time());
  if (id == 0) return open(command);
  const auto session = find(id);
  if (command.kind == EntryKind::session) {
    if (session != sessions_.end()) drop(session);
    return reply_of(Verdict::applied);
  }
  if (session == sessions_.end()) return reply_of(Verdict::expired);
  session->used = command.time();
  session->turn = ++turns_;
  sessions_.splice(sessions_.end(), sessions_, session);
  note_change(*session);
  return answer_in(*session, SessionSequence(command.envelope.sequence));
}

Reply SessionTable::open(const Command& command) {
  while (sessions_.size() >= limits_.sessions && !sessions_.empty())
    drop(sessions_.begin());
  std::uint64_t id = new_id(command);
  while (id == 0 || by_id_.contains(id))
    ++id;
  by_id_[id] = sessions_.insert(sessions_.end(), {.id = id, .used = command.time(), .turn = ++turns_});
  note_change(sessions_.back());
  return reply_of(Verdict::applied, std::to_string(id));
}

template <class Change>
void SessionTable::change_replies(Session& session, Change change) {
  reply_bytes_ -= session.replies.bytes();
  change(session.replies);
  reply_bytes_ += session.replies.bytes();
  note_change(session);
}

// The table takes numbers in any order. The leader keeps the order, by what it appends: see AppendOrder.
std::optional<Reply> SessionTable::answer_in(Session& session, SessionSequence sequence) {
  if (!sequence.is_valid()) return reply_of(Verdict::invalid);
  if (sequence.floor() > session.numbers.floor()) {
    session.numbers.raise_floor(sequence.floor());
    change_replies(session, [&](KeptReplies& replies) { replies.forget_before(sequence.floor()); });
  }
  if (sequence.number() < session.numbers.floor()) return reply_of(Verdict::answered);
  if (!session.numbers.contains(sequence.number())) {
    session.numbers.add(sequence.number());
    ++outstanding_;
    return std::nullopt;
  }
  if (const Reply* const kept = session.replies.find(sequence.number())) return *kept;
  return reply_of(sequence.is_ordered() ? Verdict::reply_lost : Verdict::answered);  // 0.6 does not know that error
}

void SessionTable::keep(const Command& command, Reply& reply) {
  if (command.envelope.session == 0 || command.index <= foreign_until_) return;
  KEEL_ASSERT(outstanding_ > 0, "each reply belongs to a command that `answer` has let through");
  --outstanding_;
  reply.push_back(static_cast<char>(Verdict::applied));
  remember(command, reply);
}

void SessionTable::keep_from_store(std::span<const Command> commands, const Replies& replies) {
  if (caches_replies()) return;
  for (const auto& [command, reply] : std::views::zip(commands, replies)) {
    if (command.envelope.session != 0 && command.index > foreign_until_)
      remember(command, reply_of(Verdict::applied, reply));
  }
}

bool SessionTable::differs_from_store(const Command& command, std::string_view reply) {
  if (caches_replies() || command.envelope.session == 0 || command.index <= foreign_until_) return false;
  const auto session = find(command.envelope.session);
  const std::uint64_t number = SessionSequence(command.envelope.sequence).number();
  if (session == sessions_.end() || number < session->numbers.floor()) return false;
  const Reply* const kept = session->replies.find(number);
  return kept == nullptr || std::string_view(*kept).substr(0, kept->size() - 1) != reply;
}

void SessionTable::remember(const Command& command, const Reply& reply) {
  const auto session = find(command.envelope.session);
  const std::uint64_t number = SessionSequence(command.envelope.sequence).number();
  if (session == sessions_.end() || number < session->numbers.floor()) return;  // nobody can ask for it again
  if (!caches_replies() && session->replies.find(number) != nullptr) return;    // from the store
  change_replies(*session, [&](KeptReplies& replies) { replies.add(number, reply); });
  shrink_cache();
}

// Replies are taken only from the sessions that have at least the average, so one caller's large replies do not cost
// the others their small ones. An eighth of the limit is freed at a time, because each pass visits all sessions.
void SessionTable::shrink_cache() {
  const std::uint64_t limit = std::min(limits_.reply_bytes, most_cached_bytes);
  if (!caches_replies() || reply_bytes_ <= limit) return;
  const std::uint64_t aim = limit - (limit / 8);
  while (reply_bytes_ > aim) {
    const std::uint64_t average = std::max<std::uint64_t>(reply_bytes_ / sessions_.size(), 1);
    for (auto session = sessions_.begin(); session != sessions_.end() && reply_bytes_ > aim; ++session) {
      const std::uint64_t own = session->replies.bytes();
      if (own < average) continue;
      const std::uint64_t surplus = std::min(own, reply_bytes_ - aim);
      change_replies(*session, [&](KeptReplies& replies) { replies.shrink_to(own - surplus); });
    }
  }
}

void SessionTable::drop(Sessions::iterator session) {
  change_replies(*session, [](KeptReplies& replies) { replies.shrink_to(0); });
  if (is_durable_) {
    session->replies.take_changes(session->id, caches_replies(), removed_);
    removed_.emplace_back(SessionValueName{session->id}.text(), "");
  }
  by_id_.erase(session->id);
  sessions_.erase(session);
}

void SessionTable::drop_idle(WallTime now) {
  const auto idle = std::chrono::duration_cast<WallTime::duration>(limits_.idle);
  while (!sessions_.empty() && now - sessions_.front().used > idle)
    drop(sessions_.begin());
}

// The rule below format level 5. The total size of the replies is known only when all replies were kept, and that moment
// depends on a node's batches. So the size is compared with its limit at the same entries everywhere: the first command
// in each block of the log.
void SessionTable::begin_block(std::uint64_t block) {
  KEEL_ASSERT(outstanding_ == 0, "a block of commands begins when the replies to the one before are known");
  block_ = block;
  is_head_changed_ = true;
  while (reply_bytes_ > limits_.reply_bytes)
    drop(sessions_.begin());
}

void SessionTable::note_change(Session& session) {
  if (is_durable_ && !std::exchange(session.is_changed, true)) changed_.push_back(session.id);
}

}  // namespace keel
