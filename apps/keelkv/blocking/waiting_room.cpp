#include "keelkv/blocking/waiting_room.hpp"

#include <utility>

#include "keelkv/blocking/waiter.hpp"
#include "keelkv/data/state_hash.hpp"

namespace keelkv {

// The store is observed only while somebody waits, so that other writes cost nothing more.
WaitingRoom::Place WaitingRoom::join(DatabaseNumber database, std::string_view key, std::string_view line) {
  if (lines_.empty()) machine_.observe_keys(this);
  const auto place = lines_.try_emplace({hash_bytes(key), std::string(key), std::string(line), database}).first;
  ++place->second.members;
  return place;
}

void WaitingRoom::leave(Place place) {
  if (--place->second.members == 0) lines_.erase(place);
  if (lines_.empty()) machine_.observe_keys(nullptr);
}

void WaitingRoom::key_changed(std::uint64_t key_hash) {
  for (auto at = lines_.lower_bound({key_hash}); at != lines_.end() && at->first.key_hash == key_hash; ++at)
    mark_changed(at);
}

void WaitingRoom::all_keys_changed() {
  for (auto at = lines_.begin(); at != lines_.end(); ++at)
    mark_changed(at);
}

void WaitingRoom::mark_changed(Place place) {
  Line& line = place->second;
  if (is_closed_ || line.sleepers.empty() || std::exchange(line.is_changed, true)) return;
  ++line.members;
  changed_.push_back(place);
  if (changed_.size() == 1) executor_.post([this] { machine_.between_entries([this] { wake_changed(); }); });
}

// A half-loaded snapshot wakes nobody. All lines are marked again when it is complete.
void WaitingRoom::wake_changed() {
  for (const Place place : std::exchange(changed_, {})) {
    Line& line = place->second;
    line.is_changed = false;
    for (auto at = line.sleepers.begin(); at != line.sleepers.end() && machine_.is_whole();) {
      const Sleeper sleeper = (at++)->second;  // a waiter that wakes leaves `sleepers`
      if (!sleeper.waiter->offer(sleeper.place) && sleeper.waiter->takes()) break;
    }
    leave(place);
  }
}

}  // namespace keelkv
