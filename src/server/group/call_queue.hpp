#pragma once

#include <atomic>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "keel/port/call_options.hpp"
#include "keel/replica/options.hpp"
#include "runtime/port/call_batcher.hpp"
#include "server/group/admission.hpp"
#include "server/group/retries.hpp"

namespace keel {

// The calls of a group's users: accepted from any thread, bounded, repeated on the node while that is safe, and
// answered on the executor. Tasks on the executor refer to this object, so they must be destroyed before it.
class CallQueue {
 public:
  // A session is closed when its last reference is released.
  class Session;

  // Runs callbacks later, outside the node's turn.
  class Answers {
   public:
    virtual ~Answers() = default;
    // From any thread.
    virtual void add(Completion<Applied>&& done, Result<Applied>&& result) = 0;
  };

  explicit CallQueue(Executor& executor, Admission* whole = nullptr) : executor_(executor), admission_(whole) {}

  // On the executor, before the first call.
  void serve(Node& node, bool has_sessions) {
    node_ = &node;
    has_sessions_ = has_sessions;
  }
  // Before any other thread knows this queue. See ReplicaOptions::exactly_once.
  void share_session() { is_exactly_once_ = true; }
  // Before the first query.
  void run_queries_on(StateMachine& machine) { machine_ = &machine; }
  // On the executor. `task` runs whenever calls that came together have been passed to the node.
  void after_each_batch(std::function<void()> task) { batcher_->after_each_batch(std::move(task)); }

  // The following calls are safe from any thread. They are documented at keel::Replica.
  // With `answers`, which must outlive the queue's calls, `done` is passed there instead of being called.
  void submit(std::string_view command, const CallOptions& options, Completion<Applied>&& done,
              Answers* answers = nullptr, Context&& context = {});
  void submit(std::string_view command, Duration timeout, Completion<Applied> done, Answers* answers = nullptr,
              Context context = {}) {
    submit(command, CallOptions{timeout}, std::move(done), answers, std::move(context));
  }
  void submit(std::shared_ptr<Session> session, std::string_view command, Duration timeout, Completion<Applied> done,
              Context context = {}, std::optional<Term> expected_term = {});
  using Results = std::vector<Result<Applied>>;
  void submit_all(std::vector<std::string> commands, Duration timeout, Completion<Results> done,
                  std::optional<Term> expected_term = {});
  void open_session(Completion<std::shared_ptr<Session>> done);
  void read(ReadOptions options, Completion<ReadPoint> done);
  // A read, and then `query` where the state may be read. `query` must not throw. It has run if `done` gets no error,
  // and it never runs during or after `done`.
  void query(ReadOptions options, std::move_only_function<void(ReadPoint)> query, Completion<void> done);
  void wait_for_room(Completion<void> done);
  void change_members(std::vector<MemberChange> changes, ChangeOptions options, Completion<Index> done);
  void verify(Duration timeout, Completion<StateCheck> done);
  void status(Completion<NodeStatus> done);
  void wait_until_ready(Duration timeout, Completion<void> done);
  void request_snapshot(Duration timeout, Completion<Index> done);
  void transfer_leadership(NodeId target, Duration timeout, Completion<void> done);
  [[nodiscard]] bool is_closed() const { return closed_; }
  // Runs `task` on the executor, after the calls before it have begun.
  void post(Task task) { batcher_->add_urgent(std::move(task)); }

  // On the executor. As Node::take_snapshot, but a machine that seems to hang is asked again for this long.
  void take_snapshot(Duration timeout, Completion<Index> done);

  // On the executor. Refuses further calls.
  void close();
  // Refuses further calls, and answers the calls that wait in this queue. Calls that the node holds are answered when
  // the node stops.
  void stop();

 private:
  class Call;
  class CommandBatch;
  class CommandCall;
  class SessionLine;
  class ReadCall;
  class QueryCall;
  class MembersCall;
  class SnapshotCall;
  class TransferCall;
  class ReadyCall;

  [[nodiscard]] Result<void> enter(std::size_t bytes, std::size_t calls = 1);
  template <class T>
  bool admit(std::size_t bytes, Completion<T>& done, std::size_t calls = 1);
  void leave(std::size_t bytes, std::size_t calls = 1);
  [[nodiscard]] Instant deadline_after(Duration timeout) const;
  [[nodiscard]] ReadOptions with_deadline(ReadOptions options) const;
  [[nodiscard]] Task starter(std::unique_ptr<Retry> call);
  void start(std::unique_ptr<Retry> call);
  // Takes over an admitted command from a batch. `failure` is what the node has answered; null if it was not asked.
  void continue_alone(std::string_view command, Instant deadline, Completion<Applied>&& done, Answers* answers,
                      Context&& context, std::optional<Term> expected_term, Error* failure);
  // On the executor. The session of ReplicaOptions::exactly_once; null without that option, or if the cluster
  // has no sessions.
  [[nodiscard]] std::shared_ptr<Session> shared_session();
  [[nodiscard]] bool lacks_sessions() const;
  // Leaves `done` empty.
  static void deliver(Completion<Applied>& done, Answers* answers, Result<Applied>&& result);

  Executor& executor_;
  Node* node_ = nullptr;
  StateMachine* machine_ = nullptr;
  bool has_sessions_ = false;
  std::atomic<bool> closed_ = false;
  bool is_stopped_ = false;
  CommandBatch* open_batch_ = nullptr;  // that of the last gathered command; guarded by the batcher's lock
  Admission admission_;
  Retries retries_{executor_};

  bool is_exactly_once_ = false;
  std::weak_ptr<Session> shared_session_;  // null until a command needs it
  std::shared_ptr<Session> kept_session_;  // the same, until `close`

  const std::shared_ptr<CallBatcher> batcher_ = std::make_shared<CallBatcher>(executor_);
  std::vector<std::shared_ptr<SessionLine>> lines_;  // of all sessions; declared last, because they hold calls
};

}  // namespace keel
