// Values as bytes, for messages and for stored records. Numbers are little-endian, a bool or an enum has one byte, and
// a string or a container begins with its length. A format is a struct that says the rest, with static members:
//
//   Length                            the type of those lengths
//   parts(value)                      the members of a struct in their order, as std::tie returns them
//   is_valid(value)                   whether a reader accepts the value; required for enums
//   put(out, value), take(in, value)  the bytes of any other type
#pragma once

#include <algorithm>
#include <array>
#include <optional>
#include <ranges>
#include <span>
#include <string>
#include <tuple>
#include <type_traits>

#include "core/base/assert.hpp"
#include "core/wire/bytes.hpp"
#include "keel/base/error.hpp"
#include "keel/base/ids.hpp"
#include "keel/base/time.hpp"
#include "keel/raft/message.hpp"

namespace keel::wire {

// Error codes in the order of their numbers on the wire, which start at 1. Add new ones at the end.
inline constexpr std::array error_codes{
    ErrorCode::not_leader,
    ErrorCode::no_leader,
    ErrorCode::overloaded,
    ErrorCode::too_large,
    ErrorCode::wrong_term,
    ErrorCode::stopping,
    ErrorCode::discarded,
    ErrorCode::timed_out,
    ErrorCode::leadership_lost,
    ErrorCode::storage_failed,
    ErrorCode::invalid,
    ErrorCode::corrupt,
    ErrorCode::io,
    ErrorCode::wrong_cluster,
    ErrorCode::wrong_node,
    ErrorCode::wrong_incarnation,
    ErrorCode::wrong_version,
    ErrorCode::locked,
    ErrorCode::exists,
    ErrorCode::not_found,
    ErrorCode::compacted,
    ErrorCode::unsupported,
    ErrorCode::failed,
    ErrorCode::conflict,
    ErrorCode::no_quorum,
    ErrorCode::session_expired,
    ErrorCode::no_data,
    ErrorCode::denied,
    ErrorCode::wrong_range,
    ErrorCode::rejected,
    ErrorCode::reply_lost,
};

[[nodiscard]] inline std::uint8_t number_of(ErrorCode code) {
  const auto found = std::ranges::find(error_codes, code);
  KEEL_ASSERT(found != error_codes.end(), "every error code has a number on the wire");
  return static_cast<std::uint8_t>(found - error_codes.begin() + 1);
}

[[nodiscard]] inline std::optional<ErrorCode> error_code_of(std::uint8_t number) {
  if (number == 0 || number > error_codes.size()) return std::nullopt;
  return error_codes[number - 1u];
}

// One function lists the fields of a type for both directions. It takes an `Of<Body> auto&`: a Body to read into, or a
// const Body to write.
template <class T, class Body>
concept Of = std::same_as<std::remove_const_t<T>, Body>;

template <class T>
concept IsId = requires { T(std::uint64_t{}).value(); };
template <class T>
concept IsBytes = std::same_as<T, std::string> || std::same_as<T, std::vector<std::byte>> || std::same_as<T, ByteView>;

template <class Format, class T>
auto parts_in(T& value) {
  if constexpr (Of<T, LogPosition>) {
    return std::tie(value.term, value.index);
  } else if constexpr (requires { value.second; }) {
    return std::tie(value.first, value.second);
  } else {
    return Format::parts(value);
  }
}

// `out` is a ByteWriter or a Writer.
template <class Format, class T>
inline void put_field(auto& out, const T& value) {
  if constexpr (requires { Format::put(out, value); }) {
    Format::put(out, value);
  } else if constexpr (std::same_as<T, ErrorCode>) {
    out.put(number_of(value));
  } else if constexpr (std::same_as<T, bool> || std::is_enum_v<T>) {
    out.put(static_cast<std::uint8_t>(value));
  } else if constexpr (std::unsigned_integral<T>) {
    out.put(value);
  } else if constexpr (IsId<T>) {
    out.put(value.value());
  } else if constexpr (std::same_as<T, Duration>) {
    KEEL_ASSERT(value >= Duration::zero(), "no message carries a negative duration");
    out.put(static_cast<std::uint64_t>(value.count()));
  } else if constexpr (std::same_as<T, WallTime>) {
    out.put(static_cast<std::uint64_t>(value.time_since_epoch().count()));
  } else if constexpr (IsBytes<T>) {
    out.put(static_cast<typename Format::Length>(value.size()));
    out.bytes(std::as_bytes(std::span(value)));
  } else if constexpr (std::ranges::range<T>) {
    out.put(static_cast<typename Format::Length>(value.size()));
    for (const auto& each : value)
      put_field<Format>(out, each);
  } else {
    std::apply([&](const auto&... part) { (put_field<Format>(out, part), ...); }, parts_in<Format>(value));
  }
}

// `in` is a ByteReader, or derived from one. Once a field is missing or invalid, `in.ok()` stays false.
template <class Format, class T>
inline void take_field(auto& in, T& value) {
  using Length = typename Format::Length;
  ByteReader& bytes = in;
  if constexpr (requires { Format::take(in, value); }) {
    Format::take(in, value);
  } else if constexpr (std::same_as<T, ErrorCode>) {
    const auto code = error_code_of(bytes.take<std::uint8_t>());
    bytes.require(code.has_value());
    value = code.value_or(ErrorCode::failed);
  } else if constexpr (std::same_as<T, bool>) {
    value = bytes.flag();
  } else if constexpr (std::is_enum_v<T>) {
    static_assert(requires { Format::is_valid(value); });
    value = static_cast<T>(bytes.take<std::uint8_t>());
  } else if constexpr (std::unsigned_integral<T>) {
    value = bytes.take<T>();
  } else if constexpr (IsId<T>) {
    value = bytes.id<T>();
  } else if constexpr (std::same_as<T, Duration>) {
    value = Duration(static_cast<std::int64_t>(bytes.take<std::uint64_t>()));
    bytes.require(value >= Duration::zero());
  } else if constexpr (std::same_as<T, WallTime>) {
    value = WallTime(WallTime::duration(static_cast<std::int64_t>(bytes.take<std::uint64_t>())));
  } else if constexpr (IsBytes<T>) {
    const ByteView found = bytes.bytes(bytes.take<Length>());
    const auto* const first = reinterpret_cast<const typename T::value_type*>(found.data());
    value = T(first, first + found.size());
  } else if constexpr (requires { typename T::mapped_type; }) {
    for (auto count = bytes.take<Length>(); count > 0 && bytes.ok(); --count)
      take_field<Format>(in, value[bytes.id<typename T::key_type>()]);
  } else if constexpr (std::ranges::range<T>) {
    for (auto count = bytes.take<Length>(); count > 0 && bytes.ok(); --count) {
      typename T::value_type each;
      take_field<Format>(in, each);
      value.insert(value.end(), std::move(each));
    }
  } else {
    std::apply([&](auto&... part) { (take_field<Format>(in, part), ...); }, parts_in<Format>(value));
  }
  if constexpr (requires { Format::is_valid(value); }) bytes.require(Format::is_valid(value));
}

struct MessageFormat {
  using Length = std::uint16_t;
  static bool is_valid(Fitness value) { return value <= Fitness::fit; }
  static bool is_valid(Refusal value) { return value <= Refusal::not_ready; }
  static bool is_valid(EntryKind value) { return value != EntryKind{}; }  // kinds unknown to this build are kept
};

// Writes the fields of a message from `at` on. The caller ensures that there is space for all of them.
class Writer {
 public:
  explicit Writer(std::byte* at) : at_(at) {}
  [[nodiscard]] std::byte* at() const { return at_; }

  void operator()(const auto&... values) { (put_field<MessageFormat>(*this, values), ...); }
  void put(std::unsigned_integral auto value) {
    store(at_, value);
    at_ += sizeof value;
  }
  void bytes(ByteView value) {
    copy_bytes(at_, value);
    at_ += value.size();
  }

 private:
  std::byte* at_;
};

// Reads the fields of a message. Once one is missing or invalid, `ok` stays false and the values read are meaningless.
class Reader : public ByteReader {
 public:
  explicit Reader(ByteView all) : ByteReader(all), end_(all.data() + all.size()) {}
  [[nodiscard]] const std::byte* at() const { return end_ - left(); }

  void operator()(auto&... values) { (take_field<MessageFormat>(*this, values), ...); }
  void skip(std::size_t size) { bytes(size); }

 private:
  const std::byte* end_;
};

}  // namespace keel::wire
