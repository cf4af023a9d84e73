#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include "client/groups/group_router.hpp"
#include "client/groups/range_protocol.hpp"

namespace keel::client {

// Sends calls to the range that has their key. It asks the hosts for ranges that it does not know, and asks again when a
// group refuses a key. A group that cannot serve refuses nothing, although the key may long belong to its healthy child. So
// after any other temporary failure, the key is looked up in the background for later calls.
//
// A command moves to another group only after `wrong_range` or `not_found`, which say that no attempt was applied. The
// parent of a split keeps its sessions, so it still recognizes a command that it has applied before the split.
//
// With `exactly_once`, the commands for one range keep their order across a split or merge: a command is held while an
// earlier one that belongs to its range has not been sent there.
//
// A host without the catalogue may name a range that a recovery has replaced, and its lost hosts may serve that range.
// So such an answer is used only if no host gives a fresh one, and never takes the place of a route that has not been
// refused.
class KeyRouter {
 public:
  // At this number of known ranges, all are forgotten.
  static constexpr std::size_t max_ranges = GroupRouter::max_routes;

  // `groups` must be closed after `close`, and before this object is destroyed.
  KeyRouter(GroupRouter& groups, Executor& executor) : groups_(groups), executor_(executor) {}

  // Like GroupRouter::call. The request names no group.
  void call(std::string key, Request request, Duration timeout, Completion<Answer> done);
  void close();

 private:
  struct Call : PendingCall {
    std::string key = {};
    // The last group that has refused the call. Its error stands if a later lookup names the same group.
    GroupId refused_by = {};
    std::optional<Error> refusal = {};
    std::uint64_t refused_after = 0;  // the number of the last lookup that had begun by then
    // A host has named `refused_by` again, and may lag. Only then does a lookup need the catalogue's majority.
    bool needs_fresh = false;
    GroupId sent_to = {};   // the group that has yet to answer
    GroupId moves_to = {};  // the group in whose `arriving_` the call is
  };

  [[nodiscard]] GroupId group_of(std::string_view key) const;
  void learn(const FoundRange& range);
  void learn_all(const FoundRanges& found);
  void learn_unconfirmed(FoundRange range, std::string_view key, GroupId refused_by);
  [[nodiscard]] bool keeps_order(const Call& call) const {
    return groups_.keeps_order() && call.request.kind == RequestKind::command;
  }
  void send_in_order(Call& call, GroupId group);
  void expect_at(Call& call, GroupId group);
  void follow_routes();
  void release_held();
  void send(Call& call, GroupId group);
  void answered(std::uint64_t id, GroupId group, Result<Answer> answer);
  void verify_routes();
  void verify_route(RangeQuestion question);
  [[nodiscard]] bool narrows_route(const FoundRange& range, std::string_view key) const;
  void look_up();
  void ask(const RangeQuestion& question, Duration timeout, Completion<Answer> then);
  void confirm(const RangeQuestion& question, Answer unconfirmed);
  void looked_up(const RangeQuestion& question, const Result<Answer>& answer);
  void resume(Call& call, const RangeQuestion& question, const Result<FoundRanges>& found);
  void expire(std::uint64_t id);
  void finish(std::uint64_t id, Result<Answer> result);

  GroupRouter& groups_;
  Executor& executor_;
  std::map<std::string, FoundRange, std::less<>> ranges_;  // by their first key; no two overlap
  PendingCalls<Call> calls_{executor_, [this](std::uint64_t id) { expire(id); }};
  std::set<std::uint64_t> waiting_;  // the calls that wait for a lookup
  std::set<std::uint64_t> held_;     // the commands that wait for earlier ones
  // The commands whose keys belong to a group, and which have not been sent there. No set is empty.
  std::map<GroupId, std::set<std::uint64_t>> arriving_;
  ScopedTimer release_{executor_};
  std::map<GroupId, std::string> doubted_;  // the groups that have failed a call, each with its key
  GroupId last_verified_;
  std::uint64_t lookups_ = 0;
  std::uint64_t asked_for_ = 0;                 // the call of the last lookup, unless that lookup has succeeded
  std::string trouble_;                         // why a lookup has last failed; empty if none has
  Instant next_confirmation_ = Instant::min();  // until then, the catalogue is taken to have no majority
  TimerId next_lookup_;
  TimerId next_verification_;
  bool is_looking_up_ = false;
  bool is_verifying_ = false;
  bool is_closed_ = false;
};

}  // namespace keel::client
