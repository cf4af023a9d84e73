#include "keelkv/data/runaway_scripts.hpp"

#include <utility>

#include "keelkv/data/fields.hpp"
#include "keelkv/data/snapshot_format.hpp"
#include "keelkv/data/state_hash.hpp"

namespace keelkv {

void RunawayScripts::add(std::string_view name, std::uint64_t steps, std::int64_t now) {
  if (steps > reduced_steps) scripts_.insert_or_assign(std::string(name), Failure{.steps = steps, .time = now});
}

void RunawayScripts::forget_old(std::int64_t now) {
  std::erase_if(scripts_, [&](const auto& script) { return script.second.time <= now - remembered_for; });
}

bool RunawayScripts::is_reduced(std::string_view name, std::uint64_t steps) const {
  const auto found = scripts_.find(name);
  return found != scripts_.end() && steps > reduced_steps && steps <= found->second.steps;
}

std::uint64_t RunawayScripts::hash() const {
  std::uint64_t sum = 0;
  for (const auto& [name, failure] : scripts_)
    sum += hash_bytes(name, failure.steps + static_cast<std::uint64_t>(failure.time));
  return sum;
}

void RunawayScripts::append_records(std::string& out) const {
  for (const auto& [name, failure] : scripts_) {
    const snapshot_format::Record record(out);
    append_number(out, static_cast<std::uint64_t>(snapshot_format::Kind::runaway_script));
    append_number(out, failure.steps);
    append_number(out, static_cast<std::uint64_t>(failure.time));
    out += name;
  }
}

bool RunawayScripts::restore(std::string_view record) {
  const auto steps = take_number(record);
  const auto time = take_number(record);
  if (!steps || !time) return false;
  return scripts_.emplace(record, Failure{.steps = *steps, .time = static_cast<std::int64_t>(*time)}).second;
}

}  // namespace keelkv
