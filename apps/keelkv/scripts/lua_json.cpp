// cjson, with the results and messages of the Lua CJSON in Redis. Debian's lua-cjson cannot be bounded: it builds its
// text with malloc and without a limit, so that 30 tables that each hold the next one twice take gigabytes.
#include <strings.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <cstdlib>
#include <cstring>
#include <optional>

#include <climits>

#include "keelkv/scripts/lua_run.hpp"
#include "keelkv/scripts/lua_work.hpp"

namespace keelkv::lua {

namespace {

constexpr std::string_view json_escaped = "\"\\/\b\f\n\r\t";
constexpr std::string_view json_escapes = "\"\\/bfnrt";

class JsonEncoder {
 public:
  explicit JsonEncoder(lua_State* lua) : lua_(lua) {}

  // Replaces the value on top of the stack by its text.
  void encode() {
    add_value(0);
    out_.push(lua_);
  }

 private:
  [[noreturn]] void refuse(int index, const char* why) const {
    fail_with(lua_, "Cannot serialise %s: %s", luaL_typename(lua_, index), why);
  }

  // Pops the value.
  void add_value(int depth) {
    switch (lua_type(lua_, -1)) {
      case LUA_TSTRING: add_string(string_at(lua_, -1)); break;
      case LUA_TNUMBER: add_number(-1); break;
      case LUA_TBOOLEAN: out_.add(lua_toboolean(lua_, -1) != 0 ? "true" : "false"); break;
      case LUA_TNIL:
      case LUA_TLIGHTUSERDATA: out_.add("null"); break;
      case LUA_TTABLE: add_table(depth + 1); break;
      default: refuse(-1, "type not supported");
    }
    lua_pop(lua_, 1);
  }

  void add_string(std::string_view text) {
    const auto is_special = [](unsigned char c) { return c < ' ' || c == '"' || c == '\\' || c == '/' || c == 127; };
    charge(text.size() / bytes_examined_in_a_step);
    out_.add('"');
    while (!text.empty()) {
      const std::size_t plain = std::ranges::find_if(text, is_special) - text.begin();
      out_.add(text.substr(0, plain));
      if (plain < text.size()) add_escape(text[plain]);
      text.remove_prefix(std::min(plain + 1, text.size()));
    }
    out_.add('"');
  }

  void add_escape(char byte) {
    constexpr std::string_view digits = "0123456789abcdef";
    const std::size_t known = json_escaped.find(byte);
    const bool is_short = known != std::string_view::npos;
    const std::array text = {
        '\\', is_short ? json_escapes[known] : 'u', '0', '0', digits[byte / 16], digits[byte % 16]};
    out_.add({text.data(), is_short ? 2 : text.size()});
  }

  void add_number(int index) {
    const double number = lua_tonumber(lua_, index);
    if (!std::isfinite(number)) refuse(index, "must not be NaN or Inf");
    std::array<char, 32> text;
    const int precision = current_run->json.precision;
    charge(steps_to_format_a_number);
    out_.add({text.data(), std::to_chars(text.begin(), text.end(), number, std::chars_format::general, precision).ptr});
  }

  void add_table(int depth) {
    if (depth > current_run->json.encode_depth || lua_checkstack(lua_, 4) == 0)
      fail_with(lua_, "Cannot serialise, excessive nesting (%d)", depth);
    const int length = array_length();
    if (length == 0) return add_object(depth);
    for (int i = 0; i < length; ++i) {
      out_.add(i == 0 ? '[' : ',');
      raw_get(lua_, -1, i + 1);
      add_value(depth);
    }
    out_.add(']');
  }

  // 0 if the table is to be an object.
  int array_length() {
    double highest = 0;
    double count = 0;
    for (lua_pushnil(lua_); next_pair(lua_, -2); lua_pop(lua_, 1), ++count) {
      const double key = lua_type(lua_, -2) == LUA_TNUMBER ? lua_tonumber(lua_, -2) : 0;
      if (key < 1 || key != std::floor(key) || key > INT_MAX) return lua_pop(lua_, 2), 0;
      highest = std::max(highest, key);
    }
    const JsonSettings& settings = current_run->json;
    if (settings.sparse_ratio == 0 || highest <= count * settings.sparse_ratio || highest <= settings.sparse_safe)
      return static_cast<int>(highest);
    if (settings.converts_sparse == 0) refuse(-1, "excessively sparse array");
    return 0;
  }

  void add_object(int depth) {
    out_.add('{');
    lua_pushnil(lua_);
    for (bool is_first = true; next_pair(lua_, -2); is_first = false) {
      if (!is_first) out_.add(',');
      if (lua_type(lua_, -2) == LUA_TNUMBER) {
        out_.add('"');
        add_number(-2);
        out_.add('"');
      } else {
        if (lua_type(lua_, -2) != LUA_TSTRING) refuse(-2, "table key must be a number or string");
        add_string(string_at(lua_, -2));
      }
      out_.add(':');
      add_value(depth);
    }
    out_.add('}');
  }

  lua_State* lua_;
  Text out_;
};

class JsonDecoder {
 public:
  // `text` must be followed by a zero byte, as Lua's strings are. A zero byte ends the text.
  JsonDecoder(lua_State* lua, const char* text) : lua_(lua), begin_(text), at_(text) {}

  // Pushes the value.
  void decode() {
    complete_value(next_token(), 0);
    if (const Token last = next_token(); last.sign != '\0') refuse("the end", last);
  }

 private:
  // The value of a string, number, boolean or null has been pushed.
  struct Token {
    char sign;  // the punctuation itself; '"' for a string, 'v' for another value, '?' for an error, 0 at the end
    const char* name;  // for messages
    const char* place;
  };

  [[noreturn]] void refuse(const char* expected, const Token& found) const {
    fail_with(lua_, "Expected %s but found %s at character %d", expected, found.name,
              static_cast<int>(found.place - begin_ + 1));
  }
  [[nodiscard]] Token invalid(const char* why) const { return {'?', why, at_}; }

  bool take(std::string_view word) {
    const bool is_there = std::strncmp(at_, word.data(), word.size()) == 0;
    if (is_there) at_ += word.size();
    return is_there;
  }

  Token next_token() {
    static constexpr std::string_view punctuation = "{}[]:,";
    static constexpr std::array names = {"T_OBJ_BEGIN", "T_OBJ_END", "T_ARR_BEGIN", "T_ARR_END", "T_COLON", "T_COMMA"};
    charge(1);
    at_ += std::strspn(at_, " \t\n\r");
    const char* const place = at_;
    if (*at_ == '\0') return {'\0', "T_END", place};
    if (const auto i = punctuation.find(*at_); i != std::string_view::npos) return {*at_++, names[i], place};
    if (*at_ == '"') return take_string();
    if (take("true") || take("false"))
      return lua_pushboolean(lua_, *place == 't' ? 1 : 0), Token{'v', "T_BOOLEAN", place};
    if (take("null")) return lua_pushlightuserdata(lua_, nullptr), Token{'v', "T_NULL", place};
    const bool is_number = *at_ == '-' || *at_ == '+' || (*at_ >= '0' && *at_ <= '9') ||
                           strncasecmp(at_, "inf", 3) == 0 || strncasecmp(at_, "nan", 3) == 0;
    if (!is_number) return invalid("invalid token");
    char* end = nullptr;
    const double number = std::strtod(at_, &end);
    if (end == at_) return invalid("invalid number");
    at_ = end;
    charge(4);
    lua_pushnumber(lua_, number);
    return {'v', "T_NUMBER", place};
  }

  Token take_string() {
    const char* const place = at_++;
    Text text;
    for (;;) {
      const std::size_t plain = std::strcspn(at_, "\"\\");
      text.add({at_, plain});
      at_ += plain;
      if (*at_ == '"') break;
      if (*at_ == '\0') return invalid("unexpected end of string");
      if (at_[1] == 'u') {
        if (!take_code_point(text)) return invalid("invalid unicode escape code");
        continue;
      }
      const std::size_t known = json_escapes.find(at_[1]);
      if (known == std::string_view::npos) return invalid("invalid escape code");
      text.add(json_escaped[known]);
      at_ += 2;
    }
    ++at_;
    text.push(lua_);
    return {'"', "T_STRING", place};
  }

  // The number in \uXXXX.
  static std::optional<unsigned> code_unit(const char* escape) {
    if (strnlen(escape, 6) < 6 || escape[0] != '\\' || escape[1] != 'u') return std::nullopt;
    unsigned unit = 0;
    return std::from_chars(escape + 2, escape + 6, unit, 16).ptr == escape + 6 ? std::optional(unit) : std::nullopt;
  }

  // Adds one escape, or a surrogate pair, as UTF-8.
  bool take_code_point(Text& text) {
    const auto first = code_unit(at_);
    if (!first || *first >> 10 == 0xdc00 >> 10) return false;
    unsigned point = *first;
    if (*first >> 10 == 0xd800 >> 10) {
      const auto second = code_unit(at_ + 6);
      if (!second || *second >> 10 != 0xdc00 >> 10) return false;
      point = 0x10000 + ((*first & 0x3ff) << 10 | (*second & 0x3ff));
    }
    at_ += point < 0x10000 ? 6 : 12;
    const int following = point < 0x80 ? 0 : point < 0x800 ? 1 : point < 0x10000 ? 2 : 3;
    text.add(static_cast<char>(following == 0 ? point : 0xff80u >> following | point >> (6 * following)));
    for (int i = following - 1; i >= 0; --i)
      text.add(static_cast<char>(0x80 | (point >> (6 * i) & 0x3f)));
    return true;
  }

  void complete_value(const Token& first, int depth) {
    if (first.sign == '"' || first.sign == 'v') return;
    if (first.sign != '{' && first.sign != '[') refuse("value", first);
    if (++depth > current_run->json.decode_depth || lua_checkstack(lua_, 6) == 0) {
      fail_with(lua_, "Found too many nested data structures (%d) at character %d", depth,
                static_cast<int>(at_ - begin_));
    }
    lua_newtable(lua_);
    const bool is_object = first.sign == '{';
    const char closing = is_object ? '}' : ']';
    Token token = next_token();
    if (token.sign == closing) return;
    for (int count = 1;; ++count, token = next_token()) {
      is_object ? complete_member(token, depth) : complete_element(token, count, depth);
      token = next_token();
      if (token.sign == closing) return;
      if (token.sign != ',') refuse(is_object ? "comma or object end" : "comma or array end", token);
    }
  }

  void complete_member(const Token& key, int depth) {
    if (key.sign != '"') refuse("object key string", key);
    if (const Token colon = next_token(); colon.sign != ':') refuse("colon", colon);
    complete_value(next_token(), depth);
    raw_set(lua_, -3);
  }

  void complete_element(const Token& first, int position, int depth) {
    complete_value(first, depth);
    lua_rawseti(lua_, -2, position);
  }

  lua_State* lua_;
  const char* begin_;
  const char* at_;
};

int json_encode(lua_State* lua) {
  if (lua_gettop(lua) != 1) luaL_argerror(lua, 1, "expected 1 argument");
  JsonEncoder(lua).encode();
  return 1;
}

int json_decode(lua_State* lua) {
  if (lua_gettop(lua) != 1) luaL_argerror(lua, 1, "expected 1 argument");
  const std::string_view text = check_string(lua, 1);
  if (text.size() >= 2 && (text[0] == '\0' || text[1] == '\0'))
    fail_with(lua, "JSON parser does not support UTF-16 or UTF-32");
  JsonDecoder(lua, text.data()).decode();
  return 1;
}

// Takes a setting from an argument, unless that is nil, and pushes the setting.
void exchange_setting(lua_State* lua, int argument, int& setting, int lowest, int highest) {
  if (!lua_isnil(lua, argument)) {
    const lua_Integer given = luaL_checkinteger(lua, argument);
    if (given < lowest || given > highest)
      luaL_argerror(lua, 1, lua_pushfstring(lua, "expected integer between %d and %d", lowest, highest));
    setting = static_cast<int>(given);
  }
  lua_pushinteger(lua, setting);
}

template <int JsonSettings::* setting, int highest>
int json_setting(lua_State* lua) {
  lua_settop(lua, 1);
  exchange_setting(lua, 1, current_run->json.*setting, 1, highest);
  return 1;
}

int json_encode_sparse_array(lua_State* lua) {
  JsonSettings& settings = current_run->json;
  lua_settop(lua, 3);
  if (!lua_isnil(lua, 1)) settings.converts_sparse = lua_toboolean(lua, 1);
  lua_pushboolean(lua, settings.converts_sparse);
  exchange_setting(lua, 2, settings.sparse_ratio, 0, INT_MAX);
  exchange_setting(lua, 3, settings.sparse_safe, 0, INT_MAX);
  return 3;
}

constexpr Function json_functions[] = {
    {"decode", json_decode},
    {"decode_max_depth", json_setting<&JsonSettings::decode_depth, max_script_nesting>},
    {"encode", json_encode},
    {"encode_max_depth", json_setting<&JsonSettings::encode_depth, max_script_nesting>},
    {"encode_number_precision", json_setting<&JsonSettings::precision, 14>},
    {"encode_sparse_array", json_encode_sparse_array},
};

}  // namespace

void open_json(lua_State* lua) {
  push_library(lua, json_functions);
  lua_pushlightuserdata(lua, nullptr);
  lua_setfield(lua, -2, "null");
}

}  // namespace keelkv::lua
