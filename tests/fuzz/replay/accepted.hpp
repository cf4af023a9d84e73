#pragma once

namespace keel::fuzz {

// A target sets this when its parser has accepted the input. The replay requires that of each file whose name begins with
// "valid_": otherwise a change of the format would leave a corpus that never gets past the first check.
inline bool was_accepted = false;

}  // namespace keel::fuzz
