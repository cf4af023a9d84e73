// A part of keel/typed/cereal.hpp, which says what a SnapshotMap may hold.
#pragma once

#include <cstdint>
#include <expected>
#include <map>
#include <type_traits>
#include <utility>

#include <cereal/cereal.hpp>

#include "keel/typed/cereal_schema.hpp"

namespace keel {

template <class Key, class Value, class Less>
class SnapshotMap;

namespace detail {

// A schema does not tell the two apart.
template <class Key, class Value, class Less>
inline constexpr bool is_instance_of<SnapshotMap<Key, Value, Less>, std::map> = true;

// An archive that is only compiled, and never runs.
class EntryCheck : public cereal::OutputArchive<EntryCheck, cereal::AllowEmptyClassElision> {
 public:
  template <class... Values>
  EntryCheck& operator()(Values&&... values) {  // NOLINT(bugprone-derived-method-shadowing-base-method)
    if constexpr ((is_storable<std::remove_cvref_t<Values>> && ...))
      OutputArchive::operator()(std::forward<Values>(values)...);
    return *this;
  }

  template <class Entry>
  void check(const Entry& entry) {
    (*this)(entry.first, entry.second);
  }

  // Replaces cereal's function.
  template <class Pointer>
  // NOLINTNEXTLINE(readability-identifier-naming,bugprone-derived-method-shadowing-base-method)
  std::uint32_t registerSharedPointer(const Pointer& /*pointer*/) {
    static_assert(std::is_void_v<Pointer>,
                  "a SnapshotMap cannot see changes through a shared_ptr: store the value or its id, or use std::map");
    return 0;
  }
};

template <class T>
  requires(std::is_arithmetic_v<T> || is_instance_of<T, cereal::BinaryData> || is_instance_of<T, cereal::SizeTag>)
void save(EntryCheck& /*archive*/, const T& /*value*/) {}
template <class T>
void save(EntryCheck& archive, const cereal::NameValuePair<T>& named) {
  archive(named.value);
}
template <class T>
void save(EntryCheck& archive, const LaterField<T>& later) {
  archive(*later.field);
}
template <class T, class E>
void save(EntryCheck& archive, const std::expected<T, E>& value) {
  archive(value.error());
  if constexpr (!std::is_void_v<T>) archive(*value);
}

}  // namespace detail
}  // namespace keel
