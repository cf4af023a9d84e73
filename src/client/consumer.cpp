#include <utility>

#include "client/consumer_core.hpp"
#include "keel/follow.hpp"
#include "keel/port/future.hpp"

namespace keel {
namespace {

template <class T>
void start_on(const std::shared_ptr<client::ConsumerCore>& core, Completion<T> done) {
  if (core) return core->call(client::ConsumerCore::Call(std::in_place_type<Completion<T>>, std::move(done)));
  if (done) done(fail(ErrorCode::stopping, "this consumer was moved to another object"));
}

template <class T>
std::future<Result<T>> future_on(const std::shared_ptr<client::ConsumerCore>& core) {
  auto [done, future] = make_future<T>();
  start_on<T>(core, std::move(done));
  return std::move(future);
}

}  // namespace

Consumer::Consumer(std::shared_ptr<client::ConsumerCore> core) : core_(std::move(core)) {}

Consumer& Consumer::operator=(Consumer&& other) noexcept {
  if (this != &other) {
    close();
    core_ = std::move(other.core_);
  }
  return *this;
}

Consumer::~Consumer() { close(); }

std::future<Result<FollowedBatch>> Consumer::next() { return future_on<FollowedBatch>(core_); }
void Consumer::next(Completion<FollowedBatch> done) { start_on(core_, std::move(done)); }
std::future<Result<SnapshotPiece>> Consumer::read_snapshot() { return future_on<SnapshotPiece>(core_); }
void Consumer::read_snapshot(Completion<SnapshotPiece> done) { start_on(core_, std::move(done)); }
std::future<Result<void>> Consumer::release() { return future_on<void>(core_); }
void Consumer::release(Completion<void> done) { start_on(core_, std::move(done)); }

Index Consumer::position() const { return core_ ? core_->position() : Index(); }

HistoryId Consumer::history() const { return core_ ? core_->history() : HistoryId(); }

void Consumer::close() {
  if (const auto core = core_) core->close();  // a copy: the pending call's callback may destroy this object
}

}  // namespace keel
