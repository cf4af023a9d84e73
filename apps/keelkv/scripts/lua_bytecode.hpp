#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <variant>
#include <vector>

namespace keelkv::lua {

// The instructions of Lua 5.1, as far as keelkv tells them apart.
enum class Operation : std::uint8_t {
  move = 0,
  load_constant = 1,
  load_boolean = 2,
  load_nil = 3,
  get_global = 5,
  get_table = 6,
  set_global = 7,
  set_table = 9,
  get_method = 11,
  add = 12,
  subtract = 13,
  multiply = 14,
  divide = 15,
  remainder = 16,
  power = 17,
  negate = 18,
  logical_not = 19,
  length = 20,
  concatenate = 21,
  jump = 22,
  equal = 23,
  less = 24,
  less_or_equal = 25,
  test = 26,
  test_and_set = 27,
  call = 28,
  tail_call = 29,
  leave = 30,
  begin_for = 32,
  iterate = 33,
  set_list = 34,
  make_closure = 36,
  get_varargs = 37,
};

// An instruction has the operands a, b and c, or a and one that takes the bits of both others.
class Instruction {
 public:
  // As b or c of most instructions, a lower number is a register.
  static constexpr unsigned first_constant = 256;

  explicit Instruction(std::uint32_t bits) : bits_(bits) {}

  [[nodiscard]] Operation operation() const { return static_cast<Operation>(bits_ & 63); }
  [[nodiscard]] unsigned a() const { return bits_ >> 6 & 255; }
  [[nodiscard]] unsigned b() const { return bits_ >> 23; }
  [[nodiscard]] unsigned c() const { return bits_ >> 14 & 511; }
  [[nodiscard]] unsigned wide() const { return bits_ >> 14; }
  [[nodiscard]] int jump_distance() const { return static_cast<int>(wide()) - ((1 << 17) - 1); }

 private:
  std::uint32_t bits_;
};

// A copy of what Lua has compiled a script to, without the functions that the script defines.
struct Bytecode {
  using Constant = std::variant<std::monostate, bool, double, std::string>;

  std::vector<Instruction> instructions;
  std::vector<Constant> constants;
  std::size_t registers = 0;
};

}  // namespace keelkv::lua
