#include "runtime/tls/directory.hpp"

#include <algorithm>
#include <ctime>
#include <system_error>
#include <vector>

#include <fmt/chrono.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "core/base/text.hpp"
#include "core/base/try.hpp"
#include "runtime/tls/authority.hpp"

namespace keel::tls {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t max_pem_bytes = 1u << 20;
// A certificate is given up this long before it expires, so that a reload comes in time.
constexpr std::chrono::seconds time_to_switch{3};

// A dangling symbolic link counts as present, so that reading it reports the error.
bool is_there(const fs::path& path) {
  std::error_code unknown;
  return fs::symlink_status(path, unknown).type() != fs::file_type::not_found;
}

// Accepts only regular files, because opening a pipe would wait forever.
Result<File> read_file(const fs::path& path) {
  std::error_code unknown;
  const fs::file_status status = fs::status(path, unknown);
  auto text = fs::exists(status) && !fs::is_regular_file(status) ? fail(ErrorCode::io, "not a regular file")
                                                                 : read_beginning(path, max_pem_bytes + 1);
  if (text && text->size() > max_pem_bytes) text = fail(ErrorCode::io, "larger than 1 MiB");
  if (!text)
    return fail(ErrorCode::invalid, fmt::format("cannot read {}: {}", excerpt(path.string()), text.error().message));
  return File{path, std::move(*text)};
}

std::vector<std::string> users_in(const fs::path& directory) {
  std::vector<std::string> users;
  std::error_code error;
  for (fs::directory_iterator next(directory, error), end; !error && next != end; next.increment(error)) {
    const std::string stem = next->path().stem();
    if (stem.starts_with("user-") && next->path().extension() == ".crt") users.push_back(stem.substr(5));
  }
  std::ranges::sort(users);
  return users;
}

// The name of the holder's files, without .crt and .key; empty if the holder presents no certificate.
Result<std::string> stem_for(const Holder& holder) {
  if (holder.is_anonymous) return std::string();
  const bool is_node = holder.node != nobody;
  std::string own = is_node ? fmt::format("node-{}", holder.node.value()) : "user-" + holder.user;
  if (!is_node && holder.user.empty()) {
    const auto users = users_in(holder.directory);
    if (users.size() > 1) {
      return fail(ErrorCode::invalid,
                  fmt::format("{} has the certificates of several users ({}): name one in `ClientOptions::user`",
                              excerpt(holder.directory.string()), excerpt(fmt::format("{}", fmt::join(users, ", ")))));
    }
    if (!users.empty()) own += users.front();
  }
  for (const std::string& stem : {own, std::string(is_node ? "node" : "user"), std::string("tls")}) {
    if (is_there(holder.directory / (stem + ".crt"))) return stem;
  }
  if (!is_node && holder.user.empty()) return std::string();
  return fail(ErrorCode::invalid,
              fmt::format("{} has no {}.crt: make it with 'keelctl cert {}'", excerpt(holder.directory.string()),
                          excerpt(own), is_node ? "node" : "user"));
}

// Reads ca.crt and `identities`, but not the holder's certificate and key.
Result<Files> read_shared_files(const Holder& holder) {
  Files files;
  auto authorities = read_file(holder.directory / "ca.crt");
  if (!authorities)
    return fail(ErrorCode::invalid,
                authorities.error().message +
                    "; copy the cluster's own there, or make one for a new cluster with 'keelctl cert init'");
  files.authorities = std::move(*authorities);
  KEEL_ASSIGN(files.identities,
              is_there(holder.directory / "identities") ? read_file(holder.directory / "identities") : File());
  return files;
}

Result<Files> with_own_files(const Holder& holder, Files files) {
  KEEL_ASSIGN(const auto stem, stem_for(holder));
  if (stem.empty()) return files;
  for (const auto& [ending, file] : {std::pair{".crt", &files.certificate}, {".key", &files.key}}) {
    KEEL_ASSIGN(*file, read_file(holder.directory / (stem + ending)));
  }
  return files;
}

// A client's certificate from another authority may be mapped only by the servers.
Result<void> check_holder(const Holder& holder, const IdentityMap& identities, const net::Certificate& certificate,
                          const File& file) {
  const Identity identity = identities.of(certificate);
  const auto wrong = [&](const std::string& why) { return fail(ErrorCode::invalid, excerpt(file.path) + ": " + why); };
  if (!holder.cluster.empty() && identity.is_foreign_to(holder.cluster)) {
    return wrong(fmt::format("wrong cluster: this certificate is for '{}', not '{}': correct the name, or use another",
                             excerpt(identity.cluster), excerpt(holder.cluster)));
  }
  if (holder.node != nobody && identity.is_nobody() && identity_in_uris(certificate)) {
    return wrong(
        fmt::format("wrong id: this certificate has several or malformed keel:// URIs, and each node needs its own "
                    "certificate: make one whose only such URI is {}",
                    uris_of({.cluster = holder.cluster.empty() ? "CLUSTER" : holder.cluster, .node = holder.node})[0]));
  }
  if (holder.node != nobody && identity.node != holder.node) {
    return wrong(fmt::format("wrong id: this certificate names {}, not node {}{}", identity.text(), holder.node.value(),
                             identity.is_nobody() ? "; map one of its names in the file 'identities'" : ""));
  }
  if (!holder.user.empty() && !identity.is_nobody() && identity.user != holder.user)
    return wrong(fmt::format("this certificate names {}, not user {}", identity.text(), excerpt(holder.user)));
  return {};
}

// Whether a renewal of the context's authority has become valid since the context was made.
bool is_outdated(const Context& context, WallTime now) {
  const Verification& last = context.verification();
  return std::ranges::any_of(context.authorities(), [&](const net::Certificate& each) {
    return each.key == last.anchor.key && last.made_at < each.valid_from && each.valid_from <= now;
  });
}

// `made` is empty at a start, and otherwise begins with the context in use.
Result<std::shared_ptr<const Context>> context_of(const Holder& holder, Result<Files> files, WallTime now,
                                                  const std::vector<std::shared_ptr<const Context>>& made) {
  if (!files) return std::unexpected(files.error());
  for (const auto& known : made) {
    if (known != nullptr && known->files() == *files && !is_outdated(*known, now)) return known;
  }
  // The identity is checked first: it gives the more useful error if the certificate's purpose is wrong too.
  const auto own = read_certificates(files->certificate.text);
  const auto identities = IdentityMap::parse(files->identities.text);
  if (own && own->size() > 1 && (*own)[1].issuer == own->front().subject && own->front().issuer != (*own)[1].subject) {
    return fail(ErrorCode::invalid, excerpt(files->certificate.path) +
                                        ": wrong order: the holder's certificate comes first, then its authorities");
  }
  if (own && identities) {
    KEEL_TRY(check_holder(holder, *identities, own->front(), files->certificate));
  }
  KEEL_ASSIGN(auto context, Context::make(std::move(*files), holder.node != nobody, now));
  if (!own && context->own()) {  // the file has a flaw
    KEEL_TRY(check_holder(holder, context->identities(), *context->own(), context->files().certificate));
  }
  // A start has no better files, but a reload has those in use. The new ones may be only half written.
  if (!made.empty() && context->flaws().size() > made.front()->flaws().size())
    return fail(ErrorCode::invalid, fmt::format("{}", fmt::join(context->flaws(), "; ")));
  return context;
}

// Keel accepts a certificate a little early, but a node also has clients that do not.
bool is_premature(const Context& next, const Context& in_use, WallTime now) {
  return next.verification().valid_from > std::max(now, in_use.verification().valid_from) &&
         in_use.own()->expires > now + time_to_switch;
}

}  // namespace

Result<std::shared_ptr<const Context>> load(const Holder& holder, WallTime now) {
  KEEL_TRY(check_available());
  KEEL_ASSIGN(auto shared, read_shared_files(holder));
  return context_of(holder, with_own_files(holder, std::move(shared)), now, {});
}

Renewal renew(const Holder& holder, WallTime now, const Renewal& last) {
  const auto& in_use = last.in_use;
  auto files = read_shared_files(holder);
  if (!files) return {in_use, in_use, in_use, files.error()};
  auto next = context_of(holder, with_own_files(holder, *files), now, {in_use, last.context});
  files->certificate = in_use->files().certificate;
  files->key = in_use->files().key;
  const auto kept = context_of(holder, std::move(files), now, {in_use, last.fallback, next.value_or(nullptr)});
  if (next && in_use->own() && !(*next)->own())
    next = fail(ErrorCode::invalid, excerpt(in_use->files().certificate.path) + " is missing: put it back");
  // An early certificate is still better than one that is no longer trusted.
  if (next && kept && holder.node != nobody && is_premature(**next, **kept, now)) {
    next = fail(ErrorCode::invalid,
                fmt::format("{} is not yet valid: it comes into use at {}", excerpt((*next)->files().certificate.path),
                            time_text((*next)->verification().valid_from)));
  }
  const auto fallback = kept.value_or(in_use);
  return next ? Renewal{in_use, *next, fallback} : Renewal{in_use, fallback, fallback, next.error()};
}

// Tools that renew short-lived certificates do it when a third of their life is left.
bool expires_soon(const net::Certificate& certificate, WallTime now) {
  return certificate.expires - now <
         std::min<WallTime::duration>(std::chrono::days(30), (certificate.expires - certificate.issued) / 5);
}

std::string time_text(WallTime time) {
  using namespace std::chrono_literals;
  constexpr auto latest = 253'402'300'799s;  // the end of the year 9999
  const auto seconds = std::clamp(std::chrono::floor<std::chrono::seconds>(time).time_since_epoch(), 0s, latest);
  return fmt::format("{:%Y-%m-%d %H:%M:%S} UTC", fmt::gmtime(static_cast<std::time_t>(seconds.count())));
}

}  // namespace keel::tls
