#include "admin/member_changes.hpp"

#include <algorithm>
#include <charconv>

#include <fmt/format.h>

#include "admin/directory_text.hpp"
#include "admin/role_names.hpp"
#include "base/words.hpp"
#include "net/address.hpp"

namespace keel {
namespace {

std::optional<std::uint8_t> priority_in(std::string_view word) {
  constexpr std::string_view begin = "priority=";
  std::uint8_t priority = 0;
  if (!word.starts_with(begin)) return std::nullopt;
  const auto [end, error] = std::from_chars(word.data() + begin.size(), word.data() + word.size(), priority);
  if (error != std::errc() || end != word.data() + word.size()) return std::nullopt;
  return priority;
}

std::optional<Incarnation> directory_in(std::string_view word) {
  constexpr std::string_view begin = "directory=";
  return word.starts_with(begin) ? parse_directory(word.substr(begin.size())) : std::nullopt;
}

Result<MemberChange> parse_one(std::string_view text) {
  const auto wrong = [whole = text] {
    return fail(ErrorCode::invalid, fmt::format("'{}' is not a change: expected ID ROLE ADDRESS, such as '4 voter "
                                                "10.0.0.4:7101'; the role is voter, learner, witness or none; or "
                                                "ID priority=N, with N from 0 to 255",
                                                whole));
  };
  const std::string_view id = take_until(text, ' ');
  std::uint64_t number = 0;
  const auto [end, error] = std::from_chars(id.data(), id.data() + id.size(), number);
  if (error != std::errc() || end != id.data() + id.size() || number == 0) return wrong();
  MemberChange change{.id = NodeId(number)};
  while (!text.empty()) {
    const std::string_view word = take_until(text, ' ');
    if (const auto role = role_named(word); role && !change.role && !change.address) {
      change.role = role;
    } else if (const auto priority = priority_in(word); priority && !change.priority) {
      change.priority = priority;
    } else if (const auto directory = directory_in(word); directory && !change.directory) {
      change.directory = directory;
    } else if (!change.address && net::Address::parse(word)) {
      change.address = std::string(word);
    } else {
      return wrong();
    }
  }
  if (!change.role && !change.address && !change.priority && !change.directory) return wrong();
  return change;
}

}  // namespace

Result<std::vector<MemberChange>> parse_member_changes(std::string_view text) {
  std::vector<MemberChange> changes;
  do {
    auto change = parse_one(take_until(text, ','));
    if (!change) return std::unexpected(change.error());
    changes.push_back(std::move(*change));
  } while (!text.empty());
  return changes;
}

}  // namespace keel
