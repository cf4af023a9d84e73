#include "keel/typed/serialize_run.hpp"

namespace keel::detail {

SerializeRun::SerializeRun(const void* address, std::size_t size, Origin origin, Reach reach, SchemaValue& value)
    : address_(reinterpret_cast<std::uintptr_t>(address)),
      size_(size),
      origin_(origin),
      reach_(reach),
      value_(&value) {}

SerializeRun::As SerializeRun::begin_function(const SerializeShape& shape, std::size_t size, bool is_noexcept) {
  using enum SerializeShape::Direction;
  const bool ends_at_first_call = shape.direction() == other || reach_ == Reach::first_call;
  functions_.push_back({.shape = &shape, .end = bytes_archived_ + size, .ends_at_first_call = ends_at_first_call});
  if (origin_ == Origin::real) return As::save;
  if (ends_at_first_call && (is_noexcept || !may_throw_)) {
    hide_rest();
    return As::not_at_all;
  }
  may_throw_ = may_throw_ && !is_noexcept;
  return shape.direction() == loading_after_calls ? As::save : As::load;
}

bool SerializeRun::add_field(const void* address, std::size_t size) {
  const bool is_member = add_member(address, size);
  needs_input_ = needs_input_ || !is_member;
  return is_member;
}

void SerializeRun::add_unstored(const void* address, std::size_t size) { add_member(address, size); }

bool SerializeRun::add_member(const void* address, std::size_t size) {
  const std::size_t offset = reinterpret_cast<std::uintptr_t>(address) - address_;
  if (offset >= size_) {
    lose_track();
    return false;
  }
  members_.emplace(offset, size);
  bytes_archived_ += size;
  return true;
}

SerializeRun::Next SerializeRun::end_call(const void* tag) {
  if (functions_.empty()) return Next::more;
  Function& function = functions_.back();
  function.made.insert(tag);
  if (origin_ == Origin::real || !may_throw_) return Next::more;
  if (needs_input_) hide_rest();
  if (is_over_) return Next::end_value;
  if (bytes_archived_ == size_) return Next::end_value;
  if (function.shape->may_call_after(function.made, function.end - std::min(function.end, bytes_archived_))) {
    if (!function.ends_at_first_call) return Next::more;
    hide_rest();
    return Next::end_value;
  }
  if (function.shape->has_call_with_single_field()) value_->set_open();  // it may be repeated with a local variable
  return Next::end_function;
}

// A call that was left out may have the other members.
void SerializeRun::end_function() {
  if (!functions_.back().shape->has_only(functions_.back().made)) lose_track();
  functions_.pop_back();
}

void SerializeRun::hide_rest() {
  value_->set_incomplete();
  is_over_ = true;
  lose_track();
}

bool SerializeRun::has_skipped_member(Layout layout) const {
  layout.has_vtables = layout.has_vtables || has_vtables_;
  return knows_members_ && layout.has_member_outside(members_);
}

}  // namespace keel::detail
