#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "keel/base/error.hpp"
#include "keelkv/namespace.hpp"
#include "runtime/net/framer.hpp"
#include "runtime/net/system/blocking_stream.hpp"
#include "runtime/tls/blocking.hpp"

namespace keelkv {

// A server's reply as its client sees it, in RESP2. An error reply is also an answer.
struct RespAnswer {
  enum class Kind : std::uint8_t { text, number, null, error, list } kind = Kind::null;
  std::string text;  // also holds the digits of a number
  std::vector<RespAnswer> items;
  bool operator==(const RespAnswer&) const = default;
};

inline constexpr std::size_t max_answer_bytes = 64u << 20;

// Removes one answer from the front of `bytes`. None if it is not complete yet; `bytes` is then unchanged. Error:
// `corrupt`: the bytes are not RESP, or a reply is larger than max_answer_bytes.
[[nodiscard]] Result<std::optional<RespAnswer>> take_answer(std::string_view& bytes);

// A small blocking client for programs that wait for each reply. Every call has a timeout. Not thread-safe.
class RespClient {
 public:
  // Tries all addresses of the host. With `tls`, the server's certificate must name the host. Errors: `io`,
  // `timed_out`; with TLS also `denied` and `unsupported`.
  Result<void> connect(const std::string& host, int port, std::chrono::milliseconds patience,
                       const keel::tls::Context* tls = nullptr);
  [[nodiscard]] bool connected() const { return stream_.has_value(); }
  void close();

  // Errors: `timed_out`, `io`, `corrupt` and `denied`. All close the connection, and the command may or may not have
  // taken effect. A host that disappears is noticed after about half a minute, however long `patience` is.
  Result<RespAnswer> call(const std::vector<std::string>& command, std::chrono::milliseconds patience);
  // Pipelines commands: sends all of them, then reads one reply for each.
  Result<std::vector<RespAnswer>> call_all(const std::vector<std::vector<std::string>>& commands,
                                           std::chrono::milliseconds patience);

 private:
  using Stream = keel::tls::Blocking<net::BlockingStream>;
  using Deadline = Stream::Deadline;
  Result<RespAnswer> answer(Deadline deadline);
  std::unexpected<Error> close_after(Error error);

  std::optional<Stream> stream_;
  net::Framer received_;
};

}  // namespace keelkv
