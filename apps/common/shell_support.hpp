#pragma once

#include <string>

#include <CLI/CLI.hpp>

namespace keel::apps {

// Adds --generate, which prints a completion script for a shell, or the manual page. Both are made from what `app` and
// its commands know for --help, so add all flags and commands before parsing. The texts arrive as CLI::CallForVersion.
void add_generate_flag(CLI::App& app);

[[nodiscard]] std::string bash_completion(const CLI::App& app);
[[nodiscard]] std::string zsh_completion(const CLI::App& app);
[[nodiscard]] std::string manual_page(const CLI::App& app);

}  // namespace keel::apps
