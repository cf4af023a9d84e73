#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "keelkv/commands/command.hpp"
#include "keelkv/data/stream_value.hpp"

// How the commands on streams write ids and entries, in arguments and in replies.
namespace keelkv::streams {

inline constexpr std::string_view invalid_id = "ERR Invalid stream ID specified as stream command argument";

// "5-3", or "5", which has the sequence number `sequence`.
[[nodiscard]] std::optional<StreamId> parse_id(std::string_view text, std::uint64_t sequence = 0);
// Also accepts "-" and "+", the smallest and the largest id.
[[nodiscard]] std::optional<StreamId> parse_id_or_end(std::string_view text, std::uint64_t sequence = 0);
[[nodiscard]] std::string id_text(StreamId id);

// Each `read_` function replies with an error if it returns none.

[[nodiscard]] std::optional<std::int64_t> read_integer(std::string_view text, RespWriter& reply,
                                                       std::string_view error = errors::not_an_integer);
[[nodiscard]] std::optional<std::vector<StreamId>> read_ids(Args words, RespWriter& reply);
// The first and the last id of a range. A bound that begins with "(" is excluded.
[[nodiscard]] std::optional<StreamId> read_range_start(std::string_view text, RespWriter& reply);
[[nodiscard]] std::optional<StreamId> read_range_end(std::string_view text, RespWriter& reply);

void reply_id(StreamId id, RespWriter& reply);
// `fields` are packed; null for a pending entry that was deleted.
void reply_entry(StreamId id, const std::string* fields, RespWriter& reply);
// An array of `count` entries from a position on; towards the front if `backwards`. The entries must exist.
void reply_entries(const StreamValue& stream, std::size_t position, std::size_t count, bool backwards,
                   RespWriter& reply);
// The error for invalid options of a subcommand. `container` is in upper case.
void reply_invalid_options(std::string_view container, Args args, RespWriter& reply);

}  // namespace keelkv::streams
