#include "stores/storage/database/database.hpp"

#include <sys/stat.h>

#include <algorithm>
#include <exception>
#include <new>

#include "core/base/try.hpp"
#include "stores/storage/disk/posix_io.hpp"

namespace keel {

Result<std::vector<std::byte>> Dump::next(std::size_t max_bytes) {
  if (written_.size() - returned_ < max_bytes) {  // the check avoids moving a large record for each piece
    written_.erase(written_.begin(), written_.begin() + static_cast<std::ptrdiff_t>(returned_));
    returned_ = 0;
  }
  while (written_.size() - returned_ < max_bytes && write_more()) {
  }
  KEEL_TRY(status());
  const auto begin = written_.begin() + static_cast<std::ptrdiff_t>(returned_);
  const std::size_t size = std::min(max_bytes, written_.size() - returned_);
  std::vector<std::byte> piece(begin, begin + static_cast<std::ptrdiff_t>(size));
  returned_ += size;
  return piece;
}

Result<void> Load::take(ByteView piece) {
  rest_.insert(rest_.end(), piece.begin(), piece.end());
  ByteView left(rest_);
  Result<void> taken;
  while (left.size() >= sizeof(std::uint32_t) && taken) {
    const std::size_t size = load<std::uint32_t>(left.data());
    if (left.size() - sizeof(std::uint32_t) < size) break;
    taken = run(left.subspan(sizeof(std::uint32_t), size));
    left = left.subspan(sizeof(std::uint32_t) + size);
  }
  rest_.erase(rest_.begin(), rest_.end() - static_cast<std::ptrdiff_t>(left.size()));
  return taken;
}

Result<void> Load::end() {
  return rest_.empty() ? Result<void>() : fail(ErrorCode::corrupt, "the snapshot ends within a record");
}

Result<void> move_durably(const std::filesystem::path& from, const std::filesystem::path& to) {
  std::error_code failed;
  std::filesystem::rename(from, to, failed);
  if (failed == std::errc::no_such_file_or_directory) return {};
  int reason = failed ? failed.value() : sync_directory(to.parent_path());
  if (reason == 0 && from.parent_path() != to.parent_path()) reason = sync_directory(from.parent_path());
  return reason == 0 ? Result<void>() : file_error("set aside", from, reason);
}

// The journal goes last, and that of the earlier copy first, so no copy ever has the journal of another database. A
// symbolic link stays, and leads to a new file.
Result<void> LogDatabase::set_aside(std::string_view prefix) {
  constexpr int most_links = 40;
  std::error_code failed;
  std::filesystem::path file = path();
  for (int links = 0; links < most_links && std::filesystem::is_symlink(file, failed); ++links)
    file = file.parent_path() / std::filesystem::read_symlink(file, failed);
  const std::string copy = file.parent_path() / (std::string(prefix) + file.filename().string());
  const std::uintmax_t size = std::filesystem::file_size(file, failed);
  if (failed && failed != std::errc::no_such_file_or_directory) return file_error("set aside", file, failed.value());
  if (!failed && size > 0) {
    for (const char* suffix : {"-wal", "-shm"}) {
      std::filesystem::remove(copy + suffix, failed);
      if (failed) return file_error("remove", copy + suffix, failed.value());
    }
    KEEL_TRY(move_durably(file, copy));
  }
  for (const char* suffix : {"-wal", "-shm"})
    KEEL_TRY(move_durably(file.string() + suffix, copy + suffix));
  if (file != path()) ::mknod(file.c_str(), S_IFREG | 0600, 0);  // opening the database reports any error
  return {};
}

void LogDatabase::append_all(std::span<const Entry> entries) {
  for (const Entry& entry : entries)
    append(entry.index, entry.payload.frame());
}

std::uint64_t LogDatabase::frame_bytes_in(IndexRange range) {
  std::uint64_t bytes = 0;
  scan(range, [&bytes](Index, ByteView frame) {
    bytes += frame.size();
    return true;
  });
  return bytes;
}

Result<Reply> StateDatabase::call(const std::function<Result<Reply>()>& execute) {
  commands_begun_.fetch_add(1, std::memory_order_relaxed);
  try {
    return execute();
  } catch (const std::bad_alloc&) {
    fail({ErrorCode::io, "a command ran out of memory"});
    return Reply();
  } catch (const std::exception& thrown) {
    return keel::fail(ErrorCode::failed, thrown.what());
  } catch (...) {
    return keel::fail(ErrorCode::failed, "the command threw something other than a std::exception");
  }
}

Space disk_space(const std::filesystem::path& file) {
  std::error_code failed;
  const auto space = std::filesystem::space(std::filesystem::absolute(file).parent_path(), failed);
  return {failed ? 0 : space.available / 2, true};
}

}  // namespace keel
