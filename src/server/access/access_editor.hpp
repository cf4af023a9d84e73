#pragma once

#include <deque>
#include <functional>
#include <list>
#include <string>

#include "runtime/port/scoped_timer.hpp"
#include "server/access/guard.hpp"
#include "server/access/list_confirmer.hpp"
#include "server/group/group_core.hpp"

namespace keel {

// Edits the current access list into the wanted one. An edit may be called again with a newer list; `now` is the same
// each time.
using AccessEdit = std::function<Result<void>(AccessList& access, WallTime now)>;

// Checks against the list in force that the caller who has asked for an edit may still make it. A Permit is empty if
// the program itself has asked.
using Permit = std::function<Result<void>()>;
// For a program that gives User::rules a meaning: completes or refuses what a change has made of the list.
using UserPolicy = std::function<Result<void>(const UserChange& change, const AccessList& before, AccessList& after)>;

[[nodiscard]] bool has_administrator(const AccessList& access);
// Inserts a user in order, or replaces the one with its name.
void put_user(AccessList& access, User user);
// Also revokes the user's certificates that were issued until `issued_until`, or the role in them would count again. A
// node without TLS revokes them too, because other nodes may get TLS first.
void remove_user(AccessList& access, const std::string& name, WallTime issued_until);
// `hash` is the hash of the change's password, if the change has a password that is not empty. Error: `invalid`.
[[nodiscard]] Result<void> apply(AccessList& access, const UserChange& change, const std::string& hash, bool has_tls,
                                 WallTime issued_until);

// Changes the access list from any member: it reads the list, edits it, and has it replaced if nobody has changed it
// meanwhile. Lives on the group's executor.
class AccessEditor {
 public:
  static constexpr std::size_t max_waiting = 256;

  AccessEditor(Executor& executor, GroupCore& group, Guard& guard)
      : executor_(executor), group_(group), guard_(guard) {}

  // Edits run in the order of the calls. `done` learns whether anything has changed, when this node has the change; it
  // may be called at once.
  // Errors: those of the edit, and of Replica::change_user.
  void edit(AccessEdit edit, Duration timeout, Completion<bool> done, Permit permit = {});
  void change_user(UserChange change, Duration timeout, Completion<bool> done, Permit permit = {});
  // `built_in_user` has its rights from the program and not from a certificate, so it needs no role.
  void set_policy(UserPolicy policy, std::string_view built_in_user) {
    policy_ = std::move(policy);
    built_in_user_ = built_in_user;
  }
  // Answers all calls.
  void stop();

 private:
  struct Pending {
    AccessEdit edit;
    WallTime asked_at;
    Instant deadline;
    Completion<bool> done;
    Permit permit;
  };
  struct Hashing {
    net::Worker::Ticket ticket;
    Completion<bool> done;
  };

  void extend_revocations();
  void read();
  void propose();
  void retry(Error why);
  void finish(Result<bool> result);
  [[nodiscard]] Duration time_left() const;

  Executor& executor_;
  GroupCore& group_;
  Guard& guard_;
  std::deque<Pending> waiting_;  // the first is in progress
  std::list<Hashing> hashing_;
  ListConfirmer confirmer_{executor_, group_};
  UserPolicy policy_;
  std::string built_in_user_;
  const Guard::Subscription subscription_ = guard_.subscribe([this] { extend_revocations(); });
  ScopedTimer pause_{executor_};
  ScopedTimer extension_pause_{executor_};
  bool is_extending_ = false;
  bool is_stopped_ = false;
};

}  // namespace keel
