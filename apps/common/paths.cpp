#include "common/paths.hpp"

#include <pwd.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <system_error>

#include <fmt/format.h>

#include "core/base/text.hpp"

namespace keel::apps {
namespace {

constexpr std::size_t longest_path = 4096;

// The home directory of `user`, or of the current user if `user` is empty. Empty if the directory is unknown.
std::string home_of(const std::string& user) {
  const char* const variable = user.empty() ? std::getenv("HOME") : nullptr;
  if (variable != nullptr && *variable == '/') return variable;
  const passwd* const entry = user.empty() ? ::getpwuid(::geteuid()) : ::getpwnam(user.c_str());
  // A service account has the home directory "/", which means that it has no home.
  return entry == nullptr || std::string_view(entry->pw_dir) == "/" ? "" : entry->pw_dir;
}

bool is_taken(std::string_view path) {
  std::error_code absent;
  return std::filesystem::exists(path, absent);
}

Result<std::string> in_home(std::string_view text) {
  const std::string_view first = text.substr(0, text.find('/'));
  std::string path = home_of(std::string(first.substr(1)));
  if (path.empty()) {
    const bool is_plain_name = first == text && first != "~";
    if (is_plain_name || is_taken(text)) return std::string(text);
    return fail(ErrorCode::invalid, fmt::format("unknown home directory {}: give the whole path", excerpt(first)));
  }
  if (path.ends_with('/') && first != text) path.pop_back();
  path += text.substr(first.size());
  // Version 0.2 did not expand '~', so a node's data may be under the literal path.
  if (!is_taken(text)) return path;
  return fail(ErrorCode::invalid, fmt::format("./{0} exists, so this is ambiguous: write ./{0} for that, or {1}",
                                              excerpt(text), excerpt(path)));
}

}  // namespace

Result<std::string> parse_path(std::string_view text) {
  if (text.contains('\0')) return fail(ErrorCode::invalid, "a path must not contain a zero byte");
  if (text.starts_with('$') && !is_taken(text)) {
    return fail(ErrorCode::invalid, "variables are not expanded: give the whole path, or begin with ~/ or ./");
  }
  auto path = text.starts_with('~') && text.size() <= longest_path ? in_home(text) : std::string(text);
  if (path && path->size() > longest_path)
    return fail(ErrorCode::invalid, fmt::format("too long: at most {} bytes", longest_path));
  return path;
}

}  // namespace keel::apps
