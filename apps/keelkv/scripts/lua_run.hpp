#pragma once

#include <cstddef>
#include <cstdint>
#include <lua.hpp>
#include <span>
#include <string>
#include <string_view>

#include <boost/container/small_vector.hpp>

#include "keelkv/resp/command_bytes.hpp"
#include "keelkv/resp/resp_writer.hpp"
#include "keelkv/scripts/lua_heap.hpp"
#include "keelkv/scripts/script_limits.hpp"

// What the functions that scripts can call have in common.
//
// A Lua error is a longjmp, which runs no destructors. So a function that may raise one keeps no object with a
// destructor on the stack, and has its buffers in `Run`. A failed allocation is not a Lua error but ScriptLimitReached.

namespace keelkv {
class ScriptCall;
}

namespace keelkv::lua {

struct JsonSettings {
  int converts_sparse = 0;
  int sparse_ratio = 2;
  int sparse_safe = 10;
  int encode_depth = max_script_nesting;
  int decode_depth = max_script_nesting;
  int precision = 14;
};

// What must be done once the current instruction has been executed. See lua_work.cpp.
struct AfterInstruction {
  enum class Kind : std::uint8_t { nothing, charge_string, charge_rehash, set_number };
  Kind kind = Kind::nothing;
  unsigned target = 0;  // a register
  const void* table = nullptr;
  const void* nodes = nullptr;
  double number = 0;
};

// All that a script can change outside the Lua state and the store. Each script starts with a new one.
struct Run {
  StepBudget& budget;
  Heap& heap;
  std::size_t max_heap_bytes = ScriptTerms().max_heap_bytes;
  ScriptCall* call = nullptr;                         // null while a script is compiled
  std::span<const std::string> earlier_replies = {};  // of the next commands: see lua_simple_script.hpp

  std::size_t collects_from = Heap::capacity;  // the garbage collector starts when the heap is larger
  AfterInstruction after = {};
  std::uint64_t longest_chain = 0;  // in any table, as far as lookups have seen

  RespVersion version = RespVersion::resp2;  // redis.setresp
  std::uint64_t random = 0;
  JsonSettings json = {};

  std::string text = {};                                               // see Text
  boost::container::small_vector<std::string_view, 8> arguments = {};  // of the command that is being called
  std::string error_place = {};                                        // of the error that has ended the script
};

// There is one heap, so there is one run at a time. Only the interpreter sets this.
inline Run* current_run = nullptr;

inline void charge(std::uint64_t steps) { current_run->budget.charge(steps); }

// A string that is being built. Texts nest: one that was begun later must be pushed first, or dropped by an error.
class Text {
 public:
  void add(std::string_view bytes);
  void add(char byte) { add({&byte, 1}); }
  [[nodiscard]] std::size_t size() const { return current_run->text.size() - begin_; }
  // Valid until more is added to any text.
  [[nodiscard]] std::string_view view() const { return std::string_view(current_run->text).substr(begin_); }
  // Ends the text.
  void drop() const { current_run->text.resize(begin_); }
  // Ends the text, and pushes it on Lua's stack.
  void push(lua_State* lua) const;

 private:
  std::size_t begin_ = current_run->text.size();
};

void push_string(lua_State* lua, std::string_view text);
// The value must be a string, or a number, which is converted in place. Valid while the value is on the stack.
[[nodiscard]] std::string_view string_at(lua_State* lua, int index);
// Like `string_at` for an argument, which may have any type.
[[nodiscard]] std::string_view check_string(lua_State* lua, int argument);
// Like luaL_error, and known not to return.
[[noreturn]] void fail_with(lua_State* lua, const char* format, ...);

// Rounds towards zero. Out of range, where processors differ, the result is that of x86-64: the lowest integer.
[[nodiscard]] std::int64_t to_integer(double number);
// Up to 8 bytes; the high bytes of a longer number are zeros.
void add_bytes_of(Text& text, std::uint64_t number, std::size_t size, bool is_big_endian);
[[nodiscard]] std::uint64_t number_in(std::string_view bytes, bool is_big_endian);

// A function that scripts can call. Each call is charged with `steps`, and for the length of its string arguments.
struct Function {
  static constexpr std::uint32_t all = ~std::uint32_t{0};

  const char* name;
  lua_CFunction own = nullptr;  // null: the function of this name in the stock library
  // A bit for each argument whose length costs nothing, or is charged by `own`. The last bit stands for all the rest.
  std::uint32_t unread = 0;
  std::uint32_t steps = 2;
};

// Pushes a table of these functions. `open_stock` is a function such as luaopen_string, or null.
void push_library(lua_State* lua, std::span<const Function> functions, lua_CFunction open_stock = nullptr);
// For Function::own: runs the stock function of the same name with the arguments on the stack.
int call_stock(lua_State* lua);

// Each pushes a library.
void open_base(lua_State* lua);
void open_table(lua_State* lua);
void open_math(lua_State* lua);
void open_bit(lua_State* lua);
void open_string(lua_State* lua);
void open_json(lua_State* lua);
void open_msgpack(lua_State* lua);
void open_struct(lua_State* lua);
void open_redis(lua_State* lua);

// Pushes what `tostring` gives without a metamethod.
void push_description(lua_State* lua, int index);
// The same on every node, unlike std::pow. Charges for its work.
[[nodiscard]] double power(double base, double exponent);
void seed_random(std::uint64_t seed);

}  // namespace keelkv::lua
