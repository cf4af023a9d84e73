#pragma once

#include <functional>
#include <map>
#include <optional>

#include "client/node_source.hpp"
#include "hosts/formats/records.hpp"

namespace keel::multi {

// Tells a range's consumers which of the splits in its log were made. Only the catalogue has recorded that: a split that
// was refused leaves the same entry. Lives on the replica's loop.
class SplitJudge {
 public:
  using Verdict = client::NodeSource::Verdict;

  // `ask` leads to a call of `on_outcome`, perhaps at once.
  explicit SplitJudge(std::function<void(const Origin& child)> ask) : ask_(std::move(ask)) {}

  // `entry` is the payload of an applied split. Errors: `no_leader` while this host's catalogue lags; `corrupt`; `stopping`.
  void judge(ByteView entry, Verdict done);
  void on_outcome(Index created, const SplitFacts& facts);
  // Ends all calls, now and from now on.
  void stop();

 private:
  struct Call {
    client::NodeSource::Split split;
    Verdict done;
  };

  const std::function<void(const Origin& child)> ask_;
  std::multimap<Index, Call> calls_;  // by Origin::created
  bool is_stopped_ = false;
};

}  // namespace keel::multi
