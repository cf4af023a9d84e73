#include "sim/operator/subscribers.hpp"

#include "client/remote_source.hpp"

namespace keel::sim {

using namespace std::chrono_literals;

Subscribers::Remote::Remote(Computer& computer, const client::Dispatcher::Options& options, const std::string& cluster)
    : platform_(computer),
      connector_(platform_.network(), options, {.cluster = cluster, .token = std::string(simulated_token)}),
      hub_(std::make_shared<client::ConsumerHub>(
          platform_.executor(), [this] { return std::make_unique<client::RemoteSource>(connector_); })) {}

Subscribers::Subscribers(Site& site, const Users& users) : site_(site), users_(users), random_(site.new_random()) {
  continue_soon(subscribers_.emplace_back(&site.add_computer()));
  continue_soon(subscribers_.emplace_back(nullptr));
}

// A long pause lets snapshots overtake the subscriber.
void Subscribers::continue_soon(Subscriber& subscriber) {
  const Duration longest = random_.chance(0.03) ? 20s : 1s;
  site_.later(random_.between(Duration(), longest), [this, &subscriber] { act(subscriber); });
}

void Subscribers::act(Subscriber& subscriber) {
  if (subscriber.ledger != users_.ledger()) {
    subscriber.ledger = users_.ledger();
    subscriber.position = Index(1);
    subscriber.consumer.reset();
  }
  if (random_.chance(0.1)) subscriber.consumer.reset();
  if (!subscriber.consumer && !subscribe(subscriber)) return continue_soon(subscriber);
  subscriber.consumer->next([this, &subscriber](const Result<FollowedBatch>& batch) { received(subscriber, batch); });
}

bool Subscribers::subscribe(Subscriber& subscriber) {
  const std::vector<Server*> running = users_.running_servers();
  if (running.empty()) return false;
  FollowOptions options{.wait = 1s, .timeout = 3s, .max_bytes = random_.between(std::uint64_t{1}, std::uint64_t{4000})};
  if (subscriber.computer == nullptr) {
    subscriber.consumer = random_.pick(running)->consumers().follow(subscriber.position, options);
    return true;
  }
  options.name = "subscriber";
  subscriber.remote = std::make_unique<Remote>(
      *subscriber.computer, client::Dispatcher::Options{users_.addresses(), false, random_.next()}, users_.cluster());
  subscriber.consumer = subscriber.remote->hub().follow(subscriber.position, options);
  return true;
}

// After a restore, a call that was pending may have reached the new cluster.
void Subscribers::received(Subscriber& subscriber, const Result<FollowedBatch>& batch) {
  if (subscriber.ledger != users_.ledger()) return continue_soon(subscriber);
  if (batch) {
    const Index next = subscriber.consumer->position();
    subscriber.ledger->followed(std::exchange(subscriber.position, next), next, *batch);
    if (!batch->empty()) site_.journal().count("consumers: batches");
    return continue_soon(subscriber);
  }
  if (batch.error().code == ErrorCode::compacted) {
    if (random_.chance(0.5)) return site_.later({}, [this, &subscriber] { read_snapshot(subscriber); });
    subscriber.position = Index(batch.error().first_available);
  }
  site_.later({}, [&subscriber] { subscriber.consumer.reset(); });
  continue_soon(subscriber);
}

void Subscribers::read_snapshot(Subscriber& subscriber) {
  subscriber.consumer->read_snapshot([this, &subscriber](const Result<SnapshotPiece>& piece) {
    if (piece && !piece->is_last) return site_.later({}, [this, &subscriber] { read_snapshot(subscriber); });
    if (piece) site_.journal().count("consumers: snapshots");
    if (piece) subscriber.position = piece->index.next();
    continue_soon(subscriber);
  });
}

}  // namespace keel::sim
