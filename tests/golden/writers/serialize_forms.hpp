// One struct for each way to write `serialize`: its calls of the archive, its own code, and a member that it leaves
// out. It uses only what 0.5 offered, whose records are in tests/golden/0.5.0/serialize-forms.txt.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "keel/typed/cereal.hpp"
#include "keel/typed/machine.hpp"

namespace keel::test::forms {

enum class Calls : std::uint8_t { one, different, repeated, chained, loop, conditional, local_count, of_base };
inline constexpr std::array call_names = {"one",  "different",   "repeated",    "chained",
                                          "loop", "conditional", "local_count", "of_base"};
// Code that only a load or only a save runs.
enum class Code : std::uint8_t { none, before, between, after, after_unless_saving, around, before_save };
inline constexpr std::array code_names = {"none",   "before",     "between", "after", "after_unless_saving",
                                          "around", "before_save"};

// How often code has run that relies on a real value. Code before the first call of a load never does.
inline int misuses = 0;

struct NoCache {};
using Cache = std::map<int, int>;

template <Calls How, Code Where, class Unsaved, bool IsNoexcept = false>
struct Form {
  std::string from, to;
  std::array<std::int32_t, 2> cells = {};
  bool has_cells = false;
  [[no_unique_address]] Unsaved unsaved;

  template <class Archive>
  void serialize(Archive& archive) noexcept(IsNoexcept) {
    if constexpr (Where == Code::before || Where == Code::around) {
      if (Archive::is_loading::value) unsaved = {};
    } else if constexpr (Where == Code::before_save) {
      if (!Archive::is_loading::value) ++misuses;
    }
    if constexpr (How == Calls::one) archive(from, to, cells, has_cells);
    if constexpr (How == Calls::different) archive(from, to);
    if constexpr (How == Calls::chained) archive & from & to;
    if constexpr (How != Calls::one && How != Calls::different && How != Calls::chained) archive(from);
    if constexpr (Where == Code::between) {
      if (Archive::is_loading::value) ++misuses;
    }
    if constexpr (How == Calls::different || How == Calls::chained) archive(cells, has_cells);
    if constexpr (How == Calls::repeated) archive(to);
    if constexpr (How == Calls::loop) {
      for (std::int32_t& cell : cells)
        archive(cell);
    } else if constexpr (How == Calls::conditional) {
      archive(has_cells);
      if (has_cells) archive(cells);
    } else if constexpr (How == Calls::local_count) {
      std::size_t count = cells.size();
      archive(count);
      archive(to);
    }
    if constexpr (Where == Code::after || Where == Code::around) {
      if (Archive::is_loading::value) ++misuses;
    } else if constexpr (Where == Code::after_unless_saving) {
      if (!Archive::is_saving::value) ++misuses;
    }
  }
};

template <Code Where, class Unsaved, bool IsNoexcept>
struct Form<Calls::of_base, Where, Unsaved, IsNoexcept> : Form<Calls::repeated, Where, Unsaved, IsNoexcept> {
  std::int64_t more = 0;
  void serialize(auto& archive) {
    archive(cereal::base_class<Form<Calls::repeated, Where, Unsaved, IsNoexcept>>(this), more);
  }
};

struct Described {
  std::string name;
  Calls calls;
  Code code;
  std::string schema;
  int misuses;
};

template <Calls How, Code Where, class Unsaved, bool IsNoexcept>
Described describe() {
  std::string name = std::string(call_names.at(std::to_underlying(How))) + "-" +
                     code_names.at(std::to_underlying(Where)) + (std::is_empty_v<Unsaved> ? "" : "-cache") +
                     (IsNoexcept ? "-noexcept" : "");
  misuses = 0;
  std::string schema;
  keel::detail::schema_of_type<CerealCodec, Form<How, Where, Unsaved, IsNoexcept>>("put", 1).write(schema);
  return {std::move(name), How, Where, std::move(schema), misuses};
}

inline std::vector<Described> describe_all() {
  std::vector<Described> all;
  const auto add = [&]<Calls How, Code Where>() {
    all.push_back(describe<How, Where, Cache, false>());
    if constexpr (How == Calls::one || How == Calls::repeated || How == Calls::of_base) {
      all.push_back(describe<How, Where, NoCache, false>());
      if constexpr (How != Calls::one) all.push_back(describe<How, Where, Cache, true>());
    }
  };
  [&]<std::size_t... Numbers>(std::index_sequence<Numbers...> /*numbers*/) {
    (add.template operator()<Calls(Numbers / code_names.size()), Code(Numbers % code_names.size())>(), ...);
  }(std::make_index_sequence<call_names.size() * code_names.size()>());
  return all;
}

}  // namespace keel::test::forms
