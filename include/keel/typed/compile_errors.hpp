// The compiler's errors for slips in a typed machine. Only Keel's own headers use what is declared here.
//
// A static_assert cannot name a type in its text. A call of an unavailable function can, because GCC and Clang print
// its template arguments in the line of the error.
#pragma once

#include <type_traits>

namespace keel::detail {

template <class State, class Command>
__attribute__((unavailable("the state needs a public function execute(const Command&) for this command"))) void
missing_execute();

template <class State, class Query>
__attribute__((unavailable("the state needs a public function answer(const Query&) const for this query"))) void
missing_answer();

template <class State, class Query>
__attribute__((unavailable("a query must not change the state: add const after the parameters of answer"))) void
answer_is_not_const();

template <class Call, class Declared, class Returned>
__attribute__((unavailable("execute and answer must return the type that the TypedApi declares"))) void
wrong_result_type();

template <class Call>
__attribute__((unavailable("this type must be in the TypedApi, and only once"))) void not_in_api();

template <class Query>
__attribute__((unavailable("this is a query: pass it to read"))) void not_a_command();

template <class Command>
__attribute__((unavailable("this is a command: pass it to submit"))) void not_a_query();

// `Within` is empty, or the plain struct whose member has that type.
template <class Type, class... Within>
__attribute__((unavailable(
    "this type needs a function void serialize(auto& archive), because it is not a struct with only public members "
    "and no constructor or base class. For a type of the standard library, include its header from cereal/types"))) void
missing_serialize();

template <class Struct>
__attribute__((unavailable(
    "this struct needs a function void serialize(auto& archive), because it has a C array (use std::array) or over "
    "100 members"))) void
missing_serialize_for_members();

template <class Type, class... Within>
__attribute__((
    unavailable("the order of an unordered container differs between replicas: use std::map or std::set"))) void
unordered_container();

template <class Type, class... Within>
__attribute__((
    unavailable("a pointer or a view means nothing on another replica: store the value, such as a std::string"))) void
pointer_or_view();

template <class Type, class... Within>
__attribute__((unavailable("a const member cannot be loaded: remove const, or make it static"))) void const_member();

// Stands for the result of a function whose absence has been reported, so that no further error follows.
struct ReportedResult {
  template <class T>
  operator T() const;  // NOLINT(google-explicit-constructor)
};

// Reports why `answer` cannot be called.
template <class State, class Query>
ReportedResult report_missing_answer() {
  if constexpr (requires(State& state, const Query& query) { state.answer(query); }) {
    answer_is_not_const<State, Query>();
  } else {
    missing_answer<State, Query>();
  }
  return {};
}

}  // namespace keel::detail
