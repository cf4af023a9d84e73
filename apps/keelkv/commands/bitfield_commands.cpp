// BITFIELD, BITOP and BITPOS. Bit 0 is the most significant bit of a string's first byte.
#include <algorithm>
#include <expected>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "keelkv/commands/command_table.hpp"
#include "keelkv/commands/typed_values.hpp"

namespace keelkv {

namespace {

// Bits beyond the end are 0.
bool is_bit_set(std::string_view text, std::size_t bit) {
  return bit / 8 < text.size() && (static_cast<unsigned char>(text[bit / 8]) & (0x80u >> (bit % 8))) != 0;
}

std::string_view text_or_empty(const StringValue* value) {
  return value == nullptr ? std::string_view() : value->text();
}

// An integer of up to 64 bits, or 63 without a sign, anywhere in a string.
struct BitField {
  bool is_signed = false;
  std::size_t width = 0;
  std::size_t offset = 0;  // in bits

  [[nodiscard]] std::int64_t max() const { return never >> (63 - width + (is_signed ? 1 : 0)); }
  [[nodiscard]] std::int64_t min() const { return is_signed ? -max() - 1 : 0; }
  // The size of a string that ends with the field.
  [[nodiscard]] std::size_t end_byte() const { return (offset + width + 7) / 8; }

  // The number that the lowest `width` bits stand for.
  [[nodiscard]] std::int64_t wrapped(std::uint64_t bits) const {
    const std::size_t unused = 64 - width;
    bits <<= unused;
    return is_signed ? static_cast<std::int64_t>(bits) >> unused : static_cast<std::int64_t>(bits >> unused);
  }
  [[nodiscard]] std::int64_t read(std::string_view text) const {
    std::uint64_t bits = 0;
    for (std::size_t i = 0; i < width; ++i)
      bits = bits << 1 | (is_bit_set(text, offset + i) ? 1 : 0);
    return wrapped(bits);
  }
  // The string must contain the field.
  void write(StringValue& value, std::int64_t number) const {
    std::string bytes = value.text().substr(offset / 8, end_byte() - offset / 8);
    for (std::size_t i = 0; i < width; ++i) {
      const std::size_t at = offset % 8 + i;
      const bool wanted = (number >> (width - 1 - i) & 1) != 0;
      if (wanted != is_bit_set(bytes, at)) bytes[at / 8] = static_cast<char>(bytes[at / 8] ^ (0x80 >> (at % 8)));
    }
    value.write(offset / 8, bytes);
  }
};

enum class FieldOverflow : std::uint8_t { wrap, saturate, fail };

struct FieldOperation {
  enum class Kind : std::uint8_t { get, set, add } kind = Kind::get;
  BitField field;
  std::int64_t operand = 0;
  FieldOverflow overflow = FieldOverflow::wrap;

  // The field's new value; none if it does not fit and the operation fails.
  [[nodiscard]] std::optional<std::int64_t> result(std::int64_t old) const {
    std::int64_t exact = operand;
    const bool exceeds_64_bits = kind == Kind::add && __builtin_add_overflow(old, operand, &exact);
    if (!exceeds_64_bits && exact >= field.min() && exact <= field.max()) return exact;
    if (overflow == FieldOverflow::fail) return std::nullopt;
    if (overflow == FieldOverflow::wrap) return field.wrapped(static_cast<std::uint64_t>(exact));
    // Redis reads a negative number for an unsigned field as a very large one.
    return operand > 0 || (kind == Kind::set && !field.is_signed) ? field.max() : field.min();
  }
};

// A type such as "u8" or "i16", and an offset in bits or, after '#', in fields of that type.
std::expected<BitField, std::string_view> parse_bit_field(std::string_view type, std::string_view place) {
  const bool is_signed = type.starts_with('i');
  const auto width = is_signed || type.starts_with('u') ? parse_integer(type.substr(1)) : std::nullopt;
  if (!width || *width < 1 || *width > (is_signed ? 64 : 63)) {
    return std::unexpected(
        "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.");
  }
  const std::int64_t unit = place.starts_with('#') ? *width : 1;
  const auto offset = parse_integer(place.starts_with('#') ? place.substr(1) : place);
  if (!offset || *offset < 0 || *offset > (as_integer(8 * max_value_bytes) - *width) / unit)
    return std::unexpected("ERR bit offset is not an integer or out of range");
  return BitField{is_signed, static_cast<std::size_t>(*width), static_cast<std::size_t>(*offset * unit)};
}

struct FieldRequest {
  std::vector<FieldOperation> operations;
  std::size_t written_size = 0;  // the string's least size afterwards; 0 if all operations are GET
};

std::expected<FieldRequest, std::string_view> parse_field_request(Args rest) {
  using Kind = FieldOperation::Kind;
  const auto is = [&](std::size_t i, std::string_view word) { return equal_ignoring_case(rest[i], word); };
  FieldRequest request;
  FieldOverflow overflow = FieldOverflow::wrap;
  while (!rest.empty()) {
    if (rest.size() >= 2 && is(0, "overflow")) {
      if (!is(1, "wrap") && !is(1, "sat") && !is(1, "fail"))
        return std::unexpected("ERR Invalid OVERFLOW type specified");
      overflow = is(1, "wrap") ? FieldOverflow::wrap : is(1, "sat") ? FieldOverflow::saturate : FieldOverflow::fail;
      rest = rest.subspan(2);
      continue;
    }
    const Kind kind = is(0, "set") ? Kind::set : is(0, "incrby") ? Kind::add : Kind::get;
    const std::size_t words = kind == Kind::get ? 3 : 4;
    if (rest.size() < words || (kind == Kind::get && !is(0, "get"))) return std::unexpected(errors::syntax);
    const auto field = parse_bit_field(rest[1], rest[2]);
    if (!field) return std::unexpected(field.error());
    const auto operand = kind == Kind::get ? 0 : parse_integer(rest[3]);
    if (!operand) return std::unexpected(errors::not_an_integer);
    request.operations.push_back({kind, *field, *operand, overflow});
    if (kind != Kind::get) request.written_size = std::max(request.written_size, field->end_byte());
    rest = rest.subspan(words);
  }
  return request;
}

void reply_fields(const FieldRequest& request, const StringValue* value, RespWriter& reply) {
  reply.array(request.operations.size());
  for (const FieldOperation& operation : request.operations)
    reply.integer(operation.field.read(text_or_empty(value)));
}

void run_field_operation(const FieldOperation& operation, Edit<StringValue>& value, RespWriter& reply) {
  const std::int64_t old = operation.field.read(value->text());
  const auto result = operation.kind == FieldOperation::Kind::get ? old : operation.result(old);
  if (!result) return reply.null();
  reply.integer(operation.kind == FieldOperation::Kind::add ? *result : old);
  if (*result == old) return;
  constexpr std::size_t widest = 9;  // bytes that a field can touch
  value.will_write({std::max(operation.field.end_byte(), widest) - widest, widest});
  operation.field.write(*value, *result);
  value.changed();
}

// BITFIELD key [GET type offset | SET type offset value | INCRBY type offset increment | OVERFLOW WRAP | SAT | FAIL] ...
void bitfield(KvStore& store, Args args, RespWriter& reply) {
  const auto request = parse_field_request(args.subspan(2));
  if (!request) return reply.error(request.error());
  const auto found = find_value<StringValue>(store, args[1], reply);
  if (!found) return;
  if (request->written_size == 0) return reply_fields(*request, value_of<StringValue>(found.entry), reply);
  Edit<StringValue> value(store, found.entry == nullptr ? store.make<StringValue>(args[1]) : *found.entry, {.size = 0});
  if (value->bytes() < request->written_size) {
    value->write(request->written_size - 1, std::string_view("\0", 1));
    value.changed();
  }
  reply.array(request->operations.size());
  for (const FieldOperation& operation : request->operations)
    run_field_operation(operation, value, reply);
}

void bitfield_read_only(KvView& view, Args args, RespWriter& reply) {
  const auto request = parse_field_request(args.subspan(2));
  if (!request) return reply.error(request.error());
  if (request->written_size > 0) return reply.error("ERR BITFIELD_RO only supports the GET subcommand");
  const auto found = look_up<StringValue>(view, args[1], reply);
  if (found) reply_fields(*request, found.value, reply);
}

CostEstimate estimate_bitfield(const KvStore& store, Args args) {
  constexpr std::uint64_t steps_per_operation = 64;  // a write hashes a whole block of the string
  const auto request = parse_field_request(args.subspan(2));
  if (!request) return {};
  const KvStore::Entry* const entry = store.look(args[1]);
  const StringValue* const old =
      entry == nullptr || store.is_expired_key(*entry) ? nullptr : value_of<StringValue>(entry);
  CostEstimate cost{.steps = steps_per_operation * request->operations.size()};
  if (request->written_size == 0) return cost;
  cost.growth = old == nullptr ? request->written_size + args[1].size() + new_key_overhead
                               : request->written_size - std::min(request->written_size, old->bytes());
  return cost;
}

// A key may be named any number of times, so no stored value limits the work of BITOP. This must never change.
constexpr std::size_t max_combined_bytes = 256u << 20;

// The bytes of the result of BITOP, which is as long as its longest source.
std::size_t longest_source(const KvStore& store, Args keys) {
  std::size_t longest = 0;
  for (const std::string_view key : keys)
    longest = std::max(longest, text_or_empty(value_of<StringValue>(store.look(key))).size());
  return longest;
}

// Shorter sources count as padded with zeros.
template <class Combine>
std::string combine_bits(const std::vector<std::string_view>& sources, std::size_t size, Combine combine) {
  std::string result(sources.front());
  result.resize(size);
  for (const std::string_view source : std::span(sources).subspan(1)) {
    for (std::size_t i = 0; i < size; ++i)
      result[i] = static_cast<char>(combine(result[i], i < source.size() ? source[i] : '\0'));
  }
  return result;
}

// BITOP AND | OR | XOR | NOT destination key [key ...]
void bitop(KvStore& store, Args args, RespWriter& reply) {
  const auto is = [&](std::string_view operation) { return equal_ignoring_case(args[1], operation); };
  if (!is("and") && !is("or") && !is("xor") && !is("not")) return reply.error(errors::syntax);
  const Args keys = args.subspan(3);
  if (is("not") && keys.size() > 1) return reply.error("ERR BITOP NOT must be called with a single source key.");
  std::vector<std::string_view> sources;
  for (const std::string_view key : keys) {
    const auto found = find_value<StringValue>(store, key, reply);
    if (!found) return;
    sources.push_back(text_or_empty(value_of<StringValue>(found.entry)));
  }
  const std::size_t size = longest_source(store, keys);
  if (size * keys.size() > max_combined_bytes)
    return reply.error("ERR the number of keys of BITOP times their longest value must be at most 256 MiB");
  std::string result = is("and")  ? combine_bits(sources, size, std::bit_and<>())
                       : is("or") ? combine_bits(sources, size, std::bit_or<>())
                                  : combine_bits(sources, size, std::bit_xor<>());
  if (is("not")) std::ranges::transform(result, result.begin(), [](char byte) { return static_cast<char>(~byte); });
  if (size > 0) {
    store.set(args[2], result);
  } else if (KvStore::Entry* const old = store.find(args[2])) {
    store.erase(*old);
  }
  reply.integer(as_integer(size));
}

CostEstimate estimate_bitop(const KvStore& store, Args args) {
  constexpr std::uint64_t bytes_per_step = 16;
  const std::size_t size = longest_source(store, args.subspan(3));
  return {.growth = size + args[2].size() + new_key_overhead,
          .steps = args.size() + std::min(size * (args.size() - 3), max_combined_bytes) / bytes_per_step};
}

// The first position in `bits` that has the wanted bit.
std::optional<std::size_t> find_bit(std::string_view text, Slice bits, bool wanted) {
  const char skipped = wanted ? '\0' : '\xff';
  text = text.substr(0, (bits.first + bits.count + 7) / 8);  // skipping must not go on beyond the range
  for (std::size_t at = bits.first; at < bits.first + bits.count; ++at) {
    if (at % 8 == 0) at = 8 * std::min(text.find_first_not_of(skipped, at / 8), text.size());
    if (at < bits.first + bits.count && is_bit_set(text, at) == wanted) return at;
  }
  return std::nullopt;
}

// BITPOS key bit [first [last [BYTE | BIT]]]
void bitpos(KvView& view, Args args, RespWriter& reply) {
  const auto bit = parse_integer(args[2]);
  if (!bit) return reply.error(errors::not_an_integer);
  if (*bit != 0 && *bit != 1) return reply.error("ERR The bit argument must be 1 or 0.");
  const auto found = look_up<StringValue>(view, args[1], reply);
  if (!found) return;
  if (found.value == nullptr) return reply.integer(*bit == 1 ? -1 : 0);
  if (args.size() > 6) return reply.error(errors::syntax);
  const auto first = args.size() > 3 ? parse_integer(args[3]) : 0;
  if (!first) return reply.error(errors::not_an_integer);
  const bool in_bits = args.size() == 6 && equal_ignoring_case(args[5], "bit");
  if (args.size() == 6 && !in_bits && !equal_ignoring_case(args[5], "byte")) return reply.error(errors::syntax);
  const auto last = args.size() > 4 ? parse_integer(args[4]) : -1;
  if (!last) return reply.error(errors::not_an_integer);
  const std::string_view text = found.value->text();
  const std::size_t size = in_bits ? 8 * text.size() : text.size();
  const Slice range = slice_of(*first, *last < 0 ? std::max<std::int64_t>(*last + as_integer(size), 0) : *last, size);
  if (range.count == 0) return reply.integer(-1);
  const auto position = find_bit(text, in_bits ? range : Slice{8 * range.first, 8 * range.count}, *bit == 1);
  const bool finds_padding = *bit == 0 && args.size() <= 4;  // without an end, zeros follow the string
  reply.integer(position ? as_integer(*position) : finds_padding ? as_integer(8 * text.size()) : -1);
}

const CommandSpec bitfield_table[] = {
    since_2({"bitfield", -2, bitfield, one_key, "bitmap",
             "Reads and changes integers in a string: [GET | SET | INCRBY type offset [value]] [OVERFLOW mode] ..."},
            estimate_bitfield),
    since_2({"bitfield_ro", -2, bitfield_read_only, one_key, "bitmap", "As BITFIELD, with GET only."}),
    since_2({"bitop",
             -4,
             bitop,
             {2, -1, 1},
             "bitmap",
             "Combines strings bit by bit: AND | OR | XOR | NOT destination key ...",
             Cost::stores_union},
            estimate_bitop),
    since_2({"bitpos", -3, bitpos, one_key, "bitmap", "Finds the first 0 or 1: bit [first [last [BYTE | BIT]]].",
             Cost::searches}),
};

}  // namespace

std::span<const CommandSpec> bitfield_commands() { return bitfield_table; }

}  // namespace keelkv
