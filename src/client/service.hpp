#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "client/follow_protocol.hpp"
#include "client/node_source.hpp"
#include "client/protocol.hpp"

namespace keel::client {

// Answers the requests of clients with a node. Without sockets, so that the simulator can run it too.
class Service {
 public:
  using Reply = std::move_only_function<void(Answer)>;
  using AnswerQuery = std::function<std::string(std::string_view)>;
  // `machine` is the node's. `answer` is ClientPortOptions::answer.
  Service(Node& node, StateMachine& machine, AnswerQuery answer);

  // Each attempt is made once: if this node cannot serve it now, the client knows best where to try next. `reply` may be
  // called at once. This object must outlive the node's calls.
  void handle(Request request, Reply reply);

  [[nodiscard]] NodeId leader() const { return node_.raft().leader(); }

 private:
  void submit(const Request& request, Reply reply);
  void read(Request request, Reply reply);
  void run_query(ReadPoint point, std::uint64_t id, std::string query, Reply reply);
  void serve_consumer(const Request& request, Reply reply);
  [[nodiscard]] Result<void> check_is_current(Index from, const LogPart& part) const;
  [[nodiscard]] Answer refusal(std::uint64_t id, const Error& error) const;
  [[nodiscard]] Answer answer_of(std::uint64_t id, Result<std::string> body) const;

  Node& node_;
  StateMachine& machine_;
  const bool has_sessions_;
  const std::shared_ptr<const AnswerQuery> answer_;  // shared with queries on the machine's thread
  NodeSource source_;
};

}  // namespace keel::client
