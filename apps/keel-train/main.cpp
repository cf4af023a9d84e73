// keel-train: runs the load from which the compiler gets its profile (cmake/KeelProfile.cmake). The load is a mix, and
// none of keel-bench's, so that the benchmarks do not measure a build that was made for them.
#include <cstdio>
#include <cstdlib>
#include <exception>

#include <fmt/format.h>

#include "keel-train/servers.hpp"

int main(int argc, char** argv) {
  const std::chrono::milliseconds duration(argc == 3 || argc == 4 ? std::strtol(argv[2], nullptr, 10) : 0);
  if (duration.count() <= 0) {
    fmt::print(stderr, "usage: keel-train NEW_FOLDER MILLISECONDS_PER_LOAD [PATH_OF_KEELKV]\n");
    return 2;
  }
  const std::filesystem::path folder = argv[1];
  try {
    if (!std::filesystem::create_directory(folder)) throw std::runtime_error(folder.string() + " exists already");
    train::train_replicas(folder / "replicas", duration * 2, true);
    train::train_replicas(folder / "plain", duration / 2, false);
    train::train_hosts(folder / "hosts", duration);
    if (argc == 4) train::train_keelkv(folder / "keelkv", duration, argv[3]);
    std::filesystem::remove_all(folder);  // after a failure, the logs in it are needed
  } catch (const std::exception& error) {
    fmt::print(stderr, "keel-train: {}\n", error.what());
    return 1;
  }
  return 0;
}
