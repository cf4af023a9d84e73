#pragma once

#include <string>
#include <string_view>

namespace keelkv {

// Frees a string's memory; assigning an empty string would keep it.
inline void release(std::string& text) { std::string().swap(text); }

// Assigns a stored value with little spare capacity, because KvStore::memory does not count spare capacity. A plain
// assignment would keep a buffer of any size, and double one that is too small.
inline void assign_tightly(std::string& target, std::string_view text) {
  if (target.capacity() < text.size() || target.capacity() > text.size() + text.size() / 4 + 64) release(target);
  target.assign(text);
}

}  // namespace keelkv
