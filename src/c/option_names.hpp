// These functions give the options that a message marks their names in keel.h.
#pragma once

#include <string>

namespace keel::c {

// Leaves the message as it is if memory runs out.
void use_c_names(std::string& message) noexcept;
// For the errors of Replica::open. Elsewhere these names are those of the shared settings, which have no unit.
void use_c_name_of_time(std::string& message);

}  // namespace keel::c
