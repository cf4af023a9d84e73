#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "keelkv/resp/resp_answer.hpp"
#include "runtime/net/framer.hpp"
#include "runtime/net/system/blocking_stream.hpp"
#include "runtime/tls/blocking.hpp"

namespace keelkv {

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
