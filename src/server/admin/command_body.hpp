#pragma once

#include <cstdint>
#include <initializer_list>
#include <map>
#include <string>
#include <string_view>

#include "keel/base/error.hpp"
#include "keel/base/ids.hpp"
#include "keel/base/time.hpp"

namespace keel {

// The body of a command to the admin port: a JSON object whose values are texts, booleans and whole numbers, such as
// {"id": 4, "address": "10.0.0.4:7101"}. All errors are `invalid` and say what was expected.
//
// A field that is absent or invalid reads as 0, empty or false. Read all fields, and then check `status`.
class CommandBody {
 public:
  // An empty text is an object without fields. A field that is not in `known` is an error, not ignored: it may be a
  // misspelled one.
  CommandBody(std::string_view text, std::initializer_list<std::string_view> known) : status_(parse(text, known)) {}

  // The first error so far.
  [[nodiscard]] const Result<void>& status() const { return status_; }
  void refuse(std::string why) {
    if (status_) status_ = fail(ErrorCode::invalid, std::move(why));
  }

  [[nodiscard]] bool has(std::string_view name) const { return fields_.contains(name); }
  // Refuses the body if the field is absent. Returns `name`, so that calls can be nested.
  std::string_view required(std::string_view name);
  // A number or a flag may be in quotes, as shell scripts write them.
  [[nodiscard]] NodeId node(std::string_view name);
  [[nodiscard]] std::uint64_t number(std::string_view name);
  [[nodiscard]] std::string text(std::string_view name);
  [[nodiscard]] bool flag(std::string_view name);
  // The field "timeout_ms", but a day at most, because a connection is occupied meanwhile.
  [[nodiscard]] Duration timeout(Duration usual);

 private:
  // A number or a boolean is kept as it would be written in quotes.
  struct Field {
    std::string written;
    bool is_text = false;
  };

  Result<void> parse(std::string_view text, std::initializer_list<std::string_view> known);
  template <class T, class Read>
  T read_field(std::string_view name, std::string_view expected, Read read);

  std::map<std::string, Field, std::less<>> fields_;
  Result<void> status_;
};

}  // namespace keel
