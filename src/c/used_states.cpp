#include "c/used_states.hpp"

#include <unistd.h>

#include <algorithm>
#include <deque>
#include <functional>
#include <mutex>
#include <utility>

#include "c/callbacks.hpp"
#include "c/errors.hpp"
#include "runtime/machine/catching.hpp"

namespace keel::c {
namespace {

// Saving a larger state would delay the closing. By default it has a snapshot, which replaces it at the next start.
constexpr std::uint64_t most_bytes_to_hash = 128u << 20;
constexpr std::size_t most_left_states = 256;

struct LeftState {
  const void* execute;
  const void* user;
  std::string cluster;
  std::string directory;
  std::uint64_t hash;
};

struct LeftStates {
  const pid_t process = ::getpid();  // the child of a fork may have inherited a locked mutex
  std::mutex mutex;
  std::deque<LeftState> all;  // oldest first
};

// Never destroyed, because a replica may close after `main` has returned.
LeftStates& left_states() {
  static auto* const states = new LeftStates();
  return *states;
}

const void* execute_of(const keel_machine& machine) {
  return machine.execute != nullptr ? reinterpret_cast<const void*>(machine.execute)
                                    : reinterpret_cast<const void*>(machine.execute_run);
}

std::string all_pieces_of(const keel_machine& machine) {
  std::string state;
  const auto saved = catching([&] {
    for (std::size_t before = std::string::npos; before != state.size() && state.size() < most_bytes_to_hash;) {
      before = state.size();
      state += bytes_from("save", machine.save_piece, machine.user, std::uint64_t{before});
    }
  });
  notify(machine.save_end, machine.user);
  return saved ? state : std::string();
}

// Empty if the machine has no function that shows its state, or that fails.
std::optional<std::uint64_t> hash_of_state(const keel_machine& machine) {
  std::optional<std::uint64_t> hash;
  (void)catching([&] {
    if (std::uint64_t digest = 0; machine.digest != nullptr) {
      bytes_from("digest", machine.digest, machine.user, &digest);
      hash = digest;
    } else if (machine.save != nullptr) {
      hash = std::hash<std::string>()(bytes_from("save", machine.save, machine.user));
    } else if (machine.save_piece != nullptr) {
      if (const std::string state = all_pieces_of(machine); !state.empty()) hash = std::hash<std::string>()(state);
    }
  });
  return hash;
}

}  // namespace

UsedStates::UsedStates(const keel_machine& machine, std::string cluster, std::string directory)
    : machine_(machine),
      cluster_(std::move(cluster)),
      directory_(std::move(directory)),
      first_hash_(hash_of_state(machine)) {
  LeftStates& left = left_states();
  if (left.process != ::getpid()) return;
  const std::scoped_lock lock(left.mutex);
  const bool is_used = std::ranges::any_of(left.all, [this](const LeftState& each) {
    return each.hash == first_hash_ && each.execute == execute_of(machine_) &&
           (each.directory == directory_ || (each.user == machine_.user && each.cluster == cluster_));
  });
  if (!is_used) return;
  refuse(ErrorCode::invalid,
         "the machine's state already has the effects of commands from an earlier replica, and would get them twice: "
         "open each replica with an empty state");
}

void UsedStates::note_end(std::uint64_t bytes_taken) const {
  LeftStates& left = left_states();
  const bool is_costly = machine_.digest == nullptr && bytes_taken > most_bytes_to_hash;
  if (bytes_taken == 0 || is_costly || left.process != ::getpid()) return;
  const std::optional<std::uint64_t> hash = hash_of_state(machine_);
  if (!hash || hash == first_hash_) return;
  const std::scoped_lock lock(left.mutex);
  if (left.all.size() == most_left_states) left.all.pop_front();
  left.all.push_back({execute_of(machine_), machine_.user, cluster_, directory_, *hash});
}

}  // namespace keel::c
