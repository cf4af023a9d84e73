#include "stores/storage/disk/posix_io.hpp"

#include <cstring>
#include <filesystem>
#include <set>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "core/base/byte_text.hpp"

namespace keel {
namespace {

// A kernel that transfers at most `at_most` bytes per call, and interrupts every other call.
struct Kernel {
  std::size_t at_most = 3;
  std::string stored;
  bool interrupt = true;
  int calls = 0;

  ssize_t write(const std::byte* at, std::size_t size, std::uint64_t offset) {
    ++calls;
    interrupt = !interrupt;
    if (!interrupt) {
      errno = EINTR;
      return -1;
    }
    EXPECT_EQ(offset, stored.size()) << "continues where it stopped";
    const std::size_t step = std::min(at_most, size);
    stored.append(as_text({at, step}));
    return static_cast<ssize_t>(step);
  }
};

// scenario: D-04
TEST(PosixIo, FinishesShortAndInterruptedWrites) {
  for (const std::size_t at_most : {1u, 2u, 3u, 5u, 100u}) {
    Kernel kernel;
    kernel.at_most = at_most;
    EXPECT_EQ(write_all(as_bytes("onetwofoldx"), 0, [&](auto... all) { return kernel.write(all...); }), 0);
    EXPECT_EQ(kernel.stored, "onetwofoldx");
    EXPECT_EQ(static_cast<std::size_t>(kernel.calls), 2 * ((11 + at_most - 1) / at_most));
  }
}

TEST(PosixIo, ReportsErrorsAndNoProgress) {
  EXPECT_EQ(write_all(as_bytes("abc"), 0,
                      [](const std::byte*, std::size_t, std::uint64_t) -> ssize_t {
                        errno = ENOSPC;
                        return -1;
                      }),
            ENOSPC);
  EXPECT_EQ(write_all(as_bytes("abc"), 0, [](const std::byte*, std::size_t, std::uint64_t) -> ssize_t { return 0; }),
            EIO);
}

TEST(PosixIo, FinishesShortReadsUpToTheEnd) {
  const std::string file = "what is in the file";
  bool interrupt = false;
  const auto call = [&](std::byte* at, std::size_t size, std::uint64_t offset) -> ssize_t {
    interrupt = !interrupt;
    if (interrupt) {
      errno = EINTR;
      return -1;
    }
    const std::size_t step = std::min({size, std::size_t{4}, file.size() - static_cast<std::size_t>(offset)});
    std::memcpy(at, file.data() + offset, step);
    return static_cast<ssize_t>(step);
  };
  std::vector<std::byte> into(64);
  std::size_t got = 0;
  EXPECT_EQ(read_all(into, 5, got, 1, call), 0);
  EXPECT_EQ(std::string(reinterpret_cast<const char*>(into.data()), got), "is in the file");
  EXPECT_EQ(read_all(into, 0, got, 4, call), 0);
  EXPECT_EQ(std::string(reinterpret_cast<const char*>(into.data()), got), file) << "19 bytes: no call after the end";
}

// A tree of directories, and which of their entries are durable.
struct Tree {
  std::set<std::string> made{"/", "/data"};
  std::set<std::string> synced{"/", "/data"};
  int sync_fails_at = -1;
  int syncs = 0;

  int make(const std::filesystem::path& path) {
    const std::string above = path.parent_path().string();
    if (!made.contains(above)) return ENOENT;
    EXPECT_TRUE(synced.contains(above)) << path << " is made in what a power cut may take away";
    return made.insert(path.string()).second ? 0 : EEXIST;
  }
  int sync(const std::filesystem::path& path) {
    if (syncs++ == sync_fails_at) return EIO;
    for (const std::string& each : made) {
      if (std::filesystem::path(each).parent_path() == path) synced.insert(each);
    }
    return 0;
  }
  int make_all(const std::string& path) {
    return make_directory(
        path, [this](const auto& level) { return make(level); }, [this](const auto& level) { return sync(level); });
  }
};

TEST(PosixIo, MakesEachLevelOfADirectoryDurable) {
  Tree tree;
  EXPECT_EQ(tree.make_all("/data/a/b/c/"), 0);
  EXPECT_TRUE(tree.made.contains("/data/a/b/c"));
  EXPECT_EQ(tree.made, tree.synced);
  EXPECT_EQ(tree.make_all("/data/a/b/c"), 0) << "it is there already";
}

TEST(PosixIo, ADirectoryThatMayNotLastIsAnError) {
  for (int level = 0; level < 3; ++level) {
    Tree tree;
    tree.sync_fails_at = level;
    EXPECT_EQ(tree.make_all("/data/a/b/c"), EIO) << level;
  }
}

}  // namespace
}  // namespace keel
