#include "runtime/machine/recipe_marks.hpp"

#include "core/base/byte_text.hpp"
#include "core/raft/bytes.hpp"
#include "core/wire/checksum.hpp"

namespace keel {

std::vector<std::byte> recipes_head(std::uint64_t state_size) {
  std::vector<std::byte> head;
  ByteWriter out(head);
  out.bytes(as_bytes(recipe_mark));
  out.put(state_size);
  out.put(wire::checksum_of(head));
  return head;
}

Result<std::uint64_t> size_of_recipes(ByteView beginning) {
  constexpr std::uint64_t largest_state = std::uint64_t{1} << 32;
  ByteReader in(beginning);
  in.require(as_text(in.bytes(recipe_mark.size())) == recipe_mark);
  const auto size = in.take<std::uint64_t>();
  const auto checksum = in.take<std::uint64_t>();
  if (!in.ok() || checksum != wire::checksum_of(beginning.first(recipes_head_size - sizeof checksum))) return 0;
  if (size > largest_state) return fail(ErrorCode::corrupt, "the recipes in the snapshot have an impossible size");
  return recipes_head_size + size;
}

Error missing_recipes_error() {
  return {ErrorCode::unsupported,
          "this replica has no recipes: on every replica, put a RecipeMachine around the state machine, or set "
          "`recipes` (C, Python)"};
}

}  // namespace keel
