#include "keel/storage/snapshot_file.hpp"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>

#include <fmt/format.h>

#include "core/base/byte_text.hpp"
#include "core/base/try.hpp"
#include "keel/port/snapshot_source.hpp"
#include "runtime/port/fork.hpp"
#include "stores/storage/disk/posix_io.hpp"
#include "stores/storage/fields.hpp"
#include "stores/storage/other_formats.hpp"
#include "stores/storage/snapshot/snapshot_format.hpp"

namespace keel {
namespace {

constexpr std::uint64_t backup_magic = 0x314b4142'4c45454bULL;  // "KEELBAK1"
constexpr std::uint32_t backup_part_bytes = 4u << 20;
constexpr std::size_t trailer_size = 16;  // the size of the head, and the magic

std::unexpected<Error> no_backup(const std::filesystem::path& path, std::string_view why) {
  return fail(ErrorCode::corrupt, fmt::format("{}: {}: it is not a complete snapshot file", path.string(), why));
}

// Between opening PATH.part and locking it, another writer may have made that very file the finished backup.
bool has_name(int file, int directory, const std::string& name) {
  struct stat opened{};
  struct stat named{};
  return ::fstat(file, &opened) == 0 && ::fstatat(directory, name.c_str(), &named, AT_SYMLINK_NOFOLLOW) == 0 &&
         opened.st_dev == named.st_dev && opened.st_ino == named.st_ino;
}

// Counts and checks the bytes of a state, part by part.
class PartChecksums {
 public:
  void add(ByteView bytes) {
    size_ += bytes.size();
    whole_.add(bytes);
    while (!bytes.empty()) {
      const ByteView step = bytes.first(std::min<std::size_t>(bytes.size(), backup_part_bytes - filled_));
      part_.add(step);
      filled_ += step.size();
      if (filled_ == backup_part_bytes) end_part();
      bytes = bytes.subspan(step.size());
    }
  }
  void end() {
    if (filled_ > 0) end_part();
  }
  [[nodiscard]] std::uint64_t size() const { return size_; }
  [[nodiscard]] std::uint64_t whole() const { return whole_.value(); }
  [[nodiscard]] const std::vector<std::uint64_t>& parts() const { return parts_; }

 private:
  void end_part() {
    parts_.push_back(part_.value());
    part_ = {};
    filled_ = 0;
  }

  std::uint64_t size_ = 0;
  std::size_t filled_ = 0;  // the bytes in the incomplete part
  wire::RunningChecksum whole_;
  wire::RunningChecksum part_;
  std::vector<std::uint64_t> parts_;
};

}  // namespace

struct SnapshotFileWriter::State {
  std::filesystem::path path;
  std::string name;
  std::string part_name;
  std::unique_ptr<Descriptor> directory = nullptr;
  PrivateDescriptor file = {};
  PartChecksums checksums = {};
  bool is_ours = false;  // this writer owns PATH.part, and removes that file when destroyed
};

SnapshotFileWriter::SnapshotFileWriter(std::unique_ptr<State> state) : state_(std::move(state)) {}
SnapshotFileWriter::SnapshotFileWriter(SnapshotFileWriter&&) noexcept = default;

SnapshotFileWriter::~SnapshotFileWriter() {
  if (state_ && state_->is_ours && !state_->file.is_inherited())
    (void)::unlinkat(state_->directory->number, state_->part_name.c_str(), 0);
}

Result<SnapshotFileWriter> SnapshotFileWriter::create(const std::filesystem::path& path) {
  if (!path.has_filename()) return file_error("create", path, EISDIR);
  const std::filesystem::path folder = path.has_parent_path() ? path.parent_path() : ".";
  SnapshotFileWriter writer(std::make_unique<State>(
      State{.path = path, .name = path.filename(), .part_name = path.filename().string() + ".part"}));
  State& state = *writer.state_;
  state.directory = std::make_unique<Descriptor>(::open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (state.directory->number < 0) return file_error("open directory", folder, errno);
  const int directory = state.directory->number;
  if (::faccessat(directory, state.name.c_str(), F_OK, AT_SYMLINK_NOFOLLOW) == 0)
    return file_error("create", path, EEXIST);
  state.file = PrivateDescriptor::open(
      [&] { return ::openat(directory, state.part_name.c_str(), O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600); });
  if (!state.file.is_open()) return file_error("create", path.string() + ".part", errno);
  if (state.file.try_lock(LOCK_EX) != 0 || !has_name(state.file.number(), directory, state.part_name))
    return fail(ErrorCode::locked, fmt::format("{}.part is being written by another process", path.string()));
  state.is_ours = true;
  if (::ftruncate(state.file.number(), 0) < 0) return file_error("truncate", path.string() + ".part", errno);
  return writer;
}

Result<void> SnapshotFileWriter::add(ByteView bytes) {
  State& state = *state_;
  if (const int reason = write_bytes(state.file.number(), bytes, state.checksums.size()); reason != 0)
    return file_error("write", state.path.string() + ".part", reason);
  state.checksums.add(bytes);
  return {};
}

Result<void> SnapshotFileWriter::finish(const SnapshotInfo& info, const LogIdentity& from) {
  State& state = *state_;
  PartChecksums& checksums = state.checksums;
  checksums.end();
  if (checksums.size() != info.bytes || checksums.whole() != info.checksum) {
    return fail(
        ErrorCode::corrupt,
        fmt::format("{}: the snapshot was damaged on its way: {} bytes with checksum {:016x} instead of {} with "
                    "{:016x}",
                    state.path.string(), checksums.size(), checksums.whole(), info.bytes, info.checksum));
  }
  if (checksums.parts().size() > max_snapshot_parts)
    return fail(ErrorCode::overloaded, fmt::format("{}: the snapshot is too large for one file", state.path.string()));
  std::vector<std::byte> end =
      encode(SnapshotHead{.identity = from, .info = info, .part_bytes = backup_part_bytes, .parts = checksums.parts()});
  FieldWriter out(end);
  out.put(std::uint64_t{end.size()});
  out.put(backup_magic);
  int reason = write_bytes(state.file.number(), end, info.bytes);
  if (reason == 0) reason = sync_file(state.file.number());
  if (reason != 0) return file_error("write", state.path.string() + ".part", reason);
  reason = rename_to_new(state.directory->number, state.part_name, state.name);
  if (reason == 0) state.is_ours = false;
  if (reason == 0) reason = sync_file(state.directory->number);
  if (reason != 0) return file_error("create", state.path, reason);
  return {};
}

struct SnapshotFile::State {
  // Fewer bytes than asked for only at the end of the file.
  template <class Buffer = std::vector<std::byte>>
  [[nodiscard]] Result<Buffer> read(std::uint64_t offset, std::size_t size) const {
    Buffer bytes(size, typename Buffer::value_type());
    const auto into = std::as_writable_bytes(std::span(bytes));
    std::size_t got = 0;
    const int reason = read_all(into, offset, got, 1, [this](std::byte* at, std::size_t left, std::uint64_t where) {
      return ::pread(file->number, at, left, static_cast<off_t>(where));
    });
    if (reason != 0) return file_error("read", path, reason);
    bytes.resize(got);
    return bytes;
  }

  std::filesystem::path path;
  std::unique_ptr<Descriptor> file;
  SnapshotHead head = {};
};

SnapshotFile::SnapshotFile(std::shared_ptr<State> state) : state_(std::move(state)) {}
SnapshotFile::SnapshotFile(SnapshotFile&&) noexcept = default;
SnapshotFile::~SnapshotFile() = default;

Result<SnapshotFile> SnapshotFile::open(const std::filesystem::path& path) {
  auto state = std::make_shared<State>(
      State{.path = path, .file = std::make_unique<Descriptor>(::open(path.c_str(), O_RDONLY | O_CLOEXEC))});
  if (state->file->number < 0) return file_error("open", path, errno);
  struct stat status{};
  if (::fstat(state->file->number, &status) < 0) return file_error("stat", path, errno);
  if (!S_ISREG(status.st_mode)) return file_error("open", path, S_ISDIR(status.st_mode) ? EISDIR : EINVAL);
  const auto size = static_cast<std::uint64_t>(status.st_size);
  if (size < trailer_size) return no_backup(path, "it is too short");
  KEEL_ASSIGN(const auto trailer, state->read(size - trailer_size, trailer_size));
  if (trailer.size() != trailer_size) return no_backup(path, "it is too short");
  if (const std::uint32_t format = claimed_format(ByteView(trailer).subspan(8), backup_magic); format > 1)
    return fail(ErrorCode::wrong_version, fmt::format("{}: {}", path.string(), other_format(format).error().message));
  if (wire::load<std::uint64_t>(trailer.data() + 8) != backup_magic)
    return no_backup(path, "wrong magic number at its end");
  const auto head_size = wire::load<std::uint64_t>(trailer.data());
  if (head_size > max_snapshot_head || head_size > size - trailer_size) return no_backup(path, "damaged end");
  KEEL_ASSIGN(const auto bytes, state->read(size - trailer_size - head_size, static_cast<std::size_t>(head_size)));
  auto head = decode_snapshot_head(bytes);
  if (!head && head.error().code == ErrorCode::corrupt) return no_backup(path, head.error().message);
  if (!head) return fail(head.error().code, fmt::format("{}: {}", path.string(), head.error().message));
  if (head->info.bytes != size - trailer_size - head_size) return no_backup(path, "wrong size");
  state->head = std::move(*head);
  return SnapshotFile(std::move(state));
}

const SnapshotInfo& SnapshotFile::info() const { return state_->head.info; }
const LogIdentity& SnapshotFile::from() const { return state_->head.identity; }
// Reads the file part by part, and hands out what has been checked.
std::unique_ptr<SnapshotSource> SnapshotFile::source(std::function<void(std::uint64_t)> progress) const {
  auto next = [file = state_, progress = std::move(progress), part = std::size_t{0}]() mutable -> Result<std::string> {
    const SnapshotHead& head = file->head;
    const std::uint64_t offset = std::uint64_t{part} * head.part_bytes;
    if (progress) progress(std::min(offset, head.info.bytes));
    if (part == head.parts.size()) return {};
    KEEL_ASSIGN(auto bytes, file->read<std::string>(offset, head.part_size(part)));
    if (bytes.size() != head.part_size(part) || wire::checksum_of(as_bytes(bytes)) != head.parts[part]) {
      return fail(ErrorCode::corrupt, fmt::format("{}: checksum mismatch in the {} bytes from byte {} on",
                                                  file->path.string(), head.part_size(part), offset));
    }
    ++part;
    return bytes;
  };
  return make_snapshot_source(std::move(next));
}

}  // namespace keel
