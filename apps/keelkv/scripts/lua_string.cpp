// The library string, without `dump`.
#include <algorithm>
#include <cstring>

#include "keelkv/scripts/lua_pattern.hpp"
#include "keelkv/scripts/lua_run.hpp"
#include "keelkv/scripts/lua_work.hpp"

namespace keelkv::lua {

namespace {

int string_made_by_stock(lua_State* lua) {
  call_stock(lua);
  charge_new_string(lua, -1);
  return 1;
}

int string_format(lua_State* lua) {
  constexpr std::size_t most_digits = 512;  // of one number
  const std::size_t values = lua_gettop(lua) - 1;
  string_made_by_stock(lua);
  charge(values * steps_to_format_a_number + 2 * std::min(lua_objlen(lua, -1), values * most_digits));
  return 1;
}

// The stock function counts up to 2^31 even for an empty string.
int string_rep(lua_State* lua) {
  const std::string_view piece = check_string(lua, 1);
  const std::size_t size = piece.size() * std::max(luaL_checkint(lua, 2), 0);
  if (size > current_run->max_heap_bytes) throw ScriptLimitReached{ScriptLimit::memory};
  Text text;
  current_run->text.reserve(current_run->text.size() + size);  // so that the text can be added to itself
  if (size > 0) text.add(piece);
  while (text.size() < size)
    text.add(text.view().substr(0, size - text.size()));
  text.push(lua);
  return 1;
}

bool take_anchor(std::string_view& pattern) {
  const bool is_anchored = pattern.starts_with('^');
  if (is_anchored) pattern.remove_prefix(1);
  return is_anchored;
}

// Where the third argument says that a search begins, from 0.
std::size_t start_of_search(lua_State* lua, std::string_view text) {
  const auto size = static_cast<lua_Integer>(text.size());
  const lua_Integer given = luaL_optinteger(lua, 3, 1);
  return std::clamp<lua_Integer>(given < 0 ? given + size : given - 1, 0, size);
}

int find_plain(lua_State* lua, std::string_view text, std::string_view wanted, std::size_t start) {
  const void* const found = memmem(text.data() + start, text.size() - start, wanted.data(), wanted.size());
  const std::size_t at = found == nullptr ? text.size() : static_cast<const char*>(found) - text.data();
  charge((at - start) / bytes_examined_in_a_step);
  if (found == nullptr) return lua_pushnil(lua), 1;
  lua_pushinteger(lua, at + 1);
  lua_pushinteger(lua, at + wanted.size());
  return 2;
}

template <bool gives_positions>
int string_search(lua_State* lua) {
  const std::string_view text = check_string(lua, 1);
  std::string_view pattern = check_string(lua, 2);
  std::size_t at = start_of_search(lua, text);
  if (gives_positions && (lua_toboolean(lua, 4) != 0 || std::strpbrk(pattern.data(), "^$*+?.([%-") == nullptr))
    return find_plain(lua, text, pattern, at);
  const bool is_anchored = take_anchor(pattern);
  PatternMatcher matcher(lua, text, pattern);
  for (; !matcher.matches_at(at); ++at) {
    if (is_anchored || at == text.size()) return lua_pushnil(lua), 1;
  }
  if (!gives_positions) return matcher.push_captures();
  lua_pushinteger(lua, at + 1);
  lua_pushinteger(lua, matcher.end());
  return 2 + (matcher.has_captures() ? matcher.push_captures() : 0);
}

// The upvalues are the text, the pattern, and where to continue.
int next_match(lua_State* lua) {
  const std::string_view text = string_at(lua, lua_upvalueindex(1));
  const std::string_view pattern = string_at(lua, lua_upvalueindex(2));
  charge(2 + pattern.size() / bytes_copied_in_a_step);
  PatternMatcher matcher(lua, text, pattern);
  for (std::size_t at = lua_tointeger(lua, lua_upvalueindex(3)); at <= text.size(); ++at) {
    if (!matcher.matches_at(at)) continue;
    lua_pushinteger(lua, std::max(matcher.end(), at + 1));
    lua_replace(lua, lua_upvalueindex(3));
    return matcher.push_captures();
  }
  return 0;
}

int string_gmatch(lua_State* lua) {
  luaL_checkstring(lua, 1);
  luaL_checkstring(lua, 2);
  lua_settop(lua, 2);
  lua_pushinteger(lua, 0);
  lua_pushcclosure(lua, next_match, 3);
  return 1;
}

void add_expanded(lua_State* lua, const PatternMatcher& matcher, std::string_view replacement, Text& out) {
  for (std::size_t mark = 0; (mark = replacement.find('%')) != std::string_view::npos;) {
    out.add(replacement.substr(0, mark));
    const char name = mark + 1 < replacement.size() ? replacement[mark + 1] : '\0';
    replacement.remove_prefix(std::min(mark + 2, replacement.size()));
    if (name >= '1' && name <= '9') {
      matcher.push_capture(name - '1');
      out.add(string_at(lua, -1));
      lua_pop(lua, 1);
    } else {
      name == '0' ? out.add(matcher.matched()) : out.add(name);
    }
  }
  out.add(replacement);
}

// The replacement is the third argument.
void add_replacement(lua_State* lua, const PatternMatcher& matcher, Text& out) {
  if (lua_isstring(lua, 3) != 0) return add_expanded(lua, matcher, string_at(lua, 3), out);
  if (lua_isfunction(lua, 3)) {
    lua_pushvalue(lua, 3);
    lua_call(lua, matcher.push_captures(), 1);
  } else {
    matcher.push_capture(0);
    charged_get(lua, 3);
  }
  if (lua_toboolean(lua, -1) != 0 && lua_isstring(lua, -1) == 0)
    fail_with(lua, "invalid replacement value (a %s)", luaL_typename(lua, -1));
  out.add(lua_toboolean(lua, -1) != 0 ? string_at(lua, -1) : matcher.matched());
  lua_pop(lua, 1);
}

int string_gsub(lua_State* lua) {
  const std::string_view text = check_string(lua, 1);
  std::string_view pattern = check_string(lua, 2);
  const int most = luaL_optint(lua, 4, static_cast<int>(text.size() + 1));
  if (lua_isstring(lua, 3) == 0 && !lua_isfunction(lua, 3) && !lua_istable(lua, 3))
    luaL_argerror(lua, 3, "string/function/table expected");
  const bool is_anchored = take_anchor(pattern);
  PatternMatcher matcher(lua, text, pattern);
  Text out;
  int count = 0;
  std::size_t copied = 0;
  for (std::size_t at = 0; count < most && at <= (is_anchored ? 0 : text.size());) {
    if (matcher.matches_at(at)) {
      out.add(text.substr(copied, at - copied));
      add_replacement(lua, matcher, out);
      copied = matcher.end();
      ++count;
    }
    at = std::max(copied, at + 1);
  }
  out.add(text.substr(copied));
  out.push(lua);
  lua_pushinteger(lua, count);
  return 2;
}

constexpr Function string_functions[] = {
    {"byte", nullptr, 1},
    {"char", string_made_by_stock},
    {"find", string_search<true>, 1},
    {"format", string_format},
    {"gfind", string_gmatch, 1},
    {"gmatch", string_gmatch, 1},
    {"gsub", string_gsub, 1},
    {"len", nullptr, 1},
    {"lower", string_made_by_stock},
    {"match", string_search<false>, 1},
    {"rep", string_rep, 1},
    {"reverse", string_made_by_stock},
    {"sub", string_made_by_stock, 1},
    {"upper", string_made_by_stock},
};

}  // namespace

void open_string(lua_State* lua) {
  push_library(lua, string_functions, luaopen_string);
  lua_pushliteral(lua, "");
  lua_createtable(lua, 0, 1);
  lua_pushvalue(lua, -3);
  lua_setfield(lua, -2, "__index");
  lua_setmetatable(lua, -2);  // of all strings
  lua_pop(lua, 1);
}

}  // namespace keelkv::lua
