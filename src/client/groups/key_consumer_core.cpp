#include "client/groups/key_consumer_core.hpp"

#include <algorithm>
#include <type_traits>
#include <utility>

#include <fmt/format.h>

#include "client/groups/span_protocol.hpp"
#include "core/base/text.hpp"
#include "core/base/try.hpp"
#include "node/state/hold_table.hpp"

namespace keel::client {
namespace {

Result<void> check_key_options(const KeyFollowOptions& options) {
  if (!options.key_of)
    return fail(ErrorCode::invalid, "KeyFollowOptions::key_of is empty: the consumer needs the key of each command");
  if (options.wait < Duration() || options.timeout <= Duration() || options.max_bytes == 0)
    return fail(ErrorCode::invalid, "KeyFollowOptions::timeout and max_bytes must be more than 0, and wait not less");
  return options.name.empty() ? Result<void>() : validate_consumer_name(options.name);
}

// Positions that cover exactly these keys, ascending. Error: `invalid` keys or options.
Result<std::vector<RangePosition>> first_positions(const KeyRange& keys, const KeyFollowOptions& options) {
  KEEL_TRY(check_span(keys));
  KEEL_TRY(check_key_options(options));
  std::vector<RangePosition> given = options.positions;
  for (RangePosition& each : given) {
    if (each.group == 0 && each.next > Index(1))
      return fail(ErrorCode::invalid, fmt::format("the position for '{}' names no group", excerpt(each.keys.begin)));
    if (each.next == Index()) each.group = 0;
    each.keys = each.keys.intersection(keys);
  }
  std::erase_if(given, [](const RangePosition& each) { return each.keys.is_empty(); });
  std::ranges::sort(given, [](const auto& one, const auto& other) { return one.keys.begin < other.keys.begin; });

  std::vector<RangePosition> all;
  std::optional<std::string> next = keys.begin;  // the first key that `all` lacks
  for (RangePosition& each : given) {
    if (!next || each.keys.begin < *next) {
      return fail(ErrorCode::invalid,
                  fmt::format("two positions have the key '{}': a new position must replace those that it overlaps",
                              excerpt(each.keys.begin)));
    }
    if (*next < each.keys.begin) all.push_back({{*next, each.keys.begin}});
    next = each.keys.end == keys.end ? std::nullopt : std::optional(each.keys.end);
    all.push_back(std::move(each));
  }
  if (next) all.push_back({{*next, keys.end}});
  return all;
}

void refuse_key_call(KeyConsumerCore::Call& call, const Error& why) {
  std::visit(
      [&](auto& done) {
        if (done) done(std::unexpected(why));
      },
      call);
}

Error key_consumer_is_closed() { return {ErrorCode::stopping, "this consumer is closed, or its client is"}; }

}  // namespace

KeyConsumer KeyConsumerCore::follow(const std::shared_ptr<ConsumerHub>& hub, KeyFeed::Sources sources, KeyRange keys,
                                    KeyFollowOptions options) {
  auto core = std::make_shared<KeyConsumerCore>(hub, std::move(sources), std::move(keys), std::move(options));
  hub->add(core);
  return KeyConsumer(std::move(core));
}

KeyConsumerCore::KeyConsumerCore(std::shared_ptr<ConsumerHub> hub, KeyFeed::Sources sources, KeyRange keys,
                                 KeyFollowOptions options)
    : hub_(std::move(hub)),
      sources_(std::move(sources)),
      options_(std::move(options)),
      first_(first_positions(keys, options_)) {
  for (const RangePosition& each : first_.value_or(options_.positions))
    delivered_.emplace(each.keys.begin, each);
}

// The hub ends the pending call when it stops, so no call may become pending after the hub has stopped.
void KeyConsumerCore::call(Call call) {
  std::unique_lock lock(mutex_);
  if (!is_closed_ && !pending_) {
    Task task = [self = shared_from_this(), is_release = call.index() == 1] { self->begin(is_release); };
    if (hub_->post(task)) {
      pending_ = std::move(call);
      return;
    }
    is_closed_ = true;
  }
  const Error why = is_closed_ ? key_consumer_is_closed()
                               : Error{ErrorCode::conflict, "another call of this consumer is pending; wait for it"};
  lock.unlock();
  Task refusal = [call = std::move(call), why]() mutable { refuse_key_call(call, why); };
  if (!hub_->post(refusal)) refusal();
}

void KeyConsumerCore::close() {
  const std::scoped_lock lock(mutex_);
  if (std::exchange(is_closed_, true)) return;
  Task task = [self = shared_from_this()] { self->end(); };
  (void)hub_->post(task);  // otherwise the hub has called `end`, or is about to
}

std::vector<RangePosition> KeyConsumerCore::positions() const {
  const std::scoped_lock lock(mutex_);
  std::vector<RangePosition> all;
  all.reserve(delivered_.size());
  for (const auto& [begin, position] : delivered_)
    all.push_back(position);
  return all;
}

void KeyConsumerCore::begin(bool is_release) {
  if (const std::scoped_lock lock(mutex_); is_closed_) return;
  if (!first_) {
    return is_release ? finish<void>(std::unexpected(first_.error()))
                      : finish<KeyBatch>(std::unexpected(first_.error()));
  }
  if (feed_ == nullptr) feed_ = std::make_shared<KeyFeed>(hub_, sources_, options_, *first_);
  if (is_release) return feed_->release([this](Result<void> released) { finish(std::move(released)); });
  feed_->next([this](Result<KeyBatch> batch) { finish(std::move(batch)); });
}

// A feed that divides a part reports both halves together.
template <class T>
void KeyConsumerCore::finish(Result<T> result) {
  std::unique_lock lock(mutex_);
  if constexpr (std::is_same_v<T, KeyBatch>) {
    for (std::size_t each = 0; result && each < result->positions.size(); ++each) {
      const KeyRange& keys = result->positions[each].keys;
      delivered_.erase(delivered_.lower_bound(keys.begin),
                       keys.end.empty() ? delivered_.end() : delivered_.lower_bound(keys.end));
      delivered_.emplace(keys.begin, result->positions[each]);
    }
  }
  auto done = std::get<Completion<T>>(std::move(*std::exchange(pending_, std::nullopt)));
  lock.unlock();
  if (done) done(std::move(result));
}

void KeyConsumerCore::end() {
  const auto self = shared_from_this();
  std::unique_lock lock(mutex_);
  is_closed_ = true;
  std::optional<Call> call = std::exchange(pending_, std::nullopt);
  lock.unlock();
  if (const auto feed = std::exchange(feed_, nullptr)) feed->stop();
  hub_->remove(self);
  try {
    if (call) refuse_key_call(*call, key_consumer_is_closed());
  } catch (...) {  // NOLINT(bugprone-empty-catch): the owner must go on stopping
  }
}

}  // namespace keel::client
