#pragma once

#include <string>

#include <boost/container/static_vector.hpp>

#include "keelkv/resp/resp_writer.hpp"
#include "keelkv/scripts/lua_bytecode.hpp"

namespace keelkv {
class ScriptCall;
}

// Most of the time of a script for a lock would go into preparing a Lua state, and into copying strings to it and back.
// So each short script begins without one. While it only compares and counts, reads KEYS and ARGV, and calls commands
// with single values as replies, its instructions are carried out here, on views of those strings.
//
// At anything else, which includes every error, Lua runs the script from its start. Lua then gets the replies of the
// commands that have already been executed, in place of executing them again. Either way the script has the same result.
namespace keelkv::lua {

// Those of a script's first commands, in RESP 2.
using EarlierReplies = boost::container::static_vector<std::string, 16>;

// Whether the script may begin without Lua. The limits keep the copy much smaller than the script's image.
[[nodiscard]] bool is_short(const Bytecode& script);

// True if the script has ended, and its reply is appended. Otherwise Lua must run it with `earlier`, which must have been
// empty. Throws ScriptLimitReached.
[[nodiscard]] bool run_simple_script(const Bytecode& script, ScriptCall& call, EarlierReplies& earlier,
                                     RespWriter& reply);

}  // namespace keelkv::lua
