#pragma once

#include <deque>
#include <functional>
#include <list>
#include <string>

#include "access/guard.hpp"
#include "group/group_core.hpp"

namespace keel {

// Makes the list that is wanted of the current one. It may be called again with a newer list. `now` is the same each time.
using AccessEdit = std::function<Result<void>(AccessList& access, WallTime now)>;

// Inserts a user in order, or replaces the one with its name.
void put_user(AccessList& access, User user);
// `revokes`: also the certificates that were issued until `now`. Otherwise the role in them would count again.
void remove_user(AccessList& access, const std::string& name, bool revokes, WallTime now);
// `hash`: of the change's password, if it has one that is not empty. Error: `invalid`.
[[nodiscard]] Result<void> apply(AccessList& access, const UserChange& change, const std::string& hash, bool has_tls,
                                 WallTime now);

// Changes the access list from any member: it reads the list, edits it, and has it replaced if nobody has changed it meanwhile.
// Lives on the group's executor.
class AccessEditor {
 public:
  static constexpr std::size_t max_waiting = 256;

  AccessEditor(Executor& executor, GroupCore& group, Guard& guard)
      : executor_(executor), group_(group), guard_(guard) {}
  ~AccessEditor() { executor_.cancel(pause_); }
  AccessEditor(const AccessEditor&) = delete;
  AccessEditor& operator=(const AccessEditor&) = delete;

  // In the order of the calls. `done` learns whether anything has changed, when this node has the change; it may be called at once.
  // Errors: those of the edit, and of Replica::change_user.
  void edit(AccessEdit edit, Duration timeout, Completion<bool> done);
  void change_user(UserChange change, Duration timeout, Completion<bool> done);
  // Answers all calls.
  void stop();

 private:
  struct Pending {
    AccessEdit edit;
    WallTime asked_at;
    Instant deadline;
    Completion<bool> done;
  };
  struct Hashing {
    net::Worker::Ticket ticket;
    Completion<bool> done;
  };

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
  TimerId pause_;
  bool is_stopped_ = false;
};

}  // namespace keel
