#include "hosts/backups/log_backups.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "server/group/backup_call.hpp"

namespace keel::multi {
namespace {

// A copy that lacks its snapshot calls the replica damaged, although the disk was only too full to save one.
Completion<BackupInfo> blaming(Error no_space, Completion<BackupInfo> done) {
  return [no_space = std::move(no_space), done = std::move(done)](Result<BackupInfo> made) mutable {
    done(!made && made.error().code == ErrorCode::corrupt ? std::unexpected(no_space) : std::move(made));
  };
}

}  // namespace

Result<void> LogBackups::check(GroupId group) const {
  if (reconciler_.find(group) == nullptr) return std::unexpected(Loops::missing_error(group));
  if (loops_.is_stalled(group)) return std::unexpected(Loops::stall_error());
  if (done_ || (!made_.state.empty() && made_.info.from.group != group))
    return fail(ErrorCode::overloaded, "this host makes one backup of a whole log at a time: try again later");
  if (const std::uint64_t bytes = log_.groups().at(group).live_bytes(); bytes > options_.memory_bytes) {
    return fail(ErrorCode::overloaded,
                fmt::format("the log and the snapshots of group {} take {} bytes, and must fit into memory: restart "
                            "this host with a higher HostOptions::memory_bytes",
                            group.value(), bytes));
  }
  return {};
}

// A range has no snapshot that its log continues, so it takes one first. If it cannot, its log may still be complete.
void LogBackups::save(GroupId group, Index last, Completion<BackupInfo> done) {
  if (auto possible = check(group); !possible) return done(std::unexpected(std::move(possible).error()));
  if (!reconciler_.find(group)->is_range()) return copy(group, last, std::move(done));
  loops_.ask<Index>(
      group, [](HostedGroup& range, Completion<Index> saved) { range.node()->take_snapshot(std::move(saved)); },
      [this, group, last, done = std::move(done)](const Result<Index>& saved) mutable {
        if (!saved && saved.error().code == ErrorCode::overloaded) done = blaming(saved.error(), std::move(done));
        const Result<void> possible = is_stopped_ ? fail(ErrorCode::stopping, "this host is closed") : check(group);
        possible ? copy(group, last, std::move(done)) : done(std::unexpected(possible.error()));
      });
}

void LogBackups::copy(GroupId group, Index last, Completion<BackupInfo> done) {
  forget();
  done_ = std::move(done);
  // A replica that came after a split has never had the child's keys to itself.
  const auto has_child = [this, since = reconciler_.find(group)->label().since](const Origin& child) {
    return since > child.created ? reconciler_.was_made(child) : reconciler_.has_had_state_of(child);
  };
  copier_ = std::make_unique<LogCopier>(
      log_, LogCopier::Wish{NodeId(options_.id), group, last, has_child, reconciler_.first_split_without_child(group)});
  copier_->start([this, group](Result<LogCopy> copy) {
    copier_.reset();
    copy ? replay(group, std::move(*copy)) : end(std::unexpected(std::move(copy).error()));
  });
}

void LogBackups::replay(GroupId group, LogCopy copy) {
  loops_.tell(group, [this, group, copy = std::move(copy)](GroupLoop& loop) mutable {
    loop.replay(group, std::move(copy), [this](Result<BackupInMemory> result) { end(std::move(result)); });
  });
}

void LogBackups::end(Result<BackupInMemory> result) {
  if (!done_) return;
  if (!result) return std::exchange(done_, nullptr)(std::unexpected(std::move(result).error()));
  made_ = std::move(*result);
  extend_expiry();
  std::exchange(done_, nullptr)(made_.info);
}

bool LogBackups::has(GroupId group, Index index) const {
  return !made_.state.empty() && made_.info.from.group == group && made_.info.snapshot.base.position.index == index;
}

std::vector<std::byte> LogBackups::read(std::uint64_t offset) {
  const ByteView rest = ByteView(made_.state).subspan(std::min<std::uint64_t>(offset, made_.state.size()));
  const ByteView part = rest.first(std::min(rest.size(), backup_piece_bytes));
  std::vector piece(part.begin(), part.end());
  part.size() == rest.size() ? forget() : extend_expiry();
  return piece;
}

std::vector<std::byte> LogBackups::take() {
  std::vector<std::byte> state = std::move(made_.state);
  forget();
  return state;
}

void LogBackups::extend_expiry() {
  expiry_.after(patience, [this] { forget(); });
}

void LogBackups::forget() {
  expiry_.cancel();
  made_ = {};
}

void LogBackups::stop() {
  is_stopped_ = true;
  copier_.reset();
  forget();
  end(fail(ErrorCode::stopping, "this host is closed"));
}

}  // namespace keel::multi
