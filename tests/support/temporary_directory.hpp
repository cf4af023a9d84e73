#pragma once

#include <cstdlib>
#include <filesystem>
#include <stdexcept>
#include <string>

namespace keel::test {

// A directory that is deleted with its contents at the end of the scope.
class TemporaryDirectory {
 public:
  TemporaryDirectory() {
    std::string name = (std::filesystem::temp_directory_path() / "keel-XXXXXX").string();
    if (::mkdtemp(name.data()) == nullptr) throw std::runtime_error("mkdtemp failed");
    path_ = name;
  }
  ~TemporaryDirectory() {
    std::error_code none;
    std::filesystem::remove_all(path_, none);
  }
  TemporaryDirectory(const TemporaryDirectory&) = delete;
  TemporaryDirectory& operator=(const TemporaryDirectory&) = delete;

  [[nodiscard]] const std::filesystem::path& path() const { return path_; }
  // The names directly in it that other users may read.
  [[nodiscard]] std::string readable_by_others() const {
    using enum std::filesystem::perms;
    std::string names;
    for (const auto& each : std::filesystem::directory_iterator(path())) {
      if ((each.status().permissions() & (group_read | others_read)) != none)
        names += each.path().filename().string() + " ";
    }
    return names;
  }

 private:
  std::filesystem::path path_;
};

}  // namespace keel::test
