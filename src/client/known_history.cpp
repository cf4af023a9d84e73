#include "client/known_history.hpp"

#include <algorithm>
#include <span>
#include <utility>

#include "node/identity/history_rank.hpp"
#include "wire/fields.hpp"

namespace keel::client {
namespace {

constexpr std::size_t history_record_size = 5 * sizeof(std::uint64_t);
constexpr Duration longest_step_of_search = std::chrono::seconds(1);

std::unexpected<Error> older_history() {
  return fail(ErrorCode::no_leader,
              "this server has an older history than one that this client has seen, so it is from before a restore or "
              "recovery: stop it; or open a new client if you do want that cluster");
}

std::unexpected<Error> unrelated_history() {
  return fail(ErrorCode::no_leader,
              "this server belongs to a newly founded cluster of the same name, which this client uses only if its own "
              "stays without a leader: stop the server if it was founded by mistake");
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
  wire::Reader reader(std::as_bytes(std::span(request.body)));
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
  wire::Reader reader(std::as_bytes(std::span(answer.body)));
  reader(history.id.number, history.id.rank, history.parent, history.shared_until);
  if (answer.body.size() >= history_record_size) reader(history.taken_until);
  return reader.ok() ? std::optional(history) : std::nullopt;
}

Result<void> KnownHistory::admit(const HistoryRecord& history, bool has_leader) {
  if (history.id.number == 0) return {};
  if (history.id.number == number()) {
    if (history.id.rank >= current_.id.rank) current_ = history;
    if (has_leader) search_.reset();
    return {};
  }
  if (number() != 0) {
    const std::partial_ordering age = age_of(history.id);
    if (age < 0 || (age == std::partial_ordering::unordered && !has_leader)) return older_history();
    if (!has_source(history) && !(has_leader && has_searched_in_vain())) return unrelated_history();
  }
  current_ = history;
  search_.reset();
  return {};
}

void KnownHistory::remember(HistoryId stored) {
  if (stored.number == 0 || stored.number == number()) return;
  if (number() == 0 || age_of(stored) > 0) current_ = {stored};
}

std::partial_ordering KnownHistory::age_of(HistoryId other) const {
  const bool was_left = std::ranges::find(left_, other.number) != left_.end();
  return was_left ? std::partial_ordering::less : compare_age(other, current_);
}

// The client tries its servers in turn, but only while it has a call. So a long pause between two attempts counts as a short one.
bool KnownHistory::has_searched_in_vain() {
  const Instant now = executor_.now();
  if (!search_) search_ = {.last_attempt = now};
  search_->length += std::min(now - std::exchange(search_->last_attempt, now), longest_step_of_search);
  return search_->length >= search_time;
}

void KnownHistory::confirm() {
  if (is_confirmed()) return;
  if (left_.size() == max_left) left_.pop_front();
  left_.push_back(std::exchange(confirmed_, number()));
}

}  // namespace keel::client
