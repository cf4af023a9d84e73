#pragma once

#include <string_view>

#include "keel/storage/write_ahead_log.hpp"

// Errors about files that recovery cannot use.
namespace keel {

[[nodiscard]] std::unexpected<Error> corrupt(std::string_view file, std::uint64_t offset, std::string_view what);
// Adds the file's name to a decoder's error.
[[nodiscard]] std::unexpected<Error> wrong(std::string_view file, const Error& error);
[[nodiscard]] Result<void> check_owner(std::string_view file, const LogIdentity& found, const LogIdentity& expected);

}  // namespace keel
