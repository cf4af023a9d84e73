#pragma once

#include <vector>

#include "client/protocol.hpp"
#include "runtime/net/connection.hpp"

namespace keel::client {

// A connection between a client and a replica, on either side. After `close` the owner may be gone.
class FrameConnection : public net::Connection {
 public:
  // All that is sent in one turn of the loop leaves in one write.
  template <class Message>
  void send(const Message& message) {
    if (is_closed()) return;
    append_frame(message, next_);
    flush_later();
  }
  // Starts writing the queued messages now, for a caller that is about to close.
  void flush();

 protected:
  using Connection::Connection;

  virtual void on_frame(ByteView frame) = 0;
  // The other side, the system or malformed data has ended the connection, which is closed.
  virtual void on_end(const Error& why) = 0;
  // Whether `on_frame` may be called. If not, nothing more is read until `receive`.
  [[nodiscard]] virtual bool may_receive() const { return true; }
  // Some bytes have arrived, or were sent.
  virtual void on_received() {}
  virtual void on_sent() {}

  // Starts or resumes reading. Call this at the start, and when `may_receive` has become true.
  void receive();
  void fail_with(const Error& why);
  [[nodiscard]] std::size_t unsent_bytes() const { return writing_.size() - sent_ + next_.size(); }

  FrameReader reader_;

 private:
  // A refused certificate is permanent; all other errors may be temporary. A server that dies looks like one without
  // TLS.
  void on_lost(const Error& why) override {
    on_end({why.code == ErrorCode::denied ? why.code : ErrorCode::io, why.message});
  }
  void on_partly_written(std::size_t bytes) override;
  void read_more();
  void flush_later();
  void write_next();

  std::vector<std::byte> writing_;
  std::size_t sent_ = 0;         // how much of `writing_` has been written
  std::vector<std::byte> next_;  // to be written after `writing_`
  bool is_flush_posted_ = false;
  bool is_receiving_ = false;  // a read is in progress, or received frames are being handled
};

}  // namespace keel::client
