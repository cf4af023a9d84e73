#include "keelctl/cert_directory.hpp"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <span>
#include <system_error>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "core/base/text.hpp"
#include "keelctl/cert_values.hpp"
#include "runtime/tls/blocking.hpp"

namespace keelctl {
namespace {

namespace fs = std::filesystem;
using keel::Descriptor;
using keel::ErrorCode;
using keel::Result;

constexpr std::size_t longest_pem = 1u << 20;

std::unexpected<keel::Error> cannot(std::string_view verb, const fs::path& path, std::string_view why) {
  return keel::fail(ErrorCode::io, fmt::format("cannot {} {}: {}", verb, keel::excerpt(path.string()), why));
}

Result<void> outcome(std::string_view verb, const fs::path& path, int reason) {
  return reason == 0 ? Result<void>() : cannot(verb, path, std::generic_category().message(reason));
}

fs::path draft_of(const fs::path& path) { return path.parent_path() / ("." + path.filename().string() + ".part"); }

int write_draft(const KeyFile& file) {
  const fs::path path = draft_of(file.path);
  ::unlink(path.c_str());
  const Descriptor draft(::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  if (draft.number < 0) return errno;
  mode_t mode = file.is_secret ? 0600 : 0644;
  struct stat old{};
  const bool has_heir = ::stat(file.path.c_str(), &old) == 0 && ::fchown(draft.number, old.st_uid, old.st_gid) == 0;
  if (has_heir && (old.st_mode & S_IROTH) == 0) mode |= old.st_mode & S_IRGRP;
  if (::fchmod(draft.number, mode) != 0) return errno;
  const int reason = keel::write_bytes(draft.number, std::as_bytes(std::span(file.text)), 0);
  return reason != 0 ? reason : keel::sync_file(draft.number);
}

}  // namespace

bool is_present(const fs::path& path) {
  std::error_code unknown;
  return fs::symlink_status(path, unknown).type() != fs::file_type::not_found;
}

// Only regular files are read, because opening a pipe would wait forever.
Result<std::string> read_pem(const fs::path& path) {
  std::error_code unknown;
  if (fs::exists(path, unknown) && !fs::is_regular_file(path, unknown))
    return cannot("read", path, "not a regular file");
  auto text = keel::read_beginning(path, longest_pem + 1);
  if (!text) return cannot("read", path, text.error().message);
  if (text->size() > longest_pem) return cannot("read", path, "larger than 1 MiB");
  return text;
}

Result<void> write_key_files(std::span<const KeyFile> files) {
  Result<void> done;
  for (const KeyFile& file : files) {
    if (done) done = outcome("write", file.path, write_draft(file));
  }
  for (const KeyFile& file : files) {
    if (done) done = rename_key_file(draft_of(file.path), file.path);
    if (!done) ::unlink(draft_of(file.path).c_str());
  }
  return done;
}

Result<void> rename_key_file(const fs::path& from, const fs::path& to) {
  return outcome("write", to, ::rename(from.c_str(), to.c_str()) != 0 ? errno : keel::sync_directory(to.parent_path()));
}

Result<void> make_private_directory(const fs::path& path) {
  const auto make = [](const fs::path& each) { return ::mkdir(each.c_str(), 0700) == 0 ? 0 : errno; };
  return outcome("create the directory", path, keel::make_directory(path, make, keel::sync_directory));
}

Result<std::unique_ptr<Descriptor>> lock_key_directory(const fs::path& path) {
  const int number = ::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (number < 0 && errno == ENOENT) return cannot("open", path, "no such directory; 'keelctl cert init' makes it");
  if (number < 0) return cannot("open", path, std::generic_category().message(errno));
  // Some network file systems cannot lock a directory. That only matters to two commands at the same time.
  (void)keel::retry_on_eintr([&] { return ::flock(number, LOCK_EX); });
  return std::make_unique<Descriptor>(number);
}

namespace fs = std::filesystem;
using keel::net::Certificate;

namespace {

Result<Certificate> first_in(std::string_view text) {
  auto all = keel::tls::read_certificates(text);
  if (!all) return std::unexpected(all.error());
  return std::move(all->front());
}

std::unexpected<keel::Error> wrong_in(const fs::path& file, std::string_view why) {
  return keel::fail(ErrorCode::invalid, fmt::format("{}: {}", keel::excerpt(file.string()), why));
}

}  // namespace

Result<std::vector<Certificate>> certificates_in(const fs::path& file) {
  const auto text = read_pem(file);
  if (!text) return std::unexpected(text.error());
  auto all = keel::tls::read_certificates(*text);
  if (!all) return wrong_in(file, all.error().message);
  return all;
}

Result<std::vector<fs::path>> certificate_files_in(const fs::path& directory) {
  std::vector<fs::path> files;
  std::error_code error;
  for (fs::directory_iterator next(directory, error), end; !error && next != end; next.increment(error)) {
    if (next->path().extension() == ".crt" && next->path().filename() != "ca.crt") files.push_back(next->path());
  }
  if (error) return wrong_in(directory, "cannot read this directory: " + error.message());
  std::ranges::sort(files);
  return files;
}

Result<keel::tls::IdentityMap> identities_in(const fs::path& directory) {
  const fs::path file = directory / "identities";
  const auto text = is_present(file) ? read_pem(file) : std::string();
  if (!text) return std::unexpected(text.error());
  auto map = keel::tls::IdentityMap::parse(*text);
  if (!map) return wrong_in(file, map.error().message);
  return map;
}

Result<CertDirectory> CertDirectory::open(CertPlace place) {
  auto lock = lock_key_directory(place.directory);
  if (!lock) return std::unexpected(lock.error());
  return CertDirectory(std::move(place), std::move(*lock));
}

Result<CertDirectory::Signer> CertDirectory::signer(const fs::path& key_path) const {
  const auto bundle = read_pem(place_.bundle_path());
  if (!bundle) return keel::fail(ErrorCode::invalid, bundle.error().message + "; 'keelctl cert init' makes it");
  auto key = read_pem(key_path);
  if (!key)
    return keel::fail(ErrorCode::invalid, key.error().message + "; if the authority's key is elsewhere, use --ca-key");
  auto own = keel::tls::certificate_for_key({*bundle, *key});
  if (!own) return wrong_in(place_.bundle_path(), fmt::format("with {}: {}", key_path.string(), own.error().message));
  auto described = first_in(*own);
  if (!described) return std::unexpected(described.error());
  return Signer{{std::move(*own), std::move(*key)}, std::move(*described)};
}

Result<std::string> CertDirectory::cluster_under(const Certificate& authority) const {
  std::string named = cluster_of(authority);
  if (named.empty() && place_.cluster.empty())
    return wrong_in(place_.bundle_path(), "this authority names no cluster: give the cluster's name in --name");
  if (named.empty()) return place_.cluster;
  if (place_.cluster.empty() || place_.cluster == named) return named;
  return wrong_in(place_.bundle_path(), fmt::format("this authority is for the cluster '{}', not '{}'",
                                                    keel::excerpt(named), keel::excerpt(place_.cluster)));
}

Result<Certificate> CertDirectory::init(std::chrono::seconds lifetime) const {
  if (is_present(place_.bundle_path()))
    return wrong_in(place_.bundle_path(), "there is an authority already; 'keelctl cert add-authority' replaces it");
  if (is_present(place_.key_path()))
    return wrong_in(place_.key_path(), "this key exists and is never replaced: put its ca.crt back, or move it away");
  const auto made = keel::tls::make_authority(place_.cluster, {keel::tls::system_time(), lifetime});
  if (!made) return std::unexpected(made.error());
  const std::array files{KeyFile{place_.key_path(), made->key, true}, KeyFile{place_.bundle_path(), made->certificate}};
  if (auto written = write_key_files(files); !written) return std::unexpected(written.error());
  return first_in(made->certificate);
}

Result<Certificate> CertDirectory::issue(const std::string& stem, keel::tls::Identity identity,
                                         const std::vector<std::string>& hosts, std::chrono::seconds lifetime,
                                         bool force) const {
  const auto authority = signer(place_.key_path());
  if (!authority) return std::unexpected(authority.error());
  const auto cluster = cluster_under(authority->certificate);
  if (!cluster) return std::unexpected(cluster.error());
  identity.cluster = *cluster;
  const fs::path certificate = fs::path(place_.directory) / (stem + ".crt");
  const fs::path key = fs::path(place_.directory) / (stem + ".key");
  for (const fs::path& each : {certificate, key}) {
    if (!force && is_present(each)) return wrong_in(each, "this file exists: --force replaces it");
  }
  const auto made = keel::tls::issue(authority->texts, identity, hosts, {keel::tls::system_time(), lifetime});
  if (!made) return std::unexpected(made.error());
  const std::array files{KeyFile{key, made->key, true}, KeyFile{certificate, made->certificate}};
  if (auto written = write_key_files(files); !written) return std::unexpected(written.error());
  return first_in(made->certificate);
}

// Four durable steps: the new key as ca.key.next; its certificate in ca.crt; a copy of the old key; ca.key.next becomes
// ca.key. After each, ca.key fits a certificate in ca.crt. A ca.key.next that fits none has signed nothing, and is made
// again.
Result<Certificate> CertDirectory::add_authority(std::chrono::seconds lifetime, bool force) const {
  const auto old = signer(place_.key_path());
  if (!old && (is_present(place_.key_path()) || !is_present(place_.bundle_path()))) return std::unexpected(old.error());
  if (!old && !force) return keel::fail(ErrorCode::invalid, old.error().message + "; if it is lost, use --force");
  if (old && cluster_of(old->certificate).empty()) {
    return wrong_in(place_.key_path(),
                    "keelctl did not make this authority, so it leaves its key alone: name a new file in --ca-key, and "
                    "add --force");
  }
  if (!signer(next_key_path())) {
    if (auto trusted = trust_next_authority(lifetime, force); !trusted) return std::unexpected(trusted.error());
  }
  const auto next = signer(next_key_path());
  if (!next) return std::unexpected(next.error());
  if (old) {
    const KeyFile kept{fmt::format("{}.old-{}", place_.key_path().string(), old->certificate.key.substr(0, 8)),
                       old->texts.certificate + old->texts.key, true};
    if (auto written = write_key_files(std::span(&kept, 1)); !written) return std::unexpected(written.error());
  }
  if (auto renamed = rename_key_file(next_key_path(), place_.key_path()); !renamed)
    return std::unexpected(renamed.error());
  return next->certificate;
}

Result<void> CertDirectory::trust_next_authority(std::chrono::seconds lifetime, bool force) const {
  const auto known = certificates_in(place_.bundle_path());
  if (!known) return std::unexpected(known.error());
  if (known->size() > 1 && !force) {
    return wrong_in(place_.bundle_path(),
                    "it has several authorities already: renew the certificates and run 'keelctl cert drop-authority', "
                    "or add one more with --force");
  }
  const auto cluster = cluster_under(known->back());
  if (!cluster) return std::unexpected(cluster.error());
  const auto made = keel::tls::make_authority(*cluster, {keel::tls::system_time(), lifetime});
  if (!made) return std::unexpected(made.error());
  const auto bundle = read_pem(place_.bundle_path());
  if (!bundle) return std::unexpected(bundle.error());
  std::string text = keel::decode_text(*bundle);
  if (!text.ends_with('\n')) text += '\n';
  return write_key_files(
      std::array{KeyFile{next_key_path(), made->key, true}, KeyFile{place_.bundle_path(), text + made->certificate}});
}

Result<Certificate> CertDirectory::drop_authorities(bool force) const {
  if (signer(next_key_path()))
    return wrong_in(next_key_path(), "'keelctl cert add-authority' was interrupted: run it again first");
  const auto kept = signer(place_.key_path());
  if (!kept) return std::unexpected(kept.error());
  if (auto unused = force ? Result<void>() : check_none_needs_another(kept->certificate); !unused)
    return std::unexpected(unused.error());
  if (auto written = write_key_files(std::array{KeyFile{place_.bundle_path(), kept->texts.certificate}}); !written)
    return std::unexpected(written.error());
  return kept->certificate;
}

// Fails if an unexpired certificate in the directory needs another authority. Compares issuer names, because a
// certificate's key may have left this directory. Each authority that Keel makes has a unique name.
Result<void> CertDirectory::check_none_needs_another(const Certificate& authority) const {
  const auto files = certificate_files_in(place_.directory);
  if (!files) return std::unexpected(files.error());
  std::vector<std::string> needy;
  for (const fs::path& file : *files) {
    const auto chain = certificates_in(file);
    if (!chain) return keel::fail(ErrorCode::invalid, chain.error().message + "; remove it, or use --force");
    if (chain->front().expires > keel::tls::system_time() &&
        std::ranges::count(*chain, authority.subject, &Certificate::issuer) == 0)
      needy.push_back(file.filename());
  }
  if (needy.empty()) return {};
  return keel::fail(ErrorCode::invalid,
                    fmt::format("nothing was changed, because these still need an old authority: {}. Renew them, or "
                                "delete those of removed users and nodes; --force makes them invalid",
                                fmt::join(needy, ", ")));
}

}  // namespace keelctl
