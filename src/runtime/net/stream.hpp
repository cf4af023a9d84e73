#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <span>

#include "keel/base/payload.hpp"
#include "keel/base/time.hpp"
#include "keel/port/completion.hpp"
#include "runtime/net/address.hpp"
#include "runtime/net/proof.hpp"

namespace keel::net {

// The most pieces that one write takes.
inline constexpr std::size_t max_gathered = 64;

// What `Stream::read` returns after the last byte, if the other side has closed the stream in order.
[[nodiscard]] inline std::unexpected<Error> end_of_stream() {
  return fail(ErrorCode::stopping, "the other side closed the connection");
}
[[nodiscard]] inline bool is_end_of_stream(const Error& error) { return error.code == ErrorCode::stopping; }

// Bytes in both directions, in order. No call blocks. Use and destroy it on its network's executor, which must outlive
// it. Destroying it closes it; that is allowed inside its tasks, and no task runs afterwards.
//
// Errors of `read` and `write`: `io`; `not_found` if the other machine says that nobody listens there; `overloaded` if
// a limit of this machine has ended the stream; with TLS also `denied` and `unsupported` (tls/tls_stream.hpp).
class Stream {
 public:
  virtual ~Stream() = default;

  // Returns the number of bytes read, 0 if none has arrived. `into` must not be empty.
  [[nodiscard]] virtual Result<std::size_t> read(std::span<std::byte> into) = 0;
  // Returns the number of bytes taken from the start of `pieces`, 0 if there is no room. The next call must go on with
  // the rest.
  [[nodiscard]] virtual Result<std::size_t> write(std::span<const ByteView> pieces) = 0;

  // Runs `task` once, when `read` may return bytes or an error; never from inside this call. One task waits at a time.
  virtual void when_readable(Task task) = 0;
  // Runs `task` once, when `write` may take bytes or return an error; never from inside this call. One task waits at a
  // time.
  virtual void when_writable(Task task) = 0;

  // The other side reads what was written, and then the end of the stream. This side can still read.
  virtual void end_writing() = 0;
  // Closing will drop unsent bytes, and the other side will get an error.
  virtual void reset_when_closed() = 0;

  // Both addresses are numeric.
  [[nodiscard]] virtual Address local() const = 0;
  [[nodiscard]] virtual Address remote() const = 0;

  // A hint for bulk data, before the stream is connected: keep so little in flight that other streams on a slow link
  // wait at most this long.
  virtual void limit_queueing(Duration /*most_delay*/) {}
  // A hint for protocols without keepalives: after `idle` without traffic, probe the other side, and fail after as long
  // again without an answer.
  virtual void probe_when_idle(Duration /*idle*/) {}

  // Whether a TLS handshake explains why the other side has not answered yet. A protocol then puts off the deadline of
  // its greeting, because another attempt would only repeat the costly work. This is true for a bounded time.
  [[nodiscard]] virtual bool needs_more_time() const { return false; }

  // The proof is complete once a byte was read, or the stream was accepted.
  [[nodiscard]] virtual Proof proof() const { return {}; }
};

using Accepted = std::function<void(std::unique_ptr<Stream>)>;
// Puts TLS on a stream that was dialled. Empty: plain text.
using Protect = std::function<std::unique_ptr<Stream>(std::unique_ptr<Stream>)>;

}  // namespace keel::net
