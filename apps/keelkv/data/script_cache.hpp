#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>

#include "keelkv/data/runaway_scripts.hpp"
#include "keelkv/data/sha1.hpp"

namespace keelkv {

struct ScriptImage;

struct CachedScript {
  Sha1 name;
  std::string source;
  std::uint64_t memory = 0;  // of the source and the image together
  bool is_loaded = false;    // by SCRIPT LOAD, and not only by EVAL
  // The compiled script, which depends only on the source. Null until its first use after a snapshot was loaded.
  mutable std::shared_ptr<const ScriptImage> image = {};
  // Of its last calls on this node, to decide how many may be in flight. This is not state.
  mutable std::optional<std::uint64_t> recent_steps = {};
};

// The scripts that EVALSHA finds. They are replicated state, and so is their order of use, which decides what is
// evicted. The scripts that only EVAL has brought go first, but keep half of the room. Otherwise one application
// that loads ever new scripts would make those of all others evict each other.
class ScriptCache {
 public:
  static constexpr std::size_t max_source_bytes = 256u << 10;
  static constexpr std::uint64_t max_memory = 64u << 20;
  static constexpr std::size_t max_unloaded = 500;  // as in Redis 7.4

  // `name` is in lower case. Null if there is no such script.
  [[nodiscard]] const CachedScript* find(std::string_view name) const;
  // Like `find`, and makes the script the last to be evicted. `loads` also marks it as loaded.
  const CachedScript* use(std::string_view name, bool loads);
  // The script must be new. Evicts others until all together take at most `room` bytes, or none is left.
  const CachedScript& add(CachedScript script, std::uint64_t room);
  void clear();
  [[nodiscard]] RunawayScripts& runaways() { return runaways_; }

  [[nodiscard]] std::size_t size() const { return by_name_.size(); }
  [[nodiscard]] std::uint64_t memory() const { return memory_; }
  // 0 without scripts. It covers each script's memory, so nodes whose Lua libraries differ are found to differ.
  [[nodiscard]] std::uint64_t hash() const { return hash_ + runaways_.hash(); }

  // Appends a snapshot record for each script, and those of `runaways`.
  void append_records(std::string& out) const;
  // Adds the script of such a record, after its kind. False if the record is invalid or repeats a script.
  [[nodiscard]] bool restore(std::string_view record);

 private:
  using Scripts = std::list<CachedScript>;  // the most recently used is last

  void evict(Scripts& scripts);

  Scripts unloaded_;
  Scripts loaded_;
  std::unordered_map<std::string_view, Scripts::iterator> by_name_;  // the strings belong to the scripts
  std::uint64_t memory_ = 0;
  std::uint64_t unloaded_memory_ = 0;  // part of `memory_`
  std::uint64_t hash_ = 0;
  RunawayScripts runaways_;
};

}  // namespace keelkv
