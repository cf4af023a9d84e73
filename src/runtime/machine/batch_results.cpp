#include "runtime/machine/batch_results.hpp"

#include <algorithm>

#include "core/base/byte_text.hpp"
#include "core/wire/checksum.hpp"
#include "keel/port/machine_schema.hpp"
#include "runtime/machine/timer_table.hpp"

namespace keel {
namespace {

// These hashes are in the log, so the function never changes.
std::uint32_t hash_of_result(std::string_view result) {
  return std::max(static_cast<std::uint32_t>(wire::checksum_of(as_bytes(result))), 1u);
}

}  // namespace

void Command::record_result(std::string_view result) const {
  if (timers != nullptr && format_level >= format_with_host_facts) timers->results().record(index, result);
}

bool detail::report_unreadable_timer(const Command& command) {
  return command.is_timer() && command.timers != nullptr && command.format_level >= format_with_host_facts &&
         command.timers->results().record_unreadable(command.index);
}

bool BatchResults::record_unreadable(Index index) {
  if (allows_unreadable_) unreadable_.push_back(index);
  return allows_unreadable_;
}

bool BatchResults::is_unreadable(Index index) const { return std::ranges::binary_search(unreadable_, index); }

void BatchResults::begin(std::span<const Command> commands) {
  if (commands.empty()) return;
  unreadable_.clear();
  first_ = commands.front().index;
  hashes_.assign(commands.back().index - first_ + 1, 0);
}

void BatchResults::record(Index index, std::string_view result) {
  if (has(index) && hashes_[index - first_] == 0) hashes_[index - first_] = hash_of_result(result);
}

bool BatchResults::is_crash(std::uint32_t hash) { return hash == hash_of_result(crash); }

}  // namespace keel
