// A state machine whose commands are structs. See docs/guide/typed-commands.md.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <type_traits>
#include <typeinfo>
#include <utility>

#include "keel/port/machine_schema.hpp"
#include "keel/port/simple_machine.hpp"
#include "keel/typed/api.hpp"
#include "keel/typed/compile_errors.hpp"
#include "keel/typed/schema.hpp"
#include "keel/typed/state_saver.hpp"

namespace keel {
namespace detail {

// Whether `version_needed_for` or TypedApi::schedule has decoded this call before, in whichever release accepted it.
// Neither sees a timer that was set with plain bytes, or an entry of Keel's own.
inline bool was_accepted(const Command& command, const TypedCall& call) {
  if (command.is_timer()) return call.callers_version == checked_timer;
  return command.kind == EntryKind::command || command.kind >= EntryKind::application;
}

inline std::string unreadable_message(const Command& command, const TypedCall& call) {
  return "cannot decode the command '" + std::string(call.name) + "' at index " +
         std::to_string(command.index.value()) +
         ", which another release has accepted. Start that release, or give this one the same names and fields and "
         "mark new fields with keel::since. As a last resort, skip_entry drops the command: see "
         "docs/guide/troubleshooting.md";
}

// The type stays unknown with a codec of the user's.
template <class Codec, class T>
SchemaValue schema_of_type(std::string_view command, std::uint32_t since) {
  SchemaValue value(command, since);
  if constexpr (std::is_void_v<T>) {
    value.set_type("void");
  } else if constexpr (requires { Codec::describe(std::type_identity<T>(), value); }) {
    Codec::describe(std::type_identity<T>(), value);
  }
  return value;
}

}  // namespace detail

// Decodes the commands and queries of a TypedApi, and passes them to a `State`, which has one function for each:
//
//   // A second parameter may take the keel::Command, for its time and timers.
//   std::int64_t execute(const Deposit& deposit);
//   std::int64_t answer(const Balance& query) const;
//
// The rules of SimpleMachine::execute apply: an exception stops the machine, so return a refusal as a result, such as a
// std::expected. A snapshot is the `State` in the encoding of the API's codec. Commands wait while it is encoded,
// except for the entries of each SnapshotMap (keel/typed/snapshot_map.hpp).
//
// `version_needed_for` keeps unknown and malformed commands out of the log, so a wrapper or an override must call it.
// If one is in the log, another release has accepted it, and the machine stops rather than lose it. Bytes that are no
// typed call at all get an error reply.
//
// The cluster records the schema of the commands and the state, and a release that would misread them does not start.
// `State` may list parts that have changed on purpose: `static constexpr std::array schema_exceptions = {"close"};`.
template <class Api, class State>
class TypedMachine : public SimpleMachine {
  using Codec = Api::Encoding;

 public:
  using Calls = Api;

  // Throws std::logic_error if a field of a later version starts with another value than an old snapshot gives it. A
  // replica that replays the log would then differ from one that loads the snapshot.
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
      } else if constexpr (requires { state_.execute(std::move(value)); }) {
        return state_.execute(std::move(value));
      } else {
        detail::missing_execute<State, T>();
        return detail::ReportedResult();
      }
    });
    const auto status = static_cast<detail::ReplyStatus>(reply[1]);
    if (status == detail::ReplyStatus::unknown || status == detail::ReplyStatus::malformed) {
      const auto call = detail::parse_call(command.text());
      if (call && detail::was_accepted(command, *call) && !detail::report_unreadable_timer(command))
        throw std::runtime_error(detail::unreadable_message(command, *call));
    }
    command.record_result(reply);
    return reply;
  }

  // For ClientPortOptions::answer: `[&](std::string_view query) { return machine.answer(query); }`.
  [[nodiscard]] std::string answer(std::string_view query) const {
    return dispatch<false>(query, Api::version, [&]<class T>([[maybe_unused]] const T& value) -> decltype(auto) {
      if constexpr (requires { state_.answer(value); }) {
        return state_.answer(value);
      } else {
        return detail::report_missing_answer<State, T>();
      }
    });
  }

  // A field of a later version is left out while no such field is in use, so that the earlier release can load the
  // snapshot. Throws std::logic_error if the state uses a field of a later version than the API has.
  //
  // An override that returns other bytes is saved in one piece. If the state has a SnapshotMap, each snapshot finds
  // that out with a first call, in which this function returns a placeholder.
  [[nodiscard]] std::optional<std::string> save() const override {
    if constexpr (requires(detail::SnapshotDraft& draft) { detail::Drafter<Codec>::write(state_, draft, nullptr); }) {
      const auto write = [this](auto& draft, auto& totals) { detail::Drafter<Codec>::write(state_, draft, totals); };
      if (auto drafted = saver_.try_draft(Api::version, write)) return drafted;
    }
    const std::uint32_t needed = Codec::version_needed_for(state_);
    detail::check_state_version(needed, Api::version);
    std::string bytes = detail::begin_snapshot(needed);
    Codec::encode(state_, needed, bytes);
    return bytes;
  }
  bool load(std::string_view snapshot) override {
    const auto value = detail::parse_snapshot(snapshot);
    return value && value->version <= Api::version && Codec::decode(value->bytes, value->version, state_);
  }
  Result<std::unique_ptr<SnapshotSource>> snapshot() override { return saver_.snapshot_of(*this); }
  void use_node_executor(Executor* executor) override { saver_.use_executor(executor); }

  // Return a lower one to keep the way back to the previous release open.
  [[nodiscard]] std::uint32_t machine_version() const override { return Api::version; }
  // Throws std::invalid_argument for an unknown or malformed command, which the node then refuses.
  [[nodiscard]] std::uint32_t version_needed_for(ByteView command) const override {
    const auto call = detail::parse_call({reinterpret_cast<const char*>(command.data()), command.size()});
    if (!call) return 1;
    if (call->version > Api::version) return call->version;
    const auto status = decode<true>(*call, [](auto /*declaration*/, auto& /*value*/) {});
    if (status != detail::ReplyStatus::done) throw std::invalid_argument(detail::error_for(status, call->name).message);
    return call->version;
  }

  [[nodiscard]] MachineTraits machine_traits() override {
#ifdef __cpp_rtti
    const bool is_derived = typeid(*this) != typeid(TypedMachine);
#else
    const bool is_derived = true;
#endif
    static auto* const schema = new OwnSchema(state_);  // never destroyed, because a replica may outlive `main`
    return {.parts = {.schema = schema, .is_derived = is_derived}, .records_results = true};
  }

 protected:
  // For Splittable::split, which takes the child's part from here and returns
  // `TypedMachine(std::move(part)).snapshot()`.
  [[nodiscard]] State& mutable_state() { return state_; }

 private:
  class OwnSchema final : public detail::MachineSchema {
   public:
    explicit OwnSchema(const State& first) : text_(describe_all(first)) {}

    [[nodiscard]] std::string describe() const override { return text_; }
    [[nodiscard]] std::string_view command_of(std::string_view bytes) const override {
      const auto call = detail::parse_call(bytes);
      return call ? call->name : std::string_view();
    }
    [[nodiscard]] bool has_sign(std::string_view bytes, std::string_view sign) const override {
      const auto call = detail::parse_call(bytes);
      bool is_found = false;
      const auto search = [&](auto /*declaration*/, const auto& value) { is_found = OwnSchema::holds(value, sign); };
      return call && (!detail::try_encoding([&] { TypedMachine::decode<true>(*call, search); }) || is_found);
    }

   private:
    static std::string describe_all([[maybe_unused]] const State& first) {
      std::string text;
      Api::visit_all([&]<class Call>(Call /*declaration*/) {
        if constexpr (Call::is_command) {
          describe_command<Call>(text);
        } else {
          inspect<typename Call::Value>(text);
          inspect<typename Call::Returns>(text);
        }
      });
      detail::SchemaValue state("", 1);
      if constexpr (requires { Codec::describe_value(first, state); }) Codec::describe_value(first, state);
      state.write(text);
      state.write_warnings(text, Api::version);
      if constexpr (requires { State::schema_exceptions; }) {
        for (const auto& name : State::schema_exceptions)
          detail::SchemaValue::write_exception(text, name);
      }
      return text;
    }

    template <class T, class Encoding = typename Api::CallEncoding>
    static bool holds([[maybe_unused]] const T& value, [[maybe_unused]] std::string_view sign) {
      if constexpr (requires { Encoding::has_sign(value, sign); }) return Encoding::has_sign(value, sign);
      return false;
    }

    // A command sees the version through its keel::Command, or through the later fields of its result.
    template <class Call>
    static void describe_command(std::string& text) {
      using Value = typename Call::Value;
      constexpr bool takes_command =
          requires(State& state, Value& value, const Command& command) { state.execute(std::move(value), command); };
      const detail::SchemaValue call =
          detail::schema_of_type<typename Api::CallEncoding, Value>(Call::name, Call::since);
      const detail::SchemaValue result = detail::schema_of_type<Codec, typename Call::Returns>("", 1);
      call.write(text);
      call.write_warnings(text, Api::version);
      result.write_warnings(text, Api::version);
      call.write_seen_version(text, takes_command ? Api::version : result.newest_version(), takes_command);
    }

    template <class T>
    static void inspect([[maybe_unused]] std::string& text) {
      detail::SchemaValue value("", 1);
      if constexpr (requires { Codec::inspect(std::type_identity<T>(), value); })
        Codec::inspect(std::type_identity<T>(), value);
      value.write_warnings(text, Api::version);
    }

    const std::string text_;
  };

  // Passes the call's declaration and value to `use`. A call is read as the release of its own version would read it,
  // so all releases give the same verdict.
  template <bool IsCommand, class Use>
  static detail::ReplyStatus decode(const detail::TypedCall& call, Use use) {
    using enum detail::ReplyStatus;
    detail::ReplyStatus status = unknown;
    Api::visit(call.name, [&]<class Call>(Call declaration) {
      if constexpr (Call::is_command == IsCommand) {
        if (Call::since > call.version) return;
        typename Call::Value value{};
        status = Api::CallEncoding::decode(call.value, call.version, value) ? done : malformed;
        if (status == done) use(declaration, value);
      }
    });
    return status;
  }

  template <bool IsCommand, class Run>
  static std::string dispatch(std::string_view bytes, std::uint32_t version, Run run) {
    using enum detail::ReplyStatus;
    const auto call = detail::parse_call(bytes);
    if (!call) return detail::begin_reply(malformed);
    if (call->version > version) return detail::begin_reply(too_new);
    std::string reply;
    const auto status = decode<IsCommand>(*call, [&]<class Call>(Call /*declaration*/, Call::Value& value) {
      reply = reply_to<Call>(value, std::min(version, call->callers_version), run);
    });
    return status == done ? std::move(reply) : detail::begin_reply(status);
  }

  template <class Call, class Run>
  static std::string reply_to(Call::Value& value, std::uint32_t version, Run& run) {
    using Returned = std::remove_cvref_t<decltype(run(value))>;
    std::string reply = detail::begin_reply(detail::ReplyStatus::done, version);
    if constexpr (!std::is_same_v<Returned, typename Call::Returns>) {
      if constexpr (!std::is_same_v<Returned, detail::ReportedResult>)
        detail::wrong_result_type<typename Call::Value, typename Call::Returns, Returned>();
    } else if constexpr (std::is_void_v<Returned>) {
      run(value);
    } else {
      const auto& result = run(value);
      if (!detail::try_encoding([&] { Codec::encode(result, version, reply); }))
        return detail::begin_reply(detail::ReplyStatus::done, 0);
    }
    return reply;
  }

  State state_{};
  detail::StateSaver saver_;
};

}  // namespace keel
