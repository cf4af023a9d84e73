#pragma once

#include <cstdint>
#include <lua.hpp>

#include "keelkv/scripts/lua_bytecode.hpp"

namespace keelkv::lua {

// Charges the current run for the work that Lua itself does. Indices are positions on the stack.

inline constexpr std::uint64_t steps_to_format_a_number = 24;

// Makes the state charge for every instruction. Its strings must have their metatable.
void charge_instructions(lua_State* lua);
// Of the script on top of the stack.
[[nodiscard]] Bytecode copy_bytecode(lua_State* lua);

// For a string that was just made, even if Lua has found that it already had an equal one.
void charge_new_string(lua_State* lua, int index);
// For `<` between any two values.
void charge_comparison(lua_State* lua, int left, int right);
// For a pass over all of a table.
void charge_traversal(lua_State* lua, int table);

// Like lua_gettable, lua_rawget, lua_rawgeti, lua_rawset, lua_next and lua_objlen.
void charged_get(lua_State* lua, int table);
void raw_get(lua_State* lua, int table);
void raw_get(lua_State* lua, int table, int key);
void raw_set(lua_State* lua, int table);
[[nodiscard]] bool next_pair(lua_State* lua, int table);
[[nodiscard]] int length_of(lua_State* lua, int table);
// False only if all keys of the table are in its array.
[[nodiscard]] bool has_hash_part(lua_State* lua, int table);
// Runs a function that may add a key to the table, which must stay at its index.
int call_inserting(lua_State* lua, int table, lua_CFunction function);

}  // namespace keelkv::lua
