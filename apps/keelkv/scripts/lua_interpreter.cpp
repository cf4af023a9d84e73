// The sandbox is built once, and saved as an image of the heap. Compiling a script turns that image into the script's
// own, and each call starts from a copy of the latter. So nothing survives a call, and a call does the same whether its
// script was compiled just now or long ago.
//
// Scripts can observe the heap's layout, through the order of `pairs` and the point at which memory runs out. Any
// change to the sandbox therefore needs a new machine version.
#include <clocale>
#include <cstring>
#include <mutex>
#include <optional>
#include <tuple>
#include <utility>

#include <fmt/format.h>

#include "core/base/assert.hpp"
#include "keelkv/scripts/interpreter.hpp"
#include "keelkv/scripts/lua_pow.hpp"
#include "keelkv/scripts/lua_replies.hpp"
#include "keelkv/scripts/lua_run.hpp"
#include "keelkv/scripts/lua_simple_script.hpp"
#include "keelkv/scripts/lua_work.hpp"
#include "keelkv/scripts/script_call.hpp"

namespace keelkv {

struct ScriptImage {
  lua::Heap::Image heap;
  std::optional<lua::Bytecode> short_script;  // set if the script begins without Lua
};

namespace lua {
namespace {

static_assert(ScriptTerms::most_heap_bytes <= Heap::capacity);

// Most scripts end before they have allocated this much, and never pay for a collection.
constexpr std::size_t garbage_before_collecting = 256u << 10;

// Makes a run the current one, in the C locale, and drops its Lua state afterwards.
class RunScope {
 public:
  explicit RunScope(Run& run) : locale_(uselocale(c_locale())) { current_run = &run; }
  ~RunScope() {
    std::exchange(current_run, nullptr)->heap.clear();
    uselocale(locale_);
  }
  RunScope(const RunScope&) = delete;
  RunScope& operator=(const RunScope&) = delete;

 private:
  static locale_t c_locale() {
    static const locale_t locale = newlocale(LC_ALL_MASK, "C", nullptr);
    return locale;
  }

  locale_t locale_;
};

// The right to use the heap. A script that takes a break leaves its state there. That is copied only if another script
// needs the heap meanwhile, which takes several nodes in one process, as in the simulator.
class HeapMutex final : public ScriptBreaks::Lender {
 public:
  explicit HeapMutex(Heap& heap) : heap_(heap) {}

  void lock() {
    std::unique_lock lock(mutex_);
    move_paused_script_out();
    std::ignore = lock.release();
  }
  void unlock() { mutex_.unlock(); }

  void lend_during(const std::function<void()>& pause) override {
    std::optional<Heap::Image> moved_out;
    paused_ = &moved_out;
    Run* const run = std::exchange(current_run, nullptr);
    const locale_t locale = uselocale(LC_GLOBAL_LOCALE);
    mutex_.unlock();
    pause();
    mutex_.lock();
    uselocale(locale);
    current_run = run;
    if (moved_out) {
      move_paused_script_out();
      heap_.restore(*moved_out);
    }
    paused_ = nullptr;
  }

 private:
  void move_paused_script_out() {
    if (paused_ == nullptr) return;
    *paused_ = heap_.save();
    paused_ = nullptr;
  }

  Heap& heap_;
  std::mutex mutex_;
  std::optional<Heap::Image>* paused_ = nullptr;  // where to save the state in the heap, if it is a paused script's
};

// Lends the heap during the breaks of a script.
class LendingScope {
 public:
  LendingScope(ScriptBreaks& breaks, HeapMutex& heap) : breaks_(breaks) { breaks_.set_lender(&heap); }
  ~LendingScope() { breaks_.set_lender(nullptr); }
  LendingScope(const LendingScope&) = delete;
  LendingScope& operator=(const LendingScope&) = delete;

 private:
  ScriptBreaks& breaks_;
};

int refuse_missing_global(lua_State* lua) {
  charge(2);
  fail_with(lua, "Script attempted to access nonexistent global variable '%s'",
            lua_isstring(lua, 2) != 0 ? string_at(lua, 2).data() : "?");
}

int refuse_new_global(lua_State* lua) { fail_with(lua, "Attempt to modify a readonly table"); }

// The message handler of a script. An error in a C function is reported at the line that has called it.
int note_error_place(lua_State* lua) {
  lua_Debug frame;
  for (const int level : {1, 2}) {
    if (lua_getstack(lua, level, &frame) == 0) break;
    lua_getinfo(lua, "Sl", &frame);
    if (level == 1 && std::strcmp(frame.what, "C") == 0) continue;
    current_run->error_place = fmt::format("{}:{}", frame.source, frame.currentline);
    break;
  }
  return 1;
}

struct Library {
  const char* name;
  void (*open)(lua_State*);
};

void make_globals(lua_State* lua) {
  open_base(lua);
  for (const auto& [name, open] : {Library{"redis", open_redis}, Library{"string", open_string}}) {
    open(lua);
    lua_setfield(lua, -2, name);
  }
  for (const char* const name : {"_G", "KEYS", "ARGV"}) {  // each call replaces the last two
    lua_pushvalue(lua, -1);
    lua_setfield(lua, -2, name);
  }
  lua_pushliteral(lua, LUA_VERSION);
  lua_setfield(lua, -2, "_VERSION");
  lua_createtable(lua, 0, 2);
  lua_pushcfunction(lua, refuse_missing_global);
  lua_setfield(lua, -2, "__index");
  lua_pushcfunction(lua, refuse_new_global);
  lua_setfield(lua, -2, "__newindex");
  lua_setmetatable(lua, -2);
  lua_replace(lua, LUA_GLOBALSINDEX);
}

// Each call copies its script's image, so that has only the libraries that the script can reach: by name, or through _G.
void add_libraries_for(std::string_view code, lua_State* lua) {
  static constexpr Library libraries[] = {{"bit", open_bit},   {"cjson", open_json},    {"cmsgpack", open_msgpack},
                                          {"math", open_math}, {"struct", open_struct}, {"table", open_table}};
  const bool reaches_all = code.contains("_G");
  for (const auto& [name, open] : libraries) {
    if (!reaches_all && !code.contains(name)) continue;
    lua_pushstring(lua, name);
    open(lua);
    lua_rawset(lua, LUA_GLOBALSINDEX);
  }
}

void set_array(lua_State* lua, const char* name, Args words) {
  lua_createtable(lua, static_cast<int>(words.size()), 0);
  int key = 0;
  for (const std::string_view word : words) {
    push_string(lua, word);
    lua_rawseti(lua, -2, ++key);
  }
  lua_setglobal(lua, name);
}

// The reply for the error on top of the stack.
std::string error_text(lua_State* lua, std::string_view script) {
  constexpr std::size_t longest = 64u << 10;
  const bool is_reply = lua_istable(lua, -1);
  if (is_reply) {
    lua_pushliteral(lua, "err");
    raw_get(lua, -2);
  } else {
    push_description(lua, -1);
  }
  std::string_view message = lua_isstring(lua, -1) != 0 ? string_at(lua, -1).substr(0, longest) : "ERR unknown error";
  message = message.substr(0, message.find('\0'));
  charge(message.size() / bytes_examined_in_a_step);
  std::string text = fmt::format("{}{}", is_reply ? "" : "ERR ", message);
  if (!current_run->error_place.empty()) text += fmt::format(" script: {}, on {}.", script, current_run->error_place);
  return text;
}

class Interpreter {
 public:
  // Images hold addresses in the heap, so a process has only one.
  static Interpreter& get() {
    static Interpreter interpreter;
    return interpreter;
  }

  // The collector is stopped, and must be: it may free the script's name while the parser uses it (CVE-2025-49844).
  std::expected<CompiledScript, std::string> compile(std::string_view code) {
    // Lua would take this for bytecode, which it does not check well enough. The message is that of its parser.
    if (code.starts_with(LUA_SIGNATURE[0])) return std::unexpected("user_script:1: unexpected symbol near 'char(27)'");
    const std::scoped_lock lock(mutex_);
    StepBudget unlimited(std::numeric_limits<std::uint64_t>::max());
    Run run{.budget = unlimited, .heap = heap_};
    const RunScope scope(run);
    const PortablePowScope powers;
    heap_.restore(sandbox_);
    add_libraries_for(code, lua_);
    if (luaL_loadbuffer(lua_, code.data(), code.size(), "@user_script") != 0)
      return std::unexpected(std::string(string_at(lua_, -1).substr(0, 1024)));
    auto image = std::make_shared<ScriptImage>(heap_.save(), copy_bytecode(lua_));
    if (!is_short(*image->short_script)) image->short_script.reset();
    return CompiledScript{std::move(image), heap_.used()};
  }

  // Outside of lua_pcall, only memory and steps can run out, and neither is a Lua error.
  void execute(const ScriptImage& image, ScriptCall& call, const EarlierReplies& earlier, RespWriter& reply) {
    const std::scoped_lock lock(mutex_);
    Run run{.budget = call.budget(), .heap = heap_, .max_heap_bytes = call.max_heap_bytes(), .call = &call};
    run.earlier_replies = {earlier.data(), earlier.size()};
    const RunScope scope(run);
    const LendingScope lending(call.breaks(), mutex_);
    heap_.restore(image.heap);
    charge(heap_.used() / (8 * bytes_copied_in_a_step));
    run.collects_from = heap_.used() + garbage_before_collecting;
    seed_random(call.random_seed());
    set_array(lua_, "KEYS", call.request().keys);
    set_array(lua_, "ARGV", call.request().arguments);
    if (lua_pcall(lua_, 0, 1, -2) != 0) return reply.error(error_text(lua_, call.request().name));
    reply.append(pop_reply(lua_, reply.version()));
  }

 private:
  Interpreter() {
    StepBudget unlimited(std::numeric_limits<std::uint64_t>::max());
    Run run{.budget = unlimited, .heap = heap_};
    const RunScope scope(run);
    lua_ = lua_newstate(allocate, this);
    lua_atpanic(lua_, [](lua_State*) -> int {
      keel::invariant_broken("false", "Lua raises errors only inside a script", __FILE__, __LINE__);
    });
    make_globals(lua_);
    charge_instructions(lua_);
    lua_pushcfunction(lua_, note_error_place);
    lua_gc(lua_, LUA_GCCOLLECT, 0);
    lua_gc(lua_, LUA_GCSTOP, 0);
    sandbox_ = heap_.save();
  }

  [[gnu::flatten]] static void* allocate(void* interpreter, void* old, std::size_t old_size, std::size_t size) {
    Run& run = *current_run;
    void* block = nullptr;
    if (size > 0) {
      block = run.heap.allocate(size, run.max_heap_bytes);
      if (block == nullptr) throw ScriptLimitReached{ScriptLimit::memory};
      charge(3 + size / bytes_copied_in_a_step);  // also pays for collecting the block
      if (old != nullptr) std::memcpy(block, old, std::min(old_size, size));
    }
    if (old != nullptr) run.heap.free(old);
    if (run.heap.used() > run.collects_from) {
      run.collects_from = Heap::capacity;
      lua_gc(static_cast<Interpreter*>(interpreter)->lua_, LUA_GCRESTART, 0);  // only sets a threshold
    }
    return block;
  }

  Heap heap_;
  HeapMutex mutex_{heap_};
  lua_State* lua_ = nullptr;  // in the heap, at the same place in every image
  Heap::Image sandbox_;       // has the message handler on its stack; a script's image has the script above it
};

}  // namespace
}  // namespace lua

bool can_run_scripts() { return true; }

std::expected<CompiledScript, std::string> compile_script(std::string_view code) {
  return lua::Interpreter::get().compile(code);
}

void run_script(const ScriptImage& image, ScriptCall& call, RespWriter& reply) {
  lua::EarlierReplies earlier;
  if (image.short_script && lua::run_simple_script(*image.short_script, call, earlier, reply)) return;
  lua::Interpreter::get().execute(image, call, earlier, reply);
}

}  // namespace keelkv
