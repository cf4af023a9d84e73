// A part of keel/typed/cereal.hpp, which finds the schema of a type by archiving a default value of it.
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

#include "keel/typed/schema.hpp"

namespace keel::detail {

template <class T>
struct LaterField;
template <class T>
std::string encode_default(const LaterField<T>& later);

template <class T, template <class...> class Template>
inline constexpr bool is_instance_of = false;
template <template <class...> class Template, class... Arguments>
inline constexpr bool is_instance_of<Template<Arguments...>, Template> = true;
template <class T>
inline constexpr bool is_std_array = false;
template <class T, std::size_t Size>
inline constexpr bool is_std_array<std::array<T, Size>> = true;

// Its address stands for the type within this process.
template <class T>
inline char tag_of_type = 0;

template <class Variant>
std::string sign_of_alternative(std::size_t index) {
  return std::to_string(reinterpret_cast<std::uintptr_t>(&tag_of_type<Variant>)) + ':' + std::to_string(index);
}

template <auto Enumerator>
const char* function_name_with() {
  return __PRETTY_FUNCTION__;
}

// An archive that writes no bytes. Containers are empty in a default value, so it makes an element of its own for each.
class ArchiveDescriber : public cereal::OutputArchive<ArchiveDescriber, cereal::AllowEmptyClassElision> {
 public:
  ArchiveDescriber() : OutputArchive(this) {}

  template <class T>
  void describe_type([[maybe_unused]] SchemaValue& into) {
    if constexpr (std::is_void_v<T>) {
      into.set_type("void");
    } else if constexpr (std::default_initializable<std::remove_cv_t<T>>) {
      struct Sample {
        std::remove_cv_t<T> value{};
      };
      as_far_as_possible([&] { this->describe(std::make_unique<Sample>()->value, into); });
    }
  }

  // These replace cereal's operators, which a `serialize` function calls.
  // NOLINTBEGIN(bugprone-derived-method-shadowing-base-method)
  template <class... Fields>
  ArchiveDescriber& operator()(const Fields&... fields) {
    (add_field(fields, 1), ...);
    return *this;
  }
  ArchiveDescriber& operator&(const auto& field) { return (*this)(field); }
  ArchiveDescriber& operator<<(const auto& field) { return (*this)(field); }
  // NOLINTEND(bugprone-derived-method-shadowing-base-method)

 private:
  struct Open {
    const void* type;
    std::uintptr_t address;
    std::size_t size;
    SchemaValue* value;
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

  // Loading calls `serialize` on a default value too. But a user's `save` may rely on what `load` or a command has set.
  template <class T>
  static constexpr bool can_archive_default() {
    namespace traits = cereal::traits;
    constexpr bool is_standard = is_instance_of<T, std::chrono::time_point> || is_instance_of<T, std::queue> ||
                                 is_instance_of<T, std::priority_queue>;
    constexpr bool is_split = traits::has_member_save<T, ArchiveDescriber>::value ||
                              traits::has_non_member_save<T, ArchiveDescriber>::value ||
                              traits::has_member_save_minimal<T, ArchiveDescriber>::value ||
                              traits::has_non_member_save_minimal<T, ArchiveDescriber>::value;
    return traits::is_output_serializable<T, ArchiveDescriber>::value && (is_standard || !is_split);
  }

  // Null beyond the limit, and for a base class, whose fields count as those of the derived one.
  template <class T>
  SchemaValue* add_field(const T& field, std::uint32_t version) {
    if (values_ > max_values) return nullptr;
    SchemaValue* added = nullptr;
    if constexpr (is_instance_of<T, cereal::NameValuePair>) {
      added = add_field(field.value, version);
      if (added != nullptr) added->set_label(field.name);
    } else if constexpr (is_instance_of<T, LaterField>) {
      added = add_field(*field.field, std::max(version, field.version));
      if (added != nullptr) as_far_as_possible([&] { added->set_default(detail::encode_default(field)); });
    } else if constexpr (is_instance_of<T, cereal::base_class> || is_instance_of<T, cereal::virtual_base_class>) {
      if constexpr (can_archive_default<std::remove_cvref_t<decltype(*field.base_ptr)>>()) {
        OutputArchive::operator()(*field.base_ptr);
      } else {
        add_field(*field.base_ptr, version);
      }
    } else {
      const void* const place = std::addressof(field);
      const bool is_member = reinterpret_cast<std::uintptr_t>(place) - open_.back().address < open_.back().size;
      added = &open_.back().value->add_field(is_member ? place : nullptr, version);
      describe(field, *added);
    }
    return added;
  }

  template <class T>
  void describe(const T& value, SchemaValue& into) {
    const void* const type = &tag_of_type<T>;
    if (const auto outer = std::ranges::find(open_, type, &Open::type); outer != open_.end())
      return into.set_type("recursion" + std::to_string(open_.end() - outer));
    if (++values_ > max_values) return;
    open_.push_back({type, reinterpret_cast<std::uintptr_t>(std::addressof(value)), sizeof(T), &into});
    as_far_as_possible([&] { this->describe_content(value, into); });
    open_.pop_back();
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
    } else if constexpr (can_archive_default<T>()) {
      into.set_type("struct");
      OutputArchive::operator()(value);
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

  std::vector<Open> open_;  // from the outermost value to the one that is being described
  std::size_t values_ = 0;
};

}  // namespace keel::detail
