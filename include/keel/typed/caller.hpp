// Submits structs, and returns their results. See docs/guide/typed-commands.md.
//
// This header needs no Boost. Include keel/typed/asio.hpp for Asio's completion tokens.
#pragma once

#include <future>
#include <memory>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "keel/node/node.hpp"
#include "keel/port/call_options.hpp"
#include "keel/port/future.hpp"
#include "keel/replica/callback.hpp"
#include "keel/typed/compile_errors.hpp"
#include "keel/typed/machine.hpp"

namespace keel {

class Replica;

namespace detail {

// A node reports every exception of `version_needed_for` as `invalid`, with words of its own before the message.
inline Error unwrap_refusal(Error error, std::string_view name) {
  if (error.code != ErrorCode::invalid) return error;
  for (const ReplyStatus status : {ReplyStatus::unknown, ReplyStatus::malformed}) {
    if (Error own = error_for(status, name); error.message.ends_with(own.message)) return own;
  }
  return error;
}

// Turns the outcome of a plain call into that of a `T`, and passes it to `handler`.
template <class Api, class T, class Handler>
struct ReplyDecoder {
  void operator()(Result<Applied> applied) {
    (*this)(applied ? Result<std::string>(std::move(applied->reply)) : std::unexpected(std::move(applied).error()));
  }
  void operator()(Result<std::string> reply) {
    using Decoded = Result<typename Api::template ResultOf<T>>;
    constexpr std::string_view name = Api::template CallOf<T>::name;
    std::move(handler)(reply ? Api::template decode_reply<T>(*reply)
                             : Decoded(std::unexpect, unwrap_refusal(std::move(reply).error(), name)));
  }

  Handler handler;
};

template <class Api, class T, class Handler>
ReplyDecoder<Api, T, Handler> decoder_for(Handler handler) {
  return {std::move(handler)};
}

// A host's Group and its sessions call a completion on their own thread. The other targets know executors.
template <class Target>
concept TakesOnlyCompletions = requires(Target& target) { target.submit(std::string_view(), CallOptions(), {}); };

// A Client has no state machine that could get a context.
template <class Target>
concept TakesContext = requires(Target& target) { target.submit(std::string_view(), Context()); };

// Owns a temporary, such as `client.group(7)`, and only points to anything else.
template <class Target>
std::shared_ptr<std::remove_reference_t<Target>> hold(Target&& target) {
  if constexpr (std::is_lvalue_reference_v<Target>) {
    return {std::shared_ptr<void>(), &target};
  } else {
    return std::make_shared<Target>(std::forward<Target>(target));
  }
}

template <class State, class Query>
decltype(auto) answer_of(const State& state, const Query& query) {
  if constexpr (requires { state.answer(query); }) {
    return state.answer(query);
  } else {
    return report_missing_answer<State, Query>();
  }
}

// Selects an overload of `start_typed_call`. keel/typed/asio.hpp adds a better match, which takes any token.
template <class Target, class Value>
struct TypedOperation {};

template <class Operation, class Begin, class Token>
void start_typed_call(Operation /*operation*/, Begin /*begin*/, Token&& /*token*/) {
  static_assert(
      !std::is_same_v<Token, Token>,
      "a callback must take the call's Result; for Asio's tokens and executors, include <keel/typed/asio.hpp>");
}

}  // namespace detail

// The commands and queries of `Api` as calls of a `Target`: a Replica, a Replica::Session, a Client, or a group of a
// client or a host. `typed` makes one. Copy it freely. It only points to a target that is no temporary, which must stay
// where it is.
//
// Threads, options and errors are those of the target's own calls, and those of TypedApi::decode_reply. Each call
// returns a future, or takes a callback after its options. What the codec throws for a value that it cannot encode
// reaches the caller.
template <class Api, class Target, class Machine = void>
class TypedCaller {
  template <class T>
  using ResultOf = Api::template ResultOf<T>;

 public:
  explicit TypedCaller(std::shared_ptr<Target> target, const Machine* machine = nullptr)
      : target_(std::move(target)), machine_(machine) {}

  // Replicates a command, and returns what the state's `execute` has returned for it.
  template <class T>
  [[nodiscard]] std::future<Result<ResultOf<T>>> submit(const T& command, CallOptions options = {}) const {
    auto [done, future] = make_future<ResultOf<T>>();
    submit(command, options, std::move(done));
    return std::move(future);
  }
  template <class T, class Token>
  auto submit(const T& command, CallOptions options, Token&& token) const {
    if constexpr (!Api::template CallOf<T>::is_command) detail::not_a_command<T>();
    return start<T>([target = target_, bytes = Api::encode(command), options](
                        auto done) { target->submit(bytes, options, detail::decoder_for<Api, T>(std::move(done))); },
                    std::forward<Token>(token));
  }

  // With a context, as in Replica::submit. An `execute` that takes the keel::Command finds it there.
  template <class T, class Object>
    requires detail::TakesContext<Target>
  [[nodiscard]] std::future<Result<ResultOf<T>>> submit(const T& command, std::shared_ptr<Object> context,
                                                        CallOptions options = {}) const {
    auto [done, future] = make_future<ResultOf<T>>();
    submit(command, std::move(context), options, std::move(done));
    return std::move(future);
  }
  template <class T, class Token>
    requires detail::TakesContext<Target>
  auto submit(const T& command, Context context, CallOptions options, Token&& token) const {
    if constexpr (!Api::template CallOf<T>::is_command) detail::not_a_command<T>();
    return start<T>(
        [target = target_, bytes = Api::encode(command), context = std::move(context), options](auto done) {
          target->submit(bytes, context, options, detail::decoder_for<Api, T>(std::move(done)));
        },
        std::forward<Token>(token));
  }

  // Returns the state's answer to a query, with the guarantees of Replica::read.
  template <class T>
  [[nodiscard]] std::future<Result<ResultOf<T>>> read(T query, ReadOptions options = {}) const {
    auto [done, future] = make_future<ResultOf<T>>();
    read(std::move(query), options, std::move(done));
    return std::move(future);
  }
  template <class T, class Token>
  auto read(T query, ReadOptions options, Token&& token) const {
    if constexpr (Api::template CallOf<T>::is_command) detail::not_a_query<T>();
    if constexpr (std::is_void_v<Machine>) {
      static_assert(!detail::TakesOnlyCompletions<Target>,
                    "to read on a host's group, use keel::typed<Machine>(group)");
      static_assert(!requires { target_->read([] {}); }, "to read on a replica, use keel::typed(replica, machine)");
      return start<T>([target = target_, bytes = Api::encode(query), options](
                          auto done) { target->read(bytes, options, detail::decoder_for<Api, T>(std::move(done))); },
                      std::forward<Token>(token));
    } else if constexpr (detail::TakesOnlyCompletions<Target>) {
      auto answer = [query = std::move(query)](const Machine& machine) -> ResultOf<T> {
        return detail::answer_of(machine.state(), query);
      };
      return start<T>(
          [target = target_, answer = std::move(answer), options](auto done) mutable {
            target->template read<Machine>(std::move(answer), options, std::move(done));
          },
          std::forward<Token>(token));
    } else {
      return target_->read(
          [machine = machine_, query = std::move(query)]() -> ResultOf<T> {
            return detail::answer_of(machine->state(), query);
          },
          options, std::forward<Token>(token));
    }
  }

 private:
  template <class T, class Begin, class Token>
  static auto start(Begin begin, Token&& token) {
    if constexpr (detail::PlainCallback<Token, ResultOf<T>>) {
      begin(detail::callback_of<ResultOf<T>>(std::forward<Token>(token)));
    } else {
      return start_typed_call(detail::TypedOperation<Target, ResultOf<T>>(), std::move(begin),
                              std::forward<Token>(token));
    }
  }

  std::shared_ptr<Target> target_;
  const Machine* machine_;  // only for a Replica
};

// For a client, its group or a session: `keel::typed<BankApi>(client).submit(Deposit{"ann", 5}).get()`. A session has
// no reads.
template <class Api, class Target>
  requires requires { typename Api::Encoding; }
[[nodiscard]] auto typed(Target&& target) {
  return TypedCaller<Api, std::remove_reference_t<Target>>(detail::hold(std::forward<Target>(target)));
}

// For a host's group, whose machine is this TypedMachine or derives from it:
// `keel::typed<BankMachine>(*host.group(7))`.
template <class Machine, detail::TakesOnlyCompletions Target>
  requires requires { typename Machine::Calls; }
[[nodiscard]] auto typed(Target group) {
  return TypedCaller<typename Machine::Calls, Target, Machine>(detail::hold(std::move(group)));
}

// For a replica and the machine that it runs, which may be inside wrappers. Its queries are not encoded.
template <class Target, class Api, class State>
[[nodiscard]] auto typed(Target& replica, const TypedMachine<Api, State>& machine) {
  static_assert(!std::is_same_v<std::remove_const_t<Target>, Result<Replica>>,
                "Replica::open returns a Result: check it, and then call keel::typed(*replica, machine)");
  return TypedCaller<Api, Target, TypedMachine<Api, State>>(detail::hold(replica), &machine);
}

}  // namespace keel
