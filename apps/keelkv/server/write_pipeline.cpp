#include "keelkv/server/write_pipeline.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "core/base/assert.hpp"
#include "keelkv/data/kv_store.hpp"
#include "keelkv/data/release.hpp"
#include "keelkv/resp/command_bytes.hpp"
#include "keelkv/server/kv_connection.hpp"
#include "keelkv/server/kv_server.hpp"
#include "keelkv/server/outcome.hpp"

namespace keelkv {
namespace {

constexpr std::size_t usual_scratch = 1u << 20;
// Of the requests that share an entry. Larger ones would gain little, and a nearly full disk would refuse them sooner.
constexpr std::size_t most_shared_bytes = 16u << 10;

// Scripts and costly commands go alone, so that an operator can skip one without losing other writes. So do messages,
// which have no keys, and whose cost depends on the subscribers.
bool can_share_entry(const CommandSpec& command, std::uint64_t steps) {
  constexpr std::uint64_t most_steps = 1u << 10;
  return steps <= most_steps && !command.is_script() && command.has_keys();
}

// Returns the number of errors in the reply to an entry, and leaves only what the client gets: see KvMachine.
std::size_t take_errors(std::string& reply, std::size_t writes) {
  if (writes == 1 || reply.empty()) return reply.starts_with('-') ? 1 : 0;
  const auto errors = static_cast<unsigned char>(reply.back());
  reply.pop_back();
  return errors;
}

// A lower bound for the bytes that the next entry frees: each entry removes some expired keys.
std::uint64_t freed_by_next_entry(const KvStore& store) {
  constexpr std::uint64_t smallest_key = 64;  // bytes, with its expiry
  return smallest_key * std::min<std::uint64_t>(store.count_expired(store.now()), KvStore::expired_removed_at_once);
}

}  // namespace

std::uint64_t most_copied_bytes(const KvSettings& settings) {
  return std::max<std::uint64_t>(settings.max_client_memory / 32, WriteWindow::least_bytes);
}

WritePipeline::WritePipeline(KvServer& server, KvConnection& connection, const net::Address& client)
    : server_(server),
      connection_(connection),
      target_(std::make_shared<ReplyTarget>(RespVersion::resp2, server.settings().max_client_output,
                                            server.reply_budget(), client)) {}

// Writes in flight may still add to the data, so the entry carries the limit with it (see command_bytes.hpp). While
// there are expired keys the replicas decide, because they remove those keys to free memory.
//
// Replicas do not count a key name that RENAME makes longer, so that growth is checked here, as if every byte in flight
// were part of a name.
bool WritePipeline::fits_memory(const AdmissionCost& cost) const {
  const KvStore& store = server_.machine().store();
  if (cost.name_growth > 0 && cost.name_growth > freed_by_next_entry(store)) {
    const std::uint64_t growth = cost.growth + cost.name_growth + server_.write_line().window().bytes();
    return keelkv::fits_memory(growth, store, server_.max_memory());
  }
  return keelkv::fits_memory(cost.growth, store, server_.max_memory()) || store.count_expired(store.now()) > 0;
}

std::string_view WritePipeline::out_of_memory() {
  server_.note_refusal_for_memory();
  if (server_.counters().refused_for_memory++ == 0 && server_.max_memory() == max_memory(server_.settings())) {
    server_.log().warn("refusing writes: the data takes {} bytes and maxmemory is {}; delete keys or raise maxmemory",
                       server_.machine().store().memory(), max_memory(server_.settings()));
  }
  return errors::out_of_memory;
}

// The first write that needs a new version of the state machine is refused while it makes the version rise. It can
// be repeated only if no later write has overtaken it.
bool WritePipeline::must_go_alone(std::uint32_t version) {
  return version > 1 && !server_.has_machine_version(version);
}

std::uint64_t WritePipeline::write_id(Place place) const { return connection_.id() << 32 | place; }

void WritePipeline::submit_scratch(Place place, std::size_t bytes, std::uint64_t steps, bool is_alone) {
  begin_entry(place, bytes, steps, is_alone);
  submit_entry();
}

bool WritePipeline::may_gather(const CommandSpec& command, std::size_t bytes, std::uint64_t steps) const {
  return can_share_entry(command, steps) && bytes < most_shared_bytes &&
         server_.replica().format_level() >= format_with_pipelines;
}

void WritePipeline::gather_scratch(const CommandSpec& command, Place place, std::size_t bytes, std::uint64_t steps,
                                   bool is_alone) {
  begin_entry(place, bytes, steps, is_alone);
  entry_.frees_space = command.frees_space();
}

// A full disk takes an entry only if all its writes are deletions.
bool WritePipeline::join(const CommandSpec& command, Args args, std::size_t bytes, std::uint64_t steps) {
  if (entry_.writes == max_pipeline_writes || entry_.bytes + bytes > most_shared_bytes) return false;
  if (!can_share_entry(command, steps) || command.frees_space() != entry_.frees_space) return false;
  append_queued(args, server_.scratch());
  ++entry_.writes;
  entry_.bytes += bytes;
  ++joined_;
  server_.write_line().submitted(write_id(entry_.place), bytes, steps, entry_.began);
  server_.batcher().submitted(false);
  return true;
}

void WritePipeline::begin_entry(Place place, std::size_t bytes, std::uint64_t steps, bool is_alone) {
  KEEL_ASSERT(!is_gathering(), "the scratch buffer is flushed before it is used again");
  target_->update(connection_.version(), server_.settings().max_client_output);
  has_written_ = true;
  entry_ = {.place = place, .writes = 1, .bytes = bytes, .began = server_.executor().now()};
  server_.write_line().submitted(write_id(place), bytes, steps, entry_.began);
  // A follower's writes join the batches of its leader.
  server_.batcher().submitted(is_alone && server_.replica().leader() == server_.settings().id);
}

void WritePipeline::submit_entry() {
  const std::size_t writes = std::exchange(entry_.writes, 0);
  if (writes > 1) mark_as_pipeline(server_.scratch());
  const Instant deadline = entry_.began + server_.settings().command_timeout;
  open_writes_.add(entry_.place, server_.scratch(),
                   {entry_.bytes, deadline, connection_.access().list_version(), writes}, server_.replica().term(),
                   most_copied_bytes(server_.settings()));
  const bool is_copy = server_.abandoned_writes().take_copy(target_->client().host, server_.scratch(),
                                                            connection_.session().since, entry_.began);
  is_copy ? refuse_copy(entry_.place) : submit_write(entry_.place, server_.scratch(), deadline);
  if (server_.scratch().capacity() > usual_scratch) release(server_.scratch());
}

void WritePipeline::client_left() {
  if (!server_.settings().hides_outages()) return;
  const Instant now = server_.executor().now();
  const Duration timeout = server_.settings().command_timeout;
  for (const std::string_view entry : open_writes_.entries_due_by(now + timeout - AbandonedWrites::shortest_patience))
    server_.abandoned_writes().add(target_->client().host, entry, now, timeout);
}

// In a later task, like any other outcome.
void WritePipeline::refuse_copy(Place place) {
  server_.executor().post([self = boost::intrusive_ptr(&connection_), place] {
    self->writes().write_done(
        place, fail(ErrorCode::timed_out, "this seems to repeat a write whose client has given up waiting"));
  });
}

// No other write of this connection is in flight, so any id will do.
void WritePipeline::submit_attempt(Waiter& waiter, std::size_t bytes, std::uint64_t steps) {
  const Instant began = server_.executor().now();
  target_->update(connection_.version(), server_.settings().max_client_output);
  server_.write_line().submitted(write_id(0), bytes, steps, began);
  has_written_ = true;
  std::string entry;
  encode_command(waiter.args(), entry, server_.max_memory(), waiter.plan().database);
  server_.attempts().submit(entry, waiter.plan(), target_,
                            [self = boost::intrusive_ptr(&connection_), bytes, began](const Result<Applied>& result) {
                              self->server().write_line().answered(self->writes().write_id(0), bytes,
                                                                   result.has_value());
                              return !self->is_closed() && self->attempt_done(result, began);
                            });
}

void WritePipeline::submit_write(Place place, std::string_view entry, Instant deadline) {
  server_.messages().announce_now();
  server_.replica().submit(std::as_bytes(std::span(entry)), target_, {deadline, server_.settings().outcome_wait()},
                           [self = boost::intrusive_ptr(&connection_), place](Result<Applied> result) {
                             self->writes().write_done(place, std::move(result));
                           });
}

void WritePipeline::write_done(Place place, Result<Applied>&& result) {
  if (!result && (may_repeat_write(place, result.error()) || may_drop_write(place, result.error()))) {
    open_writes_.set_aside(place, std::move(result).error());
  } else {
    answer_write(place, std::move(result));
  }
  if (!open_writes_.are_all_set_aside()) return;
  if (open_writes_.pause() == Duration()) return confirm_for_repetition();
  server_.executor().at(server_.executor().now() + open_writes_.pause(),
                        [self = boost::intrusive_ptr(&connection_)] { self->writes().confirm_for_repetition(); });
}

bool WritePipeline::may_repeat_write(Place place, const Error& error) const {
  const Instant expired = server_.replica().deadline_hold().expired_at(server_.executor().now());
  return !connection_.is_closed() &&
         open_writes_.may_repeat(place, error.code, expired, server_.users().guard().list_version());
}

// Whether the connection may end in place of this write's error. That is final once all its writes are set aside.
bool WritePipeline::may_drop_write(Place place, const Error& error) const {
  return is_outage_for_write(error.code) && !open_writes_.is_overtaken(place) && !connection_.is_closed() &&
         connection_.may_hang_up();
}

// The writes were authorized under an earlier leader, so the new one must confirm that the access list is the same.
void WritePipeline::confirm_for_repetition() {
  if (connection_.is_closed() || server_.executor().now() >= open_writes_.deadline()) return repeat_writes(false);
  server_.replica().confirm_list(
      open_writes_.deadline(), [self = boost::intrusive_ptr(&connection_)](const Result<Index>& result) {
        self->writes().repeat_writes(result && !self->server().replica().may_wait_for_leader());
      });
}

void WritePipeline::repeat_writes(bool is_confirmed) {
  bool drops_rest = false;
  for (auto& [place, error] : open_writes_.take_up(server_.replica().term())) {
    if (!drops_rest && is_confirmed && may_repeat_write(place, error)) {
      submit_write(place, open_writes_.entry(place), server_.deadline());
    } else if (drops_rest || may_drop_write(place, error)) {
      if (!std::exchange(drops_rest, true)) connection_.writes_dropped(place, error);
      end_write(place, std::unexpected(std::move(error)));
    } else {
      answer_write(place, std::unexpected(std::move(error)));
    }
  }
}

std::size_t WritePipeline::end_write(Place place, const Result<Applied>& result) {
  const bool is_unknown = !result && outcome_of(result.error().code) == Outcome::unknown;
  const OpenWrites::Admission admitted = open_writes_.remove(place, result || is_unknown);
  const std::size_t writes = admitted.writes;
  joined_ -= writes - 1;
  server_.write_line().answered(write_id(place), admitted.bytes, result.has_value(), writes);
  for (std::size_t i = 0; i < writes; ++i)
    server_.batcher().answered();
  if (!result) (is_unknown ? server_.counters().unknown : server_.counters().not_appended) += writes;
  if (is_unknown) connection_.write_timed_out();
  return writes;
}

void WritePipeline::answer_write(Place place, Result<Applied>&& result) {
  const std::size_t writes = end_write(place, result);
  std::string reply;
  if (result) {
    reply = std::move(result->reply);
    server_.counters().acknowledged += writes - take_errors(reply, writes);
    target_->taken(reply.size());
  } else {
    const std::string error = write_failure(result.error());
    for (std::size_t i = 0; i < writes; ++i)
      RespWriter(reply, connection_.version()).error(error);
  }
  connection_.write_answered(place, std::move(reply), result ? result->position.index : Index());
}

}  // namespace keelkv
