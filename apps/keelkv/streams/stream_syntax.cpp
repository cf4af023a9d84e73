#include "keelkv/streams/stream_syntax.hpp"

#include <charconv>

#include <fmt/format.h>

#include "keelkv/data/fields.hpp"
#include "keelkv/resp/resp_writer.hpp"

namespace keelkv::streams {

namespace {

constexpr std::size_t longest_id = 127;

// Unlike other numbers, the parts of an id may have leading blanks, a '+' and leading zeros.
std::optional<std::uint64_t> parse_id_part(std::string_view text) {
  while (text.starts_with(' '))
    text.remove_prefix(1);
  if (text.starts_with('+')) text.remove_prefix(1);
  std::uint64_t part = 0;
  const char* const end = text.data() + text.size();
  const auto parsed = std::from_chars(text.data(), end, part);
  return parsed.ec == std::errc{} && parsed.ptr == end ? std::optional(part) : std::nullopt;
}

std::optional<StreamId> read_bound(std::string_view text, bool is_start, RespWriter& reply) {
  const std::uint64_t sequence = is_start ? 0 : StreamId::largest_part;
  const bool is_excluded = text.starts_with('(');
  const auto id = is_excluded ? parse_id(text.substr(1), sequence) : parse_id_or_end(text, sequence);
  if (!id) reply.error(invalid_id);
  if (!id || !is_excluded) return id;
  const auto included = is_start ? id->next() : id->previous();
  if (!included) reply.error(fmt::format("ERR invalid {} ID for the interval", is_start ? "start" : "end"));
  return included;
}

}  // namespace

std::optional<StreamId> parse_id(std::string_view text, std::uint64_t sequence) {
  if (text.size() > longest_id) return std::nullopt;
  const std::size_t dash = text.find('-');
  const auto first = parse_id_part(text.substr(0, dash));
  const auto second = dash == std::string_view::npos ? sequence : parse_id_part(text.substr(dash + 1));
  return first && second ? std::optional(StreamId{*first, *second}) : std::nullopt;
}

std::optional<StreamId> parse_id_or_end(std::string_view text, std::uint64_t sequence) {
  if (text == "-") return StreamId();
  return text == "+" ? StreamId::largest() : parse_id(text, sequence);
}

std::string id_text(StreamId id) { return fmt::format("{}-{}", id.time, id.sequence); }

std::optional<std::int64_t> read_integer(std::string_view text, RespWriter& reply, std::string_view error) {
  const auto number = parse_integer(text);
  if (!number) reply.error(error);
  return number;
}

std::optional<std::vector<StreamId>> read_ids(Args words, RespWriter& reply) {
  std::vector<StreamId> ids;
  ids.reserve(words.size());
  for (const std::string_view word : words) {
    const auto id = parse_id(word);
    if (!id) return reply.error(invalid_id), std::nullopt;
    ids.push_back(*id);
  }
  return ids;
}

std::optional<StreamId> read_range_start(std::string_view text, RespWriter& reply) {
  return read_bound(text, true, reply);
}

std::optional<StreamId> read_range_end(std::string_view text, RespWriter& reply) {
  return read_bound(text, false, reply);
}

void reply_id(StreamId id, RespWriter& reply) {
  if (!reply.overflowed()) reply.bulk(id_text(id));
}

void reply_entry(StreamId id, const std::string* fields, RespWriter& reply) {
  reply.array(2);
  reply_id(id, reply);
  if (fields == nullptr) return reply.null_array();
  std::string_view rest = *fields;
  reply.array(*take_count(rest));
  while (!rest.empty() && !reply.overflowed())
    reply.bulk(*take_text(rest));
}

void reply_entries(const StreamValue& stream, std::size_t position, std::size_t count, bool backwards,
                   RespWriter& reply) {
  reply.array(count);
  for (auto entry = stream.entries()->find_by_order(position); count > 0 && !reply.overflowed(); --count) {
    reply_entry(entry->first, &entry->second, reply);
    if (count > 1) backwards ? --entry : ++entry;
  }
}

void reply_invalid_options(std::string_view container, Args args, RespWriter& reply) {
  reply.error(
      fmt::format("ERR unknown subcommand or wrong number of arguments for '{}'. Try {} HELP.", args[1], container));
}

}  // namespace keelkv::streams
