#include "keel/typed/serialize_run.hpp"

namespace keel::detail {

SerializeRun::SerializeRun(const void* address, std::size_t size, Origin origin, Reach reach, SchemaValue& value)
    : address_(address), size_(size), origin_(origin), reach_(reach), value_(&value) {}

SerializeRun::Until SerializeRun::end_of(const SerializeShape& shape) const {
  using enum SerializeShape::Direction;
  if (reach_ == Reach::first_call) return Until::first_call;
  if (shape.direction() == unused) return Until::no_call_can_follow;
  return shape.direction() == loading_after_calls && shape.different_calls() > 1 ? Until::each_call : Until::first_call;
}

SerializeRun::As SerializeRun::begin_function(const SerializeShape& shape, std::size_t size, bool is_noexcept) {
  const Until until = end_of(shape);
  functions_.push_back({.shape = &shape, .end = bytes_archived_ + size, .until = until});
  if (origin_ == Origin::real) return As::save;
  // A query's result may be a view of the state, which is never loaded. Its fields are then no members.
  const bool is_view = reach_ == Reach::first_call && shape.bytes_of_largest_call() > size;
  if (is_view || (until != Until::no_call_can_follow && (is_noexcept || !may_throw_))) {
    end_value(HiddenFields::any);
    return As::not_at_all;
  }
  may_throw_ = may_throw_ && !is_noexcept;
  return until == Until::each_call ? As::save : As::load;
}

bool SerializeRun::add_field(const void* address, std::size_t size) {
  const bool is_member = add_member(address, size);
  needs_input_ = needs_input_ || !is_member;
  return is_member;
}

void SerializeRun::add_unstored(const void* address, std::size_t size) { add_member(address, size); }

bool SerializeRun::add_member(const void* address, std::size_t size) {
  const std::size_t offset = reinterpret_cast<std::uintptr_t>(address) - reinterpret_cast<std::uintptr_t>(address_);
  if (offset >= size_) {
    lose_track();
    return false;
  }
  members_.emplace(offset, std::max<std::size_t>(size, 1));  // an empty member has a byte too
  bytes_archived_ += size;
  return true;
}

SerializeRun::Next SerializeRun::end_call(const void* tag) {
  if (functions_.empty()) return Next::more;
  Function& function = functions_.back();
  function.made.insert(tag);
  if (origin_ == Origin::real || !may_throw_) return Next::more;
  if (needs_input_) return end_value(HiddenFields::never_recorded);
  if (is_over_ || bytes_archived_ == size_) return Next::end;
  const SerializeShape& shape = *function.shape;
  if (!shape.has_only(function.made))
    return function.until == Until::first_call ? end_value(HiddenFields::any) : Next::more;
  if (shape.may_repeat(function.end - std::min(function.end, bytes_archived_))) {
    if (function.until == Until::no_call_can_follow) return Next::more;
    return end_value(functions_.size() == 1 ? HiddenFields::repeated_members : HiddenFields::any);
  }
  if (shape.has_call_with_single_field()) value_->hide(HiddenFields::repeated_locals);
  value_->mark_unsure();
  function.is_ended = true;
  return Next::end;
}

// A call that was left out may have the other members.
void SerializeRun::end_function() {
  if (!functions_.back().shape->has_only(functions_.back().made)) lose_track();
  functions_.pop_back();
}

SerializeRun::Next SerializeRun::end_value(HiddenFields hidden) {
  value_->hide(hidden);
  is_over_ = true;
  lose_track();
  return Next::end;
}

bool SerializeRun::has_skipped_member(Layout layout) const {
  if (has_vtables_) layout.object_with_vtables = address_;
  return knows_members_ && layout.has_member_outside(members_);
}

}  // namespace keel::detail
