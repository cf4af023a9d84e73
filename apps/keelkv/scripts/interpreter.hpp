#pragma once

#include <cstdint>
#include <expected>
#include <memory>
#include <string>
#include <string_view>

namespace keelkv {

class RespWriter;
class ScriptCall;

// Lua, as the rest of keelkv sees it. The files lua_*.cpp implement this, or no_lua.cpp in a build without Lua. Every
// result depends only on the arguments. Any thread may call these functions; they run one at a time,
// but others may run during a script's break.

// The memory of a Lua state that is about to run a script.
struct ScriptImage;

struct CompiledScript {
  std::shared_ptr<const ScriptImage> image;
  std::uint64_t memory = 0;
};

// `code` is source text without a shebang. The error is Lua's message.
[[nodiscard]] std::expected<CompiledScript, std::string> compile_script(std::string_view code);

// Appends the script's reply, which may be an error. Throws ScriptLimitReached, and has then appended nothing.
void run_script(const ScriptImage& image, ScriptCall& call, RespWriter& reply);

}  // namespace keelkv
