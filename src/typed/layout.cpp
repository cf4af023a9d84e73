#include "keel/typed/layout.hpp"

#include <algorithm>
#include <bit>
#include <cstdint>
#include <span>

namespace keel::detail {
namespace {

// Padding only ever fills the bytes up to the next multiple of an alignment.
bool has_member_between(const Layout& layout, std::size_t begin, std::size_t end) {
  if (begin >= end) return false;
  if (!layout.member_bits.empty()) {
    const auto gap = std::span(layout.member_bits).subspan(begin, end - begin);
    return std::ranges::any_of(gap, [](unsigned char bits) { return bits != 0; });
  }
  if (!layout.has_padding || (begin < layout.end_of_members && layout.end_of_members <= end)) return true;
  return end - begin >= std::min(layout.alignment, std::size_t{1} << std::countr_zero(end));
}

// An object with vtables begins with a pointer to the first. Those of its other base classes follow that one closely.
bool is_vtable_pointer(const Layout& layout, std::size_t offset) {
  constexpr std::uintptr_t max_distance = 16'384;
  const auto word_at = [&](std::size_t place) {
    std::uintptr_t word = 0;
    std::memcpy(&word, static_cast<const char*>(layout.object_with_vtables) + place, sizeof word);
    return word;
  };
  return layout.object_with_vtables != nullptr && word_at(offset) - word_at(0) < max_distance;
}

bool has_member_besides_vtables(const Layout& layout, std::size_t begin, std::size_t end) {
  constexpr std::size_t size = sizeof(void*);
  for (std::size_t word = (begin + size - 1) / size * size; word + size <= end; word += size) {
    if (!is_vtable_pointer(layout, word)) continue;
    if (has_member_between(layout, begin, word)) return true;
    begin = word + size;
  }
  return has_member_between(layout, begin, end);
}

}  // namespace

bool Layout::has_member_outside(const std::multimap<std::size_t, std::size_t>& ranges) const {
  std::size_t end = 0;
  for (const auto& [offset, bytes] : ranges) {
    if (has_member_besides_vtables(*this, end, offset)) return true;
    end = std::max(end, offset + bytes);
  }
  return has_member_besides_vtables(*this, end, size);
}

}  // namespace keel::detail
