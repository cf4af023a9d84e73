// Decides how much of a user's `serialize` runs to find a schema. Only Keel's own headers use what is declared here.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "keel/typed/layout.hpp"
#include "keel/typed/schema.hpp"

namespace keel::detail {

// What the compiler has found in a `serialize` function. It cannot count calls that have the same types of arguments.
class SerializeShape {
 public:
  // Where the function names `is_loading` or `is_saving`.
  enum class Direction : unsigned char {
    unused,
    loading_after_calls,  // only `is_loading`, and only after its calls of the archive
    other,
  };
  // By tag_of_call.
  using Calls = std::set<const void*>;

  // These two are called in the order of the source.
  void add_call(const void* tag, std::size_t fields, std::size_t bytes) {
    bytes_of_calls_.emplace(tag, bytes);
    has_single_field_ = has_single_field_ || fields == 1;
    largest_call_ = std::max(largest_call_, bytes);
    if (direction_ != Direction::unused) direction_ = Direction::other;
  }
  void add_question(bool is_about_loading) {
    const bool is_first = direction_ == Direction::unused;
    direction_ = is_first && is_about_loading ? Direction::loading_after_calls : Direction::other;
  }

  [[nodiscard]] Direction direction() const { return direction_; }
  [[nodiscard]] std::size_t different_calls() const { return bytes_of_calls_.size(); }
  [[nodiscard]] std::size_t bytes_of_largest_call() const { return largest_call_; }
  [[nodiscard]] bool has_call_with_single_field() const { return has_single_field_; }
  // Before `main` the shape may still be empty, and then any call may be missing.
  [[nodiscard]] bool has_only(const Calls& made) const {
    return made.size() == bytes_of_calls_.size() &&
           std::ranges::all_of(made, [this](const void* call) { return bytes_of_calls_.contains(call); });
  }
  // Whether a call could be repeated with members in the `unarchived` bytes.
  [[nodiscard]] bool may_repeat(std::size_t unarchived) const {
    return std::ranges::any_of(bytes_of_calls_, [unarchived](const auto& call) { return call.second <= unarchived; });
  }

 private:
  std::map<const void*, std::size_t> bytes_of_calls_;
  std::size_t largest_call_ = 0;
  bool has_single_field_ = false;
  Direction direction_ = Direction::unused;
};

// Whether the program has made a value, or Keel has.
enum class Origin : std::uint8_t { real, made_up };
// How far any function may run on a made-up value.
enum class Reach : std::uint8_t { last_call, first_call };

// The `serialize` of one value, with those of its base classes. A real value is saved. For a made-up one, no code that
// is meant for a loaded value may run, and none that is meant for a saved one, such as the `else` of `is_loading`:
//
//   the function names                                it runs as   until
//   neither is_loading nor is_saving                  a load       no further call of the archive can follow
//   only is_loading, after several different calls    a save       it has made each of these calls once
//   either of them in any other way                   a load       its first call
//
// An exception from the archive then ends it, as for short input. A `noexcept` function cannot be ended, so it runs to
// its end in the first row, and not at all in the others. Fields that stay hidden are not checked.
class SerializeRun {
 public:
  enum class As : std::uint8_t { load, save, not_at_all };
  enum class Next : std::uint8_t { more, end };

  // `value` learns whether fields stay hidden, and must outlive this object.
  SerializeRun(const void* address, std::size_t size, Origin origin, Reach reach, SchemaValue& value);

  // `size` is that of the function's class.
  [[nodiscard]] As begin_function(const SerializeShape& shape, std::size_t size, bool is_noexcept);
  // For cereal's `save` of a standard type, which copes with any value.
  void begin_library_function() { origin_ = Origin::real; }
  // Returns whether the field is a member, and not a local variable or the target of a pointer.
  bool add_field(const void* address, std::size_t size);
  void add_unstored(const void* address, std::size_t size);
  void add_vtable() { has_vtables_ = true; }
  void lose_track() { knows_members_ = false; }
  [[nodiscard]] Next end_call(const void* tag);
  // Whether `end_call` has ended only the innermost function. That of a derived class then continues.
  [[nodiscard]] bool has_ended_function() const { return functions_.back().is_ended; }
  void end_function();

  [[nodiscard]] Origin origin() const { return origin_; }
  // Whether further fields must be ignored, because some before them are unknown.
  [[nodiscard]] bool is_over() const { return is_over_; }
  // False also if that cannot be told, as for a function with conditions or local variables.
  [[nodiscard]] bool has_skipped_member(Layout layout) const;

 private:
  enum class Until : std::uint8_t { no_call_can_follow, each_call, first_call };
  struct Function {
    const SerializeShape* shape;
    std::size_t end;  // `bytes_archived_` once the function has archived all bytes of its class
    Until until;
    SerializeShape::Calls made = {};
    bool is_ended = false;
  };

  bool add_member(const void* address, std::size_t size);
  [[nodiscard]] Until end_of(const SerializeShape& shape) const;
  Next end_value(HiddenFields hidden);

  const void* address_;
  std::size_t size_;
  Origin origin_;
  Reach reach_;
  SchemaValue* value_;
  std::vector<Function> functions_;                  // from the value's own to that of the innermost base class
  std::multimap<std::size_t, std::size_t> members_;  // sizes by offset
  std::size_t bytes_archived_ = 0;
  bool needs_input_ = false;  // a field is no member, such as a local count, on which further calls may depend
  bool may_throw_ = true;
  bool is_over_ = false;
  bool knows_members_ = true;
  bool has_vtables_ = false;
};

}  // namespace keel::detail
