#include "cached_disk.hpp"

#define FUSE_USE_VERSION 35
#include <fcntl.h>
#include <fuse.h>
#include <linux/loop.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <future>
#include <utility>

#include "keelkv_cluster.hpp"

namespace keel::test {

int power_cuts() {
  const char* const wanted = std::getenv("KEEL_POWER_CUTS");
  return wanted == nullptr ? 4 : std::atoi(wanted);
}

std::uint32_t power_seed() {
  const char* const base = std::getenv("KEEL_SEED_BASE");
  return base == nullptr ? 1 : static_cast<std::uint32_t>(std::strtoul(base, nullptr, 10));
}

// What libfuse calls, on the thread of `server_`.
struct CachedDiskCalls {
  static CachedDisk& disk() { return *static_cast<CachedDisk*>(fuse_get_context()->private_data); }

  static int getattr(const char* path, struct stat* result, fuse_file_info*) {
    *result = {};
    const std::lock_guard lock(disk().mutex_);
    if (std::string_view(path) == "/") {
      result->st_mode = S_IFDIR | 0700;
    } else if (path == disk().file_name()) {
      result->st_mode = S_IFREG | 0600;
      result->st_size = CachedDisk::size;
    } else {
      return -ENOENT;
    }
    result->st_nlink = 1;
    return 0;
  }

  static int read(const char* path, char* to, std::size_t size, off_t offset, fuse_file_info*) {
    return for_each_sector(path, size, offset, [&](CachedDisk& disk, std::size_t number, std::size_t at) {
      const auto cached = disk.cache_.find(number);
      std::ranges::copy(cached == disk.cache_.end() ? disk.flushed_[number] : cached->second, to + at);
    });
  }

  static int write(const char* path, const char* from, std::size_t size, off_t offset, fuse_file_info*) {
    return for_each_sector(path, size, offset, [&](CachedDisk& disk, std::size_t number, std::size_t at) {
      if (!disk.has_power_) return;
      std::copy_n(from + at, CachedDisk::sector, disk.cache_[number].begin());
      if (disk.sectors_left_ > 0 && --disk.sectors_left_ == 0) disk.lose_power(disk.random_);
    });
  }

  static int fsync(const char* path, int, fuse_file_info*) {
    const std::lock_guard lock(disk().mutex_);
    if (!disk().has_power_ || path != disk().file_name()) return -EIO;
    for (const auto& [number, bytes] : std::exchange(disk().cache_, {}))
      disk().flushed_[number] = bytes;
    return 0;
  }

  // Calls use(disk, number of the sector, its place in the caller's bytes).
  template <class Use>
  static int for_each_sector(const char* path, std::size_t size, off_t offset, Use use) {
    CachedDisk& it = disk();
    const std::lock_guard lock(it.mutex_);
    const auto begin = static_cast<std::size_t>(offset);
    if (!it.has_power_ || path != it.file_name()) return -EIO;
    if (begin + size > CachedDisk::size || begin % CachedDisk::sector != 0 || size % CachedDisk::sector != 0)
      return -EINVAL;
    for (std::size_t at = 0; at < size; at += CachedDisk::sector)
      use(it, (begin + at) / CachedDisk::sector, at);
    return static_cast<int>(size);
  }
};

CachedDisk::CachedDisk(std::string folder, std::string path)
    : folder_(std::move(folder)), path_(std::move(path)), flushed_(size / sector) {
  std::filesystem::create_directories(folder_);
  std::filesystem::create_directories(path_);
  static const bool alone = ::unshare(CLONE_NEWNS) == 0 && ::mount("", "/", nullptr, MS_REC | MS_PRIVATE, nullptr) == 0;
  if (!alone || ::access("/dev/fuse", R_OK | W_OK) != 0 || ::access("/dev/loop-control", R_OK | W_OK) != 0) return;

  fuse_operations calls{};
  calls.getattr = CachedDiskCalls::getattr;
  calls.read = CachedDiskCalls::read;
  calls.write = CachedDiskCalls::write;
  calls.fsync = CachedDiskCalls::fsync;
  std::string name = "cached-disk";
  std::array<char*, 2> words{name.data(), nullptr};
  fuse_args args = FUSE_ARGS_INIT(1, words.data());
  fuse_ = fuse_new(&args, &calls, sizeof calls, this);
  fuse_opt_free_args(&args);
  if (fuse_ == nullptr || fuse_mount(fuse_, folder_.c_str()) != 0) return;
  std::promise<void> apart;
  server_ = std::thread([&apart, this] {
    // Without the disk's file system among its own mounts. If this process is killed, each thread unmounts what only it
    // still sees, and that thread would wait for its own answer.
    ::unshare(CLONE_NEWNS);
    ::umount2(folder_.c_str(), MNT_DETACH);  // only the other copy counts, so that the server ends with it
    apart.set_value();
    fuse_loop(fuse_);
  });
  apart.get_future().wait();
  is_ready_ = attach(true);
}

CachedDisk::~CachedDisk() {
  ::umount2(path_.c_str(), MNT_DETACH);
  if (fuse_ == nullptr) return;
  fuse_exit(fuse_);
  fuse_unmount(fuse_);  // wakes the server
  if (server_.joinable()) server_.join();
  fuse_destroy(fuse_);
}

void CachedDisk::cut_power(std::mt19937& random) {
  const std::lock_guard lock(mutex_);
  lose_power(random);
}

void CachedDisk::cut_power_after(std::size_t sectors, std::mt19937& random) {
  const std::lock_guard lock(mutex_);
  sectors_left_ = sectors;
  random_.seed(random());
}

void CachedDisk::lose_power(std::mt19937& random) {
  has_power_ = false;
  lost_sectors_ = 0;
  const std::uint32_t kept = random() % 4;  // of four, so sometimes none
  for (const auto& [number, bytes] : std::exchange(cache_, {})) {
    if (random() % 4 < kept) {
      flushed_[number] = bytes;
    } else {
      ++lost_sectors_;
    }
  }
}

bool CachedDisk::restore_power() {
  // The last write of a killed process may keep its file open for a moment.
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(30);
  while (::umount2(path_.c_str(), 0) != 0) {
    if (errno != EBUSY || std::chrono::steady_clock::now() > deadline) return false;
    std::this_thread::yield();
  }
  {
    const std::lock_guard lock(mutex_);
    has_power_ = true;
    ++power_cuts_;
  }
  return attach(false);
}

// The loop device goes with the last use of it.
bool CachedDisk::attach(bool is_new) {
  const int control = ::open("/dev/loop-control", O_RDWR | O_CLOEXEC);
  const int number = ::ioctl(control, LOOP_CTL_GET_FREE);
  ::close(control);
  const std::string device = "/dev/loop" + std::to_string(number);
  const int file = ::open((folder_ + file_name()).c_str(), O_RDWR | O_CLOEXEC);
  const int loop = ::open(device.c_str(), O_RDWR | O_CLOEXEC);
  loop_config config{};
  config.fd = static_cast<std::uint32_t>(file);
  config.info.lo_flags = LO_FLAGS_AUTOCLEAR;
  const bool is_attached = number >= 0 && file >= 0 && loop >= 0 && ::ioctl(loop, LOOP_CONFIGURE, &config) == 0;
  const bool is_mounted = is_attached && mount_file_system(device, is_new);
  ::close(loop);
  ::close(file);
  return is_mounted;
}

bool CachedDisk::mount_file_system(const std::string& device, bool is_new) const {
  if (is_new && run({"mkfs.ext4", "-q", "-F", device}).status != 0) return false;
  return ::mount(device.c_str(), path_.c_str(), "ext4", 0, nullptr) == 0;
}

}  // namespace keel::test
