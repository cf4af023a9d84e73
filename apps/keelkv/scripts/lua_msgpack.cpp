// cmsgpack, with the results and messages of the one in Redis. Debian has no such module. Its msgpack-c allocates for
// the sizes that the input claims, outside the script's heap, and its msgpack-cxx conflicts with Boost 1.81.
#include <algorithm>
#include <bit>
#include <cmath>
#include <limits>

#include "keelkv/scripts/lua_run.hpp"
#include "keelkv/scripts/lua_work.hpp"

namespace keelkv::lua {

namespace {

// The first bytes of MessagePack's formats. Each form with a wider number is the next byte.
namespace packed {
constexpr unsigned small_map = 0x80;
constexpr unsigned small_array = 0x90;
constexpr unsigned small_string = 0xa0;
constexpr unsigned nil = 0xc0;
constexpr unsigned no = 0xc2;
constexpr unsigned yes = 0xc3;
constexpr unsigned float32 = 0xca;
constexpr unsigned float64 = 0xcb;
constexpr unsigned unsigned8 = 0xcc;
constexpr unsigned signed8 = 0xd0;
constexpr unsigned string8 = 0xd9;
constexpr unsigned array16 = 0xdc;
constexpr unsigned map16 = 0xde;
constexpr unsigned small_negative = 0xe0;
}  // namespace packed

class Packer {
 public:
  explicit Packer(lua_State* lua) : lua_(lua) {}

  // Pops the value.
  void add_value(int depth) {
    constexpr int max_depth = 16;  // a deeper table becomes nil
    const int type = lua_type(lua_, -1);
    if (type == LUA_TSTRING) {
      const std::string_view text = string_at(lua_, -1);
      text.size() < 32 ? add(packed::small_string + text.size()) : add_smallest(packed::string8, 1, text.size());
      out_.add(text);
    } else if (type == LUA_TNUMBER) {
      add_number(lua_tonumber(lua_, -1));
    } else if (type == LUA_TBOOLEAN) {
      add(lua_toboolean(lua_, -1) != 0 ? packed::yes : packed::no);
    } else {
      type == LUA_TTABLE&& depth < max_depth ? add_table(depth + 1) : add(packed::nil);
    }
    lua_pop(lua_, 1);
  }
  void push() const { out_.push(lua_); }

 private:
  void add(std::uint64_t first, std::uint64_t number = 0, std::size_t size = 0) {
    out_.add(static_cast<char>(first));
    add_bytes_of(out_, number, size, true);
  }

  // `first` is the form whose number has `size` bytes.
  void add_smallest(unsigned first, std::size_t size, std::uint64_t number) {
    for (; size < 8 && number >> (8 * size) != 0; size *= 2)
      ++first;
    add(first, number, size);
  }

  void add_number(double number) {
    const std::int64_t integer = to_integer(number);
    if (static_cast<double>(integer) == number) return add_integer(integer);
    if (std::isnan(number)) number = std::numeric_limits<double>::quiet_NaN();
    const auto narrow = static_cast<float>(number);
    if (narrow == number) return add(packed::float32, std::bit_cast<std::uint32_t>(narrow), 4);
    add(packed::float64, std::bit_cast<std::uint64_t>(number), 8);
  }

  void add_integer(std::int64_t number) {
    if (number >= -32 && number < 128) return add(number);
    if (number > 0) return add_smallest(packed::unsigned8, 1, number);
    const unsigned form = number >= INT8_MIN ? 0 : number >= INT16_MIN ? 1 : number >= INT32_MIN ? 2 : 3;
    add(packed::signed8 + form, number, std::size_t{1} << form);
  }

  // A table is an array if its keys are 1 to n.
  void add_table(int depth) {
    luaL_checkstack(lua_, 4, "in function mp_encode_lua_table");
    int count = 0;
    double highest = 0;
    for (lua_pushnil(lua_); next_pair(lua_, -2); lua_pop(lua_, 1), ++count) {
      const double key = lua_type(lua_, -2) == LUA_TNUMBER ? lua_tonumber(lua_, -2) : 0;
      highest = key >= 1 && key == std::floor(key) ? std::max(highest, key) : HUGE_VAL;
    }
    if (highest == count) {
      count < 16 ? add(packed::small_array + count) : add_smallest(packed::array16, 2, count);
      for (int key = 1; key <= count; ++key) {
        raw_get(lua_, -1, key);
        add_value(depth);
      }
      return;
    }
    count < 16 ? add(packed::small_map + count) : add_smallest(packed::map16, 2, count);
    for (lua_pushnil(lua_); next_pair(lua_, -2);) {
      lua_pushvalue(lua_, -2);
      add_value(depth);
      add_value(depth);
    }
  }

  lua_State* lua_;
  Text out_;
};

class Unpacker {
 public:
  Unpacker(lua_State* lua, std::string_view bytes) : lua_(lua), rest_(bytes) {}

  [[nodiscard]] std::size_t left() const { return rest_.size(); }

  void push_value(int depth) {
    if (depth > max_script_nesting || lua_checkstack(lua_, 4) == 0)
      fail_with(lua_, "stack overflow (too many return values at once; use unpack_one or unpack_limit instead.)");
    charge(1);
    const auto first = static_cast<unsigned>(take_number(1));
    if (first < packed::small_map || first >= packed::small_negative)
      return lua_pushinteger(lua_, static_cast<std::int8_t>(first));
    if (first < packed::small_array) return push_table(first - packed::small_map, true, depth);
    if (first < packed::small_string) return push_table(first - packed::small_array, false, depth);
    if (first < packed::nil) return push_string(lua_, take(first - packed::small_string));
    if (first >= packed::map16) return push_table(take_number(2u << (first - packed::map16)), true, depth);
    if (first >= packed::array16) return push_table(take_number(2u << (first - packed::array16)), false, depth);
    if (first >= packed::string8) return push_string(lua_, take(take_number(1u << (first - packed::string8))));
    push_scalar(first);
  }

 private:
  std::string_view take(std::uint64_t size) {
    if (size > rest_.size()) fail_with(lua_, "Missing bytes in input.");
    const std::string_view taken = rest_.substr(0, size);
    rest_.remove_prefix(size);
    return taken;
  }
  std::uint64_t take_number(std::size_t size) { return number_in(take(size), true); }

  void push_scalar(unsigned first) {
    if (first == packed::nil) return lua_pushnil(lua_);
    if (first == packed::no || first == packed::yes) return lua_pushboolean(lua_, first == packed::yes ? 1 : 0);
    if (first == packed::float32)
      return lua_pushnumber(lua_, std::bit_cast<float>(static_cast<std::uint32_t>(take_number(4))));
    if (first == packed::float64) return lua_pushnumber(lua_, std::bit_cast<double>(take_number(8)));
    if (first < packed::unsigned8 || first >= packed::signed8 + 4) fail_with(lua_, "Bad data format in input.");
    const unsigned size = 1u << (first % 4);
    const unsigned unused_bits = first >= packed::signed8 ? 64 - 8 * size : 0;
    const std::uint64_t number = take_number(size);
    lua_pushnumber(lua_, first >= packed::signed8
                             ? static_cast<double>(static_cast<std::int64_t>(number << unused_bits) >> unused_bits)
                             : static_cast<double>(number));
  }

  void push_table(std::uint64_t count, bool is_map, int depth) {
    lua_newtable(lua_);
    for (std::uint64_t key = 1; key <= count; ++key) {
      is_map ? push_value(depth + 1) : lua_pushinteger(lua_, key);
      push_value(depth + 1);
      raw_set(lua_, -3);
    }
  }

  lua_State* lua_;
  std::string_view rest_;
};

int msgpack_pack(lua_State* lua) {
  const int count = lua_gettop(lua);
  if (count == 0) luaL_argerror(lua, 0, "MessagePack pack needs input.");
  Packer packer(lua);
  for (int i = 1; i <= count; ++i) {
    lua_pushvalue(lua, i);
    packer.add_value(0);
  }
  packer.push();
  return 1;
}

// Without a limit and an offset, returns all values. Otherwise the values follow the next offset, or -1 at the end.
int unpack_values(lua_State* lua, lua_Integer limit, lua_Integer offset) {
  const std::string_view bytes = check_string(lua, 1);
  const auto size = static_cast<int>(bytes.size());
  if (limit < 0 || offset < 0)
    fail_with(lua, "Invalid request to unpack with offset of %d and limit of %d.", static_cast<int>(offset), size);
  if (offset > size) fail_with(lua, "Start offset %d greater than input length %d.", static_cast<int>(offset), size);
  const bool takes_all = limit == 0 && offset == 0;
  lua_settop(lua, 2);
  Unpacker unpacker(lua, bytes.substr(offset));
  int count = 0;
  for (; unpacker.left() > 0 && (takes_all || count < limit); ++count)
    unpacker.push_value(0);
  if (takes_all) return count;
  lua_pushinteger(lua, unpacker.left() == 0 ? -1 : size - static_cast<int>(unpacker.left()));
  lua_replace(lua, 2);
  return count + 1;
}

int msgpack_unpack(lua_State* lua) { return unpack_values(lua, 0, 0); }
int msgpack_unpack_one(lua_State* lua) { return unpack_values(lua, 1, luaL_optinteger(lua, 2, 0)); }
int msgpack_unpack_limit(lua_State* lua) {
  const lua_Integer limit = luaL_checkinteger(lua, 2);
  return unpack_values(lua, limit, luaL_optinteger(lua, 3, 0));
}

constexpr Function msgpack_functions[] = {
    {"pack", msgpack_pack, Function::all},
    {"unpack", msgpack_unpack, 1},
    {"unpack_limit", msgpack_unpack_limit, 1},
    {"unpack_one", msgpack_unpack_one, 1},
};

}  // namespace

void open_msgpack(lua_State* lua) { push_library(lua, msgpack_functions); }

}  // namespace keelkv::lua
