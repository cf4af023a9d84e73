#include "runtime/machine/passed_over.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "core/base/text.hpp"

namespace keel {
namespace {

constexpr std::string_view forgotten_name = "forgotten";

std::string name_of_passed(std::string_view prefix, Index index) {
  return fmt::format("{}{:x}", prefix, index.value());
}

std::pair<std::string, std::string> forgotten_value(std::string_view prefix, Index forgotten) {
  return {fmt::format("{}{}", prefix, forgotten_name), name_of_passed({}, forgotten)};
}

}  // namespace

void PassedOver::add(Index index) {
  const std::scoped_lock lock(mutex_);
  if (index <= (known().empty() ? forgotten_ : indexes_.back())) return;
  indexes_.push_back(index);
  if (known().size() > capacity) forget_locked(known().front());
}

void PassedOver::forget(Index up_to) {
  const std::scoped_lock lock(mutex_);
  forget_locked(up_to);
}

void PassedOver::forget_locked(Index up_to) {
  forgotten_ = std::max(forgotten_, up_to);
  for (; !known().empty() && known().front() <= forgotten_; ++first_known_) {
    if (known().front() <= stored_) to_remove_.push_back(known().front());
  }
  if (first_known_ < known().size()) return;
  indexes_.erase(indexes_.begin(), indexes_.begin() + static_cast<std::ptrdiff_t>(std::exchange(first_known_, 0)));
}

bool PassedOver::contains(Index index) const {
  const std::scoped_lock lock(mutex_);
  return std::ranges::binary_search(known(), index);
}

Index PassedOver::forgotten() const {
  const std::scoped_lock lock(mutex_);
  return forgotten_;
}

bool PassedOver::empty() const {
  const std::scoped_lock lock(mutex_);
  return known().empty() && forgotten_ == Index();
}

bool PassedOver::contains_any() const {
  const std::scoped_lock lock(mutex_);
  return !known().empty();
}

void PassedOver::clear() {
  const std::scoped_lock lock(mutex_);
  indexes_.clear();
  first_known_ = 0;
  to_remove_.clear();
  forgotten_ = stored_ = stored_forgotten_ = Index();
}

void PassedOver::assign(const PassedOver& other) {
  const std::scoped_lock lock(mutex_, other.mutex_);
  indexes_ = other.indexes_;
  first_known_ = other.first_known_;
  forgotten_ = other.forgotten_;
}

// u64 the last forgotten index, u32 count, u64 each index.
void PassedOver::save(ByteWriter& out) const {
  const std::scoped_lock lock(mutex_);
  out.put(forgotten_);
  out.put(static_cast<std::uint32_t>(known().size()));
  for (const Index index : known())
    out.put(index);
}

// A DurableMachine that is restored gets all values, so they count as stored.
void PassedOver::load(ByteReader& in) {
  clear();
  const std::scoped_lock lock(mutex_);
  stored_ = stored_forgotten_ = forgotten_ = in.id<Index>();
  const auto count = in.take<std::uint32_t>();
  in.require(count <= capacity);
  for (std::uint32_t i = 0; i < count && in.ok(); ++i) {
    const auto index = in.id<Index>();
    in.require(index > stored_);
    indexes_.push_back(stored_ = index);
  }
}

void PassedOver::add_values(std::string_view prefix, DurableMachine::Values& values) const {
  const std::scoped_lock lock(mutex_);
  if (forgotten_ != Index()) values.push_back(forgotten_value(prefix, forgotten_));
  for (const Index index : known())
    values.emplace_back(name_of_passed(prefix, index), "1");
}

void PassedOver::take_changes(std::string_view prefix, DurableMachine::Values& values) {
  const std::scoped_lock lock(mutex_);
  for (const Index index : std::exchange(to_remove_, {}))
    values.emplace_back(name_of_passed(prefix, index), "");
  if (std::exchange(stored_forgotten_, forgotten_) != forgotten_) values.push_back(forgotten_value(prefix, forgotten_));
  for (auto each = std::ranges::upper_bound(known(), stored_); each != known().end(); ++each)
    values.emplace_back(name_of_passed(prefix, stored_ = *each), "1");
}

bool PassedOver::load_value(std::string_view name, std::string_view value) {
  const auto number = parse_exactly<std::uint64_t>(name == forgotten_name ? value : name, 16);
  if (!number) return false;
  const Index index(*number);
  const std::scoped_lock lock(mutex_);
  if (name == forgotten_name) {
    stored_forgotten_ = forgotten_ = index;
  } else {
    indexes_.insert(std::ranges::upper_bound(indexes_, index), index);
    stored_ = std::max(stored_, index);
  }
  return known().size() <= capacity;
}

}  // namespace keel
