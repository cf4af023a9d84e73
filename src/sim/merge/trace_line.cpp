#include "sim/merge/trace_line.hpp"

#include <algorithm>
#include <cmath>

#include "core/base/json.hpp"
#include "core/base/text.hpp"

namespace keel::sim {
namespace {

// Consumes JSON tokens from the front of a line. After an error `ok` is false, and all other results are meaningless.
class JsonScanner {
 public:
  explicit JsonScanner(std::string_view json) : rest_(json) {}

  [[nodiscard]] bool ok() const { return ok_; }
  bool is_at_end() { return skip_blanks().empty(); }
  bool takes(char wanted) {
    if (!skip_blanks().starts_with(wanted)) return false;
    rest_.remove_prefix(1);
    return true;
  }
  void expect(char wanted) { ok_ = ok_ && takes(wanted); }

  std::string text() {
    expect('"');
    std::string text;
    for (char next = take(); ok_ && next != '"'; next = take()) {
      if (next == '\\') {
        add_utf8(text, escaped());
      } else {
        text += next;
      }
    }
    return text;
  }

  // Returns nullopt for null, arrays and objects, which traces do not use.
  std::optional<TraceLine::Value> value() {
    if (skip_blanks().starts_with('"')) return text();
    if (rest_.starts_with('{') || rest_.starts_with('[')) return skip_nested(), std::nullopt;
    const std::string_view word = rest_.substr(0, rest_.find_first_of(",} \t\r"));
    rest_.remove_prefix(word.size());
    if (word == "true" || word == "false") return word == "true";
    if (const auto number = parse_exactly<std::int64_t>(word)) return *number;
    if (const auto number = parse_exactly<std::uint64_t>(word)) return *number;
    if (const auto number = parse_exactly<double>(word); number && std::isfinite(*number)) return *number;
    ok_ = ok_ && word == "null";
    return std::nullopt;
  }

 private:
  std::string_view skip_blanks() {
    rest_.remove_prefix(std::min(rest_.find_first_not_of(" \t\r"), rest_.size()));
    return rest_;
  }
  char take() {
    ok_ = ok_ && !rest_.empty();
    return ok_ ? std::exchange(rest_, rest_.substr(1)).front() : '\0';
  }
  std::uint32_t four_digits() {
    const std::string digits{take(), take(), take(), take()};
    const auto code = parse_exactly<std::uint32_t>(digits, 16);
    ok_ = ok_ && code;
    return code.value_or(0);
  }
  // Decodes the escape sequence after a backslash into a code point.
  std::uint32_t escaped() {
    const char letter = take();
    if (letter != 'u') {
      const std::size_t at = std::string_view("\"\\/bfnrt").find(letter);
      ok_ = ok_ && at != std::string_view::npos;
      return ok_ ? static_cast<std::uint32_t>("\"\\/\b\f\n\r\t"[at]) : 0;
    }
    const std::uint32_t code = four_digits();
    if (code >> 10 != 0xd800 >> 10 || !rest_.starts_with("\\u")) return code;
    rest_.remove_prefix(2);
    return 0x10000 + ((code & 0x3ff) << 10 | (four_digits() & 0x3ff));  // a surrogate pair
  }
  void skip_nested() {
    std::size_t depth = 0;
    do {
      if (rest_.starts_with('"')) {
        text();
        continue;
      }
      const char next = take();
      if (next == '{' || next == '[') ++depth;
      if (next == '}' || next == ']') --depth;
    } while (ok_ && depth > 0);
  }

  std::string_view rest_;
  bool ok_ = true;
};

}  // namespace

std::optional<TraceLine> TraceLine::parse(std::string_view json) {
  JsonScanner scanner(json);
  TraceLine line;
  scanner.expect('{');
  if (!scanner.takes('}')) {
    do {
      const std::string name = scanner.text();
      scanner.expect(':');
      if (auto value = scanner.value()) line.set(name, std::move(*value));
      if (line.fields_.size() > max_fields) return std::nullopt;
    } while (scanner.ok() && scanner.takes(','));
    scanner.expect('}');
  }
  if (!scanner.ok() || !scanner.is_at_end()) return std::nullopt;
  return line;
}

template <class T>
const T* TraceLine::find(std::string_view name) const {
  const auto field = std::ranges::find(fields_, name, &Field::first);
  return field == fields_.end() ? nullptr : std::get_if<T>(&field->second);
}

std::string_view TraceLine::text(std::string_view name) const {
  const auto* text = find<std::string>(name);
  return text == nullptr ? std::string_view() : *text;
}

std::int64_t TraceLine::number(std::string_view name) const {
  const auto* number = find<std::int64_t>(name);
  return number == nullptr ? 0 : *number;
}

TraceLine& TraceLine::set(std::string_view name, Value value) {
  const auto field = std::ranges::find(fields_, name, &Field::first);
  if (field == fields_.end()) {
    fields_.emplace_back(name, std::move(value));
  } else {
    field->second = std::move(value);
  }
  return *this;
}

std::string TraceLine::json() const {
  JsonObject object;
  for (const Field& field : fields_)
    std::visit([&](const auto& value) { object.add(field.first, value); }, field.second);
  return object.text();
}

}  // namespace keel::sim
