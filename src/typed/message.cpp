#include "keel/typed/message.hpp"

#include <fmt/format.h>

namespace keel::detail {
namespace {

constexpr std::size_t version_size = 4;

void append_version(std::string& bytes, std::uint32_t version) {
  for (std::size_t place = 0; place < version_size; ++place)
    bytes.push_back(static_cast<char>(version >> (8 * place)));
}

std::uint32_t version_at(std::string_view bytes, std::size_t offset) {
  std::uint32_t version = 0;
  for (std::size_t place = 0; place < version_size; ++place)
    version |= std::uint32_t{static_cast<std::uint8_t>(bytes[offset + place])} << (8 * place);
  return version;
}

}  // namespace

std::string begin_call(std::uint32_t version, std::uint32_t callers_version, std::string_view name) {
  std::string bytes = "T";
  append_version(bytes, version);
  append_version(bytes, callers_version);
  bytes.push_back(static_cast<char>(name.size()));
  bytes += name;
  return bytes;
}

std::string begin_reply(ReplyStatus status, std::uint32_t version) {
  std::string bytes = {'R', static_cast<char>(status)};
  append_version(bytes, version);
  return bytes;
}

std::string begin_snapshot(std::uint32_t version) {
  std::string bytes = "S";
  append_version(bytes, version);
  return bytes;
}

std::optional<TypedCall> parse_call(std::string_view bytes) {
  constexpr std::size_t name_offset = 2 + (2 * version_size);
  if (bytes.size() < name_offset || bytes[0] != 'T') return std::nullopt;
  const std::size_t name_size = static_cast<std::uint8_t>(bytes[name_offset - 1]);
  if (bytes.size() < name_offset + name_size) return std::nullopt;
  const TypedCall call{.version = version_at(bytes, 1),
                       .callers_version = version_at(bytes, 1 + version_size),
                       .name = bytes.substr(name_offset, name_size),
                       .value = bytes.substr(name_offset + name_size)};
  if (call.version == 0 || call.callers_version == 0) return std::nullopt;
  return call;
}

Result<TypedValue> parse_reply(std::string_view bytes, std::string_view name) {
  if (bytes.size() < 2 + version_size || bytes[0] != 'R') return undecodable_reply(name);
  switch (static_cast<ReplyStatus>(bytes[1])) {
    case ReplyStatus::done: return TypedValue{.version = version_at(bytes, 2), .bytes = bytes.substr(2 + version_size)};
    case ReplyStatus::unknown:
      return fail(ErrorCode::unsupported, fmt::format("the cluster's machine has no command or query '{}'", name));
    case ReplyStatus::malformed:
      return fail(ErrorCode::invalid,
                  fmt::format("the cluster's machine cannot decode '{}': its struct has other fields there", name));
    case ReplyStatus::too_new:
      return fail(ErrorCode::wrong_version,
                  fmt::format("this call of '{}' needs a later machine version: upgrade all replicas", name));
  }
  return undecodable_reply(name);
}

std::optional<TypedValue> parse_snapshot(std::string_view bytes) {
  if (bytes.size() < 1 + version_size || bytes[0] != 'S') return std::nullopt;
  return TypedValue{.version = version_at(bytes, 1), .bytes = bytes.substr(1 + version_size)};
}

std::unexpected<Error> undecodable_reply(std::string_view name) {
  return fail(ErrorCode::failed,
              fmt::format("cannot decode the reply to '{}': does the cluster run a machine with this TypedApi?", name));
}

}  // namespace keel::detail
