// Ready-made replicated objects: maps, locks, work queues and counters. Link keel::recipes. docs/guide/recipes.md
//
// Every call is safe from any thread. It returns a future, or takes a callback. Callbacks run on the thread of the
// Recipes object, which also renews its leases, so they must not block; never wait for a future there.
//
// All calls are linearizable. A call that changes something is repeated until its timeout, and takes effect at most
// once. Errors, which `outcome_of` sorts as for any command:
// - `invalid`, `too_large`: an argument, or the cluster has no recipes. `overloaded`: a limit of RecipeBounds is
//   reached.
// - `no_leader`: nothing has changed. `timed_out`, `failed`: the change may still be made, but not after a change
//   that you begin later through the same Recipes object, or a later read of the same object.
// - `stopping`: the call was stopped, or the Recipes object, its replica or its client is closed.
// - `failed` also ends the calls of a replica that has failed, or was removed from its cluster.
// - `denied`: as for a Client.
#pragma once

#include <chrono>
#include <cstdint>
#include <future>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "keel/port/call_options.hpp"
#include "keel/port/future.hpp"
#include "keel/recipes/machine.hpp"

namespace keel {

class Client;
class Replica;
struct WaitOptions;

namespace recipes {
class Calls;
class Holding;
class Mailbox;

// Implements the form of a call that returns a future.
template <class T>
[[nodiscard]] std::future<Result<T>> future_of(auto begin) {
  auto [done, future] = make_future<T>();
  begin(std::move(done));
  return std::move(future);
}

// One named object of a cluster. Cheap to copy. It may outlive its Recipes; then its calls fail with `stopping`, and
// their callbacks run before they return.
class Object {
 public:
  // Only for Recipes.
  Object(std::shared_ptr<Mailbox> mailbox, std::string name) : mailbox_(std::move(mailbox)), name_(std::move(name)) {}
  [[nodiscard]] const std::string& name() const { return name_; }
  // Lets `stop` cancel the later calls of this copy, unless they have a WaitOptions::stop. A call then ends with
  // `stopping`, or with `failed` if its change was sent. Dropping a future cancels nothing. Unlike the calls, this
  // function needs a copy that no other thread uses.
  void set_stop(std::stop_token stop) { stop_ = std::move(stop); }

 protected:
  [[nodiscard]] Mailbox& mailbox() const { return *mailbox_; }
  [[nodiscard]] const std::stop_token& stop_token() const { return stop_; }
  [[nodiscard]] WaitOptions with_stop(WaitOptions options) const;

 private:
  std::shared_ptr<Mailbox> mailbox_;
  std::string name_;
  std::stop_token stop_;
};
}  // namespace recipes

// Options of a call that waits for something to happen. Such a call follows the log, and does not poll.
struct WaitOptions {
  // How long to wait before the call ends with an empty result. 0: check once, without waiting.
  Duration wait = Duration::max();
  // How much longer the call may take, to get an answer from the cluster. Until `wait` has passed, it outlasts any
  // outage.
  Duration timeout = std::chrono::seconds(10);
  // Cancels the call, which ends with `stopping`. A lock or an item that the call gets afterwards is given back.
  std::stop_token stop = {};
};

// ---- Maps

// An item of a map, or a change of one.
struct MapItem {
  std::string key;
  std::optional<std::string> value;  // empty only in a change that has removed the item
  std::uint64_t version = 0;         // the revision of this change; revisions rise over all maps of a cluster

  bool operator==(const MapItem&) const = default;
};

// Items in the order of their keys, or changes in the order in which they were made.
struct MapPage {
  std::vector<MapItem> items;
  bool has_more = false;
  std::uint64_t revision = 0;  // pass this to `changes`, to get what has happened since
  std::uint64_t map_size = 0;  // the number of items in the whole map
};

// Options of Map::put and Map::erase. All conditions must hold, or the call changes nothing.
struct MapWriteOptions {
  Duration ttl = {};  // the item is removed this long after the call, not counting outages. 0: never
  // The call takes effect only if the item has this value.
  std::optional<std::string> if_value = {};
  // The call takes effect only if the item has this version. 0: only if there is no such item.
  std::optional<std::uint64_t> if_version = {};
  // How long to wait for the result.
  Duration timeout = std::chrono::seconds(10);
};

// Keys and values, which are any bytes.
class Map : public recipes::Object {
 public:
  using Object::Object;

  // Empty if there is no such item.
  void get(std::string_view key, CallOptions options, Completion<std::optional<MapItem>> done) const;
  [[nodiscard]] auto get(std::string_view key, CallOptions options = {}) const {
    return recipes::future_of<std::optional<MapItem>>([&](auto done) { get(key, options, std::move(done)); });
  }

  // Sets an item, and returns its new version; empty if a condition does not hold. With a condition, this is
  // compare-and-set.
  void put(std::string_view key, std::string_view value, const MapWriteOptions& options,
           Completion<std::optional<std::uint64_t>> done) const;
  [[nodiscard]] auto put(std::string_view key, std::string_view value, const MapWriteOptions& options = {}) const {
    return recipes::future_of<std::optional<std::uint64_t>>(
        [&](auto done) { put(key, value, options, std::move(done)); });
  }

  // False if there is no such item, or a condition does not hold.
  void erase(std::string_view key, const MapWriteOptions& options, Completion<bool> done) const;
  [[nodiscard]] auto erase(std::string_view key, const MapWriteOptions& options = {}) const {
    return recipes::future_of<bool>([&](auto done) { erase(key, options, std::move(done)); });
  }

  // The items whose keys begin with `prefix`, from the key `from` on. The next page begins at the last key followed by
  // a 0 byte. Each page is of its own moment, so watch from the revision of the first one.
  void list(std::string_view prefix, std::string_view from, CallOptions options, Completion<MapPage> done) const;
  [[nodiscard]] auto list(std::string_view prefix = {}, std::string_view from = {}, CallOptions options = {}) const {
    return recipes::future_of<MapPage>([&](auto done) { list(prefix, from, options, std::move(done)); });
  }

  // Watches a prefix: waits for changes after a MapPage::revision or MapItem::version, and returns them in order. An
  // item that expires is a change too. Error: `compacted` if those changes are no longer kept, or were lost in a
  // restore; call `list` then.
  void changes(std::string_view prefix, std::uint64_t after, const WaitOptions& options,
               Completion<MapPage> done) const;
  [[nodiscard]] auto changes(std::string_view prefix, std::uint64_t after, const WaitOptions& options = {}) const {
    return recipes::future_of<MapPage>([&](auto done) { changes(prefix, after, options, std::move(done)); });
  }
};

// ---- Locks and elections

// A lock that this process holds. Its lease is renewed in the background until it is released or lost.
class HeldLock {
 public:
  // Only for Lock::acquire.
  explicit HeldLock(std::shared_ptr<recipes::Holding> holding) : holding_(std::move(holding)) {}
  HeldLock(HeldLock&&) noexcept = default;
  HeldLock& operator=(HeldLock&& other) noexcept;
  // Releases the lock in the background.
  ~HeldLock();

  // The fencing token: higher than that of every earlier holder. A holder that is paused may lose the lock without
  // knowing, so send the token with each write to another system, and let that refuse a lower one than it has seen.
  [[nodiscard]] std::uint64_t token() const;
  // False for good once the lock is released, or the lease may have run out by this process's clock.
  [[nodiscard]] bool is_held() const;
  // Is stopped at that moment. A std::stop_callback runs on the thread of the Recipes object, and must not block.
  [[nodiscard]] std::stop_token ended() const;

  // Lets the next waiter have the lock. After an error, Keel keeps trying in the background. May be repeated.
  void release(CallOptions options, Completion<void> done);
  [[nodiscard]] auto release(CallOptions options = {}) {
    return recipes::future_of<void>([&](auto done) { release(options, std::move(done)); });
  }

 private:
  std::shared_ptr<recipes::Holding> holding_;
};

// Options of Lock::acquire, besides those of waiting.
struct LockOptions {
  // How long the lock stays taken after its holder has died; at least 100 ms. A holder also gives the lock up if it
  // reaches no leader for half of this time, because it cannot tell an outage from being cut off.
  Duration lease = std::chrono::seconds(10);
  std::string value = {};  // what others see as LockHolder::value, such as a leader's address
};

// Who has a lock.
struct LockHolder {
  std::uint64_t token = 0;
  std::string value;

  bool operator==(const LockHolder&) const = default;
};

// A lock that waiters get in the order of their arrival. It is not reentrant. It is also a leader election: the
// candidates acquire it with their address as its value, and everybody can see and watch who leads.
class Lock : public recipes::Object {
 public:
  using Object::Object;

  // Empty if another still has the lock after WaitOptions::wait.
  void acquire(const LockOptions& lock, const WaitOptions& options, Completion<std::optional<HeldLock>> done) const;
  [[nodiscard]] auto acquire(const LockOptions& lock = {}, const WaitOptions& options = {}) const {
    return recipes::future_of<std::optional<HeldLock>>([&](auto done) { acquire(lock, options, std::move(done)); });
  }

  // Empty if nobody has the lock.
  void holder(CallOptions options, Completion<std::optional<LockHolder>> done) const;
  [[nodiscard]] auto holder(CallOptions options = {}) const {
    return recipes::future_of<std::optional<LockHolder>>([&](auto done) { holder(options, std::move(done)); });
  }

  // Waits until the holder has another token than `known`, where 0 stands for nobody. Returns the holder then, or after
  // WaitOptions::wait. It may miss a holder that has the lock only briefly.
  void next_holder(std::uint64_t known, const WaitOptions& options, Completion<std::optional<LockHolder>> done) const;
  [[nodiscard]] auto next_holder(std::uint64_t known, const WaitOptions& options = {}) const {
    return recipes::future_of<std::optional<LockHolder>>(
        [&](auto done) { next_holder(known, options, std::move(done)); });
  }
};

// ---- Work queues

// Names one delivery of a job.
struct JobReceipt {
  std::uint64_t id = 0;     // of the job
  std::uint64_t token = 0;  // a fencing token: higher with each delivery
};

// A job that a worker has taken.
struct Job : JobReceipt {
  std::string payload;
  std::uint64_t deliveries = 0;  // 1 the first time
};

// The number of jobs in a queue.
struct QueueSize {
  std::uint64_t ready = 0;
  std::uint64_t delayed = 0;
  std::uint64_t taken = 0;

  bool operator==(const QueueSize&) const = default;
};

// Jobs, which are any bytes, in the order in which they become ready. A job stays until it is acknowledged, so it is
// delivered at least once. The calls with a receipt return false, and change nothing, if the job is gone, was returned,
// or has been delivered again.
class WorkQueue : public recipes::Object {
 public:
  using Object::Object;

  // Adds a job that is ready after `delay`, and returns its id.
  void put(std::string_view payload, Duration delay, CallOptions options, Completion<std::uint64_t> done) const;
  [[nodiscard]] auto put(std::string_view payload, Duration delay = {}, CallOptions options = {}) const {
    return recipes::future_of<std::uint64_t>([&](auto done) { put(payload, delay, options, std::move(done)); });
  }

  // Takes the next job; empty if none is ready within WaitOptions::wait. Unless it is acknowledged within `lease`,
  // which is at least 100 ms, it is ready again.
  void take(Duration lease, const WaitOptions& options, Completion<std::optional<Job>> done) const;
  [[nodiscard]] auto take(Duration lease = std::chrono::seconds(30), const WaitOptions& options = {}) const {
    return recipes::future_of<std::optional<Job>>([&](auto done) { take(lease, options, std::move(done)); });
  }

  // Removes the job.
  void acknowledge(JobReceipt job, CallOptions options, Completion<bool> done) const;
  [[nodiscard]] auto acknowledge(JobReceipt job, CallOptions options = {}) const {
    return recipes::future_of<bool>([&](auto done) { acknowledge(job, options, std::move(done)); });
  }

  // Returns the job to the queue, where it is ready after `delay`.
  void retry(JobReceipt job, Duration delay, CallOptions options, Completion<bool> done) const;
  [[nodiscard]] auto retry(JobReceipt job, Duration delay = {}, CallOptions options = {}) const {
    return recipes::future_of<bool>([&](auto done) { retry(job, delay, options, std::move(done)); });
  }

  // Keeps the job for `lease` from now on.
  void extend(JobReceipt job, Duration lease, CallOptions options, Completion<bool> done) const;
  [[nodiscard]] auto extend(JobReceipt job, Duration lease, CallOptions options = {}) const {
    return recipes::future_of<bool>([&](auto done) { extend(job, lease, options, std::move(done)); });
  }

  void size(CallOptions options, Completion<QueueSize> done) const;
  [[nodiscard]] auto size(CallOptions options = {}) const {
    return recipes::future_of<QueueSize>([&](auto done) { size(options, std::move(done)); });
  }
};

// ---- Counters

// A number that begins at 0. Not called Counter, which many programs call their own state machine.
class SharedCounter : public recipes::Object {
 public:
  using Object::Object;

  // Returns the new value. Error: `too_large` if that does not fit into 64 bits.
  void add(std::int64_t amount, CallOptions options, Completion<std::int64_t> done) const;
  [[nodiscard]] auto add(std::int64_t amount = 1, CallOptions options = {}) const {
    return recipes::future_of<std::int64_t>([&](auto done) { add(amount, options, std::move(done)); });
  }

  void get(CallOptions options, Completion<std::int64_t> done) const;
  [[nodiscard]] auto get(CallOptions options = {}) const {
    return recipes::future_of<std::int64_t>([&](auto done) { get(options, std::move(done)); });
  }
};

// ---- The entry

// The recipes of a cluster whose replicas run a RecipeMachine. An object exists as soon as you use its name, and takes
// no space while it is empty. Each kind has names of its own.
//
//   keel::Recipes recipes(*client);
//   auto lease = recipes.lock("report").acquire().get();
//   if (lease && *lease) write_report((*lease)->token());
class Recipes {
 public:
  // Both start a thread, and throw std::system_error if there is none. The replica or client must outlive this object,
  // and must not be moved meanwhile.
  Recipes(Replica& replica, const RecipeMachine& machine);
  // `group`: if the servers are hosts, the group whose machine is a RecipeMachine.
  explicit Recipes(Client& client, std::uint64_t group = 0);
  // Calls `close`.
  ~Recipes();
  Recipes(const Recipes&) = delete;
  Recipes& operator=(const Recipes&) = delete;

  // A name has 1 to RecipeBounds::name_bytes bytes. Errors come from the object's calls.
  [[nodiscard]] Map map(std::string name) const { return {mailbox_, std::move(name)}; }
  [[nodiscard]] Lock lock(std::string name) const { return {mailbox_, std::move(name)}; }
  [[nodiscard]] WorkQueue queue(std::string name) const { return {mailbox_, std::move(name)}; }
  [[nodiscard]] SharedCounter counter(std::string name) const { return {mailbox_, std::move(name)}; }

  // Ends all calls and leases, and waits up to two seconds until the locks are released. In a callback of this object
  // it does not wait, and the locks stay taken until their leases run out. May be repeated.
  void close();

 private:
  class Thread;

  std::unique_ptr<Thread> thread_;
  std::shared_ptr<recipes::Mailbox> mailbox_;
};

}  // namespace keel
