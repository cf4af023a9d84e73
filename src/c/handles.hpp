// What the handles of a replica and a client point to.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string_view>

#include "c/callbacks.hpp"
#include "c/machine.hpp"
#include "keel/base/log_level.hpp"
#include "keel/client.hpp"
#include "keel/recipes/machine.hpp"
#include "keel/replica.hpp"
#include "keel/storage/database_store.hpp"
#include "runtime/machine/machine_driver.hpp"
#include "runtime/port/fork.hpp"

namespace keel::c {

// What a replica and a client have in common behind their handles: any thread may close one while others call it, and
// handles may outlive it. The C++ objects allow neither, so each use of them needs a Pass.
class Owner {
 public:
  // The fields that keel_replica_options and keel_client_options have in common.
  struct Hooks {
    bool has_thread = false;
    keel_log log = nullptr;
    void (*closed)(void*) = nullptr;
    void* user = nullptr;
    keel_thread* lent_thread = nullptr;
  };

  // Keeps the C++ object from being destroyed. Hold a Pass to start a call, but never while waiting for a result.
  class Pass {
   public:
    // Throws a Refusal if the owner is closed.
    explicit Pass(Owner& owner);
    ~Pass() { owner_.leave(); }
    Pass(const Pass&) = delete;
    Pass& operator=(const Pass&) = delete;

   private:
    Owner& owner_;
  };

  virtual ~Owner() = default;
  Owner(const Owner&) = delete;
  Owner& operator=(const Owner&) = delete;

  // Null if callbacks run where their results arrive.
  [[nodiscard]] CallbackThread* callback_thread() { return thread_ ? &*thread_ : nullptr; }
  // Throws a Refusal if too many results wait for their callbacks.
  void check_room() const;

  // Holds a session or a task, which must not outlive the C++ object, until `drop` or `close`. Lock the result only
  // with a Pass.
  template <class T>
  [[nodiscard]] std::weak_ptr<T> keep(std::shared_ptr<T> part) {
    const std::scoped_lock lock(mutex_);
    if (!is_closed()) parts_.emplace(part.get(), part);
    return part;
  }
  // Like `keep`, but `close` releases the part first of all, while it can still make calls.
  template <class T>
  [[nodiscard]] std::weak_ptr<T> keep_until_stop(std::shared_ptr<T> part) {
    const std::scoped_lock lock(mutex_);
    if (!is_closed()) early_parts_.emplace(part.get(), part);
    return part;
  }
  void drop(const std::weak_ptr<void>& part) noexcept;

  // Throws a Refusal inside a callback or a task. Does nothing in the child of a fork, and neither does `abandon`.
  void close();
  // Called when the handle is freed. Closes the owner on this thread, or on a new thread if this thread may not wait.
  static void abandon(std::shared_ptr<Owner> owner) noexcept;

 protected:
  // `name` is a literal.
  Owner(std::string_view name, const Hooks& hooks);
  // Called on the event loop.
  void log(LogLevel level, LogSubject subject, std::string_view text);

 private:
  // The steps of `close`: `stop` runs while calls are still accepted, and `destroy` when no Pass is left.
  virtual void stop() {}
  virtual void destroy() = 0;

  [[nodiscard]] bool is_closed() const { return passes_ >= closed_mark; }
  [[nodiscard]] bool enter() noexcept;
  void leave() noexcept;

  using Parts = std::map<const void*, std::shared_ptr<void>>;
  void release(Parts& parts);

  static constexpr std::size_t closed_mark = std::size_t{1} << 30;

  const std::string_view name_;
  const Hooks hooks_;
  const HomeProcess home_;
  std::atomic<std::size_t> waiting_lines_ = 0;
  std::atomic<std::size_t> dropped_lines_ = 0;
  std::optional<CallbackThread> thread_;

  std::mutex closing_;  // held during `close`
  // The number of Pass objects, plus `closed_mark` once closed. From then on, the value changes only under `mutex_`.
  std::atomic<std::size_t> passes_ = 0;
  std::mutex mutex_;
  std::condition_variable left_;
  Parts parts_;  // these two are guarded by `mutex_`
  Parts early_parts_;
};

// A Replica with its machines.
class ReplicaOwner final : public Owner {
 public:
  // Throws a Refusal if the replica cannot be opened.
  ReplicaOwner(const keel_replica_options& given, const keel_machine* machine);
  // The caller must hold a Pass.
  [[nodiscard]] Replica& replica() { return *replica_; }
  // Null without `sqlite_file`. The caller must hold a Pass, or be a query.
  [[nodiscard]] DatabaseStore* store() { return store_.get(); }
  // Null without `recipes`. The caller must hold a Pass.
  [[nodiscard]] const RecipeMachine* recipe_machine() const { return recipes_ ? &*recipes_ : nullptr; }
  // Each call that waits until the replica is ready holds a copy.
  [[nodiscard]] const std::shared_ptr<const void>& waiting_calls() const { return waiting_calls_; }

 private:
  void stop() override { replica_->close(); }
  void destroy() override;
  [[nodiscard]] StateMachine& own_machine(const keel_replica_options& given);
  [[nodiscard]] RecipeMachine::Answerer answerer();

  const std::shared_ptr<const void> waiting_calls_ = std::make_shared<char>();
  std::optional<Loan> machine_loan_;
  std::optional<Machine> machine_;
  std::unique_ptr<DatabaseStore> store_;
  std::optional<RecipeMachine> recipes_;
  std::optional<MachineDriver> driver_;
  std::optional<Replica> replica_;
};

// Makes AdminOptions::metrics of keel_replica_options::metrics. `machine` is the machine's thread; null if it has none.
// Throws a Refusal if there is no admin port.
[[nodiscard]] std::function<void(MetricsText&)> metrics_of(const keel_replica_options& given, Executor* machine);

// Only a shared setting can turn leases on. Whenever the replica leads a cluster without that setting, it sets it.
// It warns if the setting differs from `lease`, which may be 0.
void share_lease(Replica& replica, Duration lease);

// Owns the Client of a keel_client handle.
class ClientOwner final : public Owner {
 public:
  // Throws a Refusal if the client cannot be opened.
  explicit ClientOwner(const keel_client_options& given);
  // The caller must hold a Pass.
  [[nodiscard]] Client& client() { return *client_; }

 private:
  void destroy() override { client_.reset(); }

  std::optional<Client> client_;
};

}  // namespace keel::c

struct keel_replica {
  static constexpr std::string_view name = "replica";
  std::shared_ptr<keel::c::ReplicaOwner> owner;
};

struct keel_client {
  static constexpr std::string_view name = "client";
  std::shared_ptr<keel::c::ClientOwner> owner;
};
