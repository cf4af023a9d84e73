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

#include "keel/typed/cereal_shape.hpp"
#include "keel/typed/schema.hpp"

namespace keel::detail {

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

template <class Variant>
std::string sign_of_alternative(std::size_t index) {
  return std::to_string(reinterpret_cast<std::uintptr_t>(&tag_of_type<Variant>)) + ':' + std::to_string(index);
}

template <auto Enumerator>
const char* function_name_with() {
  return __PRETTY_FUNCTION__;
}

// How far a description has come.
struct SchemaWalk {
  // A `serialize` function that runs on a made-up value. A base class has one of its own.
  struct Function {
    const SerializeShape& shape;
    std::size_t end;                              // Open::bytes_archived once it has archived all bytes of its class
    std::map<const void*, bool> calls_made = {};  // whether each has archived just one number or string
  };
  // Ends such a function after its last call of the archive.
  struct FunctionEnds : cereal::Exception {
    FunctionEnds() : Exception("the data ends too early") {}
  };
  // A value whose members are being visited.
  struct Open {
    const void* type;
    std::uintptr_t address;
    std::size_t size;
    SchemaValue* value;
    bool needs_input = false;        // `serialize` has asked for a value that is no member, such as a local count
    std::size_t bytes_archived = 0;  // of its members
    Function* function = nullptr;
  };

  std::vector<Open> open;  // from the outermost value to the one that is being described
  std::size_t values = 0;
};

// A named concept, because GCC 16 finds the same condition false inside the archive's own function.
template <class T, class Archive>
concept HasNoexceptSerialize = requires(T& value, Archive& archive) {
  { value.serialize(archive) } noexcept;
} || requires(T& value, Archive& archive) {
  { serialize(archive, value) } noexcept;
};

// What cereal wants an archive of that direction to derive from.
template <class Archive, bool Loads>
using ArchiveBase = std::conditional_t<Loads, cereal::InputArchive<Archive, cereal::AllowEmptyClassElision>,
                                       cereal::OutputArchive<Archive, cereal::AllowEmptyClassElision>>;

// An archive without bytes. The first state is real, so it is saved. Commands, results, and one element for each
// container are made up, and the user's code may rely on rules that such a value breaks. Their `serialize` begins as
// every load does, and ends with an exception, as for short input, before it could look at what it has "loaded":
//
//   archive(samples);                                      // the last call: the function ends here
//   if (Archive::is_loading::value) last = samples.back();
//
// Keel cannot always tell which call is the last: see `leave_if_done`. If the function then runs to its end, all of its
// code sees default values.
template <bool Loads>
class ArchiveDescriber;
// Describes the first state.
using SavingDescriber = ArchiveDescriber<false>;
// Describes the values that Keel makes up.
using LoadingDescriber = ArchiveDescriber<true>;

template <bool Loads>
class ArchiveDescriber : public ArchiveBase<ArchiveDescriber<Loads>, Loads> {
  using Base = ArchiveBase<ArchiveDescriber, Loads>;

 public:
  explicit ArchiveDescriber(SchemaWalk& walk) : Base(this), walk_(walk) {}

  template <class T>
  void describe_type([[maybe_unused]] SchemaValue& into) {
    if constexpr (!Loads) {
      ArchiveDescriber<!Loads>(walk_).template describe_type<T>(into);
    } else if constexpr (std::is_void_v<T>) {
      into.set_type("void");
    } else if constexpr (std::default_initializable<std::remove_cv_t<T>>) {
      struct Sample {
        std::remove_cv_t<T> value{};
      };
      as_far_as_possible([&] { this->describe(std::make_unique<Sample>()->value, into); });
    }
  }

  template <class T>
  void describe(const T& value, SchemaValue& into) {
    const void* const type = &tag_of_type<T>;
    auto& open = walk_.open;
    if (const auto outer = std::ranges::find(open, type, &SchemaWalk::Open::type); outer != open.end())
      return into.set_type("recursion" + std::to_string(open.end() - outer));
    if (++walk_.values > max_values) return;
    open.push_back({type, reinterpret_cast<std::uintptr_t>(std::addressof(value)), sizeof(T), &into});
    as_far_as_possible([&] { this->describe_content(value, into); });
    open.pop_back();
  }

  // These replace cereal's operators, which a `serialize` function calls.
  // NOLINTBEGIN(bugprone-derived-method-shadowing-base-method)
  template <class... Fields>
  ArchiveDescriber& operator()(const Fields&... fields) {
    [[maybe_unused]] const SchemaValue* last = nullptr;
    ((last = add_field(fields, 1)), ...);
    if constexpr (Loads)
      leave_if_done(tag_of_call<Fields...>, sizeof...(Fields) == 1 && last != nullptr && !last->has_parts());
    return *this;
  }
  ArchiveDescriber& operator&(const auto& field) { return (*this)(field); }
  ArchiveDescriber& operator<<(const auto& field) { return (*this)(field); }
  ArchiveDescriber& operator>>(const auto& field) { return (*this)(field); }
  // NOLINTEND(bugprone-derived-method-shadowing-base-method)

 private:
  friend class ArchiveDescriber<!Loads>;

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

  // Returns if the function should run on after this call. Calls for one number or string are often repeated with
  // other members, whose swap must be noticed, so such a call never counts as the last while another would fit.
  void leave_if_done(const void* call, bool is_plain) {
    const SchemaWalk::Open& open = walk_.open.back();
    SchemaWalk::Function& function = *open.function;
    function.calls_made[call] = is_plain;
    bool has_next = function.shape.calls().empty();  // before `main`, the shape may not be known yet
    bool has_hidden = false;                         // behind code that only a load runs
    bool may_repeat = false;                         // with members that have not been archived
    bool has_one_field = false;
    for (const auto& [tag, each] : function.shape.calls()) {
      const auto made = function.calls_made.find(tag);
      const bool fits = open.bytes_archived + each.bytes <= function.end;
      if (made == function.calls_made.end()) {
        (each.follows_question ? has_hidden : has_next) = true;
      } else if (made->second && fits) {
        has_next = true;
      }
      may_repeat = may_repeat || fits;
      has_one_field = has_one_field || each.fields == 1;
    }
    if (!open.needs_input) {
      if (open.bytes_archived == open.size) throw cereal::Exception("the data ends too early");
      if (has_next || (may_repeat && !function.shape.asks_direction())) return;
    }
    const bool is_base = function.end != open.size;  // the numbers of the derived class's fields depend on it
    if (open.needs_input || has_hidden || (may_repeat && is_base)) {
      open.value->set_incomplete();
      throw cereal::Exception("the data ends too early");
    }
    if (may_repeat || has_one_field) open.value->set_open();  // one field may also be a value that is no member
    throw SchemaWalk::FunctionEnds();
  }

  // A user's `load` usually reads into local variables, and builds the value from those.
  template <class T>
  static constexpr bool has_serialize() {
    namespace traits = cereal::traits;
    constexpr bool is_split = traits::has_member_save<T, SavingDescriber>::value ||
                              traits::has_non_member_save<T, SavingDescriber>::value ||
                              traits::has_member_save_minimal<T, SavingDescriber>::value ||
                              traits::has_non_member_save_minimal<T, SavingDescriber>::value;
    return !is_split && (traits::has_member_serialize<T, ArchiveDescriber>::value ||
                         traits::has_non_member_serialize<T, ArchiveDescriber>::value);
  }

  template <class T>
  void add_fields_of(const T& value) {
    T& fields = const_cast<T&>(value);  // as cereal does, because `serialize` is never const
    if constexpr (!Loads) {
      Base::operator()(fields);
    } else if constexpr (HasNoexceptSerialize<T, ArchiveDescriber>) {  // no exception could end it
      walk_.open.back().value->set_incomplete();
      throw cereal::Exception("the fields are unknown from here on");
    } else {
      load_fields_of(fields);
    }
  }

  template <class T>
  void load_fields_of(T& fields) {
    const SchemaWalk::Open& open = walk_.open.back();
    SchemaWalk::Function function{ShapeProbe<T>::shape(), open.bytes_archived + sizeof(T)};
    SchemaWalk::Function* const derived = std::exchange(walk_.open.back().function, &function);
    try {
      Base::operator()(fields);
    } catch (const SchemaWalk::FunctionEnds&) {  // NOLINT(bugprone-empty-catch)
    }
    walk_.open.back().function = derived;
  }

  // Null beyond the limit, and for a base class, whose fields count as those of the derived one.
  template <class T>
  SchemaValue* add_field(const T& field, std::uint32_t version) {
    if (walk_.values > max_values) return nullptr;
    SchemaValue* added = nullptr;
    if constexpr (is_instance_of<T, cereal::NameValuePair>) {
      added = add_field(field.value, version);
      if (added != nullptr) added->set_label(field.name);
    } else if constexpr (is_instance_of<T, LaterField>) {
      added = add_field(*field.field, std::max(version, field.version));
      if (added != nullptr) as_far_as_possible([&] { added->set_default(detail::encode_default(field)); });
    } else if constexpr (is_instance_of<T, cereal::base_class> || is_instance_of<T, cereal::virtual_base_class>) {
      if constexpr (has_serialize<std::remove_cvref_t<decltype(*field.base_ptr)>>()) {
        add_fields_of(*field.base_ptr);
      } else {
        add_field(*field.base_ptr, version);
      }
    } else {
      const void* const place = std::addressof(field);
      SchemaWalk::Open& owner = walk_.open.back();
      const bool is_member = reinterpret_cast<std::uintptr_t>(place) - owner.address < owner.size;
      owner.needs_input = owner.needs_input || !is_member;
      if (is_member && !std::is_empty_v<T>) owner.bytes_archived += sizeof(T);
      added = &owner.value->add_field(is_member ? place : nullptr, version);
      describe(field, *added);
    }
    return added;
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
      SavingDescriber(walk_).add_fields_of(value);
    } else if constexpr (has_serialize<T>()) {
      into.set_type("struct");
      add_fields_of(value);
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

  SchemaWalk& walk_;
};

}  // namespace keel::detail

CEREAL_SETUP_ARCHIVE_TRAITS(keel::detail::LoadingDescriber, keel::detail::SavingDescriber)
