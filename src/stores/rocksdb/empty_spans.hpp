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

    // Where the search may begin, if it reads the state with this sequence number or a later one.
    [[nodiscard]] std::string begin_for(std::uint64_t sequence) const;
    // Records that there is no key before `end`. The search must have read a state that has all writes which had ended at
    // the construction, and whose sequence number is at most `sequence`.
    void found_empty(std::string_view end, std::uint64_t sequence);

   private:
    friend class EmptySpans;
    void note_put(const std::string& key);

    EmptySpans& spans_;
    const std::string& begin_;
    std::string end_;  // of the span, or its lowest key that was put meanwhile
  };

  // The span with this key, if it is empty in the state with this sequence number and in all later ones.
  [[nodiscard]] std::optional<RangeDatabase::Span> find(std::string_view key, std::uint64_t sequence);

 private:
  static constexpr std::size_t max_spans = 1024;

  struct Empty {
    std::string end;
    std::uint64_t sequence;
  };

  void end_span_at(const std::string& key);

  std::mutex mutex_;
  std::map<std::string, Empty, std::less<>> spans_;  // by their first keys; they do not overlap
  std::vector<const Changes*> writes_;
  std::vector<Search*> searches_;
};

}  // namespace keel
