#include "keelkv/scripts/lua_pattern.hpp"

#include <algorithm>
#include <cctype>

#include "keelkv/scripts/lua_run.hpp"

namespace keelkv::lua {

namespace {

constexpr int max_pattern_depth = 200;  // as from Lua 5.2 on
constexpr std::size_t pattern_work_in_a_step = 3;

// `name` is what follows a %.
bool is_in_class(unsigned char byte, unsigned char name) {
  int is_in = 0;
  switch (std::tolower(name)) {
    case 'a': is_in = std::isalpha(byte); break;
    case 'c': is_in = std::iscntrl(byte); break;
    case 'd': is_in = std::isdigit(byte); break;
    case 'l': is_in = std::islower(byte); break;
    case 'p': is_in = std::ispunct(byte); break;
    case 's': is_in = std::isspace(byte); break;
    case 'u': is_in = std::isupper(byte); break;
    case 'w': is_in = std::isalnum(byte); break;
    case 'x': is_in = std::isxdigit(byte); break;
    case 'z': is_in = byte == 0 ? 1 : 0; break;
    default: return byte == name;
  }
  return (is_in != 0) == (std::islower(name) != 0);
}

// `set` is what stands between the brackets.
bool is_in_set(unsigned char byte, std::string_view set) {
  const bool is_complement = set.starts_with('^');
  if (is_complement) set.remove_prefix(1);
  const auto at = [&](std::size_t place) { return static_cast<unsigned char>(place < set.size() ? set[place] : ']'); };
  for (std::size_t i = 0; i < set.size();) {
    const std::size_t size = set[i] == '%' ? 2 : i + 2 < set.size() && set[i + 1] == '-' ? 3 : 1;
    if (size == 2 ? is_in_class(byte, at(i + 1)) : at(i) <= byte && byte <= at(i + size - 1)) return !is_complement;
    i += size;
  }
  return is_complement;
}

}  // namespace

// In Lua 5.1 a pattern ends at a zero byte.
PatternMatcher::PatternMatcher(lua_State* lua, std::string_view text, std::string_view pattern)
    : lua_(lua), text_(text), pattern_(pattern.substr(0, pattern.find('\0'))) {}

bool PatternMatcher::matches_at(std::size_t begin) {
  count_ = 0;
  begin_ = begin;
  end_ = match(begin, 0);
  return end_ != none;
}

void PatternMatcher::count_work(std::size_t units) {
  work_ += units;
  charge(work_ / pattern_work_in_a_step);
  work_ %= pattern_work_in_a_step;
}

std::size_t PatternMatcher::match(std::size_t at, std::size_t item) {
  if (++depth_ > max_pattern_depth) fail_with(lua_, "pattern too complex");
  count_work(1);
  const std::size_t end = match_items(at, item);
  --depth_;
  return end;
}

std::size_t PatternMatcher::match_items(std::size_t at, std::size_t item) {
  while (at != none && item < pattern_.size()) {
    const char first = pattern_[item];
    const char second = pattern_at(item + 1);
    if (first == '(') return open_capture(at, item);
    if (first == ')') return close_capture(at, item);
    if (first == '$' && second == '\0') return at == text_.size() ? at : none;
    if (first == '%' && (second == 'b' || second == 'f' || (second >= '0' && second <= '9'))) {
      at = match_special(at, item);
      continue;
    }
    const std::size_t item_end = end_of_class(item);
    const char suffix = pattern_at(item_end);
    if (suffix == '*' || suffix == '+' || suffix == '-') return repeat(at, item, item_end);
    const bool is_there = fits(at, item, item_end);
    if (suffix == '?') {
      item = item_end + 1;
      if (const std::size_t end = is_there ? match(at + 1, item) : none; end != none) return end;
    } else {
      item = item_end;
      at = is_there ? at + 1 : none;
    }
  }
  return at;
}

std::size_t PatternMatcher::open_capture(std::size_t at, std::size_t item) {
  if (count_ == captures_.size()) fail_with(lua_, "too many captures");
  const bool is_position = pattern_at(item + 1) == ')';
  captures_[count_++] = {at, at, is_position ? Capture::Kind::position : Capture::Kind::open};
  const std::size_t end = match(at, item + (is_position ? 2 : 1));
  if (end == none) --count_;
  return end;
}

std::size_t PatternMatcher::close_capture(std::size_t at, std::size_t item) {
  std::size_t number = count_;
  while (number > 0 && captures_[number - 1].kind != Capture::Kind::open)
    --number;
  if (number == 0) fail_with(lua_, "invalid pattern capture");
  Capture& capture = captures_[number - 1];
  capture = {capture.begin, at, Capture::Kind::closed};
  const std::size_t end = match(at, item + 1);
  if (end == none) capture.kind = Capture::Kind::open;
  return end;
}

std::size_t PatternMatcher::repeat(std::size_t at, std::size_t item, std::size_t item_end) {
  const char suffix = pattern_[item_end];
  if (suffix == '-') {
    for (;; ++at) {
      const std::size_t end = match(at, item_end + 1);
      if (end != none || !fits(at, item, item_end)) return end;
    }
  }
  std::size_t longest = at;
  while (fits(longest, item, item_end))
    ++longest;
  for (std::size_t after = longest + 1; after > at + (suffix == '+' ? 1 : 0); --after) {
    if (const std::size_t end = match(after - 1, item_end + 1); end != none) return end;
  }
  return none;
}

std::size_t PatternMatcher::match_special(std::size_t at, std::size_t& item) {
  const char name = pattern_[item + 1];
  item += 2;
  if (name == 'b') {
    item += 2;
    if (item > pattern_.size()) fail_with(lua_, "unbalanced pattern");
    return match_balanced(at, pattern_[item - 2], pattern_[item - 1]);
  }
  if (name == 'f') {
    if (pattern_at(item) != '[') fail_with(lua_, "missing '[' after '%%f' in pattern");
    const std::size_t first = item + 1;
    item = end_of_class(item);
    const std::string_view set = pattern_.substr(first, item - 1 - first);
    const bool was_in = is_in_set(at == 0 ? '\0' : text_[at - 1], set);
    return !was_in && is_in_set(at == text_.size() ? '\0' : text_[at], set) ? at : none;
  }
  const auto number = static_cast<std::size_t>(name - '1');
  if (number >= count_ || captures_[number].kind == Capture::Kind::open) fail_with(lua_, "invalid capture index");
  const Capture& capture = captures_[number];
  const std::string_view captured = text_.substr(capture.begin, capture.end - capture.begin);
  count_work(1 + captured.size() / bytes_copied_in_a_step);
  return capture.kind == Capture::Kind::closed && text_.substr(at).starts_with(captured) ? at + captured.size() : none;
}

std::size_t PatternMatcher::match_balanced(std::size_t at, char opening, char closing) {
  count_work(1);
  if (at == text_.size() || text_[at] != opening) return none;
  std::size_t end = at + 1;
  std::size_t open = 1;
  for (; open > 0 && end < text_.size(); ++end)
    open = text_[end] == closing ? open - 1 : text_[end] == opening ? open + 1 : open;
  count_work((end - at) / 2);
  return open == 0 ? end : none;
}

// The first character of a set may be a closing bracket.
std::size_t PatternMatcher::end_of_class(std::size_t item) {
  if (pattern_[item] == '%' && item + 1 == pattern_.size()) fail_with(lua_, "malformed pattern (ends with '%%')");
  if (pattern_[item] != '[') return item + (pattern_[item] == '%' ? 2 : 1);
  std::size_t end = item + (pattern_at(item + 1) == '^' ? 2 : 1);
  do {
    if (end >= pattern_.size()) fail_with(lua_, "malformed pattern (missing ']')");
    end += pattern_[end] == '%' ? 2 : 1;
  } while (pattern_at(end) != ']');
  count_work(end - item);
  return end + 1;
}

bool PatternMatcher::fits(std::size_t at, std::size_t item, std::size_t item_end) {
  count_work(1 + (item_end - item) / 2);
  if (at == text_.size()) return false;
  switch (pattern_[item]) {
    case '.': return true;
    case '%': return is_in_class(text_[at], pattern_[item + 1]);
    case '[': return is_in_set(text_[at], pattern_.substr(item + 1, item_end - item - 2));
    default: return text_[at] == pattern_[item];
  }
}

void PatternMatcher::push_capture(std::size_t number) const {
  if (number == 0 && count_ == 0) return push_string(lua_, matched());
  if (number >= count_) fail_with(lua_, "invalid capture index");
  const Capture& capture = captures_[number];
  if (capture.kind == Capture::Kind::open) fail_with(lua_, "unfinished capture");
  if (capture.kind == Capture::Kind::position) return lua_pushinteger(lua_, capture.begin + 1);
  push_string(lua_, text_.substr(capture.begin, capture.end - capture.begin));
}

int PatternMatcher::push_captures() const {
  const int count = std::max(static_cast<int>(count_), 1);
  luaL_checkstack(lua_, count, "too many captures");
  for (int i = 0; i < count; ++i)
    push_capture(i);
  return count;
}

}  // namespace keelkv::lua
