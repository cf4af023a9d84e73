// How a client's bytes become commands, how reads and writes run, and how their replies keep their order.
#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "keelkv/commands/command_table.hpp"
#include "keelkv/commands/cost.hpp"
#include "keelkv/data/kv_store.hpp"
#include "keelkv/resp/command_bytes.hpp"
#include "keelkv/server/info.hpp"
#include "keelkv/server/kv_connection.hpp"
#include "keelkv/server/kv_server.hpp"
#include "keelkv/server/outcome.hpp"

namespace keelkv {
namespace {

bool is_http(std::string_view word) { return equal_ignoring_case(word, "post") || equal_ignoring_case(word, "host:"); }

}  // namespace

// Processes the received requests, up to one that must wait.
void KvConnection::process() {
  // Requests that are only queued or refused take no turns of their own, and a backlog can have millions.
  constexpr std::size_t between_turn_checks = 4096;
  waiting_ = Waiting::no;
  for (std::size_t taken = 1; !closed_ && !ending_ && take_request(); ++taken) {
    if (taken % between_turn_checks != 0 || closed_ || server_.turns().has_time()) continue;
    wait_for_turn();
    break;
  }
  writes_.flush();
  if (is_at_former_master_ && input_bytes() == 0 && !transaction_.is_open()) ending_ = true;
}

// True if there may be another complete request.
bool KvConnection::take_request() {
  if (held_) {
    if (!replies_.empty()) return wait(Waiting::for_writes);
    held_.reset();
    reauthorize();
  }
  if (access_.list_version() != server_.users().guard().list_version()) reauthorize();
  if (expulsion_) return leave(*expulsion_);
  if (must_pause()) return wait(Waiting::for_output);
  parser_.restrict(access_.authorization().rules == nullptr);
  switch (parser_.parse(input_.readable())) {
    case RespParser::Status::incomplete: return false;
    case RespParser::Status::complete: break;
    case RespParser::Status::broken:
      if (!refuse(fmt::format("ERR {}", parser_.error()))) return false;
      ++server_.counters().protocol_errors;
      ending_ = true;
      return false;
  }
  if (!parser_.args().empty()) return dispatch();
  request_done();
  return true;
}

// Anything but a write waits until the writes before it are answered, so that it sees them and replies stay in order.
bool KvConnection::dispatch() {
  if (is_http(parser_.args()[0])) return close_for_http();
  note_database_meant();
  const auto resolved = CommandTable::get().resolve(parser_.args());
  if (const auto* unknown = std::get_if<CommandTable::Unknown>(&resolved)) {
    if (equal_ignoring_case(parser_.args()[0], "exec")) return abort_transaction(unknown->error);
    return transaction_.is_open() ? break_transaction(unknown->error) : refuse(unknown->error);
  }
  const CommandSpec& command = *std::get<const CommandSpec*>(resolved);
  if (!command.is_write()) writes_.flush();
  if (must_wait_for_batch(command)) return wait_for_batch();
  session_.last_command = command.name;
  if (command.is_script() && (command.name == "eval" || command.name == "eval_ro")) has_sent_source_ = true;
  if (!access_.may_do_everything()) {
    if (const auto denial = access_.denial_of(command, parser_.args())) return deny(*denial, command.name == "exec");
  }
  if (const auto refusal = database_refusal(command))
    return transaction_.is_open() ? break_transaction(*refusal) : refuse(*refusal);
  if (const auto refusal = server_.gate().refusal(command, parser_.args(), session_, waiter_ != nullptr))
    return refuse_at_gate(*refusal);
  if (!subscriptions_.empty()) {
    if (const auto may_go_on = dispatch_subscribed(command)) return *may_go_on;
  }
  if (server_.machine().is_inside_script() && must_wait_for_script(command)) return wait_for_end_of_entry();
  if (command.blocking != nullptr && !transaction_.is_open()) {
    if (const auto may_go_on = dispatch_blocking(command)) return *may_go_on;
  }
  if (access_.needs_newer_list(command, parser_.args(), transaction_, request_end())) return confirm_list(command);
  const AdmissionCost cost = command.is_write() ? admission_cost(command) : AdmissionCost();
  if (command.is_write() && !writes_.fits_memory(cost)) {
    if (expiry_may_free_memory()) return advance_log_time();
    return transaction_.is_open() ? break_transaction(writes_.out_of_memory()) : refuse(writes_.out_of_memory());
  }
  const auto* const step = std::get_if<TransactionStep>(&command.handler);
  if (step != nullptr && *step == TransactionStep::multi && must_hold_multi()) return confirm_list(command);
  if (step != nullptr && !(transaction_.is_open() && command.is_unwatch())) return run_step(*step);
  if (transaction_.is_open() && command.name != "quit" && command.name != "reset") return queue_command(command);
  if (command.is_write()) return run_write(command, cost.steps);
  // Consecutive changes of subscriptions are in flight together, like writes.
  if (!replies_.empty() && !subscriptions_.has_changes()) return wait(Waiting::for_writes);
  if (!has_room_for_reply()) return false;
  if (!server_.turns().has_time()) return wait_for_turn();
  if (const auto* read = std::get_if<ReadHandler>(&command.handler)) return run_read(*read);
  if (server_.machine().is_inside_entry() && command.name == "keel|get") return wait_for_end_of_entry();
  RespWriter reply = bounded_reply();
  if (const auto* plain = std::get_if<PlainHandler>(&command.handler)) {
    (*plain)(parser_.args(), reply);
  } else {
    std::get<SessionHandler>(command.handler)(*this, parser_.args(), reply);
  }
  return reply_done(reply);
}

bool KvConnection::refuse(std::string_view error) {
  if (!replies_.empty()) return wait(Waiting::for_writes);
  RespWriter(output_, session_.version).error(error);
  request_done();
  return true;
}

// A web page can make a visitor's browser send HTTP requests, with Redis commands in them, to any address that the
// browser can reach.
bool KvConnection::close_for_http() {
  ++server_.counters().protocol_errors;
  server_.log().warn(
      "client {} at {}: connection closed: it sent an HTTP request (POST or Host:); a web page may have tried to reach "
      "this node through a user's browser",
      session_.id, session_.peer);
  close();
  return false;
}

// Only a write that waits for nothing else may stay in the WriteAdmissionQueue. A connection that first waits for its
// own client to read, for example, might wait forever and block all others.
bool KvConnection::wait(Waiting what) {
  writes_.flush();
  waiting_ = what;
  if (what != Waiting::for_window) server_.write_line().leave(write_turn);
  if (what == Waiting::for_output && waiter_ != nullptr) waiter_->give_up_turn();
  return false;
}

// Reads are executed here, and delay other clients and the node's heartbeats; writes are only forwarded to the log.
bool KvConnection::wait_for_turn() {
  server_.turns().wait(next_turn());
  return wait(Waiting::for_turn);
}

// Writes look at the store too, to estimate their cost.
bool KvConnection::must_wait_for_script(const CommandSpec& command) const {
  if (command.name == "info" && shows_keyspace(parser_.args().subspan(1))) return true;
  return command.is_write() || command.is_read() || command.group == "scripting" || transaction_.is_open();
}

// WATCH, and clients that compare indexes, rely on reading the state at the applied index.
bool KvConnection::wait_for_end_of_entry() {
  server_.between_entries(next_turn());
  return wait(Waiting::for_entry);
}

// A connection that waits reads nothing, which would split a pipeline. It would also lose its place among the waiters
// of a key, or in the WriteAdmissionQueue.
bool KvConnection::must_wait_for_batch(const CommandSpec& command) const {
  return server_.batcher().is_holding() && replies_.empty() && enters_log(command, transaction_) &&
         command.blocking == nullptr && write_turn.place == 0;
}

bool KvConnection::wait_for_batch() {
  server_.batcher().wait(next_turn());
  return wait(Waiting::for_turn);
}

// The task does not keep the connection alive, because a closed one must not keep its buffers until its turn.
Task KvConnection::next_turn() const {
  return [&server = server_, id = session_.id] {
    const auto found = server.connections().find(id);
    if (found != server.connections().end()) found->second->take_turn();
  };
}

void KvConnection::take_turn() {
  server_.touched(*this);  // also keeps this object alive
  if (!server_.stopping()) process();
}

bool KvConnection::has_room_for_reply() { return replies_due() < max_writes_in_flight || wait(Waiting::for_room); }

// Queues the reply after those of the writes in flight.
bool KvConnection::answer(std::string_view reply) {
  writes_.flush();
  if (!has_room_for_reply()) return false;
  if (replies_.empty()) {
    output_.append(reply);
  } else {
    replies_.finish(replies_.open(), std::string(reply), output_);
  }
  request_done();
  return true;
}

std::move_only_function<void(std::string)> KvConnection::reply_later() {
  return [self = boost::intrusive_ptr(this), place = replies_.open()](std::string reply) {
    if (self->closed_) return;
    self->replies_.finish(place, std::move(reply), self->output_);
    self->server_.touched(*self);
  };
}

// A small reply is always allowed: if all connections together then exceed the limit, the largest client is closed, not
// this one.
std::size_t KvConnection::output_limit() const {
  const KvSettings& settings = server_.settings();
  const std::uint64_t left = settings.max_client_memory - std::min(settings.max_client_memory, server_.memory());
  const std::uint64_t for_all = output_bytes() + std::max<std::uint64_t>(left, usual_output);
  return sent_ + std::min(settings.max_client_output, for_all);
}

// A large reply is accounted for immediately, because other clients are answered in the same turn.
bool KvConnection::reply_done(const RespWriter& reply) {
  request_done();
  if (output_bytes() > usual_output) account();
  if (reply.overflowed()) close_for_output();
  return true;
}

void KvConnection::request_done() {
  server_.write_line().leave(write_turn);  // a write that was refused at its turn must not block the others
  time_committed_.reset();
  waiter_.reset();
  ++server_.counters().requests;
  consumed_ += parser_.consumed();
  input_.consume(parser_.consumed());
  parser_.next();
}

// A client's reads: their confirmation, and the log's time at which they see the store.

bool KvConnection::run_read(ReadHandler handler) {
  RespWriter reply = bounded_reply();
  return read(handler, reply) && reply_done(reply);
}

// False while it has to wait: for the read to be confirmed, or for the log's time to advance.
bool KvConnection::read(ReadHandler handler, RespWriter& reply) {
  if (!may_read()) return false;
  if (read_failed()) {
    const Error& error = read_error_ ? *read_error_ : time_committed_->error();
    if (is_outage_for_read(error.code) && may_hang_up()) return hang_up(read_failure(error));
    reply.error(read_failure(error));
    return true;
  }
  if (server_.machine().is_inside_entry()) return wait_for_end_of_entry();
  const KvStore& store = server_.machine().store();
  const KvStore::Selection selection(store, session_.database.current());
  // A local read contacts no other node, so keys expire only by the log's time.
  const bool by_clock = store.depends_on_time() && !time_committed_ && session_.reads.level != ReadLevel::local;
  KvView view(store, by_clock ? server_.read_clock().now() : store.now(), server_.counters().requests);
  const std::size_t before = output_.size();
  handler(view, waiter_ == nullptr ? parser_.args() : waiter_->args(), reply);
  if (!view.found_due()) return true;
  output_.resize(before);
  return advance_log_time();
}

bool KvConnection::read_failed() const { return read_error_ || (time_committed_ && !*time_committed_); }

// A confirmation covers only requests whose first byte had arrived when it was requested: a later read must also see
// writes that were acknowledged since.
bool KvConnection::may_read() {
  if (consumed_ < reads_confirmed_) return true;
  wait(Waiting::for_read);
  const std::uint64_t up_to = consumed_ + input_.readable().size();
  ReadOptions options = session_.reads;
  options.deadline = server_.deadline();
  server_.replica().read(options, [self = boost::intrusive_ptr(this), up_to](Result<Index> result) {
    self->read_done(up_to, std::move(result));
  });
  return false;
}

void KvConnection::read_done(std::uint64_t up_to, Result<Index> result) {
  if (closed_) return;
  reads_confirmed_ = up_to;
  read_error_ = result ? std::nullopt : std::optional(std::move(result.error()));
  waiting_ = Waiting::no;
  process();  // at once, while the store is at least as new as confirmed
  server_.touched(*this);
}

bool KvConnection::advance_log_time() {
  wait(Waiting::for_read);
  server_.read_clock().advance_log_time(
      server_.deadline(),
      [self = boost::intrusive_ptr(this)](const Result<void>& result) { self->time_committed(result); });
  return false;
}

void KvConnection::time_committed(const Result<void>& result) {
  if (closed_) return;
  time_committed_ = result;
  waiting_ = Waiting::no;
  process();
  server_.touched(*this);
}

// A client's writes, before and after the WritePipeline.

// Keys expire by the log's time, which does not advance while every write is refused.
bool KvConnection::expiry_may_free_memory() const {
  return !time_committed_ && server_.machine().store().count_expired(server_.read_clock().now()) > 0;
}

// False if the write has to wait until fewer writes are in flight on this node, from all clients.
bool KvConnection::may_submit(std::size_t bytes, std::uint64_t steps) {
  if (has_given_up_) return drop_further_writes();
  if (!writes_.keeps_order_in(server_.replica().term())) return wait(Waiting::for_writes);
  return has_room_for_reply() && (server_.write_line().admits(*this, bytes, steps) || wait(Waiting::for_window));
}

bool KvConnection::run_write(const CommandSpec& command, std::uint64_t steps) {
  const std::size_t bytes = parser_.consumed();
  const bool goes_alone = writes_.must_go_alone(version_of_write(command));
  if (goes_alone && !replies_.empty()) return wait(Waiting::for_writes);
  if (!may_submit(bytes, steps)) return false;
  if (waiter_ != nullptr) {
    writes_.submit_attempt(*waiter_, bytes, steps);
    return wait(Waiting::for_attempt);
  }
  if (writes_.is_gathering() && writes_.join(command, parser_.args(), bytes, steps)) return request_done(), true;
  writes_.flush();
  encode_command(parser_.args(), server_.scratch(), server_.max_memory(), database_for(command));
  if (input_bytes() > bytes && !goes_alone && writes_.may_gather(command, bytes, steps)) {
    const ReplyQueue::Place place = replies_.open();
    writes_.gather_scratch(command, place, bytes, steps, replies_.size() == 1);
    return request_done(), true;
  }
  if (command.is_script()) access_.add_script_terms(server_.scratch());
  return submit_scratch(bytes, steps) && (!goes_alone || wait(Waiting::for_writes));
}

// Submits the entry in the server's scratch buffer. `bytes` and `steps` are the amounts that `may_submit` admitted.
bool KvConnection::submit_scratch(std::size_t bytes, std::uint64_t steps) {
  const ReplyQueue::Place place = replies_.open();
  writes_.submit_scratch(place, bytes, steps, replies_.size() == 1);
  request_done();
  return true;
}

void KvConnection::refuse_late_write() {
  if (awaits_leader()) return resume();  // the writes in flight wait for an outage to end, and so does this one
  std::string reply;
  RespWriter(reply, session_.version)
      .error(write_failure(
          {ErrorCode::overloaded, "the write waited for command-timeout because too many writes are in flight"}));
  // `answer` cannot fail here: a write joins the WriteAdmissionQueue only if the reply queue has space.
  answer(reply);
  if (transaction_.is_open()) transaction_.clear();  // the refused command was EXEC
  ++server_.counters().not_appended;
  wait(Waiting::for_settle);
  server_.touched(*this);
}

void KvConnection::write_answered(ReplyQueue::Place place, std::string&& reply, Index entry) {
  if (closed_) return;
  if (reply.empty()) return close_for_output();
  if (exec_selects_) selecting_exec_answered(reply);
  // ioredis sends a script's source only once on each connection.
  if (has_sent_source_ && std::string_view(reply).substr(1).starts_with(transaction_lacks_script)) {
    ending_ = true;
    if (waiting_ == Waiting::for_window) wait(Waiting::no);  // that write will not be submitted
  }
  replies_.finish(place, std::move(reply), output_);
  if (replies_.empty()) has_watched_exec_ = false;
  if (held_messages_.is_holding()) release_messages(entry);
  server_.touched(*this);
}

}  // namespace keelkv
