#include "keelkv/blocking/attempts.hpp"

#include <algorithm>
#include <limits>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "core/base/text.hpp"
#include "keelkv/resp/command_bytes.hpp"

namespace keelkv {
namespace {

constexpr Duration longest_pursuit = std::chrono::minutes(10);
constexpr Duration pause_after_failed_return = std::chrono::milliseconds(100);
constexpr std::size_t returned_at_once = 256u << 10;  // bytes in one entry, unless a single element has more
constexpr std::size_t bytes_around_value = 8;

// The strings and numbers in a reply of a pop, in their order, whatever arrays contain them.
std::vector<std::string_view> values_in_reply(std::string_view reply) {
  std::vector<std::string_view> values;
  while (!reply.empty()) {
    const char type = reply.front();
    const std::string_view line = reply.substr(1, reply.find('\r') - 1);
    reply.remove_prefix(line.size() + 3);
    if (type == ',') values.push_back(line);
    if (type != '$') continue;
    values.push_back(reply.substr(0, static_cast<std::size_t>(parse_integer(line).value_or(0))));
    reply.remove_prefix(values.back().size() + 2);
  }
  return values;
}

// A pop can take more than fits into one entry. The entries have no memory limit, because they add only what was just
// removed. A member that was added again meanwhile keeps its new score.
std::list<std::string> entries_that_put_back(PutBack how, DatabaseNumber database, std::string_view reply) {
  const std::vector<std::string_view> values = values_in_reply(reply);
  std::vector<std::string_view> args{how == PutBack::list_front ? "lpush" : "rpush", values.front()};
  if (how == PutBack::sorted_set) args = {"zadd", values.front(), "nx"};
  const std::size_t head = args.size();
  const std::ptrdiff_t width = how == PutBack::sorted_set ? 2 : 1;
  std::list<std::string> entries;
  std::size_t bytes = 0;
  // Reversed, each score comes before its member.
  for (auto element = values.rbegin(); element != values.rend() - 1; element += width) {
    const std::size_t size = element[width - 1].size() + bytes_around_value;
    if (bytes > 0 && bytes + size > returned_at_once) {
      encode_command(args, entries.emplace_back(), 0, database);
      args.resize(head);
      bytes = 0;
    }
    args.insert(args.end(), element, element + width);
    bytes += size;
  }
  encode_command(args, entries.emplace_back(), 0, database);
  return entries;
}

bool has_removed(PutBack how, std::string_view reply) {
  return how != PutBack::not_needed && reply.starts_with('*') && !is_null_reply(reply);
}

// The reply of a pop is the last copy of its elements, so no limit may drop it. It is no larger than they were.
std::shared_ptr<ReplyTarget> unlimited_target(RespVersion version) {
  constexpr std::size_t any = std::numeric_limits<std::size_t>::max();
  return std::make_shared<ReplyTarget>(version, any, std::make_shared<ReplyBudget>(ReplyBudget{.limit = any}));
}

}  // namespace

bool is_null_reply(std::string_view reply) { return reply == "_\r\n" || reply == "*-1\r\n" || reply == "$-1\r\n"; }

PopAttempts::PopAttempts(const LocalNode& node) : node_(node), drain_timer_(node.executor) {}

void PopAttempts::submit(std::string_view entry, const WaitPlan& plan, std::shared_ptr<ReplyTarget> target,
                         Deliver deliver) {
  const auto flight = flights_.emplace(flights_.end(), node_.executor);
  const bool removes = plan.put_back != PutBack::not_needed;
  flight->put_back = plan.put_back;
  flight->database = plan.database;
  flight->target = removes ? unlimited_target(target->version()) : std::move(target);
  flight->deliver = std::move(deliver);
  time_out_at(flight, node_.deadline() + node_.settings.outcome_wait());
  node_.log.submit(std::as_bytes(std::span(entry)), flight->target,
                   {node_.deadline(), removes ? longest_pursuit : node_.settings.outcome_wait()},
                   [this, flight](const Result<Applied>& result) { completed(flight, result); });
}

void PopAttempts::time_out_at(Flights::iterator flight, Instant deadline) {
  flight->timer.at(node_.log.deadline_hold().end_of(deadline), [this, flight, deadline] {
    if (node_.log.deadline_hold().end_of(deadline) > node_.executor.now()) return time_out_at(flight, deadline);
    std::exchange(flight->deliver, nullptr)(fail(ErrorCode::timed_out, "no result within command-timeout"));
  });
}

void PopAttempts::completed(Flights::iterator flight, const Result<Applied>& result) {
  flight->timer.cancel();
  if (result) flight->target->taken(result->reply.size());
  const bool is_delivered = flight->deliver && std::exchange(flight->deliver, nullptr)(result);
  if (!result && outcome_of(result.error().code) == Outcome::unknown && flight->put_back != PutBack::not_needed)
    node_.logger.warn("a blocking pop has an unknown outcome, and its elements may be lost: {}",
                      result.error().message);
  if (is_delivered || !result || !has_removed(flight->put_back, result->reply)) return forget(flight);
  begin_to_put_back(flight, result->reply);
}

PopAttempts::Sent PopAttempts::follow_sending(const WaitPlan& plan, std::string_view reply) {
  if (!has_removed(plan.put_back, reply)) return nullptr;
  const auto flight = flights_.emplace(flights_.end(), node_.executor);
  flight->put_back = plan.put_back;
  flight->database = plan.database;
  return [this, flight](std::optional<std::string_view> undelivered) {
    undelivered ? begin_to_put_back(flight, *undelivered) : forget(flight);
  };
}

void PopAttempts::begin_to_put_back(Flights::iterator flight, std::string_view reply) {
  flight->returning = entries_that_put_back(flight->put_back, flight->database, reply);
  flight->gives_up = node_.executor.now() + longest_pursuit;
  put_back(flight);
}

void PopAttempts::put_back(Flights::iterator flight) {
  const auto on_result = [this, flight](const Result<Applied>& result) {
    if (result && !result->reply.starts_with('-')) {
      if (flight->returning.size() == 1) ++returns_;
      return put_back_more(flight);
    }
    if (result) {
      report_loss(*flight, "are lost: their key has another type now");
      return put_back_more(flight);
    }
    const ErrorCode code = result.error().code;
    const bool may_retry = outcome_of(code) != Outcome::unknown && code != ErrorCode::too_large &&
                           code != ErrorCode::stopping && node_.executor.now() < flight->gives_up;
    if (may_retry) return flight->timer.after(pause_after_failed_return, [this, flight] { put_back(flight); });
    report_loss(*flight, "may be lost: " + result.error().message);
    put_back_more(flight);
  };
  node_.log.submit(std::as_bytes(std::span(flight->returning.front())), unlimited_target(RespVersion::resp2),
                   {node_.deadline(), longest_pursuit}, on_result);
}

void PopAttempts::report_loss(const Flight& flight, std::string_view what) const {
  DecodedEntry entry;
  entry.decode(std::as_bytes(std::span(flight.returning.front()))).value();
  node_.logger.warn("elements that were taken from the key {}{} for a client that has left {}",
                    keel::excerpt(entry.command(0)[1]),
                    flight.database == 0 ? "" : fmt::format(" of database {}", flight.database), what);
}

void PopAttempts::report_losses() const {
  for (const Flight& flight : flights_) {
    if (!flight.returning.empty()) report_loss(flight, "may be lost: this node stopped before they were put back");
  }
}

void PopAttempts::put_back_more(Flights::iterator flight) {
  flight->returning.pop_front();
  flight->returning.empty() ? forget(flight) : put_back(flight);
}

void PopAttempts::forget(Flights::iterator flight) {
  flights_.erase(flight);
  if (flights_.empty() && drained_) drained_after({});
}

void PopAttempts::drain(Duration longest, std::function<void()> done) {
  drained_ = std::move(done);
  drained_after(flights_.empty() ? Duration() : longest);
}

void PopAttempts::drained_after(Duration pause) {
  drain_timer_.after(pause, [this] { std::exchange(drained_, nullptr)(); });
}

}  // namespace keelkv
