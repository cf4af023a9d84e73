// A state machine whose commands are structs. See docs/guide/typed-commands.md.
#pragma once

#include <algorithm>
#include <atomic>
#include <bit>
#include <cstdint>
#include <cstdio>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "keel/port/simple_machine.hpp"
#include "keel/typed/api.hpp"

namespace keel {
namespace detail {

// Only the 1st, 2nd, 4th and so on in this process, or any client could fill the log.
inline void print_unreadable(const Command& command) {
  static std::atomic<std::uint64_t> count = 0;
  if (!std::has_single_bit(++count)) return;
  std::fprintf(stderr,
               "keel: the typed command at index %s is unknown or malformed, and has no effect. If an earlier release "
               "has accepted it, put back that release's names and fields\n",
               std::to_string(command.index.value()).c_str());
}

}  // namespace detail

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
  using Calls = Api;

  // Throws std::logic_error if a field of a later version starts with another value than an old snapshot gives it. A replica
  // that replays the log would then differ from one that loads the snapshot.
  TypedMachine() {
    if (Codec::version_needed_for(state_) > 1)
      throw std::logic_error(
          "a field of the first state differs from its default: pass its initializer to keel::since");
  }
  explicit TypedMachine(State first) : state_(std::move(first)) {}

  // Only on the machine's thread, such as in a read.
  [[nodiscard]] const State& state() const { return state_; }

  Reply execute(const Command& command) override {
    const std::uint32_t version = std::min(command.version, Api::version);
    Reply reply = dispatch<true>(command.text(), version, [&]<class T>(T& value) -> decltype(auto) {
      if constexpr (requires { state_.execute(std::move(value), command); }) {
        static_assert(
            !requires { state_.execute(std::move(value)); },
            "an execute with the keel::Command and one without both take this struct, perhaps as its base "
            "class: give both that parameter");
        return state_.execute(std::move(value), command);
      } else {
        return state_.execute(std::move(value));
      }
    });
    const auto status = static_cast<detail::ReplyStatus>(reply[1]);
    if (status == detail::ReplyStatus::unknown || status == detail::ReplyStatus::malformed) report_unreadable(command);
    return reply;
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

 protected:
  // For Splittable::split, which takes the child's part from here and returns `TypedMachine(std::move(part)).snapshot()`.
  [[nodiscard]] State& mutable_state() { return state_; }

  // Called for an unknown or malformed command. Either a client has another TypedApi, or this release has renamed a command or
  // changed its fields, and is dropping what was acknowledged. Writes to standard error, unless you override it.
  virtual void report_unreadable(const Command& command) { detail::print_unreadable(command); }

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
    if (!Api::CallEncoding::decode(call.value, call.version, value))
      return detail::begin_reply(detail::ReplyStatus::malformed);
    static_assert(std::is_same_v<std::remove_cvref_t<decltype(run(value))>, typename Call::Returns>,
                  "execute and answer must return the type that the TypedApi declares");
    std::string reply = detail::begin_reply(detail::ReplyStatus::done, version);
    if constexpr (std::is_void_v<typename Call::Returns>) {
      run(value);
    } else {
      const auto& result = run(value);
      if (!detail::try_encoding([&] { Codec::encode(result, version, reply); }))
        return detail::begin_reply(detail::ReplyStatus::done, 0);
    }
    return reply;
  }

  State state_{};
};

}  // namespace keel
