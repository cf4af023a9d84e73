#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "keel/port/log_store.hpp"
#include "node/state/runtime.hpp"

namespace keel {

// Finds the last entry of some kind up to an index. It reads the log backwards, in growing pieces, one read at a time.
class LogSearch {
 public:
  using Matches = bool (*)(const Entry& entry);

  LogSearch(Runtime& node, LogStore& log, Matches matches, std::uint64_t most_entries)
      : node_(node), log_(log), matches_(matches), most_entries_(most_entries) {}

  // Replaces a search in progress.
  void begin(Index last);
  void cancel() { search_.reset(); }
  [[nodiscard]] bool is_busy() const { return search_ != nullptr; }
  struct Outcome {
    std::optional<Entry> found;  // empty also if the log cannot be read
  };
  // Call this in each turn. Returns the outcome once.
  [[nodiscard]] std::optional<Outcome> run();

 private:
  struct Search {
    Index start;
    IndexRange piece = {};  // empty at the end
    Index next = {};
    bool is_reading = false;
    std::optional<Entry> found = {};  // the last one in this piece so far
  };

  void choose_piece(Search& search, Index last, std::uint64_t count) const;
  void take(Search& search, const Result<std::vector<Entry>>& entries) const;

  Runtime& node_;
  LogStore& log_;
  Matches matches_;
  std::uint64_t most_entries_;
  std::shared_ptr<Search> search_;
};

}  // namespace keel
