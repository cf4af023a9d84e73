#pragma once

#include <cstdint>
#include <initializer_list>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "keel/base/error.hpp"
#include "keel/base/ids.hpp"
#include "keel/base/time.hpp"

namespace keel {

// The body of a command to the admin port: a JSON object whose values are texts, booleans and whole numbers, such as
// {"id": 4, "address": "10.0.0.4:7101"}. All errors are `invalid` and say what was expected.
class CommandBody {
 public:
  // An empty text is an object without fields. A field that is not in `known` is an error, not ignored: it may be a
  // misspelled one.
  static Result<CommandBody> parse(std::string_view text, std::initializer_list<std::string_view> known);

  [[nodiscard]] bool has(std::string_view name) const { return fields_.contains(name); }
  // `node`, `number` and `text` return nothing if there is no such field. A number or a flag may be in quotes, as shell
  // scripts write them.
  [[nodiscard]] Result<std::optional<NodeId>> node(std::string_view name) const;
  [[nodiscard]] Result<std::optional<std::uint64_t>> number(std::string_view name) const;
  [[nodiscard]] Result<std::optional<std::string>> text(std::string_view name) const;
  // False if there is no such field.
  [[nodiscard]] Result<bool> flag(std::string_view name) const;
  // The field "timeout_ms", but a day at most, because a connection is occupied meanwhile.
  [[nodiscard]] Result<Duration> timeout(Duration usual) const;

 private:
  std::map<std::string, std::variant<std::uint64_t, std::string, bool>, std::less<>> fields_;
};

}  // namespace keel
