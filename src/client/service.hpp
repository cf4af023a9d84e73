#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "client/follow_protocol.hpp"
#include "client/node_source.hpp"
#include "client/protocol.hpp"
#include "keel/node/node.hpp"

namespace keel::client {

// Runs the queries of clients on a state machine. Queries that have not begun when the machine is found to hang are
// refused, so that their clients ask another server. Must be owned by a shared_ptr. Lives on the node's executor.
class WaitingQueries : public std::enable_shared_from_this<WaitingQueries> {
 public:
  // Runs where the state may be read, and must not throw.
  using Query = std::move_only_function<Result<std::string>()>;

  WaitingQueries(Node& node, StateMachine& machine, Executor& executor)
      : node_(node), machine_(machine), executor_(executor) {}

  // `done` may be called at once.
  void run(ReadPoint point, Query query, Completion<std::string> done);

 private:
  // Shared with the machine's thread.
  struct Call {
    std::atomic<bool> is_claimed = false;  // by the query's start or by its refusal, whichever comes first
    Result<std::string> result = fail(ErrorCode::stopping, "the state machine has stopped before the query");
    Completion<std::string> done;  // only on the executor
  };

  void look_later();
  void refuse_all(const Error& why);

  Node& node_;
  StateMachine& machine_;
  Executor& executor_;
  std::map<std::uint64_t, std::weak_ptr<Call>> waiting_;  // by number; the machine owns them
  std::uint64_t last_number_ = 0;
  bool is_looking_ = false;
};

// Answers the requests of clients. Without sockets, so that the simulator can run it too.
class Responder {
 public:
  using Reply = std::move_only_function<void(Answer)>;

  virtual ~Responder() = default;
  // Each attempt is made once: if it cannot be served now, the client knows best where to try next. `reply` may be
  // called at once.
  virtual void handle(Request request, Reply reply) = 0;
  [[nodiscard]] virtual NodeId leader() const = 0;
  // Whether a host leads one of its groups. Such a cluster serves, even if its catalogue has no leader.
  [[nodiscard]] virtual bool leads_a_group() const { return false; }
  // Whether a host's cluster has a group that began with a backup. Takes time in proportion to the groups.
  [[nodiscard]] virtual bool has_imported_group() const { return false; }
};

// A Responder that serves requests from a node. It must outlive the calls that it has made to the node.
class Service final : public Responder {
 public:
  using AnswerQuery = std::function<Result<std::string>(std::string_view)>;
  // `machine` and `executor` are the node's. `answer` is ClientPortOptions::answer. The others: as for a NodeSource.
  Service(Node& node, StateMachine& machine, Executor& executor, AnswerQuery answer, std::size_t host_bytes = 0,
          NodeSource::JudgeSplit judge = {});

  void handle(Request request, Reply reply) override;
  // Serves a read with another function than the usual one.
  void read(Request request, std::shared_ptr<const AnswerQuery> answer, Reply reply);
  [[nodiscard]] NodeId leader() const override { return node_.raft().leader(); }

 private:
  [[nodiscard]] Result<void> check_sessions(bool opens_or_closes) const;
  void submit(const Request& request, Reply reply);
  void run_query(ReadPoint point, std::uint64_t id, WaitingQueries::Query query, Reply reply);
  void serve_consumer(const Request& request, Reply reply);
  void follow(const Request& request, const FollowRequest& asked, Reply reply);
  [[nodiscard]] Result<void> check_is_current(Index from, const LogPart& part) const;
  [[nodiscard]] Answer refusal(std::uint64_t id, const Error& error) const;
  [[nodiscard]] Answer answer_of(std::uint64_t id, Result<std::string> body) const;

  Node& node_;
  const std::shared_ptr<WaitingQueries> queries_;
  const bool has_sessions_;
  const std::shared_ptr<const AnswerQuery> answer_;  // shared with queries on the machine's thread
  NodeSource source_;
};

}  // namespace keel::client
