#include "keelctl/fencing_flags.hpp"

#include <cstdint>
#include <limits>

#include <fmt/format.h>

#include "common/command_line.hpp"
#include "keelctl/output.hpp"

namespace keelctl {

void add_fencing_flags(CLI::App& command, keel::FencingOptions& fencing) {
  command
      .add_option_function<std::uint64_t>(
          "--above", [&fencing](std::uint64_t index) { fencing.above = keel::Index(index); },
          "If another cluster was restored or recovered since this data was saved: any index of that cluster")
      ->check(keel::apps::whole_number(1, std::numeric_limits<std::int64_t>::max()))
      ->option_text("INDEX");
  command
      .add_option_function<std::uint64_t>(
          "--above-term", [&fencing](std::uint64_t term) { fencing.above_term = keel::Term(term); },
          "The same with any term of that cluster; needed if it was recovered without snapshots")
      ->check(keel::apps::whole_number(1, std::numeric_limits<std::int64_t>::max()))
      ->option_text("TERM");
  command.add_flag("--keep-position", fencing.keep_position,
                   "Continue with the old index and term, so that fencing tokens are given out again");
}

void explain_fencing(keel::LogPosition source, const keel::FencingOptions& fencing) {
  if (fencing.keep_position) return say_line("The new cluster gives out the old one's indexes and terms again.");
  const auto fenced = keel::fenced_position(source, fencing);
  if (!fenced) return;
  say(
      fmt::format("The new cluster continues after entry {0} and term {1}.\n"
                  "If you ever replace it with this or other data of the old cluster, add --above {0}.",
                  fenced->index.value(), fenced->term.value()));
}

}  // namespace keelctl
