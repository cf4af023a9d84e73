#include "keelkv/scripts/lua_replies.hpp"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <utility>

#include <fmt/format.h>

#include "keelkv/data/numbers.hpp"
#include "keelkv/scripts/lua_run.hpp"
#include "keelkv/scripts/lua_work.hpp"

namespace keelkv::lua {

namespace {

// Replaces the value on top of the stack by {field = value}.
void wrap(lua_State* lua, std::string_view field) {
  lua_createtable(lua, 0, 1);
  push_string(lua, field);
  lua_pushvalue(lua, -3);
  lua_rawset(lua, -3);
  lua_replace(lua, -2);
}

void push_first_reply(lua_State* lua, std::string_view& replies);

void push_aggregate(lua_State* lua, char type, int count, std::string_view& replies) {
  if (lua_checkstack(lua, LUA_MINSTACK) == 0) throw ScriptLimitReached{ScriptLimit::memory};
  lua_createtable(lua, type == '*' ? count : 0, 0);
  for (int i = 1; i <= count; ++i) {
    push_first_reply(lua, replies);
    if (type == '*') {
      lua_rawseti(lua, -2, i);
    } else {
      type == '%' ? push_first_reply(lua, replies) : lua_pushboolean(lua, 1);
      raw_set(lua, -3);
    }
  }
  if (type != '*') wrap(lua, type == '%' ? "map" : "set");
}

// Removes the reply from `replies`. No command that a script can call gives a verbatim string.
void push_first_reply(lua_State* lua, std::string_view& replies) {
  charge(6);  // also pays for finding and formatting the element
  const char type = replies.front();
  const std::string_view line = replies.substr(1, replies.find('\r') - 1);
  replies.remove_prefix(line.size() + 3);
  if (type == '+' || type == '-') return push_wrapped(lua, type == '+' ? "ok" : "err", line);
  if (type == '_') return lua_pushnil(lua);
  if (type == ',') {
    lua_pushnumber(lua, parse_double(line).value_or(0));
    return wrap(lua, "double");
  }
  std::int64_t number = 0;
  std::from_chars(line.begin(), line.end(), number);
  if (type == ':') return lua_pushnumber(lua, static_cast<double>(number));
  if (number < 0) return lua_pushboolean(lua, 0);
  if (type == '*' || type == '%' || type == '~') return push_aggregate(lua, type, static_cast<int>(number), replies);
  push_string(lua, replies.substr(0, number));
  replies.remove_prefix(number + 2);
}

class ReplyMaker {
 public:
  ReplyMaker(lua_State* lua, RespVersion version) : lua_(lua), writer_(out_, version) {}

  // Pops the value.
  void add_value(int depth) {
    count(bytes_around_a_value);
    charge(2);
    switch (lua_type(lua_, -1)) {
      case LUA_TSTRING: writer_.bulk(counted_string()); break;
      case LUA_TNUMBER: writer_.integer(to_integer(lua_tonumber(lua_, -1))); break;
      case LUA_TBOOLEAN: add_boolean(lua_toboolean(lua_, -1) != 0); break;
      case LUA_TTABLE: add_table(depth + 1); break;
      default: writer_.null();
    }
    lua_pop(lua_, 1);
  }
  [[nodiscard]] std::string take() { return std::move(out_); }

 private:
  static constexpr std::size_t bytes_around_a_value = 16;

  [[nodiscard]] bool has_resp3() const { return writer_.version() == RespVersion::resp3; }

  void count(std::size_t bytes) {
    counted_ += bytes;
    if (counted_ > max_script_reply_bytes) throw ScriptLimitReached{ScriptLimit::reply};
  }

  std::string_view counted_string() {
    const std::string_view text = string_at(lua_, -1);
    count(text.size());
    charge(text.size() / bytes_copied_in_a_step);
    return text;
  }

  // The string on top of the stack as one line.
  std::string counted_line() {
    const std::string_view text = counted_string();
    charge(text.size() / bytes_examined_in_a_step);
    std::string line(text.substr(0, text.find('\0')));
    std::ranges::replace_if(line, [](char c) { return c == '\r' || c == '\n'; }, ' ');
    return line;
  }

  void add_boolean(bool value) {
    if (current_run->version == RespVersion::resp2) return value ? writer_.integer(1) : writer_.null();
    has_resp3() ? writer_.append(value ? "#t\r\n" : "#f\r\n") : writer_.integer(value ? 1 : 0);
  }

  // Pushes a field of the table on top of the stack, if it has this type.
  bool push_field(std::string_view name, int type) {
    push_string(lua_, name);
    raw_get(lua_, -2);
    if (lua_type(lua_, -1) == type) return true;
    lua_pop(lua_, 1);
    return false;
  }

  void add_table(int depth) {
    if (depth > max_script_nesting || lua_checkstack(lua_, 6) == 0) throw ScriptLimitReached{ScriptLimit::reply};
    const int top = lua_gettop(lua_);
    if (!has_hash_part(lua_, -1) || !add_typed(depth)) add_array(depth);
    lua_settop(lua_, top);
  }

  // False if the table on top of the stack has no field that names a type of reply.
  bool add_typed(int depth) {
    if (push_field("err", LUA_TSTRING)) return writer_.error(counted_line()), true;
    if (push_field("ok", LUA_TSTRING)) return writer_.status(counted_line()), true;
    if (push_field("double", LUA_TNUMBER)) return add_double(lua_tonumber(lua_, -1)), true;
    if (push_field("big_number", LUA_TSTRING)) {
      const std::string digits = counted_line();
      return has_resp3() ? writer_.append(fmt::format("({}\r\n", digits)) : writer_.bulk(digits), true;
    }
    if (push_field("verbatim_string", LUA_TTABLE)) {
      if (add_verbatim()) return true;
      lua_pop(lua_, 1);
    }
    if (push_field("map", LUA_TTABLE)) return add_keys(true, depth), true;
    return push_field("set", LUA_TTABLE) && (add_keys(false, depth), true);
  }

  void add_double(double number) {
    charge(steps_to_format_a_number);
    if (!std::isnan(number)) return writer_.number(number);
    has_resp3() ? writer_.append(",nan\r\n") : writer_.bulk("nan");
  }

  bool add_verbatim() {
    if (!push_field("format", LUA_TSTRING)) return false;
    std::string format = counted_line();
    format.resize(3, ' ');
    lua_pop(lua_, 1);
    if (!push_field("string", LUA_TSTRING)) return false;
    const std::string_view text = counted_string();
    has_resp3() ? writer_.append(fmt::format("={}\r\n{}:{}\r\n", text.size() + 4, format, text)) : writer_.bulk(text);
    return true;
  }

  void add_keys(bool with_values, int depth) {
    std::size_t size = 0;
    for (lua_pushnil(lua_); next_pair(lua_, -2); lua_pop(lua_, 1))
      ++size;
    with_values ? writer_.map(size) : writer_.set(size);
    for (lua_pushnil(lua_); next_pair(lua_, -2);) {
      lua_pushvalue(lua_, -2);
      add_value(depth);
      with_values ? add_value(depth) : lua_pop(lua_, 1);
    }
  }

  // The array ends before the first nil.
  void add_array(int depth) {
    int size = 0;
    for (raw_get(lua_, -1, 1); !lua_isnil(lua_, -1); raw_get(lua_, -1, ++size + 1))
      lua_pop(lua_, 1);
    lua_pop(lua_, 1);
    writer_.array(size);
    for (int key = 1; key <= size; ++key) {
      lua_rawgeti(lua_, -1, key);
      add_value(depth);
    }
  }

  lua_State* lua_;
  std::string out_;
  RespWriter writer_;
  std::size_t counted_ = 0;
};

}  // namespace

void push_reply(lua_State* lua, std::string_view reply) { push_first_reply(lua, reply); }

void push_wrapped(lua_State* lua, std::string_view field, std::string_view text) {
  push_string(lua, text);
  wrap(lua, field);
}

// The collector is stopped, because it could remove elements of a weak table after they were counted.
std::string pop_reply(lua_State* lua, RespVersion version) {
  current_run->collects_from = Heap::capacity;
  lua_gc(lua, LUA_GCSTOP, 0);
  ReplyMaker maker(lua, version);
  maker.add_value(0);
  return maker.take();
}

}  // namespace keelkv::lua
