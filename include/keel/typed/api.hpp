// The list of a machine's commands and queries, which its servers and clients share. See docs/guide/typed-commands.md.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <exception>
#include <new>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>

#include "keel/port/state_machine.hpp"
#include "keel/typed/compile_errors.hpp"
#include "keel/typed/message.hpp"

namespace keel {
namespace detail {

template <class Codec>
struct CallCodec : std::type_identity<Codec> {};
template <class Codec>
  requires requires { typename Codec::ForCalls; }
struct CallCodec<Codec> : std::type_identity<typename Codec::ForCalls> {};

// False if the codec refuses a value, as it then does on every replica. Others may have enough memory, so that is no
// refusal.
template <class Encode>
bool try_encoding(Encode encode) {
  try {
    encode();
    return true;
  } catch (const std::bad_alloc&) {
    throw;
  } catch (const std::exception&) {
    return false;
  }
}

}  // namespace detail

// A string literal as a template argument.
template <std::size_t Size>
struct CallName {
  static_assert(Size > 1 && Size <= 256, "the name of a command or a query needs 1 to 255 bytes");
  consteval CallName(const char (&literal)[Size]) { std::copy_n(literal, Size, letters.begin()); }
  std::array<char, Size> letters = {};
};

// Declares the struct `T` as a command with the result `R`, which may be void. The log stores `Name`, so it must never
// change. `Since` is the machine version that has added the command.
template <CallName Name, class T, class R = void, std::uint32_t Since = 1>
struct TypedCommand {
  using Value = T;
  using Returns = R;
  static constexpr std::string_view name{Name.letters.data(), Name.letters.size() - 1};
  static constexpr std::uint32_t since = Since;
  static constexpr bool is_command = true;
};

// Declares the struct `T` as a query with the result `R`.
template <CallName Name, class T, class R>
struct TypedQuery : TypedCommand<Name, T, R> {
  static constexpr bool is_command = false;
};

// The commands and queries of a machine whose newest version is `Version`.
//
//   using BankApi = keel::TypedApi<keel::CerealCodec, 1, keel::TypedCommand<"deposit", Deposit, std::int64_t>,
//                                  keel::TypedQuery<"balance", Balance, std::int64_t>>;
//
// `Codec` turns commands, queries, results and the state into bytes. Use CerealCodec (keel/typed/cereal.hpp), or a
// class of your own with these functions for each of those types:
//
//   // The highest machine version among the fields that `value` uses, and 1 if there is none.
//   static std::uint32_t version_needed_for(const T& value);
//   // Appends to `bytes`, without the fields of later versions. Equal values must give equal bytes.
//   static void encode(const T& value, std::uint32_t version, std::string& bytes);
//   // Replaces `value`. `bytes` may be anything: return false if they are not valid, with the same verdict on every
//   replica. static bool decode(std::string_view bytes, std::uint32_t version, T& value);
//
// If the codec has a member type `ForCalls`, that is the codec of commands and queries, which can so have lower limits.
template <class Codec, std::uint32_t Version, class... Calls>
class TypedApi {
  template <class T>
  static consteval std::size_t position_of() {
    constexpr std::array<bool, sizeof...(Calls)> matches = {std::is_same_v<T, typename Calls::Value>...};
    if constexpr (std::ranges::count(matches, true) != 1) {
      detail::not_in_api<T>();
      return 0;
    }
    return static_cast<std::size_t>(std::ranges::find(matches, true) - matches.begin());
  }
  template <class Call>
  static constexpr bool has_own_name = ((Call::name == Calls::name ? 1 : 0) + ...) == 1;

  static_assert((has_own_name<Calls> && ...), "two commands or queries have the same name");
  static_assert(((Calls::since >= 1 && Calls::since <= Version) && ...),
                "the version of a command must be from 1 to that of the TypedApi");

 public:
  using Encoding = Codec;
  using CallEncoding = detail::CallCodec<Codec>::type;
  static constexpr std::uint32_t version = Version;

  // The TypedCommand or TypedQuery of the struct `T`, and the type of its result.
  template <class T>
  using CallOf = std::tuple_element_t<position_of<T>(), std::tuple<Calls...>>;
  template <class T>
  using ResultOf = CallOf<T>::Returns;

  // The bytes of a command or a query, for whatever takes plain ones, such as `submit_all` or the simulator.
  template <class T>
  [[nodiscard]] static std::string encode(const T& value) {
    return encode_for(value, needed_for(value), Version);
  }

  // The struct in such bytes, for example in a command that a Consumer delivers. Errors: `not_found` (the bytes are
  // another call, or none), `wrong_version` (they need a later version than this API has), `invalid`.
  template <class T>
  [[nodiscard]] static Result<T> decode(std::string_view bytes) {
    const std::string name(CallOf<T>::name);
    const auto call = detail::parse_call(bytes);
    if (!call || call->name != name) return fail(ErrorCode::not_found, "the bytes are not a call of '" + name + "'");
    if (call->version > Version)
      return fail(ErrorCode::wrong_version, "this call of '" + name + "' needs a later version: upgrade this program");
    Result<T> value;
    if (CallEncoding::decode(call->value, call->version, *value)) return value;
    return fail(ErrorCode::invalid, "cannot decode '" + name + "': its struct has other fields in this program");
  }

  // The result in the reply to a `T`. These errors mean that the machine has not changed: `unsupported` (it does not
  // know the name), `invalid` (it cannot decode the value), `wrong_version`. With `failed`, the call has run and its
  // result could not be encoded, or the reply is not that of a `T`.
  template <class T>
  [[nodiscard]] static Result<ResultOf<T>> decode_reply(std::string_view reply) {
    const auto value = detail::parse_reply(reply, CallOf<T>::name);
    if (!value) return std::unexpected(value.error());
    if (value->version == 0)
      return fail(ErrorCode::failed,
                  "'" + std::string(CallOf<T>::name) + "' has run, but the codec refuses its result");
    if constexpr (std::is_void_v<ResultOf<T>>) {
      return {};
    } else {
      Result<ResultOf<T>> result;
      if (!Codec::decode(value->bytes, value->version, *result)) return detail::undecodable_reply(CallOf<T>::name);
      return result;
    }
  }

  // Sets a timer that executes the command `later`; see Command::schedule. It also fails with `wrong_version` if
  // `later` needs a higher version than `running` has, and with `invalid` if the codec refuses `later`.
  template <class T>
  static Result<void> schedule(const Command& running, std::string_view id, WallTime when, const T& later) {
    static_assert(CallOf<T>::is_command, "a timer needs a command, not a query");
    std::uint32_t needed = 0;
    std::string bytes;
    bool is_readable = false;  // a timer that is not would stop every replica
    const bool is_encoded = detail::try_encoding([&] {
      needed = needed_for(later);
      bytes = encode_for(later, needed, detail::checked_timer);
      T copy{};
      is_readable = CallEncoding::decode(detail::parse_call(bytes).value().value, needed, copy);
    });
    if (!is_encoded || !is_readable) return fail(ErrorCode::invalid, "the codec refuses this timer's command");
    if (needed > running.version)
      return fail(ErrorCode::wrong_version, "this timer's command needs a later machine version than the cluster has");
    return running.schedule(id, when, bytes);
  }

  // Calls `visitor` with the TypedCommand or TypedQuery of this name, if there is one.
  template <class Visitor>
  static void visit(std::string_view name, Visitor visitor) {
    (void)((name == Calls::name && (visitor(Calls()), true)) || ...);
  }
  // Calls `visitor` with each TypedCommand and TypedQuery.
  template <class Visitor>
  static void visit_all([[maybe_unused]] Visitor visitor) {
    (visitor(Calls()), ...);
  }

 private:
  template <class T>
  static std::uint32_t needed_for(const T& value) {
    return std::max(CallOf<T>::since, CallEncoding::version_needed_for(value));
  }

  template <class T>
  static std::string encode_for(const T& value, std::uint32_t needed, std::uint32_t callers_version) {
    std::string bytes = detail::begin_call(needed, callers_version, CallOf<T>::name);
    CallEncoding::encode(value, needed, bytes);
    return bytes;
  }
};

}  // namespace keel
