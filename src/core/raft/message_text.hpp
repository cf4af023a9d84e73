// Words for the fields of messages, the same in all their forms.
#pragma once

#include <string>

#include "keel/raft/message.hpp"

namespace keel {

[[nodiscard]] std::string text_of(Refusal why);
[[nodiscard]] std::string text_of(Fitness fitness);
[[nodiscard]] std::string text_of(WallTime time);

}  // namespace keel
