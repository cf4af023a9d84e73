#pragma once

#include <cstddef>
#include <cstdint>
#include <unordered_set>
#include <vector>

#include <fmt/format.h>

#include "keelkv/commands/typed_values.hpp"
#include "keelkv/data/kv_store.hpp"

namespace keelkv {

// `count` distinct positions below `size`, or all if there are fewer (R. Floyd's algorithm, Bentley 1987). `random`
// returns random numbers.
template <class Random>
std::vector<std::size_t> random_places(std::size_t count, std::size_t size, Random random) {
  std::vector<std::size_t> places;
  std::unordered_set<std::size_t> taken;
  for (std::size_t next = count < size ? size - count : 0; next < size; ++next) {
    std::size_t place = count < size ? random() % (next + 1) : next;
    if (!taken.insert(place).second) {
      place = next;
      taken.insert(place);
    }
    places.push_back(place);
  }
  return places;
}

// The reply of HRANDFIELD and similar commands to a count: that many distinct elements; if negative, elements that may
// repeat. `with_values`: each element is followed by a value, which `write` appends.
template <class Map, class Write>
void reply_random(const Map* map, std::int64_t count, bool with_values, KvView& view, RespWriter& reply, Write write) {
  const std::size_t size = map == nullptr ? 0 : map->size();
  const auto wanted = static_cast<std::size_t>(count < 0 ? -count : count);
  const auto begin = [&](std::size_t elements) {
    with_values ? reply.array_of_pairs(elements) : reply.array(elements);
  };
  if (size == 0 || wanted == 0) return reply.array(0);
  if (count > 0) {
    const auto places = random_places(wanted, size, [&] { return view.random(); });
    begin(places.size());
    for (const std::size_t place : places)
      write(map->at(place));
    return;
  }
  if (!view.take_repeating(wanted)) {
    return reply.error(fmt::format("{}, a negative count may ask for at most {} elements per command or transaction",
                                   errors::out_of_range, KvView::max_repeating));
  }
  begin(wanted);
  for (std::size_t i = 0; i < wanted && !reply.overflowed(); ++i)
    write(map->at(view.random() % size));
}

// Parses the count of HRANDFIELD and similar commands; none if an error was replied. With values, twice the count must
// not overflow.
inline std::optional<std::int64_t> read_random_count(std::string_view text, bool with_values, RespWriter& reply) {
  const auto count = parse_integer(text);
  if (count && *count < -never) return reply.error(errors::no_magnitude), std::nullopt;
  const std::int64_t most = never / (with_values ? 2 : 1);
  if (count && *count >= -most && *count <= most) return count;
  reply.error(count ? errors::out_of_range : errors::not_an_integer);
  return std::nullopt;
}

}  // namespace keelkv
