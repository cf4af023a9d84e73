#pragma once

#include <memory>
#include <string>
#include <vector>

#include "runtime/net/stream.hpp"
#include "runtime/net/worker.hpp"
#include "runtime/tls/context.hpp"

namespace keel::tls {

// A session, and what has arrived for it.
struct Established {
  std::shared_ptr<Session> session;
  std::vector<std::byte> unread;
};

// Carries a handshake's bytes between a stream and a session, which computes on a worker. It has no time limit.
//
// Errors: those of the session; `unsupported` if the other side does not speak TLS; those of the stream before it is
// connected.
class Handshake {
 public:
  static constexpr std::size_t max_bytes = 48u << 10;  // from the other side
  static constexpr int max_steps = 32;

  struct Parts {
    net::Stream& stream;  // must be destroyed together with this object
    std::shared_ptr<net::Worker> worker;
    std::string lane;
  };
  // `done` may destroy this object, and never runs from inside this call.
  Handshake(Parts parts, Established begun, Completion<Established> done);
  Handshake(const Handshake&) = delete;
  Handshake& operator=(const Handshake&) = delete;

  // False while the handshake waits for the other side.
  [[nodiscard]] bool is_computing() const { return ticket_ != nullptr; }

 private:
  struct Step {
    Result<bool> is_complete;
    std::vector<std::byte> unread;
    std::vector<std::byte> out;
  };

  void compute(std::size_t bytes);
  void send();
  void receive();
  void lose(const Error& why);
  void finish(Result<Established> result);

  const Parts parts_;
  const std::shared_ptr<Session> session_;
  Completion<Established> done_;
  net::Worker::Ticket ticket_;
  Step step_;
  std::size_t received_ = 0;
  bool has_sent_ = false;
  int steps_ = 0;
};

}  // namespace keel::tls
