#pragma once

#include <chrono>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "runtime/tls/authority.hpp"

namespace keel::test {

inline WallTime real_wall_time() {
  return WallTime(std::chrono::duration_cast<WallTime::duration>(std::chrono::system_clock::now().time_since_epoch()));
}

// At once, as Kubernetes and careful operators do it.
inline void replace_file(const std::filesystem::path& path, const std::string& text) {
  std::filesystem::create_directories(path.parent_path());
  const std::filesystem::path next = path.string() + ".next";
  std::ofstream(next, std::ios::binary) << text;
  std::filesystem::rename(next, path);
}

// Writes the files that `keelctl cert` does.
class Authority {
 public:
  static constexpr std::chrono::days year{365};

  explicit Authority(std::string cluster, WallTime now = real_wall_time())
      : cluster_(std::move(cluster)), own_(tls::make_authority(cluster_, {now, 10 * year}).value()) {}

  [[nodiscard]] const std::string& certificate() const { return own_.certificate; }
  void trust_in(const std::filesystem::path& directory) const { replace_file(directory / "ca.crt", own_.certificate); }

  void node(const std::filesystem::path& directory, std::uint64_t id, tls::Validity validity = {real_wall_time(), year},
            const std::vector<std::string>& hosts = {"localhost", "127.0.0.1"}) const {
    write(directory / ("node-" + std::to_string(id)), {.cluster = cluster_, .node = NodeId(id)}, validity, hosts);
  }
  void user(const std::filesystem::path& directory, const std::string& name, UserRole role,
            tls::Validity validity = {real_wall_time(), year}) const {
    write(directory / ("user-" + name), {.cluster = cluster_, .user = name, .role = role}, validity);
  }
  // `stem` is without .crt and .key.
  void write(const std::filesystem::path& stem, const tls::Identity& identity, tls::Validity validity,
             const std::vector<std::string>& hosts = {}) const {
    const tls::KeyPair made = tls::issue(own_, identity, hosts, validity).value();
    replace_file(stem.string() + ".key", made.key);
    replace_file(stem.string() + ".crt", made.certificate);
  }

 private:
  std::string cluster_;
  tls::KeyPair own_;
};

}  // namespace keel::test
