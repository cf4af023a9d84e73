#include "keelkv/commands/command_table.hpp"

#include <algorithm>
#include <string>

#include <fmt/format.h>

#include "core/base/assert.hpp"
#include "keelkv/namespace.hpp"
#include "keelkv/resp/resp_writer.hpp"

namespace keelkv {

namespace {

constexpr std::size_t shown_bytes = 128;  // how much of a client's arguments an error message shows

std::string_view shortened(std::string_view text) { return text.substr(0, shown_bytes); }

const CommandSpec* find_subcommand(const CommandSpec& container, std::string_view name) {
  const std::size_t prefix = container.name.size() + 1;
  const auto found = std::ranges::find_if(container.subcommands, [&](const CommandSpec& candidate) {
    return equal_ignoring_case(candidate.name.substr(prefix), name);
  });
  return found == container.subcommands.end() ? nullptr : &*found;
}

std::string unknown_command(Args args) {
  std::string rest;
  for (const std::string_view arg : args.subspan(1)) {
    if (rest.size() >= shown_bytes) break;
    rest += fmt::format("'{}' ", arg.substr(0, shown_bytes - rest.size()));
  }
  return fmt::format("ERR unknown command '{}', with args beginning with: {}", shortened(args[0]), rest);
}

// The first eight bytes in lower case, as one number. Most names are no longer.
std::uint64_t head_of(std::string_view name) {
  std::uint64_t head = 0;
  for (const char c : name.substr(0, sizeof(head)))
    head = head << 8 | static_cast<unsigned char>(lower_case(c));
  return head;
}

std::string upper(std::string_view name) {
  std::string out(name);
  for (char& c : out)
    c = c >= 'a' && c <= 'z' ? static_cast<char>(c - ('a' - 'A')) : c;
  return out;
}

}  // namespace

void reply_time(std::int64_t milliseconds, std::uint64_t earlier, RespWriter& reply) {
  reply.array(2);
  reply.bulk(std::to_string(milliseconds / 1000));
  reply.bulk(
      std::to_string(milliseconds % 1000 * 1000 + static_cast<std::int64_t>(std::min<std::uint64_t>(earlier, 999))));
}

std::string_view client_name_error(std::string_view name) {
  constexpr std::size_t max_name_size = 128;
  if (name.size() > max_name_size) return "cannot be longer than 128 bytes.";
  const bool shows = std::ranges::all_of(name, [](char c) { return c > ' ' && c <= '~'; });
  return shows ? "" : "cannot contain spaces, newlines or special characters.";
}

std::size_t CommandTable::slot_for(std::string_view name) const {
  const std::uint64_t head = head_of(name);
  for (std::size_t slot = (head + name.size()) * 0x9e3779b97f4a7c15 >> 48;; ++slot) {
    const auto& [its_head, command] = by_name_[slot %= by_name_.size()];
    if (command == nullptr) return slot;
    if (its_head != head || command->name.size() != name.size()) continue;
    if (name.size() <= sizeof(head) || equal_ignoring_case(name, command->name)) return slot;
  }
}

const CommandTable& CommandTable::get() {
  static const CommandTable table;
  return table;
}

CommandTable::CommandTable() {
  for (const auto commands :
       {string_commands(),     bit_commands(),         lcs_commands(),           key_commands(),
        expiry_commands(),     scan_commands(),        hash_commands(),          set_commands(),
        list_commands(),       sorted_set_commands(),  sorted_range_commands(),  transaction_commands(),
        connection_commands(), client_commands(),      acl_commands(),           cluster_commands(),
        server_commands(),     persistence_commands(), introspection_commands(), keel_commands()}) {
    add(commands);
  }
  for (const auto commands :
       {stream_entry_commands(), stream_read_commands(), stream_group_commands(), stream_pending_commands(),
        stream_info_commands(), bitfield_commands(), sorted_algebra_commands(), sort_commands(), wait_commands()}) {
    add(commands);
  }
  for (const auto commands : {pop_commands(), publish_commands(), subscribe_commands()})
    add(commands);
  add(script_commands());
  add(sentinel_commands());
  add(dump_commands());
  std::ranges::sort(ordered_, {}, &CommandSpec::name);
}

void CommandTable::add(std::span<const CommandSpec> commands) {
  for (const CommandSpec& command : commands) {
    KEEL_ASSERT(find(command.name) == nullptr, "a command is in the table once");
    KEEL_ASSERT(2 * ordered_.size() < by_name_.size(), "the table of commands is at most half full");
    by_name_[slot_for(command.name)] = {head_of(command.name), &command};
    ordered_.push_back(&command);
  }
}

const CommandSpec* CommandTable::find(std::string_view name) const { return by_name_[slot_for(name)].command; }

const CommandSpec* CommandTable::find_in_full(std::string_view name) const {
  const std::size_t bar = name.find('|');
  const CommandSpec* const command = find(name.substr(0, bar));
  if (command == nullptr || bar == std::string_view::npos) return command;
  return find_subcommand(*command, name.substr(bar + 1));
}

const CommandSpec* CommandTable::find_in(Args args) const {
  const CommandSpec* const command = find(args[0]);
  if (command == nullptr || command->subcommands.empty() || args.size() == 1) return command;
  return find_subcommand(*command, args[1]);
}

std::variant<const CommandSpec*, CommandTable::Unknown> CommandTable::resolve(Args args) const {
  const CommandSpec* const container = find(args[0]);
  if (container == nullptr) return Unknown{unknown_command(args)};
  const CommandSpec* const command = container->subcommands.empty() ? container : find_in(args);
  if (command == nullptr) {
    return Unknown{
        fmt::format("ERR unknown subcommand '{}'. Try {} HELP.", shortened(args[1]), upper(container->name))};
  }
  if (!command->takes(args.size())) {
    return Unknown{fmt::format("ERR wrong number of arguments for '{}' command", command->name)};
  }
  return command;
}

std::vector<std::string_view> keys_of(const CommandSpec& command, Args args) {
  if (command.keys.find != nullptr) return command.keys.find(args);
  const auto size = static_cast<std::int64_t>(args.size());
  KeyPositions keys = command.keys;
  if (keys.counted_by > 0) {
    const auto count = parse_integer(args[static_cast<std::size_t>(keys.counted_by)]);
    if (!count || *count < 1 || *count > size - keys.counted_by - 1) return {};
    keys = {keys.counted_by + 1, keys.counted_by + static_cast<int>(*count), 1};
  }
  if (keys.first == 0) return {};
  const std::int64_t last = keys.last < 0 ? size + keys.last : keys.last;
  std::vector<std::string_view> found;
  for (std::int64_t i = keys.first; i <= last; i += keys.step)
    found.push_back(args[static_cast<std::size_t>(i)]);
  return found;
}

}  // namespace keelkv
