// How a client's bytes become commands, and how their replies keep their order.
#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "keelkv/commands/command_table.hpp"
#include "keelkv/commands/cost.hpp"
#include "keelkv/server/kv_connection.hpp"
#include "keelkv/server/kv_server.hpp"

namespace keelkv {
namespace {

bool is_http(std::string_view word) { return equal_ignoring_case(word, "post") || equal_ignoring_case(word, "host:"); }

}  // namespace

// Processes the received requests, up to one that must wait.
void KvConnection::process() {
  waiting_ = Waiting::no;
  while (!closed_ && !ending_ && take_request()) {
  }
}

// True if there may be another complete request.
bool KvConnection::take_request() {
  if (held_) {
    if (!replies_.empty()) return wait(Waiting::for_writes);
    held_.reset();
    judge_again();
  }
  if (list_version_ != server_.users().guard().list_version()) judge_again();
  if (expulsion_) return leave(*expulsion_);
  if (output_bytes() > output_pause) return wait(Waiting::for_output);
  parser_.restrict(session_.authorization.rules == nullptr);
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
  const auto resolved = CommandTable::get().resolve(parser_.args());
  if (const auto* unknown = std::get_if<CommandTable::Unknown>(&resolved)) {
    if (equal_ignoring_case(parser_.args()[0], "exec")) return abort_transaction(unknown->error);
    return transaction_.is_open() ? break_transaction(unknown->error) : refuse(unknown->error);
  }
  const CommandSpec& command = *std::get<const CommandSpec*>(resolved);
  session_.last_command = command.name;
  if (!may_do_everything()) {
    if (const auto denial = denial_of(command, parser_.args())) return deny(*denial, command.name == "exec");
  }
  if (const auto refusal = server_.gate().refusal(command, parser_.args(), session_)) {
    return transaction_.is_open() ? break_transaction(*refusal) : refuse(*refusal);
  }
  if (needs_newer_list(command)) return confirm_list(command);
  const AdmissionCost cost =
      command.is_write() ? admission_cost_of(command, parser_.args(), server_.machine().store()) : AdmissionCost();
  if (command.is_write() && !fits_memory(cost)) {
    if (time_may_make_room()) return advance_log_time();
    return transaction_.is_open() ? break_transaction(out_of_memory()) : refuse(out_of_memory());
  }
  const auto* const step = std::get_if<TransactionStep>(&command.handler);
  if (step != nullptr && !(transaction_.is_open() && command.is_unwatch())) return run_step(*step);
  if (transaction_.is_open() && command.name != "quit" && command.name != "reset") return queue_command(command);
  if (command.is_write()) return run_write(cost.steps);
  if (!replies_.empty()) return wait(Waiting::for_writes);
  if (!server_.turns().has_time()) return wait_for_turn();
  if (const auto* read = std::get_if<ReadHandler>(&command.handler)) return run_read(*read);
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

// Only a write that waits for nothing else may stay in the write line. A connection that first waits for its own client
// to read, for example, might wait forever and block all others.
bool KvConnection::wait(Waiting what) {
  waiting_ = what;
  if (what != Waiting::for_window) server_.write_line().leave(write_turn);
  return false;
}

// Reads are executed here, and delay other clients and the node's heartbeats; writes are only forwarded to the log.
bool KvConnection::wait_for_turn() {
  server_.turns().wait([&server = server_, id = session_.id] {
    const auto found = server.connections().find(id);  // a closed connection must not keep its buffers until its turn
    if (found != server.connections().end()) found->second->take_turn();
  });
  return wait(Waiting::for_turn);
}

void KvConnection::take_turn() {
  server_.touched(*this);  // also keeps this object alive
  if (!server_.stopping()) process();
}

bool KvConnection::has_room_for_reply() { return replies_.size() < max_writes_in_flight || wait(Waiting::for_room); }

// Queues the reply after those of the writes in flight.
bool KvConnection::answer(std::string_view reply) {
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
RespWriter KvConnection::bounded_reply() {
  const KvSettings& settings = server_.settings();
  const std::uint64_t left = settings.max_client_memory - std::min(settings.max_client_memory, server_.memory());
  const std::uint64_t for_all = output_bytes() + std::max<std::uint64_t>(left, usual_output);
  return {output_, session_.version, sent_ + std::min(settings.max_client_output, for_all)};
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
  ++server_.counters().requests;
  consumed_ += parser_.consumed();
  input_.consume(parser_.consumed());
  parser_.next();
}

}  // namespace keelkv
