#pragma once

#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "keel/base/error.hpp"
#include "keel/raft/configuration.hpp"
#include "keel/raft/options.hpp"

namespace keel {

inline constexpr std::array<std::string_view, 4> role_names{"none", "learner", "voter", "witness"};

inline std::string_view name_of(MemberRole role) { return role_names.at(static_cast<std::size_t>(role)); }

inline std::optional<MemberRole> role_named(std::string_view name) {
  const auto found = std::ranges::find(role_names, name);
  if (found == role_names.end()) return std::nullopt;
  return static_cast<MemberRole>(found - role_names.begin());
}

// Reads changes of the members, separated by commas. Each is an id, then a role (voter, learner, witness or none), an
// address, a priority, or several of them: "4 voter 10.0.0.4:7101, 3 none, 2 priority=150". Errors are `invalid` and
// say what was expected.
[[nodiscard]] Result<std::vector<MemberChange>> parse_member_changes(std::string_view text);

// Whether the configuration is already as the change would make it. Always false for a join, because the leader handles
// repeated joins.
[[nodiscard]] bool is_in_force(const MemberChange& change, const Configuration& configuration);
[[nodiscard]] bool is_in_force(const ClusterChange& change, const Configuration& configuration);

// Changes some of the `current` settings, and the format level: "election_timeout=2s, pre_vote=no,
// heartbeat_interval=default, format_level=2". Names and values are read by base/words.hpp and base/units.hpp;
// `default` leaves the choice to each node again. Errors are `invalid` and say what was expected.
[[nodiscard]] Result<ClusterChange> change_settings(const ClusterSettings& current, std::string_view text);

// The value of each setting that is set, by name, as `change_settings` takes it.
[[nodiscard]] std::map<std::string, std::string> texts_of(const ClusterSettings& settings);
// The value that a node uses for each setting, by name, as `change_settings` takes it.
[[nodiscard]] std::map<std::string, std::string> texts_of(const RaftOptions& options);

}  // namespace keel
