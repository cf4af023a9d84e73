#pragma once

#include <map>
#include <string>
#include <string_view>

#include "keel/base/error.hpp"
#include "keel/raft/options.hpp"

namespace keel {

// Changes some of the `current` settings, and the format level: "election_timeout=2s, pre_vote=no,
// heartbeat_interval=default, format_level=2". Names and values are read by base/words.hpp and base/units.hpp;
// `default` leaves the choice to each node again. Errors are `invalid` and say what was expected.
[[nodiscard]] Result<ClusterChange> change_settings(const ClusterSettings& current, std::string_view text);

// The value of each setting that is set, by name, as `change_settings` takes it.
[[nodiscard]] std::map<std::string, std::string> texts_of(const ClusterSettings& settings);
// The value that a node uses for each setting, by name, as `change_settings` takes it.
[[nodiscard]] std::map<std::string, std::string> texts_of(const RaftOptions& options);

}  // namespace keel
