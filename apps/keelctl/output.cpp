#include "keelctl/output.hpp"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>

#include <fmt/chrono.h>
#include <fmt/format.h>

#include "common/option_names.hpp"
#include "core/base/text.hpp"
#include "core/base/words.hpp"

namespace keelctl {

void say_line(std::string_view line) {
  const std::string text = keel::escape_controls(line) + '\n';
  std::fwrite(text.data(), 1, text.size(), stdout);
}

void say(std::string_view lines) {
  for (auto left = std::ranges::count(lines, '\n'); left >= 0; --left)
    say_line(keel::take_item(lines, '\n'));
}

int print_error(const keel::Error& error) {
  std::fflush(stdout);
  fmt::print(stderr, "keelctl: {}\n", keel::escape_controls(keel::apps::with_keelctl_flags(error.message)));
  return error.code == keel::ErrorCode::corrupt ? found_problem : not_done;
}

std::string time_text(keel::WallTime time) {
  if (time == keel::WallTime()) return "-";
  const auto whole = std::chrono::floor<std::chrono::seconds>(time.time_since_epoch());
  return fmt::format("{:%Y-%m-%d %H:%M:%S}.{:03}Z", fmt::gmtime(static_cast<std::time_t>(whole.count())),
                     (time.time_since_epoch() - whole).count());
}

std::string size_text(std::uint64_t bytes) {
  if (bytes < 1000) return fmt::format("{} B", bytes);
  double size = static_cast<double>(bytes) / 1000;
  for (const char* const unit : {"kB", "MB", "GB"}) {
    if (size < 1000) return fmt::format("{:.1f} {}", size, unit);
    size /= 1000;
  }
  return fmt::format("{:.1f} TB", size);
}

void give_to_owner_of(const std::filesystem::path& like, const std::filesystem::path& directory) {
  struct stat status{};
  if (::stat(like.c_str(), &status) != 0 || status.st_uid == ::geteuid()) return;
  const auto give = [&](const std::filesystem::path& path) {
    if (::lchown(path.c_str(), status.st_uid, status.st_gid) != 0)
      say_line(fmt::format("{} does not belong to the owner of {}: change that before the node starts", path.string(),
                           like.string()));
  };
  give(directory);
  for (const auto& entry : std::filesystem::recursive_directory_iterator(directory))
    give(entry.path());
}

Progress::Progress(std::string what) : what_(std::move(what)), is_visible_(::isatty(STDERR_FILENO) == 1) {}

Progress::~Progress() {
  if (is_visible_) fmt::print(stderr, "\r\x1b[K");
}

void Progress::show(std::uint64_t done, std::uint64_t total) {
  constexpr std::uint64_t width = 40;
  const std::uint64_t percent = total == 0 ? 100 : std::min<std::uint64_t>(100, done * 100 / total);
  if (!is_visible_ || percent == last_) return;
  last_ = percent;
  const std::string bar(percent * width / 100, '#');
  fmt::print(stderr, "\r{} [{:<{}}] {:>3} % of {}", what_, bar, width, percent, size_text(total));
  std::fflush(stderr);
}

}  // namespace keelctl
