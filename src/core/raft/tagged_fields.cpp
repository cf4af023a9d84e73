// To add a field to Configuration, add its row at the end of `tagged_fields`. A field that is not set takes no bytes, so
// a new row changes the encoding of no existing configuration.
#include "core/raft/tagged_fields.hpp"

#include <algorithm>
#include <array>
#include <cstdint>
#include <functional>
#include <string>

namespace keel {
namespace {

struct TaggedField {
  std::uint8_t tag;  // part of the wire and disk formats
  std::string_view name;
  bool (*is_set)(const Configuration&);
  void (*write)(ByteWriter&, const Configuration&);
  void (*read)(ByteReader&, Configuration&);  // accepts any bytes
};

// A flag has no value: its tag says that it is true.
template <bool Configuration::* flag>
constexpr TaggedField tagged_flag(std::uint8_t tag, std::string_view name) {
  return {.tag = tag,
          .name = name,
          .is_set = [](const Configuration& configuration) { return configuration.*flag; },
          .write = [](ByteWriter& /*out*/, const Configuration& /*configuration*/) {},
          .read = [](ByteReader& /*in*/, Configuration& configuration) { configuration.*flag = true; }};
}

constexpr std::array tagged_fields{
    tagged_flag<&Configuration::has_gate>(1, "the gate"),
};
static_assert(std::ranges::adjacent_find(tagged_fields, std::greater_equal(), &TaggedField::tag) == tagged_fields.end(),
              "tags rise");

}  // namespace

void write_tagged_fields(ByteWriter& out, const Configuration& configuration) {
  for (const TaggedField& field : tagged_fields) {
    if (!field.is_set(configuration)) continue;
    out.put(field.tag);
    field.write(out, configuration);
  }
}

Result<void> read_tagged_fields(ByteReader& in, Configuration& configuration) {
  for (std::uint8_t last = 0; in.ok() && in.left() > 0;) {
    const auto tag = in.take<std::uint8_t>();
    in.require(tag > last);  // each configuration has one encoding
    if (!in.ok()) break;
    const auto* const field = std::ranges::find(tagged_fields, tag, &TaggedField::tag);
    if (field == tagged_fields.end()) {
      return fail(ErrorCode::wrong_version, "configuration entry: field " + std::to_string(tag) +
                                                ", this build reads fields up to " +
                                                std::to_string(tagged_fields.back().tag));
    }
    field->read(in, configuration);
    in.require(field->is_set(configuration));
    last = tag;
  }
  return {};
}

std::optional<std::string_view> first_tagged_field(const Configuration& configuration) {
  for (const TaggedField& field : tagged_fields) {
    if (field.is_set(configuration)) return field.name;
  }
  return std::nullopt;
}

}  // namespace keel
