// What a database must be able to do to keep the ranges of a host.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "keel/storage/range_database.hpp"

namespace keel {

// Keys in the order of their bytes, with their values. Writes are not durable until a flush. A crash keeps some of the
// writes since, always whole and in their order, so the database then has a state that it really had.
//
// Any thread may call any function, and each may block. Errors: `io`, `overloaded`, `corrupt`. A read or a compaction
// that fails with `corrupt` has met a damaged file, and the database goes on working. It may have restored that file, so
// that a second attempt succeeds.
class RangeDatabase {
 public:
  // The keys from `begin` on and before `end`, which is not empty.
  struct Span {
    std::string begin;
    std::string end;

    [[nodiscard]] bool overlaps(const Span& other) const { return begin < other.end && other.begin < end; }
    // The smallest span that contains both. This one may be `Span()`, which has no keys.
    [[nodiscard]] Span joined(const Span& other) const {
      return end.empty() ? other : Span{std::min(begin, other.begin), std::max(end, other.end)};
    }
    bool operator==(const Span&) const = default;
  };
  struct Change {
    enum class Kind : std::uint8_t { put, erase, erase_span };

    Kind kind;
    std::string key;
    std::string value = {};  // for `erase_span`, the end of the span
  };
  using Changes = std::vector<Change>;
  // Gets each key with its value, ascending unless the call has an Order, until it returns false.
  using Visit = std::function<bool(std::string_view key, std::string_view value)>;
  enum class Order : std::uint8_t { ascending, descending };
  // What `get` would return. Empty if only the disk can tell, and after any error.
  using Cached = std::optional<std::optional<std::string>>;

  // The state at one moment, whatever is written later. Destroy it before the database.
  class View {
   public:
    virtual ~View() = default;
    // For long passes, which must not push other keys out of the cache.
    [[nodiscard]] virtual Result<void> scan(const Span& span, const Visit& visit) const = 0;
    // These three are for the application's reads, which use the cache.
    [[nodiscard]] virtual Result<void> read(const Span& span, Order order, const Visit& visit) const = 0;
    [[nodiscard]] virtual Result<std::optional<std::string>> get(std::string_view key) const = 0;
    [[nodiscard]] virtual Cached get_cached(std::string_view /*key*/) const { return std::nullopt; }
  };

  // The keys that begin with this byte are few, and each is overwritten very often. No erased span begins with it.
  static constexpr char hot_keys = 'p';

  virtual ~RangeDatabase() = default;

  [[nodiscard]] virtual Result<std::optional<std::string>> get(std::string_view key) const = 0;
  [[nodiscard]] virtual Cached get_cached(std::string_view /*key*/) const { return std::nullopt; }
  [[nodiscard]] virtual Result<void> scan(const Span& span, const Visit& visit) const = 0;
  [[nodiscard]] virtual std::unique_ptr<View> view() = 0;
  [[nodiscard]] virtual Result<void> write(const Changes& changes) = 0;
  // Makes all writes durable that have returned.
  [[nodiscard]] virtual Result<void> flush() = 0;

  // Frees the disk space of spans that were erased and flushed, and that nobody writes to again. Returns the spans that
  // need no further call. The others are not worth their cost yet, or have to wait for a view or for space.
  [[nodiscard]] virtual Result<std::vector<Span>> reclaim(const std::vector<Span>& erased, bool is_short_of_space) = 0;
  // Frees the space of all keys that were erased or overwritten. This may rewrite the whole database, so call it only
  // for a full disk. It does nothing if no key has changed since the last call.
  [[nodiscard]] virtual Result<void> compact_all() { return {}; }
  // Call this at least once per second, and between the writes of a large load.
  virtual void watch_disk() {}
  // Whether, at the last `watch_disk`, a flush would have left the disk with its reserve. Does not block.
  [[nodiscard]] virtual bool has_space_to_flush() const { return true; }
  // In bytes.
  struct Sizes {
    std::uint64_t files = 0;
    std::uint64_t unflushed = 0;
    std::uint64_t compaction = 0;  // the free space that `reclaim` and `compact_all` need
  };
  // As of the last `watch_disk`, but `unflushed` may include later writes. Does not block.
  [[nodiscard]] virtual Sizes sizes() const { return {}; }
  // What an estimate counts. Each may include erased and overwritten keys until they are compacted.
  enum class Measure : std::uint8_t {
    files,    // the space in files, which a compaction could free. This one is cheap
    space,    // that, and the keys and values that are not flushed yet
    content,  // the keys and values without compression. It errs on the high side, and may be `unknown_bytes`
  };
  static constexpr std::uint64_t unknown_bytes = ~std::uint64_t{0} >> 24;  // more than any range, and safe to add up
  // About how many bytes the span has, without reading its files.
  [[nodiscard]] virtual std::uint64_t bytes_in(const Span& span, Measure measure) const = 0;
  // How far the compactions are behind.
  struct Backlog {
    std::uint64_t level0_files = 0;
    std::uint64_t pending_bytes = 0;
    bool delays_writes = false;
  };
  [[nodiscard]] virtual Backlog backlog() const { return {}; }
  // Ends `reclaim` and the compactions early, now and from now on.
  virtual void interrupt() {}

  // Flushes, and frees the space of the keys in the span that were erased. Returns false if the disk is too full.
  [[nodiscard]] virtual Result<bool> compact_span(const Span& /*span*/) { return true; }
  // A line for each file whose damage was restored since the last call. Does not block.
  [[nodiscard]] virtual std::vector<std::string> take_restored() { return {}; }

  // Only one thread may call the remaining functions.

  struct Scrubbed {
    std::uint64_t bytes = 0;         // of the keys and values that were read
    std::uint64_t erased_bytes = 0;  // an estimate of how many of those belong to erased keys
    Span erased = {};                // where those are
    bool ends_pass = true;
  };
  // Reads about so many bytes of the files, after those of the last call, to find damage.
  [[nodiscard]] virtual Scrubbed scrub(std::uint64_t /*bytes*/) { return {}; }
  struct Damage {
    std::uint64_t file;
    Span bounds;  // of all keys in the file
    std::string message;
  };
  // The files in which a read, a compaction or `scrub` has found damage. Call it about once per second.
  [[nodiscard]] virtual std::vector<Damage> watch_damage() { return {}; }
  // Reads the span in such a file. Error: `corrupt` if the file may have lost keys of the span.
  [[nodiscard]] virtual Result<void> check_file(std::uint64_t /*file*/, const Span& /*span*/) { return {}; }
  // Drops what cannot be read in such a file, also for views. Older values of the lost keys may then return. Fails with
  // `corrupt`, and changes nothing, if a key in one of the `kept` spans may be among them.
  [[nodiscard]] virtual Result<void> discard_damage(std::uint64_t /*file*/, const std::vector<Span>& /*kept*/) {
    return {};
  }
};

}  // namespace keel
