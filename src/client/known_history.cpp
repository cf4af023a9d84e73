#include "client/known_history.hpp"

#include <algorithm>
#include <span>
#include <utility>

#include "core/base/byte_text.hpp"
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

std::unexpected<Error> unrelated_history() {
  return fail(ErrorCode::no_leader,
              "this server belongs to another cluster of the same name, which this client uses only if its own stays "
              "without a leader: stop the server if it was started by mistake");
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
    if (search_) search_->has_met_own = true;
    if (search_ && has_leader) search_->has_found_leader = true;
    return {};
  }
  if (number() == 0) return move_to(history), Result<void>();
  const std::partial_ordering age = age_of(history.id);
  if (age < 0) return older_history();
  // Below format level 3 a history does not name its source.
  const bool is_successor = history.parent == number() || (age > 0 && is_counted(history.id.rank));
  if (is_successor) return move_to(history), Result<void>();
  if (has_leader) search_before(history);
  return unrelated_history();
}

void KnownHistory::note_refusal() {
  if (search_ && !has_source(search_->other)) search_->has_found_leader = true;
}

void KnownHistory::remember(HistoryId stored) {
  if (stored.number == 0) return;
  if (number() == 0 || (stored.number != number() && age_of(stored) > 0)) move_to({stored});
  if (stored.number == number()) mark_used();
}

// A cluster that began empty, and that this client has only greeted, must not lock the client out of its intended
// cluster.
std::partial_ordering KnownHistory::age_of(HistoryId other) const {
  if (std::ranges::find(left_, other.number) != left_.end()) return std::partial_ordering::less;
  if (other.number != last_used_.id.number && last_used_.id.number != 0 && compare_age(other, last_used_) < 0)
    return std::partial_ordering::less;
  const std::partial_ordering age = compare_age(other, current_);
  return age < 0 && !is_used_ && !has_source(current_) ? std::partial_ordering::unordered : age;
}

void KnownHistory::search_before(const HistoryRecord& other) {
  if (!search_) {
    search_ = {.other = other};
    if (search_begun_) search_begun_();
  }
  // A restore is more likely to be meant than a cluster that began empty.
  const auto order = [](const HistoryRecord& each) { return std::pair(has_source(each), each.id.rank); };
  if (order(other) >= order(search_->other)) search_->other = other;
  if (other.id.number == search_->other.id.number) search_->met_other_in = search_->rounds;
}

bool KnownHistory::continue_search() {
  if (!search_) return false;
  const bool is_long = search_->has_met_own && !has_source(search_->other);
  const Duration searched = search_->rounds++ * search_interval;
  if (!search_->has_found_leader && searched <= (is_long ? long_search_time : search_time)) return true;
  const Search ended = *search_;
  search_.reset();
  const bool is_other_still_there = (ended.rounds - ended.met_other_in) * search_interval <= search_time / 2;
  if (!ended.has_found_leader && is_other_still_there) move_to(ended.other);
  return false;
}

void KnownHistory::move_to(const HistoryRecord& history) {
  if (std::exchange(is_used_, false)) last_used_ = current_;
  current_ = history;
  search_.reset();
}

void KnownHistory::confirm() {
  if (is_confirmed()) return;
  if (left_.size() == max_left) left_.pop_front();
  left_.push_back(std::exchange(confirmed_, number()));
}

}  // namespace keel::client
