// A part of keel/typed/cereal.hpp, which finds the schema of a type by archiving a value of it.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <exception>
#include <expected>
#include <list>
#include <map>
#include <memory>
#include <new>
#include <optional>
#include <queue>
#include <set>
#include <string>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include <cereal/cereal.hpp>

#include "keel/typed/cereal_plain.hpp"
#include "keel/typed/cereal_shape.hpp"
#include "keel/typed/layout.hpp"
#include "keel/typed/schema.hpp"
#include "keel/typed/serialize_run.hpp"

namespace keel::detail {

template <class T>
std::string encode_default(const LaterField<T>& later);

template <class T>
inline constexpr bool is_std_array = false;
template <class T, std::size_t Size>
inline constexpr bool is_std_array<std::array<T, Size>> = true;

template <class Variant>
std::string sign_of_alternative(std::size_t index) {
  return std::to_string(reinterpret_cast<std::uintptr_t>(&tag_of_type<Variant>)) + ':' + std::to_string(index);
}

class Describer;

// An archive without bytes, which passes each call to a Describer.
template <bool Loads>
class DescribingArchive
    : public std::conditional_t<Loads, cereal::InputArchive<DescribingArchive<Loads>, cereal::AllowEmptyClassElision>,
                                cereal::OutputArchive<DescribingArchive<Loads>, cereal::AllowEmptyClassElision>> {
  using Base = std::conditional_t<Loads, cereal::InputArchive<DescribingArchive, cereal::AllowEmptyClassElision>,
                                  cereal::OutputArchive<DescribingArchive, cereal::AllowEmptyClassElision>>;

 public:
  explicit DescribingArchive(Describer& describer) : Base(this), describer_(describer) {}

  // Calls the value's own function.
  template <class T>
  void run(T& value) {
    Base::operator()(value);
  }

  // These replace cereal's operators, which a `serialize` function calls.
  // NOLINTBEGIN(bugprone-derived-method-shadowing-base-method)
  template <class... Fields>
  DescribingArchive& operator()(const Fields&... fields);
  DescribingArchive& operator&(const auto& field) { return (*this)(field); }
  DescribingArchive& operator<<(const auto& field) { return (*this)(field); }
  DescribingArchive& operator>>(const auto& field) { return (*this)(field); }
  // NOLINTEND(bugprone-derived-method-shadowing-base-method)

 private:
  Describer& describer_;
};
using SavingDescriber = DescribingArchive<false>;
using LoadingDescriber = DescribingArchive<true>;

// A named concept, because GCC 16 finds the same condition false inside the archive's own function.
template <class T, class Archive>
concept HasNoexceptSerialize = requires(T& value, Archive& archive) {
  { value.serialize(archive) } noexcept;
} || requires(T& value, Archive& archive) {
  { serialize(archive, value) } noexcept;
};

// Walks through a value and the types within it. The first state is real, so it is saved. Commands, results and one
// element for each container are made up, and may break rules that the user's code relies on. SerializeRun says how
// much of that code runs.
class Describer {
 public:
  explicit Describer(Reach reach) : reach_(reach) {}

  template <class T>
  void describe_type([[maybe_unused]] SchemaValue& into) {
    if constexpr (std::is_void_v<T>) {
      into.set_type("void");
    } else if constexpr (std::default_initializable<std::remove_cv_t<T>>) {
      struct Sample {
        std::remove_cv_t<T> value{};
      };
      as_far_as_possible([&] { this->describe(std::make_unique<Sample>()->value, Origin::made_up, into); });
    }
  }

  template <class T>
  void describe(const T& value, Origin origin, SchemaValue& into) {
    const void* const type = &tag_of_type<T>;
    if (const auto outer = std::ranges::find(open_, type, &Open::type); outer != open_.end())
      return into.set_type("recursion" + std::to_string(open_.end() - outer));
    if (++values_ > max_values) return;
    open_.push_back({type, &into, SerializeRun(std::addressof(value), sizeof(T), origin, reach_, into)});
    as_far_as_possible([&] { this->describe_content(value, into); });
    open_.pop_back();
  }

  template <class... Fields>
  void add_call(const Fields&... fields) {
    (add_field(fields, 1), ...);
    if (run().end_call(tag_of_call<Fields...>) == SerializeRun::Next::end) throw InputEnds();
  }

 private:
  // A value whose members are being visited.
  struct Open {
    const void* type;
    SchemaValue* value;
    SerializeRun run;
  };
  struct InputEnds : cereal::Exception {
    InputEnds() : Exception("the data ends too early") {}
  };

  static constexpr std::size_t max_values = 8192;  // more than a recorded schema can have
  static constexpr std::size_t enumerators_tried = 64;

  // A `serialize` function may refuse the default value. The fields before that still count.
  template <class Step>
  static void as_far_as_possible(Step step) {
    try {
      step();
    } catch (const std::bad_alloc&) {
      throw;
    } catch (const std::exception&) {  // NOLINT(bugprone-empty-catch)
    }
  }

  SerializeRun& run() { return open_.back().run; }

  // A user's `load` usually reads into local variables, and builds the value from those.
  template <class T>
  static constexpr bool has_fields() {
    namespace traits = cereal::traits;
    constexpr bool is_split = traits::has_member_save<T, SavingDescriber>::value ||
                              traits::has_non_member_save<T, SavingDescriber>::value ||
                              traits::has_member_save_minimal<T, SavingDescriber>::value ||
                              traits::has_non_member_save_minimal<T, SavingDescriber>::value;
    return PlainStruct<T> || (!is_split && (traits::has_member_serialize<T, SavingDescriber>::value ||
                                            traits::has_non_member_serialize<T, SavingDescriber>::value));
  }

  template <class T>
  void add_fields_of(const T& value) {
    T& fields = const_cast<T&>(value);  // as cereal does, because `serialize` is never const
    if constexpr (PlainStruct<T>) {
      const auto add_each = [this](const auto&... members) { (this->add_field(members, 1), ...); };
      detail::archive_members(add_each, fields);
    } else {
      if constexpr (std::is_polymorphic_v<T>) run().add_vtable();
      const auto how =
          run().begin_function(ShapeProbe<T>::shape(), sizeof(T), HasNoexceptSerialize<T, SavingDescriber>);
      try {
        if (how == SerializeRun::As::load) LoadingDescriber(*this).run(fields);
        if (how == SerializeRun::As::save) SavingDescriber(*this).run(fields);
      } catch (const std::exception&) {
        if (!run().has_ended_function()) throw;
      }
      run().end_function();
    }
  }

  // Null for what is no field of its own, such as a base class, whose fields count as those of the derived one.
  template <class T>
  SchemaValue* add_field(const T& field, std::uint32_t version) {
    if (values_ > max_values) run().lose_track();
    if (values_ > max_values || run().is_over()) return nullptr;
    SchemaValue* added = nullptr;
    if constexpr (is_instance_of<T, cereal::NameValuePair>) {
      added = add_field(field.value, version);
      if (added != nullptr) added->set_label(field.name);
    } else if constexpr (is_instance_of<T, LaterField>) {
      added = add_field(*field.field, std::max(version, field.version));
      if (added != nullptr) as_far_as_possible([&] { added->set_default(detail::encode_default(field)); });
    } else if constexpr (is_instance_of<T, UnstoredMember>) {
      run().add_unstored(field.member, bytes_of_field<T>);
    } else if constexpr (is_instance_of<T, cereal::base_class> || is_instance_of<T, cereal::virtual_base_class>) {
      if constexpr (is_instance_of<T, cereal::virtual_base_class>) run().add_vtable();
      if constexpr (has_fields<std::remove_cvref_t<decltype(*field.base_ptr)>>()) {
        add_fields_of(*field.base_ptr);
      } else {
        add_field(*field.base_ptr, version);
      }
    } else {
      const void* const place = std::addressof(field);
      const bool is_member = run().add_field(place, bytes_of_field<T>);
      added = &open_.back().value->add_field(is_member ? place : nullptr, version);
      describe(field, run().origin(), *added);
    }
    return added;
  }

  template <class T>
  void describe_struct(const T& value, SchemaValue& into) {
    into.set_type("struct");
    into.set_title(name_of_type<T>());
    try {
      add_fields_of(value);
    } catch (const InputEnds&) {  // NOLINT(bugprone-empty-catch)
    }
    if constexpr (PlainStruct<T>) {
      into.set_member_names(member_names<T>());
    } else if constexpr (!std::is_empty_v<T>) {
      if (run().has_skipped_member(layout_of<T>())) into.set_skips_member();
    }
  }

  template <class T>
  void describe_content([[maybe_unused]] const T& value, [[maybe_unused]] SchemaValue& into) {
    if constexpr (std::is_arithmetic_v<T>) {
      into.set_type(name_of_number<T>());
    } else if constexpr (std::is_enum_v<T>) {
      describe_enum<T>(into, std::make_index_sequence<enumerators_tried>());
    } else if constexpr (is_instance_of<T, std::basic_string>) {
      into.set_type("string");
    } else if constexpr (is_instance_of<T, std::chrono::duration>) {
      into.set_type(name_of_number<typename T::rep>() + " seconds=" + std::to_string(T::period::num) + '/' +
                    std::to_string(T::period::den));
    } else if constexpr (is_instance_of<T, std::vector> || is_instance_of<T, std::deque> ||
                         is_instance_of<T, std::list>) {
      describe_container<typename T::value_type>("list", into);
    } else if constexpr (is_instance_of<T, std::set> || is_instance_of<T, std::multiset>) {
      describe_container<typename T::value_type>("set", into);
    } else if constexpr (is_instance_of<T, std::map> || is_instance_of<T, std::multimap>) {
      describe_pair<typename T::key_type, typename T::mapped_type>("map", into);
    } else if constexpr (is_std_array<T> || std::is_array_v<T>) {
      describe_container<std::remove_cvref_t<decltype(value[0])>>("array" + std::to_string(std::size(value)), into);
    } else if constexpr (is_instance_of<T, std::optional>) {
      describe_container<typename T::value_type>("optional", into);
    } else if constexpr (is_instance_of<T, std::unique_ptr>) {
      describe_container<typename T::element_type>("unique_ptr", into);
    } else if constexpr (is_instance_of<T, std::shared_ptr> || is_instance_of<T, std::weak_ptr>) {
      describe_container<typename T::element_type>("shared_ptr", into);
    } else if constexpr (is_instance_of<T, std::expected>) {
      describe_pair<typename T::value_type, typename T::error_type>("expected", into);
    } else if constexpr (is_instance_of<T, std::variant>) {
      describe_variant<T>(into, std::make_index_sequence<std::variant_size_v<T>>());
    } else if constexpr (is_instance_of<T, std::chrono::time_point> || is_instance_of<T, std::queue> ||
                         is_instance_of<T, std::priority_queue>) {
      into.set_type("struct");
      run().begin_library_function();
      SavingDescriber(*this).run(const_cast<T&>(value));
    } else if constexpr (has_fields<T>()) {
      describe_struct(value, into);
    } else if constexpr (std::is_empty_v<T>) {
      into.set_type("struct");
    }
  }

  // Whether `char` has a sign depends on the platform.
  template <class T>
  static std::string name_of_number() {
    if (sizeof(T) == 1) return std::is_same_v<T, bool> ? "bool" : "byte";
    const std::string integer = std::is_signed_v<T> ? "int" : "uint";
    return (std::is_floating_point_v<T> ? "float" : integer) + std::to_string(8 * sizeof(T));
  }

  // Only an enum with a fixed type may hold numbers beyond its enumerators.
  template <class T, std::size_t... Numbers>
  static void describe_enum(SchemaValue& into, std::index_sequence<Numbers...> /*numbers*/) {
    using Number = std::underlying_type_t<T>;
    into.set_type(name_of_number<Number>());
    if constexpr (requires { T{Number()}; } && !std::is_same_v<Number, bool>)
      (into.add_enumerator(function_name_with<static_cast<T>(Numbers)>(), Numbers), ...);
  }

  template <class Element>
  void describe_container(std::string type, SchemaValue& into) {
    into.set_type(std::move(type));
    describe_type<Element>(into.add_element());
  }

  template <class First, class Second>
  void describe_pair(std::string type, SchemaValue& into) {
    into.set_type(std::move(type));
    describe_type<First>(into.add_field(nullptr, 1));
    describe_type<Second>(into.add_field(nullptr, 1));
  }

  template <class T, std::size_t... Numbers>
  void describe_variant(SchemaValue& into, std::index_sequence<Numbers...> /*numbers*/) {
    into.set_type("variant");
    (describe_type<std::variant_alternative_t<Numbers, T>>(into.add_alternative(sign_of_alternative<T>(Numbers))), ...);
  }

  Reach reach_;
  std::vector<Open> open_;  // from the outermost value to the one that is being described
  std::size_t values_ = 0;
};

template <bool Loads>
template <class... Fields>
DescribingArchive<Loads>& DescribingArchive<Loads>::operator()(const Fields&... fields) {
  describer_.add_call(fields...);
  return *this;
}

}  // namespace keel::detail

CEREAL_SETUP_ARCHIVE_TRAITS(keel::detail::LoadingDescriber, keel::detail::SavingDescriber)
