#include "server/replica/system_platform.hpp"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdio>
#include <random>
#include <system_error>

#include <boost/asio/executor_work_guard.hpp>
#include <fmt/format.h>

#include "core/base/text.hpp"
#include "core/base/token_file.hpp"
#include "keel/storage/posix_disk.hpp"
#include "runtime/port/fork.hpp"
#include "stores/storage/disk/posix_io.hpp"

namespace keel {
namespace {

// Keeps a loop that may be the program's own from stopping for lack of work, and leaves it ready to be run.
class BorrowedLoop {
 public:
  explicit BorrowedLoop(boost::asio::io_context& loop) : borrowed_(loop), busy_(loop.get_executor()) {
    borrowed_.restart();
  }
  ~BorrowedLoop() {
    const bool was_stopped = borrowed_.stopped();
    busy_.reset();  // stops a loop that has no other work
    if (!was_stopped) borrowed_.restart();
  }
  BorrowedLoop(const BorrowedLoop&) = delete;
  BorrowedLoop& operator=(const BorrowedLoop&) = delete;

 private:
  boost::asio::io_context& borrowed_;
  boost::asio::executor_work_guard<boost::asio::io_context::executor_type> busy_;
};

class BorrowedPlatform final : private BorrowedLoop, public SystemPlatform {
 public:
  explicit BorrowedPlatform(boost::asio::io_context& loop) : BorrowedLoop(loop), SystemPlatform(&loop) {}
};

std::unexpected<Error> cannot_write(const std::filesystem::path& file, int reason) {
  return fail(reason == ENOSPC || reason == EDQUOT ? ErrorCode::overloaded : ErrorCode::io,
              fmt::format("write {}: {}", file.string(), std::generic_category().message(reason)));
}

Result<void> sync_parent_of(const std::filesystem::path& path) {
  const std::filesystem::path parent = path.parent_path();
  const auto opened = PrivateDescriptor::open([&] { return ::open(parent.c_str(), O_RDONLY | O_CLOEXEC); });
  const int reason = opened.is_open() ? retry_on_eintr([&] { return ::fsync(opened.number()); }) : errno;
  return reason == 0 ? Result<void>() : cannot_write(parent, reason);
}

}  // namespace

SystemPlatform::SystemPlatform(boost::asio::io_context* loop)
    : own_loop_(loop == nullptr ? std::make_unique<boost::asio::io_context>(1) : nullptr),
      loop_(loop == nullptr ? *own_loop_ : *loop) {}

Result<std::unique_ptr<Disk>> SystemPlatform::open_directory(const std::filesystem::path& directory) {
  return PosixDisk::open(directory, executor_);
}

bool SystemPlatform::has_file(const std::filesystem::path& file) {
  std::error_code unreadable;
  return std::filesystem::exists(file, unreadable);
}

// The boot id is for copies of a whole disk, in which files keep their numbers and times.
std::optional<std::string> SystemPlatform::origin_of(const std::filesystem::path& file) {
  static const Result<std::string> boot = read_beginning("/proc/sys/kernel/random/boot_id", 64);
  struct statx status{};
  if (!boot || ::statx(AT_FDCWD, file.c_str(), AT_STATX_DONT_SYNC, STATX_INO | STATX_BTIME, &status) != 0 ||
      (status.stx_mask & STATX_BTIME) == 0)
    return std::nullopt;
  return fmt::format("{} {}.{:09} {}", status.stx_ino, status.stx_btime.tv_sec, status.stx_btime.tv_nsec, *boot);
}

// Also with `relatime`, Linux records the first read after a write.
bool SystemPlatform::was_read(const std::filesystem::path& file) {
  struct stat status{};
  return ::stat(file.c_str(), &status) != 0 || std::pair(status.st_atim.tv_sec, status.st_atim.tv_nsec) >
                                                   std::pair(status.st_mtim.tv_sec, status.st_mtim.tv_nsec);
}

Result<Platform::WriteCached> SystemPlatform::open_cached(const std::filesystem::path& file) {
  auto opened = PrivateDescriptor::open([&] { return ::open(file.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600); });
  if (!opened.is_open()) return cannot_write(file, errno);
  return [file, descriptor = std::make_shared<PrivateDescriptor>(std::move(opened))](ByteView bytes) -> Result<void> {
    const int reason = retry_on_eintr([&] { return ::pwrite(descriptor->number(), bytes.data(), bytes.size(), 0); });
    if (reason != 0) return cannot_write(file, reason);
    return {};
  };
}

void SystemPlatform::empty_directory(const std::filesystem::path& directory) {
  std::error_code ignored;
  for (const auto& entry : std::filesystem::directory_iterator(directory, ignored))
    std::filesystem::remove_all(entry.path(), ignored);
}

Result<void> SystemPlatform::rename_folder(const std::filesystem::path& from, const std::filesystem::path& to) {
  std::error_code error;
  std::filesystem::rename(from, to, error);
  if (error) return fail(ErrorCode::io, fmt::format("rename {}: {}", from.string(), error.message()));
  return sync_parent_of(from);
}

Result<void> SystemPlatform::remove_folder(const std::filesystem::path& folder) {
  std::error_code error;
  std::filesystem::remove_all(folder, error);
  if (error) return fail(ErrorCode::io, fmt::format("remove {}: {}", folder.string(), error.message()));
  return sync_parent_of(folder);
}

Result<std::vector<std::string>> SystemPlatform::read_tokens(const std::string& file) {
  return keel::read_tokens(file);
}

std::uint64_t SystemPlatform::random_number() {
  std::random_device device;
  return std::uint64_t{device()} << 32 | device();
}

std::uint64_t SystemPlatform::resident_memory() {
  std::FILE* const file = std::fopen("/proc/self/statm", "re");  // close-on-exec, unlike a std::ifstream
  if (file == nullptr) return 0;
  unsigned long long pages = 0;
  if (std::fscanf(file, "%*u %llu", &pages) != 1) pages = 0;
  std::fclose(file);
  return pages * static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
}

std::unique_ptr<Platform> SystemPlatform::borrow() {
  if (loop_.get_executor().running_in_this_thread()) return nullptr;
  return std::make_unique<BorrowedPlatform>(loop_);
}

// Only the program can stop a borrowed loop. An own one stops whenever it has no work.
RunUntil SystemPlatform::runner() {
  return [this](const std::function<bool()>& ended) {
    const auto busy = boost::asio::make_work_guard(loop_);
    if (owns_loop()) loop_.restart();
    while (!ended() && !loop_.stopped())
      loop_.run_one();
  };
}

}  // namespace keel
