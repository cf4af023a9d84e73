#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <type_traits>
#include <variant>

#include "keel/wire/peer_message.hpp"

namespace keel::sim {

// A node as a script's argument: `2`, `node(2)` and `NodeId(2)` all convert to it.
struct NodeArg {
  NodeArg(NodeId node) : id(node) {}  // NOLINT(google-explicit-constructor)
  template <class I, class = std::enable_if_t<std::is_integral_v<I>>>
  NodeArg(I node) : id(NodeId(static_cast<std::uint64_t>(node))) {}  // NOLINT(google-explicit-constructor)
  NodeId id;
};

// The Raft message inside, or null if there is none (forwarded commands, introductions).
[[nodiscard]] const Message* protocol_of(const PeerMessage& message);
[[nodiscard]] std::string_view name_of(const PeerMessage& message);
// One line, for example `Vote? 3→1 t7 last 41@6`.
[[nodiscard]] std::string short_form(const PeerMessage& message);

// A pattern that selects messages. Calls in a chain must all match; patterns combine with && || ! and `then`.
//
//   Messages::of<AppendReply>().from(2).accepted()
//   Messages::of<VoteRequest>() && !Messages::any().to(3)
//   Messages::of<Heartbeat>().to(2).first(3)
//   Messages::of<TimeoutNow>().then(Messages::of<VoteRequest>())    vote requests after the first TimeoutNow
//
// A pattern may count messages, so `matches` must be called once for each message, in the order of sending. A copy
// continues from the original's count.
class Messages {
 public:
  using Test = std::function<bool(const PeerMessage&)>;

  [[nodiscard]] static Messages any();
  // Messages of one type: a member of MessageBody or of PeerMessage::body.
  template <class Body>
  [[nodiscard]] static Messages of();

  [[nodiscard]] Messages from(NodeArg node) const;
  [[nodiscard]] Messages to(NodeArg node) const;
  // In either direction.
  [[nodiscard]] Messages between(NodeArg a, NodeArg b) const;
  [[nodiscard]] Messages involving(NodeArg node) const;
  [[nodiscard]] Messages term(Term term) const;
  [[nodiscard]] Messages term_at_least(Term term) const;
  // Vote requests and replies that are pre-votes, or with `false` those that are not.
  [[nodiscard]] Messages pre_vote(bool yes = true) const;
  // Vote and append replies that grant or accept; that refuse.
  [[nodiscard]] Messages accepted() const;
  [[nodiscard]] Messages refused() const;
  // Append requests with entries. `with`: append requests that carry this entry, and replies that acknowledge it.
  [[nodiscard]] Messages with_entries(std::size_t at_least = 1) const;
  [[nodiscard]] Messages with(Index entry) const;
  // Append requests whose previous entry is this one.
  [[nodiscard]] Messages after_entry(Index entry) const;
  // Messages that carry a command containing these bytes: in an append request's entries, or forwarded to the leader.
  [[nodiscard]] Messages containing(std::string_view bytes) const;
  // Messages with a commit index of at least this.
  [[nodiscard]] Messages commit(Index at_least) const;
  // Any other condition; the argument's type selects the message type: where([](const Heartbeat& beat) { return
  // beat.round == 3; }).
  template <class F>
  [[nodiscard]] Messages where(F test, const std::string& text = "where …") const;

  // Of the matching messages: the first n; all after the first n; only the nth; every nth.
  [[nodiscard]] Messages first(std::uint64_t n) const;
  [[nodiscard]] Messages after(std::uint64_t n) const;
  [[nodiscard]] Messages nth(std::uint64_t n) const;
  [[nodiscard]] Messages every(std::uint64_t n) const;
  // Messages that match `next`, after one has matched this pattern.
  [[nodiscard]] Messages then(const Messages& next) const;

  friend Messages operator&&(const Messages& a, const Messages& b);
  friend Messages operator||(const Messages& a, const Messages& b);
  friend Messages operator!(const Messages& a);

  [[nodiscard]] bool matches(const PeerMessage& message) { return test_(message); }
  [[nodiscard]] const std::string& text() const { return text_; }

 private:
  Messages(Test test, std::string text) : test_(std::move(test)), text_(std::move(text)) {}
  [[nodiscard]] Messages and_also(Test test, const std::string& text) const;
  template <class Body>
  static const Body* body_of(const PeerMessage& message);

  Test test_;
  std::string text_;
};

template <class Body>
const Body* Messages::body_of(const PeerMessage& message) {
  if constexpr (std::is_constructible_v<MessageBody, Body>) {
    const Message* inner = protocol_of(message);
    return inner == nullptr ? nullptr : std::get_if<Body>(&inner->body);
  } else {
    return std::get_if<Body>(&message.body);
  }
}

template <class Body>
Messages Messages::of() {
  PeerMessage example;
  if constexpr (std::is_constructible_v<MessageBody, Body>) {
    example.body.emplace<Message>().body = Body{};
  } else {
    example.body = Body{};
  }
  return {[](const PeerMessage& message) { return body_of<Body>(message) != nullptr; }, std::string(name_of(example))};
}

namespace detail {
template <class F>
struct Argument : Argument<decltype(&F::operator())> {};
template <class F, class R, class A>
struct Argument<R (F::*)(A) const> {
  using type = std::remove_cvref_t<A>;
};
}  // namespace detail

template <class F>
Messages Messages::where(F test, const std::string& text) const {
  using Body = typename detail::Argument<F>::type;
  if constexpr (std::is_same_v<Body, PeerMessage>) {
    return and_also(test, text);
  } else {
    return and_also(
        [test](const PeerMessage& message) {
          const Body* body = body_of<Body>(message);
          return body != nullptr && test(*body);
        },
        text);
  }
}

}  // namespace keel::sim
