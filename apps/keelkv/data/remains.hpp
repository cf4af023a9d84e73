#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>
#include <utility>

#include "keel/port/executor.hpp"
#include "keelkv/data/kv_value.hpp"
#include "keelkv/data/ordered_set.hpp"

namespace keelkv {

// What a cleared store contained. Freeing millions of keys takes seconds, so it is done in steps.
struct Remains {
  Keys::Row keys;
  OrderedSet<std::pair<std::int64_t, std::string_view>> expiries;  // the strings belong to `keys`

  // Frees up to `most` keys or expiries. False if nothing is left.
  bool free_some(std::size_t most);
};

// Frees `remains` in tasks of a few milliseconds each. Only a collection with very many elements, which is freed as a
// whole, takes longer. The executor must outlive the tasks.
void free_in_steps(std::unique_ptr<Remains> remains, Executor& executor);

}  // namespace keelkv
