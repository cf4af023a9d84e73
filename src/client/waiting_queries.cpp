#include "client/waiting_queries.hpp"

#include <chrono>
#include <utility>

namespace keel::client {
namespace {

constexpr Duration look_at_queries_after = std::chrono::milliseconds(500);

}  // namespace

void WaitingQueries::run(ReadPoint point, Query query, Completion<std::string> done) {
  const auto self = shared_from_this();  // the query may close the replica
  const auto call = std::make_shared<Call>();
  call->done = std::move(done);
  const std::uint64_t number = ++last_number_;
  machine_.run_read_query(
      point,
      [call, query = std::move(query)](ReadPoint) mutable {
        if (!call->is_claimed.exchange(true)) call->result = query();
      },
      [weak = weak_from_this(), call, number] {
        if (const auto queries = weak.lock()) queries->waiting_.erase(number);
        if (call->done) std::exchange(call->done, nullptr)(std::move(call->result));
      });
  if (!call->done) return;
  waiting_[number] = call;
  look_later();
}

// The node refuses a local read only if its query would wait in vain. A node that has stopped has destroyed all calls.
void WaitingQueries::look_later() {
  if (std::exchange(is_looking_, true)) return;
  executor_.at(executor_.now() + look_at_queries_after, [weak = weak_from_this()] {
    const auto self = weak.lock();
    if (self == nullptr) return;
    self->is_looking_ = false;
    std::erase_if(self->waiting_, [](const auto& each) { return each.second.expired(); });
    if (self->waiting_.empty()) return;
    self->look_later();
    self->node_.read({.level = ReadLevel::local, .timeout = look_at_queries_after}, [weak](const Result<Index>& read) {
      const auto queries = weak.lock();
      if (queries != nullptr && !read && read.error().code == ErrorCode::no_leader) queries->refuse_all(read.error());
    });
  });
}

void WaitingQueries::refuse_all(const Error& why) {
  for (const auto& [number, weak] : std::exchange(waiting_, {})) {
    const auto call = weak.lock();
    if (call != nullptr && !call->is_claimed.exchange(true)) std::exchange(call->done, nullptr)(std::unexpected(why));
  }
}

}  // namespace keel::client
