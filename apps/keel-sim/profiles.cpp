#include <fmt/format.h>

#include "commands.hpp"
#include "output.hpp"

namespace keel::sim {

int list_profiles() {
  for (const std::vector<Profile>* list : {&profiles(), &replica_profiles()}) {
    for (const Profile& profile : *list)
      say(fmt::format("{:<9} {}\n", profile.name, profile.about));
  }
  return 0;
}

}  // namespace keel::sim
