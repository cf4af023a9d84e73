#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "hosts/ranges/range_table.hpp"

namespace keel::multi {

class PageBuilder;

// What the commands of one batch, or one query, see of a range: the database, with the batch's writes on top.
class RangeAccess : public RangeBatch {
 public:
  // `range` must outlive this object.
  RangeAccess(RangeTable& table, KeySpace space, const KeyRange& range, GroupId group = {})
      : table_(table), space_(space), range_(range), group_(group) {}

  // Whose batch this is, for the simulator's checks. The ids of copies for backups begin at RangeStore::first_copy.
  [[nodiscard]] GroupId group() const { return group_; }

  [[nodiscard]] const KeyRange& range() const override { return range_; }
  [[nodiscard]] std::optional<std::string> get(std::string_view key) const override;
  [[nodiscard]] Pairs scan(std::string_view from, std::string_view end, std::size_t max) const override;
  [[nodiscard]] ScanPage scan_page(const ScanOptions& options) const override;
  [[nodiscard]] Result<void> status() const override;
  void put(std::string_view key, std::string_view value) override { change(key, value); }
  void erase(std::string_view key) override { change(key, std::nullopt); }
  void erase_range(std::string_view from, std::string_view end) override;

  // Keeps or undoes the writes since the last call, and clears the status.
  void end_command(bool keeps_writes);
  [[nodiscard]] bool has_erased_span() const { return !erased_.empty(); }
  // Moves the writes of all commands into `changes`. Returns the bytes of the keys and values that were put.
  std::uint64_t take_writes(RangeDatabase::Changes& changes);

 protected:
  // Both kinds of scan pass through here.
  [[nodiscard]] virtual ScanPage read_page(std::string_view from, std::string_view end,
                                           const ScanOptions& limits) const;

 private:
  using Value = std::optional<std::string>;  // empty: erased
  using Writes = std::map<std::string, Value, std::less<>>;
  using Span = RangeDatabase::Span;
  using Spans = std::map<std::string, std::string, std::less<>>;  // each end by its begin
  // Either `write` or `removed` is set. A node keeps its address when it is put back.
  struct Undo {
    Writes::value_type* write = nullptr;
    std::optional<Value> before = {};  // empty if the batch had not written the key
    Writes::node_type removed = {};    // by `erase_range`
  };
  struct SpanUndo {
    std::string added;
    std::vector<Spans::node_type> merged;
  };

  // All reads of the database pass through these two.
  [[nodiscard]] virtual Result<std::optional<std::string>> read_key(std::string_view key) const;
  [[nodiscard]] virtual Result<void> read_span(const Span& span, RangeDatabase::Order order,
                                               const RangeDatabase::Visit& visit) const;

  [[nodiscard]] bool may_use(std::string_view key) const;
  void refuse_outside(std::string_view key) const;
  [[nodiscard]] std::optional<KeyRange> keys_between(std::string_view from, std::string_view end) const;
  [[nodiscard]] bool is_in_erased_span(std::string_view key) const;
  [[nodiscard]] std::optional<Span> take_unerased(Span& left, bool is_reverse) const;
  template <class Iterator>
  [[nodiscard]] Result<void> merge(Span left, bool is_reverse, Iterator written, Iterator last,
                                   PageBuilder& page) const;
  void erase_stored(Span span, RangeDatabase::Changes& changes) const;
  [[nodiscard]] bool may_write(std::size_t bytes);
  void change(std::string_view key, std::optional<std::string_view> value);

  RangeTable& table_;
  const KeySpace space_;
  const KeyRange& range_;
  const GroupId group_;
  Writes writes_;  // by stored key
  Spans erased_;   // of stored keys; no two touch. They are older than the `writes_` inside them
  std::vector<Undo> undo_;
  std::vector<SpanUndo> span_undo_;
  std::size_t written_bytes_ = 0;  // by this command
  mutable Result<void> status_;
};

}  // namespace keel::multi
