// The bytes of the table of sessions: in the entries that open sessions, in snapshots, and in a DurableMachine.
#include <algorithm>
#include <map>
#include <utility>

#include "core/base/byte_text.hpp"
#include "core/wire/checksum.hpp"
#include "runtime/machine/session_table.hpp"

namespace keel {
namespace {

constexpr std::string_view passed_prefix = "repeated.";

// From format level 2 on, an entry that opens a session ends with the leader's limits: this magic, u64 sessions, u64
// bytes of replies, and the idle time as a duration.
constexpr std::uint64_t terms_magic = 0x314d494c'4c45454bULL;  // "KEELLIM1"
constexpr std::size_t terms_size = 4 * sizeof(std::uint64_t);

void put_session_limits(ByteWriter& out, const SessionLimits& limits) {
  out.put(limits.sessions);
  out.put(limits.reply_bytes);
  out.put(static_cast<std::uint64_t>(limits.idle.count()));
}

SessionLimits take_session_limits(ByteReader& in) {
  return {in.take<std::uint64_t>(), in.take<std::uint64_t>(),
          Duration(static_cast<std::int64_t>(in.take<std::uint64_t>()))};
}

void put_time_and_floor(ByteWriter& out, WallTime used, const ExecutedNumbers& numbers) {
  out.put(static_cast<std::uint64_t>(used.time_since_epoch().count()));
  out.put(numbers.floor());
}

std::unexpected<Error> damaged_stored_sessions() {
  return fail(ErrorCode::corrupt, "the stored table of sessions is damaged");
}

}  // namespace

std::string SessionTable::terms() const {
  std::vector<std::byte> bytes;
  ByteWriter out(bytes);
  out.put(terms_magic);
  put_session_limits(out, own_limits_);
  return std::string(as_text(bytes));
}

bool SessionTable::has_terms(ByteView payload) {
  return payload.size() >= terms_size && ByteReader(payload.last(terms_size)).take<std::uint64_t>() == terms_magic;
}

// The terms follow whatever the caller has put into the entry.
void SessionTable::adopt(ByteView payload) {
  if (!has_terms(payload)) return;
  ByteReader in(payload.last(terms_size - sizeof terms_magic));
  limits_ = take_session_limits(in);
  is_head_changed_ = true;
}

void SessionTable::clear() {
  sessions_.clear();
  by_id_.clear();
  reply_bytes_ = 0;
  outstanding_ = 0;
  turns_ = 0;
  foreign_until_ = answered_until_ = stored_until_ = loaded_until_ = Index();
  is_head_changed_ = false;
  changed_.clear();
  removed_.clear();
  replicated_.clear();
}

void SessionTable::load_none() {
  clear();
  use_ = Use::unused;
  format_ = Format::replicated_replies;
  limits_ = own_limits_;
  is_replicating_ = false;
}

// u64 sessions, u64 reply bytes, u64 idle nanoseconds: the limits; u64 block.
void SessionTable::put_limits(ByteWriter& out) const {
  put_session_limits(out, limits_);
  out.put(block_);
}

void SessionTable::load_limits(ByteReader& in) {
  limits_ = take_session_limits(in);
  block_ = in.take<std::uint64_t>();
}

// The limits, and the sessions. From format level 2 on, the commands that were passed over follow. How far those go back
// may differ between replicas at level 5, so they count as a part of the cache there.
void SessionTable::save(ByteWriter& out, bool with_cache) const {
  put_limits(out);
  put_sessions(out, with_cache);
  if (is_replicating_ && (with_cache || !caches_replies())) replicated_.save(out);
}

// The digest leaves out the limits: until the first session is opened, each replica has its own.
std::uint64_t SessionTable::digest() const {
  if (!is_in_use()) return 0;
  std::vector<std::byte> bytes;
  ByteWriter out(bytes);
  put_sessions(out, /*with_cache=*/false);
  return wire::checksum_of(bytes);
}

// u64 number of sessions. Each session: u64 id, u64 time of its last command, u64 floor, its ExecutedNumbers if replies
// are a cache, and its KeptReplies.
void SessionTable::put_sessions(ByteWriter& out, bool with_cache) const {
  out.put(std::uint64_t{sessions_.size()});
  for (const Session& session : sessions_) {
    out.put(session.id);
    put_time_and_floor(out, session.used, session.numbers);
    if (caches_replies()) session.numbers.save(out);
    if (with_cache || !caches_replies()) {
      session.replies.save(out);
    } else {
      out.put(std::uint64_t{0});
    }
  }
}

Result<void> SessionTable::load(ByteView bytes, Format format) {
  clear();
  use_ = Use::used;
  format_ = format;
  ByteReader in(bytes);
  load_limits(in);
  for (auto left = in.take<std::uint64_t>(); left > 0 && in.ok(); --left)
    load_session(in);
  if (in.ok() && in.left() > 0) {
    replicated_.load(in);
    in.require(!replicated_.empty());
  }
  is_replicating_ = !replicated_.empty();
  if (in.ok() && in.left() == 0) return {};
  return fail(ErrorCode::corrupt, "the snapshot's table of sessions is damaged");
}

// Reads the session's time and floor. Returns null, and makes `in` fail, if the session is invalid.
SessionTable::Session* SessionTable::add_loaded(std::uint64_t id, ByteReader& in) {
  const WallTime used(WallTime::duration(static_cast<std::int64_t>(in.take<std::uint64_t>())));
  const auto floor = in.take<std::uint64_t>();
  in.require(id != 0 && !by_id_.contains(id) && used >= WallTime() && floor > 0 && floor < 2 * first_ordered_number);
  if (!in.ok()) return nullptr;
  by_id_[id] = sessions_.insert(sessions_.end(), {.id = id, .used = used});
  sessions_.back().numbers.raise_floor(floor);
  return &sessions_.back();
}

// While replies are replicated state, they also say which numbers were executed.
void SessionTable::load_session(ByteReader& in) {
  Session* const session = add_loaded(in.take<std::uint64_t>(), in);
  if (session == nullptr) return;
  session->turn = ++turns_;
  if (caches_replies()) session->numbers.load(in);
  session->replies.load(in, [&](std::uint64_t number) {
    if (!session->numbers.is_in_window(number)) return false;
    if (!caches_replies()) session->numbers.add(number);
    return session->numbers.contains(number);
  });
  reply_bytes_ += session->replies.bytes();
}

bool SessionTable::is_head(std::string_view name) { return name == SessionValueName().text(); }

DurableMachine::Values SessionTable::all_values() {
  if (!is_in_use()) return {};
  note_changes();
  is_head_changed_ = true;
  for (Session& session : sessions_)
    note_change(session);
  DurableMachine::Values values;
  put_changes(values);
  replicated_.add_values(passed_prefix, values);
  return values;
}

DurableMachine::Values SessionTable::take_changes(Index up_to) {
  DurableMachine::Values values = std::exchange(removed_, {});
  if (!is_in_use()) return values;
  const Index until = std::max(answered_until_, loaded_until_);
  const Index ahead = caches_replies() && until > up_to ? until : Index();
  if (std::exchange(stored_until_, ahead) != ahead) is_head_changed_ = true;
  put_changes(values);
  replicated_.take_changes(passed_prefix, values);
  return values;
}

// The table's own value has its limits and block, then u8 the Format if replies are a cache, and then u64 its last entry
// if it is ahead of the state. A session's value: u64 time of its last command, u64 floor, u64 turn, and then its
// ExecutedNumbers if replies were a cache at its last change.
void SessionTable::put_changes(DurableMachine::Values& values) {
  std::vector<std::byte> bytes;
  ByteWriter out(bytes);
  if (std::exchange(is_head_changed_, false)) {
    put_limits(out);
    if (caches_replies()) out.put(std::to_underlying(format_));
    if (stored_until_ != Index()) out.put(stored_until_);
    values.emplace_back(SessionValueName().text(), as_text(bytes));
  }
  for (const std::uint64_t id : changed_) {
    const auto session = find(id);
    if (session == sessions_.end() || !std::exchange(session->is_changed, false)) continue;
    bytes.clear();
    put_time_and_floor(out, session->used, session->numbers);
    out.put(session->turn);
    if (caches_replies()) session->numbers.save(out);
    values.emplace_back(SessionValueName{id}.text(), as_text(bytes));
    session->replies.take_changes(id, caches_replies(), values);
  }
  changed_.clear();
}

Result<void> SessionTable::load(const DurableMachine::Values& values) {
  load_none();
  if (std::ranges::none_of(values, [](const auto& each) { return is_head(each.first); })) return {};
  use_ = Use::used;
  std::map<SessionValueName, std::string_view> sorted;  // the table, then each session before its replies
  bool has_strange_names = false;
  for (const auto& [text, value] : values) {
    if (value.empty()) continue;  // a machine may keep the names of removed values
    if (text.starts_with(passed_prefix)) {
      if (!replicated_.load_value(std::string_view(text).substr(passed_prefix.size()), value))
        return damaged_stored_sessions();
    } else if (const auto name = SessionValueName::parse(text)) {
      sorted.emplace(*name, value);
    } else {
      has_strange_names = true;
    }
  }
  is_replicating_ = !replicated_.empty();
  const auto is_loaded = [this](const auto& each) { return load_value(each.first, each.second); };
  if (has_strange_names || !std::ranges::all_of(sorted, is_loaded)) return damaged_stored_sessions();
  sessions_.sort([](const Session& a, const Session& b) { return a.turn < b.turn; });
  for (Session& session : sessions_) {
    session.replies.forget_before(session.numbers.floor());  // a run may begin below the floor
    reply_bytes_ += session.replies.bytes();
  }
  shrink_cache();
  return {};
}

bool SessionTable::load_value(const SessionValueName& name, std::string_view value) {
  if (name.number != 0) {
    const auto session = find(name.session);
    return session != sessions_.end() && session->replies.load_value(name, value, [&](std::uint64_t number) {
      if (session->numbers.is_in_window(number)) session->numbers.add(number);
      return number < session->numbers.floor() || session->numbers.is_in_window(number);
    });
  }
  ByteReader in(as_bytes(value));
  if (name.session == 0) {
    load_limits(in);
    format_ = in.left() == 0 ? Format::replicated_replies : Format::cached_replies;
    if (caches_replies()) in.require(in.take<std::uint8_t>() == std::to_underlying(format_));
    if (in.left() > 0) stored_until_ = loaded_until_ = in.id<Index>();
  } else if (Session* const session = add_loaded(name.session, in)) {
    session->turn = in.take<std::uint64_t>();
    turns_ = std::max(turns_, session->turn);
    if (in.left() > 0) session->numbers.load(in);
  }
  return in.ok();
}

}  // namespace keel
