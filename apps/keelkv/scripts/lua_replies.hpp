#pragma once

#include <lua.hpp>
#include <string>
#include <string_view>

#include "keelkv/resp/resp_writer.hpp"

namespace keelkv::lua {

// Conversions between replies and Lua's values, by Redis's rules. Neither raises a Lua error.

// Pushes the value for a reply that a RespWriter has written.
void push_reply(lua_State* lua, std::string_view reply);
// Pushes {field = text}.
void push_wrapped(lua_State* lua, std::string_view field, std::string_view text);

// Pops a value and returns the reply for it. What is charged, and whether a limit is reached, does not depend on
// `version`, which only the client's node knows.
[[nodiscard]] std::string pop_reply(lua_State* lua, RespVersion version);

}  // namespace keelkv::lua
