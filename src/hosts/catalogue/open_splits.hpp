#pragma once

#include <map>
#include <optional>
#include <vector>

#include "hosts/catalogue/catalogue.hpp"
#include "server/group/call_queue.hpp"

namespace keel::multi {

// The replicas of this host that wait for the catalogue's decision on a split: see SplitMachine. Lives on the host's
// executor.
class OpenSplits {
 public:
  OpenSplits(const Catalogue& catalogue, CallQueue& catalogue_calls)
      : catalogue_(catalogue), catalogue_calls_(catalogue_calls) {}

  // `run` calls `done` when this copy of the catalogue has reached the split (`when_reached`), or has decided it
  // (`when_decided`).
  void when_reached(const Origin& child, Completion<SplitOutcome> done);
  void when_decided(const Origin& child, std::optional<Error> refusal, Completion<SplitOutcome> done);
  // A parent of a merge whose replica here is empty at the merge's entry.
  struct EmptyParent {
    GroupId id;
    Birth at;
  };
  void when_merged(const Origin& child, EmptyParent parent, Completion<SplitOutcome> done);
  [[nodiscard]] std::vector<EmptyParent> empty_parents_of(const Origin& child) const;
  // Why this host could not create `child`; null if it has not refused.
  [[nodiscard]] const Error* refusal_of(const Origin& child) const;

  void run();
  // Whether this copy of the catalogue has been up to date at least once since the start.
  [[nodiscard]] bool has_caught_up() const { return has_caught_up_; }
  // No completion is called after `stop`.
  void stop() { is_stopped_ = true; }
  void release() { waiting_.clear(); }

 private:
  struct Waiter {
    GroupId child;
    bool needs_decision = false;
    std::optional<Error> refusal;
    Completion<SplitOutcome> done;
    std::optional<EmptyParent> empty_parent = {};
  };

  void read_catalogue();

  const Catalogue& catalogue_;
  CallQueue& catalogue_calls_;
  std::multimap<Index, Waiter> waiting_;  // by Origin::created
  // After a start, the catalogue is replayed through states in which a split that is long decided is open.
  bool has_caught_up_ = false;
  bool is_reading_ = false;
  bool is_stopped_ = false;
};

}  // namespace keel::multi
