#include "keelkv/streams/trimming.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "keelkv/resp/resp_writer.hpp"
#include "keelkv/streams/stream_syntax.hpp"

namespace keelkv::streams {

namespace {

std::optional<std::size_t> read_size(std::string_view option, std::string_view text, RespWriter& reply) {
  const auto size = read_integer(text, reply);
  if (!size) return std::nullopt;
  if (*size < 0) return reply.error(fmt::format("ERR The {} argument must be >= 0.", option)), std::nullopt;
  return static_cast<std::size_t>(*size);
}

// The number of entries in the whole blocks among the first `most`. The stream's last block is whole at any size.
std::size_t in_whole_blocks(const StreamValue& stream, std::size_t most) {
  if (most == stream.length()) return most;
  std::size_t block_start = 0;
  std::size_t block_bytes = 0;
  auto entry = stream.entries()->begin();
  for (std::size_t position = 0; position <= most; ++position, ++entry) {
    block_bytes += entry->second.size();
    if (position - block_start < Trimming::entries_in_block && block_bytes <= Trimming::bytes_in_block) continue;
    block_start = position;
    block_bytes = entry->second.size();
  }
  return block_start;
}

}  // namespace

bool Trimming::begins_with_option(Args rest) {
  const auto is = [&](std::string_view option) { return equal_ignoring_case(rest[0], option); };
  return rest.size() >= 2 && (is("maxlen") || is("minid") || is("limit"));
}

bool Trimming::take_option(Args& rest, RespWriter& reply) {
  if (equal_ignoring_case(rest[0], "limit")) {
    limit_ = read_size("LIMIT", rest[1], reply);
    rest = rest.subspan(2);
    return limit_.has_value();
  }
  if (has_threshold())
    return reply.error("ERR syntax error, MAXLEN and MINID options at the same time are not compatible"), false;
  const bool has_operator = rest.size() >= 3 && (rest[1] == "~" || rest[1] == "=");
  is_approximate_ = has_operator && rest[1] == "~";
  const std::string_view threshold = rest[has_operator ? 2 : 1];
  if (equal_ignoring_case(rest[0], "maxlen")) {
    max_length_ = read_size("MAXLEN", threshold, reply);
  } else {
    min_id_ = parse_id(threshold);
    if (!min_id_) reply.error(invalid_id);
  }
  rest = rest.subspan(has_operator ? 3 : 2);
  return has_threshold();
}

bool Trimming::check(bool needs_threshold, RespWriter& reply) const {
  if (!has_threshold() && limit_.value_or(0) > 0) {
    reply.error("ERR syntax error, LIMIT cannot be used without specifying a trimming strategy");
  } else if (!has_threshold() && needs_threshold) {
    reply.error("ERR syntax error, XTRIM must be called with a trimming strategy");
  } else if (limit_ && !is_approximate_) {
    reply.error("ERR syntax error, LIMIT cannot be used without the special ~ option");
  } else {
    return true;
  }
  return false;
}

std::size_t Trimming::apply(StreamValue& stream) const {
  if (!has_threshold()) return 0;
  std::size_t count =
      min_id_ ? stream.count_before(*min_id_) : stream.length() - std::min(*max_length_, stream.length());
  if (is_approximate_) {
    const std::size_t limit = limit_.value_or(default_limit);
    count = in_whole_blocks(stream, limit == 0 ? count : std::min(count, limit));
  }
  for (std::size_t i = 0; i < count; ++i)
    stream.remove_entry(stream.front_id());
  return count;
}

}  // namespace keelkv::streams
