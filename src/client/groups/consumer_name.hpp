#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/groups/range_protocol.hpp"
#include "runtime/port/scoped_timer.hpp"

namespace keel::client {

// Makes the cluster's record of a KeyConsumer's name agree with that consumer's positions: the name is in the groups of
// those positions, and in no other. The hosts work out from there which later ranges the consumer needs, and tell it
// where an earlier run has left the name: see multi::NameKeeper.
//
// Lives on the client's executor, and must be owned by a shared_ptr.
class ConsumerName : public std::enable_shared_from_this<ConsumerName> {
 public:
  using Call = std::function<void(Request, Duration, Completion<Answer>)>;  // as GroupRouter::call
  struct Needs {
    Executor& executor;
    Call call;
    std::string name;
    KeyRange keys;
    Duration timeout;
    std::function<bool()> knows_all_groups;  // no position still awaits its lookup
    std::function<void()> changed;           // must not call this object
  };
  explicit ConsumerName(Needs needs) : needs_(std::move(needs)) {}

  // Call this once, before the others. The name is kept up to date from then on, also between the consumer's calls.
  void start() { find_strays(); }
  // A position needs the group's log from `first` on.
  void need(std::uint64_t group, Index first);
  // The caller has stored positions that need the log only from `first` on; 0: none of it.
  void acknowledge(std::uint64_t group, Index first);
  // The consumer has read a command at this index. Other entries do not move the name, or its own would do so forever.
  void note_command(std::uint64_t group, Index index);
  // Likewise for a split. The parent keeps the name until the child has it, if the consumer needs the child.
  void note_split(std::uint64_t parent, Index index, std::uint64_t child);
  // The group has another history, which has not recorded the name.
  void record_again(std::uint64_t group);

  // Whether the group has the name, or cannot record it for now. A group without a majority may still be readable.
  [[nodiscard]] bool lets_read(std::uint64_t group) const;
  // Why the group has refused the name; each refusal is returned once.
  [[nodiscard]] std::optional<Error> take_refusal(std::uint64_t group);
  // Whether all groups have the name, and nothing is under way that a program should wait for before it ends.
  [[nodiscard]] bool is_settled() const;

  // Removes the name from all groups that have had any of the keys. Afterwards, call only this function.
  void release(Completion<void> done);

 private:
  struct Mark {
    Index wanted = {};    // 0: the name is to go
    Index recorded = {};  // 0: not known
    Index last_command = {};
    Index last_split = {};
    std::vector<std::uint64_t> children = {};
    std::optional<Error> refusal = {};
    Instant next_call = Instant::min();
    bool is_busy = false;
    bool has_failed = false;  // the last call
    bool lets_read = false;

    [[nodiscard]] bool is_missing() const { return wanted != Index() && (recorded == Index() || recorded > wanted); }
    // Until the name has passed a split, the hosts keep all that comes after it.
    [[nodiscard]] bool is_urgent() const {
      return wanted == Index() || is_missing() || (recorded <= last_split && last_split < wanted);
    }
  };

  [[nodiscard]] bool is_missing_anywhere() const;
  void ask_for_groups(bool wants_all, Duration timeout, Completion<NamedGroups> done);
  void find_strays();
  void adopt_strays();
  void run_soon();
  void run();
  [[nodiscard]] bool is_due(const Mark& mark) const;
  void send(std::uint64_t group, Mark& mark);
  void sent(std::uint64_t group, Index first, const Result<Answer>& answer);
  [[nodiscard]] Instant now() const { return needs_.executor.now(); }

  const Needs needs_;
  std::map<std::uint64_t, Mark> marks_;  // by group
  NamedGroups strays_;
  std::size_t calls_ = 0;
  std::size_t awaited_calls_ = 0;  // the first attempts among them, and the first question

  ScopedTimer next_run_{needs_.executor};
  ScopedTimer next_question_{needs_.executor};
  bool runs_soon_ = false;
  bool has_asked_ = false;

  bool is_ending_ = false;
  Completion<void> released_;
  Result<void> release_result_;
  Instant release_ends_;
};

}  // namespace keel::client
