#pragma once

#include <bitset>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "keel/base/error.hpp"
#include "keel/raft/access.hpp"
#include "keelkv/commands/command.hpp"
#include "keelkv/namespace.hpp"

namespace keelkv {

// A user's rules are checked against a command's categories, and against how the command uses its keys. Both are those
// of Redis.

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
// Whether the command is in @read, @pubsub or @admin.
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

// What a user may do, in the syntax of Redis's ACL SETUSER. User::rules holds the result of `text`. A new object allows
// nothing.
class AclRules {
 public:
  // The limit for all key patterns together. Channel patterns have a separate limit of the same size.
  static constexpr std::size_t max_pattern_bytes = 8u << 10;
  static constexpr std::size_t max_command_rules = 512;

  enum class Passwords : std::uint8_t {
    usual,
    nopass,  // any password is accepted
    reset,   // only for the default user: requirepass is not one of its passwords
  };
  struct Denial {
    // With neither, the command itself is not allowed.
    std::optional<std::string_view> key = {};
    std::optional<std::string_view> channel = {};
  };

  // The rules that a role implies for a user without explicit rules.
  [[nodiscard]] static std::string_view text_for(UserRole role);
  // Reads what `text` has written, perhaps in a later version with more commands. Any other text allows nothing.
  [[nodiscard]] static AclRules from_text(std::string_view text);
  [[nodiscard]] std::string text() const;

  // Applies one rule about commands, keys or channels. Error: `invalid`, in Redis's words; nothing has changed then.
  [[nodiscard]] Result<void> apply(std::string_view rule);
  void set_passwords(Passwords passwords) { passwords_ = passwords; }

  [[nodiscard]] bool allows_everything() const { return has_all_keys_ && has_all_commands_ && has_all_channels_; }
  [[nodiscard]] bool allows(const CommandSpec& command) const;
  // Why the command is denied; none if it is allowed. The number of `args` must be valid. The result may point into
  // `args`.
  [[nodiscard]] std::optional<Denial> denial(const CommandSpec& command, Args args) const;

  [[nodiscard]] Passwords passwords() const { return passwords_; }
  // The parts of ACL GETUSER.
  [[nodiscard]] std::string commands_text() const;
  [[nodiscard]] std::string keys_text() const;
  [[nodiscard]] std::string channels_text() const;
  // The key, channel and command rules together, as in ACL LIST.
  [[nodiscard]] std::string permissions_text() const;

  bool operator==(const AclRules&) const = default;

 private:
  struct KeyPattern {
    std::string glob;
    KeyUse use;
    bool operator==(const KeyPattern&) const = default;
  };
  static constexpr std::size_t max_commands = 512;  // upper bound for the size of the command table

  Result<void> apply(std::string_view rule, bool takes_any_command);
  Result<void> add_commands(std::string_view rule, bool takes_any_command);
  Result<void> add_keys(std::string_view rule);
  Result<void> add_channels(std::string_view glob);
  [[nodiscard]] std::optional<Denial> channel_denial(const CommandSpec& command, Args args) const;

  Passwords passwords_ = Passwords::usual;
  std::vector<std::string> command_rules_{"-@all"};  // in order, without those that later ones override
  std::bitset<max_commands> allowed_;                // by position in `categorized_commands`
  bool has_all_commands_ = false;
  std::vector<KeyPattern> keys_;
  bool has_all_keys_ = false;
  std::vector<std::string> channels_;
  bool has_all_channels_ = false;
};

}  // namespace keelkv
