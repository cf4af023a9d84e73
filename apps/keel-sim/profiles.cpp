#include <fmt/format.h>

#include "commands.hpp"
#include "output.hpp"
#include "sim/hosts_run.hpp"

namespace keel::sim {

int list_profiles() {
  for (const std::vector<Profile>& list : {profiles(), replica_profiles(), std::vector{hosts_profile}}) {
    for (const Profile& profile : list)
      say(fmt::format("{:<9} {}\n", profile.name, profile.about));
  }
  return 0;
}

}  // namespace keel::sim
