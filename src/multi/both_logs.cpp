#include "multi/both_logs.hpp"

#include <algorithm>
#include <string>

#include <fmt/format.h>

#include "host/correction.hpp"
#include "storage/catalogue_group.hpp"
#include "storage/wal/wal_format.hpp"

namespace keel::multi {
namespace {

constexpr std::string_view lost_log_advice =
    "put the missing files back. If they are lost, move the directory aside, and let this host join with an empty one";

}  // namespace

Result<void> check_catalogue_is_there(Platform& platform, const std::filesystem::path& directory) {
  const bool has_groups = platform.has_file(directory / fmt::format("{}{}", prefix_of_shared_log, vote_file_name));
  const auto has = [&](std::string_view name) { return platform.has_file(directory / name); };
  if (!has_groups || has(vote_file_name) || has(notes_file_name) || has(correcting_file)) return {};
  return fail(ErrorCode::corrupt, fmt::format("{} has the log of the groups, but the catalogue's log is missing: {}",
                                              directory.string(), lost_log_advice));
}

Result<void> check_shared_log_is_there(Disk& disk, Index last) {
  if (last <= Index(1)) return {};
  const auto names = disk.list();
  if (!names) return std::unexpected(names.error());
  if (std::ranges::any_of(*names, [](const std::string& name) { return name.starts_with(prefix_of_shared_log); }))
    return {};
  return fail(ErrorCode::corrupt,
              fmt::format("this host has run before, but the log of its groups is missing: {}", lost_log_advice));
}

}  // namespace keel::multi
