#pragma once

#include <cstdint>
#include <filesystem>
#include <string>
#include <string_view>

#include "keel/base/error.hpp"
#include "keel/base/time.hpp"

namespace keelctl {

// Exit statuses, apart from 0. Scripts rely on the difference between a problem that was found and a command that could
// not be run.
inline constexpr int found_problem = 1;  // damaged data, members that differ, or a node that is not ready
inline constexpr int not_done = 2;       // also: invalid flags

// Prints one line to standard output; `main` checks for errors at the end. Control characters are escaped, so a name or
// a reply can neither control the terminal nor begin another line.
void say_line(std::string_view line);
// Prints several lines with `say_line`. Text from outside must have passed `escape_controls`.
void say(std::string_view lines);
// Prints "keelctl: <message>" to standard error and returns `not_done`, or `found_problem` if damaged data is the
// reason.
int print_error(const keel::Error& error);

// "2026-02-03 04:05:06.789Z"; "-" for the epoch, which stands for "not known".
[[nodiscard]] std::string time_text(keel::WallTime time);
// "12.3 MB"
[[nodiscard]] std::string size_text(std::uint64_t bytes);

// Makes a directory and its files belong to the owner of `like`: a service runs as a user of its own, to whom the
// directory belonged before. Prints a warning if that fails.
void give_to_owner_of(const std::filesystem::path& like, const std::filesystem::path& directory);

// A progress bar on standard error. Draws nothing if that is not a terminal.
class Progress {
 public:
  explicit Progress(std::string what);
  ~Progress();  // removes the bar
  Progress(const Progress&) = delete;
  Progress& operator=(const Progress&) = delete;
  void show(std::uint64_t done, std::uint64_t total);

 private:
  const std::string what_;
  const bool is_visible_;
  std::uint64_t last_ = ~std::uint64_t{0};  // percent
};

}  // namespace keelctl
