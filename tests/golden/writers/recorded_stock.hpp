// A typed machine with SnapshotMaps, for recorded_stock.cpp and the test that reads its data.
#pragma once

#include "keel/typed/cereal.hpp"
#include "keel/typed/machine.hpp"
#include "keel/typed/snapshot_map.hpp"

namespace keel::test::stock {

inline constexpr std::string_view release = "stock 1.0";
inline constexpr std::uint32_t saved_bins = 3000;

// Adds one piece to each bin from `first` to before `end`. The result is the shelf's number of bins.
struct Fill {
  std::string shelf;
  std::uint32_t first = 0;
  std::uint32_t end = 0;
  void serialize(auto& archive) { archive(shelf, first, end); }
};

struct Clear {
  std::string shelf;
  void serialize(auto& archive) { archive(shelf); }
};

struct List {
  void serialize(auto& /*archive*/) {}
};

using Shelves = std::map<std::string, std::map<std::uint32_t, std::uint32_t>>;
using Api = TypedApi<CerealCodec, 1, TypedCommand<"fill", Fill, std::uint64_t>, TypedCommand<"clear", Clear, void>,
                     TypedQuery<"list", List, Shelves>>;

// With another `Surplus`, this is a release that gives other results.
template <std::uint64_t Surplus>
class State {
 public:
  std::uint64_t execute(const Fill& fill) {
    auto& bins = shelves_[fill.shelf];
    for (std::uint32_t bin = fill.first; bin < fill.end; ++bin)
      ++bins[bin];
    return bins.size() + Surplus;
  }
  void execute(const Clear& clear) { shelves_.erase(clear.shelf); }
  [[nodiscard]] Shelves answer(const List& /*query*/) const {
    Shelves all;
    for (const auto& [name, bins] : shelves_)
      all[name].insert(bins.begin(), bins.end());
    return all;
  }
  void serialize(auto& archive) { archive(shelves_); }

 private:
  SnapshotMap<std::string, SnapshotMap<std::uint32_t, std::uint32_t>> shelves_;
};

using Machine = TypedMachine<Api, State<0>>;
using ChangedMachine = TypedMachine<Api, State<1>>;

}  // namespace keel::test::stock
