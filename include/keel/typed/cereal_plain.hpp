// A part of keel/typed/cereal.hpp, which stores types that have no `serialize` function, or says why it cannot.
#pragma once

#include <array>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <ranges>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include <cereal/cereal.hpp>
#if __has_include(<boost/pfr/core.hpp>)  // a program whose types all have `serialize` needs no Boost
#include <boost/pfr/core.hpp>
#endif

#include "keel/base/ids.hpp"
#include "keel/typed/cereal_shape.hpp"
#include "keel/typed/compile_errors.hpp"
#include "keel/typed/layout.hpp"

namespace keel::detail {

class ArchiveWriter;
class ArchiveReader;
class EntryCheck;

template <class T, template <class...> class Template>
inline constexpr bool is_instance_of = false;
template <template <class...> class Template, class... Arguments>
inline constexpr bool is_instance_of<Template<Arguments...>, Template> = true;

// The probe does not see the `serialize` at the end of this file.
template <class T>
concept HasOwnFunctions = cereal::traits::has_member_serialize<T, ArchiveWriter>::value ||
                          cereal::traits::has_member_versioned_serialize<T, ArchiveWriter>::value ||
                          cereal::traits::has_member_save<T, ArchiveWriter>::value ||
                          cereal::traits::has_member_versioned_save<T, ArchiveWriter>::value ||
                          cereal::traits::has_member_save_minimal<T, ArchiveWriter>::value ||
                          cereal::traits::has_member_versioned_save_minimal<T, ArchiveWriter>::value ||
                          cereal::traits::has_member_load<T, ArchiveReader>::value ||
                          cereal::traits::has_non_member_save<T, ArchiveWriter>::value ||
                          cereal::traits::has_non_member_versioned_save<T, ArchiveWriter>::value ||
                          cereal::traits::has_non_member_save_minimal<T, ArchiveWriter>::value ||
                          cereal::traits::has_non_member_versioned_save_minimal<T, ArchiveWriter>::value ||
                          cereal::traits::has_non_member_load<T, ArchiveReader>::value ||
                          cereal::traits::has_non_member_serialize<T, ShapeProbe<T>>::value ||
                          cereal::traits::has_non_member_versioned_serialize<T, ShapeProbe<T>>::value;

template <class T>
concept KeelNumber = is_instance_of<T, Number> || is_instance_of<T, Ordinal>;

// Keel's own structs, such as Error, gain members in later releases, so their bytes would change.
template <class T>
consteval bool is_of_keel() {
  const std::string_view name = name_of_type<T>();
  return name.starts_with("keel::") && !name.substr(6, name.find('<') - 6).contains(':');
}

template <class Derived>
struct AnyBaseOf {
  template <class Base>
    requires(std::is_base_of_v<Base, Derived> && !std::is_same_v<Base, Derived>)
  operator Base() const;  // NOLINT(google-explicit-constructor)
};
template <class Derived>
struct NoConversion {};

// A first member that takes any argument is no base class.
template <class T>
concept HasBase = requires { T{AnyBaseOf<T>()}; } && !requires { T{NoConversion<T>()}; };

#ifdef BOOST_PFR_CORE_HPP
template <class T>
concept Listable = std::is_class_v<T> && std::is_aggregate_v<T> && !std::is_empty_v<T> && !HasBase<T> &&
                   requires { T{}; } && !is_of_keel<T>();
#else
template <class T>
concept Listable = false;
#endif

// It has the bytes and the schema that a `serialize` would give, which lists all members in one call. Listable comes
// last, because its test may not compile for a type that has its own functions.
template <class T>
concept PlainStruct = (KeelNumber<T> || (std::is_class_v<T> && std::is_aggregate_v<T>)) && !HasOwnFunctions<T> &&
                      (KeelNumber<T> || Listable<T>);

// The archives themselves know wrappers such as base_class. A client may have a type that it only loads.
template <class T>
concept KnownToArchives = std::is_empty_v<T> || (name_of_type<T>().starts_with("cereal::")) ||
                          (cereal::traits::detail::count_output_serializers<T, ArchiveWriter>::value > 0) ||
                          (cereal::traits::detail::count_input_serializers<T, ArchiveReader>::value > 0);

template <class T>
concept StandardContainer = (name_of_type<T>().starts_with("std::")) && requires { typename T::value_type; } &&
                            std::is_object_v<typename T::value_type>;

template <class T>
concept PointerOrView = std::is_pointer_v<T> || (std::ranges::borrowed_range<T> && !KnownToArchives<T>);

// Reports a type that no archive could store, where cereal would print pages. The result is a std::bool_constant.
template <class T, class... Within>
auto check_storable() {
  if constexpr (std::is_const_v<T>) {
    const_member<T, Within...>();
    return std::false_type();
  } else if constexpr (PointerOrView<T>) {
    pointer_or_view<T, Within...>();
    return std::false_type();
  } else if constexpr (requires { typename T::hasher; }) {
    unordered_container<T, Within...>();
    return std::false_type();
  } else if constexpr (sizeof...(Within) > 0 && is_instance_of<T, std::pair>) {
    return std::conjunction<decltype(check_storable<std::remove_const_t<typename T::first_type>, Within...>()),
                            decltype(check_storable<typename T::second_type, Within...>())>();
  } else if constexpr (sizeof...(Within) > 0 && StandardContainer<T> && KnownToArchives<T>) {
    return check_storable<typename T::value_type, Within...>();
  } else if constexpr (KnownToArchives<T>) {
    return std::true_type();
  } else {
    missing_serialize<T, Within...>();
    return std::false_type();
  }
}
template <class T, class... Within>
inline constexpr bool is_storable = decltype(check_storable<T, Within...>())::value;

#ifdef BOOST_PFR_CORE_HPP
template <std::size_t Position>
struct AnyMember {
  template <class Member>
  operator Member() const {  // NOLINT(google-explicit-constructor)
    std::unreachable();      // Clang wants a body if the member's type has no linkage
  }
};

inline constexpr std::size_t max_members = 100;  // of Boost.PFR

// Counts each element of a C array as a member. Boost.PFR's own count does not compile for some containers.
template <class T, std::size_t... Positions>
consteval auto positions_of_members() {
  constexpr std::size_t count = sizeof...(Positions);
  if constexpr (count <= max_members && requires { T{AnyMember<Positions>()..., AnyMember<count>()}; }) {
    return positions_of_members<T, Positions..., count>();
  } else {
    return std::index_sequence<Positions...>();
  }
}
template <class T>
using MemberPositions = decltype(positions_of_members<T>());

template <std::size_t Position, class T>
constexpr auto& member_at(T& value) {
  constexpr std::integral_constant<std::size_t, MemberPositions<T>::size()> count;
  if constexpr (requires { boost::pfr::detail::tie_as_tuple(value, count); }) {
    return boost::pfr::detail::sequence_tuple::get<Position>(boost::pfr::detail::tie_as_tuple(value, count));
  } else {
    return boost::pfr::get<Position>(value);
  }
}

// Unlike braces, parentheses take no values for the elements of a C array.
template <class T, std::size_t... Positions>
consteval bool can_list_members(std::index_sequence<Positions...> /*positions*/) {
  constexpr std::size_t count = sizeof...(Positions);
  return count == 1 || (count > 1 && count <= max_members && requires { T(AnyMember<Positions>()...); });
}

template <class T, std::size_t... Positions>
auto check_each_member(std::index_sequence<Positions...> /*positions*/) {
  return std::bool_constant<(
      is_storable<std::remove_reference_t<decltype(member_at<Positions>(std::declval<T&>()))>, T> && ...)>();
}

// Like check_storable.
template <class T>
auto check_members() {
  if constexpr (can_list_members<T>(MemberPositions<T>())) {
    return check_each_member<T>(MemberPositions<T>());
  } else {
    missing_serialize_for_members<T>();
    return std::false_type();
  }
}

template <class T>
union Unconstructed {
  constexpr Unconstructed() : none() {}
  constexpr ~Unconstructed() {}  // NOLINT(modernize-use-equals-default): that one would be deleted

  char none;
  T value;
};
template <class T>
inline constexpr Unconstructed<T> unconstructed;

// The compiler's names of functions that end with those of the members. Boost.PFR has no names before 1.84.
template <Listable T>
std::vector<const char*> member_names() {
  if constexpr (decltype(check_members<T>())::value) {
    return []<std::size_t... Positions>(std::index_sequence<Positions...> /*positions*/) {
      constexpr std::array names = {
          function_name_with<std::addressof(member_at<Positions>(unconstructed<T>.value))>()...};
      return std::vector<const char*>(names.begin(), names.end());
    }(MemberPositions<T>());
  }
  return {};
}

template <Listable T>
void archive_members(auto& archive, T& value) {
  if constexpr (decltype(check_members<T>())::value) {
    [&]<std::size_t... Positions>(std::index_sequence<Positions...> /*positions*/) {
      archive(member_at<Positions>(value)...);
    }(MemberPositions<T>());
  }
}
#endif

template <KeelNumber T>
std::vector<const char*> member_names() {
  return {};
}
// The number is the only member.
template <KeelNumber T>
void archive_members(auto& archive, T& value) {
  static_assert(std::is_standard_layout_v<T> && sizeof(T) == sizeof(std::uint64_t));
  archive(reinterpret_cast<std::uint64_t&>(value));
}

// cereal finds this function through the namespace of the archives.
template <class Archive, class T>
  requires(std::same_as<Archive, ArchiveWriter> || std::same_as<Archive, ArchiveReader> ||
           std::same_as<Archive, EntryCheck>) &&
          PlainStruct<T>
void serialize(Archive& archive, T& value) {
  detail::archive_members(archive, value);
}

}  // namespace keel::detail
