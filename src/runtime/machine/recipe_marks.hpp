// How the rest of Keel recognizes what belongs to a RecipeMachine, which is in a layer of its own.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "keel/base/error.hpp"
#include "keel/base/payload.hpp"
#include "keel/port/state_machine.hpp"

namespace keel {

// Begins each command, query and reply of the recipes, and is the id of their only timer. No text begins with its
// first byte. The timer exists from the first command on, so a snapshot's timers show whether it has recipes.
inline constexpr std::string_view recipe_mark = "\xffKEELRC1";

// The first byte decides for nearly all other commands, without a call of memcmp.
[[nodiscard]] inline bool has_recipe_mark(std::string_view bytes) {
  return bytes.starts_with(recipe_mark.front()) && bytes.starts_with(recipe_mark);
}

// Earlier releases pass a command with the mark to the program's machine, so below this level every release does.
inline constexpr std::uint32_t format_with_recipes = format_with_histories;

// `command` is a Command or a FollowedCommand.
[[nodiscard]] bool is_marked_for_recipes(const auto& command) {
  return command.is_timer() ? command.timer_id == recipe_mark : has_recipe_mark(command.text());
}

// The timer counts at any level, because a group that is imported with it begins at level 2.
[[nodiscard]] inline bool belongs_to_recipes(const Command& command) {
  return is_marked_for_recipes(command) && (command.is_timer() || command.format_level >= format_with_recipes);
}

inline constexpr std::size_t recipes_head_size = 24;

// The bytes that come before the state of the recipes in a snapshot, if that state has this size.
[[nodiscard]] std::vector<std::byte> recipes_head(std::uint64_t state_size);
// How many bytes a RecipeMachine has put before the snapshot of its inner machine, the head included; 0 if none.
// `beginning` has the first `recipes_head_size` bytes, or the whole snapshot. Error: `corrupt`.
[[nodiscard]] Result<std::uint64_t> size_of_recipes(ByteView beginning);

// For a replica that gets commands or a snapshot of the recipes, and has no RecipeMachine.
[[nodiscard]] Error missing_recipes_error();

}  // namespace keel
