// A replica in one call: write-ahead log, TCP transport, identity checks and an event loop, put together.
//
// This header needs no Boost. Include keel/replica.hpp for Asio's completion tokens, for a
// replica on your own event loop, and for `transport`.
#pragma once

#include <cstdint>
#include <exception>
#include <filesystem>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "keel/follow.hpp"
#include "keel/node/node.hpp"
#include "keel/port/call_options.hpp"
#include "keel/port/event_log.hpp"
#include "keel/port/future.hpp"
#include "keel/port/session_machine.hpp"
#include "keel/port/simple_machine.hpp"
#include "keel/port/threaded_machine.hpp"
#include "keel/replica/admin.hpp"
#include "keel/replica/backup.hpp"
#include "keel/replica/callback.hpp"
#include "keel/replica/client_port.hpp"
#include "keel/replica/known_leader.hpp"
#include "keel/replica/leader_task.hpp"
#include "keel/replica/options.hpp"

namespace keel {

class ServerCore;
class TcpTransport;

// One replica of a cluster that runs your state machine: a Node with a write-ahead log, TCP connections to its peers,
// and a thread.
//
//   auto replica = keel::Replica::open({.cluster = "orders", .id = 1, .members = members, .directory = "data"},
//                                      machine);
//   if (!replica) return report(replica.error().message);
//   Result<Applied> bought = replica->submit("buy 3").get();
//   Result<int> price = replica->read([&] { return machine.price(); }).get();
//
// Every call is safe from any thread and works on any member, leader or not. `submit` and `read` either return a
// future, or take a callback after their options. With keel/replica.hpp they take any Asio completion token
// (`co_await replica.submit(..., use_awaitable)`).
// Callbacks run on the replica's thread, so they must not block; never wait for a future there. If that thread is
// blocked for five seconds, another one says so on standard error.
//
// The state machine also runs on the replica's thread, unless it has its own (ReplicaOptions::machine_thread). It must
// outlive the replica.
//
// At most 65,536 calls and 128 MiB of commands may be pending; further calls fail with `overloaded`: see
// `wait_for_room`.
class Replica {
  class Core;
  struct OpenSession;

 public:
  // Starts a replica on its own thread. Errors, with messages written for the person who starts the server: `invalid`
  // options, `locked` (another process uses the directory), `wrong_cluster`, `wrong_node`, `wrong_incarnation` (an old
  // copy of the data), `corrupt`, `storage_failed` (the disk), `io` (the address to listen at), `overloaded` (the disk
  // is full), `not_found` (no replica in `join_through` helped; or the only member has no data, and may not found a
  // cluster), `exists` (one with this id runs, or another member has this address), `unsupported` (no TLS in this
  // build), and those of Node::start.
  static Result<Replica> open(ReplicaOptions options, StateMachine& machine);
  // Starts a replica on your own `boost::asio::io_context`, which must be run by one thread and outlive the replica.
  // Call it on that thread, or before the loop runs. If you stop the loop, join its thread before you destroy the
  // replica. The first start after `recover_replica` runs the loop until the old log is applied, so it must come before
  // the loop runs.
  template <class Loop = ReplicaLoop>  // the default is for an argument in braces
  static Result<Replica> open(ReplicaOptions options, StateMachine& machine, Loop&& loop) {
    static_assert(
        requires { replica_loop(options, std::forward<Loop>(loop)); },
        "pass an io_context, and include <keel/replica.hpp>");
    const auto callers = replica_loop(options, loop);
    return open_on(&callers, std::move(options), machine);
  }

  Replica(Replica&&) noexcept = default;
  Replica& operator=(Replica&& other) noexcept;
  // Calls `close`. On the replica's own thread it cannot wait for the tasks of `while_leading`, which must not use the
  // replica afterwards: there, destroy it in the callback of `close`.
  ~Replica();

  // Replicates a command and returns the state machine's reply. While there is no leader, or the cluster is overloaded,
  // the command waits and is retried, as long as it is certain not to be in the log. Errors fall into three classes
  // (`outcome_of`): `unknown` means that the command may still be applied, for example after a timeout; with the others
  // it never will be. Unless ReplicaOptions::exactly_once is false, an attempt with an unknown outcome is repeated too,
  // and the commands are applied in the order of their submission.
  [[nodiscard]] std::future<Result<Applied>> submit(std::string_view command, CallOptions options = {}) {
    auto [done, future] = make_future<Applied>();
    begin_submit(*core_, command, options, std::move(done));
    return std::move(future);
  }
  template <class Token>
  auto submit(std::string_view command, CallOptions options, Token&& token) {
    return submit(command, Context(), options, std::forward<Token>(token));
  }

  // Submits a command with an object of yours. This replica's state machine finds it in Command::context, also if
  // another member leads or the command is retried, and it returns in Applied::context. It is never sent or stored, so
  // the state must not depend on it. Command::context is null on other replicas, in a replay, in a SpeculativeMachine,
  // and once the call has ended or this replica has loaded a snapshot. After an error, a machine on another thread may
  // still be using the object, and keeps it alive.
  //
  // The context is not in CallOptions, because a Client could not use it.
  template <class Object>
  [[nodiscard]] std::future<Result<Applied>> submit(std::string_view command, std::shared_ptr<Object> context,
                                                    CallOptions options = {}) {
    auto [done, future] = make_future<Applied>();
    begin_submit(*core_, command, options, std::move(done), std::move(context));
    return std::move(future);
  }
  template <class Token>
  auto submit(std::string_view command, Context context, CallOptions options, Token&& token) {
    if constexpr (detail::PlainCallback<Token, Applied>) {
      submit_and_post(command, options, detail::callback_of<Applied>(std::forward<Token>(token)), std::move(context));
    } else {
      return start_replica_call<Applied>(
          loop_of(*core_), core_,
          [command = std::string(command), context = std::move(context), options](
              Core& core, Completion<Applied> done) { begin_submit(core, command, options, std::move(done), context); },
          std::forward<Token>(token));
    }
  }

  using Results = std::vector<Result<Applied>>;  // of `submit_all`, in the order of its commands
  // Submits many commands with one call, which is faster, and returns the result of each when all have one. They are
  // separate commands: others may come between them, and each can fail alone. They keep their order, as for
  // `submit`. An error in place of the list means that none was submitted: `overloaded`, `stopping`, or `too_large`
  // (more than may ever be pending).
  [[nodiscard]] std::future<Result<Results>> submit_all(std::vector<std::string> commands, CallOptions options = {}) {
    auto [done, future] = make_future<Results>();
    begin_submit_all(*core_, std::move(commands), options, std::move(done));
    return std::move(future);
  }
  template <class Token>
  auto submit_all(std::vector<std::string> commands, CallOptions options, Token&& token) {
    return start_replica_call<Results>(
        loop_of(*core_), core_,
        [commands = std::move(commands), options](Core& core, Completion<Results> done) mutable {
          begin_submit_all(core, std::move(commands), options, std::move(done));
        },
        std::forward<Token>(token));
  }

  // For callers that can be faster than the cluster: completes as soon as at most half of the limits on pending calls
  // and their bytes are used, perhaps at once. Others may fill them again first. Every pending call has a timeout, so
  // this ends too.
  // Errors: `stopping`, `overloaded` (65,536 callers wait).
  [[nodiscard]] std::future<Result<void>> wait_for_room() {
    auto [done, future] = make_future<void>();
    begin_wait(*core_, std::move(done));
    return std::move(future);
  }
  template <class Token>
  auto wait_for_room(Token&& token) {
    return start_replica_call<void>(
        loop_of(*core_), core_, [](Core& core, Completion<void> done) { begin_wait(core, std::move(done)); },
        std::forward<Token>(token));
  }

  // Commands that are applied exactly once, in an order that is independent of the replica's own. See `open_session`.
  class Session {
   public:
    // Like Replica::submit. A command that has timed out is applied before the next one that succeeds, or never.
    [[nodiscard]] std::future<Result<Applied>> submit(std::string_view command, CallOptions options = {}) {
      auto [done, future] = make_future<Applied>();
      begin_submit(*session_, std::string(command), options, std::move(done));
      return std::move(future);
    }
    template <class Token>
    auto submit(std::string_view command, CallOptions options, Token&& token) {
      return submit(command, Context(), options, std::forward<Token>(token));
    }
    // With a context, as in Replica::submit.
    template <class Object>
    [[nodiscard]] std::future<Result<Applied>> submit(std::string_view command, std::shared_ptr<Object> context,
                                                      CallOptions options = {}) {
      auto [done, future] = make_future<Applied>();
      begin_submit(*session_, std::string(command), options, std::move(done), std::move(context));
      return std::move(future);
    }
    template <class Token>
    auto submit(std::string_view command, Context context, CallOptions options, Token&& token) {
      return start_replica_call<Applied>(
          loop_of(*session_), session_,
          [command = std::string(command), context = std::move(context), options](OpenSession& session,
                                                                                  Completion<Applied> done) mutable {
            begin_submit(session, std::move(command), options, std::move(done), std::move(context));
          },
          std::forward<Token>(token));
    }

   private:
    friend class Replica;
    explicit Session(std::shared_ptr<OpenSession> session) : session_(std::move(session)) {}
    std::shared_ptr<OpenSession> session_;
  };

  // Returns a session, and needs no leader for that: the first command opens it in the log, and so does the first after
  // it has expired. It can be used from any thread, for many commands at once, and copies of it are the same session.
  // When the last copy is destroyed and all its commands are answered, it is closed, without blocking. Use it only
  // while the replica exists. Errors: `stopping`, and `unsupported` if the cluster has no sessions: see
  // ReplicaOptions::exactly_once.
  [[nodiscard]] std::future<Result<Session>> open_session(CallOptions options = {}) {
    auto [done, future] = make_future<Session>();
    begin_session(*core_, options, std::move(done));
    return std::move(future);
  }
  template <class Token>
  auto open_session(CallOptions options, Token&& token) {
    return start_replica_call<Session>(
        loop_of(*core_), core_,
        [options](Core& core, Completion<Session> done) { begin_session(core, options, std::move(done)); },
        std::forward<Token>(token));
  }

  // A read: calls `query` on the state machine's thread and returns its result. Unless `options` ask for less, the
  // state machine then holds every write that was acknowledged anywhere before this call. `query` may take a ReadPoint.
  // Errors: `no_leader` or `timed_out` (no majority answered in time), `overloaded`, `stopping`, `failed` (the query
  // threw). Retrying a read is always safe. The timeout also ends a query that waits for a ThreadedMachine, but not one
  // that has begun.
  template <class Query>
  [[nodiscard]] auto read(Query query, ReadOptions options = {}) {
    using T = Answer<Query>;
    auto [done, future] = make_future<T>();
    begin_query<T>(*core_, options, std::move(query), std::move(done));
    return std::move(future);
  }
  template <class Query, class Token>
  auto read(Query query, ReadOptions options, Token&& token) {
    using T = Answer<Query>;
    return start_replica_call<T>(
        loop_of(*core_), core_,
        [query = std::move(query), options](Core& core, Completion<T> done) mutable {
          begin_query<T>(core, options, std::move(query), std::move(done));
        },
        std::forward<Token>(token));
  }

  // Follows the commands that this replica's state machine executes, from the index `from` on; 0 and 1 both mean the
  // beginning. Works on any member, and goes on when the leader changes. Errors come from the consumer's calls.
  [[nodiscard]] Consumer follow(Index from, FollowOptions options = {});

  // Runs `task` on a thread of its own whenever this replica becomes ready to lead: its first entry is committed, and
  // the state machine has applied all before it. Each run gets a higher fencing token. It is asked to stop when
  // leadership ends or is being handed over, and when the replica closes or fails; a std::stop_callback then runs on
  // the replica's thread, and must not block.
  //
  //   auto job = replica.while_leading([&](std::stop_token stop, const keel::Leadership& lead) {
  //     while (!stop.stop_requested()) export_next(lead.token);
  //   });
  //
  // The next run begins only when the last has returned. A task that returns by itself runs again with the next
  // leadership. One that throws is logged, and runs again after a pause of 1 to 32 s. The task ends for good with its
  // handle, or with `close`. It may close or destroy the replica itself.
  LeaderTask while_leading(LeaderFunction task);

  // Changes the members, all changes at once; see Node::change_members for what happens and the errors. While there is
  // no leader, the change waits. `{{.id = NodeId(4), .role = MemberRole::none}}` removes a member, and holds
  // its id out (MemberChange::hold). New ones add themselves: ReplicaOptions::join_through.
  [[nodiscard]] std::future<Result<Index>> change_members(std::vector<MemberChange> changes,
                                                          ChangeOptions options = {});

  // Adds, changes or removes a user on all members. Repeating a change does no harm. `status().members->access` lists
  // the users.
  // Errors: `invalid`, also if it would remove the last administrator;
  // `unsupported` for a password in a build without OpenSSL; `no_leader`, `overloaded`, `stopping`; `timed_out`, after
  // which it may still be made.
  [[nodiscard]] std::future<Result<void>> change_user(UserChange change, CallOptions options = {});

  // Writes a backup into a new file, from which `restore_replica` or `keelctl restore` makes a new cluster. It has
  // every command that was acknowledged anywhere before this call. The replica takes a snapshot and goes on serving,
  // while another thread copies it, a few MiB at a time. The file appears when it is complete, checked and durable;
  // until then it is `path`.part. Errors:
  // - `exists`: there is a file `path`, which is never replaced. `locked`: another backup is being written there.
  // - `no_leader`, `timed_out`: as for a read. BackupOptions::local needs no leader.
  // - `unsupported`: the state machine has no snapshots, or there is a gate (BackupOptions::without_gate_data).
  // - `failed`: this replica or its state machine has failed, or its state differs from that of the others. Use another
  //   one.
  // - `not_found`: the directory does not exist, or newer snapshots kept replacing the one that was being copied.
  // - `overloaded` (no space, or eight backups are in progress), `corrupt`, `io`, `stopping`.
  [[nodiscard]] std::future<Result<BackupInfo>> backup(std::filesystem::path path, BackupOptions options = {}) {
    auto [done, future] = make_future<BackupInfo>();
    begin_backup(*core_, std::move(path), options, std::move(done));
    return std::move(future);
  }
  template <class Token>
  auto backup(std::filesystem::path path, BackupOptions options, Token&& token) {
    return start_replica_call<BackupInfo>(
        loop_of(*core_), core_,
        [path = std::move(path), options](Core& core, Completion<BackupInfo> done) mutable {
          begin_backup(core, std::move(path), options, std::move(done));
        },
        std::forward<Token>(token));
  }

  // Lets all members compare their states now; see Node::verify for the result and the errors.
  [[nodiscard]] std::future<Result<StateCheck>> verify(CallOptions options = {.timeout = std::chrono::minutes(1)});

  // What this replica knows about itself and the cluster.
  [[nodiscard]] std::future<Result<NodeStatus>> status() const;
  // The next two calls never wait for the replica's thread, so callbacks may use them. They return what the replica
  // knew after its latest turn.
  //
  // Empty if no leader is known.
  [[nodiscard]] std::optional<KnownLeader> leader() const;
  // Whether a command that is submitted here now would be accepted; otherwise NodeStatus::not_ready says why. Also false
  // once the replica is closing, and while its thread is reported as blocked.
  [[nodiscard]] bool is_ready() const;

  // Completes as soon as this replica is ready, perhaps at once. Errors: `timed_out`, with the reason why it is not;
  // `failed`, `overloaded`, `stopping`.
  [[nodiscard]] std::future<Result<void>> wait_until_ready(CallOptions options = {}) {
    auto [done, future] = make_future<void>();
    begin_ready_wait(*core_, options.timeout, std::move(done));
    return std::move(future);
  }
  template <class Token>
  auto wait_until_ready(CallOptions options, Token&& token) {
    return start_replica_call<void>(
        loop_of(*core_), core_,
        [options](Core& core, Completion<void> done) { begin_ready_wait(core, options.timeout, std::move(done)); },
        std::forward<Token>(token));
  }

  // Saves a snapshot of all that this replica has applied, and returns its last index once it is durable. The timeout
  // limits only the wait until the save can begin. Errors: those of Node::take_snapshot, and `overloaded`.
  [[nodiscard]] std::future<Result<Index>> take_snapshot(CallOptions options = {}) {
    auto [done, future] = make_future<Index>();
    begin_snapshot(*core_, options.timeout, std::move(done));
    return std::move(future);
  }
  template <class Token>
  auto take_snapshot(CallOptions options, Token&& token) {
    return start_replica_call<Index>(
        loop_of(*core_), core_,
        [options](Core& core, Completion<Index> done) { begin_snapshot(core, options.timeout, std::move(done)); },
        std::forward<Token>(token));
  }

  // Makes `target` the leader, or with `nobody` the follower with the most complete log. Works on any member, and
  // succeeds if `target` leads already. The timeout limits the wait for a leader that can begin the transfer. Errors:
  // those of Node::transfer_leadership, and `overloaded`.
  [[nodiscard]] std::future<Result<void>> transfer_leadership(NodeId target = nobody, CallOptions options = {}) {
    auto [done, future] = make_future<void>();
    begin_transfer(*core_, target, options.timeout, std::move(done));
    return std::move(future);
  }
  template <class Token>
  auto transfer_leadership(NodeId target, CallOptions options, Token&& token) {
    return start_replica_call<void>(
        loop_of(*core_), core_,
        [target, options](Core& core, Completion<void> done) {
          begin_transfer(core, target, options.timeout, std::move(done));
        },
        std::forward<Token>(token));
  }

  // Transfers leadership if this replica leads, and stops: all pending calls are answered, and the state machine is not
  // called again. The transfer takes a few election timeouts at most. If only members of another release are left, they
  // compare their states first, which can take 35 election timeouts or a dozen digests. Returns when the replica has
  // stopped, and the tasks of `while_leading` have returned; in such a task it does not wait for them. On the replica's
  // own thread, which must not block, it stops at once without transferring leadership, and inside a ThreadedMachine or
  // a store's command it only begins to close; there, use the second form, which calls `done` at the end. Callbacks go
  // on until the replica is destroyed.
  void close();
  void close(Completion<void> done);

  // Runs a task on the replica's thread.
  void post(Task task);
  // The node, for anything this class has no call for. Use it only on the replica's thread: see `post`.
  [[nodiscard]] Node& node() const;
  // The connections to the other members. Use them only on the replica's thread.
  [[nodiscard]] TcpTransport& transport() const;
  // Asks `ReplicaOptions::observer` again which events it wants. Only on the replica's thread.
  void update_observer();
  // Changes `ReplicaOptions::log_levels`. Only on the replica's thread.
  void set_log_levels(LogLevels levels);
  // The numeric address of the admin port; empty if there is none.
  [[nodiscard]] std::string admin_address() const;
  // The numeric address of the port for clients; empty if there is none.
  [[nodiscard]] std::string client_address() const;

 private:
  friend ServerCore& host_of(const Replica& replica);

  explicit Replica(std::shared_ptr<Core> core);
  static Result<Replica> open_on(const ReplicaLoop* loop, ReplicaOptions options, StateMachine& machine);

  void submit_and_post(std::string_view command, const CallOptions& options, Completion<Applied> callback,
                       Context&& context);
  static void begin_submit(Core& core, std::string_view command, const CallOptions& options, Completion<Applied> done,
                           Context context = {});
  static void begin_submit(OpenSession& session, std::string command, CallOptions options, Completion<Applied> done,
                           Context context = {});
  static void begin_submit_all(Core& core, std::vector<std::string> commands, CallOptions options,
                               Completion<Results> done);
  static void begin_wait(Core& core, Completion<void> done);
  static void begin_session(Core& core, CallOptions options, Completion<Session> done);
  static void begin_read(Core& core, const ReadOptions& options, std::move_only_function<void(ReadPoint)> query,
                         Completion<void> done);
  static void begin_backup(Core& core, std::filesystem::path path, BackupOptions options, Completion<BackupInfo> done);
  static void begin_ready_wait(Core& core, Duration timeout, Completion<void> done);
  static void begin_snapshot(Core& core, Duration timeout, Completion<Index> done);
  static void begin_transfer(Core& core, NodeId target, Duration timeout, Completion<void> done);
  static const ReplicaLoop& loop_of(const Core& core);
  static const ReplicaLoop& loop_of(const OpenSession& session);

  template <class Query>
  static decltype(auto) ask(Query& query, const ReadPoint& point) {
    if constexpr (std::is_invocable_v<Query&, const ReadPoint&>) {
      return query(point);
    } else {
      return query();
    }
  }
  template <class Query>
  using Answer = std::decay_t<decltype(ask(std::declval<Query&>(), std::declval<const ReadPoint&>()))>;

  template <class T, class Query>
  static Result<T> answer(Query& query, const ReadPoint& point) {
    try {
      if constexpr (std::is_void_v<T>) {
        ask(query, point);
        return {};
      } else {
        return ask(query, point);
      }
    } catch (const std::exception& thrown) {
      return fail(ErrorCode::failed, std::string("the query threw an exception: ") + thrown.what());
    } catch (...) {
      return fail(ErrorCode::failed, "the query threw something other than a std::exception");
    }
  }
  // The query may run on another thread than the completion, which owns it.
  template <class T, class Query>
  static void begin_query(Core& core, const ReadOptions& options, Query query, Completion<T> done) {
    struct Reading {
      Query query;
      Completion<T> done;
      std::optional<Result<T>> result = {};
    };
    std::unique_ptr<Reading> reading(new Reading{std::move(query), std::move(done)});
    auto run = [&shared = *reading](ReadPoint point) { shared.result.emplace(answer<T>(shared.query, point)); };
    begin_read(core, options, run, [reading = std::move(reading)](Result<void> ran) {
      if (ran && reading->result) return reading->done(std::move(*reading->result));
      reading->done(std::unexpected(std::move(ran).error()));
    });
  }

  std::shared_ptr<Core> core_;
};

}  // namespace keel
