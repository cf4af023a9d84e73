// A state machine whose commands are structs. See docs/guide/typed-commands.md.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "keel/port/simple_machine.hpp"
#include "keel/typed/api.hpp"

namespace keel {

// Decodes the commands and queries of a TypedApi, and passes them to a `State`, which has one function for each:
//
//   std::int64_t execute(const Deposit& deposit);  // a second parameter may take the keel::Command, for its time and timers
//   std::int64_t answer(const Balance& query) const;
//
// The rules of SimpleMachine::execute apply: an exception stops the machine, so return a refusal as a result, such as a
// std::expected. An unknown or malformed command gets an error reply, and does not reach the state. A snapshot is the `State`
// in the encoding of the API's codec.
template <class Api, class State>
class TypedMachine : public SimpleMachine {
  using Codec = Api::Encoding;

 public:
  TypedMachine() = default;
  explicit TypedMachine(State first) : state_(std::move(first)) {}

  // Only on the machine's thread, such as in a read.
  [[nodiscard]] const State& state() const { return state_; }

  Reply execute(const Command& command) override {
    const std::uint32_t version = std::min(command.version, Api::version);
    return dispatch<true>(command.text(), version, [&]<class T>(T& value) -> decltype(auto) {
      if constexpr (requires { state_.execute(std::move(value), command); }) {
        return state_.execute(std::move(value), command);
      } else {
        return state_.execute(std::move(value));
      }
    });
  }

  // For ClientPortOptions::answer: `[&](std::string_view query) { return machine.answer(query); }`.
  [[nodiscard]] std::string answer(std::string_view query) const {
    return dispatch<false>(query, Api::version,
                           [&](const auto& value) -> decltype(auto) { return state_.answer(value); });
  }

  // A field of a later version is left out while no such field is in use, so that the earlier release can load the snapshot.
  // Throws std::logic_error if the state uses a field of a later version than the API has.
  [[nodiscard]] std::optional<std::string> save() const override {
    const std::uint32_t needed = Codec::version_needed_for(state_);
    if (needed > Api::version)
      throw std::logic_error("the state has a field of version " + std::to_string(needed) +
                             ": raise that of the TypedApi");
    std::string bytes = detail::begin_snapshot(needed);
    Codec::encode(state_, needed, bytes);
    return bytes;
  }
  bool load(std::string_view snapshot) override {
    const auto value = detail::parse_snapshot(snapshot);
    return value && value->version <= Api::version && Codec::decode(value->bytes, value->version, state_);
  }

  // Return a lower one to keep the way back to the previous release open.
  [[nodiscard]] std::uint32_t machine_version() const override { return Api::version; }
  [[nodiscard]] std::uint32_t version_needed_for(ByteView command) const override {
    const auto call = detail::parse_call({reinterpret_cast<const char*>(command.data()), command.size()});
    return call ? call->version : 1;
  }

 private:
  // A call is read as the release of its own version would read it, so all releases give the same reply.
  template <bool IsCommand, class Run>
  static std::string dispatch(std::string_view bytes, std::uint32_t version, Run run) {
    using enum detail::ReplyStatus;
    const auto call = detail::parse_call(bytes);
    if (!call) return detail::begin_reply(malformed);
    if (call->version > version) return detail::begin_reply(too_new);
    std::string reply;
    Api::visit(call->name, [&]<class Call>(Call /*declaration*/) {
      if constexpr (Call::is_command == IsCommand) {
        if (Call::since <= call->version) reply = reply_to<Call>(*call, std::min(version, call->callers_version), run);
      }
    });
    return reply.empty() ? detail::begin_reply(unknown) : std::move(reply);
  }

  template <class Call, class Run>
  static std::string reply_to(const detail::TypedCall& call, std::uint32_t version, Run& run) {
    typename Call::Value value{};
    if (!Codec::decode(call.value, call.version, value)) return detail::begin_reply(detail::ReplyStatus::malformed);
    static_assert(std::is_same_v<std::remove_cvref_t<decltype(run(value))>, typename Call::Returns>,
                  "execute and answer must return the type that the TypedApi declares");
    std::string reply = detail::begin_reply(detail::ReplyStatus::done, version);
    if constexpr (std::is_void_v<typename Call::Returns>) {
      run(value);
    } else {
      Codec::encode(run(value), version, reply);
    }
    return reply;
  }

  State state_{};
};

}  // namespace keel
