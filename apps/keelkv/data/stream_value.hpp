#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "keelkv/data/journal.hpp"
#include "keelkv/data/ordered_map.hpp"
#include "keelkv/data/ordered_set.hpp"
#include "keelkv/data/stream_id.hpp"

namespace keelkv {

// What a stream remembers of entries that it may no longer have.
struct StreamHistory {
  StreamId last_id;         // new entries need a greater id
  StreamId max_deleted_id;  // by XDEL; trimming does not count
  std::uint64_t added = 0;  // the number of entries ever added
};

// The last delivery of a pending entry: one that a consumer has read and not acknowledged.
struct StreamDelivery {
  std::int64_t time = 0;
  std::uint64_t count = 0;  // of all deliveries
};

struct ConsumerTimes {
  static constexpr std::int64_t never_active = -1;

  std::int64_t seen = 0;               // the last attempt to read or claim
  std::int64_t active = never_active;  // the last attempt that made an entry pending
};

struct StreamConsumer {
  using Pending = OrderedMap<StreamId, StreamDelivery>;

  ConsumerTimes times;
  Pending pending;
  std::uint64_t name_hash = 0;  // includes the group's name
};

// How far a group has read.
struct GroupProgress {
  static constexpr std::uint64_t unknown = std::numeric_limits<std::uint64_t>::max();

  StreamId last_delivered;
  std::uint64_t entries_read = unknown;  // counts like StreamHistory::added
};

struct StreamGroup {
  using Consumers = OrderedMap<std::string, StreamConsumer>;

  GroupProgress progress;
  Consumers consumers;
  std::map<StreamId, const Consumers::Element*> owners;  // the pending entries of all consumers
  std::uint64_t name_hash = 0;
};

// An entry's fields and values in one string: their number, and each as a text (fields.hpp).
[[nodiscard]] std::string pack_fields(std::span<const std::string_view> fields);

// A stream: entries in the order of their ids, and consumer groups. Unlike other collections, it stays when it is
// empty. Everything in it is sorted, so nothing depends on the order in which it was built. This class only stores; the
// rules are in streams/.
class StreamValue : public Journaled {
 public:
  using Entries = OrderedMap<StreamId, std::string, RankedMap<StreamId, std::string>>;  // see `pack_fields`
  using Groups = OrderedMap<std::string, StreamGroup>;

  // Memory in addition to the bytes of fields and names. These numbers must never change: see memory_of.
  static constexpr std::size_t entry_overhead = 120;
  static constexpr std::size_t group_overhead = 240;
  static constexpr std::size_t consumer_overhead = 180;
  static constexpr std::size_t pending_overhead = 150;

  [[nodiscard]] const StreamHistory& history() const { return history_; }
  [[nodiscard]] const Entries& entries() const { return entries_; }
  [[nodiscard]] const Groups& groups() const { return groups_; }

  [[nodiscard]] std::size_t length() const { return entries_->size(); }
  // The ids of the first and the last entry; 0-0 if there are none.
  [[nodiscard]] StreamId front_id() const;
  [[nodiscard]] StreamId back_id() const;
  // The number of entries with a smaller or a greater id, in logarithmic time.
  [[nodiscard]] std::size_t count_before(StreamId id) const { return entries_->order_of_key(id); }
  [[nodiscard]] std::size_t count_after(StreamId id) const;

  // The number of entries, groups, consumers and pending entries.
  [[nodiscard]] std::size_t size() const { return parts_; }
  [[nodiscard]] std::uint64_t hash() const;
  [[nodiscard]] std::size_t memory() const { return memory_ + consumer_memory_; }
  // The share of consumers and their pending entries in `memory`.
  [[nodiscard]] std::size_t consumer_memory() const { return consumer_memory_; }
  [[nodiscard]] std::unique_ptr<StreamValue> copy() const;

  void set_history(const StreamHistory& history);
  // The id must be new. Does not change the history.
  void add_entry(StreamId id, std::string fields);
  // True if the entry existed. It stays pending.
  bool remove_entry(StreamId id);

  // Each `set_` function adds or changes its last part. All other groups and consumers that are named must exist.

  void set_group(std::string_view group, const GroupProgress& progress);
  void remove_group(std::string_view group);
  void set_consumer(std::string_view group, std::string_view consumer, const ConsumerTimes& times);
  void remove_consumer(std::string_view group, std::string_view consumer);
  // Takes the entry from its previous owner, if any.
  void set_pending(std::string_view group, std::string_view consumer, StreamId id, const StreamDelivery& delivery);
  // True if the entry was pending.
  bool remove_pending(std::string_view group, StreamId id);

 private:
  void subtract_consumer(const StreamGroup::Consumers::Element& consumer);

  StreamHistory history_;
  Entries entries_;
  Groups groups_;
  std::uint64_t hash_ = 0;  // the sum over all parts
  std::size_t parts_ = 0;
  std::size_t memory_ = 0;  // of entries and groups
  std::size_t consumer_memory_ = 0;
};

}  // namespace keelkv
