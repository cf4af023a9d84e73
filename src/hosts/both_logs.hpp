// A host's directory has two logs: the catalogue's, and the one that its groups share. A start that found only one
// would make the other again, and the host would then take its replicas for lost or unknown. With an older copy of the
// shared log, they would forget votes and entries. So a mark among the catalogue's files records which shared log
// belongs here, and how far it has reached.
#pragma once

#include <filesystem>
#include <functional>
#include <memory>

#include "hosts/log/log_mark.hpp"
#include "hosts/log/shared_log.hpp"
#include "server/group/platform.hpp"
#include "server/process/correction.hpp"

namespace keel::multi {

// Checks that both logs are present, without writing. Call before either is opened. Errors: `corrupt`, and those of
// `of_shared_log`.
[[nodiscard]] Result<void> check_both_logs(Platform& platform, const std::filesystem::path& directory);
// Reads the shared log without writing, as a SurveyGroups.
[[nodiscard]] Result<bool> survey_groups(Disk& directory, const LogIdentity& host);
[[nodiscard]] Error from_another_directory();
// Adds the file names, and advice on recovery, to an error that keeps the shared log from opening.
[[nodiscard]] Error of_shared_log(Error error, const std::filesystem::path& directory);

// Opens the shared log, and keeps its mark up to date. No completion of the disk may run after this object is
// destroyed.
class LogMarkWriter {
 public:
  static constexpr Duration interval = std::chrono::seconds(1);

  // `failed` gets the error of a write that `tick` has begun.
  LogMarkWriter(Disk& directory, ClusterId cluster, shared::SharedLog& log, std::function<void(const Error&)> failed)
      : directory_(directory), cluster_(cluster), log_(log), failed_(std::move(failed)) {}

  // As SharedLog::open. Afterwards, every earlier copy of the log ends before the mark. `incarnation` is the
  // catalogue's. `is_first_start`: the catalogue has no durable entry after its first.
  void open_log(Incarnation incarnation, bool is_first_start, Completion<void> done);
  // `log_id` is 0 until the shared log's id is durable. No write of a group waits for the mark.
  void tick(std::uint64_t log_id);

 private:
  [[nodiscard]] Result<void> check_log_id() const;
  [[nodiscard]] Result<void> write_first();

  Disk& directory_;
  const ClusterId cluster_;
  shared::SharedLog& log_;
  const std::function<void(const Error&)> failed_;
  Incarnation incarnation_;
  shared::LogMark mark_;
  std::unique_ptr<File> file_;  // the mark's file; null if the disk had no space for it
  Instant next_write_;
  bool is_writing_ = false;
};

}  // namespace keel::multi
