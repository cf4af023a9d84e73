#pragma once

// clang-format off: this comes first, because it rejects compilers that are too old
#include "keel/base/version.hpp"
// clang-format on

#include <compare>
#include <cstdint>
#include <functional>
#include <iosfwd>

namespace keel {

// A strongly typed number: a NodeId is not a GroupId and does not convert to one.
template <class Tag>
class Number {
 public:
  constexpr Number() = default;
  constexpr explicit Number(std::uint64_t value) : value_(value) {}

  [[nodiscard]] constexpr std::uint64_t value() const { return value_; }
  constexpr auto operator<=>(const Number&) const = default;

 private:
  std::uint64_t value_ = 0;
};

// A strongly typed number with a successor and differences, such as an Index.
template <class Tag>
class Ordinal {
 public:
  constexpr Ordinal() = default;
  constexpr explicit Ordinal(std::uint64_t value) : value_(value) {}

  [[nodiscard]] constexpr std::uint64_t value() const { return value_; }
  constexpr auto operator<=>(const Ordinal&) const = default;

  constexpr Ordinal& operator++() { return *this += 1; }
  constexpr Ordinal& operator+=(std::uint64_t n) {
    value_ += n;
    return *this;
  }
  [[nodiscard]] constexpr Ordinal next() const { return Ordinal(value_ + 1); }
  // The previous number. Zero stays zero, which means "before the first" everywhere.
  [[nodiscard]] constexpr Ordinal previous() const { return Ordinal(value_ == 0 ? 0 : value_ - 1); }
  friend constexpr Ordinal operator+(Ordinal a, std::uint64_t n) { return a += n; }
  friend constexpr Ordinal operator-(Ordinal a, std::uint64_t n) { return Ordinal(a.value_ - n); }
  friend constexpr std::uint64_t operator-(Ordinal a, Ordinal b) { return a.value_ - b.value_; }

 private:
  std::uint64_t value_ = 0;
};

// Prints the number. A program's own operator for std::ostream is the better match.
template <class Char, class Traits, class Tag>
std::basic_ostream<Char, Traits>& operator<<(std::basic_ostream<Char, Traits>& stream, const Number<Tag>& number) {
  return stream << number.value();
}
template <class Char, class Traits, class Tag>
std::basic_ostream<Char, Traits>& operator<<(std::basic_ostream<Char, Traits>& stream, const Ordinal<Tag>& number) {
  return stream << number.value();
}

// Raft's logical clock: at most one leader per term (Raft, section 5.1). 0 is before the first.
using Term = Ordinal<struct TermTag>;
// A position in the log. The first entry has index 1; 0 is before it.
using Index = Ordinal<struct IndexTag>;
// Identifies a server permanently, while its address may change. 0 is nobody.
using NodeId = Number<struct NodeIdTag>;
// Identifies one of the Raft groups that may share a process, a connection and a log.
using GroupId = Number<struct GroupIdTag>;
// Identifies a cluster. Derived from its first log entry (`Genesis`), so that nodes of different clusters refuse each
// other.
using ClusterId = Number<struct ClusterIdTag>;
// Drawn at random at a node's very first start. The same node id with another incarnation has lost its disk.
using Incarnation = Number<struct IncarnationTag>;

// Stands for "no node", for example while no leader is known.
inline constexpr NodeId nobody{};

}  // namespace keel

template <class Tag>
struct std::hash<keel::Number<Tag>> {
  std::size_t operator()(keel::Number<Tag> n) const noexcept { return std::hash<std::uint64_t>{}(n.value()); }
};
template <class Tag>
struct std::hash<keel::Ordinal<Tag>> {
  std::size_t operator()(keel::Ordinal<Tag> n) const noexcept { return std::hash<std::uint64_t>{}(n.value()); }
};
