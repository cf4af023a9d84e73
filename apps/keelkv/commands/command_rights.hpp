// What a user needs for a command: its categories, and how it uses its keys. Both are those of Redis.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "keelkv/commands/command.hpp"

namespace keelkv {

using Categories = std::uint32_t;  // one bit for each of `category_names`

[[nodiscard]] std::span<const std::string_view> category_names();
// Finds a category by its name, in any letter case and without the '@'.
[[nodiscard]] std::optional<Categories> find_category(std::string_view name);

struct CategorizedCommand {
  const CommandSpec* spec;
  Categories categories;
};
// Every command and subcommand that can be run.
[[nodiscard]] std::span<const CategorizedCommand> categorized_commands();

// True for AUTH, HELLO, QUIT and RESET: no rule forbids them, and they work before a client has signed in.
[[nodiscard]] bool is_open_to_all(const CommandSpec& command);
// Whether the command is in @read or @admin.
[[nodiscard]] bool reads_or_administers(const CommandSpec& command);
// Whether Redis has this command, in lower case, and keelkv does not. Rules that were written for Redis may name it.
[[nodiscard]] bool is_only_in_redis(std::string_view name);

// `any`: the command shows only that a key exists, its type or its size.
enum class KeyUse : std::uint8_t { any = 0, read = 1, write = 2, both = 3 };
struct KeyUses {
  KeyUse first;
  KeyUse others;
};
[[nodiscard]] KeyUses key_uses_of(const CommandSpec& command, Args args);

}  // namespace keelkv
