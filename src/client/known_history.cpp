#include "client/known_history.hpp"

#include <algorithm>
#include <span>
#include <utility>

#include "core/base/byte_text.hpp"
#include "core/base/try.hpp"
#include "core/wire/fields.hpp"
#include "node/identity/history_rank.hpp"

namespace keel::client {
namespace {

constexpr std::size_t history_record_size = 5 * sizeof(std::uint64_t);

std::unexpected<Error> older_history() {
  return fail(ErrorCode::no_leader,
              "this server has an older history than one that this client has seen, so it is from before a restore or "
              "recovery: stop it; or open a new client if you do want that cluster");
}

std::unexpected<Error> bound_to_empty_history() {
  return fail(ErrorCode::no_leader,
              "this server has an older history than the cluster of the same name that has served this client, which "
              "may have begun empty: if that one was started by mistake, stop it and open a new client; if not, stop "
              "this server");
}

std::unexpected<Error> empty_history() {
  return fail(ErrorCode::no_leader,
              "this server belongs to another cluster of the same name that began empty: start it with its real data "
              "directory; or, if you do want that cluster, open a new client and discard stored positions");
}

std::unexpected<Error> unrelated_history() {
  return fail(ErrorCode::no_leader,
              "this server belongs to another cluster of the same name, which this client uses only if that has a "
              "leader and its own has none: stop the server if it was started by mistake");
}

}  // namespace

Request history_request(std::uint64_t number) {
  Request request{.body = std::string(sizeof number, '\0')};
  wire::Writer(std::as_writable_bytes(std::span(request.body)).data())(number);
  return request;
}

std::optional<std::uint64_t> history_in(const Request& request) {
  if (request.kind != RequestKind::ping || request.id != 0) return std::nullopt;
  std::uint64_t number = 0;
  wire::Reader reader(as_bytes(request.body));
  reader(number);
  return reader.ok() ? std::optional(number) : std::nullopt;
}

Answer history_answer(const HistoryRecord& history, NodeId leader) {
  Answer answer{.leader = leader, .body = std::string(history_record_size, '\0')};
  wire::Writer writer(std::as_writable_bytes(std::span(answer.body)).data());
  writer(history.id.number, history.id.rank, history.parent, history.shared_until, history.taken_until);
  return answer;
}

std::optional<HistoryRecord> history_in(const Answer& answer) {
  if (answer.id != 0 || answer.error) return std::nullopt;
  HistoryRecord history;
  wire::Reader reader(as_bytes(answer.body));
  reader(history.id.number, history.id.rank, history.parent, history.shared_until);
  if (answer.body.size() >= history_record_size) reader(history.taken_until);
  return reader.ok() ? std::optional(history) : std::nullopt;
}

Result<void> KnownHistory::admit(const HistoryRecord& history, bool has_leader) {
  if (history.id.number == 0) return {};
  if (history.id.number == number()) {
    if (history.id.rank >= current_.id.rank) current_ = history;
    if (search_ && has_leader) search_->has_found_leader = true;
    return {};
  }
  if (number() == 0) return move_to(history), Result<void>();
  KEEL_TRY(check_move_to(history));
  if (!has_leader) return unrelated_history();
  // Below format level 3 a history does not name its source.
  const bool is_successor =
      history.parent == number() || (is_counted(history.id.rank) && compare_age(history.id, current_) > 0);
  if (is_successor) return move_to(history), Result<void>();
  search_before(history);
  return unrelated_history();
}

void KnownHistory::remember(HistoryId stored) {
  if (stored.number == 0) return;
  const bool is_unbound = used_.id.number == 0 && !has_source(current_);
  if (stored.number != number() && !is_outdated(stored) && (is_unbound || compare_age(stored, current_) > 0))
    move_to({stored});
  if (stored.number == number()) mark_used();
}

Result<void> KnownHistory::check_move_to(const HistoryRecord& other) const {
  if (is_outdated(other.id)) return has_source(used_) ? older_history() : bound_to_empty_history();
  if (!has_source(other) && !may_return_to(other.id)) return empty_history();
  return {};
}

bool KnownHistory::is_outdated(HistoryId other) const {
  if (std::ranges::find(left_, other.number) != left_.end()) return true;
  return used_.id.number != 0 && other.number != used_.id.number && compare_age(other, used_) < 0;
}

// The client's real cluster has probably begun empty too. A client that no cluster has served yet may have greeted the
// mistaken one first, which is the newer.
bool KnownHistory::may_return_to(HistoryId other) const {
  if (used_.id.number == 0) return !(compare_age(other, current_) > 0);
  return other.number == used_.id.number || other.number == confirmed_;
}

void KnownHistory::search_before(const HistoryRecord& other) {
  if (!search_) {
    search_ = {.other = other};
    if (search_begun_) search_begun_();
  }
  if (other.id.rank >= search_->other.id.rank) search_->other = other;
}

bool KnownHistory::continue_search() {
  if (!search_) return false;
  if (!search_->has_found_leader && search_->rounds++ * search_interval <= search_time) return true;
  const Search ended = *std::exchange(search_, std::nullopt);
  // The current history may have served the client meanwhile.
  if (!ended.has_found_leader && check_move_to(ended.other)) move_to(ended.other);
  return false;
}

void KnownHistory::move_to(const HistoryRecord& history) {
  current_ = history;
  search_.reset();
}

void KnownHistory::confirm() {
  if (is_confirmed()) return;
  if (left_.size() == max_left) left_.pop_front();
  left_.push_back(std::exchange(confirmed_, number()));
}

}  // namespace keel::client
