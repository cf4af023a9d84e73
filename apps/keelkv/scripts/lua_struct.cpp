// struct, with the results and messages of the one in Redis on x86-64. Debian has no such module.
#include <algorithm>
#include <bit>

#include <climits>

#include "keelkv/scripts/lua_run.hpp"

namespace keelkv::lua {

namespace {

struct StructField {
  enum class Kind : std::uint8_t { signed_integer, unsigned_integer, floating, padding, bytes, terminated };
  Kind kind;
  std::size_t size;  // 0 for bytes: as many as there are
};

// Reads the format in the first argument.
class StructFormat {
 public:
  explicit StructFormat(lua_State* lua) : lua_(lua), at_(luaL_checkstring(lua, 1)) {}

  // False at the end.
  bool next(StructField& field) {
    using enum StructField::Kind;
    for (;;) {
      charge(1);
      const char letter = *at_++;
      const auto integer = letter >= 'a' ? signed_integer : unsigned_integer;
      switch (letter) {
        case '\0': return false;
        case 'b':
        case 'B': return field = {integer, 1}, true;
        case 'h':
        case 'H': return field = {integer, 2}, true;
        case 'i':
        case 'I': return field = {integer, take_integer_size()}, true;
        case 'l':
        case 'L':
        case 'T': return field = {integer, 8}, true;
        case 'f': return field = {floating, 4}, true;
        case 'd': return field = {floating, 8}, true;
        case 'x': return field = {padding, 1}, true;
        case 'c': return field = {bytes, take_size(1)}, true;
        case 's': return field = {terminated, 0}, true;
        default: take_setting(letter);
      }
    }
  }

  // The bytes to skip if the field would otherwise begin at `offset`.
  [[nodiscard]] std::size_t gap_before(const StructField& field, std::size_t offset) const {
    if (field.size == 0 || field.kind == StructField::Kind::bytes) return 0;
    const std::size_t unit = std::min(field.size, alignment_);
    return (unit - (offset & (unit - 1))) & (unit - 1);
  }
  [[nodiscard]] bool is_big_endian() const { return is_big_endian_; }

 private:
  std::size_t take_size(std::size_t usual) {
    const char* const first = at_;
    std::size_t size = 0;
    for (; *at_ >= '0' && *at_ <= '9'; ++at_) {
      size = 10 * size + (*at_ - '0');
      if (size > INT_MAX) fail_with(lua_, "integral size overflow");
    }
    return at_ == first ? usual : size;
  }

  std::size_t take_integer_size() {
    const std::size_t size = take_size(4);
    if (size > 32) fail_with(lua_, "integral size %d is larger than limit of 32", static_cast<int>(size));
    return size;
  }

  void take_setting(char letter) {
    if (letter == '<' || letter == '>') {
      is_big_endian_ = letter == '>';
    } else if (letter == '!') {
      alignment_ = take_size(8);
      if (!std::has_single_bit(alignment_))
        fail_with(lua_, "alignment %d is not a power of 2", static_cast<int>(alignment_));
    } else if (letter != ' ') {
      luaL_argerror(lua_, 1, lua_pushfstring(lua_, "invalid format option '%c'", letter));
    }
  }

  lua_State* lua_;
  const char* at_;
  std::size_t alignment_ = 1;
  bool is_big_endian_ = false;
};

std::uint64_t bits_of_field(const StructField& field, double number) {
  if (field.kind != StructField::Kind::floating)
    return number >= 0x1p63 && number < 0x1p64 ? static_cast<std::uint64_t>(number) : to_integer(number);
  return field.size == 4 ? std::bit_cast<std::uint32_t>(static_cast<float>(number))
                         : std::bit_cast<std::uint64_t>(number);
}

double number_of_field(const StructField& field, std::uint64_t bits) {
  if (field.kind == StructField::Kind::floating)
    return field.size == 4 ? std::bit_cast<float>(static_cast<std::uint32_t>(bits)) : std::bit_cast<double>(bits);
  if (field.kind == StructField::Kind::unsigned_integer || field.size == 0) return static_cast<double>(bits);
  const std::size_t unused = 64 - 8 * std::min<std::size_t>(field.size, 8);
  return static_cast<double>(static_cast<std::int64_t>(bits << unused) >> unused);
}

int struct_pack(lua_State* lua) {
  using enum StructField::Kind;
  StructFormat format(lua);
  lua_pushnil(lua);  // as in Redis, the first missing value is reported as nil
  Text out;
  int argument = 2;
  for (StructField field{}; format.next(field);) {
    add_bytes_of(out, 0, format.gap_before(field, out.size()), false);
    if (field.kind == bytes || field.kind == terminated) {
      const std::string_view text = check_string(lua, argument++);
      if (text.size() < field.size) luaL_argerror(lua, argument, "string too short");
      out.add(field.size == 0 ? text : text.substr(0, field.size));
      if (field.kind == terminated) out.add('\0');
    } else {
      const std::uint64_t bits = field.kind == padding ? 0 : bits_of_field(field, luaL_checknumber(lua, argument++));
      add_bytes_of(out, bits, field.size, format.is_big_endian());
    }
  }
  out.push(lua);
  return 1;
}

// For c0: pops the value before it.
std::size_t take_previous_size(lua_State* lua, int arguments) {
  if (lua_gettop(lua) == arguments || lua_isnumber(lua, -1) == 0) fail_with(lua, "format 'c0' needs a previous size");
  const std::size_t size = to_integer(lua_tonumber(lua, -1));
  lua_pop(lua, 1);
  return size;
}

int struct_unpack(lua_State* lua) {
  using enum StructField::Kind;
  StructFormat format(lua);
  const std::string_view data = check_string(lua, 2);
  std::size_t at = luaL_optinteger(lua, 3, 1);
  if (at-- == 0) luaL_argerror(lua, 3, "offset must be 1 or greater");
  const int arguments = lua_gettop(lua);
  for (StructField field{}; format.next(field); at += field.size) {
    if (at <= data.size()) at += format.gap_before(field, at);
    luaL_checkstack(lua, 2, "too many results");
    if (field.kind == bytes && field.size == 0) field.size = take_previous_size(lua, arguments);
    if (at > data.size() || field.size > data.size() - at) luaL_argerror(lua, 2, "data string too short");
    if (field.kind == terminated) {
      const std::size_t end = data.find('\0', at);
      charge((std::min(end, data.size()) - at) / bytes_copied_in_a_step);
      if (end == std::string_view::npos) fail_with(lua, "unfinished string in data");
      push_string(lua, data.substr(at, end - at));
      at = end + 1;
    } else if (field.kind == bytes) {
      push_string(lua, data.substr(at, field.size));
    } else if (field.kind != padding) {
      lua_pushnumber(lua, number_of_field(field, number_in(data.substr(at, field.size), format.is_big_endian())));
    }
  }
  lua_pushinteger(lua, at + 1);
  return lua_gettop(lua) - arguments;
}

int struct_size(lua_State* lua) {
  StructFormat format(lua);
  std::size_t size = 0;
  for (StructField field{}; format.next(field);) {
    if (field.kind == StructField::Kind::terminated) luaL_argerror(lua, 1, "option 's' has no fixed size");
    if (field.kind == StructField::Kind::bytes && field.size == 0)
      luaL_argerror(lua, 1, "option 'c0' has no fixed size");
    size += format.gap_before(field, size) + field.size;
  }
  lua_pushinteger(lua, size);
  return 1;
}

constexpr Function struct_functions[] = {{"pack", struct_pack}, {"size", struct_size}, {"unpack", struct_unpack, 2}};

}  // namespace

void open_struct(lua_State* lua) { push_library(lua, struct_functions); }

}  // namespace keelkv::lua
