// What operators do: changes of members and users, backup and restore. Replica has only futures for changes of members
// and users, so those calls go to the replica's host.
#include "c/arguments.hpp"
#include "c/calls.hpp"
#include "c/handles.hpp"
#include "keel/replica/restore.hpp"
#include "server/process/server_core.hpp"

namespace keel::c {
namespace {

// The roles of keel.h are those of C++ plus one, so that 0 can keep a role.
static_assert(static_cast<int>(MemberRole::witness) + 1 == KEEL_MEMBER_WITNESS &&
              static_cast<int>(UserRole::admin) + 1 == KEEL_USER_ADMIN);

template <class Role>
std::optional<Role> role_of(std::int64_t given, int highest) {
  if (given == 0) return std::nullopt;
  return static_cast<Role>(number_between(given, 1, highest, "role") - 1);
}

MemberChange change_of(const keel_member_change& given) {
  MemberChange change{.id = NodeId(given.id), .role = role_of<MemberRole>(given.role, KEEL_MEMBER_WITNESS)};
  if (given.address != nullptr) change.address = given.address;
  if (given.has_priority != 0)
    change.priority = static_cast<std::uint8_t>(number_between(given.priority, 0, 255, "priority"));
  if (number_between(given.hold, -1, 1, "hold") != 0) change.hold = given.hold > 0;
  return change;
}

UserChange change_of(const keel_user_change& given) {
  UserChange change{.name = &required(given.name, "the user's name"),
                    .role = role_of<UserRole>(given.role, KEEL_USER_ADMIN),
                    .remove = given.remove != 0,
                    .force = given.force != 0};
  if (given.password != nullptr) change.password = given.password;
  if (number_between(given.enabled, -1, 1, "enabled") != 0) change.is_enabled = given.enabled > 0;
  return change;
}

void change_members(keel_replica& handle, const keel_member_change* changes, std::size_t count, std::uint64_t expected,
                    const keel_call_options* options, Completion<Value> done) {
  check_array(changes, count, "changes");
  std::vector<MemberChange> all;
  all.reserve(count);
  for (std::size_t i = 0; i < count; ++i) {  // the caller's elements may have another size than ours
    const char* element = reinterpret_cast<const char*>(changes) + (i * changes->struct_size);
    all.push_back(change_of(sized(reinterpret_cast<const keel_member_change*>(element), "keel_member_change")));
  }
  ChangeOptions how;
  how.timeout = timeout_of(options, how.timeout);
  if (expected != 0) how.expected = Index(expected);
  const auto at = [](Index index) { return Value({}, {.term = Term(), .index = index}); };
  host_of(handle.owner->replica())
      .group()
      .calls()
      .change_members(std::move(all), how, converted<Index>(std::move(done), at));
}

void change_user(keel_replica& handle, const keel_user_change* given, const keel_call_options* options,
                 Completion<Value> done) {
  Replica& replica = handle.owner->replica();
  replica.post([&host = host_of(replica), change = change_of(sized(&required(given, "change"), "keel_user_change")),
                timeout = timeout_of(options), done = std::move(done)]() mutable {
    host.editor().change_user(std::move(change), timeout,
                              converted<bool>(std::move(done), [](bool) { return Value(); }));
  });
}

void take_snapshot(keel_replica& handle, const keel_call_options* options, Completion<Value> done) {
  const auto at = [](Index index) { return Value({}, {.term = Term(), .index = index}); };
  handle.owner->replica().take_snapshot({timeout_of(options)}, converted<Index>(std::move(done), at));
}

void back_up(keel_replica& handle, const char* path, const keel_call_options* options, Completion<Value> done) {
  const BackupOptions how{.local = read_options_of(options).level == ReadLevel::local,
                          .timeout = timeout_of(options, BackupOptions().timeout)};
  const auto at = [](const BackupInfo& info) { return Value({}, info.snapshot.base.position); };
  handle.owner->replica().backup(&required(path, "path"), how, converted<BackupInfo>(std::move(done), at));
}

}  // namespace

extern "C" keel_error* keel_replica_change_members(keel_replica* replica, const keel_member_change* changes,
                                                   size_t count, uint64_t expected, const keel_call_options* options,
                                                   keel_result** result) {
  return await_call<Value>(replica, result, change_members, changes, count, expected, options);
}

extern "C" keel_error* keel_replica_change_members_async(keel_replica* replica, const keel_member_change* changes,
                                                         size_t count, uint64_t expected,
                                                         const keel_call_options* options, keel_done done, void* user) {
  return begin_call<Value>(replica, done, user, change_members, changes, count, expected, options);
}

extern "C" keel_error* keel_replica_change_user(keel_replica* replica, const keel_user_change* change,
                                                const keel_call_options* options) {
  return await_call<Value>(replica, no_result, change_user, change, options);
}

extern "C" keel_error* keel_replica_change_user_async(keel_replica* replica, const keel_user_change* change,
                                                      const keel_call_options* options, keel_done done, void* user) {
  return begin_call<Value>(replica, done, user, change_user, change, options);
}

extern "C" keel_error* keel_replica_take_snapshot(keel_replica* replica, const keel_call_options* options,
                                                  keel_result** result) {
  return await_call<Value>(replica, result, take_snapshot, options);
}

extern "C" keel_error* keel_replica_take_snapshot_async(keel_replica* replica, const keel_call_options* options,
                                                        keel_done done, void* user) {
  return begin_call<Value>(replica, done, user, take_snapshot, options);
}

extern "C" keel_error* keel_replica_backup(keel_replica* replica, const char* path, const keel_call_options* options,
                                           keel_result** result) {
  return await_call<Value>(replica, result, back_up, path, options);
}

extern "C" keel_error* keel_replica_backup_async(keel_replica* replica, const char* path,
                                                 const keel_call_options* options, keel_done done, void* user) {
  return begin_call<Value>(replica, done, user, back_up, path, options);
}

extern "C" keel_error* keel_restore(const keel_replica_options* options, const char* path, uint64_t above) {
  return guarded([&] {
    check_may_block();
    const ReplicaOptions replica = options_of(sized(&required(options, "options"), "keel_replica_options"));
    const SnapshotFile backup = value_or_refuse(SnapshotFile::open(&required(path, "path")));
    value_or_refuse(restore_replica(replica, backup, {}, {.above = Index(above)}));
  });
}

}  // namespace keel::c
