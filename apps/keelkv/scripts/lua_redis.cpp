// The library redis.
#include <algorithm>
#include <cmath>
#include <utility>

#include "keelkv/data/numbers.hpp"
#include "keelkv/data/sha1.hpp"
#include "keelkv/scripts/lua_replies.hpp"
#include "keelkv/scripts/lua_run.hpp"
#include "keelkv/scripts/lua_work.hpp"
#include "keelkv/scripts/script_call.hpp"

namespace keelkv::lua {

namespace {

int raise_reply(lua_State* lua, std::string_view error) {
  push_wrapped(lua, "err", error);
  return lua_error(lua);
}

// Reads all arguments as a command into Run::arguments. Returns the error, if any. A number keeps all its digits, of
// which Lua's own conversion would give only 14.
std::string_view read_command(lua_State* lua) {
  const int count = lua_gettop(lua);
  if (count == 0) return "ERR Please specify at least one argument for this redis lib call";
  current_run->arguments.clear();
  for (int i = 1; i <= count; ++i) {
    const int type = lua_type(lua, i);
    if (type == LUA_TNUMBER) {
      const double number = lua_tonumber(lua, i);
      charge(number == std::trunc(number) ? 2 : steps_to_format_a_number);
      push_string(lua, std::isnan(number) ? "nan" : to_text(number));
      lua_replace(lua, i);
    } else if (type != LUA_TSTRING) {
      return "ERR Lua redis lib command arguments must be strings or integers";
    }
    std::size_t size = 0;
    const char* const text = lua_tolstring(lua, i, &size);
    current_run->arguments.emplace_back(text, size);
  }
  return "";
}

Args arguments_read() { return {current_run->arguments.data(), current_run->arguments.size()}; }

// Executes the command that was read, unless that was done before Lua took over.
std::string_view reply_of_command() {
  std::span<const std::string>& earlier = current_run->earlier_replies;
  if (earlier.empty()) return current_run->call->execute(arguments_read(), current_run->version);
  return std::exchange(earlier, earlier.subspan(1)).front();
}

template <bool raises>
int redis_call(lua_State* lua) {
  bool has_failed = true;
  if (const std::string_view error = read_command(lua); !error.empty()) {
    push_wrapped(lua, "err", error);
  } else {
    const std::string_view reply = reply_of_command();
    lua_settop(lua, 0);
    push_reply(lua, reply);
    has_failed = reply.starts_with('-');
  }
  return raises && has_failed ? lua_error(lua) : 1;
}

int redis_acl_check_cmd(lua_State* lua) {
  if (const std::string_view error = read_command(lua); !error.empty()) return raise_reply(lua, error);
  const std::optional<bool> is_allowed = current_run->call->is_allowed(arguments_read());
  if (!is_allowed) return raise_reply(lua, "ERR Invalid command passed to redis.acl_check_cmd()");
  lua_pushboolean(lua, *is_allowed ? 1 : 0);
  return 1;
}

bool has_one_string(lua_State* lua) {
  if (lua_gettop(lua) == 1 && lua_type(lua, 1) == LUA_TSTRING) return true;
  push_wrapped(lua, "err", "ERR wrong number or type of arguments");
  return false;
}

int redis_status_reply(lua_State* lua) {
  if (has_one_string(lua)) push_wrapped(lua, "ok", string_at(lua, 1));
  return 1;
}

// The first of several words is the error's code.
int redis_error_reply(lua_State* lua) {
  if (!has_one_string(lua)) return 1;
  std::string_view message = lua_tostring(lua, 1);
  if (message.starts_with('-')) message.remove_prefix(1);
  const std::size_t blank = message.find(' ');
  Text error;
  error.add(blank == std::string_view::npos ? "ERR " : message.substr(0, blank + 1));
  message.remove_prefix(blank + 1);
  message.remove_prefix(std::min(message.find_first_not_of("\r\n"), message.size()));
  error.add(message.substr(0, message.find_last_not_of("\r\n") + 1));
  push_wrapped(lua, "err", error.view());
  error.drop();
  return 1;
}

int redis_sha1hex(lua_State* lua) {
  if (lua_gettop(lua) != 1) return raise_reply(lua, "ERR wrong number of arguments");
  push_string(lua, sha1_of(lua_isstring(lua, 1) != 0 ? string_at(lua, 1) : "").text());
  return 1;
}

int redis_setresp(lua_State* lua) {
  if (lua_gettop(lua) != 1) return raise_reply(lua, "ERR redis.setresp() requires one argument.");
  const std::int64_t version = to_integer(lua_tonumber(lua, 1));
  if (version != 2 && version != 3) return raise_reply(lua, "ERR RESP version must be 2 or 3.");
  current_run->version = static_cast<RespVersion>(version);
  return 0;
}

int redis_log(lua_State* lua) {
  const int count = lua_gettop(lua);
  if (count < 2) return raise_reply(lua, "ERR redis.log() requires two arguments or more.");
  if (lua_isnumber(lua, 1) == 0) return raise_reply(lua, "ERR First argument must be a number (log level).");
  const std::int64_t level = to_integer(lua_tonumber(lua, 1));
  if (level < 0 || level > 3) return raise_reply(lua, "ERR Invalid debug level.");
  Text line;
  for (int i = 2; i <= count; ++i) {
    if (lua_isstring(lua, i) == 0) continue;
    if (i > 2) line.add(' ');
    line.add(string_at(lua, i));
  }
  current_run->call->log(static_cast<int>(level), line.view());
  line.drop();
  return 0;
}

// Every replica runs the whole script, so a write cannot be kept from any of them.
int redis_set_repl(lua_State* lua) {
  if (lua_gettop(lua) != 1) return raise_reply(lua, "ERR redis.set_repl() requires one argument.");
  if ((to_integer(lua_tonumber(lua, 1)) & ~3) == 0) return 0;
  return raise_reply(lua, "ERR Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.");
}

template <int answer>
int redis_answer(lua_State* lua) {
  lua_pushboolean(lua, answer);
  return 1;
}

constexpr Function redis_functions[] = {
    {"acl_check_cmd", redis_acl_check_cmd},
    {"breakpoint", redis_answer<0>},
    {"call", redis_call<true>, Function::all},
    {"debug", [](lua_State*) { return 0; }},
    {"error_reply", redis_error_reply},
    {"log", redis_log},
    {"pcall", redis_call<false>, Function::all},
    {"replicate_commands", redis_answer<1>},
    {"set_repl", redis_set_repl},
    {"setresp", redis_setresp},
    {"sha1hex", redis_sha1hex, 0, 16},
    {"status_reply", redis_status_reply},
};

constexpr std::pair<const char*, int> redis_constants[] = {
    {"LOG_DEBUG", 0}, {"LOG_VERBOSE", 1}, {"LOG_NOTICE", 2},   {"LOG_WARNING", 3}, {"REPL_NONE", 0},
    {"REPL_AOF", 1},  {"REPL_SLAVE", 2},  {"REPL_REPLICA", 2}, {"REPL_ALL", 3},    {"REDIS_VERSION_NUM", 0x070200},
};
static_assert(redis_version == "7.2.0", "scripts see the version, so a new one needs a new machine version");

}  // namespace

void open_redis(lua_State* lua) {
  push_library(lua, redis_functions);
  for (const auto& [name, value] : redis_constants) {
    lua_pushinteger(lua, value);
    lua_setfield(lua, -2, name);
  }
  push_string(lua, redis_version);
  lua_setfield(lua, -2, "REDIS_VERSION");
}

}  // namespace keelkv::lua
