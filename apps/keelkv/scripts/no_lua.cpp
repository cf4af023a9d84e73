// A build without Lua. Its machine version is below that of scripts, so it is never asked to apply one.
#include "keelkv/commands/script_context.hpp"
#include "keelkv/scripts/interpreter.hpp"

namespace keelkv {

bool can_run_scripts() { return false; }

std::expected<CompiledScript, std::string> compile_script(std::string_view) {
  return std::unexpected("this keelkv was built without Lua");
}

void run_script(const ScriptImage&, ScriptCall&, RespWriter&) {}

}  // namespace keelkv
