#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <limits>
#include <optional>
#include <string_view>

#include "keelkv/commands/command.hpp"
#include "keelkv/data/stream_id.hpp"

// XREAD and XREADGROUP. Their handlers accept BLOCK and never wait; this is what a client that waits needs besides.
namespace keelkv::streams {

// The arguments of either command. Everything points into them.
struct ReadRequest {
  std::optional<std::int64_t> timeout;                          // BLOCK, in milliseconds; 0: forever
  std::size_t count = std::numeric_limits<std::size_t>::max();  // for each stream
  std::optional<std::string_view> group;                        // XREADGROUP has one, and XREAD has none
  std::string_view consumer;
  bool no_ack = false;
  Args keys;
  Args ids;  // the last arguments, one for each key; not checked yet
};

// Error: the text to reply with.
[[nodiscard]] std::expected<ReadRequest, std::string_view> parse_read(Args args);

// What the id "$" stands for now; 0-0 if the key is not a stream. A client that waits must replace "$" by this id,
// written by `id_text`, or it would never see a new entry.
[[nodiscard]] StreamId last_id_of(KvView& view, std::string_view key);

enum class Readiness : std::uint8_t {
  nothing,       // the reply would be null, and only the consumer's idle time would change
  new_consumer,  // the reply would be null, but XREADGROUP would create its consumer
  answer,        // the reply would be entries or an error
};
// What the command would do now, in logarithmic time for each key. The result can change with any write to one of the
// keys, including those that do not count for WATCH (XGROUP SETID and DESTROY), and when a key is removed.
[[nodiscard]] Readiness readiness_of(KvView& view, const ReadRequest& request);

}  // namespace keelkv::streams
