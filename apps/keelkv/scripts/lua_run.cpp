#include "keelkv/scripts/lua_run.hpp"

#include <algorithm>
#include <cmath>
#include <cstdarg>
#include <limits>
#include <map>
#include <memory>
#include <new>
#include <utility>
#include <vector>

#include "core/base/assert.hpp"
#include "keelkv/scripts/lua_work.hpp"

namespace keelkv::lua {

namespace {

// Also gives every NaN one sign, which `tostring` and `struct.pack` would show, and which depends on the processor.
void charge_arguments(lua_State* lua, std::uint32_t unread) {
  const int count = lua_gettop(lua);
  std::uint64_t bytes = 0;
  for (int i = 1; i <= count; ++i) {
    const int type = lua_type(lua, i);
    if (type == LUA_TSTRING && (unread >> std::min(i - 1, 31) & 1) == 0) bytes += lua_objlen(lua, i);
    if (type != LUA_TNUMBER || !std::isnan(lua_tonumber(lua, i))) continue;
    lua_pushnumber(lua, std::numeric_limits<double>::quiet_NaN());
    lua_replace(lua, i);
  }
  charge(count / 2 + bytes / bytes_examined_in_a_step);
}

struct BoundFunction {
  Function function;
  lua_CFunction stock;
};

// The stock library is opened in a state of its own, so what scripts must not have is never in theirs. A stock function
// runs in the frame of `call_charged`, and must not need upvalues.
std::vector<BoundFunction> bind_functions(std::span<const Function> functions, lua_CFunction open_stock) {
  const std::unique_ptr<lua_State, void (*)(lua_State*)> stock(luaL_newstate(), lua_close);
  if (stock == nullptr) throw std::bad_alloc();
  lua_newtable(stock.get());
  if (open_stock != nullptr) {
    lua_pushcfunction(stock.get(), open_stock);
    lua_call(stock.get(), 0, 1);
  }
  std::vector<BoundFunction> bound;
  bound.reserve(functions.size());
  for (const Function& function : functions) {
    lua_getfield(stock.get(), -1, function.name);
    bound.push_back({function, lua_tocfunction(stock.get(), -1)});
    lua_pop(stock.get(), 1);
    KEEL_ASSERT(function.own != nullptr || bound.back().stock != nullptr, "Lua has each stock function");
  }
  return bound;
}

const BoundFunction& called_function(lua_State* lua) {
  return *static_cast<const BoundFunction*>(lua_touserdata(lua, lua_upvalueindex(1)));
}

int call_charged(lua_State* lua) {
  const auto& [function, stock] = called_function(lua);
  charge(function.steps);
  charge_arguments(lua, function.unread);
  const int results = function.own != nullptr ? function.own(lua) : stock(lua);
  charge(results / 4);
  return results;
}

}  // namespace

void Text::add(std::string_view bytes) {
  std::string& text = current_run->text;
  if (text.size() + bytes.size() > current_run->max_heap_bytes) throw ScriptLimitReached{ScriptLimit::memory};
  charge(1 + bytes.size() / bytes_copied_in_a_step);
  text.append(bytes);
}

void Text::push(lua_State* lua) const {
  push_string(lua, view());
  drop();
}

void push_string(lua_State* lua, std::string_view text) {
  lua_pushlstring(lua, text.empty() ? "" : text.data(), text.size());
  charge_new_string(lua, -1);
}

std::string_view string_at(lua_State* lua, int index) {
  const bool is_converted = lua_type(lua, index) == LUA_TNUMBER;
  if (is_converted && std::isnan(lua_tonumber(lua, index))) return "nan";
  std::size_t size = 0;
  const char* const text = lua_tolstring(lua, index, &size);
  if (is_converted) {
    charge(steps_to_format_a_number);
    charge_new_string(lua, index);
  }
  return {text, size};
}

std::string_view check_string(lua_State* lua, int argument) {
  if (lua_isstring(lua, argument) == 0) luaL_typerror(lua, argument, "string");
  return string_at(lua, argument);
}

void fail_with(lua_State* lua, const char* format, ...) {
  luaL_where(lua, 1);
  std::va_list values;
  va_start(values, format);
  lua_pushvfstring(lua, format, values);
  va_end(values);
  lua_concat(lua, 2);
  charge_new_string(lua, -1);
  lua_error(lua);
  std::unreachable();
}

std::int64_t to_integer(double number) {
  return number >= -0x1p63 && number < 0x1p63 ? static_cast<std::int64_t>(number)
                                              : std::numeric_limits<std::int64_t>::min();
}

void add_bytes_of(Text& text, std::uint64_t number, std::size_t size, bool is_big_endian) {
  for (std::size_t i = 0; i < size; ++i) {
    const std::size_t place = is_big_endian ? size - 1 - i : i;
    text.add(static_cast<char>(place < sizeof(number) ? number >> (8 * place) : 0));
  }
}

std::uint64_t number_in(std::string_view bytes, bool is_big_endian) {
  std::uint64_t number = 0;
  for (std::size_t i = 0; i < bytes.size(); ++i)
    number = number << 8 | static_cast<unsigned char>(bytes[is_big_endian ? i : bytes.size() - 1 - i]);
  return number;
}

void push_library(lua_State* lua, std::span<const Function> functions, lua_CFunction open_stock) {
  static std::map<const Function*, std::vector<BoundFunction>> libraries;
  std::vector<BoundFunction>& bound = libraries[functions.data()];
  if (bound.empty()) bound = bind_functions(functions, open_stock);
  lua_createtable(lua, 0, static_cast<int>(bound.size()));
  for (BoundFunction& each : bound) {
    lua_pushlightuserdata(lua, &each);
    lua_pushcclosure(lua, call_charged, 1);
    lua_setfield(lua, -2, each.function.name);
  }
}

int call_stock(lua_State* lua) { return called_function(lua).stock(lua); }

}  // namespace keelkv::lua
