// TLS for tools, which wait for each reply and have no event loop.
#pragma once

#include <algorithm>
#include <chrono>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "runtime/net/stream.hpp"
#include "runtime/tls/tls_stream.hpp"

namespace keel::tls {

[[nodiscard]] inline WallTime system_time() {
  return WallTime(std::chrono::floor<WallTime::duration>(std::chrono::system_clock::now().time_since_epoch()));
}

// A client's connection, encrypted or not. `Wire` is like net::BlockingStream, which lies in a layer beside this one.
// Errors: those of the wire and of Session.
template <class Wire>
class Blocking {
 public:
  using Deadline = typename Wire::Deadline;

  // Plain text without a context. Otherwise the server must be a node of this side's cluster, with a certificate for
  // `host`. Also fails with `unsupported`, if the server does not speak TLS.
  [[nodiscard]] static Result<Blocking> over(Wire wire, const Context* context, const std::string& host,
                                             Deadline deadline) {
    Blocking made(std::move(wire));
    if (context == nullptr) return made;
    made.session_ = context->begin({.host = host, .now = system_time()});
    if (auto done = made.run_handshake(deadline); !done) return std::unexpected(done.error());
    if (auto good = check_server(*context, *made.session_->certificate(), true, {}); !good)
      return std::unexpected(good.error());
    return made;
  }

  // Reads at least one byte.
  [[nodiscard]] Result<std::size_t> read_some(std::span<std::byte> into, Deadline deadline) {
    if (session_ == nullptr) return wire_.read_some(into, deadline);
    while (true) {
      auto bytes = session_->decrypt(unread_, into, unsent_);
      if (!bytes || *bytes > 0) return bytes;
      if (auto received = receive(deadline); !received) return std::unexpected(received.error());
    }
  }

  [[nodiscard]] Result<void> write_all(ByteView bytes, Deadline deadline) {
    if (session_ == nullptr) return wire_.write_all(bytes, deadline);
    while (!bytes.empty()) {
      const ByteView record = bytes.first(std::min(bytes.size(), max_record_bytes));
      if (auto encrypted = session_->encrypt(record, unsent_); !encrypted) return encrypted;
      if (auto sent = send(deadline); !sent) return sent;
      bytes = bytes.subspan(record.size());
    }
    return {};
  }

  // Whether bytes have left the wire that `read_some` has not handled yet.
  [[nodiscard]] bool has_buffered() const {
    return session_ != nullptr && (!unread_.empty() || session_->has_decrypted());
  }

 private:
  explicit Blocking(Wire wire) : wire_(std::move(wire)) {}

  Result<void> run_handshake(Deadline deadline) {
    for (bool is_first = true;; is_first = false) {
      const auto is_complete = session_->handshake(unread_, unsent_);
      auto sent = send(deadline);  // also after a failure, so that the server gets the alert
      if (!is_complete) return std::unexpected(is_complete.error());
      if (!sent || *is_complete) return sent;
      auto received = receive(deadline);
      if (is_first && (received ? !is_record(unread_.front()) : net::is_end_of_stream(received.error())))
        return fail(ErrorCode::unsupported, "it does not speak TLS");
      if (!received) return received;
    }
  }

  // Whether the byte begins a TLS alert or handshake record.
  static bool is_record(std::byte first) { return first == std::byte{21} || first == std::byte{22}; }

  Result<void> send(Deadline deadline) {
    auto sent = wire_.write_all(unsent_, deadline);
    unsent_.clear();
    return sent;
  }

  // Reads from the wire only if nothing is unread: the session may have stopped after a record that holds no data.
  Result<void> receive(Deadline deadline) {
    if (!unread_.empty()) return {};
    arrived_.resize(4 * max_record_bytes);
    const auto bytes = wire_.read_some(arrived_, deadline);
    if (!bytes) return std::unexpected(bytes.error());
    unread_ = ByteView(arrived_).first(*bytes);
    return {};
  }

  Wire wire_;
  std::unique_ptr<Session> session_;  // null: plain text
  std::vector<std::byte> arrived_;
  ByteView unread_;  // in `arrived_`
  std::vector<std::byte> unsent_;
};

}  // namespace keel::tls
