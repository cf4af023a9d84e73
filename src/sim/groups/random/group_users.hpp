#pragma once

#include "sim/groups/group_client.hpp"
#include "sim/groups/random/group_operator.hpp"
#include "sim/groups/random/key_follower.hpp"

namespace keel::sim {

// The callers that write, read and follow the groups, both in the hosts' own programs and through a Client. Every
// answer goes to the ledger.
class GroupUsers {
 public:
  static constexpr std::uint64_t through_client = 0;  // in place of a host; a client finds a range by the key

  GroupUsers(HostSite& site, GroupOperator& admin, ReadLevel reads);

  void start();
  void set_paused(bool is_paused) { is_paused_ = is_paused; }
  void set_consumer_paused(bool is_paused) {
    is_consumer_paused_ = is_paused;
    for (KeyFollower& each : key_followers_)
      each.set_paused(is_paused);
  }
  // Starts another consumer of keys. The arguments are those of KeyFollower.
  KeyFollower& follow_keys(std::optional<KeyRange> keys, std::string name);
  // Null unless the seed has consumers.
  [[nodiscard]] KeyFollower* first_key_follower() {
    return site_.shape().has_consumers ? &key_followers_.front() : nullptr;
  }
  // Begins no calls for these keys, until the next call of `avoid`.
  void avoid(std::vector<std::string> keys) { avoided_ = std::move(keys); }
  // Begins no further call.
  void stop();
  // Calls `stop`, and ends the pending calls of the client.
  void close();
  [[nodiscard]] bool are_answered() const { return unanswered_ == 0; }

  // `write` and `read` wait for the answer.
  Result<Reply> write(std::uint64_t host, std::uint64_t group, KeyWrite write, Duration timeout);
  Result<Reply> read(std::uint64_t host, std::uint64_t group, const std::string& key);
  void begin_write(std::uint64_t host, std::uint64_t group, KeyWrite write, Duration timeout, Completion<Reply> done);

 private:
  struct Reader {
    std::uint64_t group = 0;
    Index position = {};
    std::optional<Consumer> consumer = {};
  };

  void call_soon();
  void call();
  KeyWrite any_write(const ListedGroup& group, const std::string& key);
  void write_ahead(const ListedGroup& group, const std::string& key);
  // `write` is the number of the write, or 0 for a read.
  void call_client(std::uint64_t write, std::uint64_t group, const std::string& key, std::string body, Duration timeout,
                   Completion<Reply> done);
  Result<CallQueue*> calls_of(std::uint64_t host, std::uint64_t group);
  void begin_read(std::uint64_t host, std::uint64_t group, const std::string& key, Duration timeout,
                  Completion<Reply> done);
  void tell(std::uint64_t host, std::uint64_t group, const KeyWrite& call, const Result<Reply>& reply);

  void follow_soon();
  void subscribe();
  void received(const Result<FollowedBatch>& batch);
  void read_snapshot();

  HostSite& site_;
  GroupOperator& admin_;
  const ReadLevel reads_;
  Random random_ = site_.random().fork(100);
  bool is_stopped_ = false;
  bool is_consumer_paused_ = false;
  bool is_paused_ = false;
  std::size_t unanswered_ = 0;
  std::vector<std::string> avoided_;
  std::deque<GroupClient> clients_;
  Reader reader_;
  std::deque<KeyFollower> key_followers_;
};

}  // namespace keel::sim
