// What the tests of schemas share.
#pragma once

#include <array>
#include <cstdint>
#include <string>

#include "keel/typed.hpp"
#include "runtime/machine/schema.hpp"

namespace keel::test::schemas {

template <class T>
std::string schema_of() {
  std::string text;
  keel::detail::schema_of_type<CerealCodec, T>("put", 1).write(text);
  return text;
}

// Why a release with the type `New` does not start after one with `Old`; empty if it does.
template <class Old, class New>
std::string refusal(std::uint32_t used = 1) {
  const std::string recorded =
      SchemaComparison(schema_of<Old>(), "", used).extended(SchemaComparison::Scope::all, used, Index(5));
  const auto checked = SchemaComparison(schema_of<New>(), recorded, used).check(used);
  return checked ? "" : checked.error().message;
}

enum class Form : std::uint8_t { plain, swapped, named, named_swapped, unmarked, marked, other_default };

template <Form Kind>
struct Pay {
  std::string from, to;
  int fee = 0;
  void serialize(auto& archive) {
    switch (Kind) {
      case Form::plain: archive(from, to); break;
      case Form::swapped: archive(to, from); break;
      case Form::named: archive(CEREAL_NVP(from), CEREAL_NVP(to)); break;
      case Form::named_swapped: archive(CEREAL_NVP(to), CEREAL_NVP(from)); break;
      case Form::unmarked: archive(from, to, fee); break;
      case Form::marked: archive(from, since(2, fee), to); break;
      case Form::other_default: archive(from, since(2, fee, 1), to); break;
    }
  }
};
using Plain = Pay<Form::plain>;

struct Sink {
  void execute(const auto& /*command*/) {}
};
template <class T, class State = Sink, class... More>
using Putter = TypedMachine<TypedApi<CerealCodec, 1, TypedCommand<"put", T>, More...>, State>;

template <class T>
struct Holder : Sink {
  T held;
  void serialize(auto& archive) { archive(held); }
};

}  // namespace keel::test::schemas
