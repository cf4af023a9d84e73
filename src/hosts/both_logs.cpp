#include "hosts/both_logs.hpp"

#include <algorithm>
#include <string>

#include <fmt/format.h>

#include "core/base/try.hpp"
#include "core/raft/bytes.hpp"
#include "hosts/log/log_survey.hpp"
#include "hosts/log/stopped_log.hpp"
#include "keel/storage/data_directory.hpp"
#include "server/group/directory_plan.hpp"
#include "stores/storage/wal/wal_recovery.hpp"
#include "stores/storage/wal/wal_votes_and_notes.hpp"

namespace keel::multi {
namespace {

constexpr std::string_view lost_log_advice =
    "If any were moved, put the missing files back. Otherwise move the directory aside, and let this host join with an "
    "empty one. Save groups that have no majority elsewhere with `keelctl log salvage`";

// The catalogue's log has the file `vote` before the shared log has any file.
bool lacks_catalogue(const std::vector<std::string>& names) {
  const auto is_of_groups = [](const std::string& name) {
    return name.starts_with(prefix_of_shared_log) || name == mark_file;
  };
  return std::ranges::any_of(names, is_of_groups) && !classify_files(names).has_log;
}

// Returns the name of the newest segment of the catalogue's log if that file is missing. A repair would count the end
// of the log as lost, even after the file is back. With two such hosts the catalogue has no leader.
std::optional<std::string> missing_segment_of_catalogue(Disk& disk, const LogIdentity& owner,
                                                        const std::vector<std::string>& names) {
  const auto votes = recover_votes(disk, owner);
  if (!votes || votes->newest.segment == 0) return std::nullopt;
  std::string newest = segment_name(votes->newest.segment);
  // A repair in progress has added a prefix to the segment's name.
  if (std::ranges::any_of(names, [&](const std::string& name) {
        return name == newest || (is_set_aside(name) && name.ends_with(newest));
      }))
    return std::nullopt;
  return recover_log(disk, owner) ? std::nullopt : std::optional(std::move(newest));
}

}  // namespace

// The catalogue's own start reports a directory that cannot be used, or is not a host's.
Result<void> check_both_logs(Platform& platform, const std::filesystem::path& directory) {
  if (const DirectoryMarkers has = find_markers(platform, directory); !has.identity || has.correcting || has.emptying)
    return {};
  const auto waiting = platform.aside();
  const auto opened = waiting->open_directory(directory);
  if (!opened) return fail(ErrorCode::invalid, opened.error().message);
  ReadOnlyDisk disk(**opened);
  const auto host = read_data_directory(disk);
  if (!host && host.error().code == ErrorCode::locked) return std::unexpected(host.error());
  if (!host && host.error().code == ErrorCode::io) return std::unexpected(of_shared_log(host.error(), directory));
  if (!host || host->group != catalogue_group) return {};
  const auto names = disk.list();
  if (!names) return std::unexpected(of_shared_log(names.error(), directory));
  if (lacks_catalogue(*names)) {
    return fail(ErrorCode::corrupt, fmt::format("{}: this host has run before, but the catalogue's log is missing. {}",
                                                directory.string(), lost_log_advice));
  }
  const LogIdentity owner{host->cluster, host->group, host->node};
  if (const auto missing = missing_segment_of_catalogue(disk, owner, *names)) {
    return fail(ErrorCode::corrupt, fmt::format("{}: this file of the catalogue's log is missing. {}",
                                                (directory / *missing).string(), lost_log_advice));
  }
  const auto found = shared::StoppedLog(disk, owner).open(SealedSegments::trust);
  if (!found) return std::unexpected(of_shared_log(found.error(), directory));
  return {};
}

Result<bool> survey_groups(Disk& directory, const LogIdentity& host) {
  shared::LogSurvey survey(directory, host);
  KEEL_TRY(survey.run());
  return !survey.groups().empty();
}

Error from_another_directory() {
  return {ErrorCode::corrupt, "these files are from another directory of this host, and its own are missing"};
}

Error of_shared_log(Error error, const std::filesystem::path& directory) {
  error.message = (directory / "").string() + shared::with_file_name(error.message);
  if (error.code == ErrorCode::corrupt) error.message += fmt::format(". {}", lost_log_advice);
  if (error.code == ErrorCode::io) error.code = ErrorCode::storage_failed;
  return error;
}

// Waiting until the log is durable appends a batch to it.
void LogMarkWriter::open_log(Incarnation incarnation, bool is_first_start, Completion<void> done) {
  auto found = shared::read_mark(directory_, cluster_);
  if (!found) return done(std::unexpected(std::move(found).error()));
  mark_ = std::move(*found);
  incarnation_ = incarnation;
  // A first start may end after the mark is durable, and before the catalogue's notes with the incarnation are.
  const bool may_be_drawn_again = is_first_start && mark_.log_id == 0;
  if (mark_.directory != Incarnation() && mark_.directory != incarnation && !may_be_drawn_again)
    return done(std::unexpected(from_another_directory()));
  auto advance = [this, done = std::move(done)](Result<void> opened) mutable {
    if (opened) opened = check_log_id();
    if (!opened) return done(std::move(opened));
    log_.when_durable([this, done = std::move(done)](const Result<void>& written) mutable {
      done(written ? write_first() : written);
    });
  };
  log_.open(std::move(advance), mark_.trailer);
}

Result<void> LogMarkWriter::check_log_id() const {
  const auto own = log_.groups().find(catalogue_group);
  const std::uint64_t id = own == log_.groups().end() ? 0 : ByteReader(own->second.label()).take<std::uint64_t>();
  if (mark_.log_id == 0 || mark_.log_id == id) return {};
  return std::unexpected(from_another_directory());
}

// Overwrites the mark in place if possible, so that a host can restart on a full disk.
Result<void> LogMarkWriter::write_first() {
  const bool is_new = mark_.reached == Index();
  mark_ = log_.mark(mark_.log_id, incarnation_);
  const std::vector<std::byte> bytes = encode(mark_, cluster_);
  if (auto made = is_new ? directory_.replace_now(mark_file, bytes) : Result<void>(); !made)
    return made.error().code == ErrorCode::overloaded ? Result<void>() : made;
  KEEL_ASSIGN(file_, directory_.open(mark_file));
  return is_new ? Result<void>() : directory_.write_now(*file_, 0, bytes);
}

void LogMarkWriter::tick(std::uint64_t log_id) {
  if (file_ == nullptr || is_writing_) return;
  shared::LogMark next = log_.mark(log_id, incarnation_);
  const Instant now = log_.executor().now();
  const bool has_news = next.log_id != mark_.log_id || next.last_segment != mark_.last_segment;
  if (!has_news && (next.reached == mark_.reached || now < next_write_)) return;
  mark_ = std::move(next);
  next_write_ = now + interval;
  is_writing_ = true;
  const Payload bytes = Payload::copy_of(encode(mark_, cluster_));
  directory_.write_sync(*file_, 0, {{bytes.bytes(), bytes}}, [this](const Result<void>& written) {
    is_writing_ = false;
    if (!written) failed_(written.error());
  });
}

}  // namespace keel::multi
