#pragma once

#include <memory>
#include <optional>
#include <string_view>

#include "keelkv/commands/typed_values.hpp"

namespace keelkv {

// Ranges of a sorted set, as given in commands. In a given set, each is a range of ranks.

enum class RangeBy : std::uint8_t { rank, score, member };

struct ScoreBound {
  double score = 0;
  bool excluded = false;
};
// "1.5", "(1.5", "-inf". Leading spaces are allowed, and an empty string is 0.
[[nodiscard]] std::optional<ScoreBound> parse_score_bound(std::string_view text);

struct MemberBound {
  int infinite = 0;  // -1: before all members, 1: after all
  std::string_view member;
  bool excluded = false;
};
// "-", "+", "[member", "(member".
[[nodiscard]] std::optional<MemberBound> parse_member_bound(std::string_view text);

[[nodiscard]] Slice ranks_between(const SortedSetValue& set, const ScoreBound& min, const ScoreBound& max);
// A lexicographic range is meaningful only if all members have the same score. Otherwise the result is the same as
// Redis's, which depends on `downwards`.
[[nodiscard]] Slice ranks_between(const SortedSetValue& set, const MemberBound& min, const MemberBound& max,
                                  bool downwards);
// The ranks between two member bounds, computed as if all members had the same score.
[[nodiscard]] Slice ranks_in_order(const SortedSetValue& set, const MemberBound& min, const MemberBound& max);

// A range of any kind, parsed before the set is looked up.
struct SortedRange {
  RangeBy by = RangeBy::rank;
  std::int64_t first = 0;
  std::int64_t last = 0;
  ScoreBound min_score, max_score;
  MemberBound min_member, max_member;
  bool reversed = false;  // ranks count from the highest score

  // False if an error was replied.
  [[nodiscard]] bool read(std::string_view min, std::string_view max, RespWriter& reply);
  // The ranks, counted from the lowest score.
  [[nodiscard]] Slice in(const SortedSetValue& set) const;
};

// Stores the result of ZRANGESTORE, ZUNIONSTORE and similar commands, and replies with its size. The key's old value
// and expiry are lost.
void store_sorted_set(KvStore& store, std::string_view key, std::unique_ptr<SortedSetValue> set, RespWriter& reply);
// The cost of building a sorted set from members that take at most `bytes` together.
[[nodiscard]] CostEstimate cost_of_sorted_set(std::size_t members, std::size_t bytes);

}  // namespace keelkv
