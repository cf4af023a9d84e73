#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "keelkv/commands/command.hpp"

namespace keelkv {

// All commands by name: one table for dispatching, for what replicas may apply, and for COMMAND.
class CommandTable {
 public:
  static const CommandTable& get();

  [[nodiscard]] std::span<const CommandSpec* const> all() const { return ordered_; }
  // Case-insensitive; null if there is no such command.
  [[nodiscard]] const CommandSpec* find(std::string_view name) const;
  // Finds a command, or a subcommand named as in "client|id".
  [[nodiscard]] const CommandSpec* find_in_full(std::string_view name) const;
  // The command or subcommand that `args` begin with, whatever their number.
  [[nodiscard]] const CommandSpec* find_in(Args args) const;

  // The requested command if the number of arguments is valid, otherwise the error to reply with.
  struct Unknown {
    std::string error;
  };
  [[nodiscard]] std::variant<const CommandSpec*, Unknown> resolve(Args args) const;

 private:
  struct Slot {
    std::uint64_t head = 0;  // of the command's name
    const CommandSpec* command = nullptr;
  };

  CommandTable();
  void add(std::span<const CommandSpec> commands);
  // The slot that has the command of this name, or the empty one that would get it.
  [[nodiscard]] std::size_t slot_for(std::string_view name) const;

  std::vector<const CommandSpec*> ordered_;
  // A hash table with linear probing. A write is looked up at least five times in a cluster, and a script's calls too.
  std::array<Slot, 1024> by_name_{};
};

// The keys among a command's arguments, whose number must be valid. Empty if the arguments give an invalid number of
// keys.
[[nodiscard]] std::vector<std::string_view> keys_of(const CommandSpec& command, Args args);

// A pattern among the arguments from which the command forms the names of further keys to read, as SORT does.
[[nodiscard]] std::optional<std::string_view> key_pattern_of(const CommandSpec& command, Args args);

// CLIENT HELP and similar: lists the subcommands of the container in `args`.
void list_subcommands(KvConnection& connection, Args args, RespWriter& reply);

// The parts of the table, each defined next to its handlers. Those in server/ are about connections and the server, and
// only declared here, so that nothing in this folder depends on the server.
std::span<const CommandSpec> string_commands();
std::span<const CommandSpec> bit_commands();
std::span<const CommandSpec> lcs_commands();
std::span<const CommandSpec> bitfield_commands();
std::span<const CommandSpec> key_commands();
std::span<const CommandSpec> expiry_commands();
std::span<const CommandSpec> scan_commands();
std::span<const CommandSpec> hash_commands();
std::span<const CommandSpec> set_commands();
std::span<const CommandSpec> list_commands();
std::span<const CommandSpec> sorted_set_commands();
std::span<const CommandSpec> sorted_range_commands();
std::span<const CommandSpec> sorted_algebra_commands();
std::span<const CommandSpec> sort_commands();
std::span<const CommandSpec> introspection_commands();

std::span<const CommandSpec> stream_entry_commands();
std::span<const CommandSpec> stream_read_commands();
std::span<const CommandSpec> stream_group_commands();
std::span<const CommandSpec> stream_pending_commands();
std::span<const CommandSpec> stream_info_commands();

std::span<const CommandSpec> dump_commands();

std::span<const CommandSpec> pop_commands();
std::span<const CommandSpec> publish_commands();
// Not in the table, because only nodes submit it: see messages/announcement.hpp.
[[nodiscard]] const CommandSpec& announcement_command();

std::span<const CommandSpec> subscribe_commands();
std::span<const CommandSpec> script_commands();

std::span<const CommandSpec> transaction_commands();
std::span<const CommandSpec> connection_commands();
std::span<const CommandSpec> client_commands();
std::span<const CommandSpec> acl_commands();
std::span<const CommandSpec> cluster_commands();
std::span<const CommandSpec> sentinel_commands();
std::span<const CommandSpec> server_commands();
std::span<const CommandSpec> persistence_commands();
std::span<const CommandSpec> wait_commands();
std::span<const CommandSpec> keel_commands();

}  // namespace keelkv
