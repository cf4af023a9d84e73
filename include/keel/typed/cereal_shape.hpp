// A part of keel/typed/cereal.hpp, which learns what a `serialize` function contains without running it.
#pragma once

#include <cstddef>
#include <type_traits>

#include <cereal/cereal.hpp>

#include "keel/typed/serialize_run.hpp"

namespace keel::detail {

template <class T>
struct LaterField;
template <class T>
struct UnstoredMember;

// Its address stands for the type within this process.
template <class T>
inline char tag_of_type = 0;

template <class... Fields>
inline constexpr const void* tag_of_call = &tag_of_type<void(Fields*...)>;

template <class T>
inline constexpr std::size_t bytes_of_field = std::is_empty_v<T> ? 0 : sizeof(T);
template <class T>
inline constexpr std::size_t bytes_of_field<cereal::NameValuePair<T>> = bytes_of_field<std::remove_cvref_t<T>>;
template <class T>
inline constexpr std::size_t bytes_of_field<cereal::base_class<T>> = bytes_of_field<T>;
template <class T>
inline constexpr std::size_t bytes_of_field<LaterField<T>> = bytes_of_field<T>;
template <class T>
inline constexpr std::size_t bytes_of_field<UnstoredMember<T>> = bytes_of_field<T>;

// An archive that is only compiled, and never runs. Each part of it that the `serialize` of T uses instantiates a
// variable, whose initializer adds to the shape when the program starts. GCC and Clang run these in the order of
// their instantiation.
template <class T>
class ShapeProbe : public cereal::InputArchive<ShapeProbe<T>, cereal::AllowEmptyClassElision> {
  using Base = cereal::InputArchive<ShapeProbe, cereal::AllowEmptyClassElision>;

  static SerializeShape& collected() {
    static auto* const shape = new SerializeShape();  // never destroyed, because a replica may outlive `main`
    return *shape;
  }
  static void compile(ShapeProbe& probe, T& value) { static_cast<Base&>(probe)(value); }

  // NOLINTBEGIN(bugprone-throwing-static-initialization,bugprone-dynamic-static-initializers)
  template <class... Fields>
  static inline const bool has_call =
      (collected().add_call(tag_of_call<Fields...>, sizeof...(Fields), (bytes_of_field<Fields> + ... + 0)), true);
  template <bool Loads>
  static inline const bool has_question = (collected().add_question(Loads), true);
  // NOLINTEND(bugprone-throwing-static-initialization,bugprone-dynamic-static-initializers)

  // Unlike the body of a function, a class is instantiated as soon as it is needed.
  template <class... Fields>
  struct Called {
    using MustExist = std::integral_constant<const bool*, &has_call<Fields...>>;
    using Result = ShapeProbe&;
  };
  template <bool Loads>
  struct Direction : std::bool_constant<Loads> {
    using MustExist = std::integral_constant<const bool*, &has_question<Loads>>;
  };

 public:
  using is_loading = Direction<true>;  // NOLINT(readability-identifier-naming)
  using is_saving = Direction<false>;  // NOLINT(readability-identifier-naming)

  static const SerializeShape& shape() {
    [[maybe_unused]] const auto must_compile = &compile;
    return collected();
  }

  // These replace cereal's operators.
  // NOLINTBEGIN(bugprone-derived-method-shadowing-base-method)
  template <class... Fields>
  Called<Fields...>::Result operator()(const Fields&... /*fields*/) {
    return *this;
  }
  template <class Field>
  Called<Field>::Result operator&(const Field& /*field*/) {
    return *this;
  }
  template <class Field>
  Called<Field>::Result operator<<(const Field& /*field*/) {
    return *this;
  }
  template <class Field>
  Called<Field>::Result operator>>(const Field& /*field*/) {
    return *this;
  }
  // NOLINTEND(bugprone-derived-method-shadowing-base-method)

 private:
  ShapeProbe() : Base(this) {}
};

}  // namespace keel::detail
