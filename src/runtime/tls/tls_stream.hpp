#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "keel/port/executor.hpp"
#include "runtime/net/stream.hpp"
#include "runtime/net/worker.hpp"
#include "runtime/port/scoped_timer.hpp"
#include "runtime/tls/context.hpp"

namespace keel::tls {

// How long a handshake waits for the other side, whose processor may be starved. This side's own work does not count.
inline constexpr Duration longest_handshake = std::chrono::seconds(10);

// A session, and what has arrived for it.
struct Established {
  std::shared_ptr<Session> session;
  std::vector<std::byte> unread;
};

// Carries a handshake's bytes between a stream and a session, which computes on a worker. It has no time limit. It
// computes nothing for a stream that does not connect, or for a client that has left.
//
// Errors: those of the session; `unsupported` if the other side does not speak TLS; those of the stream before it is
// connected.
class Handshake {
 public:
  static constexpr std::size_t max_bytes = 48u << 10;  // from the other side
  static constexpr int max_steps = 32;

  struct Parts {
    Executor& executor;
    net::Stream& stream;  // must be destroyed together with this object
    std::shared_ptr<net::Worker> worker;
    std::string lane;
  };
  // A server begins with the client's first bytes, and a client with none.
  // `done` may destroy this object, and never runs from inside this call.
  Handshake(Parts parts, Established begun, Completion<Established> done);
  Handshake(const Handshake&) = delete;
  Handshake& operator=(const Handshake&) = delete;

  // False while the handshake waits for the other side.
  [[nodiscard]] bool is_computing() const { return ticket_ != nullptr; }
  // When the last step was computed; empty before the first.
  [[nodiscard]] std::optional<Instant> last_step() const { return last_step_; }
  // Whether a client has closed its stream before the server's first answer. Destroying this object then saves the
  // worker the costliest step.
  [[nodiscard]] bool is_abandoned();

 private:
  struct Step {
    Result<bool> is_complete;
    std::vector<std::byte> unread;
    std::vector<std::byte> out;
  };

  void begin();
  [[nodiscard]] Result<void> read_ahead();
  void compute(std::size_t bytes);
  void send();
  void receive();
  void lose(const Error& why);
  void finish(Result<Established> result);

  const Parts parts_;
  const std::shared_ptr<Session> session_;
  const bool is_server_;
  Completion<Established> done_;
  net::Worker::Ticket ticket_;
  Step step_;
  std::optional<Instant> last_step_;
  std::size_t received_ = 0;
  bool has_sent_ = false;
  int steps_ = 0;
};

// A stream that runs TLS over an inner stream.
//
// `write` reports bytes as taken only when the inner stream has taken their whole record, so closing loses nothing that
// was taken. The next `write` must therefore begin with the bytes that were offered and not taken.
class TlsStream final : public net::Stream {
 public:
  // Judges the other side after the handshake.
  using Check = std::function<Result<void>(const net::Certificate&)>;

  // Wraps a stream whose handshake is complete.
  TlsStream(Executor& executor, std::unique_ptr<net::Stream> inner, Established established);
  // Starts a handshake as the client. Until it ends, `read` and `write` return 0; if it fails, they return its error.
  TlsStream(Executor& executor, std::unique_ptr<net::Stream> inner, std::shared_ptr<Session> session,
            std::shared_ptr<net::Worker> worker, Check check);
  ~TlsStream() override;
  TlsStream(const TlsStream&) = delete;
  TlsStream& operator=(const TlsStream&) = delete;

  Result<std::size_t> read(std::span<std::byte> into) override;
  Result<std::size_t> write(std::span<const ByteView> pieces) override;
  void when_readable(Task task) override;
  void when_writable(Task task) override;
  void end_writing() override;
  void reset_when_closed() override;
  [[nodiscard]] net::Address local() const override { return inner_->local(); }
  [[nodiscard]] net::Address remote() const override { return inner_->remote(); }
  void limit_queueing(Duration most_delay) override { inner_->limit_queueing(most_delay); }
  void probe_when_idle(Duration idle) override { inner_->probe_when_idle(idle); }
  [[nodiscard]] bool needs_more_time() const override;
  [[nodiscard]] net::Proof proof() const override { return {true, session_ ? session_->certificate() : nullptr}; }

 private:
  struct Record {
    std::size_t end;    // the offset of the record's end in the bytes to send
    std::size_t plain;  // the bytes of plain text in the record
  };

  void on_handshake(Result<Established> established, const Check& check);
  std::size_t decrypt(ByteView& in, std::span<std::byte> into);
  Result<void> encrypt(std::span<const ByteView> pieces, std::vector<std::byte>& out);
  Result<std::size_t> send(ByteView bytes);
  void send_close_notify();

  Executor& executor_;
  const std::unique_ptr<net::Stream> inner_;
  std::optional<Handshake> handshake_;
  Instant established_at_ = executor_.now();
  std::shared_ptr<Session> session_;  // null during the handshake, and if that has failed
  std::optional<Error> failure_;      // of the handshake, or of reading
  Task readable_;                     // `readable_` and `writable_` wait for the handshake
  Task writable_;
  ScopedTimer read_timer_{executor_};
  ScopedTimer write_timer_{executor_};

  std::vector<std::byte> unread_;  // received, and not decrypted yet
  std::vector<std::byte> unsent_;  // encrypted, and not completely sent
  std::size_t sent_ = 0;           // how much of `unsent_` has been sent
  std::vector<Record> records_;    // the records that are not completely sent
  std::size_t unreported_ = 0;     // plain bytes that were sent, and that `write` has not returned yet
  bool has_ended_ = false;         // this side has ended its writing
};

// Whether a verified certificate is that of a node of the `wanted` cluster; empty: of this side's. One that names
// nobody is enough if the handshake has checked its host. Error: `denied`.
[[nodiscard]] Result<void> check_server(const Context& context, const net::Certificate& certificate, bool has_host,
                                        const std::string& wanted);

// How a client or a joining node authenticates a server.
struct DialOptions {
  std::shared_ptr<const Context> context;
  std::shared_ptr<net::Worker> worker;
  // Empty for a node: it ignores host names, and requires a node's certificate.
  std::string host;
  std::string cluster;  // empty: the cluster in this side's certificate
};
[[nodiscard]] std::unique_ptr<net::Stream> dial(Executor& executor, std::unique_ptr<net::Stream> stream,
                                                const DialOptions& dialling);

}  // namespace keel::tls
