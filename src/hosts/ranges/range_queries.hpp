#pragma once

#include <memory>
#include <mutex>
#include <optional>
#include <vector>

#include "client/groups/span_protocol.hpp"
#include "hosts/ranges/command_threads.hpp"
#include "hosts/ranges/range_replica.hpp"
#include "hosts/replicas/channel.hpp"

namespace keel::multi {

// What one query sees: the state that its replica had when the query began. The query reads the database itself for as
// long as it keeps the turn, because no command can run then. It takes a view before it first steps aside.
//
// It is a StateMachine only because Group::read passes one.
class RangeQuery final : public StateMachine, public RangeAccess {
 public:
  // Call this with the turn.
  RangeQuery(RangeTable& table, const RangeRecord& record, CommandThreads::Turn turn);
  ~RangeQuery() override;
  RangeQuery(const RangeQuery&) = delete;
  RangeQuery& operator=(const RangeQuery&) = delete;

  // The query that this thread runs. Call it only inside one.
  [[nodiscard]] static RangeQuery& current();

  // Steps aside for good: see RangeOptions::concurrent_queries.
  void leave();
  // Calls RangeOptions::answer, and passes on what that throws. Errors: `invalid`, and those of `status`.
  [[nodiscard]] Result<std::string> answer(const RangeOptions& options, std::string_view query) const;
  // Likewise, for this range's part of a span. Returns a SpanAnswer.
  [[nodiscard]] Result<std::string> answer_span(const RangeOptions& options, const client::SpanQuestion& span,
                                                std::string_view query);

  Index applied() override { return {}; }
  void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override;

 private:
  [[nodiscard]] ScanPage read_page(std::string_view from, std::string_view end,
                                   const ScanOptions& limits) const override;
  [[nodiscard]] Result<std::optional<std::string>> read_key(std::string_view key) const override;
  [[nodiscard]] Result<void> read_span(const RangeDatabase::Span& span, RangeDatabase::Order order,
                                       const RangeDatabase::Visit& visit) const override;
  template <class Read>
  [[nodiscard]] auto aside(Read read) const;

  RangeTable& table_;
  KeyRange keys_;
  const CommandThreads::Turn turn_;
  RangeQuery* const outer_;  // simulated threads share a real one
  bool has_left_ = false;
  mutable std::mutex mutex_;  // for a query that reads from threads of its own
  mutable RangeTable::View view_;
  mutable std::optional<KeyRange> unread_;  // what the last scan has left, if it has found something
  mutable bool was_reverse_ = false;
};

// The queries of one replica. Lives on its loop.
class RangeQueries {
 public:
  using Query = std::move_only_function<void(ReadPoint)>;

  RangeQueries(CommandThreads& threads, GroupId group, std::shared_ptr<RangeTable> table,
               std::shared_ptr<const RangeReplica> replica, bool are_concurrent);

  // As StateMachine::run_read_query. The query finds its reader in RangeQuery::current.
  void run(ReadPoint point, Query query, Task then);

  // A query that has waited for room may begin after later tasks. Between these two calls it would miss the child's keys,
  // although the split may still be refused, so it waits for the second call. Add the split's tasks between the two calls.
  void begin_split();
  void end_split();

  // Lets no further query begin, or `then` run. Returns whether the last query has returned.
  [[nodiscard]] bool try_close();
  // Waits for that, and destroys the queries.
  void close();

 private:
  struct Gate;
  struct Call {
    ReadPoint point;
    Query query;
    Task then;
  };

  void send(std::unique_ptr<Call> call);

  CommandThreads& threads_;
  const GroupId group_;
  const std::shared_ptr<Gate> gate_;
  HeldCompletions sent_;  // they own the calls, which only the loop may destroy
  std::vector<std::unique_ptr<Call>> held_;
  bool is_splitting_ = false;
  bool is_closed_ = false;
};

}  // namespace keel::multi
