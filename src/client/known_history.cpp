#include "client/known_history.hpp"

#include <algorithm>
#include <span>
#include <utility>

#include "node/identity/history_rank.hpp"
#include "wire/fields.hpp"

namespace keel::client {
namespace {

constexpr std::size_t history_record_size = 4 * sizeof(std::uint64_t);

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
  writer(history.id.number, history.id.rank, history.parent, history.shared_until);
  return answer;
}

std::optional<HistoryRecord> history_in(const Answer& answer) {
  if (answer.id != 0 || answer.error) return std::nullopt;
  HistoryRecord history;
  wire::Reader reader(std::as_bytes(std::span(answer.body)));
  reader(history.id.number, history.id.rank, history.parent, history.shared_until);
  return reader.ok() ? std::optional(history) : std::nullopt;
}

bool KnownHistory::admit(const HistoryRecord& history, bool has_leader) {
  if (history.id.number == 0) return true;
  if (history.id.number == number()) {
    if (history.id.rank >= current_.id.rank) current_ = history;
    return true;
  }
  const bool was_left = std::ranges::find(left_, history.id.number) != left_.end();
  const std::partial_ordering age = compare_age(history.id, current_);
  if (was_left || age < 0) return false;
  if (age == std::partial_ordering::unordered && number() != 0 && !has_leader) return false;
  current_ = history;
  return true;
}

void KnownHistory::confirm() {
  if (is_confirmed()) return;
  if (left_.size() == max_left) left_.pop_front();
  left_.push_back(std::exchange(confirmed_, number()));
}

}  // namespace keel::client
