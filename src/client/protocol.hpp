#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "keel/node/node.hpp"
#include "keel/wire/frame.hpp"
#include "runtime/net/framer.hpp"

// What a client and a replica say to each other: docs/internals/formats.md.
namespace keel::client {

inline constexpr std::uint32_t protocol_version = 1;
// This version adds the requests of consumers. Only consumers ask for it, so that older servers can serve all other
// connections.
inline constexpr std::uint32_t version_with_following = 2;
// This version adds requests that name a group. Only connections for such requests ask for it.
inline constexpr std::uint32_t version_with_groups = 3;

// The first message of a connection, from the client.
struct Hello {
  std::uint32_t version = protocol_version;
  std::string cluster = {};
  std::string token = {};  // empty: none
  bool operator==(const Hello&) const = default;
};

// The replica's answer to a Hello.
struct Welcome {
  ErrorCode refusal = ErrorCode::invalid;
  std::string reason = {};              // empty: accepted
  NodeId node = nobody;                 // the replica
  NodeId leader = nobody;               // as far as the replica knows
  std::uint64_t max_request_bytes = 0;  // the longest body of a request
  bool operator==(const Welcome&) const = default;
};

enum class RequestKind : std::uint8_t {
  ping,     // shows that the other side is alive, and who leads
  command,  // `body` goes to the state machine
  session,  // opens a session, or closes the one that is given
  read,     // `body` goes to ClientPortOptions::answer
  // For consumers; `body` is a FollowRequest.
  follow,
  hold,
  snapshot,
};
[[nodiscard]] constexpr bool is_of_consumer(RequestKind kind) { return kind >= RequestKind::follow; }

struct Request {
  std::uint64_t id = 0;  // chosen by the client, and repeated in the answer
  RequestKind kind = RequestKind::ping;
  Duration timeout{};  // how long the client waits
  std::uint64_t session = 0;
  std::uint64_t sequence = 0;
  ReadLevel level = ReadLevel::linearizable;
  Duration max_age{};  // for ReadLevel::bounded
  std::string body = {};
  GroupId group = {};  // on a keel::Host
  bool operator==(const Request&) const = default;
};

struct Answer {
  std::uint64_t id = 0;
  NodeId leader = nobody;     // as far as the replica knows
  LogPosition position = {};  // of a command that was applied; with an error, the index is Error::first_available
  std::optional<ErrorCode> error = {};
  std::string body = {};  // the reply, or the error's message
  bool operator==(const Answer&) const = default;
};

// The message of the error `denied` for a consumer whose connection the server is closing. Clients compare the text, so
// it must not change.
inline constexpr std::string_view expelled_text = "this client is not allowed any more";

// Every message is a frame: its size, what it is, its fields and a checksum.
template <class Message>
void append_frame(const Message& message, std::vector<std::byte>& bytes);
template <class Message>
[[nodiscard]] std::vector<std::byte> encode(const Message& message) {
  std::vector<std::byte> bytes;
  append_frame(message, bytes);
  return bytes;
}
// `frame` is what FrameReader returns. Errors: `corrupt`; for a Hello also
// `wrong_version`.
template <class Message>
[[nodiscard]] Result<Message> decode(ByteView frame);

inline constexpr std::size_t max_text_bytes = 1024;  // of the texts in a Hello or Welcome
inline constexpr std::size_t max_greeting_bytes = 4096;
inline constexpr std::size_t max_body_bytes = wire::max_payload_bytes;
// Maximum number of unanswered requests per connection. Their bodies have at most Welcome::max_request_bytes together.
// The server pauses reading from a client that sends more.
inline constexpr std::size_t max_requests = 1000;
inline constexpr std::size_t max_consumer_requests = 2;  // unanswered per connection, apart from a group's holds
inline constexpr std::size_t max_batch_overhead = 64;   // beyond `max_body_bytes`, for a batch with the largest command
inline constexpr std::size_t max_overhead_bytes = 128;  // of a frame, besides texts and body

// Splits a stream of bytes into frames.
class FrameReader : public net::Framer {
 public:
  // A longer frame is an error.
  void set_longest(std::size_t bytes) { longest_ = bytes; }

  // The next complete frame, without its size, or nullopt. Error: `corrupt`: the stream is not of this protocol.
  [[nodiscard]] Result<std::optional<ByteView>> next();

 private:
  std::size_t longest_ = max_greeting_bytes;
};

}  // namespace keel::client
