#include "server/multi/imported_state.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "core/base/try.hpp"
#include "keel/port/simple_machine.hpp"
#include "keel/port/snapshot_source.hpp"
#include "runtime/machine/session_snapshot.hpp"
#include "runtime/machine/timer_snapshot.hpp"
#include "server/group/backup_call.hpp"
#include "server/multi/split_machine.hpp"

namespace keel::multi {
namespace {

constexpr std::size_t checked_at_once = 1u << 20;

// For sources that answer before `read` returns.
Result<std::vector<std::byte>> read_at_once(SnapshotSource& source, std::uint64_t max_bytes) {
  Result<std::vector<std::byte>> piece;
  source.read(std::min<std::uint64_t>(max_bytes, checked_at_once), [&](auto read) { piece = std::move(read); });
  return piece;
}

std::vector<std::byte> table_without_sessions(const SessionLimits& limits) {
  struct Empty final : SimpleMachine {
    Reply execute(const Command& /*command*/) override { return {}; }
    [[nodiscard]] std::optional<std::string> save() const override { return ""; }
  } empty;
  SessionMachine machine(empty, limits);
  return read_at_once(*machine.snapshot().value(), checked_at_once).value();
}

}  // namespace

Result<std::shared_ptr<ImportedState>> ImportedState::open(const std::filesystem::path& path,
                                                           const std::optional<SessionLimits>& sessions,
                                                           const std::atomic<bool>& is_cancelled) {
  KEEL_ASSIGN(auto file, SnapshotFile::open(path));
  for (const auto source = file.source();;) {
    if (is_cancelled) return fail(ErrorCode::stopping, "this host is closed");
    KEEL_ASSIGN(const auto piece, read_at_once(*source, checked_at_once));
    if (piece.empty()) break;
  }
  auto state = std::make_shared<ImportedState>(std::move(file));
  if (auto found = state->find_layout(sessions); !found)
    return fail(found.error().code, fmt::format("{}: {}", path.string(), found.error().message));
  return state;
}

Result<void> ImportedState::find_layout(const std::optional<SessionLimits>& sessions) {
  const auto beginning = bytes_at(0, timers_head_size);
  KEEL_ASSIGN(const auto timers, beginning ? size_of_timers(*beginning) : std::unexpected(beginning.error()));
  timers_left_ = timers;
  to_drop_ = is_backup_of_group({file_.info(), file_.from()}) ? SplitMachine::head_bytes : 0;
  if (timers_left_ + to_drop_ > file_.info().bytes) return fail(ErrorCode::corrupt, "the state ends too early");
  KEEL_ASSIGN(const auto head, bytes_at(timers_left_ + to_drop_, sessions_head_size));
  const auto table = size_of_sessions(head);
  if (!table && table.error().code == ErrorCode::wrong_version) return std::unexpected(table.error());
  if (table && !sessions)
    return fail(ErrorCode::unsupported, "this backup has sessions, and the host has none: set HostOptions::sessions");
  if (!table && sessions) to_insert_ = table_without_sessions(*sessions);
  to_insert_.insert(to_insert_.begin(), SplitMachine::head_bytes, std::byte{0});
  return {};
}

// Fewer bytes only at the end of the state.
Result<ImportedState::Bytes> ImportedState::bytes_at(std::uint64_t offset, std::size_t size) const {
  Bytes bytes;
  for (const auto source = file_.source(); bytes.size() < size;) {
    const auto piece = read_at_once(*source, offset > 0 ? offset : size - bytes.size());
    if (!piece) return piece;
    if (piece->empty()) break;
    if (offset == 0) bytes.insert(bytes.end(), piece->begin(), piece->end());
    offset -= std::min<std::uint64_t>(offset, piece->size());
  }
  return bytes;
}

Result<std::vector<std::byte>> ImportedState::read(std::size_t max_bytes) {
  if (timers_left_ > 0) {
    auto piece = read_at_once(*source_, std::min<std::uint64_t>(timers_left_, max_bytes));
    if (piece) timers_left_ -= piece->size();
    return piece;
  }
  while (to_drop_ > 0) {
    const auto piece = read_at_once(*source_, to_drop_);
    if (!piece || piece->empty()) return piece;
    to_drop_ -= piece->size();
  }
  if (to_insert_.empty()) return read_at_once(*source_, max_bytes);
  const auto end = to_insert_.begin() + static_cast<std::ptrdiff_t>(std::min(max_bytes, to_insert_.size()));
  Bytes piece(to_insert_.begin(), end);
  to_insert_.erase(to_insert_.begin(), end);
  return piece;
}

}  // namespace keel::multi
