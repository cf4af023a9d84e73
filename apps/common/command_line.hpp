// Command lines as people type them, for all programs.
#pragma once

#include <cstdint>
#include <limits>
#include <string>

#include <CLI/CLI.hpp>

namespace keel::apps {

// Use this instead of CLI::App::parse. It throws the same exceptions, and `app.exit` prints them. For every flag of
// `app` and its commands:
//   * a name may have any letter case and '_' for '-', and a flag may stand before its command;
//   * a mistyped name is refused with the nearest one;
//   * a number is read by base/units.hpp, and may be a time if the flag's name or label says "seconds";
//   * a value whose label ends with FILE or DIR is read by `parse_path`.
void parse_command_line(CLI::App& app, int argc, const char* const* argv);

// What --help shows for the value: "FILE", "yes|no". Empty if the flag takes no value.
[[nodiscard]] std::string label_of(const CLI::Option& option);

// A validator for Option::check that accepts whole numbers from `least` to `most`.
[[nodiscard]] CLI::Validator whole_number(std::uint64_t least = 0,
                                          std::uint64_t most = std::numeric_limits<std::uint64_t>::max());
// A validator for Option::transform, for a value that is one of several names. Normalizes the value with
// `typed::plain_name`.
[[nodiscard]] CLI::Validator any_spelling();

}  // namespace keel::apps
