#include "node/storage/log_space.hpp"

#include <algorithm>
#include <limits>

#include <fmt/format.h>

#include "keel/wire/frame.hpp"
#include "node/state/call_machine.hpp"
#include "node/state/old_log_store.hpp"
#include "runtime/machine/recipe_marks.hpp"
#include "runtime/machine/timer_format.hpp"

namespace keel {
namespace {

// Every configuration contains the whole access list, so a few large ones could use up the reserve.
constexpr std::uint64_t small_configuration_bytes = 2u << 10;
constexpr std::uint64_t bytes_for_elections = 16u << 10;

}  // namespace

// The store is asked once per turn; what the turn accepts is subtracted.
std::uint64_t LogSpace::free_bytes() {
  if (shared_ != nullptr) return shared_->free_bytes();
  if (!free_bytes_left_) free_bytes_left_ = stats_of(log).free_bytes;
  return *free_bytes_left_;
}

void LogSpace::end_turn() {
  free_bytes_left_.reset();
  if (shared_ != nullptr && node.runs()) shared_->end_turn();
}

// The state machine is asked whether a command frees space only if that matters.
std::optional<Error> LogSpace::check_command(EntryKind kind, ByteView command) {
  auto refusal = check_own_space(kind, command);
  if (refusal || shared_ == nullptr) return refusal;
  refusal = shared_->check_command(command.size(), Purpose::other);
  if (refusal) refusal = shared_->check_command(command.size(), purpose_of(kind, command));
  // A split is the way out for a group with too much load.
  return refusal || kind == EntryKind::split ? refusal : shared_->check_backlog();
}

std::optional<Error> LogSpace::check_own_space(EntryKind kind, ByteView command) {
  const auto fits = [&](std::uint64_t free, std::uint64_t reserve) {
    return free >= reserve && free - reserve >= command.size();
  };
  if (fits(free_bytes_for_commands(), options.min_free_bytes)) return std::nullopt;
  set_full(true);
  room.log_refused(node.now());
  const Purpose purpose = purpose_of(kind, command);
  if (purpose != Purpose::other && fits(free_bytes(), kept_by(purpose))) return std::nullopt;
  if (shared_ != nullptr) {
    return Error{ErrorCode::overloaded,
                 "the disk of this host, or of a majority of the group, is full; free disk space, delete data, or move "
                 "or remove groups"};
  }
  if (fits(free_bytes(), options.min_free_bytes)) {
    return Error{ErrorCode::overloaded,
                 "the remaining disk space is kept for a snapshot, which does not fit yet; free disk space or delete "
                 "data"};
  }
  return Error{ErrorCode::overloaded, fmt::format("the log store has {} free bytes, and {} are kept in reserve "
                                                  "(min_free_bytes); free disk space or raise the store's limit",
                                                  free_bytes(), options.min_free_bytes)};
}

// Counts the reserves as available, because revoking access must work on a full disk too.
bool LogSpace::has_left(std::uint64_t bytes) const {
  const LogStats stats = stats_of(log);
  return std::max(stats.left, stats.free_bytes) >= bytes + bytes_for_elections;
}

// A change may take two entries, and the end of a file may be too short for one. A leader requires more space than its
// followers, so it refuses first.
std::optional<Error> LogSpace::check_configuration(const AccessList& access) const {
  Configuration next = *raft.configurations().current();
  next.access = access;
  const std::uint64_t bytes = encode(next).bytes().size();
  if (bytes <= small_configuration_bytes || has_left((3 * bytes) + bytes_for_elections)) return std::nullopt;
  return Error{ErrorCode::overloaded, "the log store has used up its reserve: nothing has changed; free disk space"};
}

// The size of the request's large configurations if the reserve is too small for them, and otherwise 0.
std::uint64_t LogSpace::bytes_beyond_reserve(const AppendRequest& append) const {
  std::uint64_t bytes = 0;
  for (const Entry& entry : append.entries) {
    if (entry.kind == EntryKind::configuration && entry.payload.bytes().size() > small_configuration_bytes)
      bytes += wire::frame_size(entry);
  }
  return bytes == 0 || has_left(2 * bytes) ? 0 : bytes;
}

void LogSpace::appended(std::uint64_t bytes) {
  room.log_grew(bytes);
  if (shared_ != nullptr) return shared_->reserve(bytes);
  free_bytes_left_ = free_bytes() - std::min(free_bytes(), bytes);
}

// A follower whose disk is full drops commands as if the network had lost them, because a full disk must never become a
// failed write. It leaves most empty append requests after them unanswered too; otherwise its leader would resend the
// commands again and again. Raft's own small entries are always accepted, or no leader could become ready. A leader
// stops at twice this reserve, so with equal disks no follower gets here.
bool LogSpace::admits(Message& message) {
  auto* append = std::get_if<AppendRequest>(&message.body);
  if (append == nullptr) return true;
  // Only Raft's refusal tells the leader to send a snapshot. If the leader still has the entries, its next probe goes
  // unanswered.
  if (append->entries.empty() && append->previous.index > raft.commit() && !raft.log().has(append->previous))
    return true;
  std::uint64_t bytes = bytes_beyond_reserve(*append);
  for (const Entry& entry : append->entries)
    bytes += is_for_raft(entry.kind) ? 0 : wire::frame_size(entry);
  if (bytes == 0 && !append->entries.empty()) return true;
  // Small commands after a dropped one may fit, but cannot be stored. An answer would bring the dropped one again at
  // once.
  if (drops_entries() && append->previous.index > raft.log().last().index) bytes = 0;
  if (bytes == 0 && !drops_entries()) return true;
  const std::uint64_t wanted = bytes == 0 ? free_bytes_wanted_ : free_bytes_for(*append, bytes);
  const bool fits = free_bytes_for_commands() >= wanted;
  if (fits) appended(bytes);
  if (!fits) set_full(true);
  free_bytes_wanted_ = fits ? 0 : wanted;
  refused_at_ = {raft.term(), raft.log().last()};
  return fits || refuse_entries(*append);
}

std::uint64_t LogSpace::free_bytes_for(const AppendRequest& append, std::uint64_t bytes) {
  const std::uint64_t least = (options.min_free_bytes / 2) + bytes;
  if (shared_ == nullptr) return least;
  const std::uint64_t usual =
      std::min(SharedSpace::kept_by_followers(options.min_free_bytes) + shared_->cost_of(bytes),
               SharedSpace::enough_to_follow(options.min_free_bytes, options.raft.max_entry_bytes));
  return free_bytes_for_commands() < usual && has_deletion(append) ? least : usual;
}

// Sessions and splits count too, because they would hold up a deletion after them.
bool LogSpace::has_deletion(const AppendRequest& append) {
  return std::ranges::any_of(append.entries, [this](const Entry& each) {
    return purpose_of(each.kind, each.payload.bytes()) != Purpose::other;
  });
}

// A refusal holds only while the term and the last entry stay the same. A snapshot may have replaced the dropped
// commands, or a new leader may lack them.
bool LogSpace::drops_entries() const {
  return free_bytes_wanted_ != 0 && refused_at_ == std::pair(raft.term(), raft.log().last());
}

// Only committed entries can be compacted, so the commit index must get through. Returns whether the request, which has
// no entries afterwards, raises it.
bool LogSpace::refuse_entries(AppendRequest& append) {
  room.log_refused(node.now());
  if (has_deletion(append)) room.deletion_refused();
  append.entries.clear();
  return raft.log().has(append.previous) && std::min(append.commit, append.previous.index) > raft.commit();
}

Purpose LogSpace::purpose_of(EntryKind kind, ByteView command) {
  // The timer of the recipes removes items, and hands locks and jobs to those who can remove more.
  if (kind == EntryKind::timer && decode_timer_entry(command).value_or(TimerEntry()).id == recipe_mark)
    return Purpose::deletion;
  if (kind == EntryKind::split && !machine.state_is_in_memory()) return Purpose::split;
  if (kind == EntryKind::session) return Purpose::session;
  const bool frees_space =
      is_for_machine(kind) && call_machine<bool>([&] { return machine.frees_space(command); }).value_or(false);
  return frees_space ? Purpose::deletion : Purpose::other;
}

// Deletions may use a quarter of the reserve, and sessions an eighth. Followers accept entries until half of it is left.
std::uint64_t LogSpace::kept_by(Purpose purpose) const {
  const std::uint64_t reserve = options.min_free_bytes;
  if (shared_ != nullptr) return SharedSpace::kept_by(purpose, reserve);
  return reserve - (reserve / (purpose == Purpose::deletion ? 4 : 8));
}

std::uint64_t LogSpace::free_bytes_to_lead() const {
  const std::uint64_t spare = std::max<std::uint64_t>(options.min_free_bytes, options.raft.max_entry_bytes);
  return options.min_free_bytes + std::min(spare, std::numeric_limits<std::uint64_t>::max() - options.min_free_bytes);
}

// A log whose own limit is too low for `free_bytes_to_lead` has space while it is less than half full.
bool LogSpace::has_space_to_lead() {
  const std::uint64_t free = free_bytes_for_commands();
  if (free >= free_bytes_to_lead()) return true;
  const LogStats stats = log.stats();
  const bool is_small = !stats.disk_limits && stats.bytes + stats.left < free_bytes_to_lead();
  return is_small && free > options.min_free_bytes && stats.bytes < stats.left;
}

// Reports a full disk before the first command is refused, and reports when there is space again.
void LogSpace::check_free_bytes() {
  // The refused request may have been a duplicate, and then no append request follows.
  if (drops_entries() && free_bytes_for_commands() >= free_bytes_wanted_) free_bytes_wanted_ = 0;
  if (disk_full_) {
    if (has_space_to_lead()) set_full(false);
  } else if (raft.role() == RoleName::leader && free_bytes_for_commands() < options.min_free_bytes) {
    set_full(true);
  }
}

void LogSpace::set_full(bool now_full) {
  if (disk_full_ == now_full) return;
  disk_full_ = now_full;
  node.record(StorageFull{disk_full_, free_bytes()});
}

}  // namespace keel
