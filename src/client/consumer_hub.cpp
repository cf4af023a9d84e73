#include "client/consumer_hub.hpp"

#include <utility>

#include "client/consumer_core.hpp"

namespace keel::client {

Consumer ConsumerHub::follow(Index from, FollowOptions options, MakeSource make_source) {
  if (!make_source) make_source = make_source_;
  auto consumer = std::make_shared<ConsumerCore>(shared_from_this(), from, std::move(options), std::move(make_source));
  const std::scoped_lock lock(mutex_);
  if (!is_stopped_) places_[consumer.get()] = consumers_.insert(consumers_.end(), consumer);
  return Consumer(std::move(consumer));
}

bool ConsumerHub::post(Task& task) {
  const std::scoped_lock lock(mutex_);
  if (!is_stopped_) executor_.post(std::move(task));
  return !is_stopped_;
}

void ConsumerHub::stop() {
  std::unique_lock lock(mutex_);
  is_stopped_ = true;
  const auto consumers = std::exchange(consumers_, {});
  places_.clear();
  lock.unlock();
  for (const auto& consumer : consumers)
    consumer->end();
}

void ConsumerHub::remove(const std::shared_ptr<ConsumerCore>& consumer) {
  const std::scoped_lock lock(mutex_);
  if (const auto place = places_.extract(consumer.get())) consumers_.erase(place.mapped());
}

}  // namespace keel::client
