#pragma once

#include <span>
#include <string>
#include <vector>

#include <CLI/CLI.hpp>

#include "keel/base/error.hpp"

namespace keel::apps {

// The words of a command line, without the program's name, as CLI11 understands them: each name in its declared
// spelling, and each flag after its command. Error: `invalid`, for an unknown flag or command.
[[nodiscard]] Result<std::vector<std::string>> arrange_words(const CLI::App& app, std::span<const std::string> words);

}  // namespace keel::apps
