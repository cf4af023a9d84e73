#include "keel-bench/consumers.hpp"

#include <algorithm>
#include <chrono>

namespace bench {

TenConsumers::TenConsumers(keel::Replica& replica, bool use_client) : replica_(replica) {
  if (use_client) client_ = keel::Client::open({.servers = {replica.client_address()}, .cluster = "bench"}).value();
  const keel::Index from = applied().next();
  while (consumers_.size() < 10) {
    keel::Consumer& consumer = consumers_.emplace_back(client_ ? client_->follow(from) : replica.follow(from));
    threads_.emplace_back([this, &consumer] {
      while (const auto batch = consumer.next().get()) {
        std::size_t bytes = 0;
        for (const keel::FollowedCommand& command : *batch)
          bytes += command.bytes.size();
        bytes_ += bytes;
      }
    });
  }
}

TenConsumers::~TenConsumers() {
  for (keel::Consumer& consumer : consumers_)
    consumer.close();
}

bool TenConsumers::have_kept_up() const {
  const auto is_done = [last = applied()](const keel::Consumer& each) { return each.position() > last; };
  for (int tries = 0; tries < 1000 && !std::ranges::all_of(consumers_, is_done); ++tries)
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  return std::ranges::all_of(consumers_, is_done);
}

keel::Index TenConsumers::applied() const { return replica_.status().get().value().raft.applied; }

}  // namespace bench
