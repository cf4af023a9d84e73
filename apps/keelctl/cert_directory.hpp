#pragma once

#include <chrono>
#include <filesystem>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "keel/base/error.hpp"
#include "runtime/tls/authority.hpp"
#include "stores/storage/disk/posix_io.hpp"

namespace keelctl {

// Reads and writes the files of `keelctl cert`. Errors name the file.

// Whether the path exists. A dangling symbolic link counts as present.
[[nodiscard]] bool is_present(const std::filesystem::path& path);
// Reads a regular file of at most 1 MiB.
[[nodiscard]] keel::Result<std::string> read_pem(const std::filesystem::path& path);

struct KeyFile {
  std::filesystem::path path;
  std::string text;
  bool is_secret = false;  // only its owner may read it
};
// Makes all files durable under temporary names, and then renames them in order. A file that replaces another inherits
// its owner, its group and the group's read permission, so that a service can still read it.
[[nodiscard]] keel::Result<void> write_key_files(std::span<const KeyFile> files);
// Renames a file durably, within one directory.
[[nodiscard]] keel::Result<void> rename_key_file(const std::filesystem::path& from, const std::filesystem::path& to);

// Creates the directory and its missing parents, accessible only to the owner. An existing directory is not changed.
[[nodiscard]] keel::Result<void> make_private_directory(const std::filesystem::path& path);
// Waits for an exclusive lock on the directory, which keeps other keelctl processes from changing it while the result
// lives.
[[nodiscard]] keel::Result<std::unique_ptr<keel::Descriptor>> lock_key_directory(const std::filesystem::path& path);

// Reads all certificates in a PEM file. Errors name the file.
[[nodiscard]] keel::Result<std::vector<keel::net::Certificate>> certificates_in(const std::filesystem::path& file);
// All *.crt but ca.crt, sorted.
[[nodiscard]] keel::Result<std::vector<std::filesystem::path>> certificate_files_in(
    const std::filesystem::path& directory);
// Reads the file `identities` in the directory. Returns an empty map if there is no such file.
[[nodiscard]] keel::Result<keel::tls::IdentityMap> identities_in(const std::filesystem::path& directory);

// The flags that the commands for a directory of certificates share.
struct CertPlace {
  std::string directory;
  std::string key_file;  // the authority's key; empty: ca.key in the directory
  std::string cluster;   // empty: as the authority's certificate says

  [[nodiscard]] std::filesystem::path bundle_path() const { return std::filesystem::path(directory) / "ca.crt"; }
  [[nodiscard]] std::filesystem::path key_path() const {
    return key_file.empty() ? std::filesystem::path(directory) / "ca.key" : std::filesystem::path(key_file);
  }
};

// A directory with a certificate authority. No other keelctl changes it while this object lives. Errors are for the
// person at the terminal.
class CertDirectory {
 public:
  [[nodiscard]] static keel::Result<CertDirectory> open(CertPlace place);

  // Each of the following functions returns the certificate that it has made or kept.

  // Creates the authority. Never replaces an existing authority.
  [[nodiscard]] keel::Result<keel::net::Certificate> init(std::chrono::seconds lifetime) const;
  // Writes `stem`.crt and .key. The cluster of `identity` is filled in.
  [[nodiscard]] keel::Result<keel::net::Certificate> issue(const std::string& stem, keel::tls::Identity identity,
                                                           const std::vector<std::string>& hosts,
                                                           std::chrono::seconds lifetime, bool force) const;
  // Adds a new authority to ca.crt, which signs from now on. Also completes an earlier call that was interrupted.
  [[nodiscard]] keel::Result<keel::net::Certificate> add_authority(std::chrono::seconds lifetime, bool force) const;
  // Removes all authorities from ca.crt except the one that signs.
  [[nodiscard]] keel::Result<keel::net::Certificate> drop_authorities(bool force) const;

 private:
  struct Signer {
    keel::tls::KeyPair texts;
    keel::net::Certificate certificate;
  };

  CertDirectory(CertPlace place, std::unique_ptr<keel::Descriptor> lock)
      : place_(std::move(place)), lock_(std::move(lock)) {}
  [[nodiscard]] keel::Result<Signer> signer(const std::filesystem::path& key) const;
  [[nodiscard]] keel::Result<std::string> cluster_under(const keel::net::Certificate& authority) const;
  [[nodiscard]] keel::Result<void> trust_next_authority(std::chrono::seconds lifetime, bool force) const;
  [[nodiscard]] keel::Result<void> check_none_needs_another(const keel::net::Certificate& authority) const;
  [[nodiscard]] std::filesystem::path next_key_path() const { return place_.key_path().string() + ".next"; }

  CertPlace place_;
  std::unique_ptr<keel::Descriptor> lock_;
};

}  // namespace keelctl
