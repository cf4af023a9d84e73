// Counting instructions does not bound a script. `a < b` and `a .. b` take as long as the strings are, `next` may skip
// a million empty slots, and strings that differ only where Lua does not hash them share one chain. Lua's interface
// shows none of this, so this file, and no other, reads Lua's own structures.
#include "keelkv/scripts/lua_work.hpp"

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstring>
#include <iterator>
#include <limits>
#include <span>
#include <string_view>
#include <utility>

#include <climits>

#include "core/base/assert.hpp"
#include "keelkv/scripts/lua_run.hpp"

namespace keelkv::lua {

namespace {

// The layout of Lua 5.1.5, the last release of 5.1, as far as it is needed here.
static_assert(std::string_view(LUA_RELEASE) == "Lua 5.1.5");
static_assert(sizeof(void*) == 8 && std::endian::native == std::endian::little);

struct Value {
  std::uint64_t bits;
  int type;

  [[nodiscard]] double number() const { return std::bit_cast<double>(bits); }
  template <class T>
  [[nodiscard]] const T& as() const {
    return *std::bit_cast<const T*>(bits);
  }
};
constexpr int dead_key = LUA_TTHREAD + 3;  // the type of a collected key

struct String {
  const String* next;  // in its chain of the table of all strings
  std::uint8_t type, marks, keyword;
  std::uint32_t hash;
  std::size_t size;

  [[nodiscard]] std::string_view text() const { return {reinterpret_cast<const char*>(this + 1), size}; }
};

struct Node {
  Value value;
  Value key;
  const Node* next;
};

struct Table {
  const void* next;
  std::uint8_t type, marks, flags, log_of_nodes;
  const Table* metatable;
  const Value* array;
  const Node* nodes;
  const void* last_free;
  const void* gray;
  int array_size;

  [[nodiscard]] std::uint32_t node_count() const { return 1u << log_of_nodes; }
  [[nodiscard]] std::size_t slots() const { return std::size_t{node_count()} + array_size; }
};

struct Prototype {
  const void* next;
  std::uint8_t type, marks;
  const Value* constants;
  const std::uint32_t* code;
  const Prototype* const* inner;
  const void* debug_information[4];
  int upvalues, constant_count, code_size;
  int other_sizes_and_lines[5];
  const void* gray;
  std::uint8_t named_upvalues, parameters, takes_varargs, registers;
};

struct Closure {
  const void* next;
  std::uint8_t type, marks, is_c, upvalues;
  const void* gray;
  const Table* globals;
  const Prototype* prototype;
};

struct Frame {
  const Value* base;
  const Value* function;
  const Value* top;
};

struct Strings {
  const String* const* chains;
  std::uint32_t count;
  int chain_count;
};

struct State {
  const void* next;
  std::uint8_t type, marks, status;
  Value* top;
  Value* base;
  const Strings* strings;
  const Frame* frame;
  const std::uint32_t* next_instruction;

  [[nodiscard]] const Value& at(int index) const { return index > 0 ? base[index - 1] : top[index]; }
  [[nodiscard]] const Closure& closure() const { return frame->function->as<Closure>(); }
  [[nodiscard]] const Value& operand(unsigned number) const {
    constexpr unsigned first = Instruction::first_constant;
    return number < first ? base[number] : closure().prototype->constants[number - first];
  }
};

const State& state_of(lua_State* lua) { return *reinterpret_cast<const State*>(lua); }
Value number_value(double number) { return {std::bit_cast<std::uint64_t>(number), LUA_TNUMBER}; }

// These are never collected, and are at the same addresses in every image.
struct {
  Value index;
  Value new_index;
  const Table* of_strings;
} metas;

constexpr std::size_t slots_in_a_step = 8;
constexpr std::size_t links_in_a_step = 2;

// From 1; 0 if the key does not belong to the table's array.
std::size_t place_in_array(const Table& table, const Value& key) {
  const double number = key.type == LUA_TNUMBER ? key.number() : 0;
  if (std::isnan(number) || number < 1 || number > table.array_size) return 0;
  const auto place = static_cast<std::size_t>(number);
  return static_cast<double>(place) == number ? place : 0;
}

const Node* chain_of(const Table& table, const Value& key) {
  const std::uint32_t mask = table.node_count() - 1;
  const auto low = static_cast<std::uint32_t>(key.bits);
  switch (key.type) {
    case LUA_TSTRING: return table.nodes + (key.as<String>().hash & mask);
    case LUA_TBOOLEAN: return table.nodes + (low & mask);
    case LUA_TNUMBER:
      return table.nodes + (key.number() == 0 ? 0 : (low + static_cast<std::uint32_t>(key.bits >> 32)) % (mask | 1));
    default: return table.nodes + low % (mask | 1);
  }
}

bool is_same_key(const Value& stored, const Value& key) {
  if (stored.type != key.type) return false;
  if (key.type == LUA_TNUMBER) return stored.number() == key.number();
  if (key.type == LUA_TBOOLEAN) return static_cast<std::uint32_t>(stored.bits ^ key.bits) == 0;
  return stored.bits == key.bits;
}

// Charges for the search. A traversal may continue from a key that has been removed and marked as dead.
const Node* find_node(const Table& table, const Value& key, bool finds_dead = false) {
  if (key.type == LUA_TNIL) return nullptr;
  finds_dead = finds_dead && key.type >= LUA_TSTRING;
  std::uint64_t links = 0;
  const Node* node = chain_of(table, key);
  for (; node != nullptr && !is_same_key(node->key, key); node = node->next, ++links) {
    if (finds_dead && node->key.type == dead_key && node->key.bits == key.bits) break;
  }
  current_run->longest_chain = std::max(current_run->longest_chain, links);
  charge(links / links_in_a_step);
  return node;
}

// Null if the key's value is nil.
const Value* find_value(const Table& table, const Value& key) {
  const Value* value = nullptr;
  if (const std::size_t place = place_in_array(table, key); place > 0) {
    value = &table.array[place - 1];
  } else if (const Node* const node = find_node(table, key)) {
    value = &node->value;
  }
  return value != nullptr && value->type != LUA_TNIL ? value : nullptr;
}

// Follows `object[key]` through metatables. Returns the table in which the key is then found to be missing, if any.
const Table* charge_access(const Value& object, const Value& key, const Value& event) {
  constexpr int most_metatables = 100;
  const Value* at = &object;
  for (int i = 0; i < most_metatables && (at->type == LUA_TTABLE || at->type == LUA_TSTRING); ++i) {
    const Table* const table = at->type == LUA_TTABLE ? &at->as<Table>() : nullptr;
    if (table != nullptr && find_value(*table, key) != nullptr) break;
    const Table* const metatable = table != nullptr ? table->metatable : metas.of_strings;
    at = metatable != nullptr ? find_value(*metatable, event) : nullptr;
    if (at == nullptr) return table;
    // An assignment adds its key to the table before it calls __newindex, which may cause a rehash.
    charge(1 + (table != nullptr && &event == &metas.new_index ? table->slots() / slots_in_a_step : 0));
  }
  return nullptr;
}

// A table that has run out of nodes counts its array and inserts all its keys again, even if it does not grow.
void charge_rehash(const Table& table, const void* old_nodes) {
  if (table.nodes == old_nodes) return;
  const std::uint64_t nodes = table.node_count();
  const std::uint64_t chain = std::min(current_run->longest_chain, nodes);
  charge(nodes + (table.slots() + chain * chain) / slots_in_a_step);
}

void charge_assignment(const Value& object, const Value& key) {
  if (const Table* const table = charge_access(object, key, metas.new_index))
    current_run->after = {.kind = AfterInstruction::Kind::charge_rehash, .table = table, .nodes = table->nodes};
}

// Past a full array, Lua doubles a key until it is missing and then bisects. If that overflows, it counts from 1.
void charge_length(const Table& table) {
  if (table.array_size > 0 && table.array[table.array_size - 1].type == LUA_TNIL) return;
  for (std::int64_t key = table.array_size + 1; find_value(table, number_value(static_cast<double>(key))); key *= 2) {
    charge(2);
    if (key > INT_MAX / 4) return charge(table.slots());
  }
}

// Lua compares every string of the same length in the chain, up to the first difference. Long chains are not rare: the
// jobs of a queue may differ only in an id that the hash skips.
void charge_interning(const State& state, const String& string) {
  constexpr std::size_t bytes_compared_in_a_step = 256;
  const Strings& all = *state.strings;
  std::uint64_t links = 0;
  std::uint64_t compared = 0;
  for (const String* other = all.chains[string.hash & (all.chain_count - 1)]; other != nullptr; other = other->next) {
    ++links;
    if (other->size != string.size || other == &string) continue;
    for (std::size_t at = 0; at + bytes_compared_in_a_step <= string.size; at += bytes_compared_in_a_step, ++compared) {
      if (std::memcmp(&other->text()[at], &string.text()[at], bytes_compared_in_a_step) != 0) break;
    }
  }
  charge((links + 1) / links_in_a_step + compared + string.size / bytes_copied_in_a_step);
}

// Lua compares up to the first difference, with one call of strcoll for each piece that ends in a zero byte.
void charge_order(const Value& left, const Value& right) {
  if (left.type != LUA_TSTRING || right.type != LUA_TSTRING) return;
  const std::string_view text = left.as<String>().text();
  const auto end = std::ranges::mismatch(text, right.as<String>().text()).in1;
  charge((end - text.begin()) / bytes_examined_in_a_step + std::count(text.begin(), end, '\0'));
}

void charge_conversion(const Value& value) {
  if (value.type == LUA_TSTRING) charge(4 + value.as<String>().size / bytes_examined_in_a_step);
}

void charge_concatenation(const State& state, unsigned target, unsigned first, unsigned last) {
  bool calls_metamethod = false;
  for (Value* value = state.base + first; value <= state.base + last; ++value) {
    if (value->type == LUA_TNUMBER) {
      if (std::isnan(value->number())) *value = number_value(std::numeric_limits<double>::quiet_NaN());
      charge(steps_to_format_a_number);
    } else if (value->type != LUA_TSTRING) {
      calls_metamethod = true;  // whose result is not known here, and may be as large as the heap
      charge(current_run->heap.used() / bytes_copied_in_a_step);
    }
  }
  if (!calls_metamethod) current_run->after = {.kind = AfterInstruction::Kind::charge_string, .target = target};
}

// Each upvalue is searched among those of the frame.
void charge_closure(const State& state, unsigned number) {
  charge(state.closure().prototype->inner[number]->upvalues * (state.frame->top - state.base) / 16);
}

// False if arithmetic on the value would fail or call a metamethod.
bool read_number(lua_State* lua, Value value, double& number) {
  number = value.number();
  if (value.type != LUA_TSTRING) return value.type == LUA_TNUMBER;
  push_string(lua, value.as<String>().text());
  const bool is_number = lua_isnumber(lua, -1) != 0;
  number = lua_tonumber(lua, -1);
  lua_pop(lua, 1);
  return is_number;
}

// `^` calls the C library, whose last bit depends on its version and on the processor. So the result is replaced.
// For a power of two literals, see PortablePowScope.
void replace_power(lua_State* lua, unsigned target, unsigned left, unsigned right) {
  double base = 0;
  double exponent = 0;
  if (read_number(lua, state_of(lua).operand(left), base) && read_number(lua, state_of(lua).operand(right), exponent))
    current_run->after = {
        .kind = AfterInstruction::Kind::set_number, .target = target, .number = power(base, exponent)};
}

// An instruction that leaves something to do calls no function, so the next one belongs to the same frame. Only an
// assignment can fail instead, for a key that is nil or NaN, and none is registered for those.
void finish_instruction(const State& state, AfterInstruction& after) {
  switch (std::exchange(after.kind, AfterInstruction::Kind::nothing)) {
    case AfterInstruction::Kind::nothing: return;
    case AfterInstruction::Kind::charge_string: return charge_interning(state, state.base[after.target].as<String>());
    case AfterInstruction::Kind::charge_rehash:
      return charge_rehash(*static_cast<const Table*>(after.table), after.nodes);
    case AfterInstruction::Kind::set_number: state.base[after.target] = number_value(after.number); return;
  }
}

bool is_valid_key(const Value& key) {
  return key.type != LUA_TNIL && (key.type != LUA_TNUMBER || !std::isnan(key.number()));
}

[[gnu::flatten]] void before_instruction(lua_State* lua, lua_Debug*) {
  const State& state = state_of(lua);
  finish_instruction(state, current_run->after);
  charge(1);
  const Instruction instruction(state.next_instruction[-1]);
  const unsigned a = instruction.a();
  const unsigned b = instruction.b();
  const unsigned c = instruction.c();
  const auto globals = [&] { return Value{std::bit_cast<std::uint64_t>(state.closure().globals), LUA_TTABLE}; };
  const auto name = [&] { return state.closure().prototype->constants[instruction.wide()]; };
  using enum Operation;
  switch (instruction.operation()) {
    case get_global: charge_access(globals(), name(), metas.index); return;
    case get_table:
    case get_method: charge_access(state.base[b], state.operand(c), metas.index); return;
    case set_global: return charge_assignment(globals(), name());
    case set_table: return is_valid_key(state.operand(b)) ? charge_assignment(state.base[a], state.operand(b)) : void();
    case power: replace_power(lua, a, b, c); [[fallthrough]];
    case add:
    case subtract:
    case multiply:
    case divide:
    case remainder: charge_conversion(state.operand(c)); [[fallthrough]];
    case negate: return charge_conversion(state.operand(b));
    case begin_for: std::for_each_n(state.base + a, 3, charge_conversion); return;
    case length: return state.base[b].type == LUA_TTABLE ? charge_length(state.base[b].as<Table>()) : void();
    case concatenate: return charge_concatenation(state, a, b, c);
    case less:
    case less_or_equal: return charge_order(state.operand(b), state.operand(c));
    case call:
    case tail_call:
    case leave:
    case set_list: return charge(1 + (b == 0 ? state.top - state.base : b) / slots_in_a_step);
    case make_closure: return charge_closure(state, instruction.wide());
    case get_varargs: return charge((state.base - state.frame->function) / slots_in_a_step);
    default: return;
  }
}

Bytecode::Constant copy_constant(const Value& constant) {
  if (constant.type == LUA_TSTRING) return std::string(constant.as<String>().text());
  if (constant.type == LUA_TNUMBER) return constant.number();
  if (constant.type == LUA_TBOOLEAN) return static_cast<std::uint32_t>(constant.bits) != 0;
  return {};
}

}  // namespace

Bytecode copy_bytecode(lua_State* lua) {
  const Prototype& script = *state_of(lua).at(-1).as<Closure>().prototype;
  Bytecode copy{.instructions = std::vector<Instruction>(script.code, script.code + script.code_size),
                .constants = {},
                .registers = script.registers};
  std::ranges::transform(std::span(script.constants, static_cast<std::size_t>(script.constant_count)),
                         std::back_inserter(copy.constants), copy_constant);
  return copy;
}

void charge_instructions(lua_State* lua) {
  const State& state = state_of(lua);
  lua_pushliteral(lua, "__index");
  lua_pushliteral(lua, "__newindex");
  lua_getmetatable(lua, -1);
  KEEL_ASSERT(state.top - state.base == lua_gettop(lua) && state.at(-2).as<String>().text() == "__newindex",
              "the Lua library has the layout of 5.1.5");
  metas = {state.at(-3), state.at(-2), &state.at(-1).as<Table>()};
  KEEL_ASSERT(find_value(*metas.of_strings, metas.index) != nullptr, "Lua's tables have the layout of 5.1.5");
  lua_pop(lua, 3);
  lua_sethook(lua, before_instruction, LUA_MASKCOUNT, 1);
}

void charge_new_string(lua_State* lua, int index) {
  charge_interning(state_of(lua), state_of(lua).at(index).as<String>());
}

void charge_comparison(lua_State* lua, int left, int right) {
  charge_order(state_of(lua).at(left), state_of(lua).at(right));
}

void charge_traversal(lua_State* lua, int table) { charge(state_of(lua).at(table).as<Table>().slots()); }

void charged_get(lua_State* lua, int table) {
  charge_access(state_of(lua).at(table), state_of(lua).at(-1), metas.index);
  lua_gettable(lua, table);
}

void raw_get(lua_State* lua, int table) {
  charge(1);
  find_value(state_of(lua).at(table).as<Table>(), state_of(lua).at(-1));
  lua_rawget(lua, table);
}

void raw_get(lua_State* lua, int table, int key) {
  charge(1);
  find_value(state_of(lua).at(table).as<Table>(), number_value(key));
  lua_rawgeti(lua, table, key);
}

void raw_set(lua_State* lua, int table) {
  const auto& target = state_of(lua).at(table).as<Table>();
  const void* const nodes = target.nodes;
  charge(1);
  find_value(target, state_of(lua).at(-2));
  lua_rawset(lua, table);
  charge_rehash(target, nodes);
}

bool next_pair(lua_State* lua, int table) {
  const auto& source = state_of(lua).at(table).as<Table>();
  const Value& key = state_of(lua).at(-1);
  const std::size_t in_array = source.array_size;
  std::size_t first = place_in_array(source, key);
  if (const Node* const node = first == 0 ? find_node(source, key, true) : nullptr)
    first = in_array + (node - source.nodes) + 1;
  std::size_t at = first;
  while (at < source.slots() && (at < in_array ? source.array[at] : source.nodes[at - in_array].value).type == LUA_TNIL)
    ++at;
  charge(1 + (at - first) / slots_in_a_step);
  return lua_next(lua, table) != 0;
}

int length_of(lua_State* lua, int table) {
  charge_length(state_of(lua).at(table).as<Table>());
  return static_cast<int>(lua_objlen(lua, table));
}

bool has_hash_part(lua_State* lua, int table) {
  const auto& source = state_of(lua).at(table).as<Table>();
  return source.node_count() > 1 || source.nodes->value.type != LUA_TNIL;
}

int call_inserting(lua_State* lua, int table, lua_CFunction function) {
  const auto& target = state_of(lua).at(table).as<Table>();
  const void* const nodes = target.nodes;
  const int results = function(lua);
  charge_rehash(target, nodes);
  return results;
}

}  // namespace keelkv::lua
