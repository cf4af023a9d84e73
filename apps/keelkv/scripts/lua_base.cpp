// Lua's basic functions and its table library, as far as scripts may have them. Anything that loads code, reaches the
// system, or shows or changes environments and the collector is left out.
#include <array>
#include <cstdio>

#include "keelkv/data/script_cache.hpp"
#include "keelkv/scripts/lua_run.hpp"
#include "keelkv/scripts/lua_work.hpp"

namespace keelkv::lua {

namespace {

int checked_length(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  return length_of(lua, 1);
}

int base_next(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  lua_settop(lua, 2);
  if (next_pair(lua, 1)) return 2;
  lua_pushnil(lua);
  return 1;
}

int next_element(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  if (lua_type(lua, 2) != LUA_TNUMBER) luaL_typerror(lua, 2, "number");
  const auto key = static_cast<int>(to_integer(lua_tonumber(lua, 2) + 1));
  lua_pushinteger(lua, key);
  raw_get(lua, 1, key);
  return lua_isnil(lua, -1) ? 0 : 2;
}

template <lua_CFunction step>
int base_iterate(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  lua_pushcfunction(lua, step);
  lua_pushvalue(lua, 1);
  step == next_element ? lua_pushinteger(lua, 0) : lua_pushnil(lua);
  return 3;
}

int base_rawget(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  luaL_checkany(lua, 2);
  lua_settop(lua, 2);
  raw_get(lua, 1);
  return 1;
}

int base_rawset(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  luaL_checkany(lua, 2);
  luaL_checkany(lua, 3);
  lua_settop(lua, 3);
  raw_set(lua, 1);
  return 1;
}

// The stock function counts the results in an int, which overflows (CVE-2025-46817).
int base_unpack(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  const std::int64_t first = luaL_optint(lua, 2, 1);
  const std::int64_t last = lua_isnoneornil(lua, 3) ? length_of(lua, 1) : luaL_checkint(lua, 3);
  if (first > last) return 0;
  const auto count = static_cast<int>(std::min<std::int64_t>(last - first + 1, LUAI_MAXCSTACK + 1));
  if (lua_checkstack(lua, count) == 0) fail_with(lua, "too many results to unpack");
  for (std::int64_t key = first; key <= last; ++key)
    raw_get(lua, 1, static_cast<int>(key));
  return count;
}

int base_tostring(lua_State* lua) {
  luaL_checkany(lua, 1);
  if (luaL_callmeta(lua, 1, "__tostring") == 0) push_description(lua, 1);
  return 1;
}

// The message of a failed assertion is copied; that of one that holds is not read.
int base_assert(lua_State* lua) {
  if (lua_toboolean(lua, 1) == 0 && lua_type(lua, 2) == LUA_TSTRING) charge_new_string(lua, 2);
  return call_stock(lua);
}

// To name a variable in an error message, Lua goes through the function's code, which is at most the heap. To find the
// line, it may go through thousands of frames.
void after_caught_error(const Text& unfinished) {
  unfinished.drop();
  charge(256 + std::min(current_run->heap.used(), 4 * ScriptCache::max_source_bytes) / bytes_copied_in_a_step);
}

// As in Redis 7, an error of redis.call is caught as its text.
int base_pcall(lua_State* lua) {
  luaL_checkany(lua, 1);
  const Text unfinished;
  lua_pushboolean(lua, 1);
  lua_insert(lua, 1);
  if (lua_pcall(lua, lua_gettop(lua) - 2, LUA_MULTRET, 0) == 0) return lua_gettop(lua);
  after_caught_error(unfinished);
  lua_pushboolean(lua, 0);
  if (lua_istable(lua, 2)) {
    lua_pushliteral(lua, "err");
    raw_get(lua, 2);
    if (lua_isstring(lua, -1) != 0) return 2;
    lua_pop(lua, 1);
  }
  lua_pushvalue(lua, 2);
  return 2;
}

int base_xpcall(lua_State* lua) {
  const Text unfinished;
  const int results = call_stock(lua);
  if (lua_toboolean(lua, 1) == 0) after_caught_error(unfinished);
  return results;
}

constexpr Function base_functions[] = {
    {"assert", base_assert, Function::all},
    {"error"},
    {"getmetatable", nullptr, Function::all},
    {"ipairs", base_iterate<next_element>},
    {"next", base_next, Function::all},
    {"pairs", base_iterate<base_next>},
    {"pcall", base_pcall, Function::all},
    {"rawequal", nullptr, Function::all},
    {"rawget", base_rawget, Function::all},
    {"rawset", base_rawset, Function::all},
    {"select", nullptr, Function::all << 1},
    {"setmetatable"},
    {"tonumber", nullptr, 0, 12},
    {"tostring", base_tostring, Function::all},
    {"type", nullptr, Function::all},
    {"unpack", base_unpack},
    {"xpcall", base_xpcall},
};

int table_concat(lua_State* lua) {
  const std::string_view separator = lua_isnoneornil(lua, 2) ? "" : check_string(lua, 2);
  luaL_checktype(lua, 1, LUA_TTABLE);
  const std::int64_t first = luaL_optint(lua, 3, 1);
  const std::int64_t last = lua_isnoneornil(lua, 4) ? length_of(lua, 1) : luaL_checkint(lua, 4);
  Text text;
  for (std::int64_t key = first; key <= last; ++key) {
    raw_get(lua, 1, static_cast<int>(key));
    if (lua_isstring(lua, -1) == 0) {
      fail_with(lua, "invalid value (%s) at index %d in table for 'concat'", luaL_typename(lua, -1),
                static_cast<int>(key));
    }
    text.add(string_at(lua, -1));
    if (key < last) text.add(separator);
    lua_pop(lua, 1);
  }
  text.push(lua);
  return 1;
}

// The elements from the position in the second argument on are moved.
void charge_moves(lua_State* lua, std::int64_t length) {
  charge(std::max<std::int64_t>(length - luaL_checkint(lua, 2), 0) / 2);
}

int table_insert(lua_State* lua) {
  const int length = checked_length(lua);
  if (lua_gettop(lua) == 3) {
    if (lua_type(lua, 2) == LUA_TSTRING) charge(lua_objlen(lua, 2) / bytes_examined_in_a_step);
    charge_moves(lua, length);
  }
  return call_inserting(lua, 1, call_stock);
}

int table_remove(lua_State* lua) {
  const int length = checked_length(lua);
  if (!lua_isnoneornil(lua, 2)) charge_moves(lua, length);
  return call_inserting(lua, 1, call_stock);
}

int table_getn(lua_State* lua) {
  lua_pushinteger(lua, checked_length(lua));
  return 1;
}

int table_maxn(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  charge_traversal(lua, 1);
  return call_stock(lua);
}

int sort_by_less(lua_State* lua) {
  charge(3);
  charge_comparison(lua, 1, 2);
  lua_pushboolean(lua, lua_lessthan(lua, 1, 2));
  return 1;
}

// Every function that a script can pass charges for its calls.
int table_sort(lua_State* lua) {
  checked_length(lua);
  if (lua_isnoneornil(lua, 2)) {
    lua_settop(lua, 1);
    lua_pushcfunction(lua, sort_by_less);
  }
  return call_stock(lua);
}

constexpr Function table_functions[] = {
    {"concat", table_concat}, {"getn", table_getn},     {"insert", table_insert, Function::all},
    {"maxn", table_maxn},     {"remove", table_remove}, {"sort", table_sort},
};

}  // namespace

// An object is named by its place in the heap, which is the same on every node.
void push_description(lua_State* lua, int index) {
  switch (lua_type(lua, index)) {
    case LUA_TSTRING: return lua_pushvalue(lua, index);
    case LUA_TNUMBER: return push_string(lua, string_at(lua, index));
    case LUA_TNIL: return push_string(lua, "nil");
    case LUA_TBOOLEAN: return push_string(lua, lua_toboolean(lua, index) != 0 ? "true" : "false");
    case LUA_TLIGHTUSERDATA: return push_string(lua, "userdata: (nil)");  // cjson.null
    default: break;
  }
  const auto place = static_cast<std::uint32_t>(reinterpret_cast<std::uintptr_t>(lua_topointer(lua, index)));
  std::array<char, 32> text;
  std::snprintf(text.data(), text.size(), "%s: 0x%08x", luaL_typename(lua, index), place);
  charge(steps_to_format_a_number);
  push_string(lua, text.data());
}

void open_base(lua_State* lua) { push_library(lua, base_functions, luaopen_base); }

void open_table(lua_State* lua) { push_library(lua, table_functions, luaopen_table); }

}  // namespace keelkv::lua
