// Following a span of keys through all ranges that have them. docs/guide/following.md
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <future>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "keel/base/key_range.hpp"
#include "keel/follow.hpp"

namespace keel {

namespace client {
class KeyConsumerCore;
}  // namespace client

// How far a KeyConsumer has come for some of its keys. Store all members as they are.
struct RangePosition {
  KeyRange keys;
  std::uint64_t group = 0;  // the range that has the keys at `next`; 0: not known yet
  Index next = Index(1);    // in that group's log; 0: the state of the keys is being loaded
  HistoryId history = {};

  bool operator==(const RangePosition&) const = default;
};

// Options of Client::Keys::follow. Invalid ones make each call of the consumer fail with `invalid`.
struct KeyFollowOptions {
  // Required. Returns the key of a command, which you give to Client::for_key. The consumer delivers a command only if
  // that key is among its own, and was in the range at that moment. A timer's key is its id. Called on the client's
  // thread.
  std::function<std::string(std::string_view command)> key_of = {};
  // Where to go on. For keys without a position, the consumer begins with their first command ever.
  std::vector<RangePosition> positions = {};
  // If commands are no longer in the log, the consumer delivers the present state of their keys instead of an error.
  bool loads_state = false;
  // As in FollowOptions, for all ranges that have the keys, also those that splits and merges make while the consumer is
  // away. Give each consumer a name of its own.
  std::string name = {};
  // How long `next` waits for a new command before it returns an empty batch.
  Duration wait = std::chrono::seconds(10);
  // How much longer than `wait` a call may take, for example to find a server.
  Duration timeout = std::chrono::seconds(30);
  // The maximum size of a batch, as in FollowOptions.
  std::size_t max_bytes = 1u << 20;
};

// Commands of one range, or a part of its state.
struct KeyBatch {
  FollowedBatch commands = {};
  // Only with KeyFollowOptions::loads_state. First drop all that you have for the keys in `cleared`, and then add
  // `pairs`.
  std::vector<KeyRange> cleared = {};
  std::vector<std::pair<std::string, std::string>> pairs = {};
  // The positions that have changed, also in a batch that has nothing else. Store them with the batch's effects. Each
  // replaces the stored ones whose keys it overlaps.
  std::vector<RangePosition> positions = {};
  // Those of the consumer's keys that the range had when it executed `commands`, which have changed no others. So apply
  // a command that calls `erase_range` only to these.
  KeyRange keys = {};

  [[nodiscard]] bool is_empty() const { return commands.empty() && cleared.empty() && pairs.empty(); }
};

// Reads the commands for a span of keys: each once, and those of one key in order, however the ranges are split and
// moved. Commands of different ranges have no order. Like a Consumer, it also gets commands that were rejected.
//
//   auto consumer = client.for_range({"a", "m"}).follow({.key_of = key_of, .positions = stored});
//   while (auto batch = consumer.next().get()) export_and_store(batch->commands, batch->positions);
//
// It has one connection to each host, and reads about `max_bytes` of each ahead. The rules for threads and lifetimes
// are those of a Consumer.
class KeyConsumer {
 public:
  // Only for Client::Keys::follow.
  explicit KeyConsumer(std::shared_ptr<client::KeyConsumerCore> core);
  KeyConsumer(KeyConsumer&&) noexcept = default;
  KeyConsumer& operator=(KeyConsumer&& other) noexcept;
  // Calls `close`.
  ~KeyConsumer();

  // The next batch. It is empty if KeyFollowOptions::wait has passed, and no range had anything for these keys. An
  // error concerns one range: later calls try that one again, and go on with the others. Errors: those of
  // Consumer::next, but never `wrong_range`; `not_found` if no range has some of the keys, or theirs was removed;
  // `failed` if `key_of` throws. `loads_state` is the way out after `compacted`, and after a range was replaced.
  [[nodiscard]] std::future<Result<KeyBatch>> next();
  void next(Completion<KeyBatch> done);

  // Ends the following, and lets all ranges forget KeyFollowOptions::name. Repeat it after an error. Errors: as for
  // Consumer::release.
  [[nodiscard]] std::future<Result<void>> release();
  void release(Completion<void> done);

  // All positions after the batches so far, by ascending key: the value for KeyFollowOptions::positions.
  [[nodiscard]] std::vector<RangePosition> positions() const;

  // As Consumer::close.
  void close();

 private:
  std::shared_ptr<client::KeyConsumerCore> core_;
};

}  // namespace keel
