// Ranges: groups of a keel::Host that each own a part of one ordered key space, and keep it on disk. See
// docs/guide/ranges.md.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "keel/base/key_range.hpp"
#include "keel/port/state_machine.hpp"
#include "keel/storage/database_store.hpp"
#include "keel/storage/range_database.hpp"

namespace keel {

// The most that one command may write to a range, counting 64 bytes for each key besides the key and its value.
inline constexpr std::size_t max_written_bytes = 16u << 20;

// For RangeReader::scan_page.
struct ScanOptions {
  // The keys to scan, which must lie within the range. An empty `begin` or `end` means that of the range.
  KeyRange keys = {};
  // The maximum number of keys in one page.
  std::size_t max_keys = 1000;
  // The maximum size of one page's keys and values. A larger pair gets a page of its own.
  std::size_t max_bytes = 1u << 20;
  bool reverse = false;  // begins with the last key
};

// The result of RangeReader::scan_page.
struct ScanPage {
  std::vector<std::pair<std::string, std::string>> pairs = {};
  // Set if the scan has stopped at a limit: the ScanOptions::keys for the next page, which may turn out to be empty.
  std::optional<KeyRange> rest = {};
};

// Reads the keys of one range. Use it only during the call that has got it.
class RangeReader {
 public:
  using Pairs = std::vector<std::pair<std::string, std::string>>;

  virtual ~RangeReader() = default;

  // The keys that the group owns now. A split lowers `end`.
  [[nodiscard]] virtual const KeyRange& range() const = 0;
  // The value of a key, if it exists.
  [[nodiscard]] virtual std::optional<std::string> get(std::string_view key) const = 0;
  // The first `max` keys from `from` on and before `end`, with their values. An empty `end` means the end of this
  // range; any other must not lie beyond it. To continue, start from the last key with a zero byte added, or from
  // `range().end` in the next range.
  [[nodiscard]] virtual Pairs scan(std::string_view from, std::string_view end, std::size_t max) const = 0;
  // The first error of this object's calls, which find and change nothing after it. You need not ask: the caller of the
  // command or query gets the error in place of your result. Errors: `wrong_range`; `rejected` (a key or all writes
  // together are too large); `failed` (this replica's keys are damaged, or the database has failed).
  [[nodiscard]] virtual Result<void> status() const = 0;
  // A scan with a limit in bytes, and in either order. The newest ten: `scan_page({.max_keys = 10, .reverse = true})`.
  [[nodiscard]] virtual ScanPage scan_page(const ScanOptions& options) const;
};

// What a command reads and writes. Reads see what the command and those before it have written.
class RangeBatch : public RangeReader {
 public:
  virtual void put(std::string_view key, std::string_view value) = 0;
  virtual void erase(std::string_view key) = 0;
  // Erases all keys from `from` on and before `end`, which mean what they do for `scan`. It reads only the first few,
  // and counts as one written key, however many it erases. Timers stay.
  virtual void erase_range(std::string_view from, std::string_view end);
};

// For HostOptions::ranges. `database` and `execute` are required.
//
// `execute`, `answer` and the queries of Group::read run beside the groups' threads, and may wait for the disk. Each of
// HostOptions::threads has one such thread, which runs one call at a time. So a slow call delays other ranges, unless
// you set `overlapping_calls`.
struct RangeOptions {
  // `keel::rocksdb_ranges()`, from keel/rocksdb/rocksdb_ranges.hpp. The database is the folder `ranges` in
  // HostOptions::directory. A sim::GroupWorld uses one of its own.
  OpenRangeDatabase database = {};
  // Runs one committed command or timer, and returns its reply. Called in log order, on every replica, and after a
  // crash again for the commands whose effects were lost. What it writes and returns must depend on the commands alone.
  //
  // If it returns an error or throws, the command changes no key and no timer, and its caller gets `rejected` with the
  // message. A timer whose id is a key of the range stays with that key in a split.
  std::function<Result<Reply>(RangeBatch& batch, const Command& command)> execute = {};
  // Answers the reads of a Client, as ClientPortOptions::answer does.
  std::function<std::string(const RangeReader& reader, std::string_view query)> answer = {};
  // A range whose keys and values have more than this many bytes splits in the middle. At least 4 KiB, or 0 for never.
  std::uint64_t split_bytes = 128u << 20;
  // For the database's write buffers and cache, on top of HostOptions::memory_bytes. At least 8 MiB.
  std::uint64_t memory_bytes = 128u << 20;
  // As StateMachine::frees_space. Called on the group's thread.
  std::function<bool(ByteView command)> frees_space = {};
  // The version of your commands that this program has, and the version that each command needs.
  StoreVersions versions = {};
  // Returns how many bytes at the beginning of a key name what belongs together, such as "ann/" in "ann/balance".
  // Splits never part keys with the same such prefix, so one command can use them all: a bound that you choose inside a
  // prefix fails with `invalid`. Return 0 for a key that belongs with no other. Called on several threads.
  std::function<std::size_t(std::string_view key)> prefix_bytes = {};
  // Lets your code of queries run beside that of other queries and of commands, also for one range, so that a query
  // that computes or blocks for long delays nobody. They must then share no variable without a lock. Each query costs
  // more. Implies `overlapping_calls`.
  bool concurrent_queries = false;
  // How fast the host reads all files of the database in turn, to find damage in keys that nobody uses. 0 for never.
  std::uint64_t scrub_bytes_per_second = 2u << 20;
  // Neighbouring ranges that have no keys and no timers, and to which nothing was written for this long, are replaced
  // by one new range. 0 for never.
  //
  // A range whose id you have chosen always stays. Another one stays while a Consumer of it exists that lacks
  // FollowOptions::delivers_splits, even an idle one. It then stays while it has named consumers, and for 120 times
  // this duration, which is an hour by default and a minute at least.
  Duration merge_after = std::chrono::seconds(30);
  // Lets other calls run while one waits for the disk or hangs. For each of HostOptions::threads, your code still runs
  // for one call at a time, though not always on the same thread, and with these exceptions:
  // - While a query is inside `get` or `scan`, other calls may run, also commands of its range. The query still sees
  //   the state with which it began. It must not expect your own variables to be unchanged after such a read. Up to 32
  //   queries read at once, and up to 16 of one range. A command is never interrupted in this way.
  // - Once a call has taken HostOptions::max_machine_stall, other ranges continue beside that call.
  // - If your code blocks for ten heartbeat intervals while a query waits to go on, that query may hold its mutex. Keel
  //   then lets the query go on beside it, and interrupts no query for a while. Set `concurrent_queries` to avoid this.
  bool overlapping_calls = false;
};

// Keel overrides these two. They serve the classes that your own tests derive.
inline ScanPage RangeReader::scan_page(const ScanOptions& options) const {
  const KeyRange keys = options.keys.intersection(range());
  Pairs all = scan(keys.begin, keys.end, SIZE_MAX);
  if (options.reverse) std::reverse(all.begin(), all.end());
  ScanPage page;
  std::size_t bytes = 0;
  for (auto& pair : all) {
    bytes += pair.first.size() + pair.second.size();
    if (page.pairs.size() == options.max_keys || (bytes > options.max_bytes && !page.pairs.empty())) {
      page.rest = options.reverse ? KeyRange{keys.begin, pair.first + '\0'} : KeyRange{pair.first, keys.end};
      break;
    }
    page.pairs.push_back(std::move(pair));
  }
  return page;
}

inline void RangeBatch::erase_range(std::string_view from, std::string_view end) {
  for (const auto& pair : scan(from, end, SIZE_MAX))
    erase(pair.first);
}

}  // namespace keel
