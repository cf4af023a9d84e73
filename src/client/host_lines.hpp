#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "client/connector.hpp"

namespace keel::client {

// A client's connections to hosts, which all groups share. Each is made when it is first wanted. Calls go only to a
// server that has answered, so one that is down or silent holds up nothing.
class HostLines {
 public:
  static constexpr Duration dial_pause = std::chrono::milliseconds(250);  // after a failed connection attempt

  // `dialled` is called when an attempt to connect has ended, and must not call this object.
  HostLines(Connector& client, Executor& executor, std::function<void()> dialled);

  // Returns the server of `host` if it is responsive, otherwise the first responsive server from `start` on. Dials the
  // servers that had to be skipped.
  [[nodiscard]] std::optional<std::size_t> choose(NodeId host, std::size_t start);
  // Makes one attempt, as Dispatcher::call.
  void call(std::size_t server, Request request, Duration timeout, Completion<Answer> done);
  void close();

  // Why a server could not be reached, the last time that happened.
  [[nodiscard]] const Error& trouble() const { return trouble_; }
  // Whether every server has refused this client with a permanent error.
  [[nodiscard]] bool all_refuse() const;

 private:
  struct Line {
    std::unique_ptr<Connector> connector;
    NodeId host = nobody;  // the host that last answered at this address
    Instant dial_at = Instant::min();
    bool refuses = false;
  };

  [[nodiscard]] bool answers(Line& line);

  Executor& executor_;
  const std::function<void()> dialled_;
  std::vector<Line> lines_;
  Error trouble_{ErrorCode::no_leader, "no server has answered yet"};
};

}  // namespace keel::client
