#include "keelkv/data/script_cache.hpp"

#include <iterator>
#include <utility>

#include "keelkv/data/fields.hpp"
#include "keelkv/data/snapshot_format.hpp"
#include "keelkv/data/state_hash.hpp"

namespace keelkv {

namespace {

std::uint64_t hash_of_script(const CachedScript& script) {
  return hash_bytes(script.name.text(), 2 * script.memory + (script.is_loaded ? 1 : 0));
}

}  // namespace

const CachedScript* ScriptCache::find(std::string_view name) const {
  const auto found = by_name_.find(name);
  return found == by_name_.end() ? nullptr : &*found->second;
}

const CachedScript* ScriptCache::use(std::string_view name, bool loads) {
  const auto found = by_name_.find(name);
  if (found == by_name_.end()) return nullptr;
  CachedScript& script = *found->second;
  Scripts& from = script.is_loaded ? loaded_ : unloaded_;
  if (loads && !script.is_loaded) {
    unloaded_memory_ -= script.memory;
    hash_ -= hash_of_script(script);
    script.is_loaded = true;
    hash_ += hash_of_script(script);
  }
  Scripts& to = script.is_loaded ? loaded_ : unloaded_;
  to.splice(to.end(), from, found->second);
  return &script;
}

const CachedScript& ScriptCache::add(CachedScript script, std::uint64_t room) {
  if (!script.is_loaded && unloaded_.size() == max_unloaded) evict(unloaded_);
  while (!by_name_.empty() && memory_ + script.memory > room)
    evict(loaded_.empty() || unloaded_memory_ > room / 2 ? unloaded_ : loaded_);
  Scripts& scripts = script.is_loaded ? loaded_ : unloaded_;
  const CachedScript& added = scripts.emplace_back(std::move(script));
  by_name_.emplace(added.name.text(), std::prev(scripts.end()));
  memory_ += added.memory;
  if (!added.is_loaded) unloaded_memory_ += added.memory;
  hash_ += hash_of_script(added);
  return added;
}

void ScriptCache::evict(Scripts& scripts) {
  const CachedScript& oldest = scripts.front();
  memory_ -= oldest.memory;
  if (!oldest.is_loaded) unloaded_memory_ -= oldest.memory;
  hash_ -= hash_of_script(oldest);
  by_name_.erase(oldest.name.text());
  scripts.pop_front();
}

void ScriptCache::clear() { *this = ScriptCache(); }

void ScriptCache::append_records(std::string& out) const {
  for (const Scripts* const scripts : {&unloaded_, &loaded_}) {
    for (const CachedScript& script : *scripts) {
      const snapshot_format::Record record(out);
      append_number(out, static_cast<std::uint64_t>(snapshot_format::Kind::script));
      append_number(out, script.is_loaded ? 1 : 0);
      append_number(out, script.memory);
      out += script.source;
    }
  }
  runaways_.append_records(out);
}

bool ScriptCache::restore(std::string_view record) {
  const auto is_loaded = take_number(record);
  const auto memory = take_number(record);
  if (!is_loaded || *is_loaded > 1 || !memory || record.size() > max_source_bytes) return false;
  if (*memory > max_memory - memory_ || (*is_loaded == 0 && unloaded_.size() == max_unloaded)) return false;
  const Sha1 name = sha1_of(record);
  if (by_name_.contains(name.text())) return false;
  add({.name = name, .source = std::string(record), .memory = *memory, .is_loaded = *is_loaded == 1}, max_memory);
  return true;
}

}  // namespace keelkv
