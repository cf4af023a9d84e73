#include "keelkv/commands/databases.hpp"

#include <algorithm>
#include <utility>

#include "keelkv/data/kv_store.hpp"
#include "keelkv/resp/resp_writer.hpp"

namespace keelkv {

std::expected<DatabaseNumber, std::string_view> parse_database(std::string_view number, DatabaseNumber count) {
  const auto parsed = parse_integer(number);
  if (!parsed) return std::unexpected(errors::not_an_integer);
  if (!std::in_range<std::int32_t>(*parsed))
    return std::unexpected("ERR value is out of range, value must between -2147483648 and 2147483647");
  if (*parsed < 0 || *parsed >= count) return std::unexpected("ERR DB index is out of range");
  return static_cast<DatabaseNumber>(*parsed);
}

bool select_database(KvStore& store, Args args, RespWriter& reply) {
  const auto number = parse_database(args[1], store.databases());
  if (!number) return reply.error(number.error()), false;
  store.select(*number);
  reply.ok();
  return true;
}

bool uses_database(const CommandSpec& command) {
  if (command.has_keys()) return true;
  return (command.is_read() || command.is_write()) && command.group != "pubsub" && command.group != "scripting";
}

std::uint32_t version_for(const CommandSpec& command, Args args) {
  const auto is_not_first = [](std::string_view number) { return parse_database(number).value_or(0) != 0; };
  const auto is_db_option = [&](std::string_view word, std::string_view next) {
    return equal_ignoring_case(word, "db") && is_not_first(next);
  };
  if (command.is_select() && is_not_first(args[1])) return first_version_with_databases;
  if (command.name == "copy" && std::ranges::adjacent_find(args.subspan(3), is_db_option) != args.end())
    return first_version_with_databases;
  return command.since;
}

void DatabaseChoice::note_select(Args args) {
  meant_.reset();
  if (args.size() != 2) return;
  if (const auto number = parse_database(args[1])) meant_ = *number;
}

}  // namespace keelkv
