#include "node/storage/log_space.hpp"

#include <algorithm>
#include <string>

#include "keel/wire/frame.hpp"
#include "node/state/call_machine.hpp"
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
  if (!free_bytes_left_) free_bytes_left_ = log.stats().free_bytes;
  return *free_bytes_left_;
}

void LogSpace::end_turn() {
  free_bytes_left_.reset();
  if (shared_ != nullptr && node.runs()) shared_->end_turn();
}

Pressure LogSpace::pressure() const {
  if (drops_entries()) return Pressure::full;
  return std::max(pressure_on(log.stats()), is_shared() ? shared_->pressure() : Pressure::low);
}

// The rows are in bytes of the disk, like `left`. A store may promise only half of those as `free_bytes`.
std::vector<SpaceRow> LogSpace::rows(const LogStats& stats) const {
  std::vector<SpaceRow> all;
  if (is_shared()) return all;
  const std::uint64_t scale = stats.left / 2 >= stats.free_bytes ? 2 : 1;
  const std::uint64_t kept_by_store = above(stats.left, scale * stats.free_bytes);
  for (const SpaceUse use :
       {SpaceUse::leadership, SpaceUse::command, SpaceUse::session, SpaceUse::deletion, SpaceUse::replicated_command})
    all.push_back({std::string(to_string(use)), kept_by_store + (scale * floor(use)),
                   scale * above(usable_by(use, stats.free_bytes), floor(use))});
  return all;
}

// Until then the node can lead for a while. If saves fail everywhere, the leader needs it as a successor for each slow
// attempt.
bool LogSpace::is_unsaved_nearly_too_long() const {
  constexpr std::uint64_t enough_to_lead = 8u << 20;  // half of the smallest bound
  return room.unsaved() && room.unsaved()->bytes_left < enough_to_lead;
}

std::optional<Error> LogSpace::check_command(EntryKind kind, ByteView command) {
  if (room.is_unsaved_too_long() && use_of(kind, command) == SpaceUse::command) {
    return Error{
        ErrorCode::overloaded,
        "the state machine cannot save its state, so the log takes no more commands until a snapshot succeeds: "
        "correct the program. The last attempt: " +
            room.unsaved()->why};
  }
  if (!has_room_for(command.size())) {
    if (auto refusal = check_reserves(kind, command)) return refusal;
  }
  return is_shared() ? shared_->check_backlog(kind) : std::nullopt;
}

// The state machine is asked whether a command frees space only when an ordinary command would not fit.
std::optional<Error> LogSpace::check_reserves(EntryKind kind, ByteView command) {
  if (!fits(SpaceUse::command, command.size())) {
    set_full(true);
    room.log_refused(node.now());
  }
  const SpaceUse use = use_of(kind, command);
  Shortage why = shortage(use, command.size());
  if (why == Shortage::none && is_shared() && !shared_->majority_stores(use, command.size())) why = Shortage::majority;
  if (why == Shortage::none) return std::nullopt;
  return refusal_for(why, free_bytes(), options.min_free_bytes);
}

// Counts the reserves as available, because revoking access must work on a full disk too.
bool LogSpace::has_left(std::uint64_t bytes) const {
  const LogStats stats = log.stats();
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
  free_bytes_left_ = above(free_bytes(), bytes);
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
  if (bytes == 0 || !fits(SpaceUse::replicated_command, bytes)) {
    const bool may_go_deeper = is_shared() && has_deletion(*append);
    if (bytes != 0) dropped_ = {may_go_deeper ? SpaceUse::replicated_deletion : SpaceUse::replicated_command, bytes};
    if (!has_space_for_dropped()) return refuse_entries(*append);
  }
  dropped_.reset();
  appended(bytes);
  return true;
}

// Sessions and splits count too, because they would hold up a deletion after them.
bool LogSpace::has_deletion(const AppendRequest& append) {
  return std::ranges::any_of(append.entries, [this](const Entry& each) {
    return use_of(each.kind, each.payload.bytes()) != SpaceUse::command;
  });
}

// A refusal holds only while the term and the last entry stay the same. A snapshot may have replaced the dropped
// commands, or a new leader may lack them.
bool LogSpace::drops_entries() const { return dropped_ && refused_at_ == std::pair(raft.term(), raft.log().last()); }

// Only committed entries can be compacted, so the commit index must get through. Returns whether the request, which has
// no entries afterwards, raises it.
bool LogSpace::refuse_entries(AppendRequest& append) {
  set_full(true);
  refused_at_ = {raft.term(), raft.log().last()};
  room.log_refused(node.now());
  if (has_deletion(append)) room.deletion_refused();
  append.entries.clear();
  return raft.log().has(append.previous) && std::min(append.commit, append.previous.index) > raft.commit();
}

SpaceUse LogSpace::use_of(EntryKind kind, ByteView command) {
  // The timer of the recipes removes items, and hands locks and jobs to those who can remove more.
  if (kind == EntryKind::timer && decode_timer_entry(command).value_or(TimerEntry()).id == recipe_mark)
    return SpaceUse::deletion;
  if (kind == EntryKind::split && !machine.state_is_in_memory()) return SpaceUse::split;
  if (kind == EntryKind::session) return SpaceUse::session;
  const bool frees_space =
      is_for_machine(kind) && call_machine<bool>([&] { return machine.frees_space(command); }).value_or(false);
  return frees_space ? SpaceUse::deletion : SpaceUse::command;
}

// A log whose own limit is too low for the floor of leadership has space while it is less than half full.
bool LogSpace::has_space_to_lead() {
  if (fits(SpaceUse::leadership)) return true;
  if (is_shared()) return false;
  const LogStats stats = log.stats();
  const bool is_small = !stats.disk_limits && stats.bytes + stats.left < floor(SpaceUse::leadership);
  return is_small && fits(SpaceUse::command, 1) && stats.bytes < stats.left;
}

// Reports a full disk before the first command is refused, and reports when there is space again.
void LogSpace::check_free_bytes() {
  // The refused request may have been a duplicate, and then no append request follows.
  if (drops_entries() && has_space_for_dropped()) dropped_.reset();
  if (disk_full_) {
    if (has_space_to_lead()) set_full(false);
  } else if (raft.role() == RoleName::leader && !fits(SpaceUse::command)) {
    set_full(true);
  }
}

void LogSpace::set_full(bool now_full) {
  if (disk_full_ == now_full) return;
  disk_full_ = now_full;
  node.record(StorageFull{disk_full_, free_bytes()});
}

}  // namespace keel
