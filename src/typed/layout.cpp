#include "keel/typed/layout.hpp"

#include <algorithm>
#include <bit>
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

}  // namespace

// Each base class may bring a pointer to a vtable, which looks like a member. None comes after the last member.
bool Layout::has_member_outside(const std::multimap<std::size_t, std::size_t>& ranges) const {
  if (has_vtables && ranges.empty()) return false;
  std::size_t end = 0;
  for (const auto& [offset, bytes] : ranges) {
    const bool may_be_vtable = has_vtables && offset >= end + sizeof(void*) && offset < end + (3 * sizeof(void*));
    if (!may_be_vtable && has_member_between(*this, end, offset)) return true;
    end = std::max(end, offset + bytes);
  }
  return has_member_between(*this, end, size);
}

}  // namespace keel::detail
