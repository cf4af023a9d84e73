#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "keelkv/commands/typed_values.hpp"
#include "keelkv/data/glob.hpp"

namespace keelkv {

// Options of SCAN and similar commands: MATCH pattern, COUNT n and, for keys, TYPE type.
struct ScanOptions {
  explicit ScanOptions(KvView& view) : steps(view.pattern_steps()) {}

  static constexpr std::uint64_t usual_count = 10;

  bool of_keys = false;  // accept TYPE
  std::uint64_t cursor = 0;
  std::uint64_t count = usual_count;
  std::optional<std::string_view> pattern;
  std::optional<std::string_view> type;

  GlobSteps& steps;

  [[nodiscard]] bool match(std::string_view name) {
    if (!pattern) return true;
    steps.allow_for(name);
    return matches_glob(*pattern, name, LetterCase::matters, steps);
  }
  [[nodiscard]] bool gave_up() const { return pattern && steps.spent(); }
};

// False if an error was replied.
[[nodiscard]] bool read_cursor(std::string_view text, ScanOptions& options, RespWriter& reply);
[[nodiscard]] bool read_scan_options(Args rest, ScanOptions& options, RespWriter& reply);
// The most elements that a scan with these options visits.
[[nodiscard]] std::uint64_t scan_count_in(Args rest);

// Writes the next cursor and the number of strings that follow.
inline void begin_scan_reply(std::uint64_t cursor, std::size_t texts, RespWriter& reply) {
  reply.array(2);
  reply.bulk(std::to_string(cursor));
  reply.array(texts);
}

// One step of a scan through a collection. Each element whose name matches gives `texts` strings, which `write`
// appends.
template <class Map, class Write>
void scan_collection(const Map& map, ScanOptions& options, std::size_t texts, RespWriter& reply, Write write) {
  std::vector<const typename Map::Element*> found;
  const std::uint64_t next = map.scan(options.cursor, options.count, [&](const auto& element) {
    if (options.match(element.first)) found.push_back(&element);
  });
  if (options.gave_up()) return reply.error(GlobSteps::error);
  begin_scan_reply(next, texts * found.size(), reply);
  for (const auto* const element : found)
    write(*element);
}

}  // namespace keelkv
