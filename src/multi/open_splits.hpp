#pragma once

#include <map>
#include <optional>

#include "multi/catalogue.hpp"
#include "multi/loops.hpp"

namespace keel::multi {

// Keeps this host's replicas in line with the outcome of each split, which the catalogue decides from the results of the founders'
// machines. Lives on the host's executor.
//
//   the split was    and this machine      so the replica
//   ---------------  --------------------  ----------------------------------------------------------------------------------
//   refused          has not come to it    skips the entry
//   refused          has split             stops. It has saved no snapshot since, so it skips the entry after a restart
//   made             has refused           stops, and tries again after a restart
//   not decided yet  has refused           applies nothing more: it could accept commands for keys that the child has
class OpenSplits {
 public:
  OpenSplits(const Catalogue& catalogue, CallQueue& catalogue_calls, Loops& loops)
      : catalogue_(catalogue), catalogue_calls_(catalogue_calls), loops_(loops) {}

  // As SplitMachine::Nursery::ask_to_split. `done` is called from `run`.
  void ask(GroupId parent, const Origin& child, Completion<void> done);
  void note_split(GroupId parent, const Origin& child);
  // `resume` is called from `run`.
  void note_refusal(GroupId parent, const Origin& child, Error why, Completion<void> resume);
  // Null unless this host's replica of the parent has refused that child.
  [[nodiscard]] const Error* refusal_of(const Origin& child) const;

  void run();
  void forget(GroupId parent);
  // No completion is called any more.
  void stop() { is_stopped_ = true; }
  void release();

 private:
  struct Split {
    GroupId child;
    Index created;
    std::optional<Error> refusal = {};
    Completion<void> resume = {};
  };

  void read_catalogue();
  void end(GroupId parent, Split split);
  void answer_questions();

  const Catalogue& catalogue_;
  CallQueue& catalogue_calls_;
  Loops& loops_;
  std::map<GroupId, Split> asked_;    // by parent
  std::map<GroupId, Split> applied_;  // by parent, until the catalogue has the outcome
  // After a start, the catalogue is replayed through states in which a split that is long decided is open.
  bool has_caught_up_ = false;
  bool is_reading_ = false;
  bool is_stopped_ = false;
};

}  // namespace keel::multi
