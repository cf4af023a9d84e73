#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include <boost/smart_ptr/intrusive_ref_counter.hpp>

#include "keel/node/node.hpp"
#include "keelkv/blocking/attempts.hpp"
#include "keelkv/blocking/waiter.hpp"
#include "keelkv/commands/command.hpp"
#include "keelkv/commands/databases.hpp"
#include "keelkv/commands/kv_transaction.hpp"
#include "keelkv/messages/held_messages.hpp"
#include "keelkv/messages/subscriber.hpp"
#include "keelkv/namespace.hpp"
#include "keelkv/resp/pending_replies.hpp"
#include "keelkv/resp/resp_parser.hpp"
#include "keelkv/resp/resp_writer.hpp"
#include "keelkv/server/client_access.hpp"
#include "keelkv/server/users.hpp"
#include "keelkv/server/write_admission.hpp"
#include "keelkv/server/write_pipeline.hpp"
#include "runtime/net/stream.hpp"
#include "runtime/port/scoped_timer.hpp"

namespace keelkv {

class KvServer;

// Ends writing and discards unread input. Call this function before closing: a socket with unread bytes sends a reset,
// which may cost the client the last reply.
void end_after_reply(net::Stream& stream);

// What the client has told about itself, and what the server knows about it.
struct KvSession {
  std::uint64_t id = 0;
  std::string peer;
  std::string local;
  std::string name;
  std::string library_name;
  std::string library_version;
  RespVersion version = RespVersion::resp2;
  bool read_only = false;  // the client sent READONLY
  ReadOptions reads = {};  // KEEL READ
  bool no_evict = false;
  bool no_touch = false;
  Instant since;
  Instant last_active;  // when bytes were last received or sent
  std::string_view last_command;
  DatabaseChoice database;
};

// One client connection. Requests take effect in order: consecutive writes are in flight together; anything else waits
// until they are answered, and a write waits for the reads before it. Replies that do not depend on the store, such as
// those to commands queued by MULTI, wait for nothing. While a connection waits it reads only to notice that
// its client has left, or to take a pipeline whose replies are not being read.
// Requests that this node executes itself share their time with those of all other connections: see ClientTurns.
//
// Kept alive by the server until it is closed, and by its operations in flight.
class KvConnection final : public Subscriber,
                           public boost::intrusive_ref_counter<KvConnection, boost::thread_unsafe_counter> {
 public:
  KvConnection(KvServer& server, std::unique_ptr<net::Stream> stream, std::uint64_t id);

  void start(Credentials given, Authorization authorization);
  // Called once per turn of the event loop after something happened: resumes waiting requests and sends output.
  void settle();
  void close();
  // Called when this connection's write has waited in the WriteAdmissionQueue for command-timeout.
  void refuse_late_write();
  // Called when users, certificates or settings have changed. A client that is refused now gets the replies that are
  // due, and is disconnected after them or after `last_replies_timeout`.
  void reauthorize();

  // The following functions are for command handlers.
  [[nodiscard]] KvSession& session() { return session_; }
  [[nodiscard]] ClientAccess& access() { return access_; }
  [[nodiscard]] const ClientAccess& access() const { return access_; }
  [[nodiscard]] KvServer& server() { return server_; }
  [[nodiscard]] const KvTransaction& transaction() const { return transaction_; }
  void close_after_reply() override { ending_ = true; }
  [[nodiscard]] std::move_only_function<void(std::string)> reply_later() override;
  // Defers the reply to the current command. No further request is processed until `release_requests` has given the
  // reply.
  void hold_requests();
  void release_requests(std::string reply);
  // Stores the password hashing job that a held request waits for, in place of the previous job. Closing the connection
  // cancels the job. A timeout also cancels it, and the reply is then an error.
  void await_hash(net::Worker::Ticket ticket);
  void forget_transaction() { transaction_.clear(); }

  // For the WritePipeline.
  [[nodiscard]] WritePipeline& writes() { return writes_; }
  [[nodiscard]] bool is_closed() const { return closed_; }
  // An empty reply stands for one that was too large. `entry` is 0 if the write has failed.
  void write_answered(ReplyQueue::Place place, std::string&& reply, Index entry);
  [[nodiscard]] bool may_hang_up() const;
  // The write at `first` and all after it have had no effect, and get no reply.
  void writes_dropped(ReplyQueue::Place first, const Error& error);
  void write_timed_out();
  bool attempt_done(const Result<Applied>& result, Instant began);

  // For messages and blocking commands.
  [[nodiscard]] std::uint64_t id() const override { return session_.id; }
  [[nodiscard]] RespVersion version() const override { return session_.version; }
  [[nodiscard]] Subscriptions& subscriptions() override { return subscriptions_; }
  [[nodiscard]] const Subscriptions& subscriptions() const { return subscriptions_; }
  void push(std::initializer_list<std::string_view> words, const void* context) override;
  void dismiss(std::string_view why) override;
  [[nodiscard]] bool is_blocked() const;
  // Whether closing the connection would put elements back.
  [[nodiscard]] bool is_sending_pop() const { return pop_sent_ != nullptr; }
  // As Waiter::end. The connection must be blocked.
  void unblock(std::string error, std::move_only_function<void(bool)> told);
  void end_sleep_and_close(std::string_view error);

  // True if nothing is in flight and only the client can cause progress.
  [[nodiscard]] bool is_idle() const {
    return replies_.empty() && subscriptions_.empty() && (waiting_ == Waiting::no || waiting_ == Waiting::for_output);
  }

  [[nodiscard]] std::size_t accounted() const { return accounted_; }  // memory that the server has counted
  bool is_touched = false;                                            // owned by the server
  WriteTurn write_turn;                                               // owned by the WriteAdmissionQueue
  [[nodiscard]] std::size_t input_bytes() const { return input_.readable().size(); }
  [[nodiscard]] std::size_t output_bytes() const { return output_.size() - sent_; }
  [[nodiscard]] std::size_t memory() const {
    return sizeof(*this) + input_.capacity() + parser_.memory() + replies_.memory() + output_.capacity() +
           transaction_.memory() + subscriptions_.memory() + writes_.memory() + held_messages_.bytes() +
           (waiter_ ? waiter_->memory() : 0);
  }

 private:
  enum class Waiting : std::uint8_t {
    no,
    for_writes,
    for_room,
    for_window,
    for_read,
    for_output,
    for_turn,
    for_entry,
    for_key,
    for_attempt,
    for_settle
  };

  static constexpr std::size_t max_writes_in_flight = 4096;  // per connection; WriteWindow limits all of them together
  static constexpr std::size_t output_pause = 1u << 20;      // with more unsent bytes of replies, requests wait
  static constexpr std::size_t usual_output = 64u << 10;     // a larger buffer is freed once it has been sent

  static constexpr Duration last_replies_timeout = std::chrono::seconds(30);  // for a client to read its last replies

  // The stream, and the bounds on memory.
  void receive();
  void linger();
  void discard_input();
  void make_room();
  void on_readable();
  [[nodiscard]] bool has_begun_tls() const;
  void send();
  bool write_output();
  void wait_until_writable();
  void account();
  bool within_bounds();
  void close_for_output();
  void close_after(const Error& error);

  // Pipelines whose replies are not being read.
  [[nodiscard]] bool must_pause() const { return output_bytes() > output_pause && !may_run_ahead(); }
  [[nodiscard]] bool may_enlarge(std::size_t capacity) const;
  [[nodiscard]] bool may_read_ahead() const;
  [[nodiscard]] bool may_run_ahead() const;
  [[nodiscard]] bool is_at_standstill() const;
  void watch_standstill();

  // From bytes to commands, and the order of replies.
  void process();
  bool take_request();
  bool dispatch();
  bool refuse(std::string_view error);
  bool close_for_http();
  bool wait(Waiting what);
  bool wait_for_turn();
  [[nodiscard]] bool must_wait_for_script(const CommandSpec& command) const;
  bool wait_for_end_of_entry();
  [[nodiscard]] bool must_wait_for_batch(const CommandSpec& command) const;
  bool wait_for_batch();
  [[nodiscard]] Task next_turn() const;
  void take_turn();
  [[nodiscard]] std::size_t replies_due() const { return replies_.size() + writes_.joined(); }
  bool has_room_for_reply();
  bool answer(std::string_view reply);
  [[nodiscard]] std::size_t output_limit() const;
  [[nodiscard]] RespWriter bounded_reply() { return {output_, session_.version, output_limit()}; }
  bool reply_done(const RespWriter& reply);
  void request_done();
  [[nodiscard]] std::uint64_t request_end() const { return consumed_ + parser_.consumed(); }

  // Outages, and changes of the leader.
  bool hang_up(std::string_view error);
  bool fail_request(const Error& error, bool is_write);
  [[nodiscard]] bool awaits_leader() const;
  [[nodiscard]] bool is_giving_up(Duration silence) const;
  bool drop_further_writes();
  [[nodiscard]] bool must_hold_multi() const;
  bool refuse_at_gate(std::string_view error);

  // Requests that ClientAccess refuses or delays.
  bool deny(const ClientAccess::Denial& denial, bool is_exec);
  bool leave(std::string_view error);
  bool confirm_list(const CommandSpec& command);

  // Writes, until they enter the WritePipeline.
  [[nodiscard]] bool expiry_may_free_memory() const;
  bool may_submit(std::size_t bytes, std::uint64_t steps);
  bool run_write(const CommandSpec& command, std::uint64_t steps);
  bool submit_scratch(std::size_t bytes, std::uint64_t steps);

  // Reads: their confirmation, and the log's time.
  bool run_read(ReadHandler handler);
  bool read(ReadHandler handler, RespWriter& reply);
  [[nodiscard]] bool read_failed() const;
  bool may_read();
  void read_done(std::uint64_t up_to, Result<Index> result);
  bool advance_log_time();
  void time_committed(const Result<void>& result);

  // Transactions.
  bool run_step(TransactionStep step);
  bool break_transaction(std::string_view error);
  bool abort_transaction(std::string_view error);
  bool queue_command(const CommandSpec& command);
  bool run_transaction();
  bool run_watch();

  // Databases.
  [[nodiscard]] DatabaseChoice& database();
  void note_database_meant();
  [[nodiscard]] std::optional<std::string_view> database_refusal(const CommandSpec& command);
  [[nodiscard]] DatabaseNumber database_for(const CommandSpec& command) const;
  [[nodiscard]] std::uint32_t version_of_write(const CommandSpec& command) const;
  [[nodiscard]] AdmissionCost admission_cost(const CommandSpec& command);
  void selecting_exec_answered(std::string_view reply);

  // Blocking commands and subscriptions.
  std::optional<bool> dispatch_blocking(const CommandSpec& command);
  void resume();
  bool abandon_wait();
  bool confirm_for_waiter();
  [[nodiscard]] bool may_retry(const Error& error, Instant began);
  void put_back_unsent_pop();
  [[nodiscard]] bool reads_while_waiting() const;
  void received_while_waiting(Duration silence);
  std::optional<bool> dispatch_subscribed(const CommandSpec& command);
  void reauthorize_subscriptions();
  void release_messages(Index answered);

  KvServer& server_;
  std::unique_ptr<net::Stream> stream_;  // null after `close`
  KvSession session_;
  ClientAccess access_{server_, session_.peer};

  InputBuffer input_;
  RespParser parser_;
  std::uint64_t consumed_ = 0;  // bytes of the client's stream processed so far
  Waiting waiting_ = Waiting::no;
  bool receiving_ = false;
  bool input_ended_ = false;
  bool ending_ = false;           // read nothing more; close when all output is sent
  ScopedTimer linger_timer_;      // set while the connection waits for its client to close
  ScopedTimer standstill_timer_;  // set while neither requests nor replies have space
  bool has_sent_source_ = false;  // of a script, with EVAL
  bool dismissed_ = false;        // close at the end of this turn
  bool closed_ = false;

  std::uint64_t sent_with_timeout_ = 0;  // requests before this stream offset may share a pipeline with a TIMEOUT
  bool has_watched_exec_ = false;        // among the writes in flight
  bool has_given_up_ = false;            // no further write is submitted
  bool began_at_leader_ = false;
  bool is_at_former_master_ = false;  // close once the requests that have arrived are answered

  std::optional<std::string> expulsion_;  // the error that says why the client must leave
  ScopedTimer expulsion_timer_;
  std::optional<ReplyQueue::Place> held_;  // the place of the reply that all further requests wait for
  net::Worker::Ticket hash_;
  TimerId hash_timer_;

  WritePipeline writes_;
  ReplyQueue replies_;  // replies to writes in flight, and later replies that wait for them
  KvTransaction transaction_;
  bool exec_selects_ = false;       // the only write in flight is an EXEC that changes the database
  std::unique_ptr<Waiter> waiter_;  // set while the current request blocks
  Subscriptions subscriptions_;
  HeldMessages held_messages_;  // empty unless writes are in flight
  // Requests that begin before this stream offset may read, unless `read_error_` is set.
  std::uint64_t reads_confirmed_ = 0;
  std::optional<Error> read_error_;  // set if the last confirmation of a read failed
  // Set when an entry was written to advance the log's time for the next read, which then uses the log's time.
  std::optional<Result<void>> time_committed_;

  std::string output_;
  std::size_t sent_ = 0;
  PopAttempts::Sent pop_sent_;  // set while the reply of a blocking pop is being sent
  // The place of that reply in `output_`, which keeps all of it meanwhile because it is the last copy of the elements.
  std::size_t pop_begin_ = 0;
  std::size_t pop_end_ = 0;
  bool wait_writable_ = false;
  std::size_t accounted_ = 0;
};

}  // namespace keelkv
