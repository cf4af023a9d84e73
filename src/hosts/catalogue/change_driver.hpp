#pragma once

#include <map>
#include <set>

#include "hosts/catalogue/management.hpp"

namespace keel::multi {

// Drives the changes that the catalogue lists as unfinished, where this host has a part in them: as a group's leader,
// or as a founder of a child. The driver keeps no state that another host would need to take over. Lives on the host's
// executor.
class ChangeDriver {
 public:
  static constexpr std::size_t max_steps = 64;  // limit on steps in progress

  struct Needs : HostView {
    RangeStore* ranges;              // null without HostOptions::ranges
    std::function<void()> moved_on;  // asks for another `run`
    const shared::SharedLog& log;
  };
  explicit ChangeDriver(const Needs& needs) : needs_(needs) {}

  void run();

 private:
  // At most one step is in progress for each goal. A failed step is retried after a pause.
  struct Goal {
    GroupId group;
    Request::Kind kind;
    Index version;

    auto operator<=>(const Goal&) const = default;
  };

  // The times from which the deadline of an open split is computed.
  struct Pause {
    Index created;
    Instant listed;
    Instant began;                       // when the first report of a founder was seen
    Instant last_possible;               // when a majority of the founders last seemed able to make the child
    Instant abstained = Instant::max();  // when this host found that it cannot vouch for its replica's state
  };

  void declare_sessions();
  void confirm_removals();
  void drive(const Listing& listing);
  [[nodiscard]] bool begin(const Goal& goal);
  void end(const Goal& goal, bool has_worked);
  void report(const Goal& goal, const Request& request);
  void check_members(const Goal& goal, Term term);
  void change_members(const Goal& goal, Term term, const Listing& listing);
  [[nodiscard]] Hosts unready_in(const Listing& listing) const;
  void append_split(GroupId parent, const Origin& child);
  [[nodiscard]] Pause& pause_of(const Origin& child);
  void drive_merge(const Origin& child);
  void abort_split_if_overdue(const Listing& child);
  [[nodiscard]] bool abort_needless_recovery(const Listing& imported);
  [[nodiscard]] bool lets_others_answer_first(const Listing& child, const Error& refusal);
  void report_birth(const Listing& child);
  void report_import(const Goal& goal, const Request& born, const Origin& origin);

  const Needs needs_;
  std::map<Goal, Instant> busy_until_;
  std::map<GroupId, Pause> pauses_;     // by child
  std::set<GroupId> changing_members_;  // the groups whose leader here has not finished its step yet
  std::size_t steps_ = 0;
  GroupId last_driven_;
};

}  // namespace keel::multi
