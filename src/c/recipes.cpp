// The functions of keel/recipes.h.
#include "keel/recipes.h"

#include <condition_variable>
#include <functional>
#include <mutex>
#include <stop_token>

#include <fmt/format.h>

#include "c/calls.hpp"
#include "core/base/timeout.hpp"
#include "keel/recipes.hpp"
#include "runtime/machine/recipe_marks.hpp"

struct keel_recipes {
  static constexpr std::string_view name = "recipes";
  std::shared_ptr<keel::c::Owner> owner;
  std::weak_ptr<keel::Recipes> recipes;  // `owner` keeps them alive
};

struct keel_stop {
  std::stop_source source;
};

struct keel_held_lock {
  static constexpr std::string_view name = "lock";
  std::shared_ptr<keel::c::Owner> owner;
  keel::HeldLock held;
  std::atomic<bool> has_waiter = false;
  std::optional<std::stop_callback<std::move_only_function<void()>>> on_end = {};
};

namespace keel::c {
namespace {

// Owns what a keel_recipe_result points to. The lock goes to whoever gets the result, or else is released.
class RecipeResult : public keel_recipe_result {
 public:
  explicit RecipeResult(bool is_ok = true) : keel_recipe_result{} { ok = is_ok ? 1 : 0; }
  explicit RecipeResult(std::optional<MapItem> item) : RecipeResult(item.has_value()) {
    if (item) bytes_ = std::move(item->value).value_or(""), version = item->version;
  }
  explicit RecipeResult(std::optional<std::uint64_t> new_version) : RecipeResult(new_version.has_value()) {
    version = new_version.value_or(0);
  }
  explicit RecipeResult(MapPage page) : RecipeResult() {
    page_ = std::move(page.items);
    has_more = page.has_more ? 1 : 0;
    revision = page.revision;
    count = static_cast<std::int64_t>(page.map_size);
  }
  RecipeResult(std::shared_ptr<Owner> owner, std::optional<HeldLock> held) : RecipeResult(held.has_value()) {
    if (!held) return;
    token = held->token();
    lock_ = std::make_unique<keel_held_lock>(std::move(owner), std::move(*held));
  }
  explicit RecipeResult(std::optional<LockHolder> holder) : RecipeResult(holder.has_value()) {
    if (holder) bytes_ = std::move(holder->value), token = holder->token;
  }
  explicit RecipeResult(std::uint64_t new_job) : RecipeResult() { job.id = new_job; }
  explicit RecipeResult(std::optional<Job> got) : RecipeResult(got.has_value()) {
    if (got) bytes_ = std::move(got->payload), job = {got->id, got->token}, deliveries = got->deliveries;
  }
  explicit RecipeResult(QueueSize jobs) : RecipeResult() {
    ready = jobs.ready, delayed = jobs.delayed, taken = jobs.taken;
  }
  explicit RecipeResult(std::int64_t value) : RecipeResult() { count = value; }

  [[nodiscard]] keel_recipe_result* lend() {
    for (const MapItem& item : page_) {
      const char* const value = item.value ? item.value->c_str() : nullptr;
      views_.push_back({item.key.c_str(), item.key.size(), value, item.value ? item.value->size() : 0, item.version});
    }
    items = point_to(views_, pointers_);
    item_count = views_.size();
    data = bytes_.c_str();
    size = bytes_.size();
    lock = lock_.release();
    return this;
  }
  [[nodiscard]] keel_recipe_result* give() { return (new RecipeResult(std::move(*this)))->lend(); }

 private:
  std::string bytes_;
  std::vector<MapItem> page_;
  std::vector<keel_item> views_;
  std::vector<const keel_item*> pointers_;
  std::unique_ptr<keel_held_lock> lock_;
};

using RecipeDone = Completion<RecipeResult>;

template <class T>
Completion<T> as_recipe_result(RecipeDone done) {
  return converted<T>(std::move(done), [](auto... value) { return RecipeResult(std::move(value)...); });
}

// Unlike a timeout, a lease, delay or ttl may be longer than a year. The recipes refuse more than 100 years.
Duration log_time_of(std::int64_t milliseconds, Duration otherwise, std::string_view name) {
  constexpr std::chrono::milliseconds too_long = std::chrono::years(101);
  if (milliseconds <= 0) return duration_of(milliseconds, otherwise, name);
  return std::min(std::chrono::milliseconds(milliseconds), too_long);
}

// The options of one call. A call takes those that it uses, and refuses the rest.
class RecipeOptions {
 public:
  explicit RecipeOptions(const keel_recipe_options& given) : left_(given) {}

  [[nodiscard]] Duration lease(Duration otherwise) {
    return log_time_of(std::exchange(left_.lease_ms, 0), otherwise, "lease_ms");
  }
  [[nodiscard]] Duration delay() { return log_time_of(std::exchange(left_.delay_ms, 0), {}, "delay_ms"); }
  [[nodiscard]] Duration wait() {
    return duration_or_none(std::exchange(left_.wait_ms, 0), Duration::max(), "wait_ms");
  }
  [[nodiscard]] std::stop_token stop() {
    const keel_stop* const given = std::exchange(left_.stop, nullptr);
    return given == nullptr ? std::stop_token() : given->source.get_token();
  }

  // Each of the following functions ends the use of this object.
  [[nodiscard]] CallOptions for_call() const {
    const std::array<std::pair<bool, std::string_view>, 7> unused{{{left_.wait_ms != 0, "wait_ms"},
                                                                   {left_.stop != nullptr, "stop"},
                                                                   {left_.lease_ms != 0, "lease_ms"},
                                                                   {left_.delay_ms != 0, "delay_ms"},
                                                                   {left_.ttl_ms != 0, "ttl_ms"},
                                                                   {left_.if_value != nullptr, "if_value"},
                                                                   {left_.if_version != nullptr, "if_version"}}};
    for (const auto& [is_set, name] : unused) {
      if (is_set) refuse(ErrorCode::invalid, fmt::format("the option {} has no effect on this call", name));
    }
    return {duration_of(left_.timeout_ms, CallOptions().timeout, "timeout_ms")};
  }
  [[nodiscard]] WaitOptions for_wait() { return {wait(), for_call().timeout}; }
  [[nodiscard]] MapWriteOptions for_write(bool has_ttl) {
    MapWriteOptions write;
    if (has_ttl) write.ttl = log_time_of(std::exchange(left_.ttl_ms, 0), {}, "ttl_ms");
    if (const void* const value = std::exchange(left_.if_value, nullptr))
      write.if_value = bytes_of(value, left_.if_value_size, "if_value");
    if (const std::uint64_t* const version = std::exchange(left_.if_version, nullptr)) write.if_version = *version;
    write.timeout = for_call().timeout;
    return write;
  }

 private:
  keel_recipe_options left_;
};

// Implements both forms of a call. `call` takes the handle, the options and a completion.
template <class Handle, class Call>
keel_error* call_either_way(Handle* handle, const keel_recipe_options* options, keel_recipe_result** result,
                            Call call) {
  keel_recipe_options given{};
  if (result != nullptr) *result = nullptr;
  keel_error* const error = guarded([&] {
    given = sized(options, "keel_recipe_options");
    if (given.done != nullptr && result != nullptr) refuse(ErrorCode::invalid, "with `done`, `result` must be NULL");
  });
  if (error != nullptr) return error;
  const auto begin = [&](Handle& checked, RecipeDone done) { call(checked, RecipeOptions(given), std::move(done)); };
  if (given.done == nullptr) return await_call<RecipeResult>(handle, result, begin);
  return begin_call<RecipeResult>(handle, given.done, given.user, begin);
}

// `open` is a function of Recipes that gives the object with this name.
template <class Open, class Call>
keel_error* call_object(keel_recipes* handle, Open open, const char* name, const keel_recipe_options* options,
                        keel_recipe_result** result, Call call) {
  return call_either_way(handle, options, result, [&](keel_recipes& checked, RecipeOptions given, RecipeDone done) {
    const std::shared_ptr<Recipes> recipes = checked.recipes.lock();
    if (recipes == nullptr) refuse(ErrorCode::stopping, "the replica or client of these recipes is closing");
    auto object = std::invoke(open, *recipes, std::string(&required(name, "the name")));
    object.set_stop(given.stop());
    call(object, given, std::move(done));
  });
}

template <class Handle, class Make>
keel_error* open_recipes(Handle* handle, keel_recipes** recipes, Make make) {
  return guarded([&] {
    keel_recipes*& output = cleared(recipes, "recipes");
    const auto owner = required(handle, Handle::name).owner;
    const Owner::Pass pass(*owner);
    output = new keel_recipes{owner, owner->keep_until_stop(make(*owner))};
  });
}

constexpr Duration usual_job_lease = std::chrono::seconds(30);

JobReceipt receipt_of(keel_receipt job) { return {job.id, job.token}; }

}  // namespace

extern "C" keel_error* keel_replica_recipes(keel_replica* replica, keel_recipes** recipes) {
  return open_recipes(replica, recipes, [](ReplicaOwner& owner) {
    if (owner.recipe_machine() == nullptr) throw Refusal{missing_recipes_error()};
    return std::make_shared<Recipes>(owner.replica(), *owner.recipe_machine());
  });
}

extern "C" keel_error* keel_client_recipes(keel_client* client, keel_recipes** recipes) {
  return open_recipes(client, recipes, [](ClientOwner& owner) { return std::make_shared<Recipes>(owner.client()); });
}

extern "C" void keel_recipes_free(keel_recipes* recipes) {
  if (recipes == nullptr) return;
  recipes->owner->drop(recipes->recipes);
  delete recipes;
}

extern "C" keel_stop* keel_stop_new(void) {
  keel_stop* stop = nullptr;
  keel_error_free(guarded([&] { stop = new keel_stop; }));
  return stop;
}

extern "C" void keel_stop_request(keel_stop* stop) {
  if (stop != nullptr) stop->source.request_stop();
}

extern "C" void keel_stop_free(keel_stop* stop) { delete stop; }

extern "C" void keel_recipe_result_free(keel_recipe_result* result) { delete static_cast<RecipeResult*>(result); }

extern "C" keel_error* keel_map_get(keel_recipes* recipes, const char* map, const void* key, size_t key_size,
                                    const keel_recipe_options* options, keel_recipe_result** result) {
  return call_object(recipes, &Recipes::map, map, options, result,
                     [&](const Map& own, RecipeOptions& given, RecipeDone done) {
                       own.get(bytes_of(key, key_size, "key"), given.for_call(),
                               as_recipe_result<std::optional<MapItem>>(std::move(done)));
                     });
}

extern "C" keel_error* keel_map_put(keel_recipes* recipes, const char* map, const void* key, size_t key_size,
                                    const void* value, size_t value_size, const keel_recipe_options* options,
                                    keel_recipe_result** result) {
  return call_object(recipes, &Recipes::map, map, options, result,
                     [&](const Map& own, RecipeOptions& given, RecipeDone done) {
                       own.put(bytes_of(key, key_size, "key"), bytes_of(value, value_size, "value"),
                               given.for_write(true), as_recipe_result<std::optional<std::uint64_t>>(std::move(done)));
                     });
}

extern "C" keel_error* keel_map_erase(keel_recipes* recipes, const char* map, const void* key, size_t key_size,
                                      const keel_recipe_options* options, keel_recipe_result** result) {
  return call_object(
      recipes, &Recipes::map, map, options, result, [&](const Map& own, RecipeOptions& given, RecipeDone done) {
        own.erase(bytes_of(key, key_size, "key"), given.for_write(false), as_recipe_result<bool>(std::move(done)));
      });
}

extern "C" keel_error* keel_map_list(keel_recipes* recipes, const char* map, const void* prefix, size_t prefix_size,
                                     const void* from, size_t from_size, const keel_recipe_options* options,
                                     keel_recipe_result** result) {
  return call_object(recipes, &Recipes::map, map, options, result,
                     [&](const Map& own, RecipeOptions& given, RecipeDone done) {
                       own.list(bytes_of(prefix, prefix_size, "prefix"), bytes_of(from, from_size, "from"),
                                given.for_call(), as_recipe_result<MapPage>(std::move(done)));
                     });
}

extern "C" keel_error* keel_map_changes(keel_recipes* recipes, const char* map, const void* prefix, size_t prefix_size,
                                        uint64_t after, const keel_recipe_options* options,
                                        keel_recipe_result** result) {
  return call_object(recipes, &Recipes::map, map, options, result,
                     [&](const Map& own, RecipeOptions& given, RecipeDone done) {
                       own.changes(bytes_of(prefix, prefix_size, "prefix"), after, given.for_wait(),
                                   as_recipe_result<MapPage>(std::move(done)));
                     });
}

extern "C" keel_error* keel_lock_acquire(keel_recipes* recipes, const char* lock, const void* value, size_t value_size,
                                         const keel_recipe_options* options, keel_recipe_result** result) {
  return call_object(
      recipes, &Recipes::lock, lock, options, result, [&](const Lock& own, RecipeOptions& given, RecipeDone done) {
        const LockOptions wanted{given.lease(LockOptions().lease), std::string(bytes_of(value, value_size, "value"))};
        const auto with_owner = [owner = recipes->owner](std::optional<HeldLock> held) {
          return RecipeResult(owner, std::move(held));
        };
        own.acquire(wanted, given.for_wait(), converted<std::optional<HeldLock>>(std::move(done), with_owner));
      });
}

extern "C" keel_error* keel_lock_holder(keel_recipes* recipes, const char* lock, const keel_recipe_options* options,
                                        keel_recipe_result** result) {
  return call_object(recipes, &Recipes::lock, lock, options, result,
                     [](const Lock& own, RecipeOptions& given, RecipeDone done) {
                       own.holder(given.for_call(), as_recipe_result<std::optional<LockHolder>>(std::move(done)));
                     });
}

extern "C" keel_error* keel_lock_next_holder(keel_recipes* recipes, const char* lock, uint64_t known,
                                             const keel_recipe_options* options, keel_recipe_result** result) {
  return call_object(
      recipes, &Recipes::lock, lock, options, result, [&](const Lock& own, RecipeOptions& given, RecipeDone done) {
        own.next_holder(known, given.for_wait(), as_recipe_result<std::optional<LockHolder>>(std::move(done)));
      });
}

extern "C" int keel_held_lock_is_held(const keel_held_lock* lock) {
  return lock != nullptr && lock->held.is_held() ? 1 : 0;
}

extern "C" int keel_held_lock_wait(const keel_held_lock* lock, int64_t timeout_ms) {
  keel_error_free(guarded([&] {
    const Duration longest = timeout_ms == KEEL_NONE ? Duration::max() : duration_of(timeout_ms, {}, "timeout_ms");
    check_may_block();
    std::mutex mutex;
    std::unique_lock waiting(mutex);
    std::condition_variable_any never;
    const std::stop_token ended = required(lock, "lock").held.ended();
    longest == Duration::max() ? never.wait(waiting, ended, [] { return false; })
                               : never.wait_for(waiting, ended, bounded_timeout(longest), [] { return false; });
  }));
  return 1 - keel_held_lock_is_held(lock);
}

extern "C" keel_error* keel_held_lock_when_ended(keel_held_lock* lock, keel_recipe_done done, void* user) {
  return begin_call<RecipeResult>(lock, done, user, [](keel_held_lock& checked, RecipeDone then) {
    if (checked.has_waiter.exchange(true)) refuse(ErrorCode::conflict, "this lock has a callback for its end already");
    checked.on_end.emplace(checked.held.ended(), [then = std::move(then)]() mutable { then(RecipeResult()); });
  });
}

extern "C" keel_error* keel_held_lock_release(keel_held_lock* lock, const keel_recipe_options* options,
                                              keel_recipe_result** result) {
  return call_either_way(lock, options, result, [](keel_held_lock& checked, RecipeOptions given, RecipeDone done) {
    checked.held.release(given.for_call(), as_recipe_result<void>(std::move(done)));
  });
}

extern "C" void keel_held_lock_free(keel_held_lock* lock) { delete lock; }

extern "C" keel_error* keel_work_queue_put(keel_recipes* recipes, const char* queue, const void* payload, size_t size,
                                           const keel_recipe_options* options, keel_recipe_result** result) {
  return call_object(recipes, &Recipes::queue, queue, options, result,
                     [&](const WorkQueue& own, RecipeOptions& given, RecipeDone done) {
                       const Duration delay = given.delay();
                       own.put(bytes_of(payload, size, "payload"), delay, given.for_call(),
                               as_recipe_result<std::uint64_t>(std::move(done)));
                     });
}

extern "C" keel_error* keel_work_queue_take(keel_recipes* recipes, const char* queue,
                                            const keel_recipe_options* options, keel_recipe_result** result) {
  return call_object(recipes, &Recipes::queue, queue, options, result,
                     [](const WorkQueue& own, RecipeOptions& given, RecipeDone done) {
                       const Duration lease = given.lease(usual_job_lease);
                       own.take(lease, given.for_wait(), as_recipe_result<std::optional<Job>>(std::move(done)));
                     });
}

extern "C" keel_error* keel_work_queue_acknowledge(keel_recipes* recipes, const char* queue, keel_receipt job,
                                                   const keel_recipe_options* options, keel_recipe_result** result) {
  return call_object(recipes, &Recipes::queue, queue, options, result,
                     [&](const WorkQueue& own, RecipeOptions& given, RecipeDone done) {
                       own.acknowledge(receipt_of(job), given.for_call(), as_recipe_result<bool>(std::move(done)));
                     });
}

extern "C" keel_error* keel_work_queue_retry(keel_recipes* recipes, const char* queue, keel_receipt job,
                                             const keel_recipe_options* options, keel_recipe_result** result) {
  return call_object(recipes, &Recipes::queue, queue, options, result,
                     [&](const WorkQueue& own, RecipeOptions& given, RecipeDone done) {
                       const Duration delay = given.delay();
                       own.retry(receipt_of(job), delay, given.for_call(), as_recipe_result<bool>(std::move(done)));
                     });
}

extern "C" keel_error* keel_work_queue_extend(keel_recipes* recipes, const char* queue, keel_receipt job,
                                              const keel_recipe_options* options, keel_recipe_result** result) {
  return call_object(recipes, &Recipes::queue, queue, options, result,
                     [&](const WorkQueue& own, RecipeOptions& given, RecipeDone done) {
                       const Duration lease = given.lease(usual_job_lease);
                       own.extend(receipt_of(job), lease, given.for_call(), as_recipe_result<bool>(std::move(done)));
                     });
}

extern "C" keel_error* keel_work_queue_size(keel_recipes* recipes, const char* queue,
                                            const keel_recipe_options* options, keel_recipe_result** result) {
  return call_object(recipes, &Recipes::queue, queue, options, result,
                     [](const WorkQueue& own, RecipeOptions& given, RecipeDone done) {
                       own.size(given.for_call(), as_recipe_result<QueueSize>(std::move(done)));
                     });
}

extern "C" keel_error* keel_counter_add(keel_recipes* recipes, const char* counter, int64_t amount,
                                        const keel_recipe_options* options, keel_recipe_result** result) {
  return call_object(recipes, &Recipes::counter, counter, options, result,
                     [&](const SharedCounter& own, RecipeOptions& given, RecipeDone done) {
                       own.add(amount, given.for_call(), as_recipe_result<std::int64_t>(std::move(done)));
                     });
}

extern "C" keel_error* keel_counter_get(keel_recipes* recipes, const char* counter, const keel_recipe_options* options,
                                        keel_recipe_result** result) {
  return call_object(recipes, &Recipes::counter, counter, options, result,
                     [](const SharedCounter& own, RecipeOptions& given, RecipeDone done) {
                       own.get(given.for_call(), as_recipe_result<std::int64_t>(std::move(done)));
                     });
}

}  // namespace keel::c
