#include "keel-bench/servers.hpp"

#include <linux/magic.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <sstream>
#include <stdexcept>

#include "keel-bench/or_throw.hpp"

namespace bench {

namespace fs = std::filesystem;
using keel::ErrorCode;
using keel::Result;

Folder::Folder(const std::string& parent) {
  std::string pattern = (data_folder(parent) / "keel-bench-XXXXXX").string();
  if (mkdtemp(pattern.data()) == nullptr) throw std::runtime_error(pattern + ": " + std::strerror(errno));
  path_ = pattern;
}

Folder::~Folder() {
  std::error_code ignored;
  fs::remove_all(path_, ignored);
}

Servers::Servers(const fs::path& parent, std::size_t ports)
    : folder_(parent), ports_(value_or_throw(held_.take(ports))) {}

void Contender::run(const fs::path& folder, bool counted, const std::function<void(Servers&)>& use) const {
  try {
    use(*make(folder, counted));
  } catch (const std::runtime_error& error) {
    throw std::runtime_error(name + ": " + error.what());
  }
}

bool in_memory(const fs::path& folder) {
  struct statfs system{};
  return statfs(folder.c_str(), &system) == 0 && (system.f_type == TMPFS_MAGIC || system.f_type == RAMFS_MAGIC);
}

fs::path data_folder(const std::string& asked) {
  if (!asked.empty()) return asked;
  const fs::path usual = fs::temp_directory_path();
  return in_memory(usual) ? fs::path("/var/tmp") : usual;
}

Result<std::string> find_program(const std::string& name, const std::string& package) {
  const char* path = std::getenv("PATH");
  std::istringstream folders(path == nullptr ? "/usr/bin" : path);
  for (std::string folder; std::getline(folders, folder, ':');) {
    std::string file = folder + "/" + name;
    if (access(file.c_str(), X_OK) == 0) return file;
  }
  return keel::fail(ErrorCode::not_found, name + " not found in PATH (Debian package: " + package + ")");
}

std::string built_program(const std::string& name) {
  std::error_code failed;
  return (fs::read_symlink("/proc/self/exe", failed).parent_path() / name).string();
}

}  // namespace bench
