#include "runtime/machine/session_table.hpp"

#include <algorithm>
#include <charconv>
#include <span>
#include <utility>

#include <fmt/format.h>

#include "core/base/assert.hpp"
#include "core/base/byte_text.hpp"
#include "core/raft/bytes.hpp"
#include "core/wire/checksum.hpp"
#include "keel/raft/random.hpp"
#include "runtime/machine/stack.hpp"

namespace keel {
namespace {

// The last byte of each reply to a command with a session.
enum class Verdict : char { applied = 1, expired, answered, invalid };

constexpr std::uint64_t reply_overhead = 64;  // memory for each reply, besides its bytes

Reply reply_of(Verdict verdict, Reply reply = {}) {
  reply.push_back(static_cast<char>(verdict));
  return reply;
}

std::uint64_t block_of(Index index) { return index.value() / entries_per_session_block; }

using Key = std::pair<std::uint64_t, std::uint64_t>;

constexpr std::string_view passed_prefix = "repeated.";

std::string name_of(const Key& key) { return fmt::format("{:x}.{:x}", key.first, key.second); }

// Returns {0, 1}, which is the key of no value, if the name does not belong to the table.
Key key_of(std::string_view name) {
  Key key;
  const char* const end = name.data() + name.size();
  const char* const dot = std::from_chars(name.data(), end, key.first, 16).ptr;
  const bool good = dot != end && std::from_chars(dot + 1, end, key.second, 16).ptr == end;
  return good ? key : Key{0, 1};
}

// Sessions that are opened at the same time differ by their index. The time keeps apart those of clusters with the same
// indexes. Level 1 has only 20 bits of the index, because 0.2 must come to the same id.
std::uint64_t new_id(const Command& command) {
  const auto time = static_cast<std::uint64_t>(command.time().time_since_epoch().count());
  if (command.format_level < format_with_directories) return time << 20 | (command.index.value() & 0xfffff);
  return Random(time).next() + command.index.value();
}

// From format level 2 on, an entry that opens a session ends with the leader's limits: this magic, u64 sessions, u64
// bytes of replies, and the idle time as a duration.
constexpr std::uint64_t terms_magic = 0x314d494c'4c45454bULL;  // "KEELLIM1"
constexpr std::size_t terms_size = 4 * sizeof(std::uint64_t);

void put(ByteWriter& out, const SessionLimits& limits) {
  out.put(limits.sessions);
  out.put(limits.reply_bytes);
  out.put(static_cast<std::uint64_t>(limits.idle.count()));
}

SessionLimits take_limits(ByteReader& in) {
  return {in.take<std::uint64_t>(), in.take<std::uint64_t>(),
          Duration(static_cast<std::int64_t>(in.take<std::uint64_t>()))};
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
                  "the client has said that it has the reply to this command; it was not applied again");
    case Verdict::invalid:
      return fail(ErrorCode::invalid, "invalid sequence of a session's command: make it with session_sequence");
  }
  return std::unexpected(no_sessions_error());
}

bool SessionTable::must_wait(const Command& command) const {
  if (outstanding_ == 0) return false;
  if (block_of(command.index) != block_) return true;
  const auto found = by_id_.find(command.envelope.session);
  if (found == by_id_.end()) return false;
  const auto& replies = found->second->replies;
  const auto reply = replies.find(command.envelope.sequence >> 16);
  return reply != replies.end() && reply->second.empty();
}

std::optional<Reply> SessionTable::answer(const Command& command) {
  if (!is_replicating_ && command.format_level >= format_with_directories && command.index > Index(1)) {
    is_replicating_ = true;
    replicated_.forget(command.index.previous());
  }
  std::optional<Reply> reply = find_answer(command);
  if (!reply || command.kind == EntryKind::session) return reply;
  passed_over_.add(command.index);
  if (is_replicating_) replicated_.add(command.index);
  return reply;
}

void SessionTable::loaded_at(Index index) {
  passed_over_.assign(replicated_);
  if (!is_replicating_) passed_over_.forget(index);
}

std::optional<Reply> SessionTable::find_answer(const Command& command) {
  begin_block(block_of(command.index));
  const std::uint64_t id = command.envelope.session;
  if (id == 0 && command.kind != EntryKind::session) return std::nullopt;
  if (id == 0 && command.format_level >= format_with_directories) adopt(command.bytes);
  drop_idle(command.time());
  if (id == 0) return open(command);
  const auto found = by_id_.find(id);
  if (command.kind == EntryKind::session) {
    if (found != by_id_.end()) drop(found->second);
    return reply_of(Verdict::applied);
  }
  if (found == by_id_.end()) return reply_of(Verdict::expired);
  const Place session = found->second;
  session->used = command.time();
  session->turn = ++turns_;
  sessions_.splice(sessions_.end(), sessions_, session);
  note(id, 0);
  return answer_in(*session, command.envelope.sequence);
}

std::string SessionTable::terms() const {
  std::vector<std::byte> bytes;
  ByteWriter out(bytes);
  out.put(terms_magic);
  put(out, own_limits_);
  return std::string(as_text(bytes));
}

bool SessionTable::has_terms(ByteView payload) {
  return payload.size() >= terms_size && ByteReader(payload.last(terms_size)).take<std::uint64_t>() == terms_magic;
}

// The terms follow whatever the caller has put into the entry.
void SessionTable::adopt(ByteView payload) {
  ByteReader in(payload.last(std::min(terms_size, payload.size())));
  in.require(in.take<std::uint64_t>() == terms_magic);
  const SessionLimits limits = take_limits(in);
  if (!in.ok()) return;
  limits_ = limits;
  note(0, 0);
}

Reply SessionTable::open(const Command& command) {
  while (sessions_.size() >= limits_.sessions && !sessions_.empty())
    drop(sessions_.begin());
  std::uint64_t id = new_id(command);
  while (id == 0 || by_id_.contains(id))
    ++id;
  by_id_[id] = sessions_.insert(sessions_.end(), {.id = id, .used = command.time(), .turn = ++turns_});
  note(id, 0);
  return reply_of(Verdict::applied, std::to_string(id));
}

std::optional<Reply> SessionTable::answer_in(Session& session, std::uint64_t sequence) {
  const std::uint64_t number = sequence >> 16;
  // The distance to the client's oldest unanswered command.
  const std::uint64_t waits_for = sequence & max_session_window;
  if (number <= waits_for) return reply_of(Verdict::invalid);
  drop_replies_before(session, number - waits_for);
  if (number < session.oldest) return reply_of(Verdict::answered);
  const auto [reply, is_new] = session.replies.try_emplace(number);
  if (!is_new) return reply->second;
  ++outstanding_;
  return std::nullopt;
}

Reply SessionTable::keep(const Command& command, Reply reply) {
  if (command.envelope.session == 0) return reply;
  --outstanding_;
  reply = reply_of(Verdict::applied, std::move(reply));
  const auto session = by_id_.find(command.envelope.session);
  if (session == by_id_.end()) return reply;
  auto& replies = session->second->replies;
  const auto kept = replies.find(command.envelope.sequence >> 16);
  if (kept == replies.end()) return reply;  // the client has it already
  kept->second = reply;
  reply_bytes_ += reply.size() + reply_overhead;
  note(session->first, kept->first);
  return reply;
}

void SessionTable::drop_replies_before(Session& session, std::uint64_t oldest) {
  session.oldest = std::max(session.oldest, oldest);
  while (!session.replies.empty() && session.replies.begin()->first < session.oldest) {
    const Reply& reply = session.replies.begin()->second;
    if (!reply.empty()) reply_bytes_ -= reply.size() + reply_overhead;
    note(session.id, session.replies.begin()->first);
    session.replies.erase(session.replies.begin());
  }
}

void SessionTable::drop(Place session) {
  drop_replies_before(*session, UINT64_MAX);
  note(session->id, 0);
  by_id_.erase(session->id);
  sessions_.erase(session);
}

void SessionTable::drop_idle(WallTime now) {
  const auto idle = std::chrono::duration_cast<WallTime::duration>(limits_.idle);
  while (!sessions_.empty() && now - sessions_.front().used > idle)
    drop(sessions_.begin());
}

// The total size of the replies is known only when all replies were kept, and that moment depends on a node's batches.
// So the size is compared with its limit at the same entries everywhere: the first command in each block of the log.
void SessionTable::begin_block(std::uint64_t block) {
  if (std::exchange(block_, block) == block) return;
  KEEL_ASSERT(outstanding_ == 0, "a block of commands begins when the replies to the one before are known");
  note(0, 0);
  while (reply_bytes_ > limits_.reply_bytes)
    drop(sessions_.begin());
}

// u64 sessions, u64 reply bytes, u64 idle nanoseconds: the limits; u64 block, u64 number of sessions. Each session: u64
// id, u64 time of its last command, u64 oldest, u64 number of replies; each reply: u64 number, u32 size, bytes. From
// format level 2 on, the commands that were passed over follow.
std::vector<std::byte> SessionTable::save() const {
  std::vector<std::byte> bytes;
  ByteWriter out(bytes);
  put_limits(out);
  put_sessions(out);
  if (is_replicating_) replicated_.save(out);
  return bytes;
}

// The digest leaves out the limits: until the first session is opened, each replica has its own.
std::uint64_t SessionTable::digest() const {
  std::vector<std::byte> bytes;
  ByteWriter out(bytes);
  put_sessions(out);
  return wire::checksum_of(bytes);
}

void SessionTable::put_sessions(ByteWriter& out) const {
  out.put(std::uint64_t{sessions_.size()});
  for (const Session& session : sessions_) {
    out.put(session.id);
    out.put(static_cast<std::uint64_t>(session.used.time_since_epoch().count()));
    out.put(session.oldest);
    out.put(std::uint64_t{session.replies.size()});
    for (const auto& [number, reply] : session.replies) {
      out.put(number);
      out.put(static_cast<std::uint32_t>(reply.size()));
      out.bytes(as_bytes(reply));
    }
  }
}

Result<void> SessionTable::load(ByteView bytes) {
  clear();
  ByteReader in(bytes);
  load_limits(in);
  for (auto left = in.take<std::uint64_t>(); left > 0 && in.ok(); --left)
    in.require(load_session(in));
  if (in.ok() && in.left() > 0) {
    replicated_.load(in);
    in.require(!replicated_.empty());
  }
  is_replicating_ = !replicated_.empty();
  if (in.ok() && in.left() == 0) return {};
  return fail(ErrorCode::corrupt, "the snapshot's table of sessions is damaged");
}

void SessionTable::put_limits(ByteWriter& out) const {
  put(out, limits_);
  out.put(block_);
}

void SessionTable::load_limits(ByteReader& in) {
  limits_ = take_limits(in);
  block_ = in.take<std::uint64_t>();
}

void SessionTable::clear() {
  sessions_.clear();
  by_id_.clear();
  reply_bytes_ = 0;
  outstanding_ = 0;
  turns_ = 0;
  changed_.clear();
  replicated_.clear();
}

bool SessionTable::load_session(ByteReader& in) {
  const auto id = in.take<std::uint64_t>();
  const WallTime used(WallTime::duration(static_cast<std::int64_t>(in.take<std::uint64_t>())));
  const Place session =
      sessions_.insert(sessions_.end(), {.id = id, .used = used, .oldest = in.take<std::uint64_t>(), .turn = ++turns_});
  if (used < WallTime() || !by_id_.emplace(id, session).second) {
    sessions_.erase(session);
    return false;
  }
  std::uint64_t next = session->oldest;
  for (auto left = in.take<std::uint64_t>(); left > 0 && in.ok(); --left) {
    const auto number = in.take<std::uint64_t>();
    const ByteView reply = in.bytes(in.take<std::uint32_t>());
    if (reply.empty() || number < next || number == UINT64_MAX) return false;
    next = number + 1;
    session->replies.emplace_hint(session->replies.end(), number, Reply(as_text(reply)));
    reply_bytes_ += reply.size() + reply_overhead;
  }
  return in.ok();
}

DurableMachine::Values SessionTable::values() const {
  DurableMachine::Values values{{name_of({0, 0}), value_of({0, 0})}};
  for (const Session& session : sessions_) {
    values.emplace_back(name_of({session.id, 0}), value_of({session.id, 0}));
    for (const auto& [number, reply] : session.replies)
      values.emplace_back(name_of({session.id, number}), reply);
  }
  replicated_.add_values(passed_prefix, values);
  return values;
}

bool SessionTable::is_head(std::string_view name) { return name == name_of({0, 0}); }

DurableMachine::Values SessionTable::take_changes() {
  DurableMachine::Values values;
  for (const Key& key : std::exchange(changed_, {}))
    values.emplace_back(name_of(key), value_of(key));
  replicated_.take_changes(passed_prefix, values);
  return values;
}

// The table: its limits and block. A session: u64 time of its last command, u64 oldest, u64 turn. A reply: its bytes.
std::string SessionTable::value_of(const Key& key) const {
  const auto [id, number] = key;
  const auto session = by_id_.find(id);
  if (id != 0 && session == by_id_.end()) return {};
  if (number != 0) {
    const auto reply = session->second->replies.find(number);
    return reply == session->second->replies.end() ? std::string() : reply->second;
  }
  std::vector<std::byte> bytes;
  ByteWriter out(bytes);
  if (id == 0) {
    put_limits(out);
  } else {
    out.put(static_cast<std::uint64_t>(session->second->used.time_since_epoch().count()));
    out.put(session->second->oldest);
    out.put(session->second->turn);
  }
  return std::string(as_text(bytes));
}

Result<void> SessionTable::load(const DurableMachine::Values& values) {
  clear();
  std::map<Key, std::string_view> sorted;  // the table, then each session before its replies
  for (const auto& [name, value] : values) {
    if (!name.starts_with(passed_prefix)) {
      sorted.emplace(key_of(name), value);
    } else if (!replicated_.load_value(std::string_view(name).substr(passed_prefix.size()), value)) {
      return fail(ErrorCode::corrupt, "the stored table of sessions is damaged");
    }
  }
  is_replicating_ = !replicated_.empty();
  if (sorted.empty() || sorted.begin()->first != Key{0, 0}) {
    return fail(
        ErrorCode::invalid,
        "this state machine has applied commands without a SessionMachine (`sessions`): use one from the cluster's "
        "beginning, or never");
  }
  ByteReader in(std::as_bytes(std::span(sorted.begin()->second)));
  load_limits(in);
  if (!in.ok()) return fail(ErrorCode::corrupt, "the stored table of sessions is damaged");
  sorted.erase(sorted.begin());
  for (const auto& [key, value] : sorted) {
    if (!load_value(key, value)) return fail(ErrorCode::corrupt, "the stored table of sessions is damaged");
  }
  sessions_.sort([](const Session& a, const Session& b) { return a.turn < b.turn; });
  return {};
}

bool SessionTable::load_value(const Key& key, std::string_view value) {
  const auto [id, number] = key;
  if (number != 0) {
    const auto session = by_id_.find(id);
    if (session == by_id_.end() || value.empty()) return false;
    session->second->replies.emplace(number, value);
    reply_bytes_ += value.size() + reply_overhead;
    return true;
  }
  ByteReader in(as_bytes(value));
  const WallTime used(WallTime::duration(static_cast<std::int64_t>(in.take<std::uint64_t>())));
  const auto oldest = in.take<std::uint64_t>();
  const auto turn = in.take<std::uint64_t>();
  by_id_[id] = sessions_.insert(sessions_.end(), {.id = id, .used = used, .oldest = oldest, .turn = turn});
  turns_ = std::max(turns_, turn);
  return in.ok() && id != 0;
}

}  // namespace keel
