// The calls of maps, locks, queues and counters, as requests.
#include <algorithm>
#include <utility>

#include "keel/recipes.hpp"
#include "recipes/calls/acquire.hpp"
#include "recipes/calls/take.hpp"

namespace keel {
namespace recipes {
namespace {

// Rounds up, so that a short time does not become none. `check` refuses a negative one.
Milliseconds in_milliseconds(Duration time) {
  return time < Duration::zero() ? std::chrono::floor<Milliseconds>(time)
                                 : std::chrono::ceil<Milliseconds>(std::min(time, Duration::max() / 2));
}

// Runs `begin(calls, request, done)` on the executor, if the request is admitted.
template <class T, class Begin>
void begin_call(Mailbox& mailbox, Request request, Completion<T> done, Begin begin) {
  if (!done) done = [](const Result<T>&) {};
  mailbox.post([request = std::move(request), done = std::move(done), begin](Calls* calls) mutable {
    if (const Result<void> admitted = calls == nullptr ? stopped() : calls->admit(request); !admitted)
      return done(std::unexpected(admitted.error()));
    begin(*calls, std::move(request), calls->in_own_task(std::move(done)));
  });
}

template <class T>
Completion<Answer> converting(T (*convert)(Answer&), Completion<T> done) {
  return [convert, done = std::move(done)](Result<Answer> answer) mutable {
    answer ? done(convert(*answer)) : done(std::unexpected(std::move(answer).error()));
  };
}

template <class T>
void send(Mailbox& mailbox, const std::stop_token& stop, Request request, Duration timeout, T (*convert)(Answer&),
          Completion<T> done) {
  begin_call(mailbox, std::move(request), std::move(done), [=](Calls& calls, Request admitted, Completion<T> then) {
    calls.send(std::move(admitted), timeout, converting(convert, std::move(then)), stop);
  });
}

template <class T>
void refuse_term(Mailbox& mailbox, Completion<T> done) {
  mailbox.post([done = std::move(done)](Calls* /*calls*/) mutable {
    if (done) done(fail(ErrorCode::unsupported, "the recipes cannot use `CallOptions::expected_term`"));
  });
}

template <class T>
void send(Mailbox& mailbox, const std::stop_token& stop, Request request, const CallOptions& options,
          T (*convert)(Answer&), Completion<T> done) {
  if (options.expected_term) return refuse_term(mailbox, std::move(done));
  send(mailbox, stop, std::move(request), options.timeout, convert, std::move(done));
}

template <class T>
void await(Mailbox& mailbox, Request query, const Wait::IsAwaited& is_awaited, const WaitOptions& options,
           T (*convert)(Answer&), Completion<T> done) {
  begin_call(mailbox, std::move(query), std::move(done), [=](Calls& calls, Request admitted, Completion<T> then) {
    calls.await(std::move(admitted), is_awaited, options, converting(convert, std::move(then)));
  });
}

bool is_done(Answer& answer) { return answer.outcome.status == Status::done; }
std::uint64_t number_in(Answer& answer) { return answer.outcome.number; }
std::int64_t count_in(Answer& answer) { return static_cast<std::int64_t>(answer.outcome.number); }
QueueSize size_in(Answer& answer) { return {answer.ready, answer.delayed, answer.taken}; }

std::optional<std::uint64_t> version_in(Answer& answer) {
  return is_done(answer) ? std::optional(answer.outcome.number) : std::nullopt;
}

MapPage page_in(Answer& answer) {
  MapPage page{{}, answer.has_more, answer.outcome.number, answer.outcome.token};
  for (Item& item : answer.items)
    page.items.push_back({std::move(item.key), std::move(item.value), item.version});
  return page;
}

std::optional<MapItem> item_in(Answer& answer) {
  return answer.items.empty() ? std::nullopt : std::optional(std::move(page_in(answer).items.front()));
}

std::optional<LockHolder> holder_in(Answer& answer) {
  if (answer.items.empty()) return std::nullopt;
  return LockHolder{answer.outcome.token, answer.items.front().value.value_or("")};
}

Request change_of(Operation operation, const std::string& map, std::string_view key, std::string_view value,
                  const MapWriteOptions& options) {
  return {.operation = operation,
          .name = map,
          .key = std::string(key),
          .value = std::string(value),
          .time = in_milliseconds(options.ttl),
          .if_value = options.if_value,
          .if_version = options.if_version};
}

Request request_for(Operation operation, const std::string& queue, JobReceipt job, Duration time) {
  return {.operation = operation, .name = queue, .subject = job.id, .token = job.token, .time = in_milliseconds(time)};
}

}  // namespace

WaitOptions Object::with_stop(WaitOptions options) const {
  if (!options.stop.stop_possible()) options.stop = stop_;
  return options;
}

}  // namespace recipes

using recipes::Operation;

void Map::get(std::string_view key, CallOptions options, Completion<std::optional<MapItem>> done) const {
  recipes::send(mailbox(), stop_token(), {Operation::get_item, name(), std::string(key)}, options, recipes::item_in,
                std::move(done));
}

void Map::put(std::string_view key, std::string_view value, const MapWriteOptions& options,
              Completion<std::optional<std::uint64_t>> done) const {
  recipes::send(mailbox(), stop_token(), recipes::change_of(Operation::put_item, name(), key, value, options),
                options.timeout, recipes::version_in, std::move(done));
}

void Map::erase(std::string_view key, const MapWriteOptions& options, Completion<bool> done) const {
  recipes::send(mailbox(), stop_token(), recipes::change_of(Operation::erase_item, name(), key, {}, options),
                options.timeout, recipes::is_done, std::move(done));
}

void Map::list(std::string_view prefix, std::string_view from, CallOptions options, Completion<MapPage> done) const {
  recipes::send(mailbox(), stop_token(), {Operation::list_items, name(), std::string(prefix), std::string(from)},
                options, recipes::page_in, std::move(done));
}

void Map::changes(std::string_view prefix, std::uint64_t after, const WaitOptions& options,
                  Completion<MapPage> done) const {
  recipes::await(
      mailbox(), {.operation = Operation::get_changes, .name = name(), .key = std::string(prefix), .token = after},
      [](const recipes::Answer& answer) { return !answer.items.empty(); }, with_stop(options), recipes::page_in,
      std::move(done));
}

HeldLock& HeldLock::operator=(HeldLock&& other) noexcept {
  const HeldLock old(std::exchange(holding_, std::move(other.holding_)));
  return *this;
}

HeldLock::~HeldLock() {
  if (holding_ != nullptr) recipes::Holding::release(holding_, holding_->renewal().time, {});
}

std::uint64_t HeldLock::token() const { return holding_->renewal().token; }
bool HeldLock::is_held() const { return holding_->is_held(); }
std::stop_token HeldLock::ended() const { return holding_->ended(); }

void HeldLock::release(CallOptions options, Completion<void> done) {
  recipes::Holding::release(holding_, options.timeout, std::move(done));
}

void Lock::acquire(const LockOptions& lock, const WaitOptions& options,
                   Completion<std::optional<HeldLock>> done) const {
  recipes::begin_call(mailbox(),
                      {.operation = Operation::acquire,
                       .name = name(),
                       .value = lock.value,
                       .time = recipes::in_milliseconds(lock.lease)},
                      std::move(done),
                      [options = with_stop(options)](recipes::Calls& calls, recipes::Request request, auto then) {
                        recipes::acquire(calls, std::move(request), options, std::move(then));
                      });
}

void Lock::holder(CallOptions options, Completion<std::optional<LockHolder>> done) const {
  recipes::send(mailbox(), stop_token(), {Operation::get_holder, name()}, options, recipes::holder_in, std::move(done));
}

void Lock::next_holder(std::uint64_t known, const WaitOptions& options,
                       Completion<std::optional<LockHolder>> done) const {
  recipes::await(
      mailbox(), {Operation::get_holder, name()},
      [known](const recipes::Answer& answer) { return answer.outcome.token != known; }, with_stop(options),
      recipes::holder_in, std::move(done));
}

void WorkQueue::put(std::string_view payload, Duration delay, CallOptions options,
                    Completion<std::uint64_t> done) const {
  recipes::send(mailbox(), stop_token(),
                {.operation = Operation::put_job,
                 .name = name(),
                 .value = std::string(payload),
                 .time = recipes::in_milliseconds(delay)},
                options, recipes::number_in, std::move(done));
}

void WorkQueue::take(Duration lease, const WaitOptions& options, Completion<std::optional<Job>> done) const {
  recipes::begin_call(mailbox(), recipes::request_for(Operation::take_job, name(), {}, lease), std::move(done),
                      [options = with_stop(options)](recipes::Calls& calls, recipes::Request request, auto then) {
                        recipes::take(calls, std::move(request), options, std::move(then));
                      });
}

void WorkQueue::acknowledge(JobReceipt job, CallOptions options, Completion<bool> done) const {
  recipes::send(mailbox(), stop_token(), recipes::request_for(Operation::acknowledge, name(), job, {}), options,
                recipes::is_done, std::move(done));
}

void WorkQueue::retry(JobReceipt job, Duration delay, CallOptions options, Completion<bool> done) const {
  recipes::send(mailbox(), stop_token(), recipes::request_for(Operation::retry_job, name(), job, delay), options,
                recipes::is_done, std::move(done));
}

void WorkQueue::extend(JobReceipt job, Duration lease, CallOptions options, Completion<bool> done) const {
  recipes::send(mailbox(), stop_token(), recipes::request_for(Operation::extend_job, name(), job, lease), options,
                recipes::is_done, std::move(done));
}

void WorkQueue::size(CallOptions options, Completion<QueueSize> done) const {
  recipes::send(mailbox(), stop_token(), {Operation::get_size, name()}, options, recipes::size_in, std::move(done));
}

void SharedCounter::add(std::int64_t amount, CallOptions options, Completion<std::int64_t> done) const {
  recipes::send(mailbox(), stop_token(),
                {.operation = Operation::add_count, .name = name(), .subject = static_cast<std::uint64_t>(amount)},
                options, recipes::count_in, std::move(done));
}

void SharedCounter::get(CallOptions options, Completion<std::int64_t> done) const {
  recipes::send(mailbox(), stop_token(), {Operation::get_count, name()}, options, recipes::count_in, std::move(done));
}

}  // namespace keel
