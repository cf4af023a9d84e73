// What members find when they compare their states: see "Notice that replicas differ" in docs/guide/state-machines.md.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "keel/base/ids.hpp"
#include "keel/port/state_machine.hpp"

namespace keel {

// What a check says about one member.
enum class CheckVerdict : std::uint8_t {
  // The member has not reported, has no digest, or uses another method. Or digests differ and none has a majority.
  unknown,
  agrees,   // with a majority of the voters; or, without one, with all members that were compared
  differs,  // from a majority of the voters, at this check or an earlier one
};
[[nodiscard]] std::string_view to_string(CheckVerdict verdict);

// What a check says about the cluster.
enum class CheckOutcome : std::uint8_t {
  equal,       // every member agrees
  incomplete,  // no difference was found, but some member was not compared
  differ,      // some members have different states
};
[[nodiscard]] std::string_view to_string(CheckOutcome outcome);

// One member in a check.
struct MemberCheck {
  NodeId id;
  CheckVerdict verdict = CheckVerdict::unknown;
  std::optional<StateDigest> digest = {};  // for a machine without a digest, the hash of its snapshot
  bool is_stopped = false;                 // the member has stopped serving because its state differs

  bool operator==(const MemberCheck&) const = default;
};

// One comparison of all members' states, as far as one node has heard of it.
struct StateCheck {
  Index index;  // the entry at which they were compared
  CheckOutcome outcome = CheckOutcome::incomplete;
  std::vector<MemberCheck> members = {};  // by id

  bool operator==(const StateCheck&) const = default;
};

}  // namespace keel
