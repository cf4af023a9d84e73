#pragma once

#include <array>
#include <cstddef>
#include <lua.hpp>
#include <string_view>

namespace keelkv::lua {

// Matches the patterns of Lua 5.1 (section 5.4.1 of its manual). The stock matcher cannot be used: it may backtrack for
// years without executing an instruction, and it recurses until the stack overflows. This one charges for its work.
class PatternMatcher {
 public:
  static constexpr std::size_t none = std::string_view::npos;

  // A leading ^ must have been removed from `pattern`.
  PatternMatcher(lua_State* lua, std::string_view text, std::string_view pattern);

  // Whether the pattern matches from `begin` on. Raises a Lua error if it is malformed.
  [[nodiscard]] bool matches_at(std::size_t begin);

  // The following functions describe the last match.
  [[nodiscard]] std::size_t end() const { return end_; }
  [[nodiscard]] std::string_view matched() const { return text_.substr(begin_, end_ - begin_); }
  [[nodiscard]] bool has_captures() const { return count_ > 0; }
  // Captures count from 0. A pattern without any has the whole match as its only one.
  void push_capture(std::size_t number) const;
  [[nodiscard]] int push_captures() const;

 private:
  struct Capture {
    enum class Kind : std::uint8_t { open, closed, position };
    std::size_t begin;
    std::size_t end;
    Kind kind;
  };

  // Each takes a position in the text and one in the pattern, and returns where the match ends, or `none`.
  std::size_t match(std::size_t at, std::size_t item);
  std::size_t match_items(std::size_t at, std::size_t item);
  std::size_t open_capture(std::size_t at, std::size_t item);
  std::size_t close_capture(std::size_t at, std::size_t item);
  std::size_t repeat(std::size_t at, std::size_t item, std::size_t item_end);
  // For %b, %f and %1: matches only this item, and moves `item` past it.
  std::size_t match_special(std::size_t at, std::size_t& item);
  std::size_t match_balanced(std::size_t at, char opening, char closing);

  [[nodiscard]] char pattern_at(std::size_t place) const { return place < pattern_.size() ? pattern_[place] : '\0'; }
  [[nodiscard]] std::size_t end_of_class(std::size_t item);
  [[nodiscard]] bool fits(std::size_t at, std::size_t item, std::size_t item_end);
  void count_work(std::size_t units);

  lua_State* lua_;
  std::string_view text_;
  std::string_view pattern_;
  std::size_t begin_ = 0;
  std::size_t end_ = 0;
  std::array<Capture, LUA_MAXCAPTURES> captures_;
  std::size_t count_ = 0;
  int depth_ = 0;
  std::size_t work_ = 0;  // less than a step, and not charged yet
};

}  // namespace keelkv::lua
