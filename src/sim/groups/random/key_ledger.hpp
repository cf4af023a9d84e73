#pragma once

#include <map>
#include <string>
#include <vector>

#include "keel/base/key_range.hpp"
#include "keel/follow.hpp"
#include "sim/groups/random/counter_machine.hpp"
#include "sim/operator/journal.hpp"

namespace keel::sim {

// Compares what the machines of all replicas execute with each other, and with what callers and consumers are told.
class KeyLedger {
 public:
  static constexpr std::size_t largest_usual_write = 40'000;

  struct Key {
    std::uint64_t executed = 0;     // the highest count on any replica
    std::uint64_t seen = 0;         // the highest count that a caller has got
    std::uint64_t most_stored = 0;  // the longest padding that a write has stored
    bool may_be_removed = false;
    bool was_restored = false;
  };

  explicit KeyLedger(Journal& journal) : journal_(journal) {}

  // Returns the number of the new write.
  std::uint64_t begin_write(const KeyWrite& write);
  // The write must not be executed after a later one that this client has sent to the same key and group. Group 0: to
  // whichever range has the key.
  void expect_order(std::uint64_t write, std::size_t client, std::uint64_t group) { senders_[write] = {client, group}; }
  // An empty reply means that a range has refused the key. Another may then execute the write.
  void executed(std::uint64_t group, Index index, const KeyWrite& write, const Reply& reply);
  // A range with these keys has executed the write.
  void set_range_of(std::uint64_t write, const KeyRange& keys) { ranges_[write] = keys; }
  [[nodiscard]] const KeyRange& range_of(std::uint64_t write) const { return ranges_.at(write); }
  void answered(const KeyWrite& write, const Result<Reply>& reply);
  // `seen`: Key::seen when the read began.
  void read(const std::string& key, std::uint64_t seen, const Result<Reply>& reply);
  // The batch has taken a consumer from position `from` to `next`.
  void followed(std::uint64_t group, Index from, Index next, const FollowedBatch& batch);
  // The count that this write has given its key; 0 if it has not been executed, or was undone.
  [[nodiscard]] std::uint64_t count_after(std::uint64_t write) const { return writes_.at(write).count(); }
  // The key is about to be imported with this count. Later writes that no caller has seen are undone.
  void restore(const std::string& name, std::uint64_t count);
  // Names a timer that was set and has not fired, or returns an empty string.
  [[nodiscard]] std::string missing_timer() const;
  // The sum of all writes that are larger than those of the regular callers.
  [[nodiscard]] std::uint64_t bytes_of_large_writes() const;

  Key& key(const std::string& name) { return keys_[name]; }
  [[nodiscard]] const std::map<std::string, Key>& keys() const { return keys_; }

 private:
  struct Write {
    KeyWrite command = {};
    Index index = {};  // 0: no replica has executed the write
    Reply reply = {};
    bool is_refused = false;

    [[nodiscard]] std::uint64_t count() const {
      return reply.empty() || reply == CounterMachine::elsewhere ? 0 : std::stoull(reply);
    }
  };

  using Sender = std::pair<std::size_t, std::uint64_t>;  // client and group

  void check_order(const KeyWrite& write);
  void executed_first(Index index, const KeyWrite& write, const Reply& reply);

  Journal& journal_;
  std::vector<Write> writes_{1};  // by number, which begins at 1
  std::map<std::string, Key> keys_;
  std::map<std::uint64_t, KeyRange> ranges_;                             // by write
  std::map<std::uint64_t, Sender> senders_;                              // by write
  std::map<std::pair<Sender, std::string>, std::uint64_t> last_writes_;  // by sender and key
  // The number and the reply of each group's writes.
  std::map<std::uint64_t, std::map<Index, std::pair<std::uint64_t, Reply>>> logs_;
};

}  // namespace keel::sim
