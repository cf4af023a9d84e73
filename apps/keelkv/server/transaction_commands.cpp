// Transactions: commands that the connection queues after MULTI and that EXEC submits as one log entry.
#include <fmt/format.h>

#include "keelkv/commands/command_table.hpp"
#include "keelkv/commands/cost.hpp"
#include "keelkv/data/kv_store.hpp"
#include "keelkv/server/kv_connection.hpp"
#include "keelkv/server/kv_server.hpp"

namespace keelkv {

namespace {

// Reads the keys, so that the log's time is advanced first if one of them is due to expire.
void look_at_keys(KvView& view, Args args, RespWriter& reply) {
  for (const std::string_view key : args.subspan(1))
    (void)view.find(key);
  reply.ok();
}

const CommandSpec transaction_table[] = {
    {"discard",
     1,
     TransactionStep::discard,
     {},
     "transactions",
     "Discards the commands queued since MULTI, and unwatches all keys."},
    {"exec",
     1,
     TransactionStep::exec,
     {},
     "transactions",
     "Executes the commands queued since MULTI as one transaction."},
    {"multi", 1, TransactionStep::multi, {}, "transactions", "Starts a transaction: commands are queued until EXEC."},
    {"unwatch", 1, TransactionStep::unwatch, {}, "transactions", "Forgets all watched keys."},
    {"watch",
     -2,
     TransactionStep::watch,
     {1, -1, 1},
     "transactions",
     "Watches keys: EXEC does nothing if one of them has changed."},
};

}  // namespace

bool KvConnection::run_step(TransactionStep step) {
  switch (step) {
    case TransactionStep::multi:
      if (transaction_.is_open()) return answer("-ERR MULTI calls can not be nested\r\n");
      if (!answer("+OK\r\n")) return false;
      transaction_.open(session_.database);
      return true;
    case TransactionStep::exec: return run_transaction();
    case TransactionStep::discard:
      if (!transaction_.is_open()) return answer("-ERR DISCARD without MULTI\r\n");
      if (!answer("+OK\r\n")) return false;
      transaction_.clear();
      return true;
    case TransactionStep::watch:
      if (transaction_.is_open()) return answer("-ERR WATCH inside MULTI is not allowed\r\n");
      return run_watch();
    case TransactionStep::unwatch:
      if (!answer("+OK\r\n")) return false;
      transaction_.unwatch();
      return true;
  }
  return true;
}

// A command that cannot be queued makes EXEC refuse the whole transaction.
bool KvConnection::break_transaction(std::string_view error) {
  std::string reply;
  RespWriter(reply, session_.version).error(error);
  if (!answer(reply)) return false;
  transaction_.mark_broken();
  return true;
}

// An invalid EXEC discards the transaction.
bool KvConnection::abort_transaction(std::string_view error) {
  if (error.starts_with("ERR ")) error.remove_prefix(4);
  if (!answer(fmt::format("-EXECABORT Transaction discarded because of: {}\r\n", error))) return false;
  transaction_.clear();
  return true;
}

bool KvConnection::queue_command(const CommandSpec& command) {
  if (!command.fits_transaction()) return break_transaction("ERR Command not allowed inside a transaction");
  if (transaction_.queued_bytes() + parser_.consumed() > server_.settings().max_request) {
    return break_transaction(fmt::format("ERR the transaction exceeds {} bytes, the limit set by max-request",
                                         server_.settings().max_request));
  }
  const Args args = parser_.args();
  if (!has_room_for_reply()) return false;
  transaction_.queue(args, admission_cost(command));
  transaction_.need_version(version_for(command, args));
  if (command.is_select()) transaction_.database().grant();
  if (command.is_script()) transaction_.mark_script();
  return answer("+QUEUED\r\n");
}

bool KvConnection::run_transaction() {
  if (!transaction_.is_open()) return answer("-ERR EXEC without MULTI\r\n");
  if (transaction_.is_broken()) {
    if (!has_room_for_reply()) return false;
    transaction_.clear();
    return answer("-EXECABORT Transaction discarded because of previous errors.\r\n");
  }
  if (!writes_.fits_memory(transaction_.cost())) {
    return expiry_may_free_memory() ? advance_log_time() : abort_transaction(writes_.out_of_memory());
  }
  // The database of the next request may depend on whether the transaction is executed.
  const bool selects = session_.database.is_unclear() && !transaction_.database().is_unclear();
  const bool goes_alone = selects || writes_.must_go_alone(transaction_.version());
  if (goes_alone && !replies_.empty()) return wait(Waiting::for_writes);
  const std::size_t bytes = transaction_.queued_bytes() + parser_.consumed();
  const std::uint64_t steps = transaction_.cost().steps;
  if (!may_submit(bytes, steps)) return false;
  transaction_.encode(server_.scratch(), server_.max_memory());
  if (const auto denial = access_.denial_of_transaction(server_.scratch())) {
    release(server_.scratch());
    return deny(*denial, true);
  }
  if (transaction_.has_script()) access_.add_script_terms(server_.scratch());
  has_watched_exec_ = has_watched_exec_ || transaction_.is_watching();
  transaction_.clear();
  exec_selects_ = selects;
  return submit_scratch(bytes, steps) && (!goes_alone || wait(Waiting::for_writes));
}

// Any later change to these keys has a higher index than the one at which they were read.
bool KvConnection::run_watch() {
  if (!replies_.empty()) return wait(Waiting::for_writes);
  RespWriter reply = bounded_reply();
  if (!read(look_at_keys, reply)) return false;
  if (!read_failed()) {
    for (const std::string_view key : parser_.args().subspan(1))
      transaction_.watch(session_.database.current(), key, server_.machine().applied_index());
  }
  return reply_done(reply);
}

std::span<const CommandSpec> transaction_commands() { return transaction_table; }

}  // namespace keelkv
