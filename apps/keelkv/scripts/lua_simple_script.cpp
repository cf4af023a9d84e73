#include "keelkv/scripts/lua_simple_script.hpp"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <functional>
#include <optional>
#include <string_view>
#include <variant>

#include "keelkv/data/numbers.hpp"
#include "keelkv/scripts/lua_run.hpp"
#include "keelkv/scripts/script_call.hpp"

namespace keelkv::lua {

namespace {

constexpr std::size_t most_registers = 24;
constexpr std::size_t most_executed = 256;  // instructions
constexpr std::size_t paid_by_start = 64;   // of those; each script pays 100 steps to start
constexpr std::size_t longest_text = 1024;  // that is compared, or is the reply of a command or of the script

// The tables and functions that a simple script can reach.
enum class Builtin : std::uint8_t { keys, arguments, redis, redis_call, redis_pcall, ipairs, next_element };

// The table {ok = text}. Like every table, it equals only itself.
struct StatusReply {
  std::string_view text;
  bool operator==(const StatusReply& other) const { return text.data() == other.text.data(); }
};

using Nil = std::monostate;
using SimpleValue = std::variant<Nil, bool, double, std::string_view, Builtin, StatusReply>;
// Empty where the work must be left to Lua.
using MaybeValue = std::optional<SimpleValue>;

bool is_true(const SimpleValue& value) { return value != SimpleValue() && value != SimpleValue(false); }

bool is_long(const SimpleValue& value) {
  const auto* const text = std::get_if<std::string_view>(&value);
  return text != nullptr && text->size() > longest_text;
}

MaybeValue global_named(const SimpleValue& name) {
  const auto text = std::get<std::string_view>(name);
  if (text == "KEYS") return Builtin::keys;
  if (text == "ARGV") return Builtin::arguments;
  if (text == "redis") return Builtin::redis;
  return text == "ipairs" ? MaybeValue(Builtin::ipairs) : std::nullopt;
}

template <class Operator>
MaybeValue on_numbers(const SimpleValue& left, const SimpleValue& right, Operator apply) {
  if (!std::holds_alternative<double>(left) || !std::holds_alternative<double>(right)) return std::nullopt;
  return apply(std::get<double>(left), std::get<double>(right));
}

MaybeValue value_of_reply(std::string_view reply) {
  if (reply.size() > longest_text) return std::nullopt;
  const std::string_view line = reply.substr(1, reply.find('\r') - 1);
  if (reply.front() == '+') return StatusReply{line};
  std::int64_t number = 0;
  std::from_chars(line.begin(), line.end(), number);
  if (reply.front() == ':') return static_cast<double>(number);
  if (reply.front() != '$') return std::nullopt;
  return number < 0 ? SimpleValue(false) : SimpleValue(reply.substr(line.size() + 3, number));
}

// The functions that return a bool give false where the work must be left to Lua.
class SimpleRun {
 public:
  SimpleRun(const Bytecode& script, ScriptCall& call, EarlierReplies& replies)
      : script_(script), call_(call), replies_(replies), registers_(script.registers) {}

  // The script's first result.
  MaybeValue run() {
    for (std::size_t executed = 0; executed < most_executed; ++executed) {
      if (executed >= paid_by_start) call_.budget().charge(1);
      const Instruction instruction = script_.instructions[next_++];
      if (instruction.operation() == Operation::leave)
        return instruction.b() == 1 ? Nil() : registers_[instruction.a()];
      if (!execute(instruction)) break;
    }
    return std::nullopt;
  }

 private:
  [[nodiscard]] SimpleValue constant(unsigned number) const {
    return std::visit([](const auto& value) { return SimpleValue(value); }, script_.constants[number]);
  }
  [[nodiscard]] SimpleValue operand(unsigned number) const {
    return number < Instruction::first_constant ? registers_[number] : constant(number - Instruction::first_constant);
  }
  [[nodiscard]] std::optional<Args> words_in(const SimpleValue& table) const {
    if (table == SimpleValue(Builtin::keys)) return call_.request().keys;
    return table == SimpleValue(Builtin::arguments) ? std::optional(call_.request().arguments) : std::nullopt;
  }

  bool store(unsigned target, const MaybeValue& value) {
    if (value) registers_[target] = *value;
    return value.has_value();
  }
  // The next instruction is a jump, which is taken only if the comparison has the wanted result.
  bool jump_if(const MaybeValue& result, bool wanted) {
    if (result && is_true(*result) != wanted) ++next_;
    return result.has_value();
  }

  bool execute(Instruction instruction) {
    const unsigned a = instruction.a();
    const unsigned b = instruction.b();
    const unsigned c = instruction.c();
    using enum Operation;
    switch (instruction.operation()) {
      case move: return store(a, registers_[b]);
      case load_constant: return store(a, constant(instruction.wide()));
      case load_boolean: next_ += c; return store(a, b != 0);
      case load_nil: std::fill_n(&registers_[a], b - a + 1, Nil()); return true;
      case get_global: return store(a, global_named(constant(instruction.wide())));
      case get_table: return store(a, field_of(registers_[b], operand(c)));
      case add: return store(a, on_numbers(operand(b), operand(c), std::plus()));
      case subtract: return store(a, on_numbers(operand(b), operand(c), std::minus()));
      case logical_not: return store(a, !is_true(registers_[b]));
      case length: return store(a, words_in(registers_[b]).transform(count_of));
      case jump: next_ += instruction.jump_distance(); return true;
      case equal: return jump_if(are_equal(operand(b), operand(c)), a != 0);
      case less: return jump_if(on_numbers(operand(b), operand(c), std::less()), a != 0);
      case less_or_equal: return jump_if(on_numbers(operand(b), operand(c), std::less_equal()), a != 0);
      case test: return jump_if(registers_[a], c != 0);
      case test_and_set:
        if (is_true(registers_[b]) == (c != 0)) registers_[a] = registers_[b];
        return jump_if(registers_[b], c != 0);
      case call: return call_function(a, b, c);
      case tail_call: return call_function(a, b, 0);
      case iterate: return step_loop(a, c);
      default: return false;
    }
  }

  static SimpleValue count_of(Args words) { return static_cast<double>(words.size()); }

  static MaybeValue are_equal(const SimpleValue& left, const SimpleValue& right) {
    if (left == SimpleValue(Builtin::next_element)) return std::nullopt;  // each call of ipairs makes another
    if (is_long(left) && is_long(right)) return std::nullopt;             // Lua compares only their addresses
    return left == right;
  }

  [[nodiscard]] MaybeValue field_of(const SimpleValue& table, const SimpleValue& key) const {
    if (const auto words = words_in(table)) {
      const double place = std::holds_alternative<double>(key) ? std::get<double>(key) : 0;
      const bool is_there = place >= 1 && place <= static_cast<double>(words->size()) && place == std::trunc(place);
      return is_there ? SimpleValue((*words)[static_cast<std::size_t>(place) - 1]) : Nil();
    }
    if (table != SimpleValue(Builtin::redis) || !std::holds_alternative<std::string_view>(key)) return std::nullopt;
    if (std::get<std::string_view>(key) == "call") return Builtin::redis_call;
    return std::get<std::string_view>(key) == "pcall" ? MaybeValue(Builtin::redis_pcall) : std::nullopt;
  }

  // Both counts are one more than the number of values. 0 stands for all results of the preceding call, or of this one.
  bool call_function(unsigned at, unsigned argument_count, unsigned result_count) {
    const SimpleValue function = registers_[at];
    const auto arguments =
        std::span(registers_.data(), argument_count == 0 ? top_ : at + argument_count).subspan(at + 1);
    if (function == SimpleValue(Builtin::ipairs)) return result_count == 4 && begin_loop(at, arguments);
    if (function != SimpleValue(Builtin::redis_call) && function != SimpleValue(Builtin::redis_pcall)) return false;
    if (!store(at, call_command(arguments))) return false;
    top_ = at + 1;
    if (result_count > 2) std::fill_n(&registers_[top_], result_count - 2, Nil());
    return true;
  }

  MaybeValue call_command(std::span<const SimpleValue> arguments) {
    if (arguments.empty() || replies_.size() == replies_.capacity()) return std::nullopt;
    boost::container::static_vector<std::string_view, most_registers> words;
    boost::container::static_vector<std::string, most_registers> numbers;
    for (const SimpleValue& argument : arguments) {
      const auto* const number = std::get_if<double>(&argument);
      if (const auto* const text = std::get_if<std::string_view>(&argument)) {
        words.push_back(*text);
      } else if (number != nullptr && *number == std::trunc(*number)) {
        words.push_back(numbers.emplace_back(to_text(*number)));
      } else {
        return std::nullopt;
      }
    }
    return value_of_reply(replies_.emplace_back(call_.execute({words.data(), words.size()}, RespVersion::resp2)));
  }

  // A loop has three registers: its function, its table and the last key. Its variables follow.
  bool begin_loop(unsigned at, std::span<const SimpleValue> arguments) {
    if (arguments.empty() || !words_in(arguments[0])) return false;
    registers_[at] = Builtin::next_element;
    registers_[at + 2] = 0.0;
    return true;
  }

  bool step_loop(unsigned at, unsigned variables) {
    if (registers_[at] != SimpleValue(Builtin::next_element) || !words_in(registers_[at + 1]) || variables > 2)
      return false;
    const double* const last = std::get_if<double>(&registers_[at + 2]);
    if (last == nullptr || *last != std::trunc(*last) || std::abs(*last) > most_executed) return false;
    const double place = *last + 1;
    const SimpleValue word = field_of(registers_[at + 1], place).value_or(Nil());
    registers_[at + 2] = registers_[at + 3] = place;
    if (variables == 2) registers_[at + 4] = word;
    return jump_if(word, true);
  }

  const Bytecode& script_;
  ScriptCall& call_;
  EarlierReplies& replies_;
  boost::container::static_vector<SimpleValue, most_registers> registers_;
  std::size_t next_ = 0;  // instruction
  unsigned top_ = 0;      // the register after the result of the last call
};

bool write_result(const SimpleValue& result, RespWriter& reply) {
  if (is_long(result) || std::holds_alternative<Builtin>(result)) return false;
  if (const auto* const text = std::get_if<std::string_view>(&result)) return reply.bulk(*text), true;
  if (const auto* const status = std::get_if<StatusReply>(&result)) return reply.status(status->text), true;
  if (const auto* const number = std::get_if<double>(&result)) return reply.integer(to_integer(*number)), true;
  return is_true(result) ? reply.integer(1) : reply.null(), true;
}

}  // namespace

bool is_short(const Bytecode& script) {
  constexpr std::size_t most_instructions = 128;
  constexpr std::size_t most_constants = 32;
  constexpr std::size_t longest_constant = 64;
  const auto is_too_long = [](const Bytecode::Constant& constant) {
    return std::holds_alternative<std::string>(constant) && std::get<std::string>(constant).size() > longest_constant;
  };
  return script.instructions.size() <= most_instructions && script.registers <= most_registers &&
         script.constants.size() <= most_constants && std::ranges::none_of(script.constants, is_too_long);
}

bool run_simple_script(const Bytecode& script, ScriptCall& call, EarlierReplies& earlier, RespWriter& reply) {
  const MaybeValue result = SimpleRun(script, call, earlier).run();
  return result && write_result(*result, reply);
}

}  // namespace keelkv::lua
