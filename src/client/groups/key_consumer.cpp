#include "keel/client/key_consumer.hpp"

#include <utility>

#include "client/groups/key_consumer_core.hpp"
#include "keel/port/future.hpp"

namespace keel {
namespace {

template <class T>
void call_key_consumer(const std::shared_ptr<client::KeyConsumerCore>& core, Completion<T> done) {
  if (core) return core->call(client::KeyConsumerCore::Call(std::in_place_type<Completion<T>>, std::move(done)));
  if (done) done(fail(ErrorCode::stopping, "this consumer was moved to another object"));
}

template <class T>
std::future<Result<T>> future_of_key_consumer(const std::shared_ptr<client::KeyConsumerCore>& core) {
  auto [done, future] = make_future<T>();
  call_key_consumer<T>(core, std::move(done));
  return std::move(future);
}

}  // namespace

KeyConsumer::KeyConsumer(std::shared_ptr<client::KeyConsumerCore> core) : core_(std::move(core)) {}

KeyConsumer& KeyConsumer::operator=(KeyConsumer&& other) noexcept {
  if (this != &other) {
    close();
    core_ = std::move(other.core_);
  }
  return *this;
}

KeyConsumer::~KeyConsumer() { close(); }

std::future<Result<KeyBatch>> KeyConsumer::next() { return future_of_key_consumer<KeyBatch>(core_); }
void KeyConsumer::next(Completion<KeyBatch> done) { call_key_consumer(core_, std::move(done)); }
std::future<Result<void>> KeyConsumer::release() { return future_of_key_consumer<void>(core_); }
void KeyConsumer::release(Completion<void> done) { call_key_consumer(core_, std::move(done)); }

std::vector<RangePosition> KeyConsumer::positions() const {
  return core_ ? core_->positions() : std::vector<RangePosition>();
}

void KeyConsumer::close() {
  if (core_) core_->close();
}

}  // namespace keel
