// Random runs of a TypedMachine. See docs/guide/simulation.md.
#pragma once

#include <concepts>
#include <functional>
#include <memory>
#include <optional>
#include <ranges>
#include <sstream>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "keel/sim/random_run.hpp"

namespace keel::sim {
namespace detail {

using MakeCall = std::function<std::string(Random&)>;

template <class Api, class Source>
void add_source(Source source, std::vector<MakeCall>& commands, std::vector<MakeCall>& queries) {
  if constexpr (std::invocable<Source&, Random&>) {
    using Value = std::remove_cvref_t<std::invoke_result_t<Source&, Random&>>;
    (Api::template CallOf<Value>::is_command ? commands : queries)
        .emplace_back([source = std::move(source)](Random& random) mutable { return Api::encode(source(random)); });
  } else {
    (Api::template CallOf<Source>::is_command ? commands : queries)
        .emplace_back([bytes = Api::encode(source)](Random&) { return bytes; });
  }
}

inline MakeCall any_of(std::vector<MakeCall> calls) {
  if (calls.empty()) return {};
  return [calls = std::move(calls)](Random& random) { return calls[random.below(calls.size())](random); };
}

template <class T>
void show_value(std::ostream& text, const T& value) {
  if constexpr (std::is_arithmetic_v<T>) {
    text << +value;
  } else if constexpr (std::is_same_v<T, std::string>) {
    text << '"' << value << '"';
  } else if constexpr (requires { text << value; }) {
    text << value;
  } else if constexpr (std::is_enum_v<T>) {
    text << +std::to_underlying(value);
  } else if constexpr (requires { requires std::same_as<T, std::optional<typename T::value_type>>; }) {
    value ? detail::show_value(text, *value) : void(text << "nothing");
  } else if constexpr (requires { typename T::unexpected_type; }) {
    if (!value) return detail::show_value(text << "the error ", value.error());
    if constexpr (std::is_void_v<typename T::value_type>) {
      text << "success";
    } else {
      detail::show_value(text, *value);
    }
  } else if constexpr (requires { typename T::second_type; }) {
    detail::show_value(text, value.first);
    detail::show_value(text << ": ", value.second);
  } else if constexpr (std::ranges::input_range<const T>) {
    text << '[';
    for (const char* comma = ""; const auto& element : value)
      detail::show_value(text << std::exchange(comma, ", "), element);
    text << ']';
  } else {
    text << "{...}";
  }
}

template <class Api>
std::string show_reply(std::string_view name, std::string_view reply) {
  std::ostringstream text;
  Api::visit(name, [&]<class Call>(Call /*declaration*/) {
    if constexpr (!std::is_void_v<typename Call::Returns>) {
      if (const auto result = Api::template decode_reply<typename Call::Value>(reply))
        detail::show_value(text, *result);
    }
  });
  return text.str();
}

}  // namespace detail

// The options with which `run_seed` tests a TypedMachine, with sessions, timers, queries and RunOptions::replays. Each
// source is a command or a query, or a function that draws one from a `Random&`. The commands are equally frequent, and
// so are the queries. Draw from few keys, so that the calls meet.
//
//   const auto options = typed_options<BankMachine>([](Random& random) { return Deposit{random.between(1, 9)}; },
//                                                   Balance{});
//   const RunReport report = run_seed(1, "storm", options);
//
// If `Machine` has no default constructor, set `machine` in the result. A failure shows the fields of a struct only if
// the struct has an `operator<<`.
template <class Machine, class... Sources>
[[nodiscard]] RunOptions typed_options(Sources... sources) {
  static_assert(
      requires { typename Machine::Calls; },
      "typed_options needs a keel::TypedMachine<Api, State>, not the state alone");
  using Api = Machine::Calls;
  std::vector<detail::MakeCall> commands;
  std::vector<detail::MakeCall> queries;
  (detail::add_source<Api>(std::move(sources), commands, queries), ...);

  RunOptions options;
  if constexpr (std::is_default_constructible_v<Machine>)
    options.machine = [](NodeId) { return std::make_unique<Machine>(); };
  options.command = detail::any_of(std::move(commands));
  options.query = detail::any_of(std::move(queries));
  options.answer = [](StateMachine& machine, std::string_view query) {
    return dynamic_cast<Machine&>(machine).answer(query);
  };
  options.show_reply = detail::show_reply<Api>;
  options.uses_timers = options.sessions = options.replays = true;
  return options;
}

}  // namespace keel::sim
