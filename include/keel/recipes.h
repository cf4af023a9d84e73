// The recipes for C: replicated maps, locks, work queues and counters. They are part of libkeel-c, and the rules at the
// top of keel.h apply. docs/guide/recipes.md explains them, and keel/recipes.hpp has their errors and limits.
//
// Each call has one function for both forms. It blocks, unless keel_recipe_options::done is set; then `result` must be
// NULL. Each function names the options that it uses besides `timeout_ms`, and the fields of the result that it sets.
// Any other option gives KEEL_INVALID, except that every call on a keel_recipes takes `stop`.
#ifndef KEEL_RECIPES_H
#define KEEL_RECIPES_H

#include "keel/keel.h"

#ifdef __cplusplus
extern "C" {
#endif
// NOLINTBEGIN(readability-identifier-naming): the names follow the conventions of C

// The recipes of a cluster whose replicas all have keel_replica_options::recipes. The handle has a thread of its own.
typedef struct keel_recipes keel_recipes;

// Error: KEEL_UNSUPPORTED without keel_replica_options::recipes.
keel_error* keel_replica_recipes(keel_replica* replica, keel_recipes** recipes);
keel_error* keel_client_recipes(keel_client* client, keel_recipes** recipes);
// Ends the pending calls, and waits up to two seconds until its locks are released; so avoid it in callbacks. Closing
// the replica or client does the same.
void keel_recipes_free(keel_recipes* recipes);

// Cancels calls, which end with KEEL_STOPPING. Keel gives back a lock or job that such a call still gets. A change that
// was sent already ends with KEEL_FAILED, and is made before the handle's later changes, or never.
typedef struct keel_stop keel_stop;
// NULL without memory.
keel_stop* keel_stop_new(void);
// Ends all present and later calls that have this option.
void keel_stop_request(keel_stop* stop);
// Calls that have the option go on.
void keel_stop_free(keel_stop* stop);

// A lock that this process holds. Its lease is renewed in the background.
typedef struct keel_held_lock keel_held_lock;

// An item of a map, or a change of one. Key and value are followed by a 0 byte, which their sizes do not count.
typedef struct keel_item {
  const char* key;
  size_t key_size;
  const char* value;  // NULL only in a change that has removed the item
  size_t value_size;
  uint64_t version;
} keel_item;

// Names one delivery of a job. This struct never grows.
typedef struct keel_receipt {
  uint64_t id;
  uint64_t token;  // a fencing token: higher with each delivery
} keel_receipt;

// What a call returns. Fields that it does not set are 0.
typedef struct keel_recipe_result {
  int64_t ok;        // 0 if there is no such item, holder or job, a condition does not hold, or the wait has ended
  const char* data;  // followed by a 0 byte, which `size` does not count
  size_t size;
  uint64_t version;
  uint64_t token;
  int64_t count;

  const keel_item* const* items;
  size_t item_count;
  int64_t has_more;
  uint64_t revision;  // for keel_map_changes

  keel_held_lock* lock;  // yours to free, also in a callback; freeing the result does not free it

  keel_receipt job;
  uint64_t deliveries;
  uint64_t ready;
  uint64_t delayed;
  uint64_t taken;
} keel_recipe_result;

void keel_recipe_result_free(keel_recipe_result* result);
// Gets either an error or a result; the other is NULL.
typedef void (*keel_recipe_done)(void* user, const keel_error* error, const keel_recipe_result* result);

// Options of one call. NULL selects the defaults.
typedef struct keel_recipe_options {
  size_t struct_size;
  keel_recipe_done done;
  void* user;          // for `done`
  int64_t timeout_ms;  // to get an answer from the cluster; for a call that waits, after `wait_ms`. Default: 10 s

  int64_t wait_ms;  // KEEL_NONE: the call looks once. Default: no limit
  keel_stop* stop;

  int64_t lease_ms;  // at least 100. Default: 10 s for a lock, 30 s for a job
  int64_t delay_ms;
  int64_t ttl_ms;  // after which an item is removed. Default: never

  const void* if_value;  // unless NULL, the item must have this value
  size_t if_value_size;
  const uint64_t* if_version;  // unless NULL, the item must have this version; 0 stands for no item
} keel_recipe_options;

// ---- Maps

// Result: ok, data, version.
keel_error* keel_map_get(keel_recipes* recipes, const char* map, const void* key, size_t key_size,
                         const keel_recipe_options* options, keel_recipe_result** result);
// Options: ttl_ms, if_value, if_version. Result: ok, version.
keel_error* keel_map_put(keel_recipes* recipes, const char* map, const void* key, size_t key_size, const void* value,
                         size_t value_size, const keel_recipe_options* options, keel_recipe_result** result);
// Options: if_value, if_version. Result: ok.
keel_error* keel_map_erase(keel_recipes* recipes, const char* map, const void* key, size_t key_size,
                           const keel_recipe_options* options, keel_recipe_result** result);
// One page of the items with this prefix, from the key `from` on. Result: items, has_more, revision, and the size of
// the whole map as count.
keel_error* keel_map_list(keel_recipes* recipes, const char* map, const void* prefix, size_t prefix_size,
                          const void* from, size_t from_size, const keel_recipe_options* options,
                          keel_recipe_result** result);
// Waits for changes of the items with this prefix, after a revision or version. KEEL_COMPACTED: list them again.
// Options: wait_ms, stop. Result: as for keel_map_list.
keel_error* keel_map_changes(keel_recipes* recipes, const char* map, const void* prefix, size_t prefix_size,
                             uint64_t after, const keel_recipe_options* options, keel_recipe_result** result);

// ---- Locks and elections

// Waits for the lock. Others see `value` while you hold it. Options: wait_ms, stop, lease_ms. Result: ok, lock, token.
keel_error* keel_lock_acquire(keel_recipes* recipes, const char* lock, const void* value, size_t value_size,
                              const keel_recipe_options* options, keel_recipe_result** result);
// Result: ok, token, and the holder's value as data.
keel_error* keel_lock_holder(keel_recipes* recipes, const char* lock, const keel_recipe_options* options,
                             keel_recipe_result** result);
// Waits until the holder has another token than `known`, where 0 stands for nobody. Options: wait_ms, stop. Result: as
// for keel_lock_holder.
keel_error* keel_lock_next_holder(keel_recipes* recipes, const char* lock, uint64_t known,
                                  const keel_recipe_options* options, keel_recipe_result** result);

// 0 for good once the lock is released, or its lease may have run out; and for NULL.
int keel_held_lock_is_held(const keel_held_lock* lock);
// Waits until the lock is released or lost, but at most `timeout_ms`; KEEL_NONE has no limit. Returns 1 if it is.
// Inside a callback it does not wait.
int keel_held_lock_wait(const keel_held_lock* lock, int64_t timeout_ms);
// Calls `done` when the lock is released or lost, or with an error when the handle is freed before. Only once for each
// lock.
keel_error* keel_held_lock_when_ended(keel_held_lock* lock, keel_recipe_done done, void* user);
// After an error, the next waiter gets the lock when the lease runs out. May be repeated.
keel_error* keel_held_lock_release(keel_held_lock* lock, const keel_recipe_options* options,
                                   keel_recipe_result** result);
// Releases the lock in the background, and frees the handle.
void keel_held_lock_free(keel_held_lock* lock);

// ---- Work queues

// Options: delay_ms. Result: job.id.
keel_error* keel_work_queue_put(keel_recipes* recipes, const char* queue, const void* payload, size_t size,
                                const keel_recipe_options* options, keel_recipe_result** result);
// Waits for a job, which is ready again unless you acknowledge it within its lease. Options: wait_ms, stop, lease_ms.
// Result: ok, job, data, deliveries.
keel_error* keel_work_queue_take(keel_recipes* recipes, const char* queue, const keel_recipe_options* options,
                                 keel_recipe_result** result);
// The next three set ok, which is 0 if the job is gone, was returned, or has been delivered again. This one removes the
// job.
keel_error* keel_work_queue_acknowledge(keel_recipes* recipes, const char* queue, keel_receipt job,
                                        const keel_recipe_options* options, keel_recipe_result** result);
// Returns the job to the queue. Options: delay_ms.
keel_error* keel_work_queue_retry(keel_recipes* recipes, const char* queue, keel_receipt job,
                                  const keel_recipe_options* options, keel_recipe_result** result);
// Begins the job's lease anew. Options: lease_ms.
keel_error* keel_work_queue_extend(keel_recipes* recipes, const char* queue, keel_receipt job,
                                   const keel_recipe_options* options, keel_recipe_result** result);
// Result: ready, delayed, taken.
keel_error* keel_work_queue_size(keel_recipes* recipes, const char* queue, const keel_recipe_options* options,
                                 keel_recipe_result** result);

// ---- Counters

// Result: the new value as count.
keel_error* keel_counter_add(keel_recipes* recipes, const char* counter, int64_t amount,
                             const keel_recipe_options* options, keel_recipe_result** result);
// Result: count.
keel_error* keel_counter_get(keel_recipes* recipes, const char* counter, const keel_recipe_options* options,
                             keel_recipe_result** result);

// NOLINTEND(readability-identifier-naming)
#ifdef __cplusplus
}
#endif

#endif
