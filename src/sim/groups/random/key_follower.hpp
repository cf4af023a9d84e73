#pragma once

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "sim/groups/group_client.hpp"
#include "sim/groups/random/group_operator.hpp"

namespace keel::sim {

// Keeps a copy of the keys that one range had, through all their later splits, merges and moves, and often starts again
// from its stored positions. Each command must raise the count of its key by one. Its batch must name the keys that its
// range had, or a command that erased a span of them would leave the copy wrong.
class KeyFollower {
 public:
  // Without `keys`, it chooses a range. `name` may be empty.
  KeyFollower(HostSite& site, GroupOperator& admin, GroupClient& client, std::optional<KeyRange> keys, std::string name)
      : site_(site), admin_(admin), client_(client), keys_(std::move(keys)), name_(std::move(name)) {}

  // Goes on where `stop` has left off.
  void start();
  void set_paused(bool is_paused) { is_paused_ = is_paused; }
  void stop();
  // Stops, and tries once to release the name. Lets time pass.
  [[nodiscard]] Result<void> release();

  // The count of each key.
  [[nodiscard]] const std::map<std::string, std::uint64_t>& copy() const { return counts_; }
  // Empty if it has found no range, or the operator may have removed some of its keys.
  [[nodiscard]] std::optional<KeyRange> keys_to_compare() const;

 private:
  [[nodiscard]] Duration timeout() const;
  void follow_soon();
  void subscribe();
  void received(const KeyBatch& batch);
  void check_keys(const KeyWrite& write, const KeyRange& told);

  HostSite& site_;
  GroupOperator& admin_;
  GroupClient& client_;
  std::optional<KeyRange> keys_;
  const std::string name_;
  Random random_ = site_.random().fork(101);
  std::uint64_t run_ = 0;  // rises with each `stop`
  bool is_paused_ = false;
  std::optional<KeyConsumer> consumer_;
  std::vector<RangePosition> positions_;
  std::map<std::string, std::uint64_t> counts_;
};

}  // namespace keel::sim
