#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "stores/storage/database/range_database.hpp"

namespace keel {

// Spans that were erased, or in which a scan has found only tombstones. Later scans begin after them, so taking the
// first job of a queue does not step over all earlier jobs, however long the next compaction takes. Safe from any
// thread.
//
// Its rule: a span has had no key in any state of the database from its sequence number on. So a put ends the span before
// the database gets that put:
//
//   a scan from "q/" first finds "q/500"   ["q/", "q/500")
//   a put of "q/900"                       no change
//   a put of "q/200"                       ["q/", "q/200")
//
// A span that was erased as a whole may hide millions of keys on either side of a put, so both of its parts stay:
//
//   ["q/", "r") is erased                  ["q/", "r")
//   a put of "q/200"                       ["q/", "q/200") and ["q/200\0", "r")
class EmptySpans {
 public:
  using Changes = RangeDatabase::Changes;

  // Must exist from before the database gets the changes until it has them.
  class Write {
   public:
    Write(EmptySpans& spans, const Changes& changes);
    ~Write();
    Write(const Write&) = delete;
    Write& operator=(const Write&) = delete;

   private:
    EmptySpans& spans_;
    const Changes& changes_;
  };

  // The search for the first key of a span, which must outlive it. It notes the puts that the search may overlook.
  class Search {
   public:
    Search(EmptySpans& spans, const RangeDatabase::Span& span);
    ~Search();
    Search(const Search&) = delete;
    Search& operator=(const Search&) = delete;

    // Where the search may begin, if it reads the state with this sequence number or a later one. That state must be
    // fixed before this call.
    [[nodiscard]] std::string begin_for(std::uint64_t sequence) const;
    // Records that there is no key before `end`. The search must have read a state that has all writes which had ended at
    // the construction, and whose sequence number is at most `sequence`.
    void found_empty(std::string_view end, std::uint64_t sequence) { record(end, sequence, false); }
    // Likewise, after the whole span was erased.
    void erased(std::uint64_t sequence) { record(span_.end, sequence, true); }

   private:
    friend class EmptySpans;
    void note_put(const std::string& key);
    void record(std::string_view end, std::uint64_t sequence, bool hides_keys);

    EmptySpans& spans_;
    const RangeDatabase::Span& span_;
    std::vector<std::string> puts_;  // into the span, meanwhile
  };

  // The first span that a scan from this key on meets, of those that are empty in the state with this sequence number.
  [[nodiscard]] std::optional<RangeDatabase::Span> find_next(std::string_view key, bool is_forward,
                                                             std::uint64_t sequence);

 private:
  static constexpr std::size_t max_spans = 1024;
  static constexpr std::ptrdiff_t max_parts = 16;  // of one erased span

  struct Empty {
    std::string end;
    std::uint64_t sequence;
    bool hides_keys;  // it includes a span that was erased as a whole
  };
  using Spans = std::map<std::string, Empty, std::less<>>;

  // The span with this key, or else the next one.
  [[nodiscard]] Spans::iterator first_from(std::string_view key);
  void split_at(const std::string& key);
  void limit_parts(Spans::iterator part);

  std::mutex mutex_;
  Spans spans_;  // by their first keys; they do not overlap
  std::vector<const Changes*> writes_;
  std::vector<Search*> searches_;
};

}  // namespace keel
