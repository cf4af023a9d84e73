#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>

#include <fmt/format.h>

#include "commands.hpp"
#include "keel/sim/trace_merge.hpp"
#include "output.hpp"

namespace keel::sim {
namespace {

// Checks everything that can fail before the output file is overwritten.
std::string refusal(const Flags& flags) {
  if (const TraceFormat format = format_of(flags); format != TraceFormat::json && format != TraceFormat::html) {
    return fmt::format("cannot write {}: --read supports only html and json; choose one with --trace-format",
                       flags.trace);
  }
  for (const std::string& read : flags.read) {
    errno = 0;
    if (!std::ifstream(read)) return fmt::format("cannot read {}: {}", read, std::strerror(errno));
    std::error_code none;
    if (std::filesystem::equivalent(read, flags.trace, none)) {
      return fmt::format("{} is both input and output; give --trace another file", read);
    }
  }
  return {};
}

}  // namespace

int convert_traces(const Flags& flags) {
  if (const std::string wrong = refusal(flags); !wrong.empty()) return print_error(wrong);
  auto file = OutputFile::open(flags.trace);
  if (!file) return print_error(file.error().message);
  const auto merged = merge_traces(flags.read, file->get(), format_of(flags));
  if (!merged) return print_error(merged.error().message);
  if (auto written = file->close(); !written) return print_error(written.error().message);
  if (merged->unreadable > 0) {
    print_error(fmt::format("skipped {} malformed lines", merged->unreadable));
  }
  say(fmt::format("wrote {} events to {}\n", merged->events, flags.trace));
  return 0;
}

}  // namespace keel::sim
