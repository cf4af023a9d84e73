// Writes the schema of a typed machine in C++. Only Keel's own headers use what is declared here.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace keel::detail {

// The fields of a struct that may follow those which Keel has seen. An earlier release may have recorded them.
enum class HiddenFields : std::uint8_t {
  none,
  repeated_locals,   // local variables, with the type of a seen field
  never_recorded,    // fields after a local variable, which no release could see
  repeated_members,  // any with the type of a seen field
  any,
};

// A command, the state, or a value within one. Values have no names in the bytes, so the schema names them by position:
//
//   stock.1[].2      the second field of an element of the first field of the command "stock"
//   stock.v2_1       the first field that version 2 has added
//   note.2|0         the first alternative of a variant
class SchemaValue {
 public:
  // `command` is empty for the state.
  SchemaValue(std::string_view command, std::uint32_t since);

  // Each of these adds a value within this one. `place` is that of the member in the struct, or null.
  SchemaValue& add_field(const void* place, std::uint32_t since);
  SchemaValue& add_element();
  SchemaValue& add_alternative(std::string sign);

  void set_type(std::string type) { type_ = std::move(type); }
  // The C++ name of a struct, for messages.
  void set_title(std::string_view type_name);
  // The struct's `serialize` leaves out a member.
  void set_skips_member() { skips_member_ = true; }
  void hide(HiddenFields hidden) { hidden_ = std::max(hidden_, hidden); }
  // An earlier release may have recorded none of the fields that are added from now on, because it ran code of a base
  // class that refused the default value.
  void mark_unsure() { first_unsure_.insert(parts_.size()); }
  void set_label(std::string_view label);
  // Of a plain struct's fields. Each is the compiler's name of a function whose argument is the member's address.
  void set_member_names(const std::vector<const char*>& functions);
  void set_default(std::string_view bytes);
  // `function` is the compiler's name of a function whose only template argument is the enumerator.
  void add_enumerator(std::string_view function, std::size_t number);

  // The highest version of this value and those within it. An unknown type may have any.
  [[nodiscard]] std::uint32_t newest_version() const;
  // Appends the lines of MachineSchema::describe.
  void write(std::string& text) const { write(text, nullptr, 0); }
  // Appends a line for each slip within this value. `newest` is the version of the TypedApi.
  void write_warnings(std::string& text, std::uint32_t newest) const;
  void write_seen_version(std::string& text, std::uint32_t version, bool sets_timers) const;
  static void write_exception(std::string& text, std::string_view name);

 private:
  SchemaValue& add(const std::string& suffix);
  void write(std::string& text, const SchemaValue* owner, std::size_t rank) const;
  void write_doubts(std::string& text) const;
  [[nodiscard]] std::string shape() const;
  [[nodiscard]] std::map<const SchemaValue*, std::size_t> ranks_of_fields() const;

  std::string name_;
  std::string command_;
  std::uint32_t since_;
  std::string type_ = "*";
  std::string details_;  // further words that must stay
  std::string member_;   // its name in a plain struct
  std::string label_;    // from CEREAL_NVP
  std::string sign_;     // only of an alternative
  std::string enumerators_;
  std::string title_;
  bool skips_member_ = false;
  HiddenFields hidden_ = HiddenFields::none;
  std::set<std::size_t> first_unsure_;  // positions in `parts_`
  const void* place_ = nullptr;
  std::list<SchemaValue> parts_;
  std::map<std::uint32_t, std::size_t> field_counts_;  // by version
};

}  // namespace keel::detail
